#pragma once
// Formatting the directories of a node, as kafka-storage format does.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "log/disk.h"
#include "log/meta_properties.h"
#include "raft/initial_snapshot.h"

namespace klamm::broker::raft {

/// A directory of log.dirs, or metadata.log.dir.
struct NodeDirectory {
  std::string path = {};
  std::optional<log::MetaProperties> owner = {};  ///< unset if the directory is not formatted
};

/// Reads each directory's owner. Fails if a directory is unreadable or belongs to another node or cluster.
[[nodiscard]] Result<std::vector<NodeDirectory>> readDirectories(log::Disk& disk, const std::vector<std::string>& paths,
                                                                 const std::string& clusterId, std::int32_t nodeId);

/// How one directory is formatted. Threading: value type.
struct DirectoryFormat {
  log::MetaProperties owner = {};
  std::optional<InitialMetadata> metadata = {};  ///< set only for a controller's metadata directory
};

/// Creates the directory if necessary and writes the snapshot. Writes meta.properties last, since it marks completion.
[[nodiscard]] Status formatDirectory(log::Disk& disk, const std::string& path, const DirectoryFormat& format,
                                     std::int64_t nowMillis);

/// Formats a controller's metadata directory with default levels, and with both kinds of SCRAM credential for each of
/// the `passwords`, which are by user name. Does nothing if the directory is already formatted.
[[nodiscard]] Status formatWithUsers(log::Disk& disk, const std::string& path, const log::MetaProperties& owner,
                                     const std::map<std::string, std::string>& passwords, std::int64_t nowMillis);

}  // namespace klamm::broker::raft
