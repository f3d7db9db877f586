#pragma once
// Turns keys and values that name a schema into JSON.

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/clock.h"
#include "schemas/formats/parsed_schema.h"
#include "schemas/registry_options.h"
#include "serdes/caches.h"
#include "serdes/wire_format.h"

namespace klamm::tools::schemas {

/// A key or value as it is stored, with the value of its last schema header. Threading: value type.
struct RawField {
  std::optional<BytesView> data = {};
  std::optional<BytesView> header = {};
  std::string_view topic = {};
  SerializationRole role = SerializationRole::Value;

  /// Takes any record whose fields are optional text or bytes.
  template <class Record>
  [[nodiscard]] static RawField of(const Record& record, SerializationRole role) {
    const auto bytesOf = [](const auto& field) {
      return field ? std::optional(std::as_bytes(std::span(field->data(), field->size()))) : std::nullopt;
    };
    RawField raw{.data = bytesOf(role == SerializationRole::Key ? record.key : record.value),
                 .topic = record.topic,
                 .role = role};
    for (const auto& [name, value] : record.headers)
      if (name == serdes::schemaHeaderName(role)) raw.header = bytesOf(value);
    return raw;
  }
  /// Returns true if the field seems to name a schema. A plain 8-byte integer from 2^24 to 2^56 does too.
  [[nodiscard]] bool looksFramed() const;
};

/// Threading: immutable.
struct KnownSchema {
  SchemaType type;
  bool isAvroJson;  ///< its values appear in Avro's own JSON encoding
  bool hasGuid;
  std::string id;  ///< the number or the GUID
  Result<std::shared_ptr<const formats::ParsedSchema>> parsed;
};

/// All members are empty for null and for data without a schema. Threading: value type.
struct DecodedField {
  std::optional<std::string> json = {};
  std::shared_ptr<const KnownSchema> schema = {};
  std::string problem = {};  ///< why a field that looks framed has no JSON
  std::string message = {};  ///< the full name of a Protobuf message
  std::string warning = {};  ///< why the JSON may show the wrong message

  [[nodiscard]] std::optional<std::string_view> textOr(std::optional<std::string_view> raw) const {
    return json ? std::optional<std::string_view>(*json) : raw;
  }
};

/// Threading: value type.
struct DecodedRecord {
  DecodedField key = {};
  DecodedField value = {};
};

/// Blocks when it meets a new schema. A failure of the registry throws KafkaException, for which isRegistryFailure()
/// is true. Threading: one thread at a time, except for cancel().
class Decoder {
 public:
  Decoder(Registry registry, formats::AvroStyle style, std::size_t maxJsonBytes = 256 << 20)
      : registry_(std::move(registry)), style_(style), maxJsonBytes_(maxJsonBytes) {}

  [[nodiscard]] DecodedField decode(const RawField& raw);
  template <class Record>
  [[nodiscard]] DecodedRecord decodeRecord(const Record& record) {
    return {decode(RawField::of(record, SerializationRole::Key)),
            decode(RawField::of(record, SerializationRole::Value))};
  }
  /// Treats all keys as data without a schema.
  void leaveKeysRaw() noexcept { decodesKeys_ = false; }
  /// Call it before decoding records that may be newer than the last lookup. Their ids may have been unknown then.
  void expectNewRecords() noexcept { receivedAt_.reset(); }
  /// Returns the last problem since the previous call, or an empty string. A search may have missed that record.
  [[nodiscard]] std::string takeProblem() { return std::exchange(lastProblem_, {}); }
  /// Makes current and later lookups fail. A signal handler may call it.
  void cancel() noexcept;

 private:
  static constexpr std::size_t kCachedSchemas = 256;

  Result<std::shared_ptr<const KnownSchema>> lookUp(const serdes::SchemaId& id, const RawField& raw);
  Status decodeInto(DecodedField& field, const RawField& raw);

  Registry registry_;
  formats::AvroStyle style_;
  std::size_t maxJsonBytes_;
  bool decodesKeys_ = true;
  serdes::LruCache<KnownSchema> schemas_{kCachedSchemas};
  std::string key_;  ///< for schemas_: the id, the role and the topic
  std::optional<TimePoint> receivedAt_;
  formats::MessagePath message_;
  std::string lastProblem_;
};

}  // namespace klamm::tools::schemas
