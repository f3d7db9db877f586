#include "faults/expiration_runner.h"

#include <algorithm>

#include "controller/effective_config.h"
#include "coordinator/group_coordinator.h"
#include "coordinator/shard_of.h"
#include "coordinator/transaction_coordinator.h"
#include "replica/log_cleaner_manager.h"
#include "replica/retention_checker.h"
#include "share/share_services.h"

namespace klamm::broker::faults {
namespace {

[[nodiscard]] std::unexpected<Error> unfinished(std::string reason) {
  return fail(ErrorCode::RequestTimedOut, std::move(reason));
}

[[nodiscard]] bool isLoadingShards(BrokerContext& broker) {
  const auto isLoading = [](const auto& hosted) {
    return hosted.isLeader && hosted.runtime->availability() != ErrorCode::None;
  };
  return std::ranges::any_of(broker.groups.shards().hostedShards(), isLoading) ||
         std::ranges::any_of(broker.transactions.shards().hostedShards(), isLoading);
}

/// Returns true while the high watermark may be lower than under the former leader. Nothing past it can expire.
[[nodiscard]] bool isNewLeader(const broker::Partition* partition) {
  return partition != nullptr && partition->isLeader() && partition->highWatermark() < partition->epochStartOffset();
}

/// Returns the transactions that are ending or have run out of time.
std::vector<coordinator::TransactionRecord> resetTransactionTimers(BrokerContext& broker) {
  std::vector<coordinator::TransactionRecord> ending;
  for (const auto& hosted : broker.transactions.shards().hostedShards())
    hosted.runtime->shard().resetTimers(hosted.runtime->moment(), ending);
  broker.transactions.shards().updateTimer();
  return ending;
}

}  // namespace

std::int32_t sumOfLeaderEpochs(const image::ClusterImage& image) {
  std::int64_t sum = 0;
  for (const auto& topic : image.topics())
    for (const image::PartitionImage& partition : topic->partitions) sum += partition.leaderEpoch;
  return static_cast<std::int32_t>(sum);
}

void ExpirationRunner::catchUp(BrokerContext& broker) {
  const std::size_t advances = faultTable_.advances.count;
  const auto hasCaughtUp = [&](const TopicPartition& name) { return !isNewLeader(broker.replicas.find(name)); };
  const std::size_t caughtUp = std::erase_if(newlyLed_, hasCaughtUp);
  if (caughtUp > 0) checkedAdvances_ = 0;
  if (advances == 0) return;
  if (advances == checkedAdvances_ && broker.image->offset() == seenImage_) return;
  if (isLoadingShards(broker)) return;
  if (broker.ages.advancedSince(broker.clock.wallMillis()) > 0) return;  // the results would age too
  seenImage_ = broker.image->offset();
  if (advances != checkedAdvances_ || sumOfLeaderEpochs(*broker.image) != checkedEpochs_) startChecks(broker);
}

NodeAvailability ExpirationRunner::availabilityOf(std::int32_t nodeId) const {
  const std::optional<Slot> slot = faultTable_.slotOf(nodeId);
  return slot ? faultTable_.availability[*slot].load() : NodeAvailability::Unavailable;
}

Status ExpirationRunner::checkLeaders(BrokerContext& broker) const {
  const auto serves = [this](std::int32_t id) { return availabilityOf(id) == NodeAvailability::Serving; };
  for (const auto& topic : broker.image->topics()) {
    TopicPartition name{topic->name, 0};
    for (const image::PartitionImage& state : topic->partitions) {
      const bool isMoving =
          availabilityOf(state.leader) == NodeAvailability::FailingOver && std::ranges::any_of(state.isr, serves);
      const auto* own = broker.replicas.find(name);
      const bool isNew =
          isNewLeader(own) && state.isr.size() >= own->minInSyncReplicas() && std::ranges::all_of(state.isr, serves);
      if (isMoving || isNew) return unfinished(formatted("partition {} is changing its leader", name.toString()));
      ++name.partition;
    }
  }
  return isLoadingShards(broker) ? unfinished("a coordinator is still loading") : Status();
}

bool ExpirationRunner::waitsForNode(const BrokerContext& broker, const TopicPartition& name) const {
  const image::PartitionImage* state = broker.image->partition(name.topic, name.partition);
  if (state == nullptr) return false;
  const auto serves = [this](std::int32_t id) { return availabilityOf(id) == NodeAvailability::Serving; };
  if (!serves(state->leader)) return true;
  const controller::ConfigView view(broker.config, *broker.image, broker.nodeId);
  const std::int64_t configured = view.topicNumber("min.insync.replicas", broker.image->topicConfigs(name.topic));
  const auto minInSync = std::min<std::int64_t>(configured, std::ssize(state->replicas));
  return std::ssize(state->isr) < minInSync && !std::ranges::all_of(state->replicas, serves);
}

Status ExpirationRunner::endTransactions(BrokerContext& broker) const {
  KLAMM_TRY(checkLeaders(broker));
  const auto serves = [this](std::int32_t id) { return availabilityOf(id) == NodeAvailability::Serving; };
  const auto takesMarkers = [&](const TopicPartition& name) {
    const image::PartitionImage* state = broker.image->partition(name.topic, name.partition);
    return state == nullptr || serves(state->leader);
  };
  const auto shards = static_cast<std::int32_t>(broker.transactions.shards().hostedShards().size());
  for (const auto& ending : resetTransactionTimers(broker)) {
    const TopicPartition log{"__transaction_state", coordinator::shardOf(ending.transactionalId, shards)};
    if (waitsForNode(broker, log)) continue;
    if (ending.value->startMillis <= faultTable_.advanceBegan &&
        std::ranges::all_of(ending.value->partitions, takesMarkers))
      return unfinished(formatted("the transaction of '{:.255}' has not ended", ending.transactionalId));
  }
  return {};
}

void ExpirationRunner::startChecks(BrokerContext& broker) {
  if (!isLoadingShards(broker)) {  // otherwise catchUp() must repeat this
    checkedAdvances_ = faultTable_.advances.count;
    checkedEpochs_ = sumOfLeaderEpochs(*broker.image);
    resetTransactionTimers(broker);
  }
  for (const auto& hosted : broker.groups.shards().hostedShards())
    broker.groups.shards().run(*hosted.runtime, &coordinator::GroupShard::restartExpiry);
  pendingShareWrites_.clear();
  for (auto& [groupId, group] : broker.shares->sessions()) {
    group.refresh();
    for (const auto& [id, partition] : group.partitions())
      pendingShareWrites_.push_back({.partition = partition, .lastChange = partition->lastChange()});
  }
  dirtyEnds_.clear();
  TopicPartition name;
  while (auto* partition = broker.replicas.after(name)) {
    name = partition->topicPartition();
    log::PartitionLog& log = partition->log();
    if (isNewLeader(partition)) newlyLed_.insert(name);
    log.expireProducers(std::chrono::duration_cast<Millis>(broker.clock.now().time_since_epoch()).count());
    if (broker.retention->check(*partition) && log.logStartOffset() == log.logEndOffset())
      (void)log.roll(broker.clock.wallMillis());  // housekeeping would do this some seconds later, and retries
    if (broker.cleaner->skipBackoffIfDue(*partition))
      dirtyEnds_[name] = log.dirtySection(broker.clock.wallMillis()).endOffset;
  }
}

Status ExpirationRunner::finishChecks(BrokerContext& broker) const {
  for (const auto& hosted : broker.groups.shards().hostedShards())
    if (hosted.runtime->shard().isExpiring()) return unfinished("committed offsets are still expiring");
  for (const auto& [name, end] : dirtyEnds_) {
    auto* partition = broker.replicas.find(name);
    if (partition != nullptr && partition->log().firstDirtyOffset() < end &&
        broker.cleaner->skipBackoffIfDue(*partition))
      return unfinished(formatted("partition {} is still being compacted", name.toString()));
  }
  for (const PendingShareWrites& due : pendingShareWrites_) {
    const auto partition = due.partition.lock();
    const auto awaited = partition ? partition->awaitedPartition(due.lastChange) : std::nullopt;
    if (awaited && !waitsForNode(broker, *awaited))
      return unfinished(formatted("a share group is still writing to {}", awaited->toString()));
  }
  return {};
}

}  // namespace klamm::broker::faults
