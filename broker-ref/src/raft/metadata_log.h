#pragma once
// __cluster_metadata-0 on the disk, and the file quorum-state beside it.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/lifetime.h"
#include "base/logging.h"
#include "log/disk.h"
#include "log/partition_log.h"
#include "raft/election_state.h"
#include "raft/quorum_core.h"
#include "raft/snapshot.h"
#include "work/executor.h"

namespace klamm::broker::raft {

/// One replica of the metadata log. It contains no quorum logic.
///
/// One sync runs at a time and covers all earlier appends, so a burst of changes needs few syncs.
///
/// Threading: the loop, or the thread that starts the broker until the loop runs. Syncs run on the worker.
class MetadataLog final : public QuorumLog {
 public:
  struct Options {
    log::Disk* disk = nullptr;
    std::string directory = {};  ///< ".../__cluster_metadata-0"
    std::int32_t nodeId = -1;
    bool isController = true;
    bool wasUsed = false;            ///< other files show that the node has had a metadata log
    std::vector<Voter> voters = {};  ///< from controller.quorum.voters; used until the log has a voter set
    std::int32_t segmentBytes = 1 << 30;
    std::int64_t segmentMs = 604'800'000;
    std::int64_t retentionBytes = -1;  ///< past either limit, records covered by a snapshot are dropped; -1: no limit
    std::int64_t retentionMs = -1;
    bool cleanShutdown = false;
    bool powerLost = true;           ///< see PartitionLog::OpenOptions
    std::int64_t recoveryPoint = 0;  ///< from the checkpoint: everything below was synced
    const Clock* clock = nullptr;
    Executor* worker = nullptr;
    Log log = {};
  };
  /// Opens or creates the log, starting at its newest intact snapshot. Fails if records are missing or damaged.
  [[nodiscard]] static Result<std::unique_ptr<MetadataLog>> open(const Options& options);
  MetadataLog(const MetadataLog&) = delete;
  MetadataLog& operator=(const MetadataLog&) = delete;

  /// Receives the value, offset and epoch of each data record, in order.
  using Visitor = std::function<Status(const Buffer& value, std::int64_t offset, std::int32_t epoch)>;
  /// Visits the records of the newest snapshot, then those of the log after it.
  [[nodiscard]] Status replay(const Visitor& visit) { return replayUpTo(log_->logEndOffset(), visit); }
  /// Like replay(), but stops before `end`, which must be a batch boundary.
  [[nodiscard]] Status replayUpTo(std::int64_t end, const Visitor& visit);
  /// Visits the data records from `from` to `to`. Both must be batch boundaries.
  [[nodiscard]] Status replay(std::int64_t from, std::int64_t to, const Visitor& visit);

  // --- quorum-state --------------------------------------------------------------------------------------------------
  /// Returns the state that open() found. A missing or damaged file counts as the state of a new node.
  [[nodiscard]] const ElectionState& initialState() const noexcept { return initialState_; }
  /// Returns true if open() found that this node has lost votes or records, now or before an earlier start. A file
  /// records that until endAbstention().
  [[nodiscard]] bool mustAbstain() const noexcept { return mustAbstain_; }
  /// Blocks until the change is on disk.
  [[nodiscard]] Status endAbstention() const;
  /// Blocks until the state is on disk.
  [[nodiscard]] Status writeState(const ElectionState& state);

  // --- records -------------------------------------------------------------------------------------------------------
  /// Appends the first record of an epoch.
  [[nodiscard]] Status appendLeaderChange(std::int32_t leader, std::int32_t epoch,
                                          const std::vector<std::int32_t>& granted);
  /// Appends a voter set, which takes effect immediately. Returns the offset of its last record.
  [[nodiscard]] Result<std::int64_t> appendVoters(const VoterSet& voters, std::int32_t epoch);
  /// Appends the values as one batch of records; returns the offset of the last. Nothing is stored on failure.
  [[nodiscard]] Result<std::int64_t> append(const std::vector<Buffer>& values, std::int32_t epoch);
  /// Appends batches from the leader of `epoch`. If they do not continue the log, stores nothing (CorruptMessage).
  [[nodiscard]] Status appendFetched(const Buffer& batches, std::int32_t epoch);
  /// Truncates the log. Run the syncTruncation() job before appending, or a power loss could leave old records after
  /// new ones.
  [[nodiscard]] Status truncateTo(std::int64_t offset);
  /// Returns the job that makes the truncation durable.
  [[nodiscard]] Executor::Job syncTruncation() const { return log_->syncTruncation(); }
  /// Reads whole batches from `offset`. Always includes the first, even if it exceeds `maxBytes`.
  [[nodiscard]] Result<BufferChain> read(std::int64_t offset, std::size_t maxBytes);

