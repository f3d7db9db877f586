#include "quick/send_schemas.h"

#include <fmt/format.h>

#include "base/text.h"
#include "common/tools.h"

namespace klamm::tools {
namespace {

SchemaType schemaTypeOption(const Arguments& arguments, const std::string& option, const std::string& path) {
  const auto name = arguments.text(option);
  if (const auto type = schemas::schemaTypeOfFile(path); type && !name) return *type;
  if (!name) throw UsageError(fmt::format("{} does not end in .avsc, .proto or .json: add --{}", path, option));
  for (const SchemaType type : {SchemaType::Avro, SchemaType::Protobuf, SchemaType::Json})
    if (lowerCase(serdes::schemaTypeName(type)) == lowerCase(*name)) return type;
  throw UsageError(fmt::format("--{} must be avro, protobuf or json", option));
}

SchemaReference parseReference(const std::string& name, const std::string& target) {
  if (name.empty() || target.empty()) throw UsageError("Write a reference as NAME=SUBJECT or NAME=SUBJECT:VERSION");
  const std::size_t colon = target.rfind(':');
  const auto version = colon == target.npos ? std::nullopt : parseDecimal<std::int32_t>(target.substr(colon + 1));
  return {name, version ? target.substr(0, colon) : target, version.value_or(-1)};
}

}  // namespace

schemas::FieldEncoding sendEncoding(const Arguments& arguments, const std::string& prefix) {
  const auto given = arguments.text(prefix + "schema");
  schemas::SchemaChoice choice{.id = parseDecimal<std::int32_t>(given.value_or("")),
                               .message = arguments.textOr(prefix + "message", "")};
  if (arguments.has("avro-json")) choice.style = formats::AvroStyle::Standard;
  const bool isFile = given && !choice.id && given != "latest";
  for (const char* option : {"schema-type", "reference"})
    if (!isFile && arguments.has(prefix + option))
      throw UsageError(fmt::format("--{0}{1} needs --{0}schema FILE", prefix, option));
  if (!given) {
    if (!choice.message.empty()) throw UsageError(fmt::format("--{0}message needs --{0}schema", prefix));
    if (arguments.has("raw")) return {};
    return {.advice = fmt::format("add --{}schema latest to encode it, or --raw to send it unchanged", prefix)};
  }
  if (isFile) {
    choice.own = Schema{schemaTypeOption(arguments, prefix + "schema-type", *given), readTextFile(*given)};
    for (const auto& [name, target] : parsePairs(arguments.all(prefix + "reference")))
      choice.own->references.push_back(parseReference(name, target));
  }
  return {choice};
}

}  // namespace klamm::tools
