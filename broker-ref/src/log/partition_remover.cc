#include "log/partition_remover.h"

#include <utility>
#include <vector>

#include "base/format.h"
#include "log/log_loader.h"

namespace klamm::broker::log {
namespace {

[[nodiscard]] Status removeAll(Disk& disk, const std::string& parent, const std::vector<std::string>& paths) {
  // Sync the renames first, so that a power loss cannot restore a half-deleted directory under its old name.
  KLAMM_TRY(disk.sync({&parent, 1}));
  Status first;
  for (const std::string& path : paths)
    if (const Status removed = disk.removeAll(path); !removed && first) first = removed;
  return first;
}

}  // namespace

PartitionRemover::PartitionRemover(Disk& disk, Checkpointer& checkpointer, Random* random, Log log)
    : disk_(disk), checkpointer_(checkpointer), random_(random), log_(std::move(log)) {}

Status PartitionRemover::remove(LogDirectory& directory, const TopicPartition& partition) {
  if (directory.online) {  // otherwise the next start finds it
    KLAMM_TRY_ASSIGN(std::string renamed, moveAway(directory, partition, "-delete"));
    directory.leftovers.push_back(std::move(renamed));
  }
  directory.partitions.erase(partition);
  removeLeftovers(directory);
  return {};
}

Status PartitionRemover::discard(LogDirectory& directory, const TopicPartition& partition) {
  KLAMM_TRY_ASSIGN(const auto topic, storedTopicId(disk_, directory.pathOf(partition)));
  if (!directory.online || (topic && deletedTopics_.contains(*topic))) return remove(directory, partition);
  KLAMM_TRY_ASSIGN(const std::string renamed, moveAway(directory, partition, "-stray"));
  // Keep the partition here until the rename is durable. Otherwise a failure of this log directory plus a power loss
  // could restore the partition directory alongside its successor in another log directory.
  directory.partitions[partition] = {};
  KLAMM_TRY(disk_.sync({&directory.path, 1}));
  directory.partitions.erase(partition);
  log_.warn("{} is not assigned to this broker: its directory is kept as {}", partition.toString(), renamed);
  return {};
}

Result<std::string> PartitionRemover::moveAway(const LogDirectory& directory, const TopicPartition& partition,
                                               const char* suffix) {
  constexpr std::size_t kMaxNameLength = 255;
  const Uuid unique = Uuid::random(*random_);
  const std::string ending = formatted(".{:016x}{:016x}{}", unique.high, unique.low, suffix);
  std::string target = directory.path + "/" + partition.toString().substr(0, kMaxNameLength - ending.size()) + ending;
  checkpointer_.noteRemoved(directory, partition);
  KLAMM_TRY(disk_.rename(directory.pathOf(partition), target));
  return target;
}

void PartitionRemover::removeLeftovers(LogDirectory& directory) {
  if (!directory.online || directory.leftovers.empty() || !removing_.insert(&directory).second) return;
  const auto paths = std::make_shared<const std::vector<std::string>>(std::exchange(directory.leftovers, {}));
  const auto finish = [this, &directory, paths](const Status& removed) {
    removing_.erase(&directory);
    if (removed) {
      removeLeftovers(directory);  // remove any that were added in the meantime
      return;
    }
    log_.warn("{}", removed.error().context());
    directory.leftovers.insert(directory.leftovers.end(), paths->begin(),
                               paths->end());  // retry at the next housekeeping
  };
  directory.worker->run([disk = &disk_, parent = directory.path, paths] { return removeAll(*disk, parent, *paths); },
                        lifetime_.guard(finish));
}

}  // namespace klamm::broker::log
