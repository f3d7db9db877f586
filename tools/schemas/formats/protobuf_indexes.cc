// Keeps the indexes by which records name their message. protobuf.h explains the placeholders.

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "base/text.h"
#include "schemas/formats/protobuf.h"

namespace klamm::formats {
namespace {

using TypeList = pb::RepeatedPtrField<pb::DescriptorProto>;
using FieldList = pb::RepeatedPtrField<pb::FieldDescriptorProto>;

constexpr std::string_view kPlaceholderSuffix = "Placeholder";

std::string shortTypeName(const pb::FieldDescriptorProto& field) {
  const std::string name(field.type_name());
  return name.substr(name.rfind('.') + 1);
}

/// Returns true if a text declares the entry as a message.
bool isExplicitEntry(const pb::DescriptorProto& type) {
  const auto& options = type.options().uninterpreted_option();
  return std::any_of(options.begin(), options.end(), [](const pb::UninterpretedOption& option) {
    return option.name_size() == 1 && namesMapEntry(option.name(0)) && option.identifier_value() == "true";
  });
}

bool isMapEntry(const pb::DescriptorProto& type) { return type.options().map_entry() || isExplicitEntry(type); }

/// The types in a file or a message.
class TypeScope {
 public:
  explicit TypeScope(pb::FileDescriptorProto& file) : types(*file.mutable_message_type()) {
    noteGroups(file.extension());
  }
  explicit TypeScope(pb::DescriptorProto& type) : types(*type.mutable_nested_type()) {
    noteGroups(type.field());
    noteGroups(type.extension());
  }

  /// Returns true if the printed text declares the type with `message`.
  [[nodiscard]] bool isDeclared(const pb::DescriptorProto& type) const {
    return !isMapEntry(type) && !groups_.contains(std::string(type.name()));
  }

  void moveDeclaredFirst() {
    std::stable_partition(types.pointer_begin(), types.pointer_end(),
                          [this](const pb::DescriptorProto* type) { return isDeclared(*type); });
  }

  TypeList& types;

 private:
  void noteGroups(const FieldList& fields) {
    for (const auto& field : fields)
      if (field.type() == pb::FieldDescriptorProto::TYPE_GROUP) groups_.insert(shortTypeName(field));
  }

  std::set<std::string> groups_;
};

/// When Java builds a descriptor from a text, it names the entry of `labels` labelsEntry. libprotobuf needs
/// LabelsEntry.
void renameJavaEntries(pb::DescriptorProto& outer) {
  std::map<std::string, pb::DescriptorProto*> entries;
  for (auto& type : *outer.mutable_nested_type())
    if (isMapEntry(type)) entries[std::string(type.name())] = &type;
  for (auto& field : *outer.mutable_field()) {
    const auto entry = entries.find(shortTypeName(field));
    if (entry == entries.end()) continue;
    const std::string name = defaultJsonName('_' + std::string(field.name())) + "Entry";
    if (lowerCase(name) != lowerCase(entry->first)) continue;
    const std::string old(field.type_name());
    field.set_type_name(old.substr(0, old.size() - name.size()) + name);
    entry->second->set_name(name);
  }
}

bool addPlaceholdersIn(TypeScope scope, bool isDescriptor, bool normalize) {
  bool countedMapEntries = false;
  for (auto& type : scope.types) {
    renameJavaEntries(type);
    countedMapEntries |= addPlaceholdersIn(TypeScope(type), isDescriptor, normalize);
  }
  int end = scope.types.size();
  while (end > 0 && !scope.isDeclared(scope.types[end - 1])) --end;
  const int count = scope.types.size();
  TypeList all;
  all.Swap(&scope.types);
  for (int i = 0; i < count; ++i) {
    pb::DescriptorProto& type = all[i];
    const bool isCounted = (isDescriptor || isExplicitEntry(type)) && !(normalize && isMapEntry(type));
    if (i < end && isCounted && !scope.isDeclared(type)) {
      scope.types.Add()->set_name(std::string(type.name()).append(kPlaceholderSuffix));
      countedMapEntries |= isMapEntry(type);
    }
    scope.types.Add()->Swap(&type);
  }
  // The printer then puts the maps and groups last, so clients that count those get the same indexes.
  if (scope.types.size() > count) scope.moveDeclaredFirst();
  return countedMapEntries;
}

void orderScopeAsJava(TypeScope scope) {
  scope.moveDeclaredFirst();
  for (auto& type : scope.types) orderScopeAsJava(TypeScope(type));
}

}  // namespace

bool addPlaceholders(pb::FileDescriptorProto& file, bool isDescriptor, bool normalize) {
  return addPlaceholdersIn(TypeScope(file), isDescriptor, normalize);
}

const pb::Descriptor* typeOfPlaceholder(const pb::Descriptor& type) {
  std::string name(type.full_name());
  if (!name.ends_with(kPlaceholderSuffix) || type.field_count() + type.nested_type_count() > 0) return nullptr;
  name.resize(name.size() - kPlaceholderSuffix.size());
  const pb::Descriptor* real = type.file()->pool()->FindMessageTypeByName(name);
  if (!real || real->file() != type.file()) return nullptr;
  if (real->options().map_entry()) return real;
  const std::string fieldName = lowerCase(std::string(real->name()));
  const pb::Descriptor* outer = real->containing_type();
  const Field* field = outer ? outer->FindFieldByName(fieldName) : real->file()->FindExtensionByName(fieldName);
  if (!field && outer) field = outer->FindExtensionByName(fieldName);
  return field && field->type() == Field::TYPE_GROUP ? real : nullptr;
}

void orderAsJava(pb::FileDescriptorProto& file) { orderScopeAsJava(TypeScope(file)); }

}  // namespace klamm::formats
