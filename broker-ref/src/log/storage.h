#pragma once
// Checks which node and cluster the directories in log.dirs belong to.

#include <cstdint>
#include <string>
#include <vector>

#include "base/random.h"
#include "base/uuid.h"
#include "log/disk.h"

namespace klamm::broker::log {

/// The identity stored in the directories. Threading: value type.
struct StorageIdentity {
  std::string clusterId = {};
  std::vector<Uuid> directoryIds = {};  ///< in the order of log.dirs
  bool formatted = false;               ///< the first directory was empty
};

/// Checks that every directory is absent, empty, or belongs to this node and to one cluster. Changes nothing. Fails
/// with a one-sentence reason for a directory of another node, cluster or version, or one that is neither empty nor
/// formatted.
[[nodiscard]] Status checkStorage(Disk& disk, const std::vector<std::string>& directories, std::int32_t nodeId);
/// Repeats checkStorage() on the locked directories and formats the empty ones. If all are empty, they get `clusterId`,
/// or a new id if none is given. Formatted directories must match a given id.
[[nodiscard]] Result<StorageIdentity> openStorage(Disk& disk, const std::vector<std::string>& directories,
                                                  std::int32_t nodeId, Random& random, std::int64_t nowMillis,
                                                  const std::string& clusterId = {});

}  // namespace klamm::broker::log
