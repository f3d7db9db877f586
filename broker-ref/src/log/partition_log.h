#pragma once
// The durable log of one partition: segments in one directory, in Apache Kafka's layout
// (log/README.md).

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/buffer_chain.h"
#include "base/clock.h"
#include "base/logging.h"
#include "base/result.h"
#include "base/uuid.h"
#include "log/cleaning_plan.h"
#include "log/disk.h"
#include "log/flush_job.h"
#include "log/leader_epochs.h"
#include "log/log_config.h"
#include "log/producer_state.h"
#include "log/segment.h"
#include "log/segment_swap.h"
#include "log/validator.h"
#include "record/batch.h"
#include "work/executor.h"

namespace klamm::broker::log {

/// The result of an append. Threading: value type.
struct AppendResult {
  Error error = {};
  std::int64_t baseOffset = -1;
  std::int64_t lastOffset = -1;
  std::int64_t maxTimestamp = -1;
  std::int64_t logAppendTime = -1;  ///< -1 unless the topic uses LogAppendTime
  std::int64_t logStartOffset = -1;
  bool duplicate = false;  ///< already stored; the offsets are the original ones
  std::vector<RecordError> recordErrors = {};
  bool hasClientMessage = false;  ///< error.context() is meant for the client
  bool isUnfinished = false;      ///< not a failure: validation must continue off the loop; see BatchValidation
  std::optional<TransactionMarker> marker = {};  ///< set if the last batch was a transaction marker
};

/// Records that a read found.
struct ReadResult {
  BufferChain records = {};  ///< whole batches, starting with the one that contains the offset
  bool isLimited = false;    ///< the byte limit or a segment's end cut the read short
  std::int64_t logStartOffset = 0;
  std::vector<AbortedTransaction> aborted = {};  ///< aborted transactions that overlap the records, if requested
};

enum class FlushScope {
  RolledSegments,  ///< only inactive segments
  All,             ///< also the active segment's records, but not the indexes that recovery rebuilds
};

/// One partition's records.
///
///     logStartOffset   lastStableOffset   highWatermark
///        |                |                  |
///     [segment 0][segment 812][segment 1630 (active) ....]
///                                                        ^ logEndOffset: the offset that the next record gets
///
/// Batches are stored as received, with the base offset and leader epoch patched. The log holds the high watermark
/// because reads and timestamp lookups stop there, but only the partition advances it.
///
/// Threading: one thread (the loop that owns the partition). A FlushJob may run on another.
class PartitionLog {
 public:
  struct OpenOptions {
    Disk* disk = nullptr;
    std::string directory = {};  ///< ".../orders-0"; created if missing
    std::string name = {};       ///< "orders-0", for messages
    Uuid topicId = {};           ///< written to partition.metadata, unless it is zero
    LogConfig config = {};
    std::int64_t logStartOffset = 0;  ///< from the checkpoint
    std::int64_t recoveryPoint = 0;   ///< from the checkpoint; segments from here on are checked after a kill
    bool cleanShutdown = false;
    /// True if any unsynced page may have been lost. False if only the process died, so all written bytes survived.
    bool powerLost = true;
    /// True for the metadata log, where all records before the latest epoch are already synced. A power loss cannot
    /// explain damage there.
    bool isMetadata = false;
    std::int64_t nowMillis = 0;
    Log log = {};
  };

  /// Opens or creates the log. After a crash, validates the records from the recovery point on. Truncates data left
  /// incomplete by an interrupted write or a power loss, and rebuilds damaged indexes, snapshots and checkpoints. Other
  /// damage fails with CorruptMessage and changes nothing. Also fails on disk errors, and with InconsistentTopicId if
  /// the directory belongs to another topic.
  [[nodiscard]] static Result<std::unique_ptr<PartitionLog>> open(const OpenOptions& options);
  ~PartitionLog();
  PartitionLog(const PartitionLog&) = delete;
  PartitionLog& operator=(const PartitionLog&) = delete;

