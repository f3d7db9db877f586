#pragma once
// __cluster_metadata-0 on the disk, and the file quorum-state beside it.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/logging.h"
#include "log/disk.h"
#include "log/disk_worker.h"
#include "log/partition_log.h"
#include "raft/election_state.h"
#include "raft/quorum_core.h"
#include "raft/snapshot.h"

namespace klamm::broker::raft {

/// One replica of the metadata log. It knows nothing of the quorum's rules.
///
/// One sync is under way at a time and covers all that was appended before it, so a burst of changes costs few of them.
///
/// Threading: the loop; before run() the thread that starts the broker. Syncs run on the worker.
class MetadataLog final : public QuorumLog {
 public:
  struct Options {
    log::Disk* disk = nullptr;
    std::string folder = {};  ///< ".../__cluster_metadata-0"
    std::int32_t nodeId = -1;
    std::vector<Voter> voters = {};  ///< of controller.quorum.voters; they count until the log names others
    std::int32_t segmentBytes = 1 << 30;
    std::int64_t segmentMs = 604'800'000;
    std::int64_t retentionBytes = -1;  ///< beyond either limit, records that a snapshot covers are dropped; -1: none
    std::int64_t retentionMs = -1;
    bool cleanShutdown = false;
    bool powerLost = true;           ///< see PartitionLog::OpenOptions
    std::int64_t recoveryPoint = 0;  ///< from the checkpoint: everything below was synced
    const Clock* clock = nullptr;
    log::DiskWorker* worker = nullptr;
    Log log = {};
  };
  /// Opens or makes the log, which then begins at its newest intact snapshot. Fails if records are missing or damaged.
  [[nodiscard]] static Result<std::unique_ptr<MetadataLog>> open(const Options& options);
  ~MetadataLog() override;
  MetadataLog(const MetadataLog&) = delete;
  MetadataLog& operator=(const MetadataLog&) = delete;

  /// Data records in order: value, offset and epoch.
  using Visitor = std::function<Status(const Buffer& value, std::int64_t offset, std::int32_t epoch)>;
  /// Visits the records of the newest snapshot, then those of the log after it.
  [[nodiscard]] Status replay(const Visitor& visit) { return replayUpTo(log_->logEndOffset(), visit); }
  /// The same, but for what lies at or after `end`, the end of a batch.
  [[nodiscard]] Status replayUpTo(std::int64_t end, const Visitor& visit);
  /// Every data record from `from` to `to`, both the end of a batch.
  [[nodiscard]] Status replay(std::int64_t from, std::int64_t to, const Visitor& visit);

  // --- quorum-state --------------------------------------------------------------------------------------------------
  [[nodiscard]] Result<ElectionState> readState();
  /// Returns when it is on the disk: slow.
  [[nodiscard]] Status writeState(const ElectionState& state);

  // --- records -------------------------------------------------------------------------------------------------------
  /// The first record of an epoch.
  [[nodiscard]] Status appendLeaderChange(std::int32_t leader, std::int32_t epoch,
                                          const std::vector<std::int32_t>& granted);
  /// Appends the next set of voters, which counts from now on. Returns the offset of its last record.
  [[nodiscard]] Result<std::int64_t> appendVoters(const VoterSet& voters, std::int32_t epoch);
  /// Appends the values as one batch of records; returns the offset of the last. Nothing is stored on failure.
  [[nodiscard]] Result<std::int64_t> append(const std::vector<Buffer>& values, std::int32_t epoch);
  /// Appends what a leader of `epoch` sent. CorruptMessage, with nothing stored, for anything that does not follow.
  [[nodiscard]] Status appendFetched(const Buffer& batches, std::int32_t epoch);
  /// Nothing may be appended before the job of syncCut() has run: after a loss of power old records could follow new
  /// ones.
  [[nodiscard]] Status truncateTo(std::int64_t offset);
  /// Returns the job that makes the cut durable.
  [[nodiscard]] log::DiskWorker::Job syncCut() const { return log_->syncCut(); }
  /// Whole batches from `offset` on, the first however large.
  [[nodiscard]] Result<Parts> read(std::int64_t offset, std::size_t maxBytes);

