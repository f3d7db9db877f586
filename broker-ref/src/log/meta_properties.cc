#include "log/meta_properties.h"

#include <charconv>
#include <chrono>
#include <filesystem>

#include "base/format.h"
#include "base/properties.h"
#include "base/read_text.h"

namespace klamm::broker::log {
namespace {

/// Syncs all ancestors of a new directory. Ignores failures, since we did not create an ancestor that we cannot open.
void syncDirectoriesAbove(Disk& disk, const std::string& directory) {
  for (std::string path = directory; !path.empty() && path != "/";) {
    path = std::filesystem::path(path).parent_path().string();
    (void)disk.sync({&path, 1});
  }
}

}  // namespace

std::string metaPropertiesPath(const std::string& directory) { return directory + "/meta.properties"; }

Result<MetaProperties> parseMetaProperties(const std::string& text, const std::string& path) {
  const auto bad = [&path](std::string_view problem) {
    return fail(ErrorCode::InvalidConfig, formatted("{}: {}", path, problem));
  };
  KLAMM_TRY_ASSIGN(const std::string checked, checkedText(text, path, ErrorCode::InvalidConfig));
  KLAMM_TRY_ASSIGN(const Properties properties, Properties::parse(checked, path));
  const std::string* version = properties.find("version");
  if (version != nullptr && *version == "0")
    return bad("a broker with ZooKeeper has written this directory: use an empty directory or volume");
  if (version == nullptr || *version != "1")
    return bad("version is not 1: the directory was written by another program or version");
  MetaProperties result;
  const std::string* node = properties.find("node.id");
  if (node == nullptr) return bad("node.id is missing");
  const auto [end, error] = std::from_chars(node->data(), node->data() + node->size(), result.nodeId);
  if (error != std::errc{} || end != node->data() + node->size()) return bad("node.id is not a number");
  const std::string* cluster = properties.find("cluster.id");
  if (cluster == nullptr || cluster->empty()) return bad("cluster.id is missing");
  result.clusterId = *cluster;
  if (const std::string* directory = properties.find("directory.id")) {
    auto id = Uuid::parse(*directory);
    if (!id) return bad("directory.id is not a valid id");
    result.directoryId = *id;
  }
  return result;
}

std::string formatMetaProperties(const MetaProperties& properties, std::int64_t nowMillis) {
  const std::chrono::sys_seconds now(std::chrono::seconds(nowMillis / 1000));
  return formatted("#\n#{:%a %b %d %H:%M:%S UTC %Y}\nnode.id={}\ndirectory.id={}\nversion=1\ncluster.id={}\n", now,
                   properties.nodeId, properties.directoryId.toString(), properties.clusterId);
}

Status writeMetaProperties(Disk& disk, const std::string& directory, const MetaProperties& properties,
                           std::int64_t nowMillis) {
  syncDirectoriesAbove(disk, directory);
  const std::string text = formatMetaProperties(properties, nowMillis);
  return disk.replace(metaPropertiesPath(directory), asBytes(std::string_view(text)));
}

}  // namespace klamm::broker::log
