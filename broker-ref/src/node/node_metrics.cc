#include "node/node_metrics.h"

#include <algorithm>
#include <utility>

#include "handlers/broker_context.h"
#include "raft/raft_driver.h"
#include "replica/replica_manager.h"

namespace klamm::broker {
namespace {

void countReplica(Partition& partition, NodeMetrics& state) {
  ++state.partitions;
  if (!partition.isLeader()) return;
  ++state.leaders;
  const PartitionAssignment& assignment = partition.assignment();
  // As in Kafka, the replicas that a reassignment adds do not count as missing.
  const auto* known = state.image->partition(assignment.partition.topic, assignment.partition.partition);
  const std::size_t adding = known == nullptr ? 0 : known->addingReplicas.size();
  if (assignment.isr.size() + adding < assignment.replicas.size()) ++state.underReplicated;
  if (assignment.isr.size() < partition.minInSyncReplicas()) ++state.underMinIsr;
  for (const std::int32_t replica : assignment.replicas) {
    if (const std::int64_t offset = partition.inSync().fetchOffsetOf(replica); offset >= 0)
      state.maxLag[replica] = std::max(state.maxLag[replica], partition.logEndOffset() - offset);
  }
}

}  // namespace

void readNodeMetrics(BrokerContext& controllerContext, std::function<void(NodeMetrics)> done) {
  ReplicaManager& replicas = controllerContext.replicas;
  const raft::QuorumCore& quorum = controllerContext.raft.core();
  NodeMetrics state{.isrShrinks = replicas.isrShrinks(),
                    .isrExpands = replicas.isrExpands(),
                    .isActiveController = quorum.isLeader(),
                    .quorumEpoch = quorum.epoch(),
                    .quorumHighWatermark = quorum.highWatermark(),
                    .image = controllerContext.image};
  controllerContext.slicer.run([&replicas, state, done = std::move(done), cursor = TopicPartition()]() mutable {
    Partition* partition = replicas.after(cursor);
    if (partition == nullptr) {
      done(std::move(state));
      return false;
    }
    cursor = partition->topicPartition();
    countReplica(*partition, state);
    return true;
  });
}

}  // namespace klamm::broker
