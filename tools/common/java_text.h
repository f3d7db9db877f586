#pragma once
// Prints values as Java's toString() does.

#include <klamm/error.h>

#include <optional>
#include <string>
#include <string_view>

namespace klamm::tools {

/// Returns the Java exception class for an error, e.g. "org.apache.kafka.common.errors.RecordTooLargeException".
[[nodiscard]] std::string javaClassOf(ErrorCode code);

/// Writes \xNN for each backslash and each byte that is not printable ASCII, like Kafka's class Bytes.
[[nodiscard]] std::string escapedBytes(std::string_view bytes);

/// Returns the standard form of five groups of hexadecimal digits, or nothing if `text` is not a UUID.
[[nodiscard]] std::optional<std::string> javaUuid(std::string_view text);

}  // namespace klamm::tools
