#include "registry/fields.h"

#include <cmath>
#include <cstdint>

#include "base/format.h"
#include "base/text.h"
#include "json/json.h"
#include "serdes/schema_source.h"

namespace klamm::registry {

Json readObject(std::string_view text) {
  constexpr std::size_t kMaxDepth = 16;
  if (const Status valid = checkJson(text, kMaxDepth); !valid)
    throw ApiError(Code::BadRequest, valid.error().context());
  Json json = Json::parse(text, nullptr, /*allow_exceptions=*/false);
  if (!json.is_object()) throw ApiError(Code::BadRequest, "expected a JSON object");
  return json;
}

const Json& fieldOf(const Json& object, const char* name) {
  static const Json kNull;
  const auto found = object.find(name);
  return found == object.end() ? kNull : *found;
}

std::string readText(const Json& object, const char* name, Code code) {
  const Json& value = fieldOf(object, name);
  if (!value.is_string()) throw ApiError(code, formatted("\"{}\" must be a string", name));
  return value.get<std::string>();
}

std::int32_t readInteger(const Json& value, const char* name, Code code) {
  if (!value.is_number_integer() || std::abs(value.get<double>()) > INT32_MAX)
    throw ApiError(code, formatted("\"{}\" must be a 32-bit integer", name));
  return value.get<std::int32_t>();
}

Schema readSchema(const Json& object) {
  constexpr Code kCode = Code::InvalidSchema;
  Schema schema{.text = readText(object, "schema", kCode)};
  if (!fieldOf(object, "schemaType").is_null()) {
    const auto type = serdes::schemaTypeNamed(readText(object, "schemaType", kCode));
    if (!type) throw ApiError(kCode, "\"schemaType\" must be AVRO, PROTOBUF or JSON");
    schema.type = *type;
  }
  const Json& references = fieldOf(object, "references");
  if (!references.is_null() && !references.is_array()) throw ApiError(kCode, "\"references\" must be an array");
  for (const Json& reference : references) {
    SchemaReference& added = schema.references.emplace_back();
    added.name = readText(reference, "name", kCode);
    added.subject = readText(reference, "subject", kCode);
    added.version = readInteger(fieldOf(reference, "version"), "version", kCode);
  }
  return schema;
}

Settings readSettings(const Json& object) {
  Settings settings;
  for (const char* key : {"compatibility", "compatibilityLevel"}) {
    if (settings.level != nullptr || fieldOf(object, key).is_null()) continue;
    const std::string name = lowerCase(readText(object, key, Code::InvalidLevel));
    for (const CompatibilityLevel& level : kLevels)
      if (lowerCase(level.name) == name) settings.level = &level;
    if (settings.level == nullptr)
      throw ApiError(
          Code::InvalidLevel,
          "Invalid compatibility level: use NONE, or BACKWARD, FORWARD or FULL with an optional _TRANSITIVE");
  }
  if (const Json& value = fieldOf(object, "normalize"); value.is_boolean())
    settings.normalizes = value.get<bool>();
  else if (!value.is_null())
    throw ApiError(Code::BadRequest, "\"normalize\" must be true or false");
  return settings;
}

Json toJson(const Schema& schema) {
  Json json = {{"schemaType", serdes::schemaTypeName(schema.type)}, {"schema", schema.text}};
  for (const auto& [name, subject, version] : schema.references)
    json["references"].push_back({{"name", name}, {"subject", subject}, {"version", version}});
  return json;
}

Json toJson(const Settings& settings, const char* levelName) {
  Json json = Json::object();
  if (settings.level != nullptr) json[levelName] = settings.level->name;
  if (settings.normalizes) json["normalize"] = *settings.normalizes;
  return json;
}

std::string textOf(const Json& json) { return json.dump(-1, ' ', false, Json::error_handler_t::replace); }

}  // namespace klamm::registry
