#include "ui/schema_actions.h"

#include "base/encoding.h"
#include "base/text.h"
#include "schemas/encoder.h"
#include "serdes/registry_client.h"

namespace klamm::tools::ui {
namespace {

schemas::Registry requireRegistry(const ConsoleOptions& options) {
  auto registry = schemas::openRegistry(registryProperties(options));
  if (!registry) throw std::invalid_argument("this console has no schema registry: start it with --registry");
  return registry;
}

}  // namespace

PropertyMap registryProperties(const ConsoleOptions& options) {
  PropertyMap properties = options.client;
  schemas::defaultRegistryTimeout(properties, std::max(Millis(5000), options.timeout));
  properties.try_emplace("max.retries", "0");
  return properties;
}

Json schemaJson(const ConsoleOptions& options, const std::string& id) {
  const serdes::SchemaId wanted{parseDecimal<std::int32_t>(id).value_or(0), uuidBytes(id)};
  if (wanted.number <= 0 && !wanted.guid) throw std::invalid_argument("id must be a positive integer or a GUID");
  return {{"text", schemas::valueOf(requireRegistry(options)->call().byId(wanted)).schema.text}};
}

Json latestSchemasJson(const ConsoleOptions& options, const std::string& topic) {
  const auto registry = requireRegistry(options);
  const auto latestOf = [&](SerializationRole role) -> Json {
    const auto latest = schemas::valueOf(schemas::latestSchema(registry, topic, role));
    if (!latest) return nullptr;
    return {{"type", serdes::schemaTypeName(latest->schema.type)},
            {"id", exact(latest->id)},
            {"subject", latest->subject},
            {"version", latest->version}};
  };
  return {{"key", latestOf(SerializationRole::Key)}, {"value", latestOf(SerializationRole::Value)}};
}

std::optional<std::string> PageDecoder::decode(const inspect::FoundRecord& record, SerializationRole role,
                                               Json& field) {
  if (decoder_ == nullptr) return std::nullopt;
  const auto raw = schemas::RawField::of(record, role);
  if (!raw.looksFramed()) return std::nullopt;
  schemas::DecodedField decoded{.problem = "the page ran out of time: open the record to decode it"};
  try {
    if (registryFailure_.empty() && systemClock().now() < deadline_) decoded = decoder_->decode(raw);
  } catch (const KafkaException& error) {
    registryFailure_ = reasonOf(error);
  }
  if (!decoded.json) field["problem"] = registryFailure_.empty() ? decoded.problem : registryFailure_;
  if (!registryFailure_.empty()) field["isRegistryFailure"] = true;
  if (decoded.schema)
    field["schema"] = {{"type", serdes::schemaTypeName(decoded.schema->type)}, {"id", decoded.schema->id}};
  if (!decoded.message.empty()) field["schema"]["message"] = decoded.message;
  if (!decoded.warning.empty()) field["warning"] = decoded.warning;
  return std::move(decoded.json);
}

}  // namespace klamm::tools::ui
