#pragma once
// A schema as a Schema Registry stores it.

#include <klamm/detail/cxx23.h>

#include <compare>
#include <cstdint>
#include <string>
#include <vector>

namespace klamm {

enum class SchemaType : std::uint8_t { Avro, Protobuf, Json };

/// Points to a registered schema that another one uses. Threading: value type.
struct SchemaReference {
  std::string name = {};  ///< an Avro type's full name, a Protobuf import's path, or the URL in a JSON "$ref"
  std::string subject = {};
  std::int32_t version = 0;

  auto operator<=>(const SchemaReference&) const = default;
};

/// Threading: value type.
struct Schema {
  SchemaType type = SchemaType::Avro;
  std::string text = {};  ///< for Protobuf, a .proto file or a FileDescriptorProto in base64
  std::vector<SchemaReference> references = {};

  auto operator<=>(const Schema&) const = default;
};

/// One version of a subject. Threading: value type.
struct RegisteredSchema {
  std::int32_t id = 0;
  std::string guid = {};  ///< as a UUID with dashes; empty if the registry has no GUIDs
  std::string subject = {};
  std::int32_t version = 0;
  Schema schema = {};
};

}  // namespace klamm