  // --- writing -----------------------------------------------------------------------------------------------------
  /// Validates batches, assigns their offsets and appends them. A client may send only one batch. Stores nothing on
  /// error, and never modifies `batches`.
  [[nodiscard]] AppendResult appendAsLeader(const Buffer& batches, const AppendOptions& options);
  /// Appends batches that already have offsets and epochs (from a leader, or a snapshot's tail). Offsets must
  /// not go backwards.
  [[nodiscard]] AppendResult appendAsFollower(const Buffer& batches, std::int64_t nowMillis);
  /// Removes everything at or after `offset`. See segment.h for a batch that straddles it. A log that would end below
  /// its start offset becomes empty and starts there.
  [[nodiscard]] Status truncateTo(std::int64_t offset);
  /// Returns the job that makes a truncation durable. Until it has run, a loss of power may mix old records with new.
  [[nodiscard]] Executor::Job syncTruncation() const;
  /// Drops everything and starts again at `offset`. Fails without a change unless it is from 0 to kMaxOffset.
  [[nodiscard]] Status truncateFullyAndStartAt(std::int64_t offset);
  /// Hides everything below `offset` (DeleteRecords and retention).
  [[nodiscard]] Status advanceLogStartOffset(std::int64_t offset);
  /// Removes whole segments below `offset`, except the active one. Checkpoint `offset` as the log start first: a power
  /// loss may restore some segments, and the gaps between them must not look like lost records. Does nothing during a
  /// swap, and spares pinned segments.
  [[nodiscard]] Status dropSegmentsBelow(std::int64_t offset);
  [[nodiscard]] bool hasSegmentsBelow(std::int64_t offset) const noexcept;
  /// Closes the active segment and opens a new one at the log end. Nothing happens while the active one is empty.
  [[nodiscard]] Status roll(std::int64_t nowMillis);
  void setConfig(const LogConfig& config);
  [[nodiscard]] const LogConfig& config() const noexcept { return config_; }

  // --- reading -----------------------------------------------------------------------------------------------------
  /// Reads up to maxBytes of whole batches. Starts with the batch that contains `offset` and stops before `upTo` (the
  /// high watermark or log end). With `minOneMessage`, returns the first batch even if it is larger. The result is
  /// empty at the log end. Fails with OffsetOutOfRange outside [logStartOffset, logEndOffset].
  [[nodiscard]] Result<ReadResult> read(std::int64_t offset, std::size_t maxBytes, std::int64_t upTo,
                                        bool minOneMessage, bool listsAborted = false);
  /// Returns the batches that `takes` accepts, from the one that contains `offset` up to the end of its segment at
  /// most.
  [[nodiscard]] Result<ChainPart> readWhile(std::int64_t offset,
                                            const std::function<bool(const record::BatchHeader&)>& takes);
  /// Calls `visit` with every whole batch from `offset` to the log end, in order; stops early when it returns an error.
  [[nodiscard]] Status forEachBatch(std::int64_t offset,
                                    const std::function<Status(const record::RecordBatchView&)>& visit);
  /// Returns the first record at or after `timestamp`, or nullopt if there is none.
  [[nodiscard]] Result<std::optional<TimestampAndOffset>> offsetForTimestamp(std::int64_t timestamp);
  /// Returns the first record with the largest timestamp.
  [[nodiscard]] Result<std::optional<TimestampAndOffset>> maxTimestampOffset();

  [[nodiscard]] std::int64_t logStartOffset() const noexcept { return logStartOffset_; }
  [[nodiscard]] std::int64_t logEndOffset() const noexcept { return logEndOffset_; }
  [[nodiscard]] std::int64_t highWatermark() const noexcept { return highWatermark_; }
  /// Returns the limit for read_committed: the start of the oldest undecided transaction, or the high watermark.
  [[nodiscard]] std::int64_t lastStableOffset() const noexcept {
    return producers_->transactions().lastStableOffset(logStartOffset_, highWatermark_);
  }
  /// Returns the aborted transactions that overlap [from, upTo).
  [[nodiscard]] std::vector<AbortedTransaction> abortedTransactions(std::int64_t from, std::int64_t upTo);
  /// Sets the high watermark, clamped to [logStartOffset, logEndOffset], and returns it.
  std::int64_t setHighWatermark(std::int64_t offset) noexcept;
  [[nodiscard]] std::int64_t recoveryPoint() const noexcept { return recoveryPoint_; }
  /// Returns the offset below which the records are on the disk. It passes the recovery point if their indexes or
  /// epochs cannot be written, which recovery then rebuilds.
  [[nodiscard]] std::int64_t syncedEndOffset() const noexcept { return std::max(recoveryPoint_, syncedEnd_); }
  [[nodiscard]] std::int64_t firstSegmentOffset() const noexcept { return segments_.begin()->first; }
  /// Returns the total size of the records in all segments.
  [[nodiscard]] std::uint64_t sizeInBytes() const noexcept;
  /// Returns the number of bytes appended since the log was opened.
  [[nodiscard]] std::uint64_t bytesAppended() const noexcept { return bytesAppended_; }
  [[nodiscard]] std::size_t segmentCount() const noexcept { return segments_.size(); }
  [[nodiscard]] const std::string& directory() const noexcept { return directory_; }
  [[nodiscard]] const std::string& name() const noexcept { return name_; }
  [[nodiscard]] Uuid topicId() const noexcept { return topicId_; }

