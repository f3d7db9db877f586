#include "faults/broker_commands.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/format.h"
#include "client/network/socket_network_client.h"
#include "config/node_config.h"
#include "coordinator/shard_of.h"
#include "protocol/03_metadata.h"
#include "protocol/10_find_coordinator.h"
#include "protocol/19_create_topics.h"
#include "protocol/43_elect_leaders.h"
#include "protocol/45_alter_partition_reassignments.h"
#include "protocol/46_list_partition_reassignments.h"
#include "protocol/55_describe_quorum.h"
#include "server/listener_config.h"

namespace klamm::broker::faults {
namespace {

using Partition = protocol::MetadataResponse::MetadataResponsePartition;

constexpr std::int32_t kRequestTimeoutMs = 2000;
constexpr Millis kShortestRequest{100};

struct Peer {
  net::Endpoint address;
  TimePoint deadline;
  Result<config::BrokerConfig> config;
};

[[nodiscard]] std::unexpected<Error> notReady(const Command& command, std::string_view reason) {
  if (!command.group.empty())
    return fail(ErrorCode::CoordinatorNotAvailable,
                formatted("the partition of {} for group {} {}", command.topic, command.group, reason));
  return fail(ErrorCode::LeaderNotAvailable, formatted("partition {}-{} {}", command.topic, command.partition, reason));
}

/// Connects as another broker would to the listener that Nodes::address() names.
[[nodiscard]] Result<client::ClientSettings> settingsFor(const Peer& broker) {
  KLAMM_TRY_ASSIGN(const config::BrokerConfig config, broker.config);
  KLAMM_TRY_ASSIGN(const auto listeners, config::brokerListenersOf(config));
  client::ClientSettings settings{.bootstrap = {broker.address}, .clientId = std::string(kInjectorClientId)};
  KLAMM_TRY_ASSIGN(settings.tls, server::tlsTo(config, listeners.front().name));
  KLAMM_TRY_ASSIGN(settings.sasl, server::saslToBrokers(config, listeners.front().name, {}));
  return settings;
}

/// Sends one request on a new connection and waits for the response on the calling thread.
template <class Request>
[[nodiscard]] Result<typename Request::Response> exchange(const Peer& broker, const Request& request) {
  constexpr client::NodeId kOnlyNode = -1;
  KLAMM_TRY_ASSIGN(const client::ClientSettings settings, settingsFor(broker));
  const auto loop = net::makeLoop();
  const auto transport = net::makeTransport(*loop);
  client::SocketNetworkClient network(settings, *transport, systemRandom(), {});
  const TimePoint now = loop->now();
  const auto deadline = std::clamp<TimePoint>(broker.deadline, now + kShortestRequest, now + Millis(kRequestTimeoutMs));
  Result<typename Request::Response> response;
  network.send(kOnlyNode, client::Channel::General, request, {.deadline = deadline}, [&](auto received) {
    response = std::move(received);
    loop->post([&] {
      network.shutDown();
      loop->stop();
    });
  });
  loop->run();
  if (!response && response.error().retriable())
    return fail(ErrorCode::NetworkException, broker.address.toString() + " does not respond");
  return response;
}

/// Like exchange(), but also fails if the response has an error code.
template <class Request>
[[nodiscard]] Result<typename Request::Response> sendRequest(const Peer& broker, const Request& request) {
  auto response = exchange(broker, request);
  if (!response || response->errorCode == ErrorCode::None) return response;
  if constexpr (std::is_same_v<Request, FaultRequest>) return fail(response->errorCode, response->errorMessage);
  return fail(response->errorCode, formatted("{} failed with {}", Request::kInfo.name, errorName(response->errorCode)));
}

/// Returns no partitions if the broker does not know the topic.
[[nodiscard]] Result<std::vector<Partition>> partitionsOf(const Peer& broker, const std::string& topic) {
  protocol::MetadataRequest request{.allowAutoTopicCreation = false};
  request.topics.emplace().push_back({.name = topic});
  KLAMM_TRY_ASSIGN(auto response, sendRequest(broker, request));
  return response.topics.empty() ? std::vector<Partition>() : std::move(response.topics.front().partitions);
}

[[nodiscard]] Result<Partition> describe(const Peer& broker, const Command& command) {
  KLAMM_TRY_ASSIGN(const auto partitions, partitionsOf(broker, command.topic));
  const auto count = static_cast<std::int32_t>(partitions.size());
  const std::int32_t index =
      command.group.empty() || count == 0 ? command.partition : coordinator::shardOf(command.group, count);
  for (const Partition& partition : partitions)
    if (partition.partitionIndex == index) return partition;
  if (!command.group.empty())  // this request creates the topic
    KLAMM_TRY(sendRequest(broker, protocol::FindCoordinatorRequest{.coordinatorKeys = {command.group}}));
  return notReady(command, "does not exist");
}

/// Succeeds also if the topic exists, because an earlier attempt may have created it.
[[nodiscard]] Status requestTopic(const Peer& broker, const Command& command) {
  const protocol::CreateTopicsRequest request{
      .topics = {{.name = command.topic, .numPartitions = command.partitions, .replicationFactor = command.replicas}},
      .timeoutMs = kRequestTimeoutMs};
  KLAMM_TRY_ASSIGN(const auto response, exchange(broker, request));
  for (const auto& result : response.topics) {
    if (result.errorCode == ErrorCode::None || result.errorCode == ErrorCode::TopicAlreadyExists) continue;
    const std::string reason = result.errorMessage.value_or(std::string(errorSentence(result.errorCode)));
    return fail(result.errorCode, formatted("cannot create topic {}: {}", command.topic, reason));
  }
  return {};
}

/// Succeeds if the broker knows the topic and its leaders. Requests the topic if the broker does not know it.
[[nodiscard]] Status ensureTopic(const Peer& broker, const Command& command) {
  KLAMM_TRY_ASSIGN(auto partitions, partitionsOf(broker, command.topic));
  if (partitions.empty()) {
    KLAMM_TRY(requestTopic(broker, command));
    KLAMM_TRY_ASSIGN(partitions, partitionsOf(broker, command.topic));
  }
  if (partitions.empty())
    return fail(ErrorCode::LeaderNotAvailable, formatted("topic {} has not reached every broker", command.topic));

  const auto replicas = std::ssize(partitions.front().replicaNodes);
  if ((command.partitions > 0 && command.partitions != std::ssize(partitions)) ||
      (command.replicas > 0 && command.replicas != replicas))
    return fail(ErrorCode::TopicAlreadyExists, formatted("topic {} already exists, with partitions={} replicas={}",
                                                         command.topic, partitions.size(), replicas));
  for (const Partition& partition : partitions)
    if (partition.leaderId < 0)
      return notReady({.topic = command.topic, .partition = partition.partitionIndex}, "has no leader");
  return {};
}

[[nodiscard]] Status reorderReplicas(const Peer& broker, const Command& command,
                                     const std::vector<std::int32_t>& replicas) {
  protocol::ListPartitionReassignmentsRequest list{.timeoutMs = kRequestTimeoutMs};
  list.topics.emplace().push_back({command.topic, {command.partition}});
  KLAMM_TRY_ASSIGN(const auto ongoing, sendRequest(broker, list));
  if (!ongoing.topics.empty()) return notReady(command, "is being reassigned");
  protocol::AlterPartitionReassignmentsRequest alter{.timeoutMs = kRequestTimeoutMs};
  alter.topics.push_back({command.topic, {{command.partition, replicas}}});
  KLAMM_TRY(sendRequest(broker, alter));
  return {};
}

[[nodiscard]] Status electPreferredLeader(const Peer& broker, const Command& command) {
  protocol::ElectLeadersRequest request{.timeoutMs = kRequestTimeoutMs};
  request.topicPartitions.emplace().push_back({command.topic, {command.partition}});
  KLAMM_TRY(sendRequest(broker, request));
  return {};
}

[[nodiscard]] std::optional<Peer> servingBroker(Nodes& nodes, Slot slot, TimePoint deadline) {
  const auto address = nodes.state(slot) == NodeState::Serving ? nodes.address(slot) : std::nullopt;
  return address ? std::optional(Peer{*address, deadline, nodes.settings(slot)}) : std::nullopt;
}

[[nodiscard]] bool hasCutLink(const FaultTable& faultTable, Slot slot) {
  for (Slot other = 1; other <= faultTable.nodes; ++other)
    if (faultTable.links[slot][other].isCut || faultTable.links[other][slot].isCut) return true;
  return false;
}

/// Returns false if `entry` holds another value than `expected`.
template <class T>
bool replaceIfEqual(std::atomic<T>& entry, std::type_identity_t<T> expected, std::type_identity_t<T> replacement) {
  return entry.compare_exchange_strong(expected, replacement);
}

/// Adds a one-time key to the request, and sends it.
[[nodiscard]] Result<FaultResponse> sendFaultRequest(FaultTable& faultTable, Slot slot, const Peer& broker,
                                                     FaultRequest request) {
  request.oneTimeKey = static_cast<std::int64_t>(systemRandom().next() | 1U);  // 0 means that there is no key
  std::atomic<std::int64_t>& storedKey = faultTable.oneTimeKeys[slot];
  if (!replaceIfEqual(storedKey, 0, request.oneTimeKey))
    return fail(ErrorCode::NetworkException, formatted("node {} is busy with another command", faultTable.ids[slot]));
  auto response = sendRequest(broker, request);
  replaceIfEqual(storedKey, request.oneTimeKey, 0);  // the node must ignore a request that arrives late
  if (response) return response;
  return fail(response.error().code(), formatted("node {}: {}", faultTable.ids[slot], response.error().context()));
}

}  // namespace

Status tryCreateTopic(const FaultTable& faultTable, Nodes& nodes, const Command& command, TimePoint deadline) {
  Status best = fail(ErrorCode::LeaderNotAvailable, "no broker is running");
  for (Slot slot = 1; slot <= faultTable.nodes; ++slot) {
    const auto broker = servingBroker(nodes, slot, deadline);
    if (!broker) continue;
    const Status known = ensureTopic(*broker, command);
    if (!known && !hasCutLink(faultTable, slot)) return known;
    if (!best) best = known;
  }
  return best;
}

Result<std::int32_t> findLeader(const FaultTable& faultTable, Nodes& nodes, const Command& command,
                                TimePoint deadline) {
  Result<Partition> newest = notReady(command, "has no running broker");
  for (Slot slot = 1; slot <= faultTable.nodes; ++slot) {
    const auto broker = servingBroker(nodes, slot, deadline);
    if (!broker) continue;
    auto known = describe(*broker, command);
    if (!newest || (known && known->leaderEpoch > newest->leaderEpoch)) newest = std::move(known);
  }
  if (!newest) return fail(newest.error());
  const auto slot = faultTable.slotOf(newest->leaderId);
  if (newest->leaderId < 0 || (slot && nodes.state(*slot) == NodeState::Stopped))
    return notReady(command, "has no running leader");
  return newest->leaderId;
}

Result<std::int32_t> findCoordinator(const FaultTable& faultTable, Nodes& nodes, const Command& command,
                                     TimePoint deadline) {
  return findLeader(faultTable, nodes, {.topic = "__consumer_offsets", .group = command.group}, deadline);
}

Result<std::int32_t> findController(const FaultTable& faultTable, Nodes& nodes, TimePoint deadline) {
  const protocol::DescribeQuorumRequest request{
      .topics = {{.topicName = "__cluster_metadata", .partitions = {{.partitionIndex = 0}}}}};
  Result<std::int32_t> newest = fail(ErrorCode::LeaderNotAvailable, "no broker can reach an active controller");
  std::int32_t epoch = -1;
  for (Slot slot = 1; slot <= faultTable.nodes; ++slot) {
    const auto broker = servingBroker(nodes, slot, deadline);
    if (!broker) continue;
    const auto response = sendRequest(*broker, request);
    if (!response && !response.error().retriable()) return fail(response.error());
    if (!response || response->topics.empty()) continue;
    for (const auto& quorum : response->topics.front().partitions) {
      if (quorum.errorCode != ErrorCode::None || quorum.leaderEpoch <= epoch) continue;
      epoch = quorum.leaderEpoch;
      newest = quorum.leaderId;
    }
  }
  return newest;
}

Status tryDropConnections(FaultTable& faultTable, Nodes& nodes, Slot slot, const Command& command) {
  const auto broker = servingBroker(nodes, slot, TimePoint::max());
  if (!broker && command.node == kAnySlot) return {};
  if (!broker) return fail(ErrorCode::IllegalState, formatted("node {} does not serve clients", faultTable.ids[slot]));
  const std::uint64_t client = command.clientId.empty() ? kEveryClient : nameHash(command.clientId);
  if (replaceIfEqual(faultTable.drops[slot], 0, client)) {
    // The node reads the entry when the injector connects. Any response shows that it has done so.
    (void)sendRequest(*broker, protocol::MetadataRequest());
    const bool wasUnread = replaceIfEqual(faultTable.drops[slot], client, 0);
    if (!wasUnread) return {};
  }
  return fail(ErrorCode::NetworkException, formatted("node {} does not respond", faultTable.ids[slot]));
}

Status tryExpireMembers(FaultTable& faultTable, Nodes& nodes, const Command& command, std::int64_t commandId,
                        TimePoint deadline) {
  KLAMM_TRY_ASSIGN(const std::int32_t id, findCoordinator(faultTable, nodes, command, deadline));
  const auto slot = faultTable.slotOf(id);
  const auto broker = slot ? servingBroker(nodes, *slot, deadline) : std::nullopt;
  if (!broker) return fail(ErrorCode::NotCoordinator, formatted("the coordinator, node {}, does not respond", id));
  const FaultRequest request{.task = Task::ExpireMembers,
                             .commandId = commandId,
                             .groupId = command.group,
                             .memberClientId = command.clientId};
  KLAMM_TRY(sendFaultRequest(faultTable, *slot, *broker, request));
  return {};
}

Status tryOnAllBrokers(FaultTable& faultTable, Nodes& nodes, Task task, TimePoint deadline) {
  std::size_t running = 0;
  bool isCut = false;
  for (Slot slot = 1; slot <= faultTable.nodes; ++slot) {
    if (nodes.state(slot) == NodeState::Serving || nodes.state(slot) == NodeState::Starting) ++running;
    isCut |= hasCutLink(faultTable, slot);
  }
  const bool canElect = !isCut && running > faultTable.nodes / 2;
  for (Slot slot = 1; slot <= faultTable.nodes; ++slot) {
    const NodeState state = nodes.state(slot);
    if (state == NodeState::Starting && canElect)
      return fail(ErrorCode::NetworkException, formatted("node {} has not joined the cluster", faultTable.ids[slot]));
    const NodeAvailability notServing =
        state == NodeState::Stopped && canElect ? NodeAvailability::FailingOver : NodeAvailability::Unavailable;
    faultTable.availability[slot] = state == NodeState::Serving ? NodeAvailability::Serving : notServing;
  }
  std::optional<std::int32_t> previous;
  for (Slot slot = 1; slot <= faultTable.nodes; ++slot) {
    const auto broker = servingBroker(nodes, slot, deadline);
    if (!broker) continue;
    KLAMM_TRY_ASSIGN(const FaultResponse response, sendFaultRequest(faultTable, slot, *broker, {.task = task}));
    // Otherwise each of two brokers might leave a partition to the other.
    if (canElect && previous && *previous != response.leaderEpochSum)
      return fail(ErrorCode::LeaderNotAvailable, "the brokers do not agree on the leaders");
    previous = response.leaderEpochSum;
  }
  return {};
}

Status tryMoveLeader(const FaultTable& faultTable, Nodes& nodes, const Command& command, TimePoint deadline) {
  const std::int32_t id = faultTable.ids[command.node];
  const auto target = servingBroker(nodes, command.node, deadline);
  if (!target) return fail(ErrorCode::IllegalState, formatted("node {} does not serve clients", id));
  KLAMM_TRY_ASSIGN(Partition partition, describe(*target, command));
  auto& replicas = partition.replicaNodes;
  const auto replica = std::find(replicas.begin(), replicas.end(), id);
  if (replica == replicas.end()) {
    return fail(ErrorCode::IllegalState, formatted("node {} has no replica of {}-{} (replicas: {})", id, command.topic,
                                                   command.partition, joinedWith(replicas, ", ")));
  }
  if (std::count(partition.isrNodes.begin(), partition.isrNodes.end(), id) == 0)
    return notReady(command, formatted("is not in sync on node {}", id));
  if (replica != replicas.begin()) {
    std::rotate(replicas.begin(), replica, replica + 1);
    KLAMM_TRY(reorderReplicas(*target, command, replicas));
  }
  KLAMM_TRY(electPreferredLeader(*target, command));
  for (Slot slot = 1; slot <= faultTable.nodes; ++slot) {
    const auto broker = servingBroker(nodes, slot, deadline);
    if (!broker || (slot != command.node && hasCutLink(faultTable, slot))) continue;
    KLAMM_TRY_ASSIGN(const Partition known, describe(*broker, command));
    if (known.leaderId != id)
      return notReady(command, formatted("still has leader {} on node {}", known.leaderId, faultTable.ids[slot]));
  }
  return {};
}

}  // namespace klamm::broker::faults
