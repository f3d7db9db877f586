#pragma once
// Connects the templates in klamm/serdes to the library, which knows neither their types nor their libraries.

#include <klamm/detail/cxx23.h>

#include <klamm/detail/export.h>
#include <klamm/serdes/schema_registry.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace klamm::detail {

/// Threading: thread-safe.
class KLAMM_EXPORT UntypedSerializer {
 public:
  virtual ~UntypedSerializer() = default;
  virtual void prepare(std::string_view topic, SerializationRole role) = 0;
  virtual void serialize(const SerializationContext& context, const void* value, Bytes& out) = 0;
};

/// Threading: thread-safe.
class KLAMM_EXPORT UntypedDeserializer {
 public:
  virtual ~UntypedDeserializer() = default;
  /// Returns the payload. For Avro, also decodes it into `value`.
  virtual BytesView deserialize(const DeserializationContext& context, BytesView bytes, void* value) = 0;
};

/// Threading: thread-safe.
template <class T, class Format>
class FormatSerializer final : public SchemaSerializer<T> {
 public:
  explicit FormatSerializer(std::unique_ptr<UntypedSerializer> untyped) : untyped_(std::move(untyped)) {}
  void prepare(std::string_view topic, SerializationRole role) override { untyped_->prepare(topic, role); }
  void serialize(const SerializationContext& context, const T& value, Bytes& out) override {
    Format::write(*untyped_, context, value, out);
  }

 private:
  std::unique_ptr<UntypedSerializer> untyped_;
};

/// Threading: thread-safe.
template <class T, class Format>
class FormatDeserializer final : public Deserializer<T> {
 public:
  explicit FormatDeserializer(std::unique_ptr<UntypedDeserializer> untyped) : untyped_(std::move(untyped)) {}
  T deserialize(const DeserializationContext& context, BytesView bytes) override {
    return Format::template read<T>(*untyped_, context, bytes);
  }

 private:
  std::unique_ptr<UntypedDeserializer> untyped_;
};

/// Threading: value type.
struct ProtobufFile {
  std::string name = {};
  std::string descriptor = {};  ///< a serialized FileDescriptorProto
  std::vector<std::string> imports = {};
};
/// Returns a descriptor's package and its messages, without their fields, in the syntax of a .proto file.
using OutlineProtobuf = std::string (*)(const std::string& descriptor);

/// The message that a deserializer reads. Threading: value type.
struct ExpectedMessage {
  std::string name = {};  ///< the full name
  std::string package = {};
  std::vector<std::string> formerNames = {};
  OutlineProtobuf outline = nullptr;
};

/// Writes everything but the payload. Each file follows its imports, and the last one has the message.
[[nodiscard]] KLAMM_EXPORT std::unique_ptr<UntypedSerializer> protobufTagger(const SchemaRegistry& registry,
                                                                             const Config& overrides,
                                                                             const std::vector<ProtobufFile>& files,
                                                                             const std::string& message,
                                                                             OutlineProtobuf outline);
/// Takes each value as a std::string.
[[nodiscard]] KLAMM_EXPORT std::unique_ptr<UntypedSerializer> jsonTextSerializer(const SchemaRegistry& registry,
                                                                                 const Schema& schema,
                                                                                 const Config& overrides);
/// Checks that each record's schema exists and is a JSON schema.
[[nodiscard]] KLAMM_EXPORT std::unique_ptr<UntypedDeserializer> jsonPayloadFinder(const SchemaRegistry& registry);
/// Checks that each record's schema exists, and that the record can hold this message.
[[nodiscard]] KLAMM_EXPORT std::unique_ptr<UntypedDeserializer> protobufPayloadFinder(const SchemaRegistry& registry,
                                                                                      ExpectedMessage expected);

}  // namespace klamm::detail
