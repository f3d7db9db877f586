#include "raft/format.h"

#include <filesystem>
#include <utility>

#include "base/format.h"
#include "log/storage.h"
#include "raft/scram_record.h"

namespace klamm::broker::raft {

Result<std::vector<NodeDirectory>> readDirectories(log::Disk& disk, const std::vector<std::string>& paths,
                                                   const std::string& clusterId, std::int32_t nodeId) {
  std::vector<NodeDirectory> directories;
  for (const std::string& path : paths) {
    NodeDirectory& directory = directories.emplace_back(NodeDirectory{path, {}});
    const std::string file = log::metaPropertiesPath(path);
    KLAMM_TRY_ASSIGN(const bool isFormatted, disk.exists(file));
    if (!isFormatted) continue;
    KLAMM_TRY_ASSIGN(const std::string text, disk.readText(file));
    KLAMM_TRY_ASSIGN(directory.owner, log::parseMetaProperties(text, file));
    if (directory.owner->clusterId != clusterId) {
      return fail(ErrorCode::InconsistentClusterId, formatted("Invalid cluster.id in: {}. Expected {}, but read {}",
                                                              file, clusterId, directory.owner->clusterId));
    }
    if (directory.owner->nodeId != nodeId) {
      return fail(ErrorCode::InvalidConfig, formatted("Stored node id {} doesn't match previous node id {} in {}",
                                                      directory.owner->nodeId, nodeId, file));
    }
  }
  return directories;
}

Status formatDirectory(log::Disk& disk, const std::string& path, const DirectoryFormat& format,
                       std::int64_t nowMillis) {
  KLAMM_TRY(disk.createDirectory(path));
  if (format.metadata) {
    KLAMM_TRY_ASSIGN(const std::string snapshot, initialSnapshot(*format.metadata, nowMillis));
    const std::string file = path + "/" + kInitialSnapshot;
    KLAMM_TRY(disk.createDirectory(std::filesystem::path(file).parent_path().string()));
    KLAMM_TRY(disk.replace(file, asBytes(std::string_view(snapshot))));
    KLAMM_TRY(disk.sync({&path, 1}));
  }
  return log::writeMetaProperties(disk, path, format.owner, nowMillis);
}

Status formatWithUsers(log::Disk& disk, const std::string& path, const log::MetaProperties& owner,
                       const std::map<std::string, std::string>& passwords, std::int64_t nowMillis) {
  KLAMM_TRY_ASSIGN(const bool isFormatted, disk.exists(log::metaPropertiesPath(path)));
  if (isFormatted) return {};
  KLAMM_TRY(log::checkStorage(disk, {path}, owner.nodeId));
  InitialMetadata metadata;
  for (const auto& [user, password] : passwords)
    for (const security::Hash hash : {security::Hash::Sha256, security::Hash::Sha512})
      metadata.users.push_back(scramRecord(user, hash, password));
  return formatDirectory(disk, path, {owner, std::move(metadata)}, nowMillis);
}

}  // namespace klamm::broker::raft
