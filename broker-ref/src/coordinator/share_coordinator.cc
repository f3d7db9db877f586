#include "coordinator/share_coordinator.h"

#include "coordinator/replica_partition_writer.h"

namespace klamm::broker::coordinator {

ShareCoordinator::ShareCoordinator(std::int32_t brokerId, const config::BrokerConfig& config, ReplicaManager& replicas,
                                   net::Loop& loop, Random& random, const Log& log)
    : config_{Millis(config.number("share.coordinator.write.timeout.ms")),
              static_cast<std::size_t>(config.number("share.coordinator.load.buffer.size")),
              static_cast<std::size_t>(config.number("share.coordinator.snapshot.update.records.per.snapshot"))},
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
  const auto cut = [this, partition, offset, id = replica->topicId(),
                    epoch = replica->leaderEpoch()](const Status& synced) {
    const Partition* same = replicas_.find(id, partition);
    // After a failure, the next pruning deletes these records too.
    if (synced && same != nullptr && same->leaderEpoch() == epoch)
      (void)replicas_.deleteRecords(same->topicPartition(), offset);
  };
  (void)loop_.post(
      lifetime_.guard(std::function<void()>([this, name, cut] { replicas_.flush(name, lifetime_.guard(cut)); })));
}

}  // namespace klamm::broker::coordinator
