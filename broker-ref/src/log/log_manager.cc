#include "log/log_manager.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "log/lost_records.h"

namespace klamm::broker::log {
namespace {

/// Holds the id of the log directory to which the replica was last assigned.
constexpr const char* kAssignment = "/.klamm_assigned";

[[nodiscard]] std::string readAssignment(Disk& disk, const std::string& path) {
  return disk.exists(path + kAssignment).value_or(false) ? disk.readText(path + kAssignment).value_or("") : "";
}

}  // namespace

// --- start -----------------------------------------------------------------------------------------------------------

Result<std::unique_ptr<LogManager>> LogManager::open(const Options& options) {
  const DirectorySet::Options directoryOptions{.disk = options.disk,
                                               .log = options.log,
                                               .bootId = options.bootId,
                                               .acceptsDuplicates = options.acceptsDuplicates};
  KLAMM_TRY_ASSIGN(DirectorySet directories,
                   DirectorySet::open(directoryOptions, options.directories, options.metadataDirectory));
  for (std::size_t i = 0; i < directories.all().size(); ++i) directories.all()[i].worker = &options.workerAt(i);
  std::unique_ptr<LogManager> manager(new LogManager(options, std::move(directories)));
  KLAMM_TRY(manager->checkpointer_.load());
  return manager;
}

LogManager::LogManager(const Options& options, DirectorySet directories)
    : options_(options),
      directories_(std::move(directories)),
      checkpointer_(*options.disk, directories_, logs_, options.log),
      remover_(*options.disk, checkpointer_, options.random, options.log),
      flusher_(*options.disk, logs_, options.clock, options.log) {}

LogManager::~LogManager() = default;

Status LogManager::beginUse() {
  checkpointer_.noteLostPartitions();
  KLAMM_TRY(directories_.markInUse());
  const bool isStale =
      std::ranges::any_of(directories(), std::bind_front(&Checkpointer::hasStaleEntries, &checkpointer_));
  if (const Status saved = isStale ? checkpointer_.saveNow() : Status(); !saved)
    options_.log.warn("{}", saved.error().context());
  return {};
}

void LogManager::noteRecovery() {
  for (const LogDirectory& directory : directories())
    if (directory.powerLost && !directory.needsRecovery && hasOpenedAll(directory))
      directories_.markRecovered(directory);
}

bool LogManager::hasOpenedAll(const LogDirectory& directory) const {
  return std::all_of(directory.partitions.begin(), directory.partitions.end(), [&](const auto& entry) {
    return entry.first.topic == kMetadataLogTopic || logs_.contains(entry.first);
  });
}

void LogManager::setDirectoryId(const std::string& path, const Uuid& id) {
  for (LogDirectory& directory : directories_.all())
    if (directory.path == path) directory.id = id;
}

// --- partitions ------------------------------------------------------------------------------------------------------

Result<PartitionLog*> LogManager::openLog(const TopicPartition& partition, const Uuid& topicId, const LogConfig& config,
                                          const Uuid& assigned) {
  if (PartitionLog* open = find(partition)) {
    if (open->failure()) return fail(open->failure());
    open->setConfig(config);
    return open;
  }
  KLAMM_TRY_ASSIGN(LogDirectory* const directory,
                   directories_.choose(partition, topicId, lastPlace(partition, assigned)));
  const auto known = directory->partitions.find(partition);
  const bool isNew = known == directory->partitions.end();
  if (isNew && hasStaleCheckpoint(partition))
    return fail(ErrorCode::KafkaStorageError,
                "the checkpoints of a deleted topic of this name could not be removed yet");
  static const CheckpointedOffsets kNone;
  const CheckpointedOffsets offsets = isNew ? kNone : known->second;
  PartitionLog::OpenOptions options{.disk = options_.disk,
                                    .directory = directory->pathOf(partition),
                                    .name = partition.toString(),
                                    .topicId = topicId,
                                    .config = config,
                                    .logStartOffset = offsets.logStart.value_or(0),
                                    .recoveryPoint = offsets.recoveryPoint,
                                    .cleanShutdown = directory->cleanShutdown && !isNew,
                                    .powerLost = directory->powerLost,
                                    .nowMillis = options_.clock->wallMillis(),
                                    .log = options_.log};
  auto log = PartitionLog::open(options);
  if (!log && log.error().code() == ErrorCode::InconsistentTopicId && !isNew) return fail(log.error());  // not damaged
  if (!log || hasLostRecords(**log, offsets)) directory->cleanEpoch = -1;
  if (!log) {
    directory->needsRecovery = true;
    // Remember any partition directory that was created, so that deleting the topic finds it. If in doubt, assume that
    // it exists: a second one in another log directory would make every later start fail.
    const auto made = options_.disk->exists(options.directory);
    if (!made || *made) directory->partitions.try_emplace(partition);
    return fail(log.error());
  }
  if (!isNew) (void)(*log)->setHighWatermark(offsets.highWatermark.value_or((*log)->logStartOffset()));
  directory->partitions.try_emplace(partition);
  PartitionLog* opened = log->get();
  if (offsets.cleanedUpTo <= opened->logEndOffset()) opened->setCleanedUpTo(offsets.cleanedUpTo);
  // A partition directory that was moved here has left its history in the other log directory.
  const CompactionHistory unknown{std::max(opened->cleanedUpTo(), opened->highWatermark()), opened->logEndOffset()};
  opened->compactionHistory() = offsets.history.value_or(config.compact ? unknown : CompactionHistory());
  opened->setStartInDoubt(hasLostStart(*opened, offsets));
  directories_.lost().erase(partition);
  const bool isOnlyLog = logs_.emplace(partition, OpenLog{*std::move(log), directory}).second;
  KLAMM_CHECK(isOnlyLog);
  return opened;
}

const LogDirectory* LogManager::directoryOf(const TopicPartition& partition) const noexcept {
  const auto found = logs_.find(partition);
  return found == logs_.end() ? nullptr : found->second.directory;
}

bool LogManager::checkpointsPassLogEnd(const TopicPartition& partition) const {
  const auto open = logs_.find(partition);
  if (open == logs_.end()) return false;
  const CheckpointedOffsets& saved = open->second.directory->partitions.at(partition);
  const std::int64_t end = open->second.log->logEndOffset();
  return saved.recoveryPoint > end || (saved.logStart && end == 0);
}

std::vector<TopicPartition> LogManager::partitionsOnDisk() const {
  std::vector<TopicPartition> all;
  for (const LogDirectory& directory : directories())
    for (const auto& [partition, offsets] : directory.partitions) all.push_back(partition);
  return all;
}

/// Kafka's reserved ids, such as that for a lost replica, name no particular directory.
Uuid LogManager::lastPlace(const TopicPartition& partition, const Uuid& assigned) const {
  const auto lost = directories_.lost().find(partition);
  return assigned.high == 0 && lost != directories_.lost().end() ? lost->second : assigned;
}

std::optional<Uuid> LogManager::findDirectory(const TopicPartition& partition, const Uuid& topicId,
                                              const Uuid& assigned) const {
  const LogDirectory* holder = directories_.holderOf(partition, topicId, lastPlace(partition, assigned));
  if (holder == nullptr || markOfAbandonedCopy(partition, topicId, assigned)) return std::nullopt;
  return holder->id;
}

std::optional<std::string> LogManager::markOfAbandonedCopy(const TopicPartition& partition, const Uuid& topicId,
                                                           const Uuid& assigned) const {
  const Uuid place = lastPlace(partition, assigned);
  const LogDirectory* holder = directories_.holderOf(partition, topicId, place);
  if (holder == nullptr || holder->id == place || place.high == 0) return std::nullopt;
  const std::string last = readAssignment(*options_.disk, holder->pathOf(partition));
  if (last.empty() || last == place.toString()) return std::nullopt;
  return holder->pathOf(partition) + kAssignment;
}

/// Only a replicated partition is ever copied again, so others need no file.
void LogManager::confirmDirectory(const TopicPartition& partition, bool isReplicated) {
  OpenLog& open = logs_.at(partition);
  if (open.isConfirmed) return;
  const std::string path = open.directory->pathOf(partition);
  const std::string last = readAssignment(*options_.disk, path);
  if (last.empty() && !isReplicated) return;
  const std::string id = open.directory->id.toString();
  if (last != id) {
    const Status written = options_.disk->write(path + kAssignment, asBytes(id));
    if (!written) return;
  }
  open.isConfirmed = true;
}

// --- removal ---------------------------------------------------------------------------------------------------------

LogDirectory* LogManager::holderOfUnused(const TopicPartition& partition) {
  const LogDirectory* used = directoryOf(partition);
  for (LogDirectory& directory : directories_.all())
    if (&directory != used && directory.partitions.contains(partition)) return &directory;
  return nullptr;
}

std::vector<TopicPartition> LogManager::duplicatePartitions() {
  std::vector<TopicPartition> all;
  if (directories().size() == 1) return all;
  for (const auto& [partition, open] : logs_)
    if (holderOfUnused(partition) != nullptr) all.push_back(partition);
  return all;
}

Status LogManager::remove(const TopicPartition& partition) {
  directories_.lost().erase(partition);
  const auto found = logs_.find(partition);
  LogDirectory* directory = found == logs_.end() ? holderOfUnused(partition) : found->second.directory;
  if (found == logs_.end()) return directory == nullptr ? Status() : remover_.remove(*directory, partition);
  KLAMM_CHECK(directory->partitions.contains(partition));  // otherwise the checkpoints have omitted an open log
  PartitionLog& log = *found->second.log;
  const Uuid topicId = log.topicId();
  log.takeOffline(Error(ErrorCode::KafkaStorageError, "the topic was deleted"));
  log.abandonDirectory();
  logs_.erase(found);
  Status removed = remover_.remove(*directory, partition);
  // Remember the topic only for a directory that is left, or the set would grow with every deletion.
  if (holderOfUnused(partition) != nullptr) remover_.addDeletedTopic(topicId);
  return removed;
}

Status LogManager::discard(const TopicPartition& partition) {
  directories_.lost().erase(partition);
  LogDirectory* directory = holderOfUnused(partition);
  return directory == nullptr ? Status() : remover_.discard(*directory, partition);
}

// --- maintenance and failures ----------------------------------------------------------------------------------------

void LogManager::setMetadataLog(PartitionLog* log) {
  metadataLog_ = log;
  checkpointer_.setMetadataLog(log);
}

void LogManager::saveCheckpoints(Checkpointer::Done done) {
  checkpointer_.save([](const LogDirectory&) { return true; }, std::move(done));
}

void LogManager::saveCheckpointsOf(const LogDirectory* directory, Checkpointer::Done done) {
  checkpointer_.save([directory](const LogDirectory& each) { return &each == directory; }, std::move(done));
}

void LogManager::saveStaleCheckpoints(Checkpointer::Done done) {
  checkpointer_.save(std::bind_front(&Checkpointer::hasStaleEntries, &checkpointer_), std::move(done));
}

std::int64_t LogManager::savedLogStart(const TopicPartition& partition) const {
  const OpenLog& open = logs_.at(partition);
  return std::min(open.log->logStartOffset(), checkpointer_.savedStart(*open.directory, partition));
}

void LogManager::saveLogStart(const TopicPartition& partition, Checkpointer::Done done) {
  checkpointer_.saveSoon(*logs_.at(partition).directory, std::move(done));
}

void LogManager::housekeep() {
  for (LogDirectory& directory : directories_.all()) {
    remover_.removeLeftovers(directory);
    flusher_.startPass(directory);
  }
  saveCheckpoints({});
  if (const Status saved = directories_.saveLost(); !saved) options_.log.warn("{}", saved.error().context());
}

std::vector<TopicPartition> LogManager::takeOffline(const std::string& path, const Error& reason) {
  std::vector<TopicPartition> gone;
  for (LogDirectory& directory : directories_.all()) {
    if (!directory.online || !directory.contains(path)) continue;
    directory.online = false;
    options_.log.error("{} is offline: {}", directory.path, reason.context());
    if (&directory == &metadataDirectory() && metadataLog_ != nullptr) metadataLog_->takeOffline(reason);
    for (auto& [partition, open] : logs_) {
      if (open.directory != &directory) continue;
      open.log->takeOffline(reason);
      gone.push_back(partition);
    }
  }
  return gone;
}

std::vector<Uuid> LogManager::offlineDirectories() const {
  std::vector<Uuid> all;
  for (const LogDirectory& directory : directories())
    if (!directory.online) all.push_back(directory.id);
  return all;
}

bool LogManager::canServe() const noexcept {
  const auto serves = [](const LogDirectory& directory) { return directory.online && directory.holdsPartitions; };
  return metadataDirectory().online && std::any_of(directories().begin(), directories().end(), serves);
}

// --- stop ------------------------------------------------------------------------------------------------------------

Status LogManager::close() {
  if (std::exchange(isClosed_, true)) return {};
  Status first;
  const auto note = [&first](const Status& status) {
    if (!status && first) first = status;
  };
  for (LogDirectory& directory : directories_.all()) {
    if (!directory.online) continue;
    const Status closed = flusher_.closeLogs(directory);
    note(closed);
    if (!closed) directory.needsRecovery = true;
  }
  Status saved = directories_.saveLost();
  if (saved) saved = checkpointer_.saveNow();
  note(saved);
  if (saved) {
    for (const LogDirectory& directory : directories()) {
      // Unopened logs were not recovered, so the directory stays unclean if the previous shutdown was.
      const bool isClean = !directory.needsRecovery && (directory.cleanShutdown || hasOpenedAll(directory));
      if (directory.online && isClean) note(directories_.markClean(directory, brokerEpoch_));
    }
  }
  directories_.unlock();
  return first;
}

}  // namespace klamm::broker::log
