#pragma once
// Comma-separated values as Kafka's tools write and read them.

#include <string>
#include <string_view>
#include <vector>

namespace klamm::tools {

/// Quotes a field as Kafka's tools do: if it has more than 24 characters, a backslash, or any character at or below ','
/// in ASCII.
[[nodiscard]] std::string csvField(std::string_view text);

/// Splits text into lines, and each line into fields. Quoted fields may hold commas, line breaks and doubled quotes.
[[nodiscard]] std::vector<std::vector<std::string>> parseCsv(std::string_view text);

}  // namespace klamm::tools
