#include "log/directory_set.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include "base/format.h"
#include "log/directory_names.h"
#include "log/log_loader.h"

namespace klamm::broker::log {
namespace {

constexpr const char* kCleanShutdown = "/.kafka_cleanshutdown";
constexpr const char* kBoot = "/.klamm_boot";
/// Has one line for each lost partition: its name and the id of its log directory.
constexpr const char* kLost = "/.klamm_lost";

}  // namespace

Result<DirectorySet> DirectorySet::open(const Options& options, const std::vector<std::string>& paths,
                                        const std::string& metadataPath) {
  DirectorySet set(options);
  for (const std::string& path : paths) KLAMM_TRY(set.add(path, /*holdsPartitions=*/true));
  if (!metadataPath.empty())
    set.metadata_ = static_cast<std::size_t>(std::find(paths.begin(), paths.end(), metadataPath) - paths.begin());
  if (!metadataPath.empty() && set.metadata_ == paths.size())
    KLAMM_TRY(set.add(metadataPath, /*holdsPartitions=*/false));
  KLAMM_TRY(set.readLost());
  return set;
}

Status DirectorySet::add(const std::string& path, bool holdsPartitions) {
  Disk& disk = *options_.disk;
  KLAMM_TRY(disk.createDirectory(path));
  LogDirectory directory{.path = path, .holdsPartitions = holdsPartitions};
  KLAMM_TRY_ASSIGN(directory.lock, disk.lock(path + "/.lock"));
  KLAMM_TRY(readMarkers(directory));
  KLAMM_TRY_ASSIGN(const auto entries, disk.list(path));
  for (const DirectoryEntry& entry : entries) {
    if (!entry.isDirectory) continue;
    if (isDeleted(entry.name)) directory.leftovers.push_back(path + "/" + entry.name);
    const auto partition = partitionOfDirectory(entry.name);
    if (!partition) continue;
    if (!options_.acceptsDuplicates) KLAMM_TRY(checkUnique(directory, *partition));
    directory.partitions.emplace(*partition, CheckpointedOffsets());
  }
  if (!directory.cleanShutdown && !directory.partitions.empty())
    options_.log.info("{}: was not stopped cleanly; checking the end of each log", path);
  directories_.push_back(std::move(directory));
  return {};
}

/// The topic ids differ if a topic was deleted while its log directory was missing. A partition directory without an id
/// was never fully created, so holderOf() prefers the other.
Status DirectorySet::checkUnique(const LogDirectory& directory, const TopicPartition& partition) const {
  for (const LogDirectory& other : directories_) {
    if (!other.partitions.contains(partition)) continue;
    KLAMM_TRY_ASSIGN(const auto first, storedTopicId(*options_.disk, other.pathOf(partition)));
    KLAMM_TRY_ASSIGN(const auto second, storedTopicId(*options_.disk, directory.pathOf(partition)));
    if (first && first == second)
      return fail(ErrorCode::InvalidConfig, formatted("{} is in both {} and {}: move one of them away",
                                                      partition.toString(), other.path, directory.path));
  }
  return {};
}

// --- placement -------------------------------------------------------------------------------------------------------

const LogDirectory* DirectorySet::holderOf(const TopicPartition& partition, const Uuid& topicId,
                                           const Uuid& assigned) const {
  std::vector<const LogDirectory*> holders;
  for (const LogDirectory& directory : directories_)
    if (directory.partitions.contains(partition))
      holders.insert(directory.id == assigned ? holders.begin() : holders.end(), &directory);
  if (holders.size() == 1 && holders[0]->id == assigned) return holders[0];
  const LogDirectory* best = nullptr;
  for (const LogDirectory* holder : holders) {
    const auto stored = storedTopicId(*options_.disk, holder->pathOf(partition));
    if (stored && *stored == topicId) return holder;
    if (stored && belongsToOtherTopic(*stored, topicId)) continue;
    const bool isBlank = stored && !*stored;  // such as one that an operator made to give up a missing replica
    if (best == nullptr && (holder->id == assigned || assigned.isZero() || isBlank)) best = holder;
  }
  return best;
}

Result<LogDirectory*> DirectorySet::choose(const TopicPartition& partition, const Uuid& topicId, const Uuid& assigned) {
  if (const LogDirectory* holder = holderOf(partition, topicId, assigned)) {
    if (holder->online) return &directories_[static_cast<std::size_t>(holder - directories_.data())];
    return fail(ErrorCode::KafkaStorageError, formatted("its log directory {} is offline", holder->path));
  }
  LogDirectory* best = nullptr;
  for (LogDirectory& directory : directories_) {
    if (!directory.online || !directory.holdsPartitions) continue;
    if (!assigned.isZero() && directory.id == assigned) return &directory;
    if (best == nullptr || directory.partitions.size() < best->partitions.size()) best = &directory;
  }
  if (best == nullptr) return fail(ErrorCode::KafkaStorageError, "no log directory is online");
  return best;
}

Status DirectorySet::readLost() {
  KLAMM_TRY_ASSIGN(const bool exists, options_.disk->exists(metadata().path + kLost));
  if (!exists) return {};
  KLAMM_TRY_ASSIGN(savedLost_, options_.disk->readText(metadata().path + kLost));
  std::istringstream lines(savedLost_);
  for (std::string name, id; lines >> name >> id;)
    if (const auto partition = partitionOfDirectory(name)) lost_[*partition] = Uuid::parse(id).value_or(Uuid());
  return {};
}

Status DirectorySet::saveLost() {
  std::string list;
  for (const auto& [partition, id] : lost_) list += formatted("{} {}\n", partition.toString(), id.toString());
  if (list == savedLost_ || !metadata().online) return {};
  const std::string path = metadata().path + kLost;
  KLAMM_TRY(list.empty() ? options_.disk->remove(path) : options_.disk->replace(path, asBytes(list)));
  savedLost_ = std::move(list);
  return {};
}

// --- markers ---------------------------------------------------------------------------------------------------------

Status DirectorySet::readMarkers(LogDirectory& directory) const {
  Disk& disk = *options_.disk;
  KLAMM_TRY_ASSIGN(directory.cleanShutdown, disk.exists(directory.path + kCleanShutdown));
  if (directory.cleanShutdown) {
    KLAMM_TRY_ASSIGN(const std::string mark, disk.readText(directory.path + kCleanShutdown));
    directory.cleanEpoch = cleanMarkEpoch(mark);
  }
  KLAMM_TRY_ASSIGN(const bool hasBoot, disk.exists(directory.path + kBoot));
  if (hasBoot && !options_.bootId.empty()) {
    KLAMM_TRY_ASSIGN(const std::string boot, disk.readText(directory.path + kBoot));
    directory.powerLost = boot != options_.bootId;
  }
  return {};
}

Status DirectorySet::markInUse() {
  KLAMM_TRY(saveLost());  // the markers are the only other evidence
  for (const LogDirectory& directory : directories_) {
    KLAMM_TRY_ASSIGN(const bool isMarked, options_.disk->exists(directory.path + kCleanShutdown));
    if (!isMarked) continue;
    // Sync the removal. If a power loss restored the marker, the next start would skip recovery.
    KLAMM_TRY(options_.disk->remove(directory.path + kCleanShutdown));
    KLAMM_TRY(options_.disk->sync({&directory.path, 1}));
  }
  return {};
}

/// Needs no sync: if the file is lost, the next start correctly assumes a power loss.
void DirectorySet::markRecovered(const LogDirectory& directory) {
  if (const Status written = options_.disk->write(directory.path + kBoot, asBytes(options_.bootId)); !written)
    options_.log.warn("{}", written.error().context());
}

Status DirectorySet::markClean(const LogDirectory& directory, std::int64_t brokerEpoch) {
  const std::string mark = cleanMark(std::max(brokerEpoch, cleanBrokerEpoch()));
  return options_.disk->replace(directory.path + kCleanShutdown, asBytes(mark));
}

std::int64_t DirectorySet::cleanBrokerEpoch() const {
  const auto agrees = [this](const auto& directory) { return directory.cleanEpoch == directories_.front().cleanEpoch; };
  return std::all_of(directories_.begin(), directories_.end(), agrees) ? directories_.front().cleanEpoch : -1;
}

void DirectorySet::unlock() {
  for (LogDirectory& directory : directories_) directory.lock.reset();
}

}  // namespace klamm::broker::log
