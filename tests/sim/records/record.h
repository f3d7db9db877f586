#pragma once
// The records of a log, in the form in which the simulations compare them.

#include <cstdint>
#include <string>
#include <vector>

#include "log/partition_log.h"

namespace klamm::sim {

/// Threading: value type.
struct Record {
  enum class Kind : std::uint8_t { Plain, Transactional, Commit, Abort };
  std::int64_t offset = 0;
  std::int32_t leaderEpoch = 0;
  std::string value = {};
  Kind kind = Kind::Plain;
  std::int64_t producerId = -1;
  std::string key = {};
  bool isTombstone = false;
  std::int64_t timestamp = 0;

  [[nodiscard]] bool isMarker() const noexcept { return kind == Kind::Commit || kind == Kind::Abort; }
  friend bool operator==(const Record&, const Record&) = default;
};

/// Appends the batch's records to `records`.
[[nodiscard]] Status decodeRecords(const record::RecordBatchView& batch, std::vector<Record>& records);
/// Returns the log's records from this offset on.
[[nodiscard]] Result<std::vector<Record>> readRecords(broker::log::PartitionLog& log, std::int64_t from);
/// Returns the record with this offset, or null. `records` must be sorted by offset.
[[nodiscard]] const Record* findRecord(const std::vector<Record>& records, std::int64_t offset);

}  // namespace klamm::sim
