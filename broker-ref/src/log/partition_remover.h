#pragma once
// Deletes partition directories, or sets them aside.

#include <string>
#include <unordered_set>

#include "base/lifetime.h"
#include "base/random.h"
#include "log/checkpointer.h"
#include "log/directory_set.h"

namespace klamm::broker::log {

/// Renames a partition directory at once, so that its name is free, and removes its files on the worker. The
/// partition's log must not be open.
///
///     orders-0  ->  orders-0.<uuid>-delete  ->  removed
///     orders-0  ->  orders-0.<uuid>-stray       kept for the operator
///
/// Threading: as LogManager.
class PartitionRemover {
 public:
  PartitionRemover(Disk& disk, Checkpointer& checkpointer, Random* random, Log log);

  /// Sets the topics known to be deleted, whose partition directories discard() may remove.
  void setDeletedTopics(std::unordered_set<Uuid> topics) { deletedTopics_ = std::move(topics); }
  void addDeletedTopic(const Uuid& topic) { deletedTopics_.insert(topic); }

  [[nodiscard]] Status remove(LogDirectory& directory, const TopicPartition& partition);
  /// Removes the partition directory if its topic was deleted, and otherwise keeps it as a stray.
  [[nodiscard]] Status discard(LogDirectory& directory, const TopicPartition& partition);
  /// Removes the "-delete" directories, unless the worker is already doing so.
  void removeLeftovers(LogDirectory& directory);

 private:
  /// Renames the partition directory and returns its new path.
  [[nodiscard]] Result<std::string> moveAway(const LogDirectory& directory, const TopicPartition& partition,
                                             const char* suffix);

  Disk& disk_;
  Checkpointer& checkpointer_;
  Random* random_;
  Log log_;
  std::unordered_set<Uuid> deletedTopics_;
  std::unordered_set<const LogDirectory*> removing_;
  Lifetime lifetime_;
};

}  // namespace klamm::broker::log
