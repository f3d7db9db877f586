// Parses and links a Protobuf schema with libprotobuf.
//
// libprotobuf trusts its schemas, but ours come from the network. It recurses on their nesting, and some of its checks
// take quadratic time. So this file checks limits before each step.

#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>

#include "base/encoding.h"
#include "base/format.h"
#include "base/read_text.h"
#include "base/text.h"
#include "base/utf8.h"
#include "schemas/formats/protobuf.h"

namespace klamm::formats {
namespace {

constexpr std::size_t kMaxProtoBytes = 8 << 20;
constexpr int kMaxProtoNesting = 30;
constexpr std::size_t kMaxFullName = 500;
// For an option's value, libprotobuf recurses through all types that it can reach, with 500 bytes of stack for each.
constexpr int kMaxMessagesWithOptions = 800;
constexpr int kMaxMembers = 20'000;  // fields or enum values
constexpr int kMaxOtherEntries = 2000;
// These two apply to a schema together with its imports.
constexpr std::int64_t kMaxEntries = 100'000;
constexpr std::int64_t kMaxLoadSteps = 50'000'000;
/// The parser's name for the option map_entry. It has the same length, so that errors keep their columns.
constexpr const char* kHiddenMapEntry = "map_entr_";

/// Keeps the first error of the parser or the pool.
struct FirstError final : pb::io::ErrorCollector, pb::DescriptorPool::ErrorCollector {
#if GOOGLE_PROTOBUF_VERSION < 4022000
#define KLAMM_ON_ERROR AddError
  using Text = const std::string&;
#else
#define KLAMM_ON_ERROR RecordError
  using Text = absl::string_view;
#endif
  void KLAMM_ON_ERROR(int line, int column, Text problem) override {
    if (message.empty())
      message = formatted("line {}, column {}: {}", line + firstLine, column + 1, std::string(problem));
  }
  void KLAMM_ON_ERROR(Text /*file*/, Text element, const pb::Message* /*descriptor*/, ErrorLocation /*location*/,
                      Text problem) override {
    if (message.empty()) message = std::string(element) + ": " + std::string(problem);
  }
#undef KLAMM_ON_ERROR

  std::string message;
  int firstLine = 1;
};

/// Tokenizes a text, and ends soon after the first error. The parser's recovery skips closing braces, so it could
/// recurse deeper than the text nests.
struct ProtoTokens final : pb::io::CopyingInputStream {
  explicit ProtoTokens(std::string_view text) : rest(text) {}

  int Read(void* buffer, int size) override {
    const std::size_t count = error.message.empty() ? rest.copy(static_cast<char*>(buffer), size) : 0;
    rest.remove_prefix(count);
    return static_cast<int>(count);
  }

