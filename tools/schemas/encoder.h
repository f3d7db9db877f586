#pragma once
// Turns JSON into keys and values that name their schema.

#include <klamm/record.h>

#include <functional>
#include <optional>
#include <string>

#include "schemas/formats/parsed_schema.h"
#include "schemas/registry_options.h"
#include "serdes/json_validator.h"
#include "serdes/wire_format.h"

namespace klamm::tools::schemas {

/// Without `own` and `id`, it selects the subject's latest version. Threading: value type.
struct SchemaChoice {
  std::optional<Schema> own = {};  ///< a reference with version -1 means the latest
  std::optional<std::int32_t> id = {};
  std::string message = {};  ///< a Protobuf message, or the record name for a subject strategy
  formats::AvroStyle style = formats::AvroStyle::Readable;
};

/// Threading: value type.
struct FieldEncoding {
  std::optional<SchemaChoice> schema = {};
  /// If it is set, plain data is refused for a topic whose subject has a schema. The error ends with this text.
  std::string advice = {};
};

/// Recognizes .avsc, .proto and .json.
[[nodiscard]] std::optional<SchemaType> schemaTypeOfFile(std::string_view path);

/// Returns the latest version of TOPIC-key or TOPIC-value, or nullopt if the subject has none. Blocks.
[[nodiscard]] Result<std::optional<RegisteredSchema>> latestSchema(const Registry& registry, std::string_view topic,
                                                                   SerializationRole role);

/// Threading: one thread at a time, except for cancel().
class Encoder {
 public:
  using Record = ProducerRecord<std::string_view, std::string_view>;

  /// Registers or finds the schemas, as the serializers' keys in `properties` say. Blocks. Throws std::runtime_error.
  /// `checkTopic` runs before a valid schema is registered, and may throw to prevent that.
  ///
  /// Unlike a serializer, it validates against a JSON Schema by default. If the validator cannot use the schema, it
  /// calls `warn`, or throws if json.fail.invalid.schema is set to true.
  Encoder(const PropertyMap& properties, const std::string& topic, const FieldEncoding& key, const FieldEncoding& value,
          const std::function<void()>& checkTopic = {},
          const std::function<void(const std::string&)>& warn = printWarning);

  /// Replaces the JSON in `record` with bytes that are valid until the next call. Null stays null. The first plain
  /// field may block. Throws std::invalid_argument with the path of the field.
  /// A Protobuf schema uses the given message, which must agree with one that the choice or the subject names.
  void encode(Record& record, std::string_view keyMessage = {}, std::string_view valueMessage = {});
  /// Makes a blocked encode() fail.
  void cancel() noexcept;

 private:
  struct Field {
    SerializationRole role;
    std::string_view name;
    std::string advice;
    std::shared_ptr<const formats::ParsedSchema> schema = {};
    formats::MessagePath message = {};
    bool isMessageFixed = false;
    std::string lastMessage = {};  ///< the name that selectMessage() last accepted
    RegisteredSchema registered = {};
    serdes::SchemaTag tag = {};
    Bytes bytes = {};
    bool validatesJson = false;
    Result<serdes::JsonValidator> validator = {};  ///< null if there is nothing to validate

    Status use(const serdes::SchemaSource& source, const SchemaChoice& choice);
    Status selectMessage(std::string_view messageName);
  };

  static void printWarning(const std::string& warning);
  Status prepare(Field& field, SchemaChoice choice, const Config& config, const std::string& topic,
                 const std::function<void()>& checkTopic);
  void encode(Field& field, std::optional<std::string_view>& data, std::string_view message, Record& record);
  void checkPlain(Field& field, const Record& record);

  Registry registry_;
  Field key_;
  Field value_;
};

}  // namespace klamm::tools::schemas
