#pragma once
// One partition's data from a Fetch response. It is checked on arrival and consumed incrementally.

#include <klamm/detail/fetched_records.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "base/buffer.h"
#include "base/result.h"
#include "consumer/fetch/decompression_helper.h"
#include "consumer/fetch/decompression_limit.h"
#include "consumer/subscription/log_identity.h"
#include "consumer/subscription/partition_state.h"
#include "protocol/01_fetch.h"
#include "record/batch.h"

namespace klamm::consumer {

/// Where the records came from and how to process them.
struct FetchedSource {
  std::shared_ptr<const TopicPartition> partition = {};
  std::uint64_t incarnation = 0;
  std::int64_t fetchOffset = 0;
  bool checkCrcs = true;
  bool readCommitted = false;
  std::size_t decompressionLimit = kMaxDecompressedBatch;
  bool isCopiedOut = false;  ///< the decoder copies the records, so a poll need not keep their batches
  /// Aborted transactions in the range (read_committed); any order.
  std::vector<protocol::FetchResponse::AbortedTransaction> aborted = {};
};

/// Describes validated records of a batch. The caller sets the owner.
[[nodiscard]] inline detail::RecordRun runOf(const record::BatchHeader& header,
                                             const record::RecordReader::Run& scanned) noexcept {
  const bool logAppendTime = header.timestampType() == record::TimestampType::LogAppendTime;
  const auto type = logAppendTime ? TimestampType::LogAppendTime : TimestampType::CreateTime;
  return {.first = scanned.first,
          .count = scanned.count,
          .leaderEpoch = header.partitionLeaderEpoch,
          .baseOffset = header.baseOffset,
          .baseTimestamp = logAppendTime ? header.maxTimestamp : header.baseTimestamp,
          .timestampType = header.magic == 0 ? TimestampType::NoTimestampType : type};
}

/// Takes records out of fetched batches. fromRecords() walks the batch headers (and checksums), take() the records.
///
///     fetchOffset --> | batch | batch | control | batch (aborted) | batch | cut off |
///                        ^ take() is here                                  ^ nextFetch()
///
/// Threading: fromRecords() on the I/O thread; then handed over to the application's thread as a whole.
class FetchedPartition {
 public:
  /// Never fails. take() reports any damage when it reaches it.
  [[nodiscard]] static std::unique_ptr<FetchedPartition> fromRecords(FetchedSource source, Buffer records);
  /// Creates an entry with no records that reports `error` to the application at this offset.
  [[nodiscard]] static std::unique_ptr<FetchedPartition> fromError(FetchedSource source, Error error);
  ~FetchedPartition();

  [[nodiscard]] const FetchedSource& source() const noexcept { return source_; }
  /// Returns the number of bytes that this object keeps in memory.
  [[nodiscard]] std::size_t sizeInBytes() const noexcept { return intact_.size(); }
  /// Like sizeInBytes(), plus the decompressed records of the open batch.
  [[nodiscard]] std::size_t memoryInBytes() const noexcept;
  [[nodiscard]] std::size_t lastBatchBytes() const noexcept { return lastBatchBytes_; }
  /// Returns the sizes of the last batch that take() has opened, if any.
  [[nodiscard]] const std::optional<BatchSizes>& openedBatch() const noexcept { return opened_; }
  /// Returns the offset after the last complete, valid batch. The next Fetch starts there.
  [[nodiscard]] std::int64_t nextFetch() const noexcept { return nextFetch_; }
  /// Returns the last complete, valid batch, if there is one.
  [[nodiscard]] const std::optional<BatchFingerprint>& lastBatch() const noexcept { return lastBatch_; }
  /// Returns false if fetching must stop until the application has handled arrivalError().
  [[nodiscard]] bool isIntact() const noexcept { return !error_; }
  [[nodiscard]] const Error& arrivalError() const noexcept { return error_; }
  /// Returns true if it holds only an error code from the response.
  [[nodiscard]] bool isBrokerError() const noexcept { return isBrokerError_; }

