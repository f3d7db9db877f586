#include "log/checkpoint.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/format.h"
#include "log/segment.h"

namespace klamm::broker::log {

std::optional<std::int64_t> parseNumber(std::string_view text) {
  std::int64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

namespace {

std::string_view takeLine(std::string_view& text) {
  const std::size_t end = text.find('\n');
  std::string_view line = text.substr(0, end);
  text.remove_prefix(end == std::string_view::npos ? text.size() : end + 1);
  if (!line.empty() && line.back() == '\r') line.remove_suffix(1);
  return line;
}

std::vector<std::string_view> wordsOf(std::string_view line) {
  std::vector<std::string_view> words;
  while (!line.empty()) {
    const std::size_t end = line.find(' ');
    if (end != 0) words.push_back(line.substr(0, end));
    if (end == std::string_view::npos) break;
    line.remove_prefix(end + 1);
  }
  return words;
}

}  // namespace

std::optional<std::vector<std::vector<std::string_view>>> parseCheckpoint(std::string_view text, std::size_t columns) {
  if (parseNumber(takeLine(text)) != 0) return std::nullopt;
  const auto count = parseNumber(takeLine(text));
  if (!count || *count < 0) return std::nullopt;
  std::vector<std::vector<std::string_view>> rows;
  while (!text.empty()) {
    const std::string_view line = takeLine(text);
    if (line.empty()) continue;
    rows.push_back(wordsOf(line));
    if (rows.back().size() != columns) return std::nullopt;
  }
  if (rows.size() != static_cast<std::size_t>(*count)) return std::nullopt;
  return rows;
}

Result<std::map<std::string, std::int64_t>> readOffsetCheckpoint(Disk& disk, const std::string& path) {
  std::map<std::string, std::int64_t> offsets;
  KLAMM_TRY_ASSIGN(const bool exists, disk.exists(path));
  if (!exists) return offsets;
  KLAMM_TRY_ASSIGN(const std::string text, disk.readText(path));
  const auto rows = parseCheckpoint(text, 3);
  if (!rows) return offsets;
  for (const auto& row : *rows) {
    const auto offset = parseNumber(row[2]);
    if (!offset || *offset < 0 || *offset > kMaxOffset) return {};
    offsets[formatted("{}-{}", row[0], row[1])] = *offset;
  }
  return offsets;
}

std::int64_t OffsetCheckpoint::offsetOf(std::string_view topic, std::int32_t partition) const {
  const auto nameOf = [this](const Row& row) { return std::pair(std::string_view(topics_[row.topic]), row.partition); };
  const std::pair name(topic, partition);
  const auto found = std::ranges::lower_bound(rows_, name, {}, nameOf);
  return found != rows_.end() && nameOf(*found) == name ? found->offset : 0;
}

std::string OffsetCheckpoint::text() const {
  std::string out = formatted("0\n{}\n", rows_.size());
  for (const Row& row : rows_) appendFormatted(out, "{} {} {}\n", topics_[row.topic], row.partition, row.offset);
  return out;
}

}  // namespace klamm::broker::log
