#pragma once
// Protobuf in the Schema Registry's wire format. Link klamm::serdes and your own libprotobuf, which only this header
// uses. T is a class that protoc generated, without LITE_RUNTIME. The factories do not block. schema_registry.h
// describes when their results block and what they throw.
// Threading: the factories and their results are thread-safe.

#include <klamm/detail/cxx23.h>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <klamm/detail/schema_serdes.h>
#include <klamm/serdes/schema_registry.h>

#include <climits>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace klamm {

namespace detail {

/// Threading: stateless.
struct ProtobufFormat {
  /// Appends a file after its imports. Omits the imports that registries have built in.
  static void collect(const google::protobuf::FileDescriptor& file, std::vector<ProtobufFile>& files) {
    for (const ProtobufFile& known : files) {
      if (known.name == file.name()) return;
    }
    google::protobuf::FileDescriptorProto proto;
    file.CopyTo(&proto);
    ProtobufFile entry{std::string(file.name()), proto.SerializeAsString()};
    for (int i = 0; i < file.dependency_count(); ++i) {
      const std::string name(file.dependency(i)->name());
      if (name.starts_with("google/protobuf/") || name.starts_with("google/type/") || name.starts_with("confluent/"))
        continue;
      collect(*file.dependency(i), files);
      entry.imports.push_back(name);
    }
    files.push_back(std::move(entry));
  }

  static void appendMessages(const google::protobuf::RepeatedPtrField<google::protobuf::DescriptorProto>& messages,
                             std::string& out) {
    for (const google::protobuf::DescriptorProto& message : messages) {
      out.append("message ").append(message.name()).append("{");
      appendMessages(message.nested_type(), out);
      out += '}';
    }
  }

  static std::string outline(const std::string& descriptor) {
    google::protobuf::FileDescriptorProto file;
    if (!file.ParseFromString(descriptor)) return {};
    std::string out = file.package().empty() ? "" : "package " + std::string(file.package()) + ';';
    appendMessages(file.message_type(), out);
    return out;
  }

  static void checkRequired(const google::protobuf::Message& message) {
    if (message.IsInitialized()) return;
    throwError({ErrorCode::SerializationFailed, "required fields are missing: " + message.InitializationErrorString()});
  }

  template <class T>
  static void write(UntypedSerializer& untyped, const SerializationContext& context, const T& value, Bytes& out) {
    checkRequired(value);
    const std::size_t size = value.ByteSizeLong();
    if (size > INT_MAX) throwError({ErrorCode::SerializationFailed, "the message is larger than 2 GiB"});
    untyped.serialize(context, nullptr, out);
    const std::size_t start = out.size();
    out.resize(start + size);
    if (size > 0)
      static_cast<void>(value.SerializeWithCachedSizesToArray(reinterpret_cast<std::uint8_t*>(&out[start])));
  }

  template <class T>
  static T read(UntypedDeserializer& untyped, const DeserializationContext& context, BytesView bytes) {
    const BytesView payload = untyped.deserialize(context, bytes, nullptr);
    T value;
    if (payload.size() > INT_MAX || !value.ParsePartialFromArray(payload.data(), static_cast<int>(payload.size())))
      throwError({ErrorCode::SerializationFailed, "the data is not a valid " + std::string(value.GetTypeName())});
    checkRequired(value);
    return value;
  }
};

}  // namespace detail

/// Returns a serializer whose schema is T's .proto file. Each import becomes a reference, with its path as the subject,
/// except those in google/protobuf, google/type and confluent. `overrides` replaces serializer keys of the registry's
/// Config; an invalid one causes ConfigException.
template <class T>
[[nodiscard]] std::shared_ptr<SchemaSerializer<T>> protobufSerializer(const SchemaRegistry& registry,
                                                                      const Config& overrides = {}) {
  using detail::ProtobufFormat;
  std::vector<detail::ProtobufFile> files;
  ProtobufFormat::collect(*T::descriptor()->file(), files);
  return std::make_shared<detail::FormatSerializer<T, ProtobufFormat>>(detail::protobufTagger(
      registry, overrides, files, std::string(T::descriptor()->full_name()), &ProtobufFormat::outline));
}

/// Returns a deserializer that parses each record as a T. A record's message must have T's name, in any package, or one
/// of `formerNames`, such as "Order" or "shop.Order". Another one causes SchemaMismatchException. If the writer's
/// schema or one of its references has T itself, a message of that name in another package counts as another one.
template <class T>
[[nodiscard]] std::shared_ptr<Deserializer<T>> protobufDeserializer(const SchemaRegistry& registry,
                                                                    std::vector<std::string> formerNames = {}) {
  return std::make_shared<detail::FormatDeserializer<T, detail::ProtobufFormat>>(
      detail::protobufPayloadFinder(registry, {.name = std::string(T::descriptor()->full_name()),
                                               .package = std::string(T::descriptor()->file()->package()),
                                               .formerNames = std::move(formerNames),
                                               .outline = &detail::ProtobufFormat::outline}));
}

}  // namespace klamm
