#include "kafka/groups/csv.h"

#include <algorithm>

#include "base/text.h"

namespace klamm::tools {

std::string csvField(std::string_view text) {
  constexpr std::size_t longestPlain = 24;
  const auto needsQuotes = [](char c) { return c == '\\' || (c >= 0 && c <= ','); };
  if (text.size() <= longestPlain && std::none_of(text.begin(), text.end(), needsQuotes)) return std::string(text);
  std::string quoted = "\"";
  for (const char c : text) quoted.append(c == '"' ? 2U : 1U, c);
  return quoted + '"';
}

CsvReader::CsvReader(std::string_view text) : rest_(text) {
  // Kafka's tool quotes a comma or a tab in a group's name, but not a semicolon. So a comma in the same line wins.
  std::string separators;
  bool isQuoted = false;
  for (const char c : text) {
    if (c == '"') isQuoted = !isQuoted;
    if (isQuoted) continue;
    if ((c == '\n' || c == '\r') && !separators.empty()) break;
    if ((c == ',' || c == ';' || c == '\t') && separators.find(c) == std::string::npos) separators += c;
  }
  for (const char candidate : {'\t', ';', ','})
    if (separators.find(candidate) != std::string::npos) separator_ = candidate;
}

std::optional<CsvRow> CsvReader::next() {
  while (!rest_.empty()) {
    CsvRow row{.line = line_};
    while (readField(row)) {
    }
    while (!row.fields.empty() && row.fields.back().empty()) row.fields.pop_back();
    if (!row.fields.empty() || row.hasOpenQuote) return row;
  }
  return std::nullopt;
}

bool CsvReader::readField(CsvRow& row) {
  std::string& field = row.fields.emplace_back();
  rest_.remove_prefix(std::min(rest_.find_first_not_of(' '), rest_.size()));
  while (rest_.starts_with('"')) {
    const std::size_t close = rest_.find('"', 1);
    row.hasOpenQuote = close == std::string_view::npos;
    const std::string_view part = rest_.substr(1, close - 1);
    field += part;
    line_ += static_cast<std::size_t>(std::ranges::count(part, '\n'));
    rest_.remove_prefix(row.hasOpenQuote ? rest_.size() : close + 1);
    if (rest_.starts_with('"')) field += '"';  // a doubled quote stands for one
  }
  const std::size_t end = std::min(rest_.find_first_of(std::string{separator_, '\n', '\r'}), rest_.size());
  field += trimmed(rest_.substr(0, end));
  rest_.remove_prefix(end);
  const bool hasMore = rest_.starts_with(separator_);
  if (!hasMore) ++line_;
  rest_.remove_prefix(rest_.starts_with("\r\n") ? 2 : std::min<std::size_t>(rest_.size(), 1));
  return hasMore;
}

}  // namespace klamm::tools
