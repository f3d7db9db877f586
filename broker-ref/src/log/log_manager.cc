#include "log/log_manager.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "log/log_loader.h"
#include "log/lost_records.h"

namespace klamm::broker::log {

namespace {

constexpr const char* kCleanShutdown = "/.kafka_cleanshutdown";
constexpr const char* kBoot = "/.klamm_boot";
constexpr const char* kRecoveryPoints = "/recovery-point-offset-checkpoint";
constexpr const char* kStartOffsets = "/log-start-offset-checkpoint";
constexpr const char* kHighWatermarks = "/replication-offset-checkpoint";
constexpr const char* kStray = "-stray";
constexpr const char* kMetadataTopic = "__cluster_metadata";
/// Logs per flush. Preparing more jobs at once would stall the loop.
constexpr std::size_t kLogsPerFlush = 500;

}  // namespace

/// Checkpoint contents waiting to be written.
struct LogManager::Checkpoints {
  std::map<std::string, OffsetCheckpoint> files = {};    ///< by path; only those that differ from what is on the disk
  std::map<TopicPartition, std::uint64_t> without = {};  ///< removed partitions that these checkpoints omit
  std::map<TopicPartition, std::int64_t> starts = {};    ///< log starts; once saved, earlier segments can be dropped
  std::uint64_t number = 0;                              ///< sequence number; a later set may already be queued

