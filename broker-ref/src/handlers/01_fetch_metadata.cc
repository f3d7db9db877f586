// Fetch: v4-18, on controllers
// * Voters and brokers read the metadata log from its leader. A voter's fetch offset shows what it has on disk
// Version notes:
// * v12: diverging epochs, leadership, snapshots

#include <algorithm>

#include "handlers/quorum_request.h"
#include "protocol/field_versions.h"

namespace klamm::broker::handlers {
namespace {

constexpr std::int32_t kMaxMillis = 30'000;
/// The first version in which the quorum sends the leader's address. The field itself exists one version earlier.
constexpr std::int16_t kLeaderAddress = 17;

/// Omits the leader, diverging epoch and snapshot id in versions that lack them. Only replicas need those fields.
protocol::FetchResponse responseForVersion(std::int16_t version, const raft::FetchResponse& response) {
  protocol::FetchResponse wire = raft::toWire(response);
  if (protocol::versions::fetch_response::responses::partitions::kCurrentLeader.contains(version)) return wire;
  auto& partition = wire.responses.front().partitions.front();
  partition.currentLeader = {};
  partition.divergingEpoch = {};
  partition.snapshotId = {};
  return wire;
}

/// Old versions have an error code only in each partition.
protocol::FetchResponse denyEach(const protocol::FetchRequest& request) {
  protocol::FetchResponse response;
  for (const auto& topic : request.topics) {
    response.responses.emplace_back().topic = topic.topic;
    for (const auto& partition : topic.partitions)
      response.responses.back().partitions.push_back({partition.partition, ErrorCode::ClusterAuthorizationFailed});
  }
  return response;
}

struct FetchMetadata {
  using Request = protocol::FetchRequest;
  static void handle(Context& context, const Request& request, Reply<Request::Response> reply) {
    if (!protocol::versions::fetch_response::kErrorCode.contains(context.version()) &&
        !allowsOnCluster(context, Operation::ClusterAction)) {
      reply(denyEach(request));
      return;
    }
    if (isRejected(context, request, reply)) return;
    const auto maxBytes = static_cast<std::size_t>(std::clamp(request.maxBytes, 0, raft::kFetchMaxBytes));
    const std::chrono::milliseconds wait(std::clamp(request.maxWaitMs, 0, kMaxMillis));
    const auto toWire = [version = context.version()](const auto& response) {
      return responseForVersion(version, response);
    };
    context.broker.raft.serve(*raft::fromWire(request), maxBytes, wait,
                              respondWith(context, std::move(reply), kLeaderAddress, toWire));
  }
};

}  // namespace

KLAMM_HANDLER(FetchMetadata)

}  // namespace klamm::broker::handlers
