// Implements ParsedSchema for Protobuf, with the parts that protobuf.h declares.

#include <exception>
#include <new>
#include <utility>

#include "base/encoding.h"
#include "base/format.h"
#include "schemas/formats/protobuf.h"

namespace klamm::formats {
namespace {

#if GOOGLE_PROTOBUF_VERSION < 4022000
using ProtobufLogSilencer = pb::LogSilencer;
#else
struct [[maybe_unused]] ProtobufLogSilencer {};  // these versions log through Abseil, which the application configures
#endif

using MessageProtos = pb::RepeatedPtrField<pb::DescriptorProto>;

/// A file that only passes on one public import stands for that import, as in Java.
const pb::FileDescriptor& indexedFileOf(const pb::FileDescriptor& file) {
  const int declarations =
      file.message_type_count() + file.enum_type_count() + file.service_count() + file.extension_count();
  const bool isWrapper = declarations == 0 && file.dependency_count() == 1 && file.public_dependency_count() == 1;
  return isWrapper ? *file.dependency(0) : file;
}

class ProtobufFormat final : public ParsedSchema {
 public:
  /// `normalizedText` is empty unless normalizing changes the indexes.
  ProtobufFormat(ProtoFile loaded, std::string normalizedText)
      : pool_(std::move(loaded.pool)),
        file_(*loaded.file),
        indexed_(indexedFileOf(file_)),
        normalizedText_(std::move(normalizedText)) {
    indexed_.CopyTo(&ordered_);
    orderAsJava(ordered_);
  }

  [[nodiscard]] std::string text(bool normalize) const override {
    const ProtobufLogSilencer silencer;
    return normalize && !normalizedText_.empty() ? normalizedText_ : printProto(file_, normalize);
  }

  [[nodiscard]] std::string identity() const override {
    const ProtobufLogSilencer silencer;
    return printProtoIdentity(file_);
  }

  [[nodiscard]] std::string serialized() const override {
    const ProtobufLogSilencer silencer;
    pb::FileDescriptorProto proto;
    file_.CopyTo(&proto);
    orderAsJava(proto);
    return toBase64(proto.SerializePartialAsString());
  }

  [[nodiscard]] std::vector<std::string> incompatibilities(const ParsedSchema& writer) const override {
    return compareProtos(file_, dynamic_cast<const ProtobufFormat&>(writer).file_);
  }

  [[nodiscard]] Result<MessagePath> findMessage(std::string_view name) const override {
    if (indexed_.message_type_count() == 0) return invalidSchema("the Protobuf schema has no message");
    if (name.empty()) return MessagePath{0};
    if (name.starts_with('.')) name.remove_prefix(1);
    for (const std::string& candidate : {std::string(name), formatted("{}.{}", indexed_.package(), name)}) {
      const pb::Descriptor* type = pool_->FindMessageTypeByName(candidate);
      if (!type || type->file() != &indexed_ || type->options().map_entry() || typeOfPlaceholder(*type)) continue;
      MessagePath path;
      appendIndexes(*type, path);
      return path;
    }
    return invalidSchema(formatted("the Protobuf schema has no message '{}'; its first is '{}'", name,
                                   indexed_.message_type(0)->full_name()));
  }

  [[nodiscard]] std::string recordName(const MessagePath& message) const override {
    const auto type = typeAt(message);
    return type ? std::string((*type)->full_name()) : "";
  }

  [[nodiscard]] std::string otherRecordName(const MessagePath& message) const override {
    const pb::Descriptor* type = nullptr;
    for (const int index : message) {
      if (index < 0 || index >= (type ? type->nested_type_count() : indexed_.message_type_count())) return {};
      type = type ? type->nested_type(index) : indexed_.message_type(index);
    }
    if (!type || type->options().map_entry() || typeOfPlaceholder(*type)) return {};
    return type == typeAt(message).value_or(type) ? "" : std::string(type->full_name());
  }

  [[nodiscard]] Result<std::string> toJson(BytesView payload, const MessagePath& message,
                                           std::size_t maxBytes) const override {
    const ProtobufLogSilencer silencer;
    KLAMM_TRY_ASSIGN(const auto* type, typeAt(message));
    return protoToJson(*type, asText(payload), maxBytes);
  }

  [[nodiscard]] Status fromJson(std::string_view json, const MessagePath& message, Bytes& out) const override {
    const ProtobufLogSilencer silencer;
    KLAMM_TRY_ASSIGN(const auto* type, typeAt(message));
    KLAMM_TRY_ASSIGN(const std::string payload, protoFromJson(*type, json));
    appendPayload(payload, out);
    return {};
  }

 private:
  /// Returns the messages in `type`.
  const MessageProtos& appendIndexes(const pb::Descriptor& type, MessagePath& path) const {
    const MessageProtos& siblings =
        type.containing_type() ? appendIndexes(*type.containing_type(), path) : ordered_.message_type();
    int index = 0;
    while (siblings[index].name() != type.name()) ++index;
    path.push_back(index);
    return siblings[index].nested_type();
  }

  [[nodiscard]] Result<const pb::Descriptor*> typeAt(const MessagePath& path) const {
    const pb::Descriptor* type = nullptr;
    const MessageProtos* siblings = &ordered_.message_type();
    for (std::size_t i = 0; i == 0 || i < path.size(); ++i) {
      const int index = path.empty() ? 0 : path[i];
      const pb::Descriptor* outer = std::exchange(type, nullptr);
      if (index >= 0 && index < siblings->size()) {
        const std::string name(siblings->Get(index).name());
        type = outer ? outer->FindNestedTypeByName(name) : indexed_.FindMessageTypeByName(name);
        // No record is a map entry. So its writer has counted the maps in their places, as Go's client does.
        if (outer && type->options().map_entry()) type = outer->nested_type(index);
        if (const pb::Descriptor* real = typeOfPlaceholder(*type)) type = real;
      }
      if (!type || type->options().map_entry())
        return invalidValue(formatted("the Protobuf schema has no message for the record's index {}", index));
      if (MessagePath unused; i + 1 < path.size()) siblings = &appendIndexes(*type, unused);
    }
    return type;
  }

  std::unique_ptr<pb::DescriptorPool> pool_;
  const pb::FileDescriptor& file_;
  const pb::FileDescriptor& indexed_;
  pb::FileDescriptorProto ordered_;  ///< indexed_, in the order of the indexes
  std::string normalizedText_;
};

}  // namespace

ParseResult parseProtobuf(const serdes::SchemaSource& source) try {
  const ProtobufLogSilencer silencer;
  KLAMM_TRY_ASSIGN(ProtoFile loaded, loadProto(source.text, source.imports));
  std::string normalizedText;
  if (loaded.countedMapEntries) {
    KLAMM_TRY_ASSIGN(const ProtoFile uncounted, loadProto(source.text, source.imports, /*normalize=*/true));
    normalizedText = printProto(*uncounted.file, /*normalize=*/true);
  }
  // Continue from the printed text. That refuses a descriptor that no .proto file yields, before a registry stores it.
  if (const std::string text = printProto(*loaded.file, /*normalize=*/false); text != source.text) {
    KLAMM_TRY_ASSIGN(loaded, loadProto(text, source.imports));
  }
  return std::make_shared<ProtobufFormat>(std::move(loaded), std::move(normalizedText));
} catch (const std::bad_alloc&) {
  throw;
} catch (const std::exception& failed) {  // libprotobuf 3.21 throws if one of its own checks fails
  return invalidSchema(formatted("invalid Protobuf schema: {}", failed.what()));
}

}  // namespace klamm::formats
