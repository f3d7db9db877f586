#pragma once

#include <string>
#include <vector>

namespace klamm::golden {

/// Splits a line at tabs.
[[nodiscard]] inline std::vector<std::string> columnsOf(const std::string& line) {
  std::vector<std::string> columns;
  std::size_t at = 0;
  for (std::size_t tab = line.find('\t'); tab != std::string::npos; tab = line.find('\t', at)) {
    columns.push_back(line.substr(at, tab - at));
    at = tab + 1;
  }
  columns.push_back(line.substr(at));
  return columns;
}

}  // namespace klamm::golden
