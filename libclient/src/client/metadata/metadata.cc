#include "client/metadata/metadata.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/format.h"
#include "base/interruptible_wait.h"
#include "base/mutex.h"
#include "client/errors/cause.h"

namespace klamm::client {

const TopicMetadata* ClusterSnapshot::topic(std::string_view name) const noexcept {
  const auto* entry = topics.get(name);
  return entry != nullptr ? entry->get() : nullptr;
}

const TopicMetadata* ClusterSnapshot::topic(const Uuid& id) const noexcept {
  const std::string* name = namesById.get(id);
  return name != nullptr ? topic(*name) : nullptr;
}

const PartitionMetadata* ClusterSnapshot::partition(std::string_view name, std::int32_t partition) const noexcept {
  const TopicMetadata* found = topic(name);
  if (found == nullptr || partition < 0 || static_cast<std::size_t>(partition) >= found->partitions.size())
    return nullptr;
  return &found->partitions[static_cast<std::size_t>(partition)];
}

const Node* ClusterSnapshot::node(NodeId id) const noexcept {
  const auto at = nodes.find(id);
  return at == nodes.end() ? nullptr : &at->second;
}

std::vector<PartitionInfo> ClusterSnapshot::partitionInfos(std::string_view name) const {
  std::vector<PartitionInfo> infos;
  const TopicMetadata* found = topic(name);
  if (found == nullptr) return infos;
  const auto nodesOf = [this](const std::vector<NodeId>& ids) {
    std::vector<Node> list;
    for (const NodeId id : ids) {
      const Node* known = node(id);
      list.push_back(known != nullptr ? *known : Node{.id = id});
    }
    return list;
  };
  for (const PartitionMetadata& from : found->partitions) {
    PartitionInfo info;
    info.topic = found->name;
    info.partition = from.partition;
    if (const Node* leader = node(from.leader); leader != nullptr) info.leader = *leader;
    info.replicas = nodesOf(from.replicas);
    info.inSyncReplicas = nodesOf(from.isr);
    info.offlineReplicas = nodesOf(from.offlineReplicas);
    infos.push_back(std::move(info));
  }
  return infos;
}

std::string whyMissing(const ClusterSnapshot& cluster, const TopicPartition& partition) {
  const TopicMetadata* topic = cluster.topic(partition.topic);
  if (topic == nullptr) return {};
  if (topic->error == ErrorCode::UnknownTopicOrPartition) return formatted("topic '{}' does not exist", topic->name);
  if (topic->error != ErrorCode::None) return formatted("topic '{}': {}", topic->name, errorSentence(topic->error));
  const PartitionMetadata* known = cluster.partition(partition.topic, partition.partition);
  if (known == nullptr) {
    return formatted("topic '{}' has {} partitions and no partition {}", topic->name, topic->partitions.size(),
                     partition.partition);
  }
  return known->leader < 0 ? partition.toString() + " has no leader" : std::string();
}

Result<Snapshot> awaitUpdate(Metadata& metadata, std::uint64_t after, TimePoint deadline,
                             const detail::Interruptible* caller) {
  const auto withoutWaiting = [&]() -> Result<Snapshot> {
    if (Snapshot latest = metadata.snapshot(); latest->version > after) return latest;
    return fail(ErrorCode::RequestTimedOut, "no metadata received in time");
  };
  if (deadline <= systemClock().now()) return withoutWaiting();
  struct Wait {
    Mutex mutex = {};
    CondVar arrived = {};
    std::optional<Result<Snapshot>> result = {};
  };
  const auto wait = std::make_shared<Wait>();  // shared, because the waiter may outlive this call
  const auto complete = [wait](Result<Snapshot> result) {
    const MutexLock lock(wait->mutex);
    if (!wait->result) wait->result = std::move(result);
    wait->arrived.notifyAll();
  };
  // A failing client may destroy the waiter without calling it.
  std::shared_ptr<void> lost(nullptr, [complete](void*) { complete(fail(outOfMemory())); });
  metadata.await(after, deadline,
                 [complete, lost = std::move(lost)](Result<Snapshot> result) { complete(std::move(result)); });
  // The I/O thread's timeout is better, because it names the cause. But a callback there may be waiting for our caller.
  constexpr Millis kGracePeriod{200};
  const TimePoint limit = std::min(deadline, TimePoint::max() - kGracePeriod) + kGracePeriod;
  {
    const MutexLock lock(wait->mutex);
    const bool hasResult =
        waitUnlessInterrupted(wait->arrived, wait->mutex, limit, caller, [&] { return wait->result.has_value(); });
    if (hasResult) return *std::move(wait->result);
  }
  if (isInterrupted(caller)) return fail(detail::stoppedError());
  return withoutWaiting();
}

}  // namespace klamm::client