  // --- snapshots -----------------------------------------------------------------------------------------------------
  /// Returns the metadata records that formatting left for the first controller.
  [[nodiscard]] const std::vector<Buffer>& initialRecords() const noexcept { return initialRecords_; }
  /// Returns the bytes that were appended since the last snapshot began.
  [[nodiscard]] std::uint64_t bytesSinceSnapshot() const noexcept { return bytesSinceSnapshot_; }
  /// Starts a snapshot of the committed records below `end`, unless one is under way. `records` runs on the worker.
  void takeSnapshot(std::int64_t end, std::function<Result<std::vector<Buffer>>()> records);
  /// Part of a snapshot file, with the file's size. Reading a missing snapshot gives SnapshotNotFound.
  struct SnapshotChunk {
    Buffer bytes = {};
    std::int64_t fileSize = 0;
  };
  [[nodiscard]] Result<SnapshotChunk> readSnapshot(const LogEnd& snapshot, std::int64_t position,
                                                   std::size_t maxBytes) const;
  /// Writes part of the leader's snapshot to a temporary file. Position 0 restarts the transfer.
  [[nodiscard]] Status storeSnapshotChunk(std::int64_t position, BytesView bytes) const;
  /// Checks the stored snapshot, makes it durable and returns its voters. Fails with CorruptMessage if the snapshot is
  /// incomplete or damaged. Threading: the worker.
  [[nodiscard]] Result<VoterSet> completeSnapshot(const LogEnd& snapshot) const;
  /// Restarts the log at the snapshot's end. Follow it with syncTruncation().
  [[nodiscard]] Status startAfter(const LogEnd& snapshot, VoterSet voters);

  /// Syncs all appended records on this thread.
  [[nodiscard]] Status syncNow();
  /// Starts a background sync. Transient failures, such as too many open files, are retried; see nextSync().
  void sync();
  /// Sets a callback that runs on the loop after each sync. An error is fatal, and unsynced records are then lost.
  void onSynced(std::function<void(Status)> callback) { onSynced_ = std::move(callback); }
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
  [[nodiscard]] Status openSegments(const Result<ElectionState>& state);
  /// Fails with MalformedResponse if the file is damaged.
  [[nodiscard]] Result<ElectionState> readState() const;
  [[nodiscard]] Status recoverState(Result<ElectionState> state);
  /// Returns true if other nodes may rely on this node's votes and records.
  [[nodiscard]] bool mayShareQuorum() const;
  [[nodiscard]] bool mayHaveSharedQuorum() const;
  [[nodiscard]] Status beginAbstention() const;
  [[nodiscard]] Status alignWithSnapshot();
  void beginAt(const LogEnd& snapshot, VoterSet voters);
  void onSnapshotWritten(const LogEnd& snapshot);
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
  ElectionState initialState_;
  bool mustAbstain_ = false;
  std::uint64_t bytesSinceSnapshot_ = 0;
  bool isTakingSnapshot_ = false;
  bool rollsNext_ = false;  ///< roll on the next append, so that retention can drop the current segment
  std::int64_t durableEnd_ = 0;
  std::uint64_t truncations_ = 0;
  std::function<void(Status)> onSynced_;
  std::shared_ptr<log::FlushJob> runningSync_;  ///< shared with the worker; null when no sync is under way
  std::optional<TimePoint> nextSync_ = {};
  Lifetime lifetime_;
  Error failure_ = {};
};

}  // namespace klamm::broker::raft