  [[nodiscard]] Status save(Disk& disk) const {
    for (const auto& [path, rows] : files) KLAMM_TRY(disk.replace(path, asBytes(std::string_view(rows.text()))));
    return {};
  }
};

LogManager::LogManager(const Options& options) : options_(options) {}

LogManager::~LogManager() = default;

// --- start -----------------------------------------------------------------------------------------------------------

Result<std::unique_ptr<LogManager>> LogManager::open(const Options& options) {
  std::unique_ptr<LogManager> manager(new LogManager(options));
  for (const std::string& path : options.directories) KLAMM_TRY(manager->openDirectory(path, true));
  if (options.metadataDirectory.empty()) return manager;
  auto& directories = manager->directories_;
  const auto found = std::find_if(directories.begin(), directories.end(), [&](const LogDirectory& directory) {
    return directory.path == options.metadataDirectory;
  });
  manager->metadataDirectory_ = static_cast<std::size_t>(found - directories.begin());
  if (found == directories.end()) KLAMM_TRY(manager->openDirectory(options.metadataDirectory, false));
  return manager;
}

Status LogManager::openDirectory(const std::string& path, bool holdsPartitions) {
  Disk& disk = *options_.disk;
  KLAMM_TRY(disk.createDirectory(path));
  LogDirectory directory{.path = path, .holdsPartitions = holdsPartitions};
  KLAMM_TRY_ASSIGN(directory.lock, disk.lock(path + "/.lock"));
  KLAMM_TRY_ASSIGN(directory.cleanShutdown, disk.exists(path + kCleanShutdown));
  if (directory.cleanShutdown) {
    KLAMM_TRY_ASSIGN(const std::string mark, disk.readText(path + kCleanShutdown));
    directory.cleanEpoch = cleanMarkEpoch(mark);
  }
  KLAMM_TRY_ASSIGN(const bool hasBoot, disk.exists(path + kBoot));
  if (hasBoot && !options_.bootId.empty()) {
    KLAMM_TRY_ASSIGN(const std::string boot, disk.readText(path + kBoot));
    directory.powerLost = boot != options_.bootId;
  }
  KLAMM_TRY_ASSIGN(const auto entries, disk.list(path));
  for (const DirectoryEntry& entry : entries) {
    if (!entry.isDirectory) continue;
    if (isDeleted(entry.name)) leftovers_.push_back(path + "/" + entry.name);
    const auto partition = partitionOfDirectory(entry.name);
    if (!partition) continue;
    for (const LogDirectory& other : directories_) {
      if (options_.acceptsDoubles || !other.partitions.contains(*partition)) continue;
      KLAMM_TRY_ASSIGN(const bool mayBeSame, mayBeSameTopic(other.path + "/" + entry.name, path + "/" + entry.name));
      if (mayBeSame)
        return fail(ErrorCode::InvalidConfig,
                    fmt::format("{} is in both {} and {}: move one of them away", entry.name, other.path, path));
    }
    directory.partitions.emplace(*partition, CheckpointedOffsets());
  }
  KLAMM_TRY(readCheckpoints(directory));
  if (!directory.cleanShutdown && !directory.partitions.empty())
    options_.log.info("{}: was not stopped cleanly; checking the end of each log", path);
  directories_.push_back(std::move(directory));
  return {};
}

/// Returns true if both directories have the same topic id. They differ if a topic was deleted while its directory was
/// missing. A directory without an id was never fully created, so openLog() prefers the other.
Result<bool> LogManager::mayBeSameTopic(const std::string& one, const std::string& other) const {
  KLAMM_TRY_ASSIGN(const auto first, storedTopicId(*options_.disk, one));
  KLAMM_TRY_ASSIGN(const auto second, storedTopicId(*options_.disk, other));
  return first && first == second;
}

Status LogManager::readCheckpoints(LogDirectory& directory) {
  const auto read = [&](const char* file, auto set) {
    const std::string path = directory.path + file;
    for (const auto& [name, offset] : readOffsetCheckpoint(*options_.disk, path)) {
      const auto partition = partitionOfDirectory(name);
      if (!partition) continue;
      const auto found = directory.partitions.find(*partition);
      if (found == directory.partitions.end()) directory.cleanEpoch = -1;  // the directory was removed externally
      if (found != directory.partitions.end())
        set(found->second, offset);
      else if (partition->topic != kMetadataTopic)
        stale_[*partition] = ++removals_;
    }
  };
  read(kRecoveryPoints, [](CheckpointedOffsets& saved, std::int64_t offset) { saved.recoveryPoint = offset; });
  read(kStartOffsets, [](CheckpointedOffsets& saved, std::int64_t offset) { saved.logStart = offset; });
  read(kHighWatermarks, [](CheckpointedOffsets& saved, std::int64_t offset) { saved.highWatermark = offset; });
  return {};
}

Status LogManager::beginUse() {
  Disk& disk = *options_.disk;
  for (const LogDirectory& directory : directories_) {
    if (directory.cleanShutdown) {
      // Sync the removal. If a power loss restored the marker, the next start would skip recovery.
      KLAMM_TRY(disk.remove(directory.path + kCleanShutdown));
      KLAMM_TRY(disk.sync({&directory.path, 1}));
    }
  }
  if (const Status saved = stale_.empty() ? Status() : saveCheckpointsNow(); !saved)
    options_.log.warn("{}", saved.error().context());
  return {};
}

void LogManager::noteRecovery() {
  for (std::size_t i = 0; i < directories_.size(); ++i) {
    const LogDirectory& directory = directories_[i];
    if (!directory.powerLost || unclean_.contains(i) || !hasOpenedAll(directory)) continue;
    // No sync is needed: if this file is lost, the next start correctly assumes a power loss.
    if (const Status written = options_.disk->write(directory.path + kBoot, asBytes(options_.bootId)); !written)
      options_.log.warn("{}", written.error().context());
  }
}

bool LogManager::hasOpenedAll(const LogDirectory& directory) const {
  return std::all_of(directory.partitions.begin(), directory.partitions.end(), [&](const auto& entry) {
    return entry.first.topic == kMetadataTopic || logs_.contains(entry.first);  // the quorum opens the metadata log
  });
}

void LogManager::setDirectoryId(const std::string& path, const Uuid& id) {
  for (LogDirectory& directory : directories_)
    if (directory.path == path) directory.id = id;
}

// --- partitions ------------------------------------------------------------------------------------------------------

std::size_t LogManager::holderOf(const TopicPartition& partition, const Uuid& topicId, const Uuid& assigned) const {
  std::vector<std::size_t> holders;
  for (std::size_t i = 0; i < directories_.size(); ++i)
    if (directories_[i].partitions.contains(partition))
      holders.insert(directories_[i].id == assigned ? holders.begin() : holders.end(), i);
  if (holders.size() == 1 && directories_[holders[0]].id == assigned) return holders[0];
  std::size_t best = directories_.size();
  for (const std::size_t i : holders) {
    const auto stored = storedTopicId(*options_.disk, directories_[i].path + "/" + partition.toString());
    if (stored && *stored == topicId) return i;
    if (stored && belongsToOtherTopic(*stored, topicId)) continue;
    if (directories_[i].id == assigned || (assigned.isZero() && best == directories_.size())) best = i;
  }
  return best;
}

Result<std::size_t> LogManager::chooseDirectory(const TopicPartition& partition, const Uuid& topicId,
                                                const Uuid& assigned) const {
  const std::size_t holder = holderOf(partition, topicId, assigned);
  if (holder != directories_.size()) {
    if (directories_[holder].online) return holder;
    return fail(ErrorCode::KafkaStorageError,
                fmt::format("its log directory {} is offline", directories_[holder].path));
  }
  std::size_t best = directories_.size();
  for (std::size_t i = 0; i < directories_.size(); ++i) {
    const LogDirectory& directory = directories_[i];
    if (!directory.online || !directory.holdsPartitions) continue;
    if (!assigned.isZero() && directory.id == assigned) return i;
    if (best == directories_.size() || directory.partitions.size() < directories_[best].partitions.size()) best = i;
  }
  if (best == directories_.size()) return fail(ErrorCode::KafkaStorageError, "no log directory is online");
  return best;
}

Result<PartitionLog*> LogManager::openLog(const TopicPartition& partition, const Uuid& topicId, const LogConfig& config,
                                          const Uuid& assigned) {
  if (PartitionLog* open = find(partition)) {
    if (open->failure()) return fail(open->failure());
    open->setConfig(config);
    return open;
  }
  KLAMM_TRY_ASSIGN(const std::size_t index, chooseDirectory(partition, topicId, assigned));
  LogDirectory& directory = directories_[index];
  const auto known = directory.partitions.find(partition);
  const bool isNew = known == directory.partitions.end();
  if (isNew && hasStaleCheckpoint(partition))
    return fail(ErrorCode::KafkaStorageError,
                "the checkpoints of a deleted topic of this name could not be removed yet");
  static const CheckpointedOffsets kNone;
  const CheckpointedOffsets offsets = isNew ? kNone : known->second;
  PartitionLog::OpenOptions options{.disk = options_.disk,
                                    .directory = directory.path + "/" + partition.toString(),
                                    .name = partition.toString(),
                                    .topicId = topicId,
                                    .config = config,
                                    .logStartOffset = offsets.logStart.value_or(0),
                                    .recoveryPoint = offsets.recoveryPoint,
                                    .cleanShutdown = directory.cleanShutdown && !isNew,
                                    .powerLost = directory.powerLost,
                                    .nowMillis = options_.clock->wallMillis(),
                                    .log = options_.log};
  auto log = PartitionLog::open(options);
  if (log ? hasLostRecords(**log, offsets) : log.error().code() != ErrorCode::InconsistentTopicId)
    directory.cleanEpoch = -1;
  if (!log) {
    unclean_.insert(index);
    // Remember any directory that was created, so that deleting the topic finds it. If in doubt, assume that it exists:
    // a second directory in another directory would make every later start fail.
    const auto made = options_.disk->exists(options.directory);
    if (!made || *made) directory.partitions.try_emplace(partition);
    return fail(log.error());
  }
  if (!isNew) (void)(*log)->setHighWatermark(offsets.highWatermark.value_or((*log)->logStartOffset()));
  directory.partitions.try_emplace(partition);
  PartitionLog* opened = log->get();
  opened->setStartInDoubt(hasLostStart(*opened, offsets));
  logs_.emplace(partition, OpenLog{*std::move(log), index});
  return opened;
}

PartitionLog* LogManager::find(const TopicPartition& partition) noexcept {
  const auto found = logs_.find(partition);
  return found == logs_.end() ? nullptr : found->second.log.get();
}

const LogDirectory* LogManager::directoryOf(const TopicPartition& partition) const noexcept {
  const auto found = logs_.find(partition);
  return found == logs_.end() ? nullptr : &directories_[found->second.directory];
}

CheckpointedOffsets LogManager::metadataOffsets() const {
  const auto& partitions = metadataDirectory().partitions;
  const auto found = partitions.find({kMetadataTopic, 0});
  return found == partitions.end() ? CheckpointedOffsets() : found->second;
}

std::vector<PartitionLog*> LogManager::logs() {
  std::vector<PartitionLog*> all;
  all.reserve(logs_.size());
  for (auto& [partition, open] : logs_) all.push_back(open.log.get());
  return all;
}

std::vector<TopicPartition> LogManager::partitionsOnDisk() const {
  std::vector<TopicPartition> all;
  for (const LogDirectory& directory : directories_)
    for (const auto& [partition, offsets] : directory.partitions) all.push_back(partition);
  return all;
}

std::optional<Uuid> LogManager::findDirectory(const TopicPartition& partition, const Uuid& topicId,
                                              const Uuid& assigned) const {
  const std::size_t holder = holderOf(partition, topicId, assigned);
  return holder == directories_.size() ? std::nullopt : std::optional(directories_[holder].id);
}

std::vector<Uuid> LogManager::offlineDirectories() const {
  std::vector<Uuid> all;
  for (const LogDirectory& directory : directories_)
    if (!directory.online) all.push_back(directory.id);
  return all;
}

// --- removal ---------------------------------------------------------------------------------------------------------

std::size_t LogManager::unusedDirectory(const TopicPartition& partition) const {
  const auto open = logs_.find(partition);
  std::size_t i = 0;
  while (i < directories_.size() &&
         (!directories_[i].partitions.contains(partition) || (open != logs_.end() && open->second.directory == i)))
    ++i;
  return i;
}

std::vector<TopicPartition> LogManager::doubles() const {
  std::vector<TopicPartition> all;
  if (directories_.size() == 1) return all;
  for (const auto& [partition, open] : logs_)
    if (unusedDirectory(partition) != directories_.size()) all.push_back(partition);
  return all;
}

Result<std::optional<std::string>> LogManager::moveAway(LogDirectory& directory, const TopicPartition& partition,
                                                        const char* suffix) {
  if (!directory.online) {  // leave it for the next start
    directory.partitions.erase(partition);
    return std::optional<std::string>();
  }
  const Uuid unique = Uuid::random(*options_.random);
  const std::string ending = fmt::format(".{:016x}{:016x}{}", unique.high, unique.low, suffix);
  constexpr std::size_t kMaxNameLength = 255;
  const std::string name = partition.toString();
  const std::string target = directory.path + "/" + name.substr(0, kMaxNameLength - ending.size()) + ending;
  // Its checkpoint entries must not apply to a later partition with this name.
  stale_[partition] = ++removals_;
  KLAMM_TRY(options_.disk->rename(directory.path + "/" + name, target));
  if (std::string_view(suffix) == kStray) {
    // Keep the partition here until the rename is durable. Otherwise a directory failure plus a power loss could
    // restore the directory alongside its successor in another directory. For deleted directories, the worker does the
    // sync.
    directory.partitions[partition] = {};
    KLAMM_TRY(options_.disk->sync({&directory.path, 1}));
  }
  directory.partitions.erase(partition);
  return std::optional(target);
}

Status LogManager::removeDirectory(std::size_t directory, const TopicPartition& partition, Executor& worker) {
  if (directory == directories_.size()) return {};
  KLAMM_TRY_ASSIGN(const auto renamed, moveAway(directories_[directory], partition, "-delete"));
  if (renamed) leftovers_.push_back(*renamed);
  removeLeftovers(worker);
  return {};
}

Status LogManager::remove(const TopicPartition& partition, Executor& worker) {
  const auto found = logs_.find(partition);
  if (found == logs_.end()) return removeDirectory(unusedDirectory(partition), partition, worker);
  const std::size_t directory = found->second.directory;
  deletedTopics_.insert(found->second.log->topicId());
  found->second.log->takeOffline(Error(ErrorCode::KafkaStorageError, "the topic was deleted"));
  found->second.log->abandonDirectory();
  logs_.erase(found);
  return removeDirectory(directory, partition, worker);
}

Status LogManager::discard(const TopicPartition& partition, Executor& worker) {
  const std::size_t index = unusedDirectory(partition);
  if (index == directories_.size()) return {};
  LogDirectory& directory = directories_[index];
  KLAMM_TRY_ASSIGN(const auto topic, storedTopicId(*options_.disk, directory.path + "/" + partition.toString()));
  if (topic && deletedTopics_.contains(*topic)) return removeDirectory(index, partition, worker);
  KLAMM_TRY_ASSIGN(const auto renamed, moveAway(directory, partition, kStray));
  if (renamed)
    options_.log.warn("{} is not assigned to this broker: its directory is kept as {}", partition.toString(), *renamed);
  return {};
}

void LogManager::removeLeftovers(Executor& worker) {
  for (const LogDirectory& directory : directories_)
    if (!directory.online)
      std::erase_if(leftovers_, [&](const std::string& path) { return path.starts_with(directory.path + "/"); });
  if (leftovers_.empty() || std::exchange(removing_, true)) return;
  const auto paths = std::make_shared<const std::vector<std::string>>(std::exchange(leftovers_, {}));
  worker.run(
      [disk = options_.disk, paths]() -> Status {
        // Sync the renames first, so that a power loss cannot restore a half-deleted directory under its old name.
        std::set<std::string> above;
        for (const std::string& path : *paths) above.insert(path.substr(0, path.rfind('/')));
        KLAMM_TRY(disk->sync(std::vector<std::string>(above.begin(), above.end())));
        Status first;
        for (const std::string& path : *paths)
          if (const Status removed = disk->removeAll(path); !removed && first) first = removed;
        return first;
      },
      [this, &worker, paths](const Status& removed) {
        removing_ = false;
        if (removed) return removeLeftovers(worker);  // remove any that were added in the meantime
        options_.log.warn("{}", removed.error().context());
        leftovers_.insert(leftovers_.end(), paths->begin(), paths->end());  // retry at the next housekeeping
      });
}

// --- maintenance -----------------------------------------------------------------------------------------------------

LogManager::Checkpoints LogManager::currentCheckpoints() {
  Checkpoints all{.without = stale_, .number = ++checkpoints_};
  for (LogDirectory& directory : directories_) {
    if (!directory.online) continue;
    OffsetCheckpoint recoveryPoints, startOffsets, highWatermarks;
    // Records past the high watermark may be truncated and replaced by unsynced ones.
    const std::int64_t metadataPoint = metadataLog_ != nullptr
                                           ? std::min(metadataLog_->recoveryPoint(), metadataLog_->highWatermark())
                                           : metadataOffsets().recoveryPoint;
    if (&directory == &metadataDirectory() && metadataPoint > 0) recoveryPoints.add(kMetadataTopic, 0, metadataPoint);
    auto open = logs_.begin();  // both maps have the same order
    for (auto& [partition, offsets] : directory.partitions) {
      if (partition.topic == kMetadataTopic) continue;
      while (open != logs_.end() && open->first < partition) ++open;
      if (open != logs_.end() && open->first == partition) {
        const PartitionLog* log = open++->second.log.get();
        // Kafka writes the log start only if it is above the first segment's base. We always write it, because a power
        // loss may leave only some of the earlier segments.
        const std::int64_t start = log->logStartOffset();
        if (!log->isStartInDoubt())
          offsets = {.recoveryPoint = log->recoveryPoint(),
                     .logStart = start > 0 ? std::optional(start) : std::nullopt};
        offsets.highWatermark = log->highWatermark();
        if (start > 0 && log->hasSegmentsBelow(start)) all.starts[partition] = start;
      }
      recoveryPoints.add(partition.topic, partition.partition, offsets.recoveryPoint);
      if (offsets.logStart) startOffsets.add(partition.topic, partition.partition, *offsets.logStart);
      if (offsets.highWatermark) highWatermarks.add(partition.topic, partition.partition, *offsets.highWatermark);
    }
    all.files[directory.path + kRecoveryPoints] = std::move(recoveryPoints);
    if (!directory.holdsPartitions) continue;
    all.files[directory.path + kStartOffsets] = std::move(startOffsets);
    all.files[directory.path + kHighWatermarks] = std::move(highWatermarks);
  }
  std::erase_if(all.files, [this](const auto& item) {  // an idle broker writes nothing
    const auto saved = saved_.find(item.first);
    return saved != saved_.end() && saved->second == item.second;
  });
  return all;
}

/// Removes the segments below each log start offset. Runs even if the disk was too full to save the checkpoints,
/// because nothing else would free space.
void LogManager::dropHidden(const Checkpoints& checkpoints) {
  for (const auto& [partition, start] : checkpoints.starts) {
    PartitionLog* log = find(partition);
    if (log == nullptr || log->failure()) continue;
    if (const Status dropped = log->dropSegmentsBelow(std::min(start, log->logStartOffset())); !dropped)
      options_.log.warn("{}: {}", log->name(), dropped.error().context());
  }
}

void LogManager::noteSaved(const Checkpoints& checkpoints) {
  if (checkpoints.number == checkpoints_)
    for (const auto& [path, rows] : checkpoints.files) saved_[path] = rows;
  for (const auto& removed : checkpoints.without)
    if (const auto found = stale_.find(removed.first); found != stale_.end() && *found == removed) stale_.erase(found);
}

Status LogManager::saveCheckpointsNow() {
  const Checkpoints checkpoints = currentCheckpoints();
  KLAMM_TRY(checkpoints.save(*options_.disk));
  noteSaved(checkpoints);
  return {};
}

void LogManager::saveCheckpoints(Executor& worker, InlineFunction<void(), 64> done) {
  struct Saving {
    Checkpoints checkpoints;
    InlineFunction<void(), 64> done;
  };
  const auto saving = std::make_shared<Saving>(Saving{currentCheckpoints(), std::move(done)});
  if (saving->checkpoints.files.empty()) {
    noteSaved(saving->checkpoints);
    dropHidden(saving->checkpoints);
    if (saving->done) saving->done();
    return;
  }
  for (const auto& [path, rows] : saving->checkpoints.files) saved_.erase(path);  // unknown until the write completes
  worker.run([saving, disk = options_.disk] { return saving->checkpoints.save(*disk); },
             [this, saving](const Status& saved) {
               if (saved)
                 noteSaved(saving->checkpoints);
               else
                 options_.log.warn("{}", saved.error().context());
               dropHidden(saving->checkpoints);
               if (saving->done) saving->done();
             });
}

void LogManager::housekeep(Executor& worker) {
  removeLeftovers(worker);
  if (!flushing_ && !logs_.empty()) flushFrom(logs_.begin()->first, worker);
  saveCheckpoints(worker, {});
}

void LogManager::flushFrom(const TopicPartition& first, Executor& worker) {
  struct Flush {
    std::vector<TopicPartition> partitions;
    std::vector<FlushJob> jobs;
    std::optional<TopicPartition> next;
  };
  const auto flush = std::make_shared<Flush>();
  // Use the monotonic clock. The wall clock can jump by years on a machine without a clock battery.
  const std::int64_t now = std::chrono::duration_cast<Millis>(options_.clock->now().time_since_epoch()).count();
  std::size_t visited = 0;
  for (auto place = logs_.lower_bound(first); place != logs_.end(); ++place) {
    if (++visited > kLogsPerFlush) {
      flush->next = place->first;
      break;
    }
    place->second.log->expireProducers(now);
    for (std::string& file : place->second.log->takeDeletedFiles())
      worker.run([disk = options_.disk, file = std::move(file)] { return disk->remove(file); }, [](const Status&) {});
    auto job = place->second.log->prepareFlush(FlushScope::RolledSegments);
    if (!job) continue;
    flush->partitions.push_back(place->first);
    flush->jobs.push_back(*std::move(job));
  }
  if (flush->jobs.empty() && !flush->next) return;
  flushing_ = true;
  worker.run([flush] { return FlushJob::runAll(flush->jobs); },
             [this, flush, &worker](const Status& synced) {
               flushing_ = false;
               if (!synced) options_.log.warn("{}", synced.error().context());
               for (std::size_t i = 0; synced && i < flush->jobs.size(); ++i)
                 if (PartitionLog* log = find(flush->partitions[i])) log->flushed(flush->jobs[i]);
               if (flush->next) flushFrom(*flush->next, worker);
             });
}

std::vector<TopicPartition> LogManager::takeOffline(const std::string& path, const Error& why) {
  std::vector<TopicPartition> gone;
  for (std::size_t i = 0; i < directories_.size(); ++i) {
    LogDirectory& directory = directories_[i];
    if (!directory.online || !(path + "/").starts_with(directory.path + "/")) continue;
    directory.online = false;
    options_.log.error("{} is offline: {}", directory.path, why.context());
    if (i == metadataDirectory_ && metadataLog_ != nullptr) metadataLog_->takeOffline(why);
    for (auto& [partition, open] : logs_) {
      if (open.directory != i) continue;
      open.log->takeOffline(why);
      gone.push_back(partition);
    }
  }
  return gone;
}

bool LogManager::canServe() const noexcept {
  return metadataDirectory().online && std::any_of(directories_.begin(), directories_.end(), [](const auto& directory) {
           return directory.online && directory.holdsPartitions;
         });
}

// --- stop ------------------------------------------------------------------------------------------------------------

Status LogManager::closeLogs(std::size_t directory) {
  std::vector<PartitionLog*> closing;
  std::vector<FlushJob> jobs;
  Status first;
  for (auto& [partition, open] : logs_) {
    if (open.directory != directory) continue;
    auto job = open.log->prepareClose();
    if (!job) {
      options_.log.error("{}: cannot be closed: {}", open.log->name(), job.error().context());
      if (first) first = fail(job.error());
    } else if (*job) {
      closing.push_back(open.log.get());
      jobs.push_back(**std::move(job));
    }
  }
  KLAMM_TRY(FlushJob::runAll(jobs));
  for (std::size_t i = 0; i < jobs.size(); ++i) closing[i]->flushed(jobs[i]);
  for (auto& [partition, open] : logs_)
    if (open.directory == directory) open.log->closeFiles();
  return first;
}

Status LogManager::markClean(std::size_t index) {
  const LogDirectory& directory = directories_[index];
  if (unclean_.contains(index)) return {};
  // Unopened logs were not recovered, so the directory stays unclean if the previous shutdown was.
  if (!directory.cleanShutdown && !hasOpenedAll(directory)) return {};
  const std::string mark = cleanMark(std::max(brokerEpoch_, cleanBrokerEpoch()));
  return options_.disk->replace(directory.path + kCleanShutdown, asBytes(mark));
}

std::int64_t LogManager::cleanBrokerEpoch() const {
  const auto agrees = [this](const auto& one) { return one.cleanEpoch == directories_.front().cleanEpoch; };
  return std::all_of(directories_.begin(), directories_.end(), agrees) ? directories_.front().cleanEpoch : -1;
}

Status LogManager::close() {
  if (std::exchange(closed_, true)) return {};
  Status first;
  const auto note = [&first](const Status& status) {
    if (!status && first) first = status;
    return status.has_value();
  };
  for (std::size_t i = 0; i < directories_.size(); ++i)
    if (directories_[i].online && !note(closeLogs(i))) unclean_.insert(i);
  if (note(saveCheckpointsNow())) {
    for (std::size_t i = 0; i < directories_.size(); ++i)
      if (directories_[i].online) note(markClean(i));
  }
  for (LogDirectory& directory : directories_) directory.lock.reset();
  return first;
}

}  // namespace klamm::broker::log
