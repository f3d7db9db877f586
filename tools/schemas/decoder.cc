#include "schemas/decoder.h"

#include "base/encoding.h"
#include "base/format.h"
#include "serdes/registry_client.h"

namespace klamm::tools::schemas {

bool RawField::looksFramed() const {
  if (!data || header) return data.has_value();
  if (data->empty() || data->front() != std::byte{0}) return false;  // saves building an error for each plain field
  const auto frame = serdes::readFrame(std::nullopt, *data);
  return frame && frame->id().number > 0;
}

DecodedField Decoder::decode(const RawField& raw) {
  DecodedField field;
  if ((raw.role == SerializationRole::Key && !decodesKeys_) || !raw.looksFramed()) return field;
  if (const Status status = decodeInto(field, raw); !status) {
    if (isRegistryFailure(status.error())) throwError(status.error());
    field.problem = status.error().context();
    if (field.schema) field.problem = formatted("schema {}: {}", field.schema->id, field.problem);
    lastProblem_ = field.problem;
  }
  return field;
}

Status Decoder::decodeInto(DecodedField& field, const RawField& raw) {
  KLAMM_TRY_ASSIGN(serdes::Frame frame, serdes::readFrame(raw.header, *raw.data));
  key_.assign(asText(frame.idBytes)).append(1, static_cast<char>(raw.role)).append(raw.topic);
  field.schema = schemas_.find(key_);
  if (!field.schema) {
    KLAMM_TRY_ASSIGN(field.schema, lookUp(frame.id(), raw));
    schemas_.put(key_, field.schema);
  }
  const auto& parsed = field.schema->parsed;
  if (!parsed) return fail(parsed.error());
  message_.clear();
  if (field.schema->type == SchemaType::Protobuf) {
    KLAMM_TRY(frame.takeMessagePath(&message_));
    field.message = (*parsed)->recordName(message_);
  }
  KLAMM_TRY_ASSIGN(field.json, (*parsed)->toJson(frame.payload, message_, maxJsonBytes_));
  if (const std::string other = (*parsed)->otherRecordName(message_); !other.empty())
    field.warning = formatted(
        "it is shown as {}, as Java reads it, but may be {} if Go's client or another writer that counts maps wrote "
        "it; "
        "in schema {}, declare the nested messages before the maps",
        field.message, other, field.schema->id);
  return {};
}

Result<std::shared_ptr<const KnownSchema>> Decoder::lookUp(const serdes::SchemaId& id, const RawField& raw) {
  if (!receivedAt_) receivedAt_ = registry_->connection().now();
  KLAMM_TRY_ASSIGN(const auto found, registry_->schemaOf(id, serdes::topicSubject(raw.topic, raw.role), receivedAt_));
  return std::make_shared<const KnownSchema>(
      KnownSchema{.type = found->source.type,
                  .isAvroJson = found->source.type == SchemaType::Avro && style_ == formats::AvroStyle::Standard,
                  .hasGuid = id.guid.has_value(),
                  .id = id.guid ? uuidText(*id.guid) : std::to_string(id.number),
                  .parsed = formats::parseRegisteredSchema(found->source, style_)});
}

void Decoder::cancel() noexcept { registry_->cancel(); }

}  // namespace klamm::tools::schemas