  /// Skips the records before `offset`. Call it before take().
  void beginAt(std::int64_t offset) noexcept {
    firstOffset_ = std::max(firstOffset_, offset);
    position_ = firstOffset_;
  }
  [[nodiscard]] std::int64_t firstOffset() const noexcept { return firstOffset_; }
  /// Makes take() return the records from `offset` again, if it has passed any of them.
  void rewind(std::int64_t offset);
  [[nodiscard]] bool wasRewound() const noexcept { return wasRewound_; }
  /// Adds up to `limit` records to `out` as one PartitionRun, which is empty if the position only passed hidden
  /// batches. Returns an error, for the record at position(), only if it added nothing. No more records follow after
  /// damage or once drained. A record that `decoder` rejects is offered again in the next call. Stops at the
  /// end of a batch if another would bring the batches of this call to more than about `maxBytes`. With a `helper`,
  /// another thread may decompress later batches meanwhile.
  [[nodiscard]] Status take(std::size_t limit, detail::FetchedRecords& out, detail::RecordDecoder* decoder = nullptr,
                            std::size_t maxBytes = SIZE_MAX, DecompressionHelper* helper = nullptr);
  /// Returns true if the last take() has stopped at damage or a rejected record.
  [[nodiscard]] bool stopsAtError() const noexcept { return isRejected_ || readError_; }
  /// Returns true if the I/O thread has been asked to decompress the next batches.
  [[nodiscard]] bool hasWindow() const noexcept { return window_ != nullptr; }
  /// Frees those batches, and the helper for another entry.
  void abandonWindow() {
    if (window_) window_->abandon();
  }
  /// Returns how many records take() may still add, as far as the batch headers tell.
  [[nodiscard]] std::size_t maxRecordsLeft() const noexcept {
    return static_cast<std::size_t>(std::clamp<std::int64_t>(nextFetch_ - position_, 0, recordCount_));
  }
  /// Returns the decompressed size of the records taken so far.
  [[nodiscard]] std::uint64_t bytesTaken() const noexcept { return bytesTaken_; }
  [[nodiscard]] bool drained() const noexcept { return drained_ && !readError_; }
  /// Returns the offset after the records taken, past any compaction gaps and control batches.
  [[nodiscard]] std::int64_t position() const noexcept { return position_; }
  [[nodiscard]] std::optional<std::int32_t> epoch() const noexcept { return epoch_; }

 private:
  explicit FetchedPartition(FetchedSource source);
  void inspect(const Buffer& records);
  /// Notes a message in format v0 or v1. Returns false if it is truncated or damaged.
  [[nodiscard]] bool inspectMessage(BytesView bytes);
  /// Opens such messages as one batch.
  void nextMessages();
  void nextBatch(DecompressionHelper* helper);
  [[nodiscard]] Result<record::RecordReader> recordsOf(const record::RecordBatchView& batch,
                                                       DecompressionHelper* helper);
  [[nodiscard]] bool shouldSkip(const record::RecordBatchView& batch);
  /// Moves the position forwards, and takes the epoch of the current batch.
  void advanceTo(std::int64_t offset) noexcept;
  void openBatch(record::RecordReader records);
  void closeBatch();
  /// Adds one run of the open batch to `out`. Returns false if the decoder rejected the record after it.
  [[nodiscard]] bool takeRun(std::size_t limit, detail::FetchedRecords& out, detail::RecordDecoder* decoder);
  [[nodiscard]] detail::RecordRun makeRun(const record::RecordReader::Run& scanned, detail::FetchedRecords& out);
  [[nodiscard]] Status readError() const;

  FetchedSource source_;
  std::size_t lastBatchBytes_ = 0;
  std::int64_t nextFetch_ = 0;
  std::int64_t recordCount_ = 0;  ///< not taken yet, and without control records
  std::optional<BatchFingerprint> lastBatch_;
  Error error_;  ///< found after the last valid batch
  bool isBrokerError_ = false;
  Buffer intact_;  ///< all complete, valid batches
  record::BatchReader batches_{Buffer{}};
  std::set<std::int64_t> abortedProducers_;
  std::size_t nextAborted_ = 0;
  std::shared_ptr<BatchWindow> window_;  ///< kept when it is abandoned, so that no batch is in two windows

  bool inBatch_ = false;
  record::BatchHeader header_;
  record::RecordReader records_;
  std::optional<BatchSizes> opened_;
  /// What the application's records point into.
  struct RecordMemory {
    std::shared_ptr<const void> bytes;
    std::shared_ptr<const TopicPartition> partition;
  };
  std::shared_ptr<const RecordMemory> memory_;

  bool wasRewound_ = false;
  std::int64_t firstOffset_ = 0;
  std::int64_t position_ = 0;
  std::optional<std::int32_t> epoch_;
  std::uint64_t bytesTaken_ = 0;
  bool isRejected_ = false;  ///< by the decoder, in the last take()
  bool drained_ = false;     ///< all valid batches have been taken
  Error readError_;          ///< found by take(); no more records follow
};

}  // namespace klamm::consumer
