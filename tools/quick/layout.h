#pragma once
// Lays out tables and sentences for a terminal or a pipe.

#include <cstddef>
#include <limits>
#include <string>
#include <string_view>
#include <vector>

#include "common/styled_text.h"

namespace klamm::tools::quick {

struct Cell {
  std::string text = {};  ///< any bytes; layOut() escapes them
  Style style = Style::Plain;
};
using Row = std::vector<Cell>;

/// A table whose first row is its header, or lines of text that wrap between words.
struct Block {
  /// A letter for each column of a table: 'l' aligns left, 'r' aligns right, and '-' hides it. Empty for text.
  std::string columns = {};
  std::vector<Row> rows = {};
};
using Blocks = std::vector<Block>;

struct Canvas {
  static constexpr std::size_t kUnlimited = std::numeric_limits<std::size_t>::max();
  std::size_t width = kUnlimited;
  std::size_t height = kUnlimited;
  bool hasColor = false;
};

/// Returns lines that fit the canvas. Shortens the widest text columns and the longest blocks, and marks where it
/// did. Omits empty blocks.
[[nodiscard]] std::vector<std::string> layOut(Blocks blocks, const Canvas& canvas);

}  // namespace klamm::tools::quick