  std::string_view rest;
  FirstError error;
  pb::io::CopyingInputStreamAdaptor stream{this, 256};
  pb::io::Tokenizer tokenizer{&stream, &error};
};

/// Checks a file, or an option's value.
Status checkNesting(std::string_view text) {
  ProtoTokens tokens(text);
  int braces = 0;
  int angles = 0;
  while (tokens.tokenizer.Next()) {
    const std::string& token = tokens.tokenizer.current().text;
    if (token.size() != 1) continue;
    if (token[0] == '#') return invalidSchema("unexpected '#'");  // in an option's value, it would hide brackets
    braces = std::max(0, braces + int{token[0] == '{'} - int{token[0] == '}'});
    angles = std::max(0, angles + int{token[0] == '<'} - int{token[0] == '>'});
    if (braces + angles > kMaxProtoNesting)
      return invalidSchema(formatted("it nests more than {} levels deep", kMaxProtoNesting));
  }
  if (!tokens.error.message.empty()) return invalidSchema(tokens.error.message);
  return {};
}

/// Returns the same tokens at the same columns, one line further down, in a form that all versions of the parser take.
/// From libprotobuf 22 on, it logs a missing syntax. It also refuses the option map_entry, which Java's clients write.
Result<std::string> forParser(std::string_view text) {
  ProtoTokens tokens(text);
  std::string out;
  int line = -1;
  int column = 0;
  int valueDepth = 0;  // in the braces of an option's value
  bool followsOption = false;
  for (bool startsStatement = true; tokens.tokenizer.Next();) {
    const auto& token = tokens.tokenizer.current();
    if (line < 0 && token.text != "syntax" && token.text != "edition") out = "syntax = 'proto2';";
    if (token.line > line) column = 0;
    out.append(token.line - line, '\n').append(token.column - column, ' ');
    if (followsOption && token.text == kHiddenMapEntry)
      return invalidSchema(formatted("line {}: the option {} is unknown", token.line + 1, kHiddenMapEntry));
    out += followsOption && token.text == "map_entry" ? kHiddenMapEntry : token.text;
    followsOption = startsStatement && token.text == "option";
    if (token.text == "{" && (valueDepth > 0 || tokens.tokenizer.previous().text == "=")) ++valueDepth;
    if (token.text == "}" && valueDepth > 0) --valueDepth;
    startsStatement = valueDepth == 0 && (token.text == "{" || token.text == "}" || token.text == ";");
    line = token.line;
    column = token.end_column;
  }
  return out.empty() ? "syntax = 'proto2';" : out;
}

/// Returns true if the text is a descriptor.
Result<bool> readProto(std::string_view text, pb::FileDescriptorProto& file) {
  if (text.size() > kMaxProtoBytes) return invalidSchema(formatted("it is longer than {} bytes", kMaxProtoBytes));
  text = withoutByteOrderMark(text);
  if (trimmed(text).empty()) return invalidSchema("it is empty");
  const auto bytes = fromBase64(trimmed(text));
  if (bytes) {
    if (!file.ParseFromString(*bytes)) return invalidSchema("it is neither a .proto file nor a descriptor in base64");
  } else {
    KLAMM_TRY(checkNesting(text));
    KLAMM_TRY_ASSIGN(const std::string parsable, forParser(text));
    ProtoTokens tokens(parsable);
    tokens.error.firstLine = 0;
    pb::compiler::Parser parser;
    parser.RecordErrorsTo(&tokens.error);
    if (!parser.Parse(&tokens.tokenizer, &file)) return invalidSchema(tokens.error.message);
  }
  if (file.syntax() == "editions") return invalidSchema("editions are not supported; use proto2 or proto3");
  file.clear_source_code_info();
  return bytes.has_value();
}

/// libprotobuf would format an error for each pair that overlaps. `excess` is 1 if the ranges exclude their ends.
template <class... Lists>
Status checkRanges(const std::string& name, int excess, const Lists&... lists) {
  std::vector<std::pair<std::int64_t, std::int64_t>> ranges;
  const auto add = [&](const auto& list) {
    for (const auto& range : list) ranges.emplace_back(range.start(), std::int64_t{range.end()} - excess);
  };
  (add(lists), ...);
  std::sort(ranges.begin(), ranges.end());
  for (std::size_t i = 0; i < ranges.size(); ++i) {
    if (ranges[i].second < ranges[i].first || (i > 0 && ranges[i].first <= ranges[i - 1].second))
      return invalidSchema(formatted("{}: the range from {} is empty or overlaps another", name, ranges[i].first));
  }
  return {};
}

Status checkRangesOf(const pb::Message& part) {
  if (part.GetDescriptor() == pb::DescriptorProto::descriptor()) {
    const auto& type = static_cast<const pb::DescriptorProto&>(part);
    return checkRanges(std::string(type.name()), 1, type.reserved_range(), type.extension_range());
  }
  if (part.GetDescriptor() != pb::EnumDescriptorProto::descriptor()) return {};
  const auto& type = static_cast<const pb::EnumDescriptorProto&>(part);
  return checkRanges(std::string(type.name()), 0, type.reserved_range());
}

template <class Scope>
Status checkExtensions(const Scope& scope) {
  for (int i = 0; i < scope.extension_count(); ++i)
    if (scope.extension(i)->is_map())
      return invalidSchema(formatted("{}: an extension cannot be a map", scope.extension(i)->full_name()));
  return {};
}

/// Reads the option by name, because newer versions of libprotobuf deprecate its accessor.
bool isWeak(const Field& field) {
  const Field* weak = pb::FieldOptions::descriptor()->FindFieldByName("weak");
  return weak && pb::FieldOptions::GetReflection()->GetBool(field.options(), weak);
}

/// Refuses declarations that libprotobuf accepts, but that make its reflection fail.
Status checkMessage(const pb::Descriptor& type) {
  if (type.options().message_set_wire_format())
    return invalidSchema(formatted("{}: message_set_wire_format is not supported", type.full_name()));
  for (const Field* field : fieldsOf(type))
    if (isWeak(*field)) return invalidSchema(formatted("{}: weak fields are not supported", field->full_name()));
  if (type.options().map_entry()) {
    const auto users = type.containing_type() ? fieldsOf(*type.containing_type()) : std::vector<const Field*>();
    const auto isUser = [&](const Field* field) { return field->is_map() && field->message_type() == &type; };
    if (type.oneof_decl_count() > 0 || std::none_of(users.begin(), users.end(), isUser))
      return invalidSchema(formatted("{}: it has the option map_entry, but is not a map's entry", type.full_name()));
  }
  for (int i = 0; i < type.nested_type_count(); ++i) KLAMM_TRY(checkMessage(*type.nested_type(i)));
  return checkExtensions(type);
}

/// Newer versions of libprotobuf decide which fields are maps before they interpret options, and abort on a mismatch.
Status setMapEntry(pb::MessageOptions& options, const pb::UninterpretedOption& option) {
  const std::string& value = option.identifier_value();
  if (option.name_size() != 1 || options.has_map_entry() || (value != "true" && value != "false"))
    return invalidSchema("the option map_entry must be set once, to true or false");
  options.set_map_entry(value == "true");
  return {};
}

/// Returns true if a field of the type `used` reads the values of the type `other` unchanged.
bool keepsValues(Field::Type used, Field::Type other) {
  static constexpr std::pair<Field::Type, Field::Type> kPairs[] = {
      {Field::TYPE_INT64, Field::TYPE_INT32},   {Field::TYPE_INT64, Field::TYPE_UINT32},
      {Field::TYPE_UINT64, Field::TYPE_UINT32}, {Field::TYPE_SINT64, Field::TYPE_SINT32},
      {Field::TYPE_BYTES, Field::TYPE_STRING},  {Field::TYPE_STRING, Field::TYPE_BYTES}};
  return used == other || std::ranges::count(kPairs, std::pair(used, other)) > 0;
}

/// Compares an unused version of a file with the types in a pool. Versions may add, remove and rename fields and enum
/// values. A name must keep its number, and a field's number must keep its encoding.
class UnusedFileComparison {
 public:
  struct Conflict {
    std::string name;
    const pb::FileDescriptor* usedFile;
  };

