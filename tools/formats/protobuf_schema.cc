#include <fmt/format.h>

#include <exception>
#include <new>

#include "formats/protobuf.h"
#include "security/crypto.h"

namespace klamm::formats {
namespace {

#if GOOGLE_PROTOBUF_VERSION < 4022000
using Silence = pb::LogSilencer;
#else
struct [[maybe_unused]] Silence {};  // these versions log through Abseil, which the application configures
#endif

/// Clients that work from descriptors count map entries among the nested messages, and those that work from text may
/// not. No record is a map entry, so an index that names one is of the second kind.
const pb::Descriptor* nestedMessage(const pb::Descriptor& outer, int index) {
  if (index < 0 || index >= outer.nested_type_count()) return nullptr;
  if (!outer.nested_type(index)->options().map_entry()) return outer.nested_type(index);
  for (int i = 0; i < outer.nested_type_count(); ++i)
    if (!outer.nested_type(i)->options().map_entry() && index-- == 0) return outer.nested_type(i);
  return nullptr;
}

class ProtobufFormat final : public ParsedSchema {
 public:
  explicit ProtobufFormat(ProtoFile loaded) : pool_(std::move(loaded.pool)), file_(*loaded.file) {}

  [[nodiscard]] std::string text(bool normalize) const override {
    const Silence silence;
    return printProto(file_, normalize);
  }

  [[nodiscard]] std::string serialized() const override {
    const Silence silence;
    pb::FileDescriptorProto proto;
    file_.CopyTo(&proto);
    return security::toBase64(proto.SerializePartialAsString());
  }

  [[nodiscard]] std::vector<std::string> incompatibilities(const ParsedSchema& writer) const override {
    return compareProtos(file_, dynamic_cast<const ProtobufFormat&>(writer).file_);
  }

  [[nodiscard]] Result<MessagePath> findMessage(std::string_view name) const override {
    if (file_.message_type_count() == 0) return invalidSchema("the Protobuf schema has no message");
    if (name.empty()) return MessagePath{0};
    if (name.starts_with('.')) name.remove_prefix(1);
    for (const std::string& candidate : {std::string(name), fmt::format("{}.{}", file_.package(), name)}) {
      const pb::Descriptor* type = pool_->FindMessageTypeByName(candidate);
      if (!type || type->file() != &file_ || type->options().map_entry()) continue;
      MessagePath path;
      for (; type; type = type->containing_type()) path.insert(path.begin(), type->index());
      return path;
    }
    return invalidSchema(fmt::format("the Protobuf schema has no message '{}'; its first is '{}'", name,
                                     file_.message_type(0)->full_name()));
  }

  [[nodiscard]] std::string recordName(const MessagePath& message) const override {
    const auto type = typeAt(message);
    return type ? std::string((*type)->full_name()) : "";
  }

  [[nodiscard]] Result<std::string> toJson(BytesView payload, const MessagePath& message,
                                           std::size_t maxBytes) const override {
    const Silence silence;
    KLAMM_TRY_ASSIGN(const auto* type, typeAt(message));
    return protoToJson(*type, asText(payload), maxBytes);
  }

  [[nodiscard]] Status fromJson(std::string_view json, const MessagePath& message, Bytes& out) const override {
    const Silence silence;
    KLAMM_TRY_ASSIGN(const auto* type, typeAt(message));
    KLAMM_TRY_ASSIGN(const std::string payload, protoFromJson(*type, json));
    appendPayload(payload, out);
    return {};
  }

 private:
  [[nodiscard]] Result<const pb::Descriptor*> typeAt(const MessagePath& path) const {
    int index = path.empty() ? 0 : path[0];
    const pb::Descriptor* type = index >= 0 && index < file_.message_type_count() ? file_.message_type(index) : nullptr;
    for (std::size_t i = 1; type && i < path.size(); ++i) {
      index = path[i];
      type = nestedMessage(*type, index);
    }
    if (!type) return invalidValue(fmt::format("the Protobuf schema has no message for the record's index {}", index));
    return type;
  }

  std::unique_ptr<pb::DescriptorPool> pool_;
  const pb::FileDescriptor& file_;
};

}  // namespace

ParseResult parseProtobuf(const serdes::SchemaSource& source) try {
  const Silence silence;
  KLAMM_TRY_ASSIGN(ProtoFile loaded, loadProto(source.text, source.imports));
  // Continue from the printed text. That refuses a descriptor that no .proto file yields, before a registry stores it.
  if (const std::string text = printProto(*loaded.file, false); text != source.text) {
    KLAMM_TRY_ASSIGN(loaded, loadProto(text, source.imports));
  }
  return std::make_shared<ProtobufFormat>(std::move(loaded));
} catch (const std::bad_alloc&) {
  throw;
} catch (const std::exception& failed) {  // libprotobuf 3.21 throws if one of its own checks fails
  return invalidSchema(fmt::format("invalid Protobuf schema: {}", failed.what()));
}

}  // namespace klamm::formats
