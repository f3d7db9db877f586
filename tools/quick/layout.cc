#include "quick/layout.h"

#include <algorithm>
#include <numeric>

#include "base/format.h"

namespace klamm::tools::quick {
namespace {

using Lines = std::vector<std::string>;
using Sizes = std::vector<std::size_t>;

constexpr std::size_t kWidestPadding = 250;  ///< one absurd name must not widen every row
constexpr std::size_t kColumnGap = 2;
constexpr std::size_t kNarrowestColumn = 10;

/// Counts terminal columns. std::format knows the wide characters, and reveals their width in its padding.
std::size_t displayWidth(std::string_view text) {
  return 2 * text.size() - formatted("{:<{}}", text, text.size()).size();
}

/// Returns the longest start, or end, of valid UTF-8 that fits `width`.
std::string_view edgeOf(std::string_view text, std::size_t width, bool isEnd) {
  for (std::size_t size = std::min(text.size() - 1, 4 * width); size > 0; --size) {
    const std::size_t cut = isEnd ? text.size() - size : size;
    const std::string_view edge = isEnd ? text.substr(cut) : text.substr(0, cut);
    if ((text[cut] & 0xC0) != 0x80 && displayWidth(edge) <= width) return edge;
  }
  return {};
}

/// Cuts valid UTF-8 to `width`, which must not be 0. Drops the middle, because long names often differ only at the end.
std::string cutToWidth(std::string text, std::size_t width) {
  if (displayWidth(text) <= width) return text;
  const std::string_view start = edgeOf(text, (width - 1) / 2, /*isEnd=*/false);
  return formatted("{}…{}", start, edgeOf(text, width - 1 - displayWidth(start), /*isEnd=*/true));
}

std::string painted(const std::string& text, Style style, const Canvas& canvas) {
  return canvas.hasColor ? styled(text, style) : text;
}

std::size_t spanOf(const Sizes& sizes, std::size_t gap) {
  return sizes.empty() ? 0 : std::accumulate(sizes.begin(), sizes.end(), gap * (sizes.size() - 1));
}

Sizes columnWidths(const Block& table, std::size_t limit) {
  Sizes widths(table.columns.size());
  for (const Row& row : table.rows)
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], displayWidth(row[i].text));
  while (spanOf(widths, kColumnGap) > limit) {
    std::size_t* widest = nullptr;
    for (std::size_t i = 0; i < widths.size(); ++i)
      if (table.columns[i] == 'l' && widths[i] > (widest ? *widest : kNarrowestColumn)) widest = &widths[i];
    if (widest != nullptr)
      --*widest;
    else
      widths.pop_back();  // a number with missing digits would mislead
  }
  return widths;
}

void removeHiddenColumns(Block& table) {
  for (std::size_t at = table.columns.find('-'); at != std::string::npos; at = table.columns.find('-')) {
    for (Row& row : table.rows) row.erase(row.begin() + static_cast<std::ptrdiff_t>(at));
    table.columns.erase(at, 1);
  }
}

Lines tableLines(Block& table, const Canvas& canvas) {
  if (table.rows.size() < 2) return {};
  removeHiddenColumns(table);
  const Sizes widths = columnWidths(table, canvas.width);
  Lines lines;
  for (const Row& row : table.rows) {
    std::string line;
    std::size_t spaces = 0;
    for (std::size_t i = 0; i < widths.size(); ++i) {
      const std::string text = cutToWidth(row[i].text, widths[i]);
      const std::size_t padding =
          std::max(std::min(widths[i], kWidestPadding), displayWidth(text)) - displayWidth(text);
      const std::size_t before = table.columns[i] == 'r' ? padding : 0;
      line.append(spaces + before, ' ');
      line += painted(text, lines.empty() ? Style::Bold : row[i].style, canvas);
      spaces = padding - before + kColumnGap;
    }
    lines.push_back(std::move(line));
  }
  return lines;
}

Lines textLines(const Block& text, const Canvas& canvas) {
  constexpr std::size_t kIndent = 2;
  Lines lines;
  for (const Row& row : text.rows) {
    lines.emplace_back();
    std::size_t used = 0;
    for (const Cell& cell : row) {
      for (std::size_t at = 0, end = 0; at < cell.text.size(); at = end + 1) {
        end = std::min(cell.text.find(' ', at), cell.text.size());
        const std::string word =
            cutToWidth(cell.text.substr(at, end - at), std::max(canvas.width, kIndent + 1) - kIndent);
        std::size_t spaces = used == 0 ? 0 : 1;
        if (used + spaces + displayWidth(word) > canvas.width) {
          lines.emplace_back();
          used = 0;
          spaces = kIndent;
        }
        lines.back().append(spaces, ' ');
        lines.back() += painted(word, cell.style, canvas);
        used += spaces + displayWidth(word);
      }
    }
  }
  return lines;
}

}  // namespace

Lines layOut(Blocks blocks, const Canvas& canvas) {
  std::vector<Lines> parts;
  Sizes heights;
  for (Block& block : blocks) {
    for (Row& row : block.rows)
      for (Cell& cell : row) cell.text = printable(cell.text);
    Lines part = block.columns.empty() ? textLines(block, canvas) : tableLines(block, canvas);
    if (part.empty()) continue;
    heights.push_back(part.size());
    parts.push_back(std::move(part));
  }
  while (spanOf(heights, 1) > canvas.height) {
    std::size_t& tallest = *std::max_element(heights.rbegin(), heights.rend());
    if (tallest <= 2) break;
    --tallest;
  }
  Lines lines;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    if (const std::size_t all = parts[i].size(); all > heights[i]) {
      parts[i].resize(heights[i]);
      parts[i].back() =
          painted(cutToWidth(formatted("… {} more", all - heights[i] + 1), canvas.width), Style::Dim, canvas);
    }
    if (i > 0) lines.emplace_back();
    lines.insert(lines.end(), parts[i].begin(), parts[i].end());
  }
  lines.resize(std::min(lines.size(), canvas.height));
  return lines;
}

}  // namespace klamm::tools::quick
