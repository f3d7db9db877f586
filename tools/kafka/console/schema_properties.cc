#include "kafka/console/schema_properties.h"

#include "base/format.h"
#include "base/text.h"
#include "common/console_properties.h"
#include "common/tools.h"
#include "json/json.h"

namespace klamm::tools {
namespace {

std::optional<std::string> takeProperty(PropertyMap& properties, const std::string& key) {
  const auto entry = properties.extract(key);
  return entry ? std::optional(entry.mapped()) : std::nullopt;
}

/// Confluent's scripts have the same default address.
PropertyMap takeRegistryProperties(PropertyMap& properties) {
  PropertyMap taken = properties;
  taken.try_emplace(schemas::kRegistryUrl, schemas::defaultRegistryUrl("http://localhost:8081"));
  std::erase_if(properties, [](const auto& property) {
    return schemas::isRegistryKey(property.first) || property.first == "sasl.jaas.config";
  });
  return taken;
}

std::vector<SchemaReference> parseRefs(const std::string& text, const std::string& role) {
  const UsageError invalid(role + R"(.refs must be a list such as [{"name":"a.proto","subject":"a","version":1}])");
  const auto list = JsonTree::parse(text);
  if (!list || list->type != JsonTree::Type::Array) throw invalid;
  std::vector<SchemaReference> references;
  for (const JsonTree& item : list->items) {
    const auto member = [&](std::string_view name) { return item.find(name) ? item.find(name)->text : throw invalid; };
    const auto version = parseDecimal<std::int32_t>(member("version"));
    if (!version) throw invalid;
    references.push_back({member("name"), member("subject"), *version});
  }
  return references;
}

/// `role` is "key" or "value". With `usesLatest`, a field without a schema property gets the subject's latest schema.
std::optional<schemas::SchemaChoice> takeChoice(PropertyMap& properties, const std::string& role,
                                                std::optional<SchemaType> type, bool usesLatest) {
  const auto text = takeProperty(properties, role + ".schema");
  const auto file = takeProperty(properties, role + ".schema.file");
  const auto id = takeProperty(properties, role + ".schema.id");
  const int count = text.has_value() + file.has_value() + id.has_value();
  if (count > 1) throw UsageError(formatted("Set only one of {0}.schema, {0}.schema.file and {0}.schema.id", role));
  if (count == 0 && !usesLatest) return std::nullopt;
  schemas::SchemaChoice choice{.id = parseDecimal<std::int32_t>(id.value_or("")),
                               .message = takeProperty(properties, role + ".schema.full.name").value_or(""),
                               .style = formats::AvroStyle::Standard};
  if (id && !choice.id) throw UsageError(role + ".schema.id must be an integer");
  if (file && !type) type = schemas::schemaTypeOfFile(*file);
  if (text || file)
    choice.own = Schema{type.value_or(SchemaType::Avro), text ? *text : readTextFile(*file),
                        parseRefs(takeProperty(properties, role + ".refs").value_or("[]"), role)};
  return choice;
}

}  // namespace

std::optional<SchemaType> schemaTypeOfClass(std::string_view className, std::string_view kind) {
  constexpr std::pair<std::string_view, SchemaType> kClasses[] = {
      {"Avro", SchemaType::Avro}, {"Protobuf", SchemaType::Protobuf}, {"JsonSchema", SchemaType::Json}};
  for (const auto& [name, type] : kClasses)
    if (className.substr(className.rfind('.') + 1) == formatted("{}Message{}", name, kind)) return type;
  return std::nullopt;
}

std::unique_ptr<schemas::Decoder> takeDecoder(std::string_view formatter, PropertyMap& properties) {
  if (!schemaTypeOfClass(formatter, "Formatter") && !properties.contains(schemas::kRegistryUrl)) return nullptr;
  return std::make_unique<schemas::Decoder>(schemas::openRegistry(takeRegistryProperties(properties)),
                                            formats::AvroStyle::Standard);
}

std::unique_ptr<schemas::Encoder> takeEncoder(std::string_view reader, PropertyMap& properties,
                                              const std::string& topic) {
  const auto type = schemaTypeOfClass(reader, "Reader");
  ConsoleProperties given(properties);
  const auto value = takeChoice(properties, "value", type, given.flag("use.latest.version"));
  const auto key = takeChoice(properties, "key", type, /*usesLatest=*/false);
  if (!type && !key && !value && !properties.contains(schemas::kRegistryUrl)) return nullptr;
  if (!key && !value)
    throw UsageError("Set the reader property value.schema, value.schema.file, value.schema.id or use.latest.version");
  if (key && !given.flag("parse.key")) throw UsageError("A key's schema needs the reader property parse.key=true");
  const auto serializer = takeProperty(properties, "key.serializer");
  if (serializer && (key || !serializer->ends_with("StringSerializer")))
    throw UsageError("key.serializer can only be StringSerializer, for keys without a schema");
  if (const auto registers = takeProperty(properties, "auto.register"))
    properties["auto.register.schemas"] = *registers;
  return std::make_unique<schemas::Encoder>(
      takeRegistryProperties(properties), topic,
      schemas::FieldEncoding{key, serializer ? "" : "set key.schema.id, or key.serializer=StringSerializer"},
      schemas::FieldEncoding{value, "set value.schema.id"});
}

}  // namespace klamm::tools
