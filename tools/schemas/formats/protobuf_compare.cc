// Decides whether a reader's Protobuf schema can read all data of a writer's, by Confluent's rules.
//
// The data identifies a field only by its number, so fields are matched by number and may be renamed. Optional fields
// may be added and removed. A field's type may change only to one with the same encoding. The rules are stricter than
// the encoding requires: the package and the message types must keep their names.

#include <algorithm>
#include <set>

#include "base/format.h"
#include "schemas/formats/protobuf.h"

namespace klamm::formats {
namespace {

/// Returns the same value for types that have the same encoding, and so can replace each other.
Field::Type familyOf(const Field& field) {
  switch (field.type()) {
    case Field::TYPE_INT32:
    case Field::TYPE_UINT32:
    case Field::TYPE_UINT64:
    case Field::TYPE_BOOL:
    case Field::TYPE_ENUM:
      return Field::TYPE_INT64;
    case Field::TYPE_SINT32:
      return Field::TYPE_SINT64;
    case Field::TYPE_SFIXED32:
      return Field::TYPE_FIXED32;
    case Field::TYPE_SFIXED64:
      return Field::TYPE_FIXED64;
    case Field::TYPE_STRING:
      return Field::TYPE_BYTES;
    default:
      return field.type();
  }
}

/// A field's type may move to another package, if its fields stay compatible.
std::string_view nameInPackage(const pb::Descriptor& type) {
  const std::string_view package = type.file()->package();
  return std::string_view(type.full_name()).substr(package.empty() ? 0 : package.size() + 1);
}

class ProtoComparison {
 public:
  std::vector<std::string> run(const pb::FileDescriptor& reader, const pb::FileDescriptor& writer) {
    if (reader.package() != writer.package())
      return {
          formatted("package: it is '{}' for the writer, but '{}' for the reader", writer.package(), reader.package())};
    for (const pb::Descriptor* written : messagesOf(writer)) {
      if (const pb::Descriptor* read = reader.pool()->FindMessageTypeByName(written->full_name()))
        enqueue(read, written);
      else
        report(written->full_name(), "the reader lacks this message");
    }
    for (std::size_t next = 0; next < queue_.size(); ++next) {  // the list grows
      const auto [read, written] = queue_[next];
      compareMessages(*read, *written);
    }
    return std::move(problems_);
  }

 private:
  using Pair = std::pair<const pb::Descriptor*, const pb::Descriptor*>;

  void report(std::string_view path, std::string_view change) {
    if (problems_.size() < kMaxIncompatibilities) problems_.push_back(formatted("{}: {}", path, change));
  }

  void enqueue(const pb::Descriptor* reader, const pb::Descriptor* writer) {
    if (seen_.emplace(reader, writer).second) queue_.emplace_back(reader, writer);
  }

  void compareMessages(const pb::Descriptor& reader, const pb::Descriptor& writer) {
    for (const Field* read : fieldsOf(reader)) {
      const Field* written = writer.FindFieldByNumber(read->number());
      if (read->is_required() && !(written && written->is_required()))
        report(read->full_name(), "the reader requires this field, but the writer does not");
      if (written) compareFields(*read, *written);
    }
    for (const Field* written : fieldsOf(writer)) {
      const Field* read = reader.FindFieldByNumber(written->number());
      if (!read && written->is_required()) report(written->full_name(), "the reader lacks this required field");
      const pb::OneofDescriptor* oneof = written->real_containing_oneof();
      if (!read && oneof && survives(*oneof, reader))
        report(written->full_name(), formatted("the reader lacks this field of the oneof '{}'", oneof->name()));
    }
    for (int i = 0; i < reader.real_oneof_decl_count(); ++i) checkExclusive(*reader.oneof_decl(i), writer);
  }

  /// A oneof may be removed only as a whole. Its name is not in the data, so it also lives on in any of its fields.
  static bool survives(const pb::OneofDescriptor& oneof, const pb::Descriptor& reader) {
    const auto isKept = [&](const Field* field) { return reader.FindFieldByNumber(field->number()) != nullptr; };
    return reader.FindOneofByName(oneof.name()) != nullptr || std::ranges::any_of(fieldsOf(oneof), isKept);
  }

  /// A reader keeps only one field of a oneof. It would lose data if the writer can set two of them.
  void checkExclusive(const pb::OneofDescriptor& oneof, const pb::Descriptor& writer) {
    const Field* previous = nullptr;
    for (const Field* read : fieldsOf(oneof)) {
      const Field* written = writer.FindFieldByNumber(read->number());
      if (!written) continue;
      if (previous && (!written->containing_oneof() || written->containing_oneof() != previous->containing_oneof())) {
        report(oneof.full_name(),
               formatted("the writer can set both '{}' and '{}', but the reader's oneof keeps only one",
                         previous->name(), written->name()));
        return;
      }
      previous = written;
    }
  }

  void compareFields(const Field& reader, const Field& writer) {
    const pb::Descriptor* read = reader.message_type();
    const pb::Descriptor* written = writer.message_type();
    const bool isRenamed =
        read && written && nameInPackage(*read) != nameInPackage(*written) && !(reader.is_map() && writer.is_map());
    if (familyOf(reader) != familyOf(writer) || isRenamed)
      report(reader.full_name(), formatted("field {} is {} for the writer, but {} for the reader", reader.number(),
                                           typeOf(writer), typeOf(reader)));
    else if (read)
      enqueue(read, written);
    else if (reader.is_packable() != writer.is_packable())
      report(reader.full_name(),
             formatted("this numeric field is repeated only for the {}", reader.is_repeated() ? "reader" : "writer"));
  }

  std::set<Pair> seen_;
  std::vector<Pair> queue_;
  std::vector<std::string> problems_;
};

}  // namespace

std::vector<const pb::Descriptor*> messagesOf(const pb::FileDescriptor& file) {
  auto all = childrenOf(file, &pb::FileDescriptor::message_type, file.message_type_count());
  for (std::size_t next = 0; next < all.size(); ++next) {  // the list grows
    const pb::Descriptor& outer = *all[next];
    for (int i = 0; i < outer.nested_type_count(); ++i)
      if (!outer.nested_type(i)->options().map_entry()) all.push_back(outer.nested_type(i));
  }
  std::erase_if(all, [](const pb::Descriptor* type) { return typeOfPlaceholder(*type) != nullptr; });
  return all;
}

std::vector<std::string> compareProtos(const pb::FileDescriptor& reader, const pb::FileDescriptor& writer) {
  return ProtoComparison().run(reader, writer);
}

}  // namespace klamm::formats