  // --- snapshots -----------------------------------------------------------------------------------------------------
  /// Returns the metadata records that formatting left for the first controller.
  [[nodiscard]] const std::vector<Buffer>& initialRecords() const noexcept { return initialRecords_; }
  /// Returns the bytes that were appended since the last snapshot began.
  [[nodiscard]] std::uint64_t bytesSinceSnapshot() const noexcept { return bytesSinceSnapshot_; }
  /// Starts a snapshot of the committed records below `end`, unless one is under way. `records` runs on the worker.
  void takeSnapshot(std::int64_t end, std::function<Result<std::vector<Buffer>>()> records);
  /// A piece of the snapshot's file, and how large the file is. SnapshotNotFound when it is not here.
  struct SnapshotPiece {
    Buffer bytes = {};
    std::int64_t fileSize = 0;
  };
  [[nodiscard]] Result<SnapshotPiece> readSnapshot(const LogEnd& snapshot, std::int64_t position,
                                                   std::size_t maxBytes) const;
  /// Keeps a piece of a leader's snapshot beside the log; position 0 starts it again.
  [[nodiscard]] Status storeSnapshotPiece(std::int64_t position, BytesView bytes) const;
  /// Checks the stored snapshot, makes it durable and returns its voters. CorruptMessage if it is not whole.
  /// Threading: the worker.
  [[nodiscard]] Result<VoterSet> completeSnapshot(const LogEnd& snapshot) const;
  /// The log starts again after the snapshot; syncCut() must follow.
  [[nodiscard]] Status startAfter(const LogEnd& snapshot, VoterSet voters);

  /// Makes all that was appended durable on this thread.
  [[nodiscard]] Status syncNow();
  /// Begins to make durable what is not. One that fails without fault of the disk, as too many files are open, is tried
  /// again, see nextSync().
  void sync();
  /// Called on the loop after each sync, or with the error that ends this log: what was not durable then is lost.
  void onSynced(std::function<void(Status)> callback) { synced_ = std::move(callback); }
  [[nodiscard]] std::optional<TimePoint> nextSync() const noexcept { return nextSync_; }
  void syncIfDue(TimePoint now);

  [[nodiscard]] LogEnd end() const override;
  [[nodiscard]] LogEnd endOf(std::int32_t epoch) const override;
  [[nodiscard]] LogEnd start() const override { return start_; }
  [[nodiscard]] std::int64_t durableEnd() const override { return durableEnd_; }
  [[nodiscard]] LogEnd snapshot() const override { return snapshot_; }
  [[nodiscard]] const VoterHistory& voterHistory() const override { return voters_; }

  [[nodiscard]] log::PartitionLog& partitionLog() noexcept { return *log_; }
  [[nodiscard]] Status close();

 private:
  explicit MetadataLog(const Options& options) : options_(options) {}
  [[nodiscard]] Status findSnapshot();
  [[nodiscard]] Status openSegments();
  [[nodiscard]] Status alignWithSnapshot();
  void beginAt(const LogEnd& snapshot, VoterSet voters);
  void snapshotWritten(const LogEnd& snapshot);
  [[nodiscard]] bool isPastRetention();
  /// Removes the snapshots that end below this offset, and the files of dropped segments.
  void removeFilesBelow(std::int64_t offset);
  [[nodiscard]] Status forEachBatch(std::int64_t from, std::int64_t to,
                                    const std::function<Status(const record::RecordBatchView&)>& visit);
  [[nodiscard]] Result<std::int64_t> appendBatch(record::BatchBuilder& batch, std::int32_t epoch, bool isControl);
  void rollIfDue();
  void finishSync(const Status& status, std::int64_t upTo, std::uint64_t truncations);

  Options options_;
  std::unique_ptr<log::PartitionLog> log_;
  LogEnd start_;
  LogEnd snapshot_;
  VoterHistory voters_;
  std::vector<Buffer> initialRecords_;
  std::uint64_t bytesSinceSnapshot_ = 0;
  bool isTakingSnapshot_ = false;
  bool rollsNext_ = false;  ///< the next append begins a segment, so that retention can drop the present one
  std::int64_t durableEnd_ = 0;
  std::uint64_t truncations_ = 0;
  std::function<void(Status)> synced_;
  std::shared_ptr<log::FlushJob> running_;  ///< shared with the worker; null when no sync is under way
  std::optional<TimePoint> nextSync_ = {};
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  Error broken_ = {};
};

}  // namespace klamm::broker::raft
