#pragma once

#include <cstdint>

namespace klamm::avro {

/// How Avro values appear in JSON.
enum class JsonStyle : std::uint8_t {
  Readable,  ///< logical types as text (avro/logical.h), and a union of null and one type without a wrapper
  Standard,  ///< the JSON encoding of Avro's specification
};

}  // namespace klamm::avro
