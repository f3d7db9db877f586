#include "coordinator/share_coordinator.h"

#include "coordinator/replica_partition_writer.h"

namespace klamm::broker::coordinator {
namespace {

ShareShard::Config shareShardConfig(const config::BrokerConfig& config) {
  return {.commitTimeout = Millis(config.number("share.coordinator.write.timeout.ms")),
          .loadChunkBytes = static_cast<std::size_t>(config.number("share.coordinator.load.buffer.size")),
          .updatesPerSnapshot =
              static_cast<std::size_t>(config.number("share.coordinator.snapshot.update.records.per.snapshot"))};
}

}  // namespace

ShareCoordinator::ShareCoordinator(std::int32_t brokerId, const config::BrokerConfig& config, ReplicaManager& replicas,
                                   net::Loop& loop, Random& random, const Log& log)
    : config_(shareShardConfig(config)),
      replicas_(replicas),
      loop_(loop),
      host_(brokerId, config_, std::make_unique<ReplicaPartitionWriter>(std::string(ShareShard::kTopic), replicas),
            loop, random, log, [this](ShardRuntime<ShareShard>& runtime) {
              runtime.onEffect([this, &runtime](std::int64_t offset) { deleteRecords(runtime.partition(), offset); });
            }) {}

/// Syncs the new snapshots first. A loss of power could otherwise keep the deletion, but not them.
void ShareCoordinator::deleteRecords(std::int32_t partition, std::int64_t offset) {
  const TopicPartition name{std::string(ShareShard::kTopic), partition};
  const Partition* replica = replicas_.find(name);
  if (replica == nullptr) return;
  const Uuid topicId = replica->topicId();
  const std::int32_t leaderEpoch = replica->leaderEpoch();
  const auto onSynced = [this, partition, offset, topicId, leaderEpoch](const Status& synced) {
    const Partition* current = replicas_.find(topicId, partition);
    if (!synced || current == nullptr || current->leaderEpoch() != leaderEpoch) return;
    (void)replicas_.deleteRecords(current->topicPartition(), offset);  // after a failure, the next pruning does it
  };
  const std::function<void()> sync = [this, name, onSynced] { replicas_.flush(name, lifetime_.guard(onSynced)); };
  (void)loop_.post(lifetime_.guard(sync));
}

}  // namespace klamm::broker::coordinator
