#include "faults/leaders.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "protocol/03_metadata.h"
#include "protocol/43_elect_leaders.h"
#include "protocol/45_alter_partition_reassignments.h"
#include "protocol/46_list_partition_reassignments.h"
#include "protocol/frame.h"

namespace klamm::broker::faults {
namespace {

using Partition = protocol::MetadataResponse::MetadataResponsePartition;

constexpr std::int32_t kRequestTimeoutMs = 2000;
constexpr Millis kShortestRequest{100};

struct Peer {
  net::Endpoint address;
  TimePoint deadline;
};

[[nodiscard]] tl::unexpected<Error> notReady(const Command& command, std::string_view reason) {
  return fail(ErrorCode::LeaderNotAvailable,
              fmt::format("partition {}-{} {}", command.topic, command.partition, reason));
}

/// Sends one frame on a new connection and waits for the response on the calling thread.
[[nodiscard]] Result<Buffer> roundTrip(const Peer& broker, Parts frame) {
  struct Receiver final : net::ConnectionHandler {
    explicit Receiver(net::Loop& running) : loop(running) {}
    void onFrame(net::Connection&, Buffer received) override {
      response = std::move(received);
      loop.stop();
    }
    void onClosed(net::Connection&, const Error&) override { loop.stop(); }
    net::Loop& loop;
    Buffer response;
  };
  const auto loop = net::makeLoop();
  const auto transport = net::makeTransport(*loop);
  const auto receiver = std::make_shared<Receiver>(*loop);
  const TimePoint now = loop->now();
  const auto deadline = std::clamp<TimePoint>(broker.deadline, now + kShortestRequest, now + Millis(kRequestTimeoutMs));
  KLAMM_TRY(transport->connect(broker.address, {}, deadline, receiver)->send(std::move(frame)));
  (void)loop->schedule(deadline, [&loop] { loop->stop(); });
  loop->run();
  if (!receiver->response.empty()) return receiver->response;
  return fail(ErrorCode::NetworkException, broker.address.toString() + " does not respond to a plaintext request");
}

template <class Request>
[[nodiscard]] Result<typename Request::Response> sendRequest(const Peer& broker, const Request& request) {
  const std::int16_t version = protocol::apiInfo(Request::kApiKey).stableVersions.last;
  KLAMM_TRY_ASSIGN(Parts frame, protocol::encodeRequest(request, version, 0, std::string(kInjectorClientId)));
  KLAMM_TRY_ASSIGN(const Buffer received, roundTrip(broker, std::move(frame)));
  KLAMM_TRY_ASSIGN(const auto parsed, protocol::parseResponse(received, Request::kApiKey, version));
  auto response = protocol::decode<typename Request::Response>(parsed.body, version);
  if (!response || response->errorCode == ErrorCode::None) return response;
  return fail(response->errorCode,
              fmt::format("{} failed with {}", Request::kInfo.name, errorName(response->errorCode)));
}

[[nodiscard]] Result<Partition> describe(const Peer& broker, const Command& command) {
  protocol::MetadataRequest request{.allowAutoTopicCreation = false};
  request.topics.emplace().push_back({.name = command.topic});
  KLAMM_TRY_ASSIGN(const auto response, sendRequest(broker, request));
  for (const auto& topic : response.topics)
    for (const Partition& partition : topic.partitions)
      if (partition.partitionIndex == command.partition) return partition;
  return notReady(command, "does not exist");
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
  return address ? std::optional(Peer{*address, deadline}) : std::nullopt;
}

[[nodiscard]] bool hasCutLink(const Board& board, Slot slot) {
  for (Slot other = 1; other <= board.nodes; ++other)
    if (board.links[slot][other].isCut || board.links[other][slot].isCut) return true;
  return false;
}

}  // namespace

Result<std::int32_t> findLeader(const Board& board, Nodes& nodes, const Command& command, TimePoint deadline) {
  Result<Partition> newest = notReady(command, "has no running broker");
  for (Slot slot = 1; slot <= board.nodes; ++slot) {
    const auto broker = servingBroker(nodes, slot, deadline);
    if (!broker) continue;
    auto known = describe(*broker, command);
    if (!newest || (known && known->leaderEpoch > newest->leaderEpoch)) newest = std::move(known);
  }
  if (!newest) return fail(newest.error());
  const auto slot = board.slotOf(newest->leaderId);
  if (newest->leaderId < 0 || (slot && nodes.state(*slot) == NodeState::Stopped))
    return notReady(command, "has no running leader");
  return newest->leaderId;
}

Status tryMoveLeader(const Board& board, Nodes& nodes, const Command& command, TimePoint deadline) {
  const std::int32_t id = board.ids[command.node];
  const auto target = servingBroker(nodes, command.node, deadline);
  if (!target) return fail(ErrorCode::IllegalState, fmt::format("node {} does not serve clients", id));
  KLAMM_TRY_ASSIGN(Partition partition, describe(*target, command));
  auto& replicas = partition.replicaNodes;
  const auto replica = std::find(replicas.begin(), replicas.end(), id);
  if (replica == replicas.end()) {
    return fail(ErrorCode::IllegalState, fmt::format("node {} has no replica of {}-{} (replicas: {})", id,
                                                     command.topic, command.partition, fmt::join(replicas, ", ")));
  }
  if (std::count(partition.isrNodes.begin(), partition.isrNodes.end(), id) == 0)
    return notReady(command, fmt::format("is not in sync on node {}", id));
  if (replica != replicas.begin()) {
    std::rotate(replicas.begin(), replica, replica + 1);
    KLAMM_TRY(reorderReplicas(*target, command, replicas));
  }
  KLAMM_TRY(electPreferredLeader(*target, command));
  for (Slot slot = 1; slot <= board.nodes; ++slot) {
    const auto broker = servingBroker(nodes, slot, deadline);
    if (!broker || (slot != command.node && hasCutLink(board, slot))) continue;
    KLAMM_TRY_ASSIGN(const Partition known, describe(*broker, command));
    if (known.leaderId != id)
      return notReady(command, fmt::format("still has leader {} on node {}", known.leaderId, board.ids[slot]));
  }
  return {};
}

}  // namespace klamm::broker::faults