  UnusedFileComparison(const pb::FileDescriptorProto& file, const pb::DescriptorPool& pool) : pool_(pool) {
    const std::string prefix = file.package().empty() ? "" : file.package() + '.';
    for (const auto& type : file.message_type()) addMessage(type, prefix + type.name());
    for (const auto& type : file.enum_type()) enums_.emplace(prefix + type.name(), &type);
  }

  [[nodiscard]] std::optional<Conflict> findConflict() const {
    for (const auto& [name, type] : messages_) {
      const pb::Descriptor* used = pool_.FindMessageTypeByName(name);
      for (const auto& field : type->field())
        if (used && !fits(field, name, *used)) return Conflict{name + '.' + field.name(), used->file()};
    }
    for (const auto& [name, type] : enums_) {
      const pb::EnumDescriptor* used = pool_.FindEnumTypeByName(name);
      for (const auto& value : type->value()) {
        const pb::EnumValueDescriptor* named = used ? used->FindValueByName(value.name()) : nullptr;
        if (named && named->number() != value.number()) return Conflict{name + '.' + value.name(), used->file()};
      }
    }
    return std::nullopt;
  }

 private:
  void addMessage(const pb::DescriptorProto& message, const std::string& name) {
    messages_.emplace(name, &message);
    for (const auto& type : message.nested_type()) addMessage(type, name + '.' + type.name());
    for (const auto& type : message.enum_type()) enums_.emplace(name + '.' + type.name(), &type);
  }

