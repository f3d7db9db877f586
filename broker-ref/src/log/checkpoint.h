#pragma once
// Kafka's checkpoint files, which are text: a version, a row count, then the rows.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "log/disk.h"

namespace klamm::broker::log {

/// Parses a decimal integer.
[[nodiscard]] std::optional<std::int64_t> parseNumber(std::string_view text);

/// Parses the rows of a version 0 checkpoint:
///
///     0                       version
///     2                       rows
///     orders 0 4711           `columns` words, split by blanks
///     orders 1 42
///
/// Returns nullopt if the version, row count or column count is wrong.
[[nodiscard]] std::optional<std::vector<std::vector<std::string_view>>> parseCheckpoint(std::string_view text,
                                                                                        std::size_t columns);

/// Reads a checkpoint of "topic partition offset" rows, keyed by "topic-partition". A missing or damaged file counts as
/// empty. Fails if the file cannot be read, because it may be intact and the only record of a deletion.
[[nodiscard]] Result<std::map<std::string, std::int64_t>> readOffsetCheckpoint(Disk& disk, const std::string& path);

/// The rows of such a file. Collecting and comparing them is cheap, so only text() needs to run off the loop.
/// Threading: value type.
class OffsetCheckpoint {
 public:
  void add(const std::string& topic, std::int32_t partition, std::int64_t offset) {
    if (topics_.empty() || topics_.back() != topic) topics_.push_back(topic);
    rows_.push_back({static_cast<std::uint32_t>(topics_.size() - 1), partition, offset});
  }
  /// Returns a partition's offset, or 0. The rows must have been added in order.
  [[nodiscard]] std::int64_t offsetOf(std::string_view topic, std::int32_t partition) const;
  [[nodiscard]] std::string text() const;
  bool operator==(const OffsetCheckpoint&) const = default;

 private:
  struct Row {
    std::uint32_t topic;  ///< index in topics_
    std::int32_t partition;
    std::int64_t offset;
    bool operator==(const Row&) const = default;
  };
  std::vector<std::string> topics_;
  std::vector<Row> rows_;
};

}  // namespace klamm::broker::log
