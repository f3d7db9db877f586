#include "kafka/groups/csv.h"

#include <algorithm>

namespace klamm::tools {

std::string csvField(std::string_view text) {
  constexpr std::size_t longestPlain = 24;
  const auto needsQuotes = [](char c) { return c == '\\' || (c >= 0 && c <= ','); };
  if (text.size() <= longestPlain && std::none_of(text.begin(), text.end(), needsQuotes)) return std::string(text);
  std::string quoted = "\"";
  for (const char c : text) quoted.append(c == '"' ? 2U : 1U, c);
  return quoted + '"';
}

std::vector<std::vector<std::string>> parseCsv(std::string_view text) {
  std::vector<std::vector<std::string>> lines(1, std::vector<std::string>(1));
  bool quoted = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    std::string& field = lines.back().back();
    if (c == '"') {
      if (quoted && i + 1 < text.size() && text[i + 1] == '"') {
        field += c;
        ++i;  // a doubled quote stands for one
      } else {
        quoted = !quoted;
      }
    } else if (quoted) {
      field += c;
    } else if (c == ',') {
      lines.back().emplace_back();
    } else if (c == '\n') {
      lines.emplace_back(1);
    } else if (c != '\r') {
      field += c;
    }
  }
  return lines;
}

}  // namespace klamm::tools
