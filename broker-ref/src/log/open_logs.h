#pragma once
// The open logs of a broker. LogManager owns them, and its background jobs iterate over them.

#include <klamm/record.h>

#include <map>
#include <memory>

#include "log/directory_set.h"
#include "log/partition_log.h"

namespace klamm::broker::log {

/// Threading: as LogManager.
struct OpenLog {
  std::unique_ptr<PartitionLog> log;
  LogDirectory* directory;
  bool isConfirmed = false;  ///< see LogManager::confirmDirectory()
};

/// A log may be removed while a job runs on the worker, so look it up again by name afterwards.
using OpenLogs = std::map<TopicPartition, OpenLog>;

/// Returns null if the partition's log is not open.
[[nodiscard]] inline PartitionLog* findLog(const OpenLogs& logs, const TopicPartition& partition) noexcept {
  const auto found = logs.find(partition);
  return found == logs.end() ? nullptr : found->second.log.get();
}

}  // namespace klamm::broker::log
