#pragma once
// Every record that a partition has ever committed, and which of them retention and compaction may remove.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/records/record.h"

namespace klamm::sim {

/// Threading: value type.
class LogHistory {
 public:
  struct Violation {
    const char* invariant = nullptr;
    std::int64_t offset = 0;
  };
  /// The records that a log has in [start, end).
  struct Section {
    const std::vector<Record>& records;
    std::int64_t start = 0;
    std::int64_t end = 0;
  };

  /// The record's offset must be end().
  void append(const Record& record);
  void truncateTo(std::int64_t offset);

  [[nodiscard]] const std::vector<Record>& records() const noexcept { return records_; }
  [[nodiscard]] const Record& at(std::int64_t offset) const { return records_.at(static_cast<std::size_t>(offset)); }
  [[nodiscard]] std::int64_t end() const noexcept { return std::ssize(records_); }
  /// Returns the offsets of each open transaction's records, by producer id.
  [[nodiscard]] const auto& openTransactions() const noexcept { return open_; }
  /// Returns how many deleted keys checkGaps() has seen without their tombstones.
  [[nodiscard]] std::size_t removedTombstones() const noexcept { return removedTombstones_.size(); }

  /// Returns the first offset at or after `from` that retention.ms must keep.
  [[nodiscard]] std::int64_t firstRetained(std::int64_t from, const broker::log::LogConfig& config,
                                           std::int64_t nowMillis) const;
  /// Checks that the section lacks only records that compaction may remove.
  [[nodiscard]] std::optional<Violation> checkGaps(const Section& section, bool isCompacted);
  /// Checks that the remaining records mean what they meant before compaction. The section must end within the history.
  [[nodiscard]] std::optional<Violation> checkCleaned(const Section& section, broker::log::PartitionLog& log) const;

 private:
  static constexpr std::int64_t kOpen = INT64_MAX;

  /// Returns the offset of the marker that ends this transactional record, or kOpen.
  [[nodiscard]] std::int64_t markerOf(const Record& record) const;
  [[nodiscard]] bool isAborted(const Record& record) const;
  /// Returns the offset of the key's newest record that is neither aborted nor in an open transaction, or -1.
  [[nodiscard]] std::int64_t newestOf(const std::string& key) const;
  [[nodiscard]] bool isRemovable(const Record& record) const;
  [[nodiscard]] const char* checkRecord(const Record& record, const Section& section,
                                        broker::log::PartitionLog& log) const;

  std::vector<Record> records_;
  std::map<std::int64_t, std::vector<std::int64_t>> open_;
  std::map<std::int64_t, std::int64_t> markers_;  ///< by the offset of a transactional record
  std::map<std::string, std::int64_t> newest_;
  std::set<std::int64_t> removedTombstones_;
};

}  // namespace klamm::sim
