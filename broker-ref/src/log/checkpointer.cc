#include "log/checkpointer.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "log/directory_names.h"

namespace klamm::broker::log {
namespace {

constexpr const char* kStartOffsets = "/log-start-offset-checkpoint";
constexpr const char* kHighWatermarks = "/replication-offset-checkpoint";
constexpr const char* kCleanerOffsets = "/cleaner-offset-checkpoint";
// The two offsets of CompactionHistory. Files are written in the order of their names, so these precede the cleaner's.
constexpr const char* kDeletionOffsets = "/.klamm_deletions";
constexpr const char* kReplacedOffsets = "/.klamm_replaced";

/// Drops segments although their log start offset could not be saved. Syncs between them, because a power loss must not
/// restore a segment without the next, which may have its tombstones and markers.
[[nodiscard]] Status dropInOrder(Disk& disk, PartitionLog& log, std::int64_t offset) {
  KLAMM_TRY_ASSIGN(const auto entries, disk.list(log.directory()));
  for (const DirectoryEntry& entry : entries) {
    const auto base = offsetOfFileName(entry.name, ".log");
    if (!base || *base > offset || !log.hasSegmentsBelow(*base)) continue;
    KLAMM_TRY(disk.sync({&log.directory(), 1}));
    KLAMM_TRY(log.dropSegmentsBelow(*base));
  }
  return {};
}

}  // namespace

/// The checkpoints of one log directory that wait to be written.
struct Checkpointer::Contents {
  std::map<std::string, OffsetCheckpoint> files = {};    ///< by path; only those that differ from what is on the disk
  std::map<TopicPartition, std::uint64_t> without = {};  ///< removed partitions that these checkpoints omit
  std::map<TopicPartition, std::int64_t> starts = {};    ///< log starts; once saved, earlier segments can be dropped
  std::uint64_t number = 0;                              ///< sequence number; a later set may already be queued

