#pragma once
// What both directions of Protobuf's JSON mapping share. A message is a series of fields:
//
//     varint: number << 3 | wire type     0: varint   1: 8 bytes   2: varint length, bytes   5: 4 bytes
//                                         3: fields, until the same number with wire type 4

#include "schemas/formats/protobuf.h"

namespace klamm::formats {

enum class WireType : std::uint8_t { Varint, Fixed64, Sized, GroupStart, GroupEnd, Fixed32 };

[[nodiscard]] WireType wireTypeOf(const Field& field);

/// How a message appears in JSON.
enum class JsonForm : std::uint8_t {
  Object,
  Text,       ///< Timestamp, Duration and FieldMask
  OnlyField,  ///< Struct, ListValue and the wrappers
  Value,
  Any
};

[[nodiscard]] JsonForm jsonFormOf(const pb::Descriptor& type);
/// Returns libprotobuf's compiled message for a type with the form Text.
[[nodiscard]] std::unique_ptr<pb::Message> newCompiledMessage(const pb::Descriptor& type);
/// Returns the type that an Any's URL names, or null if neither the schema nor libprotobuf has it.
[[nodiscard]] const pb::Descriptor* typeOfUrl(const pb::Descriptor& root, std::string_view url);

/// Unwinds a conversion, and collects the field's path on the way. Threading: value type.
struct BadField {
  std::string problem;
  std::string path = {};

  [[nodiscard]] std::unexpected<Error> in(const pb::Descriptor& root) const;
};

/// Throws BadField if messages nest too deeply.
void checkMessageDepth(int depth);

}  // namespace klamm::formats