  // --- epochs and producers ------------------------------------------------------------------------------------------
  [[nodiscard]] LeaderEpochs& leaderEpochs() noexcept { return *epochs_; }
  [[nodiscard]] ProducerStates& producers() noexcept { return *producers_; }
  /// Notes that `epoch` begins at the log end, unless it is known already.
  [[nodiscard]] Status startLeaderEpoch(std::int32_t epoch);

  // --- retention and compaction --------------------------------------------------------------------------------------
  /// Returns the log start offset that retention.bytes and retention.ms call for.
  [[nodiscard]] std::int64_t firstRetainedOffset(std::int64_t nowMillis);
  /// Returns the offset from which the log has not been compacted.
  [[nodiscard]] std::int64_t firstDirtyOffset() const noexcept { return std::max(cleanedUpTo_, logStartOffset_); }
  /// Returns the end of the last cleaning pass, or 0.
  [[nodiscard]] std::int64_t cleanedUpTo() const noexcept { return cleanedUpTo_; }
  void setCleanedUpTo(std::int64_t offset) noexcept { cleanedUpTo_ = offset; }
  /// Returns what compaction may have removed. Checkpoint a higher `deletionsGoneBelow` before the gaps appear.
  [[nodiscard]] CompactionHistory& compactionHistory() noexcept { return history_; }
  /// Keeps the files of the segments from `offset` on for a pass, even if the log start moves past them.
  void pinSegmentsFrom(std::int64_t offset) noexcept { pinnedFrom_ = offset; }
  /// Returns the whole segments that may be compacted. They end before the active segment, the last stable offset and
  /// min.compaction.lag.ms.
  [[nodiscard]] DirtySection dirtySection(std::int64_t nowMillis);
  /// Describes a pass up to the end of a dirty section that is due. Before the pass starts, flush the log and drop the
  /// segments below the plan's. Tombstones and markers stay unless the log `isFullyReplicated`.
  [[nodiscard]] CleaningPlan planCleaning(std::int64_t endOffset, bool isFullyReplicated, std::int64_t nowMillis);
  /// Returns true if the plan is for this log, and if its segments were neither truncated nor all deleted.
  [[nodiscard]] bool matches(const CleaningPlan& plan) const noexcept;
  /// Starts to replace segments with a cleaned group of a matching plan. Changes no segment on failure.
  [[nodiscard]] Status beginSwap(CleanedGroup group);
  /// Takes the swap's next step, which renames files. Sync the directory between steps. A failed step can be repeated.
  /// A swap cannot be undone, so closing the log or truncating its cleaned part finishes it.
  [[nodiscard]] Status advanceSwap();
  [[nodiscard]] bool isSwapping() const noexcept { return swap_ != nullptr; }

  // --- maintenance ---------------------------------------------------------------------------------------------------
  /// Returns a job that makes the appended data durable, or nullopt if it already is.
  [[nodiscard]] std::optional<FlushJob> prepareFlush(FlushScope scope = FlushScope::All);
  /// Records a successful job: data below its `upTo` is durable, unless truncated since. Ignores other logs' jobs.
  void onFlushed(const FlushJob& job);
  /// Prepares and runs a flush on this thread.
  [[nodiscard]] Status flush();
  /// Writes the indexes and snapshot for a clean shutdown, syncs and closes the files. Slow.
  [[nodiscard]] Status close();
  /// Performs the first step of close(), so that many logs can be synced together. Run the job, then call onFlushed()
  /// and closeFiles().
  [[nodiscard]] Result<std::optional<FlushJob>> prepareClose();
  void closeFiles();
  /// Keeps pending flushes from writing to the directory. Call it before the directory is moved away.
  void abandonDirectory() { lease_->end(); }
  /// Returns true if the first segments may have been lost. The checkpointed recovery point and log start offset are
  /// the only evidence, so they do not advance while this flag is set.
  [[nodiscard]] bool isStartInDoubt() const noexcept { return isStartInDoubt_; }
  void setStartInDoubt(bool isInDoubt) noexcept { isStartInDoubt_ = isInDoubt; }
  /// Makes all later calls fail without touching files, because the directory has failed.
  void takeOffline(const Error& reason);
  /// Returns the error that made the log unusable, if any.
  [[nodiscard]] const Error& failure() const noexcept { return failure_; }
  /// Drops producers that have been silent for producer.id.expiration.ms. Takes the monotonic time.
  void expireProducers(std::int64_t nowMillis) {
    producers_->expire(nowMillis + config_.ages.advancedSince(0), config_.producerIdExpirationMs);
  }
  /// Returns the files renamed to ".deleted" since the last call. The caller removes them.
  [[nodiscard]] std::vector<std::string> takeDeletedFiles();

