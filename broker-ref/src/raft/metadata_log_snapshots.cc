// Loading, writing and transferring the metadata log's snapshots.

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "raft/metadata_log.h"

namespace klamm::broker::raft {
namespace {

/// All transfers share one name, so each overwrites any leftovers. Apache Kafka removes this file on startup.
constexpr const char* kTransferFile = "/00000000000000000000-0000000000.checkpoint.part";

}  // namespace

// --- opening ---------------------------------------------------------------------------------------------------------

Status MetadataLog::findSnapshot() {
  beginAt({}, {});
  KLAMM_TRY_ASSIGN(const auto ends, listSnapshots(*options_.disk, options_.directory));
  for (const LogEnd& end : ends) {
    const std::string path = snapshotPath(options_.directory, end);
    KLAMM_TRY_ASSIGN(auto snapshot, loadSnapshot(*options_.disk, path, end));
    if (!snapshot) {
      options_.log.warn("{} is damaged and will be ignored", path);
      continue;
    }
    beginAt(end, std::move(snapshot->voters));
    if (end.offset == 0) initialRecords_ = std::move(snapshot->records);
    // After a kill, the snapshot's directory entry may not be durable yet, and the log is about to depend on it.
    return end.offset == 0 || options_.cleanShutdown ? Status() : options_.disk->sync({&options_.directory, 1});
  }
  return {};
}

void MetadataLog::beginAt(const LogEnd& snapshot, VoterSet voters) {
  start_ = snapshot_ = snapshot;
  durableEnd_ = snapshot.offset;
  bytesSinceSnapshot_ = 0;
  // A directory formatted to join a cluster has no voters, so that it cannot start its own quorum.
  if (voters.voters.empty()) voters = voters.isDynamic() ? VoterSet() : VoterSet{.voters = options_.voters};
  voters_ = VoterHistory(std::move(voters));
}

/// The process may have ended between storing the leader's snapshot and dropping the log that it replaces.
Status MetadataLog::alignWithSnapshot() {
  if (log_->logStartOffset() > start_.offset) {
    return fail(
        ErrorCode::KafkaStorageError,
        fmt::format(
            "the metadata log in {} begins at offset {}, and there is no readable snapshot of the earlier records",
            options_.directory, log_->logStartOffset()));
  }
  if (start_.offset == 0) return {};
  if (log_->logEndOffset() == start_.offset) {
    log_->leaderEpochs().clear();
    return {};
  }
  const std::int32_t epoch = log_->leaderEpochs().epochOf(start_.offset);
  const bool isReplaced = epoch >= 0 && epoch < start_.epoch;
  return isReplaced ? log_->truncateFullyAndStartAt(start_.offset) : Status();
}

Status MetadataLog::replayUpTo(std::int64_t end, const Visitor& visit) {
  if (snapshot_.offset > 0) {
    const std::string path = snapshotPath(options_.directory, snapshot_);
    KLAMM_TRY_ASSIGN(const auto snapshot, loadSnapshot(*options_.disk, path, snapshot_));
    if (!snapshot) return fail(ErrorCode::KafkaStorageError, path + " is damaged");
    for (const Buffer& value : snapshot->records) KLAMM_TRY(visit(value, snapshot_.offset - 1, snapshot_.epoch));
  }
  return replay(snapshot_.offset, end, visit);
}

// --- writing ---------------------------------------------------------------------------------------------------------

void MetadataLog::takeSnapshot(std::int64_t end, std::function<Result<std::vector<Buffer>>()> records) {
  if (end <= snapshot_.offset || std::exchange(isTakingSnapshot_, true)) return;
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
    if (log_->failure() && synced_) {
      synced_(fail(log_->failure()));
      return;
    }
    if (!written) {
      options_.log.warn("cannot write a snapshot of the metadata: {}", written.error().context());
      return;
    }
    if (id.offset > snapshot_.offset) snapshotWritten(id);  // unless the leader has sent a newer one meanwhile
  }));
}

/// Keeps the previous snapshot and the log after it, for lagging replicas and in case the new snapshot is damaged.
void MetadataLog::snapshotWritten(const LogEnd& snapshot) {
  const LogEnd previous = std::exchange(snapshot_, snapshot);
  voters_.forgetBelow(snapshot.offset);
  if (isPastRetention() && log_->advanceLogStartOffset(previous.offset)) {
    start_ = previous;
    rollsNext_ = true;
  }
  if (const Status dropped = log_->dropSegmentsBelow(start_.offset); !dropped)
    options_.log.warn("metadata log: {}", dropped.error().context());
  removeFilesBelow(previous.offset);
}

bool MetadataLog::isPastRetention() {
  if (options_.retentionBytes >= 0 && std::cmp_greater(log_->sizeInBytes(), options_.retentionBytes)) return true;
  if (options_.retentionMs < 0) return false;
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

// --- transfer --------------------------------------------------------------------------------------------------------

Result<MetadataLog::SnapshotChunk> MetadataLog::readSnapshot(const LogEnd& snapshot, std::int64_t position,
                                                             std::size_t maxBytes) const {
  const std::string path = snapshotPath(options_.directory, snapshot);
  KLAMM_TRY_ASSIGN(const bool exists, options_.disk->exists(path));
  if (!exists) return fail(ErrorCode::SnapshotNotFound, path);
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
  if (position == 0) KLAMM_TRY(file->truncate(0));
  return file->writeAt(static_cast<std::uint64_t>(position), {&bytes, 1});
}

Result<VoterSet> MetadataLog::completeSnapshot(const LogEnd& snapshot) const {
  const std::string unfinished = options_.directory + kTransferFile;
  KLAMM_TRY_ASSIGN(auto whole, loadSnapshot(*options_.disk, unfinished, snapshot));
  if (!whole) return fail(ErrorCode::CorruptMessage, "the leader's snapshot is damaged");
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
