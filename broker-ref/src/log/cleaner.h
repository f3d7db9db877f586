#pragma once
// One pass of compaction over one log.

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "log/batch_scanner.h"
#include "log/cleaned_transaction_metadata.h"
#include "log/cleaned_writer.h"
#include "log/cleaning_plan.h"
#include "log/offset_map.h"
#include "log/record_filter.h"

namespace klamm::broker::log {

/// Finds the newest offset of each key in the dirty section. Then copies all segments up to there, in groups of about
/// segment.bytes, without the records that newer ones replace.
///
///     [ clean ][ clean ][ dirty ][ dirty ][ open transaction ][ active ]
///                       '--- the map ---'
///     '--- group 1 ----''--- group 2 ---'
///
/// If the map fills up, the pass ends with that segment and copies the rest of it unchanged. The cleaner reads files by
/// name and changes none of them. The log swaps each group in before the next step, unless it was truncated meanwhile.
///
/// Threading: one thread at a time. step() blocks on the disk.
class Cleaner {
 public:
  struct Options {
    std::size_t mapBytes = 128U << 20;
    double loadFactor = 0.9;
    std::size_t stepBytes = 512U << 10;  ///< how much one step reads or decompresses, unless one batch is larger
    std::uint64_t seed = 0;              ///< for the hashes of keys
  };
  Cleaner(CleaningPlan plan, const Options& options);
  Cleaner(const Cleaner&) = delete;
  Cleaner& operator=(const Cleaner&) = delete;

  /// Does a short piece of work, and returns the number of bytes read and written. Any failure ends the pass. Unless it
  /// is a KafkaStorageError, it means that a batch is damaged, or that the plan is out of date.
  [[nodiscard]] Result<std::uint64_t> step();
  /// Returns the group that the last step completed, if any.
  [[nodiscard]] std::optional<CleanedGroup> takeGroup() noexcept { return std::exchange(completed_, std::nullopt); }
  [[nodiscard]] bool isFinished() const noexcept { return mapEnd_ && current_ == segmentCount_; }
  /// Returns the offset below which the log is clean once the pass is finished.
  [[nodiscard]] std::int64_t cleanedUpTo() const noexcept { return mapEnd_.value_or(plan_.firstDirtyOffset); }
  /// Returns the offset after the last tombstone or marker that has expired in this pass so far, or 0.
  [[nodiscard]] std::int64_t deletionsGoneBelow() const noexcept { return deletionsGoneBelow_; }
  [[nodiscard]] const CleaningPlan& plan() const noexcept { return plan_; }

 private:
  /// The segment that is being read.
  struct Input {
    std::shared_ptr<File> file;
    BatchScanner scanner;
    std::uint64_t position = 0;
    std::int64_t nextOffset = 0;
  };

  /// Returns the current segment's next batch, checked. At the segment's end, returns nullopt and moves to the next.
  [[nodiscard]] Result<std::optional<record::RecordBatchView>> nextBatch();
  [[nodiscard]] Status mapSome();
  [[nodiscard]] Status mapBatch(const record::RecordBatchView& batch);
  void endMap(std::int64_t offset);
  void startGroup();
  [[nodiscard]] Status copySome();
  [[nodiscard]] Status copyBatch(const record::RecordBatchView& batch);
  [[nodiscard]] Result<BytesView> filterData(const record::RecordBatchView& batch);
  [[nodiscard]] RecordVerdict verdictOnDeletion(const record::BatchHeader& batch) noexcept;
  [[nodiscard]] bool isLastOfProducer(const record::BatchHeader& batch) const noexcept;

  CleaningPlan plan_;
  std::size_t stepBytes_;
  std::int64_t deleteHorizon_;
  std::int64_t deletionsGoneBelow_ = 0;
  OffsetMap map_;
  CleanedTransactionMetadata transactions_;
  RecordFilter filter_;
  std::optional<std::int64_t> mapEnd_;       ///< the first offset that the map does not cover; unset while it is built
  std::size_t current_ = 0;                  ///< index into plan_.segments
  std::size_t segmentCount_;                 ///< how many of them the pass covers
  std::size_t groupEnd_ = 0;                 ///< index of the first segment after the current group
  std::size_t lastWithBatches_ = 0;          ///< index of the group's last segment that is not empty
  std::optional<std::int32_t> leaderEpoch_;  ///< of the last batch that was copied
  std::optional<Input> input_;
  std::optional<CleanedWriter> writer_;
  std::optional<CleanedGroup> completed_;
  std::uint64_t bytes_ = 0;     ///< read and written in this step
  std::uint64_t inflated_ = 0;  ///< decompressed in this step
  bool hasStarted_ = false;
};

}  // namespace klamm::broker::log
