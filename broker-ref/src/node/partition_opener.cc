#include "node/partition_opener.h"

#include <algorithm>
#include <utility>

#include "controller/effective_config.h"
#include "node/log_config_of.h"
#include "replica/replica_manager.h"

namespace klamm::broker {
namespace {

constexpr auto kRetryInterval = std::chrono::seconds(1);

/// Returns whether a directory was missing at startup. The metadata shows this only after the broker registers.
[[nodiscard]] bool isMissing(const Uuid& directory, const log::LogManager& logs) {
  const auto& all = logs.directories();
  return !directory.isZero() && std::none_of(all.begin(), all.end(), [&](const auto& candidate) {
    return candidate.holdsPartitions && candidate.id == directory;
  });
}

}  // namespace

void PartitionOpener::close() {
  lifetime_.end();
  retryTimer_.cancel();
  reporter_.close();
}

void PartitionOpener::openAll() {
  const image::ClusterImage& image = *context_.image;
  // A partition that reuses a deleted topic's name cannot open until that topic's checkpoint entries are removed.
  std::vector<std::pair<const image::TopicImage*, std::int32_t>> postponed;
  bool hasShrunk = false;
  for (const auto& topic : image.topics()) {
    const log::LogConfig config = configOf(image, topic->name);
    for (std::int32_t p = 0; p < std::ssize(topic->partitions); ++p) {
      apply(*topic, p, config, /*mayPostpone=*/true);
      if (context_.logs.hasStaleCheckpoint({topic->name, p})) postponed.emplace_back(topic.get(), p);
      hasShrunk |= context_.logs.checkpointsPassLogEnd({topic->name, p});
    }
  }
  // After a failure, the postponed partitions go offline.
  if (hasShrunk || !postponed.empty()) (void)context_.logs.saveCheckpointsNow();
  for (const auto& [topic, p] : postponed) apply(*topic, p, configOf(image, topic->name));
}

void PartitionOpener::apply(const image::TopicImage& topic, std::int32_t p, const log::LogConfig& config,
                            bool mayPostpone) {
  const image::PartitionImage& partition = topic.partitions[static_cast<std::size_t>(p)];
  const PartitionAssignment assignment{
      .partition = {topic.name, p},
      .topicId = topic.id,
      .leader = partition.leader,
      .leaderEpoch = partition.leaderEpoch,
      .partitionEpoch = partition.partitionEpoch,
      .replicas = partition.replicas,
      .isr = partition.isr,
      .directory = partition.directoryOf(context_.nodeId),
      .isEligible = image::contains(partition.eligibleLeaderReplicas, context_.nodeId)};
  if (withholdIfGone(assignment)) return;
  const Status applied = context_.replicas.apply(assignment, config, mayPostpone);
  if (applied) {
    reportDirectory(assignment);
    const bool wasOffline = offline_.erase(assignment.partition) > 0;
    if (wasOffline) context_.log.info("{} is online again", assignment.partition.toString());
    return;
  }
  // Do not retry after corruption: it is permanent, and each attempt could read a gigabyte.
  const bool isRetriableFailure = applied.error().code() != ErrorCode::CorruptMessage;
  if (isRetriableFailure) {
    const bool isNew = offline_.insert(assignment.partition).second;
    if (!isNew) return;
  }
  context_.log.error("{} is offline: {}", assignment.partition.toString(), applied.error().message());
  if (isRetriableFailure)
    retryLater();
  else
    offline_.erase(assignment.partition);
}

/// An empty log must not take the place of a replica that the controller may elect.
bool PartitionOpener::withholdIfGone(const PartitionAssignment& assignment) {
  const TopicPartition& partition = assignment.partition;
  const log::LogManager& logs = context_.logs;
  const bool lacksLogDirectory = isMissing(assignment.directory, logs);
  if (!lacksLogDirectory && !logs.lostPartitions().contains(partition)) return false;
  if (!image::contains(assignment.replicas, context_.nodeId) || logs.directoryOf(partition) != nullptr ||
      logs.findDirectory(partition, assignment.topicId, assignment.directory))
    return false;
  const bool hasOtherLeader = assignment.leader >= 0 && assignment.leader != context_.nodeId;
  // A broker that has lost only a partition directory gives up both claims when it registers.
  const bool isTrusted =
      lacksLogDirectory && (assignment.isEligible || image::contains(assignment.isr, context_.nodeId));
  if (hasOtherLeader && !isTrusted) return false;
  if (!lacksLogDirectory) reporter_.add(assignment.topicId, partition.partition, image::kLostDirectory);
  context_.replicas.takeOffline({partition});
  if (!hasOtherLeader) adviseOnMissing(assignment);
  return true;
}

void PartitionOpener::adviseOnMissing(const PartitionAssignment& assignment) const {
  const std::string name = assignment.partition.toString();
  const auto mark = context_.logs.markOfAbandonedCopy(assignment.partition, assignment.topicId, assignment.directory);
  context_.log.error(
      "{} is offline: its {} is missing. Restart this broker with it in log.dirs. If it is gone, wait for another "
      "replica to lead, or let one lead with an unclean election. If there is none, {} and restart this broker",
      name, context_.logs.lostPartitions().contains(assignment.partition) ? "partition directory" : "log directory",
      mark ? "accept an older copy: delete " + *mark : "give up the records: create an empty " + name + " in log.dirs");
}

void PartitionOpener::reportDirectory(const PartitionAssignment& assignment) {
  const log::LogDirectory* directory = context_.logs.directoryOf(assignment.partition);
  if (directory == nullptr || !directory->holdsPartitions) return;
  if (directory->id == assignment.directory)
    context_.logs.confirmDirectory(assignment.partition, assignment.replicas.size() > 1);
  else
    reporter_.add(assignment.topicId, assignment.partition.partition, directory->id);
}

void PartitionOpener::remove(const TopicPartition& partition) {
  offline_.erase(partition);
  if (const Status removed = context_.replicas.remove(partition); !removed)
    context_.log.warn("{}: {}", partition.toString(), removed.error().message());
}

void PartitionOpener::retryLater() {
  if (!retryTimer_.isSet() && !lifetime_.hasEnded()) retryTimer_.setAfter(kRetryInterval);
}

/// Retries all offline partitions in slices, then waits a second.
void PartitionOpener::retryOffline() {
  if (isImageStale_()) {
    retryLater();
    return;
  }
  const auto image = context_.image;
  const TimePoint until = context_.loop.now() + TimeSlicer::kSlice;
  bool madeProgress = false;
  for (auto next = offline_.upper_bound(retried_); next != offline_.end(); next = offline_.upper_bound(retried_)) {
    if (madeProgress && context_.loop.now() >= until) {
      retrySoon();
      return;
    }
    madeProgress = true;
    retried_ = *next;
    const image::TopicImage* topic = image->topic(retried_.topic);
    if (topic == nullptr || static_cast<std::size_t>(retried_.partition) >= topic->partitions.size())
      offline_.erase(next);
    else
      apply(*topic, retried_.partition, configOf(*image, retried_.topic));
  }
  retried_ = {};
  if (!offline_.empty()) retryLater();
}

void PartitionOpener::retrySoon() {
  (void)context_.loop.post(lifetime_.guard([this] { retryOffline(); }));
}

log::LogConfig PartitionOpener::configOf(const image::ClusterImage& image, std::string_view topic) const {
  const controller::ConfigView view(context_.config, image, context_.nodeId);
  log::LogConfig config =
      logConfigOf(view, image.topicConfigs(topic), context_.config.number("producer.id.expiration.ms"));
  config.ages = context_.ages;
  return config;
}

}  // namespace klamm::broker
