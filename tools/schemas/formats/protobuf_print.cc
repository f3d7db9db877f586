// Prints a schema as the .proto text that the registry stores.
//
// libprotobuf's DebugString() does not work for that. It moves nested messages before the map fields, which changes
// their indexes. Its output also differs between a .proto file and its descriptor, which would give one schema two ids.

#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <limits>

#include "base/float_text.h"
#include "base/format.h"
#include "base/utf8.h"
#include "schemas/formats/protobuf.h"

namespace klamm::formats {
namespace {

std::string protoLiteral(std::string_view text) {
  const bool isText = isUtf8(text);
  std::string out = "\"";
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\') out += '\\';
    out += byte < ' ' || (byte > '~' && !isText) ? formatted("\\{:03o}", byte) : std::string(1, c);
  }
  return out + '"';
}

std::string undeclaredOption(const pb::UninterpretedOption& option) {
  std::string out;
  for (const auto& part : option.name())
    out += (out.empty() ? "" : ".") + (part.is_extension() ? "(" + part.name_part() + ")" : part.name_part());
  out += " = ";
  if (option.has_identifier_value()) return out + option.identifier_value();
  if (option.has_positive_int_value()) return out + std::to_string(option.positive_int_value());
  if (option.has_negative_int_value()) return out + std::to_string(option.negative_int_value());
  if (option.has_string_value()) return out + protoLiteral(option.string_value());
  if (option.has_aggregate_value()) return out + "{ " + readUtf8(option.aggregate_value()) + " }";
  constexpr double kLargest = std::numeric_limits<double>::max();  // the parser refuses -inf
  std::string number = shortestText(std::clamp(option.double_value(), -kLargest, kLargest));
  // Without a point, the parser would read an integer. The registry stores this text, so its form must not change.
  if (!number.contains('.'))
    number.insert(std::min(number.find('e'), number.size()), number.contains('e') ? "." : ".0");
  return out + number;
}

std::string rangeText(int first, std::int64_t last, int max) {
  if (first == last) return std::to_string(first);
  return formatted("{} to {}", first, last == max ? "max" : std::to_string(last));
}

std::string bracketed(const std::vector<std::string>& options) {
  std::string out;
  for (const std::string& option : options) out += (out.empty() ? " [" : ", ") + option;
  return out.empty() ? out : out + "]";
}

bool declaresType(const Field* field) { return field->is_map() || field->type() == Field::TYPE_GROUP; }

class ProtoPrinter {
 public:
  ProtoPrinter(const pb::FileDescriptor& file, bool normalize, bool isForIdentity = false)
      : file_(file), normalize_(normalize), isForIdentity_(isForIdentity) {
    file.CopyTo(&proto_);
    values_.SetSingleLineMode(true);
    values_.SetHideUnknownFields(true);
  }

  std::string print() {
    line(formatted("syntax = \"proto{}\";", proto_.syntax() == "proto3" ? 3 : 2));
    if (!proto_.package().empty()) line("package " + proto_.package() + ";");
    imports();
    optionLines(file_.options(), file_.package());
    const auto extended = childrenOf(file_, &pb::FileDescriptor::extension, file_.extension_count());
    Scope scope{childrenOf(file_, &pb::FileDescriptor::message_type, file_.message_type_count()),
                proto_.message_type()};
    scope.omitTypesOf(extended);
    extensions(extended, scope);
    messages(scope, /*all=*/true);
    for (int i = 0; i < file_.enum_type_count(); ++i) enumeration(*file_.enum_type(i));
    for (int i = 0; i < file_.service_count(); ++i) service(*file_.service(i));
    return std::move(out_);
  }

 private:
  /// The messages in a file or message. Maps and groups take an index too, at the place of their field.
  struct Scope {
    std::vector<const pb::Descriptor*> types;  ///< null if a field declares the type
    const pb::RepeatedPtrField<pb::DescriptorProto>& protos;
    std::size_t next = 0;
    std::size_t declared = 0;
    std::vector<const pb::Descriptor*> omitted = {};