 private:
  friend class LogLoader;
  explicit PartitionLog(const OpenOptions& options);

  [[nodiscard]] AppendResult appendBatches(std::vector<StampedBatch>& batches, std::int64_t nowMillis);
  [[nodiscard]] SequenceVerdict checkProducer(const StampedBatch& batch, const AppendOptions& options) const;
  void noteStored(const StampedBatch& batch);
  /// Checks the order of the four offsets. Call it after changing one.
  void checkOffsets() const noexcept;
  /// Returns true if the segment's transaction index has grown.
  bool noteMarker(Segment& segment, const TransactionMarker& marker, std::int64_t offset);
  [[nodiscard]] Status rollIfNeeded(std::size_t bytes, std::int64_t maxTimestamp, std::int64_t lastOffset,
                                    std::int64_t nowMillis);
  [[nodiscard]] std::int64_t timeToRoll();
  [[nodiscard]] Status rollTo(std::int64_t baseOffset, std::int64_t nowMillis);
  [[nodiscard]] Segment& active() noexcept { return *segments_.rbegin()->second; }
  using Segments = std::map<std::int64_t, std::unique_ptr<Segment>>;
  /// Returns the segment that contains `offset`. Segments before the log start are never read, because a power loss may
  /// have damaged them.
  [[nodiscard]] Segments::iterator floorSegment(std::int64_t offset);
  /// Returns the offset of the batch at `position`, or an upper bound at the segment's end.
  [[nodiscard]] Result<std::int64_t> offsetAt(Segments::iterator segment, std::uint64_t position);
  [[nodiscard]] Status dropSegment(std::int64_t baseOffset);
  /// Returns the segments from the log start offset on.
  [[nodiscard]] std::vector<SegmentSummary> summaries();
  /// Finishes the swap on this thread if it involves records at or above `offset`. Slow.
  [[nodiscard]] Status finishSwapAbove(std::int64_t offset);

  struct Swap {
    CleanedGroup group;  ///< its lists are emptied when the log switches to the cleaned segments
    std::deque<SwapStep> steps;
  };

  std::shared_ptr<DirectoryLease> lease_ = std::make_shared<DirectoryLease>();
  bool isStartInDoubt_ = false;
  Disk& disk_;
  std::string directory_;
  std::string name_;
  Uuid topicId_;
  LogConfig config_;
  Log log_;
  Segments segments_;  ///< by base offset, never empty once open
  std::unique_ptr<LeaderEpochs> epochs_;
  std::unique_ptr<ProducerStates> producers_;
  std::unique_ptr<Swap> swap_;
  std::int64_t cleanedUpTo_ = 0;
  CompactionHistory history_;
  std::int64_t pinnedFrom_ = INT64_MAX;
  std::vector<std::string> deletedFiles_;
  std::uint64_t nameChanges_ = 0;        ///< count of files created, renamed and removed
  std::uint64_t nameChangesSynced_ = 0;  ///< how many of those are durable
  std::uint64_t truncations_ = 0;
  bool flushHeld_ = false;  ///< already warned that unwritable files stop the recovery point from advancing
  std::int64_t logStartOffset_ = 0;
  std::int64_t logEndOffset_ = 0;
  std::int64_t highWatermark_ = 0;
  std::int64_t recoveryPoint_ = 0;
  std::int64_t syncedEnd_ = 0;
  std::uint64_t bytesAppended_ = 0;
  std::vector<BytesView> pieces_;         ///< scratch space for appendBatches()
  std::vector<BatchLocation> locations_;  ///< scratch space for appendBatches()
  Error failure_ = {};                    ///< a write failed half way and could not be undone: the log is offline
};

}  // namespace klamm::broker::log
