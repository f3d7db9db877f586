#pragma once
// The Avro functions that the registry, its client and the tools need beyond the public classes. They return errors
// instead of throwing, and an error's context() is a complete message for the user. README.md has an overview.

#include <klamm/serdes/avro_codec.h>

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "avro/json_style.h"
#include "base/result.h"

namespace klamm::avro {

/// A schema whose named types another one may use. Threading: value type.
struct Import {
  std::string_view text = {};
  std::string origin = {};  ///< for messages, such as "version 2 of subject 'money'"
};

/// Like AvroSchema::parse(), but fails with IllegalArgument. Use Lenient for a schema that comes from a registry.
[[nodiscard]] Result<AvroSchema> parseSchema(std::string_view text, const std::vector<Import>& imports = {},
                                             AvroValidation validation = AvroValidation::Strict);

/// Like AvroSchema::toString(). `normalize` also sorts properties, aliases and the keys in defaults.
[[nodiscard]] std::string printSchema(const AvroSchema& schema, bool normalize);

/// Converts a value to one line of JSON, from which fromJson() restores it exactly. Fails with SerializationFailed if
/// the data is damaged or continues after the value, or if the line exceeds `maxBytes`.
///
/// In both styles, a value without an exact form becomes {"$raw": its number or bytes}. A map or a record that a JSON
/// object would misrepresent becomes ["$raw", key, value, ...].
[[nodiscard]] Result<std::string> toJson(const AvroSchema& schema, BytesView data, std::size_t maxBytes,
                                         JsonStyle style);

/// Appends the binary form of a JSON value. Fields with defaults may be missing, and a decimal may be a number. A
/// union's value may omit the wrapper if only one branch can be meant. A number then prefers an integer type to a
/// double, and a double to a float. Fails with SerializationFailed, also for input that could mean two things, and then
/// leaves `out` unchanged.
[[nodiscard]] Status fromJson(const AvroSchema& schema, std::string_view json, JsonStyle style, Bytes& out);

}  // namespace klamm::avro
