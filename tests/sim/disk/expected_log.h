#pragma once
// The expected contents of a partition's log.

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/buffer.h"
#include "record/batch.h"

namespace klamm::disk_sim {

/// A batch that was sent. Its records are derived from its number. Threading: value type.
struct SentBatch {
  std::int64_t number = 0;  ///< never used twice in a run
  std::int32_t records = 1;
  std::int32_t padding = 0;      ///< filler bytes added to each value
  std::int64_t timestamp = 0;    ///< first record's timestamp; each later record adds 1 ms
  std::int64_t producerId = -1;  ///< -1: not idempotent
  std::int32_t sequence = -1;
  friend bool operator==(const SentBatch&, const SentBatch&) = default;

  [[nodiscard]] Buffer encode() const;
  /// Returns whether `stored` is this batch.
  [[nodiscard]] bool isIn(const record::RecordBatchView& stored) const;
};

/// A log as it was read.
struct ReadLog {
  std::int64_t start = 0;
  std::int64_t end = 0;
  std::vector<record::RecordBatchView> batches = {};
};

/// One partition of one topic, as its clients know it.
///
///     acknowledged:              [0 .. 9][10 .. 14][15 .. 19]        end 20, records below 12 were deleted
///     after the end of a process: the same; the deletion may be forgotten, as in Apache Kafka
///     after a loss of power:      the same up to the on-disk recovery point; later batches may survive
///
/// Threading: value type.
class ExpectedLog {
 public:
  void acknowledged(std::int64_t offset, const SentBatch& batch);
  /// Notes an append that failed or got no response. After a restart, it may be at the end of the log.
  void markUncertain(const SentBatch& batch) { uncertain_.push_back(batch); }
  void deletedBefore(std::int64_t offset);
  /// Notes a deletion that failed or got no response.
  void markDeletionUncertain(std::int64_t offset) { latestStart_ = std::max(latestStart_, offset); }

  void processEnded();
  void powerLost(std::int64_t recoveryPoint);
  /// Compares the actual log with the expected one, then uses it as the new baseline. Returns a description of any
  /// mismatch.
  [[nodiscard]] std::optional<std::string> compare(const ReadLog& read);

  /// Returns false between a restart and the next comparison.
  [[nodiscard]] bool isCertain() const noexcept { return !restarted_; }
  [[nodiscard]] std::int64_t start() const noexcept { return start_; }
  [[nodiscard]] std::int64_t end() const noexcept { return end_; }
  /// Returns the batches by base offset.
  [[nodiscard]] const std::map<std::int64_t, SentBatch>& batches() const noexcept { return batches_; }
  /// Returns the offset of the first undeleted record at or after `timestamp`, or -1.
  [[nodiscard]] std::int64_t offsetFor(std::int64_t timestamp) const;

 private:
  [[nodiscard]] std::optional<std::string> compareEnds(const ReadLog& read) const;
  [[nodiscard]] std::optional<std::string> compareBatches(const ReadLog& read);

  std::map<std::int64_t, SentBatch> batches_;  ///< by base offset; includes deleted batches, which may reappear
  std::vector<SentBatch> uncertain_;
  std::int64_t start_ = 0;
  std::int64_t end_ = 0;
  std::int64_t latestStart_ = 0;        ///< highest possible log start, counting deletions without a response
  std::int64_t gapsBefore_ = 0;         ///< deleted batches below this offset may be missing
  std::optional<std::int64_t> minEnd_;  ///< the lowest valid end offset after a power loss
  bool restarted_ = false;
};

}  // namespace klamm::disk_sim
