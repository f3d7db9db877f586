#pragma once
// Protobuf in the Schema Registry's wire format. Link klamm::serdes and your own libprotobuf, which only this header
// uses. T is a class that protoc generated, without LITE_RUNTIME. The factories do not block. schema_registry.h
// describes when their results block and what they throw.
// Threading: the factories and their results are thread-safe.

#include <klamm/detail/cxx20.h>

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

  static std::vector<std::int32_t> findMessage(const std::string& descriptor, const std::string& fullName) {
    google::protobuf::FileDescriptorProto file;
    if (!file.ParseFromString(descriptor)) return {};
    const std::string wanted = fullName + '.';
    std::string scope = file.package().empty() ? "" : std::string(file.package()) + '.';
    std::vector<std::int32_t> path;
    for (const auto* messages = &file.message_type(); scope != wanted;) {
      const auto scopeOf = [&](int index) { return scope + std::string(messages->Get(index).name()) + '.'; };
      int index = 0;
      while (index < messages->size() && !wanted.starts_with(scopeOf(index))) ++index;
      if (index == messages->size()) return {};
      path.push_back(index);
      scope = scopeOf(index);
      messages = &messages->Get(index).nested_type();
    }
    return path;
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
      registry, overrides, files, std::string(T::descriptor()->full_name()), &ProtobufFormat::findMessage));
}

/// Returns a deserializer that parses each record as a T. It refuses a record that names another message, if the
/// writer's schema or one of its references has T. Otherwise it assumes that the type was renamed, and warns once for
/// each schema through the logger of the registry's Config.
template <class T>
[[nodiscard]] std::shared_ptr<Deserializer<T>> protobufDeserializer(const SchemaRegistry& registry) {
  return std::make_shared<detail::FormatDeserializer<T, detail::ProtobufFormat>>(detail::protobufPayloadFinder(
      registry, std::string(T::descriptor()->full_name()), &detail::ProtobufFormat::findMessage));
}

}  // namespace klamm