  /// Searches for a type from the innermost scope outwards.
  [[nodiscard]] std::string fullName(const std::string& type, const std::string& scope) const {
    if (type.starts_with('.')) return type.substr(1);
    for (std::size_t end = scope.size(); end != 0 && end != std::string::npos; end = scope.rfind('.', end - 1)) {
      std::string name = scope.substr(0, end) + '.' + type;
      if (messages_.contains(name) || enums_.contains(name)) return name;
      if (pool_.FindMessageTypeByName(name) || pool_.FindEnumTypeByName(name)) return name;
    }
    return type;
  }

  [[nodiscard]] bool fits(const pb::FieldDescriptorProto& field, const std::string& scope,
                          const pb::Descriptor& message) const {
    const Field* used = message.FindFieldByNumber(field.number());
    if (const Field* named = message.FindFieldByName(field.name()); named && named != used) return false;
    if (!used) return true;
    if (used->is_repeated() != (field.label() == pb::FieldDescriptorProto::LABEL_REPEATED)) return false;
    if (!field.has_type_name()) return keepsValues(used->type(), static_cast<Field::Type>(field.type()));
    const std::string type = fullName(field.type_name(), scope);
    if (used->is_map()) return fitsMapEntry(type, *used->message_type());
    if (used->enum_type()) return used->enum_type()->full_name() == type;
    return used->message_type() && used->message_type()->full_name() == type;
  }

  /// An entry is named after its field, so only its key and value matter.
  [[nodiscard]] bool fitsMapEntry(const std::string& type, const pb::Descriptor& used) const {
    const auto entry = messages_.find(type);
    if (entry == messages_.end() || entry->second->field_size() != 2) return false;
    return fits(entry->second->field(0), type, used) && fits(entry->second->field(1), type, used);
  }

  const pb::DescriptorPool& pool_;
  std::map<std::string, const pb::DescriptorProto*> messages_;
  std::map<std::string, const pb::EnumDescriptorProto*> enums_;
};

/// Builds files in a new pool. A pool that keeps undeclared options also accepts undeclared types. So a strict pass
/// first checks the files without their custom options.
class ProtoLoader {
 public:
  ProtoLoader(bool isStrict, bool normalize) : isStrict_(isStrict), normalize_(normalize) {
    if (!isStrict) pool_->AllowUnknownDependencies();
  }

  Result<ProtoFile> load(std::string_view text, const std::vector<serdes::SchemaSource::Import>& imports) {
    for (const Import& import : imports) {
      if (standardProto(import.name)) continue;
      if (const Status added = import.isUnused ? checkUnused(import) : addImport(import); !added)
        return invalidSchema(formatted("reference '{}': {}", import.name, added.error().context()));
    }
    std::string name = "default";
    while (pool_->FindFileByName(name)) name += '_';
    KLAMM_TRY(add(name, text, /*isImport=*/false));
    const pb::FileDescriptor* file = pool_->FindFileByName(name);
    return ProtoFile{std::move(pool_), file, countedMapEntries_};
  }

  [[nodiscard]] bool droppedOptions() const { return droppedOptions_; }

 private:
  using Import = serdes::SchemaSource::Import;

