// Stores one replica of the metadata log: its records, its snapshots and the quorum-state file. It corresponds to
// Kafka's KafkaMetadataLog (KIP-595, KIP-630). It runs on the broker's loop. The worker syncs, and writes snapshots and
// quorum-state.
//
// The bootstrap snapshot is the one that formatting writes. It ends at offset 0, and holds the initial voters and
// records. A node abstains after it may have lost votes or records: it does not vote until it has caught up with a
// leader, because it could vote twice in an epoch, or elect a leader that lacks committed records. A marker file keeps
// that state across restarts.
//
// Invariants:
// - The log starts at 0 or at the end of a snapshot (start_), and the newest snapshot (snapshot_) ends there or later.
// - The log is never compacted, so a gap between offsets means damage.
// - All records below durableEnd_ are on disk. The quorum counts only those.
// - The newest voter set in voters_ is that of the log, committed or not.
// - After a sync has failed with a disk error (failure_), nothing more is appended.

#include "raft/metadata_log.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/format.h"
#include "protocol/codec.h"
#include "protocol/records/leader_change_message.h"
#include "raft/control_records.h"
#include "raft/quorum_wire.h"

namespace klamm::broker::raft {
namespace {

constexpr std::int32_t kMaxBatchBytes = 64 * 1024 * 1024;
constexpr auto kSyncRetryDelay = std::chrono::seconds(1);

[[nodiscard]] std::string statePath(const std::string& directory) { return directory + "/quorum-state"; }
[[nodiscard]] std::string abstentionPath(const std::string& directory) { return directory + "/.klamm_abstains"; }

/// All transfers share one name, so each overwrites any leftovers. Apache Kafka removes this file on startup.
constexpr const char* kTransferFile = "/00000000000000000000-0000000000.checkpoint.part";

}  // namespace

Result<std::unique_ptr<MetadataLog>> MetadataLog::open(const Options& options) {
  KLAMM_TRY(options.disk->createDirectory(options.directory));
  std::unique_ptr<MetadataLog> log(new MetadataLog(options));

  KLAMM_TRY(log->findSnapshot());
  Result<ElectionState> state = log->readState();
  if (const Status opened = log->openSegments(state); !opened) {
    // The error advises the operator to restore a backup or to truncate the log. Both may drop records that other
    // voters rely on, and the next start could not tell. So begin to abstain now.
    if (opened.error().code() == ErrorCode::CorruptMessage && log->mayHaveSharedQuorum())
      KLAMM_TRY(log->beginAbstention());
    return fail(opened.error());
  }
  KLAMM_TRY(log->alignWithSnapshot());

  // Reading the log once verifies it, and finds the voter sets after the snapshot.
  KLAMM_TRY(log->forEachBatch(log->start_.offset, log->end().offset, [&](const record::RecordBatchView& batch) {
    log->bytesSinceSnapshot_ += batch.bytes().size();
    return log->voters_.replay(batch);
  }));
  KLAMM_TRY(log->recoverState(std::move(state)));
  return log;
}

Status MetadataLog::openSegments(const Result<ElectionState>& state) {
  log::PartitionLog::OpenOptions options;
  options.disk = options_.disk;
  options.directory = options_.directory;
  options.name = "__cluster_metadata-0";
  options.topicId = kMetadataTopicId;
  options.config.segmentBytes = options_.segmentBytes;
  options.config.segmentMs = options_.segmentMs;
  options.config.maxMessageBytes = kMaxBatchBytes;
  options.cleanShutdown = options_.cleanShutdown;
  options.powerLost = options_.powerLost;
  options.recoveryPoint = options_.recoveryPoint;
  options.logStartOffset = start_.offset;
  // A follower may have stopped in the middle of a truncation, which looks like damage to synced records. Apply the
  // metadata log's stricter recovery rules unless quorum-state shows that this node followed another one.
  options.isMetadata = !state || state->leaderId == -1 || state->leaderId == options_.nodeId;
  options.nowMillis = options_.clock->wallMillis();
  options.log = options_.log;

  KLAMM_TRY_ASSIGN(log_, log::PartitionLog::open(options));
  if (log_->logEndOffset() == 0) {
    // The directory may be new. Votes and records are not durable until its entry in the parent is.
    const std::string parent = options_.directory.substr(0, options_.directory.rfind('/'));
    KLAMM_TRY(options_.disk->sync({&parent, 1}));
  }
  return {};
}

// --- quorum-state ----------------------------------------------------------------------------------------------------

Result<ElectionState> MetadataLog::readState() const {
  const std::string path = statePath(options_.directory);
  KLAMM_TRY_ASSIGN(const bool exists, options_.disk->exists(path));
  if (!exists) return ElectionState{};
  KLAMM_TRY_ASSIGN(const std::string text, options_.disk->readText(path));
  return ElectionState::fromJson(text);
}

Status MetadataLog::recoverState(Result<ElectionState> state) {
  // Epochs never decrease, so a huge one from a damaged file would end all elections. It is believed only if the log is
  // nearly as far. The limit is half of what peers accept in responses, which leaves room for elections.
  if (state && state->leaderEpoch > kMaxCredibleEpoch / 2 && !isNearEpoch(state->leaderEpoch, end().epoch))
    state = fail(ErrorCode::MalformedResponse, "quorum-state: leaderEpoch is far past the log's last epoch");
  // A damaged file (MalformedResponse) is ignored. A read error is not, because the file may hold a valid vote.
  if (!state && state.error().code() != ErrorCode::MalformedResponse) return fail(state.error());
  if (!state) options_.log.warn("{}/{}; the file is ignored", options_.directory, state.error().context());
  initialState_ = state.value_or(ElectionState());

  // A new node has no file either. The file counts as lost only if records or other partitions show that the node has
  // run before. A sole voter's lost vote harms nobody. But a log that ends before its checkpoint has lost synced
  // records, and these may have added voters.
  if (!mayHaveSharedQuorum()) return {};
  KLAMM_TRY_ASSIGN(const bool hasFile, options_.disk->exists(statePath(options_.directory)));
  const bool hasLostVotes = !state || (!hasFile && (end().offset > 0 || options_.wasUsed));
  if ((hasLostVotes && mayShareQuorum()) || end().offset < options_.recoveryPoint) {
    // The marker comes first. A crash between the two writes must not leave a valid file that hides the loss.
    KLAMM_TRY(beginAbstention());
    KLAMM_TRY(writeState(initialState_));
  }

  // The marker may also be from an earlier start.
  KLAMM_TRY_ASSIGN(mustAbstain_, options_.disk->exists(abstentionPath(options_.directory)));
  if (!mustAbstain_) return {};
  if (voters().empty())
    options_.log.warn(
        "{} names no voters: if this node's metadata log is elsewhere, set metadata.log.dir, and if no other "
        "voter has a copy, restore it from a backup",
        options_.directory);
  options_.log.warn(
      "this node has lost votes or metadata, so it does not vote until it has caught up with a leader. If too few "
      "voters remain to elect one, stop this node, remove {} and start it again. Committed metadata may then be lost",
      abstentionPath(options_.directory));
  return {};
}

bool MetadataLog::mayShareQuorum() const {
  // A broker never votes, and a sole voter has no peers. A controller that knows no voters may be joining a quorum.
  return options_.isController && (voters().size() != 1 || voters().front().id != options_.nodeId);
}

/// Lost records may have added voters to a dynamic quorum.
bool MetadataLog::mayHaveSharedQuorum() const {
  return mayShareQuorum() || (options_.isController && voterHistory().latest().isDynamic());
}

Status MetadataLog::beginAbstention() const { return options_.disk->replace(abstentionPath(options_.directory), {}); }

Status MetadataLog::endAbstention() const {
  KLAMM_TRY(options_.disk->remove(abstentionPath(options_.directory)));
  return options_.disk->sync({&options_.directory, 1});
}

Status MetadataLog::writeState(const ElectionState& state) {
  return options_.disk->replace(statePath(options_.directory), asBytes(std::string_view(state.toJson())));
}

// --- reading ---------------------------------------------------------------------------------------------------------

Status MetadataLog::replay(std::int64_t from, std::int64_t to, const Visitor& visit) {
  return forEachBatch(from, to, [&](const record::RecordBatchView& batch) -> Status {
    // Control records belong to the quorum, and are not metadata.
    if (batch.header().isControl()) return {};
    KLAMM_TRY_ASSIGN(record::RecordReader records, batch.records(kDecompressionLimit));
    record::RecordView record;
    while (records.next(record)) {
      if (!record.value)
        return fail(ErrorCode::MalformedResponse,
                    formatted("metadata log: offset {}: a record has no value", record.offset));
      KLAMM_TRY(visit(Buffer::copyOf(*record.value), record.offset, batch.header().partitionLeaderEpoch));
    }
    return records.status();
  });
}

Status MetadataLog::forEachBatch(std::int64_t from, std::int64_t to,
                                 const std::function<Status(const record::RecordBatchView&)>& visit) {
  if (from >= to) return {};
  std::int64_t next = from;
  KLAMM_TRY(log_->forEachBatch(from, [&](const record::RecordBatchView& batch) -> Status {
    // The log visits every batch up to its end, so skip those past the range.
    if (next >= to) return {};
    // Opening the log does not check the records below the recovery point. Replaying a damaged batch, or skipping a
    // gap, would build wrong metadata.
    if (const Status crc = batch.checkCrc(); !crc || batch.header().baseOffset > next) {
      return fail(ErrorCode::KafkaStorageError,
                  formatted("the metadata log in {} is damaged at offset {}: {}. Nothing was changed",
                            options_.directory, next, crc ? "records are missing" : crc.error().context()));
    }
    next = batch.header().nextOffset();
    return visit(batch);
  }));

  // Any other end means that records are missing, or that the last batch has wrong offsets.
  if (next == to) return {};
  return fail(
      ErrorCode::KafkaStorageError,
      formatted("the metadata log in {} is damaged at offset {}. Nothing was changed", options_.directory, next));
}

Result<BufferChain> MetadataLog::read(std::int64_t offset, std::size_t maxBytes) {
  KLAMM_TRY_ASSIGN(log::ReadResult result, log_->read(offset, maxBytes, log_->logEndOffset(), /*minOneMessage=*/true));
  return std::move(result.records);
}

LogEnd MetadataLog::end() const {
  // A log that has just restarted at a snapshot has no epochs of its own, and continues the snapshot's.
  const auto latest = log_->leaderEpochs().latest();
  return {log_->logEndOffset(), latest ? std::max(latest->epoch, start_.epoch) : start_.epoch};
}

LogEnd MetadataLog::endOf(std::int32_t epoch) const {
  LogEnd found = start_;
  // An epoch ends where the first later one starts, or else at the log end. Nothing is known from before start_.
  for (const log::EpochEntry& entry : log_->leaderEpochs().entries()) {
    if (entry.epoch > epoch) {
      found.offset = std::max(entry.startOffset, start_.offset);
      return found;
    }
    found.epoch = std::max(found.epoch, entry.epoch);
  }
  return found.epoch > epoch ? start_ : LogEnd{log_->logEndOffset(), found.epoch};
}

// --- writing ---------------------------------------------------------------------------------------------------------

Status MetadataLog::appendLeaderChange(std::int32_t leader, std::int32_t epoch,
                                       const std::vector<std::int32_t>& granted) {
  const auto named = [](std::int32_t id) {
    protocol::LeaderChangeMessage::Voter voter;
    voter.voterId = id;
    return voter;
  };

  protocol::LeaderChangeMessage message;
  message.leaderId = leader;
  for (const Voter& voter : voters()) message.voters.push_back(named(voter.id));
  for (const std::int32_t voter : granted) message.grantingVoters.push_back(named(voter));
  const std::int64_t now = options_.clock->wallMillis();
  record::BatchBuilder batch;
  KLAMM_TRY(appendControl(batch, now, record::ControlRecordType::LeaderChange, message));

  // Write the initial voters to the log, because replicas that join later lack the bootstrap snapshot (KIP-853). A
  // negative offset means that the log has no voter set yet.
  VoterSet first = voters_.latest();
  const bool namesVoters = first.isDynamic() && first.offset < 0;
  if (namesVoters) KLAMM_TRY(first.appendTo(batch, now));

  KLAMM_TRY(log_->startLeaderEpoch(epoch));
  KLAMM_TRY_ASSIGN(first.offset, appendBatch(batch, epoch, /*isControl=*/true));
  if (namesVoters) voters_.add(std::move(first));
  return {};
}

Result<std::int64_t> MetadataLog::appendVoters(const VoterSet& voters, std::int32_t epoch) {
  record::BatchBuilder batch;
  KLAMM_TRY(voters.appendTo(batch, options_.clock->wallMillis()));
  KLAMM_TRY_ASSIGN(const std::int64_t last, appendBatch(batch, epoch, /*isControl=*/true));
  voters_.add({voters.voters, voters.kraftVersion, last});
  return last;
}

Result<std::int64_t> MetadataLog::append(const std::vector<Buffer>& values, std::int32_t epoch) {
  const std::int64_t now = options_.clock->wallMillis();
  record::BatchBuilder builder;
  for (const Buffer& value : values) {
    if (!builder.append(now, std::nullopt, value.view()))
      return fail(ErrorCode::InvalidRequest, "the change has too many metadata records");
  }
  return appendBatch(builder, epoch, /*isControl=*/false);
}

Result<std::int64_t> MetadataLog::appendBatch(record::BatchBuilder& builder, std::int32_t epoch, bool isControl) {
  if (failure_) return fail(failure_);
  record::BatchFields fields;
  fields.partitionLeaderEpoch = epoch;
  fields.control = isControl;
  KLAMM_TRY_ASSIGN(const Buffer batch, builder.close(fields));
  log::AppendOptions options;
  options.origin = log::AppendOrigin::RaftLeader;
  options.leaderEpoch = epoch;
  options.nowMillis = options_.clock->wallMillis();
  rollIfDue();
  const log::AppendResult result = log_->appendAsLeader(batch, options);
  if (result.error) return fail(result.error);
  bytesSinceSnapshot_ += batch.size();
  return result.lastOffset;
}

Status MetadataLog::appendFetched(const Buffer& batches, std::int32_t epoch) {
  if (failure_) return fail(failure_);

  // Check all batches before any is stored. Voter changes go into a copy, so that a rejected response leaves no trace.
  std::int64_t next = log_->logEndOffset();
  std::int32_t last = end().epoch;
  VoterHistory voters = voters_;
  record::BatchReader reader(batches);
  for (;;) {
    const auto parsed = reader.next();
    if (!parsed) return fail(ErrorCode::CorruptMessage, parsed.error().context());
    const auto& batch = *parsed;
    if (!batch) break;
    const record::BatchHeader& header = batch->header();
    // The log has no gaps, and its epochs never decrease. An epoch later than the leader's means that the sender has
    // lost the leadership, and has replaced its records while the response was on its way.
    if (header.baseOffset != next || header.partitionLeaderEpoch < last || header.partitionLeaderEpoch > epoch) {
      return fail(
          ErrorCode::CorruptMessage,
          formatted(
              "the leader of epoch {} sent a batch of epoch {} at offset {}; expected epoch {} or later at offset {}",
              epoch, header.partitionLeaderEpoch, header.baseOffset, last, next));
    }
    if (const Status read = voters.replay(*batch); !read)
      return fail(ErrorCode::CorruptMessage, read.error().context());
    next = header.nextOffset();
    last = header.partitionLeaderEpoch;
  }

  rollIfDue();
  const log::AppendResult result = log_->appendAsFollower(batches, options_.clock->wallMillis());
  if (result.error) return fail(result.error);
  voters_ = std::move(voters);
  bytesSinceSnapshot_ += batches.size();
  return {};
}

void MetadataLog::rollIfDue() {
  if (!rollsNext_) return;
  const auto rolled = log_->roll(options_.clock->wallMillis());
  // A failed roll only delays retention, so the append goes ahead, and the next one tries again.
  if (rolled) rollsNext_ = false;
}

Status MetadataLog::truncateTo(std::int64_t offset) {
  // A sync that is under way no longer covers the offsets from here on; see finishSync().
  ++truncations_;
  KLAMM_TRY(log_->truncateTo(offset));
  durableEnd_ = std::min(durableEnd_, log_->logEndOffset());
  // A truncated voter change no longer applies. Keeping it would leave this node with voters that its leader lacks.
  voters_.truncateTo(log_->logEndOffset());
  return {};
}

// --- syncing ---------------------------------------------------------------------------------------------------------

Status MetadataLog::syncNow() {
  KLAMM_TRY(log_->flush());
  durableEnd_ = log_->logEndOffset();
  return {};
}

/// Never completes synchronously, because the caller has not registered its wait yet.
void MetadataLog::sync() {
  const std::int64_t end = log_->logEndOffset();
  // One sync runs at a time, and finishSync() starts the next. After a disk error there is no retry, because the kernel
  // may have dropped the data and would then report success.
  if (runningSync_ != nullptr || failure_ || durableEnd_ >= end) return;
  nextSync_.reset();

  // The log returns no job if it is offline or already synced. A job without a disk stands in, and fails if the log is
  // offline. A real job falls short of `end` if a segment cannot be opened.
  const log::FlushJob emptyJob{.recordsUpTo = log_->failure() ? -1 : end};
  runningSync_ = std::make_shared<log::FlushJob>(log_->prepareFlush().value_or(emptyJob));
  options_.worker->run(
      [job = runningSync_, end]() -> Status {
        if (job->recordsUpTo < end) return fail(ErrorCode::KafkaStorageError, "its files cannot be opened");
        return job->disk != nullptr ? job->run() : Status();
      },
      lifetime_.guard(
          [this, end, truncations = truncations_](Status status) { finishSync(status, end, truncations); }));
}

void MetadataLog::finishSync(const Status& status, std::int64_t upTo, std::uint64_t truncations) {
  const auto job = std::move(runningSync_);
  // A disk error takes the log offline. If it is still online, the cause is transient, such as too many open files. The
  // callback makes the driver set its timer for the retry.
  if (!status && !log_->failure()) {
    options_.log.warn("the metadata log cannot be synced now: {}", status.error().context());
    nextSync_ = options_.clock->now() + kSyncRetryDelay;
    if (onSynced_) onSynced_({});
    return;
  }
  if (!status) {
    failure_ = status.error();
    if (onSynced_) onSynced_(status);
    return;
  }

  if (job->disk != nullptr) log_->onFlushed(*job);
  KLAMM_CHECK(truncations != truncations_ || upTo <= log_->logEndOffset());  // only a truncation shortens the log
  // After a truncation, the range may hold new records that are not synced yet.
  if (truncations == truncations_) durableEnd_ = std::max(durableEnd_, upTo);
  // Records may have been appended while the job ran.
  sync();
  if (onSynced_) onSynced_({});
}

void MetadataLog::syncIfDue(TimePoint now) {
  if (nextSync_ && *nextSync_ <= now) sync();
}

Status MetadataLog::close() { return failure_ ? fail(failure_) : log_->close(); }

// --- loading snapshots -----------------------------------------------------------------------------------------------

Status MetadataLog::findSnapshot() {
  beginAt({}, {});
  KLAMM_TRY_ASSIGN(const auto ends, listSnapshots(*options_.disk, options_.directory));
  // The newest comes first. If it is damaged, the previous one and the log after it give the same metadata.
  for (const LogEnd& end : ends) {
    const std::string path = snapshotPath(options_.directory, end);
    KLAMM_TRY_ASSIGN(auto snapshot, loadSnapshot(*options_.disk, path, end));
    if (!snapshot) {
      options_.log.warn("{} is damaged and will be ignored", path);
      continue;
    }

    beginAt(end, std::move(snapshot->voters));
    // The first leader appends the bootstrap snapshot's records to the log.
    if (end.offset == 0) initialRecords_ = std::move(snapshot->records);
    // After a kill, the snapshot's directory entry may not be durable yet, and the log is about to depend on it. A
    // clean shutdown has synced it, and the bootstrap snapshot replaces no records.
    return end.offset == 0 || options_.cleanShutdown ? Status() : options_.disk->sync({&options_.directory, 1});
  }
  return {};
}

void MetadataLog::beginAt(const LogEnd& snapshot, VoterSet voters) {
  start_ = snapshot;
  snapshot_ = snapshot;
  durableEnd_ = snapshot.offset;
  bytesSinceSnapshot_ = 0;
  // Without voters in the snapshot, controller.quorum.voters applies. But a directory that was formatted to join a
  // dynamic quorum gets no voters, so that it cannot start its own.
  if (voters.voters.empty()) voters = voters.isDynamic() ? VoterSet() : VoterSet{.voters = options_.voters};
  voters_ = VoterHistory(std::move(voters));
}

/// The process may have ended between storing the leader's snapshot and dropping the log that it replaces.
Status MetadataLog::alignWithSnapshot() {
  // The records in between are in neither the snapshot nor the log.
  if (log_->logStartOffset() > start_.offset) {
    return fail(
        ErrorCode::KafkaStorageError,
        formatted(
            "the metadata log in {} begins at offset {}, and there is no readable snapshot of the earlier records",
            options_.directory, log_->logStartOffset()));
  }

  // No snapshot has replaced any records.
  if (start_.offset == 0) return {};
  // No record follows the snapshot. Any remaining epoch is of replaced records, and end() must return the snapshot's.
  if (log_->logEndOffset() == start_.offset) {
    log_->leaderEpochs().clear();
    return {};
  }
  // A record of an earlier epoch cannot follow the snapshot. It is from the old log, which had diverged. A negative
  // epoch is unknown, and proves nothing.
  const std::int32_t epoch = log_->leaderEpochs().epochOf(start_.offset);
  const bool isReplaced = epoch >= 0 && epoch < start_.epoch;
  return isReplaced ? log_->truncateFullyAndStartAt(start_.offset) : Status();
}

Status MetadataLog::replayUpTo(std::int64_t end, const Visitor& visit) {
  // The bootstrap snapshot is skipped, because the first leader copies its records into the log.
  if (snapshot_.offset > 0) {
    const std::string path = snapshotPath(options_.directory, snapshot_);
    KLAMM_TRY_ASSIGN(const auto snapshot, loadSnapshot(*options_.disk, path, snapshot_));
    if (!snapshot) return fail(ErrorCode::KafkaStorageError, path + " is damaged");
    for (const Buffer& value : snapshot->records) KLAMM_TRY(visit(value, snapshot_.offset - 1, snapshot_.epoch));
  }
  return replay(snapshot_.offset, end, visit);
}

// --- writing snapshots -----------------------------------------------------------------------------------------------

void MetadataLog::takeSnapshot(std::int64_t end, std::function<Result<std::vector<Buffer>>()> records) {
  // Nothing has been committed since the last snapshot, or another snapshot is still being written.
  if (end <= snapshot_.offset || isTakingSnapshot_) return;
  isTakingSnapshot_ = true;
  bytesSinceSnapshot_ = 0;

  const LogEnd id{end, log_->leaderEpochs().epochOf(end - 1)};
  std::function<Status()> write = [disk = options_.disk, path = snapshotPath(options_.directory, id),
                                   now = options_.clock->wallMillis(), snapshot = Snapshot{id, voters_.before(end)},
                                   records = std::move(records)]() mutable -> Status {
    KLAMM_TRY_ASSIGN(snapshot.records, records());
    KLAMM_TRY_ASSIGN(const std::string text, encodeSnapshot(snapshot, now));
    return disk->replace(path, asBytes(text));
  };

  options_.worker->run(std::move(write), lifetime_.guard([this, id](const Status& written) {
    isTakingSnapshot_ = false;
    // A disk error has taken the log offline, so report it like a failed sync, which stops the node. Any other failure,
    // such as a full disk, loses nothing: the log still has the records.
    if (log_->failure() && onSynced_) {
      onSynced_(fail(log_->failure()));
      return;
    }
    if (!written) {
      options_.log.warn("cannot write a snapshot of the metadata: {}", written.error().context());
      return;
    }
    if (id.offset > snapshot_.offset) onSnapshotWritten(id);  // unless the leader has sent a newer one meanwhile
  }));
}

/// Keeps the previous snapshot and the log after it, for lagging replicas and in case the new snapshot is damaged.
void MetadataLog::onSnapshotWritten(const LogEnd& snapshot) {
  KLAMM_CHECK(start_.offset <= snapshot_.offset && snapshot_.offset < snapshot.offset);
  const LogEnd previous = std::exchange(snapshot_, snapshot);
  voters_.forgetBelow(snapshot.offset);
  if (isPastRetention()) {
    if (log_->advanceLogStartOffset(previous.offset)) {
      start_ = previous;
      // Only whole segments can be dropped, so start a new one. Otherwise the active segment would keep the old
      // records.
      rollsNext_ = true;
    }
  }
  if (const Status dropped = log_->dropSegmentsBelow(start_.offset); !dropped)
    options_.log.warn("metadata log: {}", dropped.error().context());
  removeFilesBelow(previous.offset);
}

bool MetadataLog::isPastRetention() {
  // A negative limit means that there is none.
  if (options_.retentionBytes >= 0 && std::cmp_greater(log_->sizeInBytes(), options_.retentionBytes)) return true;
  if (options_.retentionMs < 0) return false;
  // Timestamp 0 finds the oldest record. If it cannot be read, or the log is empty, nothing expires.
  const auto first = log_->offsetForTimestamp(0);
  return first && *first && options_.clock->wallMillis() - (*first)->timestamp > options_.retentionMs;
}

void MetadataLog::removeFilesBelow(std::int64_t offset) {
  std::function<Status()> remove = [disk = options_.disk, directory = options_.directory, offset,
                                    paths = log_->takeDeletedFiles()]() mutable -> Status {
    KLAMM_TRY_ASSIGN(const auto ends, listSnapshots(*disk, directory));
    for (const LogEnd& end : ends)
      if (end.offset < offset) paths.push_back(snapshotPath(directory, end));
    for (const std::string& path : paths) KLAMM_TRY(disk->remove(path));
    return {};
  };
  options_.worker->run(std::move(remove), [](const Status&) {});  // retried at the next snapshot or startup
}

// --- transferring snapshots ------------------------------------------------------------------------------------------

Result<MetadataLog::SnapshotChunk> MetadataLog::readSnapshot(const LogEnd& snapshot, std::int64_t position,
                                                             std::size_t maxBytes) const {
  const std::string path = snapshotPath(options_.directory, snapshot);
  KLAMM_TRY_ASSIGN(const bool exists, options_.disk->exists(path));
  // The snapshot may have been removed since a Fetch response named it.
  if (!exists) return fail(ErrorCode::SnapshotNotFound, path);
  // Verify the newest snapshot at the start of each transfer. If it is damaged, the replica would reject it and fetch
  // it again forever. An older one is not offered again.
  if (position == 0 && snapshot == snapshot_) {
    KLAMM_TRY_ASSIGN(const auto whole, loadSnapshot(*options_.disk, path, snapshot));
    if (!whole)
      return fail(ErrorCode::CorruptMessage,
                  path + " is damaged: restart this node to use an earlier snapshot, if it has one");
  }

  KLAMM_TRY_ASSIGN(const auto file, options_.disk->open(path, log::OpenMode::Read));
  KLAMM_TRY_ASSIGN(const std::uint64_t size, file->size());
  if (position < 0 || static_cast<std::uint64_t>(position) >= size) return fail(ErrorCode::PositionOutOfRange, path);
  std::vector<std::byte> bytes(std::min<std::uint64_t>(maxBytes, size - static_cast<std::uint64_t>(position)));
  KLAMM_TRY_ASSIGN(const std::size_t count, file->readAt(static_cast<std::uint64_t>(position), bytes));
  bytes.resize(count);
  return SnapshotChunk{Buffer::adopt(std::move(bytes)), static_cast<std::int64_t>(size)};
}

Status MetadataLog::storeSnapshotChunk(std::int64_t position, BytesView bytes) const {
  const std::string path = options_.directory + kTransferFile;
  KLAMM_TRY_ASSIGN(const auto file, options_.disk->open(path, log::OpenMode::Create));
  // An abandoned transfer may have left a longer file.
  if (position == 0) KLAMM_TRY(file->truncate(0));
  return file->writeAt(static_cast<std::uint64_t>(position), {&bytes, 1});
}

Result<VoterSet> MetadataLog::completeSnapshot(const LogEnd& snapshot) const {
  const std::string unfinished = options_.directory + kTransferFile;
  KLAMM_TRY_ASSIGN(auto whole, loadSnapshot(*options_.disk, unfinished, snapshot));
  if (!whole) return fail(ErrorCode::CorruptMessage, "the leader's snapshot is damaged");
  // Sync the content before the rename, or a power loss could leave an incomplete file under the final name.
  KLAMM_TRY(options_.disk->sync({&unfinished, 1}));
  KLAMM_TRY(options_.disk->rename(unfinished, snapshotPath(options_.directory, snapshot)));
  KLAMM_TRY(options_.disk->sync({&options_.directory, 1}));
  return std::move(whole->voters);
}

Status MetadataLog::startAfter(const LogEnd& snapshot, VoterSet voters) {
  ++truncations_;
  KLAMM_TRY(log_->truncateFullyAndStartAt(snapshot.offset));
  beginAt(snapshot, std::move(voters));
  removeFilesBelow(snapshot.offset);
  return {};
}

}  // namespace klamm::broker::raft
