#pragma once
// The open logs of a broker. LogManager owns them, and its background jobs iterate over them.

#include <klamm/record.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "log/directory_set.h"
#include "log/partition_log.h"

namespace klamm::broker::log {

/// A ".deleted" file that waits for file.delete.delay.ms. Threading: value type.
struct DeletedFile {
  std::int64_t sinceMillis = 0;
  std::string path = {};
};

/// Threading: as LogManager.
struct OpenLog {
  std::unique_ptr<PartitionLog> log;
  LogDirectory* directory;
  bool isConfirmed = false;                    ///< see LogManager::confirmDirectory()
  std::vector<DeletedFile> deletedFiles = {};  ///< oldest first
};

/// A log may be removed while a job runs on the worker, so look it up again by name afterwards.
using OpenLogs = std::map<TopicPartition, OpenLog>;

/// Returns null if the partition's log is not open.
[[nodiscard]] inline PartitionLog* findLog(const OpenLogs& logs, const TopicPartition& partition) noexcept {
  const auto found = logs.find(partition);
  return found == logs.end() ? nullptr : found->second.log.get();
}

}  // namespace klamm::broker::log
