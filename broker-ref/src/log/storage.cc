#include "log/storage.h"

#include <optional>

#include "base/format.h"
#include "log/meta_properties.h"

namespace klamm::broker::log {
namespace {

/// Returns whether an interrupted first start (full disk, power loss) may have left this file.
[[nodiscard]] bool isLeftByFirstStart(const std::string& name) noexcept {
  return name == ".lock" || name == "lost+found" || name == ".klamm_boot" || name == ".kafka_cleanshutdown" ||
         name == "meta.properties" || name == "meta.properties.tmp" || name.ends_with("-checkpoint") ||
         name.ends_with("-checkpoint.tmp");
}

/// Reads meta.properties. Returns nullopt if the directory is absent or empty, or its formatting was interrupted.
[[nodiscard]] Result<std::optional<MetaProperties>> readDirectory(Disk& disk, const std::string& directory) {
  KLAMM_TRY_ASSIGN(const bool hasProperties, disk.exists(metaPropertiesPath(directory)));
  std::string text;
  if (hasProperties) {
    KLAMM_TRY_ASSIGN(text, disk.readText(metaPropertiesPath(directory)));
    auto properties = parseMetaProperties(text, metaPropertiesPath(directory));
    if (properties) return properties;
    // A file without any property names no owner, so ignore it.
    if (text.find('=') != std::string::npos) return fail(properties.error());
  }
  KLAMM_TRY_ASSIGN(const bool exists, disk.exists(directory));
  if (!exists) return std::nullopt;
  KLAMM_TRY_ASSIGN(const auto entries, disk.list(directory));
  for (const DirectoryEntry& entry : entries) {
    if (isLeftByFirstStart(entry.name)) continue;
    if (!hasProperties)
      return fail(ErrorCode::InvalidConfig,
                  formatted("data directory {} contains {} but no meta.properties: it is not a Kafka data directory",
                            directory, entry.name));
    return fail(ErrorCode::InvalidConfig,
                formatted("{} is empty, but the directory contains {}. Write these three lines to it: version=1, "
                          "node.id=<id of this node>, cluster.id=<22 characters, the same in every log directory>. "
                          "A voter of a dynamic quorum also needs directory.id=<its id in the voter set>",
                          metaPropertiesPath(directory), entry.name));
  }
  return std::nullopt;
}

[[nodiscard]] Status checkOwner(const std::string& directory, const MetaProperties& found, std::int32_t nodeId,
                                const std::string& clusterId) {
  if (found.nodeId != nodeId) {
    return fail(ErrorCode::InvalidConfig,
                formatted("data directory {} belongs to node {}, not to node {}: set node.id or use another directory",
                          directory, found.nodeId, nodeId));
  }
  if (!clusterId.empty() && found.clusterId != clusterId) {
    return fail(ErrorCode::InconsistentClusterId,
                formatted("data directory {} belongs to cluster {}, but the others belong to cluster {}", directory,
                          found.clusterId, clusterId));
  }
  return {};
}

/// Reads meta.properties from every directory and checks that they agree.
[[nodiscard]] Result<std::vector<std::optional<MetaProperties>>> readAll(Disk& disk,
                                                                         const std::vector<std::string>& directories,
                                                                         std::int32_t nodeId) {
  std::vector<std::optional<MetaProperties>> found;
  std::string clusterId;
  for (const std::string& directory : directories) {
    KLAMM_TRY_ASSIGN(auto properties, readDirectory(disk, directory));
    if (properties) {
      KLAMM_TRY(checkOwner(directory, *properties, nodeId, clusterId));
      clusterId = properties->clusterId;
    }
    found.push_back(std::move(properties));
  }
  return found;
}

}  // namespace

Status checkStorage(Disk& disk, const std::vector<std::string>& directories, std::int32_t nodeId) {
  KLAMM_TRY(readAll(disk, directories, nodeId));
  return {};
}

Result<StorageIdentity> openStorage(Disk& disk, const std::vector<std::string>& directories, std::int32_t nodeId,
                                    Random& random, std::int64_t nowMillis, const std::string& clusterId) {
  KLAMM_TRY_ASSIGN(const auto found, readAll(disk, directories, nodeId));
  StorageIdentity identity;
  for (const auto& properties : found) {
    if (properties) identity.clusterId = properties->clusterId;
  }
  if (!clusterId.empty() && !identity.clusterId.empty() && identity.clusterId != clusterId) {
    return fail(ErrorCode::InconsistentClusterId,
                formatted("data directory {} belongs to cluster {}, not to cluster {}", directories.front(),
                          identity.clusterId, clusterId));
  }
  if (identity.clusterId.empty()) identity.clusterId = clusterId;
  identity.formatted = !found.front();
  if (identity.clusterId.empty()) identity.clusterId = Uuid::random(random).toString();
  for (std::size_t i = 0; i < directories.size(); ++i) {
    MetaProperties properties = found[i].value_or(MetaProperties{identity.clusterId, nodeId, {}});
    if (!found[i] || properties.directoryId.isZero()) {
      properties.directoryId = Uuid::random(random);
      KLAMM_TRY(writeMetaProperties(disk, directories[i], properties, nowMillis));
    }
    identity.directoryIds.push_back(properties.directoryId);
  }
  return identity;
}

}  // namespace klamm::broker::log
