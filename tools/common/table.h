#pragma once
// Tables in the layout of Kafka's tools.

#include <algorithm>
#include <string>
#include <vector>

#include "base/format.h"

namespace klamm::tools {

using TableRow = std::vector<std::string>;

/// Pads each column to its widest cell and ends each cell with a tab. The first row is the header.
[[nodiscard]] inline std::string tabbedTable(const std::vector<TableRow>& rows) {
  std::vector<std::size_t> widths(rows.front().size());
  for (const TableRow& row : rows)
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  std::string text;
  for (const TableRow& row : rows) {
    for (std::size_t i = 0; i < row.size(); ++i) text += formatted("{:<{}}\t", row[i], widths[i]);
    text += '\n';
  }
  return text;
}

}  // namespace klamm::tools
