#include <klamm/detail/schema_serdes.h>

#include "base/bytes.h"
#include "json/json.h"
#include "serdes/json_validator.h"
#include "serdes/serializers.h"

namespace klamm::detail {
namespace {

serdes::PayloadWriter jsonPayloadWriter(const serdes::SchemaSource& source, const serdes::WriterSettings& settings) {
  const auto validate = settings.validateJson ? serdes::orThrow(serdes::jsonValidator(source)) : nullptr;
  return {[validate](const void* value, Bytes& out) {
    const auto& text = *static_cast<const std::string*>(value);
    if (const Status valid = validate ? validate(text) : Status(); !valid) throwError(valid.error());
    ByteWriter(out).writeBytes(asBytes(text));
  }};
}

}  // namespace

std::unique_ptr<UntypedSerializer> jsonTextSerializer(const SchemaRegistry& registry, const Schema& schema,
                                                      const Config& overrides) {
  using serdes::orThrow;
  const auto settings =
      orThrow(serdes::WriterSettings::from(serdes::serializerConfig(registry, overrides), SerializationRole::Value));
  const auto source = serdes::ownSource(registry, schema, SchemaType::Json);
  const auto json = orThrow(JsonTree::parse(schema.text));
  const JsonTree* title = json.find("title");
  return serdes::makeSerializer(registry, overrides,
                                {.request = {.schema = schema},
                                 .recordName = title == nullptr ? "" : title->text,
                                 .own = jsonPayloadWriter(source, settings),
                                 .forOther = jsonPayloadWriter});
}

}  // namespace klamm::detail
