#include "sim/cluster/requests.h"

namespace klamm::cluster_sim {
namespace {

using broker::BrokerContext;

/// This topic is deleted and created again.
constexpr const char* kTransient = "transient";

void deleteTopic(BrokerContext& broker, const char* name) {
  protocol::DeleteTopicsRequest request;
  request.topics.emplace_back().name = name;
  request.timeoutMs = 3000;
  broker.controller.deleteTopics(std::move(request), [](const auto&) {});
}

/// Throttles replication so that a replica needs a few seconds to copy a log.
void throttle(BrokerContext& broker, const std::string& topic, const std::string& side) {
  constexpr std::int8_t kTopicResource = 2;
  constexpr std::int8_t kBrokerResource = 4;
  protocol::IncrementalAlterConfigsRequest request;
  request.resources.push_back({kTopicResource, topic, {{side + ".replication.throttled.replicas", 0, "*"}}});
  request.resources.push_back({kBrokerResource, "", {{side + ".replication.throttled.rate", 0, "2000"}}});
  broker.controller.incrementalAlterConfigs(std::move(request), [](const auto&) {});
}

}  // namespace

void Requests::createTopic(BrokerContext& broker, const char* name, std::int32_t partitions, Configs configs) {
  protocol::CreateTopicsRequest request;
  request.topics.push_back({.name = name,
                            .numPartitions = partitions,
                            .replicationFactor = 3,
                            .assignments = {},
                            .configs = std::move(configs)});
  request.timeoutMs = 3000;
  broker.controller.createTopics(std::move(request), [](const auto&) {});
}

void Requests::start() {
  for (std::int32_t id = 1; id <= cluster_.brokers(); ++id) {
    if (!cluster_.serves(id)) continue;
    BrokerContext& broker = cluster_.node(id)->context();
    broker.loop.post([this, &broker] { sendSome(broker); });
  }
  next_ = cluster_.scheduler.schedule(cluster_.scheduler.now() + Millis(cluster_.below(400)), [this] { start(); });
}

void Requests::sendSome(BrokerContext& broker) {
  for (const char* topic : {kTopic, kTransient}) {
    const broker::Partition* replica = broker.replicas.find({topic, 0});
    if (replica == nullptr || !replica->isLeader()) continue;
    if (cluster_.onceIn(2)) produce(broker, *replica);
    if (cluster_.onceIn(30)) deleteRecords(broker, *replica);
  }
  if (cluster_.onceIn(100)) createTopic(broker, kTransient, 1);
  if (cluster_.onceIn(60)) deleteTopic(broker, kTransient);
  if (cluster_.onceIn(60)) allocateProducerIds(broker);
  if (reassigns_ && cluster_.onceIn(20)) reassign(broker);
}

void Requests::produce(BrokerContext& broker, const broker::Partition& leader) {
  const auto check = [this, &broker, topic = leader.topicId(), value = ++lastValue_](const auto& result) {
    if (result.error) return;
    // The history sees the record only after this event ends.
    broker::Partition* replica = broker.replicas.find(topic, 0);
    if (replica == nullptr || replica->highWatermark() <= result.baseOffset ||
        Cluster::read(*replica, result.baseOffset).at(0).value != std::to_string(value))
      cluster_.reportViolation("an acknowledged record is not committed", "node {}: offset {}", broker.nodeId,
                               result.baseOffset);
  };
  cluster_.produce(broker.nodeId, leader.topicPartition(), std::to_string(lastValue_), check);
}

void Requests::deleteRecords(BrokerContext& broker, const broker::Partition& leader) {
  const std::int64_t offset = std::max<std::int64_t>(0, leader.highWatermark() - cluster_.below(3));
  invariants_.history(leader.topicId(), 0).allowDeletionBelow(offset);
  if (!broker.replicas.deleteRecords(leader.topicPartition(), offset)) return;
  const auto check = [this, &broker, topic = leader.topicId(), offset](ErrorCode error) {
    const broker::Partition* replica = broker.replicas.find(topic, 0);
    if (error != ErrorCode::None || replica == nullptr) return;
    for (const std::int32_t id : replica->assignment().isr)
      if (id != broker.nodeId) invariants_.history(topic, 0).expectDeleted(id, offset);
  };
  broker.replicas.awaitLowWatermark(leader.topicPartition(), offset, Millis(3000), check);
}

/// Moves a partition to two or three brokers, and may throttle or cancel the move.
void Requests::reassign(BrokerContext& broker) {
  const auto topic = cluster_.anyOf(cluster_.image()->topics());
  const std::int32_t index = cluster_.below(std::ssize(topic->partitions));
  std::vector<std::int32_t> target;
  for (std::int32_t id = 1; id <= cluster_.brokers(); ++id) target.insert(target.begin() + cluster_.below(id), id);
  target.resize(cluster_.onceIn(3) ? 2 : 3);
  cluster_.trace.logEvent("node {} is asked to move {}-{} to {}", broker.nodeId, topic->name, index, target);
  broker.controller.alterPartitionReassignments({1000, true, {{topic->name, {{index, target}}}}}, [](const auto&) {});
  if (cluster_.onceIn(4)) throttle(broker, topic->name, cluster_.onceIn(2) ? "leader" : "follower");
  if (!cancels_ || cluster_.onceIn(2)) return;
  const Millis delay(cluster_.below(cluster_.onceIn(2) ? 50 : 1000));
  broker.loop.schedule(broker.loop.now() + delay, [this, &broker, topic, index] {
    cluster_.trace.logEvent("node {} is asked to cancel the move of {}-{}", broker.nodeId, topic->name, index);
    broker.controller.alterPartitionReassignments({1000, true, {{topic->name, {{index, std::nullopt}}}}},
                                                  [](const auto&) {});
  });
}

void Requests::allocateProducerIds(BrokerContext& broker) {
  broker.controller.allocateProducerIds({broker.nodeId, broker.brokerEpoch}, [this](const auto& block) {
    if (block.errorCode == ErrorCode::None) invariants_.producerIdsGiven(block.producerIdStart);
  });
}

}  // namespace klamm::cluster_sim