    void omitTypesOf(const std::vector<const Field*>& fields) {
      for (const Field* field : fields) {
        if (!declaresType(field)) continue;
        const auto found = std::find(types.begin(), types.end(), field->message_type());
        if (found != types.end()) omitted.push_back(std::exchange(*found, nullptr));
      }
    }
  };

  void line(const std::string& text) { out_.append(2 * depth_, ' ').append(text) += '\n'; }
  void open(const std::string& text) {
    if (depth_ == 0) out_ += '\n';
    line(text + " {");
    ++depth_;
  }
  void close() {
    --depth_;
    line("}");
  }

  void imports() {
    std::vector<std::string_view> kinds(proto_.dependency_size());
    for (const int index : proto_.weak_dependency()) kinds[index] = "weak ";
    for (const int index : proto_.public_dependency()) kinds[index] = "public ";
    std::vector<std::string> lines;
    for (const std::string_view kind : {"", "public ", "weak "})
      for (int i = 0; i < proto_.dependency_size(); ++i)
        if (kinds[i] == kind) lines.push_back(formatted("import {}{};", kind, protoLiteral(proto_.dependency(i))));
    if (!lines.empty()) out_ += '\n';
    printUnordered(std::move(lines));
  }

  void printUnordered(std::vector<std::string> lines) {
    if (normalize_) std::sort(lines.begin(), lines.end());
    for (const std::string& text : lines) line(text);
  }

  /// Adds a leading dot only if a name in `scope` hides the option's package.
  [[nodiscard]] std::string optionName(const Field& option, std::string_view scope) const {
    if (!option.is_extension()) return std::string(option.name());
    const std::string name(option.full_name());
    for (std::size_t end = scope.size(); end != 0 && end != std::string_view::npos; end = scope.rfind('.', end - 1))
      if (file_.pool()->FindFileContainingSymbol(
              formatted("{}.{}", scope.substr(0, end), name.substr(0, name.find('.')))))
        return "(." + name + ")";
    return "(" + name + ")";
  }

  std::vector<std::string> optionsOf(const pb::Message& compiled, std::string_view scope) {
    std::vector<std::string> out;
    if (compiled.ByteSizeLong() == 0) return out;
    // Only the pool's own copy of the options' type knows the custom options.
    const pb::Descriptor* type = file_.pool()->FindMessageTypeByName(compiled.GetDescriptor()->full_name());
    if (!type || !standardProto(type->file()->name())) type = compiled.GetDescriptor();
    const std::unique_ptr<pb::Message> options(factory_.GetPrototype(type)->New());
    const pb::Message& source =
        options->ParsePartialFromString(compiled.SerializePartialAsString()) ? *options : compiled;
    std::vector<const Field*> fields;
    source.GetReflection()->ListFields(source, &fields);
    const Field* undeclared = compiled.GetDescriptor()->FindFieldByName("uninterpreted_option");
    for (const Field* field : fields) {
      if (field->number() == undeclared->number()) continue;
      const int count = field->is_repeated() ? source.GetReflection()->FieldSize(source, field) : 1;
      for (int i = 0; i < count; ++i) {
        std::string value;
        values_.PrintFieldValueToString(source, field, field->is_repeated() ? i : -1, &value);
        out.push_back(optionName(*field, scope) + " = " + (field->message_type() ? "{ " + value + "}" : value));
      }
    }
    const pb::Reflection& reflection = *compiled.GetReflection();
    const int count = reflection.FieldSize(compiled, undeclared);
    for (int i = 0; i < count; ++i)
      out.push_back(undeclaredOption(
          static_cast<const pb::UninterpretedOption&>(reflection.GetRepeatedMessage(compiled, undeclared, i))));
    if (normalize_) std::sort(out.end() - count, out.end());
    return out;
  }

  void optionLines(const pb::Message& options, std::string_view scope) {
    for (const std::string& option : optionsOf(options, scope)) line("option " + option + ";");
  }

