#include "node/log_directories.h"

#include <algorithm>

#include "base/format.h"
#include "config/node_config.h"
#include "log/directory_names.h"

namespace klamm::broker {

/// As in Apache Kafka, a log directory with a failing disk is skipped, and its partitions are offline.
Status LogDirectories::open() {
  std::vector<std::string> directories = config::logDirectoriesOf(options_.config);
  const std::string metadataPath = config::metadataDirectoryOf(options_.config);
  for (;;) {
    const Status opened = open(directories, metadataPath);
    if (opened || !omitFailed(directories, metadataPath)) return opened;
  }
}

/// Returns false if startup failed for another reason or needs the failed directory. If the metadata log is not in its
/// expected place, any directory might hold it.
bool LogDirectories::omitFailed(std::vector<std::string>& directories, const std::string& metadataPath) {
  logs.reset();
  const auto hasMetadata = options_.disk.exists(formatted("{}/{}-0", metadataPath, kMetadataPartition.topic));
  if (!hasMetadata || !*hasMetadata) return false;
  const std::size_t before = directories.size();
  for (const DiskFailures::Failure& failed : failures_.take()) {
    const auto isAbove = [&](const std::string& directory) { return (failed.path + "/").starts_with(directory + "/"); };
    if (isAbove(metadataPath)) return false;
    const std::size_t omitted = std::erase_if(directories, isAbove);
    if (omitted > 0) options_.log.error("a log directory is offline: {}", failed.error.context());
  }
  return directories.size() < before && !directories.empty();
}

Status LogDirectories::open(std::vector<std::string> directories, const std::string& metadataPath) {
  log::LogManager::Options settings{.disk = &options_.disk,
                                    .directories = directories,
                                    .metadataDirectory = metadataPath,
                                    .clock = &options_.loop.clock(),
                                    .random = &options_.random,
                                    .workerAt = options_.diskWorkerAt,
                                    .log = options_.log,
                                    .bootId = options_.bootId,
                                    .acceptsDuplicates = !isSoleVoter_};
  if (std::find(directories.begin(), directories.end(), metadataPath) == directories.end())
    directories.push_back(metadataPath);
  KLAMM_TRY(log::checkStorage(options_.disk, directories, nodeId_));
  if (!isSoleVoter_ && options_.clusterId.empty()) {
    // A cluster member cannot format its own directory, because each member would generate a different cluster id.
    KLAMM_TRY_ASSIGN(const bool isFormatted, options_.disk.exists(directories.front() + "/meta.properties"));
    if (!isFormatted) {
      return fail(
          ErrorCode::InvalidConfig,
          formatted("data directory {} is not formatted. All nodes of a cluster need the same id: run 'klamm storage "
                    "random-uuid' once, then 'klamm storage format --cluster-id ID --config FILE' on each node",
                    directories.front()));
    }
  }
  KLAMM_TRY_ASSIGN(logs, log::LogManager::open(settings));
  KLAMM_TRY(checkMetadataPlace());
  KLAMM_TRY_ASSIGN(identity, log::openStorage(options_.disk, directories, nodeId_, options_.random,
                                              settings.clock->wallMillis(), options_.clusterId));
  for (std::size_t i = 0; i < directories.size(); ++i) logs->setDirectoryId(directories[i], identity.directoryIds[i]);
  if (identity.formatted)
    options_.log.info("formatted {} for node {} of cluster {}", directories.front(), nodeId_, identity.clusterId);
  return logs->beginUse();
}

/// If the metadata log is in another directory, starting an empty one would lose all topics. A node that has no
/// metadata log at all copies it from the other voters, if there are any.
Status LogDirectories::checkMetadataPlace() const {
  const log::LogDirectory& expected = logs->metadataDirectory();
  const bool isInPlace = expected.partitions.contains(kMetadataPartition);
  std::size_t partitions = 0;
  for (const log::LogDirectory& directory : logs->directories()) {
    partitions += directory.partitions.size();
    if (&directory == &expected || !directory.partitions.contains(kMetadataPartition)) continue;
    if (isInPlace)
      return fail(ErrorCode::InvalidConfig,
                  formatted("both {} and {} hold a metadata log: move the outdated {} away. Nothing was changed",
                            expected.path, directory.path, kMetadataPartition.toString()));
    return fail(ErrorCode::InvalidConfig,
                formatted("{0} holds a metadata log, but it is expected in {1}: set metadata.log.dir={0}. Nothing "
                          "was changed",
                          directory.path, expected.path));
  }
  if (isInPlace || !isSoleVoter_) return {};
  if (partitions > 0)
    return fail(ErrorCode::InvalidConfig,
                formatted("the log directories hold {} partitions, but {} holds no metadata log for them: set "
                          "metadata.log.dir to the directory of {}-0. {} instead. Nothing was changed",
                          partitions, expected.path, kMetadataPartition.topic, kAdviceToRejoin));
  // The lost log may have added voters. A second quorum with their cluster id could overwrite their logs.
  for (const log::LogDirectory& directory : logs->directories()) {
    KLAMM_TRY_ASSIGN(const bool wasUsed, options_.disk.exists(directory.path + log::kRecoveryPoints));
    if (wasUsed)
      return fail(ErrorCode::InvalidConfig,
                  formatted("this node has run before, but {} holds no metadata log. {}. If there is no other "
                            "controller, restore the log from a backup. Nothing was changed",
                            expected.path, kAdviceToRejoin));
  }
  return {};
}

}  // namespace klamm::broker
