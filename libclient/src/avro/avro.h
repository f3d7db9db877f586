#pragma once
// Avro for the registry, its client and the tools. An error's context() is a complete message for the user.
// AvroSchema has the name and the compatibility check, which do not throw.

#include <klamm/serdes/avro_codec.h>

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace klamm::avro {

/// Like AvroSchema::parse(), but fails with IllegalArgument. Use Lenient for a schema that comes from a registry.
[[nodiscard]] Result<AvroSchema> parseSchema(std::string_view text, const std::vector<std::string_view>& imports = {},
                                             AvroValidation validation = AvroValidation::Strict);

/// Like AvroSchema::toString(). `normalize` also sorts properties, aliases and the keys in defaults.
[[nodiscard]] std::string printSchema(const AvroSchema& schema, bool normalize);

/// Converts a value to one line of Avro's JSON encoding. Fails with SerializationFailed if the data is damaged or
/// continues after the value, or if the line exceeds `maxBytes`.
[[nodiscard]] Result<std::string> toJson(const AvroSchema& schema, BytesView data, std::size_t maxBytes);

/// Appends the binary form of a value in Avro's JSON encoding. A union's value may also omit its branch's name, and
/// fields with defaults may be missing. A decimal may be a number. Fails with SerializationFailed, and then
/// leaves `out` unchanged.
[[nodiscard]] Status fromJson(const AvroSchema& schema, std::string_view json, Bytes& out);

}  // namespace klamm::avro