  /// Prints the remaining messages, or only those whose index comes before the next map or group.
  void messages(Scope& scope, bool all) {
    if (isForIdentity_ && !all) return;
    for (; scope.next < scope.types.size() && (all || scope.next <= scope.declared); ++scope.next) {
      const pb::Descriptor* type = scope.types[scope.next];
      if (!type) continue;
      open(formatted("message {}", type->name()));
      body(*type, scope.protos[type->index()]);
      close();
      ++scope.declared;
    }
  }

  [[nodiscard]] std::vector<const Field*> ordered(std::vector<const Field*> fields) const {
    if (normalize_)
      std::sort(fields.begin(), fields.end(), [](const Field* a, const Field* b) { return a->number() < b->number(); });
    if (isForIdentity_)
      std::stable_partition(fields.begin(), fields.end(),
                            [](const Field* member) { return member->type() != Field::TYPE_GROUP; });
    return fields;
  }

  void body(const pb::Descriptor& type, const pb::DescriptorProto& proto) {
    optionLines(type.options(), type.full_name());
    printReserved(proto, 1, Field::kMaxNumber);
    const auto fields = ordered(fieldsOf(type));
    const auto extended = childrenOf(type, &pb::Descriptor::extension, type.extension_count());
    Scope scope{childrenOf(type, &pb::Descriptor::nested_type, type.nested_type_count()), proto.nested_type()};
    scope.omitTypesOf(fields);
    scope.omitTypesOf(extended);
    for (const Field* member : fields) {
      if (member->real_containing_oneof()) continue;
      if (declaresType(member)) messages(scope, /*all=*/false);
      field(*member, scope);
    }
    // Clients that print a descriptor do not agree on the place of a oneof, so all come last.
    std::vector<bool> isPrinted(type.oneof_decl_count());
    for (const Field* member : fields) {
      const pb::OneofDescriptor* choice = member->real_containing_oneof();
      if (choice == nullptr || isPrinted[choice->index()]) continue;
      isPrinted[choice->index()] = true;
      oneof(*choice, scope);
    }
    for (const auto& range : proto.extension_range())
      line("extensions " + rangeText(range.start(), range.end() - 1, Field::kMaxNumber) +
           bracketed(optionsOf(range.options(), type.full_name())) + ";");
    extensions(extended, scope);
    messages(scope, /*all=*/true);
    for (int i = 0; i < type.enum_type_count(); ++i) enumeration(*type.enum_type(i));
  }

  void oneof(const pb::OneofDescriptor& choice, Scope& scope) {
    const auto members = ordered(fieldsOf(choice));
    if (std::any_of(members.begin(), members.end(), declaresType)) messages(scope, /*all=*/false);
    open(formatted("oneof {}", choice.name()));
    optionLines(choice.options(), choice.full_name());
    for (const Field* member : members) field(*member, scope);
    close();
  }

  void extensions(const std::vector<const Field*>& fields, Scope& scope) {
    for (const Field* member : fields) {
      if (declaresType(member)) messages(scope, /*all=*/false);
      open(formatted("extend .{}", member->containing_type()->full_name()));
      field(*member, scope);
      close();
    }
  }

  void field(const Field& member, Scope& scope) {
    pb::FieldDescriptorProto proto;
    member.CopyTo(&proto);
    std::vector<std::string> options = optionsOf(member.options(), member.full_name());
    if (member.json_name() != defaultJsonName(member.name()))
      options.push_back("json_name = " + protoLiteral(member.json_name()));
    if (member.has_default_value())
      options.push_back("default = " + (member.cpp_type() == Field::CPPTYPE_STRING
                                            ? protoLiteral(member.default_value_string())
                                            : proto.default_value()));
    std::string label = proto_.syntax() != "proto3" || proto.proto3_optional() ? "optional " : "";
    if (member.is_required()) label = "required ";
    if (member.is_repeated()) label = "repeated ";
    if (member.is_map() || member.real_containing_oneof()) label.clear();
    const std::string end = formatted(" = {}{}", member.number(), bracketed(options));
    if (declaresType(&member)) ++scope.declared;
    // A forged descriptor can make a group of any message. That prints without a body, and so does not parse.
    if (member.type() != Field::TYPE_GROUP || std::erase(scope.omitted, member.message_type()) == 0) {
      line(formatted("{}{} {}{};", label, typeOf(member), member.name(), end));
      return;
    }
    const pb::Descriptor& group = *member.message_type();
    open(formatted("{}group {}{}", label, group.name(), end));
    body(group, scope.protos[group.index()]);
    close();
  }

