#include "log/partition_remover.h"

#include <fmt/format.h>

#include <set>
#include <utility>

#include "log/log_loader.h"

namespace klamm::broker::log {
namespace {

[[nodiscard]] Status removeAll(Disk& disk, const std::vector<std::string>& paths) {
  // Sync the renames first, so that a power loss cannot restore a half-deleted directory under its old name.
  std::set<std::string> above;
  for (const std::string& path : paths) above.insert(path.substr(0, path.rfind('/')));
  KLAMM_TRY(disk.sync(std::vector<std::string>(above.begin(), above.end())));
  Status first;
  for (const std::string& path : paths)
    if (const Status removed = disk.removeAll(path); !removed && first) first = removed;
  return first;
}

}  // namespace

PartitionRemover::PartitionRemover(Disk& disk, DirectorySet& directories, Checkpointer& checkpointer, Random* random,
                                   Log log)
    : disk_(disk),
      directories_(directories),
      checkpointer_(checkpointer),
      random_(random),
      log_(std::move(log)),
      leftovers_(directories.takeLeftovers()) {}

Status PartitionRemover::remove(LogDirectory& directory, const TopicPartition& partition, Executor& worker) {
  if (directory.online) {  // otherwise the next start finds it
    KLAMM_TRY_ASSIGN(std::string renamed, moveAway(directory, partition, "-delete"));
    leftovers_.push_back(std::move(renamed));
  }
  directory.partitions.erase(partition);
  removeLeftovers(worker);
  return {};
}

Status PartitionRemover::discard(LogDirectory& directory, const TopicPartition& partition, Executor& worker) {
  KLAMM_TRY_ASSIGN(const auto topic, storedTopicId(disk_, directory.pathOf(partition)));
  if (!directory.online || (topic && deletedTopics_.contains(*topic))) return remove(directory, partition, worker);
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
  const std::string ending = fmt::format(".{:016x}{:016x}{}", unique.high, unique.low, suffix);
  std::string target = directory.path + "/" + partition.toString().substr(0, kMaxNameLength - ending.size()) + ending;
  checkpointer_.noteRemoved(partition);
  KLAMM_TRY(disk_.rename(directory.pathOf(partition), target));
  return target;
}

void PartitionRemover::removeLeftovers(Executor& worker) {
  for (const LogDirectory& directory : directories_.all())
    if (!directory.online) std::erase_if(leftovers_, [&](const std::string& path) { return directory.contains(path); });
  if (leftovers_.empty() || std::exchange(isRemoving_, true)) return;
  const auto paths = std::make_shared<const std::vector<std::string>>(std::exchange(leftovers_, {}));
  const auto finish = [this, &worker, paths](const Status& removed) {
    isRemoving_ = false;
    if (removed) {
      removeLeftovers(worker);  // remove any that were added in the meantime
      return;
    }
    log_.warn("{}", removed.error().context());
    leftovers_.insert(leftovers_.end(), paths->begin(), paths->end());  // retry at the next housekeeping
  };
  worker.run([disk = &disk_, paths] { return removeAll(*disk, *paths); }, lifetime_.guard(finish));
}

}  // namespace klamm::broker::log