  [[nodiscard]] Status write(Disk& disk) const {
    for (const auto& [path, rows] : files) KLAMM_TRY(disk.replace(path, asBytes(std::string_view(rows.text()))));
    return {};
  }
};

Checkpointer::Checkpointer(Disk& disk, DirectorySet& directories, const OpenLogs& logs, Log log)
    : disk_(disk), directories_(directories), logs_(logs), log_(std::move(log)) {}

Status Checkpointer::load() {
  std::set<TopicPartition> listed;
  for (LogDirectory& directory : directories_.all()) KLAMM_TRY(read(directory, listed));
  for (const auto& [partition, orphan] : orphans_)
    if (listed.insert(partition).second) adopt(partition, orphan.offsets);
  // A clean shutdown lists every partition. Any other was moved here from a directory whose state is unknown.
  for (LogDirectory& directory : directories_.all()) {
    for (const auto& [partition, offsets] : directory.partitions) {
      if (partition.topic == kMetadataLogTopic || listed.contains(partition)) continue;
      directory.cleanShutdown = false;
      directory.cleanEpoch = -1;
    }
  }
  return {};
}

/// A moved partition keeps its offsets. Otherwise deleted records would reappear.
void Checkpointer::adopt(const TopicPartition& partition, const CheckpointedOffsets& offsets) {
  for (LogDirectory& directory : directories_.all()) {
    if (const auto found = directory.partitions.find(partition); found != directory.partitions.end()) {
      found->second = offsets;
      return;
    }
  }
}

void Checkpointer::noteLostPartitions() {
  for (const auto& [partition, orphan] : std::exchange(orphans_, {}))
    directories_.lost().try_emplace(partition, orphan.directory->id);
}

Status Checkpointer::read(LogDirectory& directory, std::set<TopicPartition>& listed) {
  const auto readFile = [&](const char* file, auto field) -> Status {
    KLAMM_TRY_ASSIGN(const auto rows, readOffsetCheckpoint(disk_, directory.path + file));
    for (const auto& [name, offset] : rows) {
      const auto partition = partitionOfDirectory(name);
      if (!partition) continue;
      if (partition->topic == kMetadataLogTopic && &directory == &directories_.metadata())
        metadataOffsets_.*field = offset;
      if (const auto found = directory.partitions.find(*partition); found != directory.partitions.end()) {
        found->second.*field = offset;
        listed.insert(*partition);
        continue;
      }
      directory.cleanEpoch = -1;  // the partition directory was removed externally
      if (partition->topic == kMetadataLogTopic) continue;
      noteRemoved(directory, *partition);
      if (!directory.cleanShutdown) continue;
      Orphan& orphan = orphans_.try_emplace(*partition, Orphan{&directory}).first->second;
      orphan.offsets.*field = offset;
    }
    return {};
  };
  KLAMM_TRY(readFile(kRecoveryPoints, &CheckpointedOffsets::recoveryPoint));
  KLAMM_TRY(readFile(kStartOffsets, &CheckpointedOffsets::logStart));
  KLAMM_TRY(readFile(kHighWatermarks, &CheckpointedOffsets::highWatermark));
  KLAMM_TRY(readCleanerOffsets(directory));
  return readHistories(directory);
}

Status Checkpointer::readHistories(LogDirectory& directory) {
  KLAMM_TRY_ASSIGN(auto replaced, readOffsetCheckpoint(disk_, directory.path + kReplacedOffsets));
  KLAMM_TRY_ASSIGN(const auto gone, readOffsetCheckpoint(disk_, directory.path + kDeletionOffsets));
  directory.hasCleanerCheckpoint |= !gone.empty();
  for (auto& [partition, offsets] : directory.partitions) {
    if (!offsets.highWatermark) continue;
    const std::string name = partition.toString();
    const std::int64_t end = std::max(replaced[name], offsets.cleanedUpTo);
    // Any gap may hide a deletion if Apache Kafka has cleaned the log since, or if a file is damaged.
    const std::int64_t saved = gone.contains(name) ? gone.at(name) : end;
    offsets.history = CompactionHistory{.replacedBelow = end,
                                        .deletionsGoneBelow = end == replaced[name] ? saved : std::max(saved, end)};
  }
  return {};
}

/// Apache Kafka can leave entries of removed partitions in this file, so they are no evidence of a lost directory.
Status Checkpointer::readCleanerOffsets(LogDirectory& directory) {
  KLAMM_TRY_ASSIGN(directory.hasCleanerCheckpoint, disk_.exists(directory.path + kCleanerOffsets));
  KLAMM_TRY_ASSIGN(const auto rows, readOffsetCheckpoint(disk_, directory.path + kCleanerOffsets));
  for (const auto& [name, offset] : rows) {
    const auto partition = partitionOfDirectory(name);
    if (!partition) continue;
    if (const auto found = directory.partitions.find(*partition); found != directory.partitions.end())
      found->second.cleanedUpTo = offset;
    else
      noteRemoved(directory, *partition);
  }
  return {};
}

void Checkpointer::noteRemoved(const LogDirectory& directory, const TopicPartition& partition) {
  ++removals_;
  files_[&directory].stale[partition] = removals_;
}

bool Checkpointer::isStale(const TopicPartition& partition) const {
  return std::ranges::any_of(files_, [&](const auto& item) { return item.second.stale.contains(partition); });
}

bool Checkpointer::hasStaleEntries(const LogDirectory& directory) const {
  const auto found = files_.find(&directory);
  return found != files_.end() && !found->second.stale.empty();
}

Checkpointer::Contents Checkpointer::collect(LogDirectory& directory) {
  Files& files = files_[&directory];
  ++files.collected;
  Contents all{.without = files.stale, .number = files.collected};
  if (directory.online) collectOffsets(directory, all);
  std::erase_if(all.files, [&](const auto& item) {  // an idle broker writes nothing
    const auto saved = files.saved.find(item.first);
    return saved != files.saved.end() && saved->second == item.second;
  });
  for (const auto& [path, rows] : all.files) files.saved.erase(path);  // unknown until the write completes
  return all;
}

void Checkpointer::collectOffsets(LogDirectory& directory, Contents& all) {
  OffsetCheckpoint recoveryPoints, startOffsets, highWatermarks, cleanerOffsets, deletionOffsets, replacedOffsets;
  if (&directory == &directories_.metadata()) {
    // Records past the high watermark may be truncated and replaced by unsynced ones. The high watermark is unknown
    // until there is a leader, but the previous point was committed too. Without it, a lost log would go unnoticed.
    std::int64_t& point = metadataOffsets_.recoveryPoint;
    if (metadataLog_ != nullptr)
      point = std::min(metadataLog_->recoveryPoint(), std::max(metadataLog_->highWatermark(), point));
    if (point > 0) recoveryPoints.add(kMetadataLogTopic, 0, point);
  }
  auto open = logs_.begin();  // both maps have the same order
  for (auto& [partition, offsets] : directory.partitions) {
    if (partition.topic == kMetadataLogTopic) continue;
    while (open != logs_.end() && open->first < partition) ++open;
    if (open != logs_.end() && open->first == partition) {
      PartitionLog* log = open->second.log.get();
      ++open;
      // Kafka writes the log start only if it is above the first segment's base. We always write it, because a power
      // loss may leave only some of the earlier segments.
      const std::int64_t start = log->logStartOffset();
      if (!log->isStartInDoubt())
        offsets = {.recoveryPoint = log->recoveryPoint(), .logStart = start > 0 ? std::optional(start) : std::nullopt};
      offsets.highWatermark = log->highWatermark();
      offsets.cleanedUpTo = log->cleanedUpTo();
      offsets.history = log->compactionHistory();
      if (start > 0 && log->hasSegmentsBelow(start)) all.starts[partition] = start;
    }
    recoveryPoints.add(partition.topic, partition.partition, offsets.recoveryPoint);
    if (offsets.logStart) startOffsets.add(partition.topic, partition.partition, *offsets.logStart);
    if (offsets.highWatermark) highWatermarks.add(partition.topic, partition.partition, *offsets.highWatermark);
    if (offsets.cleanedUpTo > 0) cleanerOffsets.add(partition.topic, partition.partition, offsets.cleanedUpTo);
    const CompactionHistory history = offsets.history.value_or(CompactionHistory());
    if (std::max({offsets.cleanedUpTo, history.replacedBelow, history.deletionsGoneBelow}) == 0) continue;
    deletionOffsets.add(partition.topic, partition.partition, history.deletionsGoneBelow);
    replacedOffsets.add(partition.topic, partition.partition, history.replacedBelow);
    directory.hasCleanerCheckpoint = true;
  }
  if (directory.hasCleanerCheckpoint) {
    all.files[directory.path + kCleanerOffsets] = std::move(cleanerOffsets);
    all.files[directory.path + kDeletionOffsets] = std::move(deletionOffsets);
    all.files[directory.path + kReplacedOffsets] = std::move(replacedOffsets);
  }
  all.files[directory.path + kRecoveryPoints] = std::move(recoveryPoints);
  all.files[directory.path + kStartOffsets] = std::move(startOffsets);
  all.files[directory.path + kHighWatermarks] = std::move(highWatermarks);
}

Status Checkpointer::saveNow() {
  Status first;
  for (LogDirectory& directory : directories_.all()) {
    const Contents contents = collect(directory);
    const Status saved = contents.write(disk_);
    if (saved) noteSaved(directory, contents);
    if (first) first = saved;
  }
  return first;
}

void Checkpointer::save(const Filter& isChosen, Done done) {
  struct Countdown {
    std::size_t left;
    Done done;
  };
  const auto countdown = std::make_shared<Countdown>(Countdown{directories_.all().size(), std::move(done)});
  const auto finishOne = [countdown] {
    --countdown->left;
    if (countdown->left == 0 && countdown->done) countdown->done();
  };
  for (LogDirectory& directory : directories_.all()) {
    if (isChosen(directory))
      saveDirectory(directory, finishOne);
    else
      finishOne();
  }
}

void Checkpointer::saveDirectory(LogDirectory& directory, Done done) {
  struct PendingSave {
    Contents contents;
    Done done;
  };
  const auto pending = std::make_shared<PendingSave>(PendingSave{collect(directory), std::move(done)});
  const auto finish = [this, &directory, pending](const Status& saved) {
    if (saved)
      noteSaved(directory, pending->contents);
    else
      log_.warn("{}", saved.error().context());
    directory.checkpointFailure = saved ? Error() : saved.error();
    dropHiddenSegments(pending->contents);
    pending->done();
  };
  if (pending->contents.files.empty()) {
    finish(Status());
    return;
  }
  directory.worker->run([pending, disk = &disk_] { return pending->contents.write(*disk); }, lifetime_.guard(finish));
}

void Checkpointer::saveSoon(LogDirectory& directory, Done done) {
  Files& files = files_[&directory];
  if (!files.waiting) files.waiting.emplace();
  if (done) files.waiting->push_back(std::move(done));
  if (!files.isSharedSaveRunning) startSharedSave(directory);
}

void Checkpointer::startSharedSave(LogDirectory& directory) {
  Files& files = files_[&directory];
  files.isSharedSaveRunning = files.waiting.has_value();
  if (!files.isSharedSaveRunning) return;
  saveDirectory(directory, [this, &directory, waiting = *std::exchange(files.waiting, std::nullopt)]() mutable {
    for (Done& done : waiting) done();
    startSharedSave(directory);
  });
}

std::int64_t Checkpointer::savedStart(const LogDirectory& directory, const TopicPartition& partition) const {
  const auto found = files_.find(&directory);
  return found == files_.end() ? 0 : found->second.savedStarts.offsetOf(partition.topic, partition.partition);
}

void Checkpointer::noteSaved(const LogDirectory& directory, const Contents& contents) {
  Files& files = files_[&directory];
  if (const auto starts = contents.files.find(directory.path + kStartOffsets); starts != contents.files.end())
    files.savedStarts = starts->second;
  if (contents.number == files.collected)
    for (const auto& [path, rows] : contents.files) files.saved[path] = rows;
  for (const auto& [partition, removal] : contents.without) {
    const auto found = files.stale.find(partition);
    if (found == files.stale.end()) continue;
    KLAMM_CHECK(found->second >= removal);  // only a later removal may keep the entry stale
    if (found->second == removal) files.stale.erase(found);
  }
}

/// Runs even if the disk was too full to save the checkpoints, because nothing else would free space.
void Checkpointer::dropHiddenSegments(const Contents& contents) {
  for (const auto& [partition, start] : contents.starts) {
    PartitionLog* log = findLog(logs_, partition);
    if (log == nullptr || log->failure()) continue;
    const std::int64_t limit = std::min(start, log->logStartOffset());
    const bool areSaved = !logs_.at(partition).directory->checkpointFailure;
    // Once a segment is gone, only the snapshot that follows it knows its producers.
    const Status dropped = areSaved
                               ? log->dropSegmentsBelow(std::min(limit, log->producers().firstUnsyncedSnapshot() - 1))
                               : dropInOrder(disk_, *log, limit);
    if (!dropped) log_.warn("{}: {}", log->name(), dropped.error().context());
  }
}

}  // namespace klamm::broker::log