  /// `excess` is 1 if the ranges exclude their ends.
  template <class Proto>
  void printReserved(const Proto& proto, int excess, int max) {
    std::vector<std::string> lines;
    for (const auto& range : proto.reserved_range())
      lines.push_back("reserved " + rangeText(range.start(), std::int64_t{range.end()} - excess, max) + ";");
    for (const std::string& name : proto.reserved_name()) lines.push_back("reserved " + protoLiteral(name) + ";");
    printUnordered(std::move(lines));
  }

  void enumeration(const pb::EnumDescriptor& type) {
    pb::EnumDescriptorProto proto;
    type.CopyTo(&proto);
    open("enum " + proto.name());
    optionLines(type.options(), type.full_name());
    printReserved(proto, 0, std::numeric_limits<int>::max());
    auto values = childrenOf(type, &pb::EnumDescriptor::value, type.value_count());
    if (normalize_) {  // the first value is the default, and the first alias is the name
      std::sort(values.begin() + 1, values.end(), [](const auto* a, const auto* b) {
        return std::pair(a->number(), a->index()) < std::pair(b->number(), b->index());
      });
    }
    for (const auto* value : values)
      line(formatted("{} = {}{};", value->name(), value->number(),
                     bracketed(optionsOf(value->options(), type.full_name()))));
    close();
  }

  void service(const pb::ServiceDescriptor& type) {
    open(formatted("service {}", type.name()));
    optionLines(type.options(), type.full_name());
    for (int i = 0; i < type.method_count(); ++i) {
      const pb::MethodDescriptor& method = *type.method(i);
      open(formatted("rpc {}({}.{}) returns ({}.{})", method.name(), method.client_streaming() ? "stream " : "",
                     method.input_type()->full_name(), method.server_streaming() ? "stream " : "",
                     method.output_type()->full_name()));
      optionLines(method.options(), type.full_name());
      close();
    }
    close();
  }

  const pb::FileDescriptor& file_;
  bool normalize_;
  bool isForIdentity_;
  pb::FileDescriptorProto proto_;
  pb::DynamicMessageFactory factory_;
  pb::TextFormat::Printer values_;
  std::string out_;
  std::size_t depth_ = 0;
};

}  // namespace

std::string defaultJsonName(std::string_view name) {
  std::string out;
  char previous = 0;
  for (const char c : name) {
    if (c != '_') out += previous == '_' && c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
    previous = c;
  }
  return out;
}

std::string typeOf(const Field& field) {
  const auto plain = [](const Field& typedField) {
    if (typedField.type() == Field::TYPE_MESSAGE) return formatted(".{}", typedField.message_type()->full_name());
    return typedField.enum_type() ? formatted(".{}", typedField.enum_type()->full_name())
                                  : std::string(typedField.type_name());
  };
  if (!field.is_map()) return plain(field);
  return formatted("map<{}, {}>", plain(*field.message_type()->field(0)), plain(*field.message_type()->field(1)));
}

std::string printProto(const pb::FileDescriptor& file, bool normalize) { return ProtoPrinter(file, normalize).print(); }

std::string printProtoIdentity(const pb::FileDescriptor& file) {
  return ProtoPrinter(file, /*normalize=*/false, /*isForIdentity=*/true).print();
}

}  // namespace klamm::formats
