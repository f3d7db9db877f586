#pragma once
// Comma-separated values as Kafka's tools write and read them.

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace klamm::tools {

/// Quotes a field as Kafka's tools do: if it has more than 24 characters, a backslash, or any character at or below ','
/// in ASCII.
[[nodiscard]] std::string csvField(std::string_view text);

/// Threading: value type.
struct CsvRow {
  std::size_t line = 0;                  ///< where it starts
  std::vector<std::string> fields = {};  ///< without the empty ones at its end
  bool hasOpenQuote = false;
};

/// Reads rows as spreadsheets save them. Quoted fields may hold separators, line breaks and doubled quotes. Other
/// fields lose their outer spaces. The first row shows whether commas, semicolons or tabs separate them.
/// Threading: one thread.
class CsvReader {
 public:
  explicit CsvReader(std::string_view text);

  /// Returns the next row that is not empty, or nullopt at the end.
  [[nodiscard]] std::optional<CsvRow> next();

 private:
  /// Returns false after the last field of a row.
  bool readField(CsvRow& row);

  std::string_view rest_;
  char separator_ = ',';
  std::size_t line_ = 1;
};

}  // namespace klamm::tools
