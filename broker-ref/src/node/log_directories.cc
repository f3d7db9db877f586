#include "node/log_directories.h"

#include <fmt/format.h>

#include <algorithm>

namespace klamm::broker {
namespace {

[[nodiscard]] std::string withoutSlash(std::string folder) {
  while (folder.size() > 1 && folder.back() == '/') folder.pop_back();
  return folder;
}

[[nodiscard]] std::vector<std::string> foldersOf(const config::BrokerConfig& config) {
  std::vector<std::string> folders = config.list("log.dirs");
  if (folders.empty()) folders = config.list("log.dir");
  for (std::string& folder : folders) folder = withoutSlash(std::move(folder));
  return folders;
}

}  // namespace

/// As in Apache Kafka, a log directory with a failing disk is skipped, and its partitions are offline.
Status LogDirectories::open() {
  std::vector<std::string> folders = foldersOf(options_.config);
  std::string metadataPath = withoutSlash(std::string(options_.config.text("metadata.log.dir")));
  if (metadataPath.empty()) metadataPath = folders.front();
  for (;;) {
    const Status opened = open(folders, metadataPath);
    if (opened || !omitFailed(folders, metadataPath)) return opened;
  }
}

/// Returns false if startup failed for another reason or needs the failed directory. If the metadata log is not in its
/// expected place, any directory might hold it.
bool LogDirectories::omitFailed(std::vector<std::string>& folders, const std::string& metadataPath) {
  logs.reset();
  const auto hasMetadata = options_.disk.exists(fmt::format("{}/{}-0", metadataPath, kMetadataPartition.topic));
  if (!hasMetadata || !*hasMetadata) return false;
  const std::size_t before = folders.size();
  for (const DiskFailures::Failure& failed : failures_.take()) {
    const auto isAbove = [&](const std::string& folder) { return (failed.path + "/").starts_with(folder + "/"); };
    if (isAbove(metadataPath)) return false;
    if (std::erase_if(folders, isAbove) > 0)
      options_.log.error("a log directory is offline: {}", failed.error.context());
  }
  return folders.size() < before && !folders.empty();
}

Status LogDirectories::open(std::vector<std::string> folders, const std::string& metadataPath) {
  log::LogManager::Options how{.disk = &options_.disk,
                               .directories = folders,
                               .metadataDirectory = metadataPath,
                               .clock = &options_.loop.clock(),
                               .random = &options_.random,
                               .log = options_.log,
                               .bootId = options_.bootId,
                               .acceptsDoubles = !isSoleVoter_};
  if (std::find(folders.begin(), folders.end(), metadataPath) == folders.end()) folders.push_back(metadataPath);
  KLAMM_TRY(log::checkStorage(options_.disk, folders, nodeId_));
  if (!isSoleVoter_ && options_.clusterId.empty()) {
    // A cluster member cannot format its own folder, because each member would generate a different cluster id.
    KLAMM_TRY_ASSIGN(const bool isFormatted, options_.disk.exists(folders.front() + "/meta.properties"));
    if (!isFormatted) {
      return fail(
          ErrorCode::InvalidConfig,
          fmt::format("data directory {} is not formatted. All nodes of a cluster need the same id: run 'klamm storage "
                      "random-uuid' once, then 'klamm storage format --cluster-id ID --config FILE' on each node",
                      folders.front()));
    }
  }
  KLAMM_TRY_ASSIGN(logs, log::LogManager::open(how));
  KLAMM_TRY(checkMetadataPlace());
  KLAMM_TRY_ASSIGN(identity, log::openStorage(options_.disk, folders, nodeId_, options_.random, how.clock->wallMillis(),
                                              options_.clusterId));
  for (std::size_t i = 0; i < folders.size(); ++i) logs->setDirectoryId(folders[i], identity.directoryIds[i]);
  if (identity.formatted)
    options_.log.info("formatted {} for node {} of cluster {}", folders.front(), nodeId_, identity.clusterId);
  return logs->beginUse();
}

/// If the metadata log is in another directory, starting an empty one would lose all topics.
Status LogDirectories::checkMetadataPlace() const {
  const log::LogDirectory& expected = logs->metadataDirectory();
  std::size_t partitions = 0;
  for (const log::LogDirectory& directory : logs->directories()) {
    if (&directory != &expected && directory.partitions.contains(kMetadataPartition)) {
      return fail(ErrorCode::InvalidConfig,
                  fmt::format("{0} holds a metadata log, but it is expected in {1}: put {0} first in log.dirs, or set "
                              "metadata.log.dir={0}. Nothing was changed",
                              directory.path, expected.path));
    }
    partitions += directory.partitions.size();
  }
  if (partitions == 0 || expected.partitions.contains(kMetadataPartition)) return {};
  return fail(ErrorCode::InvalidConfig,
              fmt::format("the log directories hold {} partitions, but {} holds no metadata log for them: set "
                          "metadata.log.dir to the directory of {}-0. Nothing was changed",
                          partitions, expected.path, kMetadataPartition.topic));
}

}  // namespace klamm::broker