  Status addImport(const Import& import) {
    if (pool_->FindFileByName(import.name)) return {};
    origins_.emplace(import.name, import.origin);
    return add(import.name, import.text);
  }

  Status checkUnused(const Import& import) {
    KLAMM_TRY_ASSIGN(const pb::FileDescriptorProto file, parse(import.name, import.text, /*isImport=*/true));
    const auto conflict = UnusedFileComparison(file, *pool_).findConflict();
    if (!conflict) return {};
    const auto origin = origins_.find(std::string(conflict->usedFile->name()));
    return invalidSchema(formatted("{} is defined twice, in {} and differently in {}; use one definition",
                                   conflict->name, origin == origins_.end() ? "a built-in file" : origin->second,
                                   import.origin));
  }

  Status add(const std::string& name, std::string_view text, bool isImport = true) {
    KLAMM_TRY_ASSIGN(const pb::FileDescriptorProto file, parse(name, text, isImport));
    return build(file);
  }

  Result<pb::FileDescriptorProto> parse(const std::string& name, std::string_view text, bool isImport) {
    pb::FileDescriptorProto file;
    KLAMM_TRY_ASSIGN(const bool isDescriptor, readProto(text, file));
    file.clear_name();
    if (addPlaceholders(file, isDescriptor, normalize_) && !isImport) countedMapEntries_ = true;
    KLAMM_TRY(prepare(file, file.package().size()));
    // For each option in braces, libprotobuf prepares the types that it can reach.
    if (entries_ > kMaxEntries || steps_ + aggregateOptions_ * entries_ > kMaxLoadSteps)
      return invalidSchema("it has too many declarations and options, together with its imports");
    if (hasCustomOptions_ && messages_ > kMaxMessagesWithOptions)
      return invalidSchema(formatted("it has custom options or extensions, and more than {} messages with its imports",
                                     kMaxMessagesWithOptions));
    file.set_name(name);
    return file;
  }

  Status build(const pb::FileDescriptorProto& file) {
    for (const std::string& name : file.dependency())
      if (!pool_->FindFileByName(name)) KLAMM_TRY(addBuiltIn(name));
    for (const auto* indexes : {&file.public_dependency(), &file.weak_dependency()})
      for (const int index : *indexes)
        if (index < 0 || index >= file.dependency_size()) return invalidSchema("an import's index is out of range");
    FirstError error;
    const pb::FileDescriptor* built = pool_->BuildFileCollectingErrors(file, &error);
    if (!built) return invalidSchema(error.message);
    for (int i = 0; i < built->message_type_count(); ++i) KLAMM_TRY(checkMessage(*built->message_type(i)));
    return checkExtensions(*built);
  }

  Status addBuiltIn(const std::string& name) {
    if (const auto text = knownProto(name)) return add(name, *text);
    const pb::FileDescriptor* standard = standardProto(name);
    if (!standard) return invalidSchema(formatted("it imports '{}', but has no reference with that name", name));
    pb::FileDescriptorProto file;
    standard->CopyTo(&file);
    return build(file);
  }

  /// Checks the limits in any part of a FileDescriptorProto. `nameSize` is the length of its scope's full name.
  Status prepare(pb::Message& part, std::size_t nameSize) {
    const pb::Reflection& reflection = *part.GetReflection();
    if (part.GetDescriptor() == pb::DescriptorProto::descriptor()) ++messages_;
    if (nameSize > kMaxFullName) return invalidSchema(formatted("a full name is longer than {} bytes", kMaxFullName));
    KLAMM_TRY(checkRangesOf(part));
    std::int64_t members = 0;
    std::int64_t others = 0;
    std::vector<const Field*> fields;
    reflection.ListFields(part, &fields);
    for (const Field* field : fields) {
      if (field->is_extension()) continue;  // a custom option that this program happens to link
      if (field->name() == "name") nameSize += reflection.GetString(part, field).size() + 1;
      hasCustomOptions_ |= field->name() == "extension";
      if (!field->message_type()) continue;
      if (!field->is_repeated()) {
        KLAMM_TRY(prepare(*reflection.MutableMessage(&part, field), nameSize));
        continue;
      }
      const int count = reflection.FieldSize(part, field);
      const bool areMembers = field->name() == "field" || field->name() == "value";
      const int limit = areMembers ? kMaxMembers : kMaxOtherEntries;
      if (areMembers)
        members += count;
      else
        others += count;
      if (count > limit)
        return invalidSchema(formatted("a declaration has more than {} of '{}'", limit, field->name()));
      for (int i = count - 1; i >= 0; --i) {
        if (field->message_type() == pb::UninterpretedOption::descriptor())
          KLAMM_TRY(prepareOption(part, *field, i));
        else
          KLAMM_TRY(prepare(*reflection.MutableRepeatedMessage(&part, field, i), nameSize));
      }
    }
    entries_ += members + others;
    steps_ += others * (members + others);
    return {};
  }

  Status prepareOption(pb::Message& options, const Field& list, int index) {
    const pb::Reflection& reflection = *options.GetReflection();
    auto& option = static_cast<pb::UninterpretedOption&>(*reflection.MutableRepeatedMessage(&options, &list, index));
    if (option.name().empty() || option.name_size() > kMaxProtoNesting)
      return invalidSchema(formatted("an option's name must have 1 to {} parts", kMaxProtoNesting));
    KLAMM_TRY(checkNesting(option.aggregate_value()));
    hasCustomOptions_ |= option.has_aggregate_value();
    aggregateOptions_ += int{option.has_aggregate_value()};
    auto& name = *option.mutable_name(0);
    if (!name.is_extension() && name.name_part() == kHiddenMapEntry) name.set_name_part("map_entry");
    if (options.GetDescriptor() == pb::MessageOptions::descriptor() && namesMapEntry(name)) {
      KLAMM_TRY(setMapEntry(static_cast<pb::MessageOptions&>(options), option));
    } else if (isStrict_ && (name.is_extension() || option.has_aggregate_value() ||
                             !options.GetDescriptor()->FindFieldByName(name.name_part()))) {
      droppedOptions_ = true;
    } else {
      return {};
    }
    reflection.SwapElements(&options, &list, index, reflection.FieldSize(options, &list) - 1);
    reflection.RemoveLast(&options, &list);
    return {};
  }

  std::unique_ptr<pb::DescriptorPool> pool_ = std::make_unique<pb::DescriptorPool>();
  bool isStrict_;
  bool normalize_;
  bool countedMapEntries_ = false;
  std::map<std::string, std::string> origins_;  ///< by file name
  bool droppedOptions_ = false;
  bool hasCustomOptions_ = false;
  int messages_ = 0;
  std::int64_t entries_ = 0;
  std::int64_t steps_ = 0;  ///< of the checks that compare the entries of a declaration in pairs
  std::int64_t aggregateOptions_ = 0;
};

}  // namespace

bool namesMapEntry(const pb::UninterpretedOption::NamePart& name) {
  const std::string& text = name.name_part();
  if (!name.is_extension()) return text == "map_entry" || text == kHiddenMapEntry;
  return text == ".google.protobuf.MessageOptions.map_entry" || text == "google.protobuf.MessageOptions.map_entry" ||
         text == "protobuf.MessageOptions.map_entry" || text == "MessageOptions.map_entry";
}

Result<ProtoFile> loadProto(std::string_view text, const std::vector<serdes::SchemaSource::Import>& imports,
                            bool normalize) {
  ProtoLoader strict(/*isStrict=*/true, normalize);
  auto loaded = strict.load(text, imports);
  if (loaded && strict.droppedOptions()) loaded = ProtoLoader(/*isStrict=*/false, normalize).load(text, imports);
  if (!loaded) return invalidSchema("invalid Protobuf schema: " + readUtf8(loaded.error().context()));
  return loaded;
}

}  // namespace klamm::formats
