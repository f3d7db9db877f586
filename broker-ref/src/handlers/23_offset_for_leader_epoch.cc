// OffsetForLeaderEpoch: v2-4
// * Returns the end offset of an epoch. Consumers and followers validate their position with it after a leader change
// * An unknown epoch returns epoch -1 and offset -1, without an error

#include "protocol/23_offset_for_leader_epoch.h"

#include "handlers/authorization.h"
#include "replica/replica_manager.h"

namespace klamm::broker::handlers {
namespace {

using server::Operation;
using server::ResourceType;

struct OffsetForLeaderEpoch {
  using Request = protocol::OffsetForLeaderEpochRequest;
  using Response = protocol::OffsetForLeaderEpochResponse;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    Response response;
    const bool isBroker = holdsOnCluster(context, Operation::ClusterAction);
    for (const auto& topic : request.topics) {
      auto& out = response.topics.emplace_back();
      out.topic = topic.topic;
      const bool isAllowed = isBroker || context.request.allows(Operation::Describe, ResourceType::Topic, topic.topic);
      for (const auto& requested : topic.partitions) {
        auto& result = out.partitions.emplace_back();
        result.partition = requested.partition;
        result.errorCode = isAllowed ? findEnd(context.broker.replicas, topic.topic, requested, result)
                                     : ErrorCode::TopicAuthorizationFailed;
        co_yield {};
      }
      co_yield {};
    }
    co_yield Steps::finishOn(context.broker.compute);
    reply(response);
  }

  static ErrorCode findEnd(ReplicaManager& replicas, const std::string& topic,
                           const Request::OffsetForLeaderPartition& requested, Response::EpochEndOffset& out) {
    const auto current =
        requested.currentLeaderEpoch < 0 ? std::nullopt : std::optional<std::int32_t>(requested.currentLeaderEpoch);
    const auto end = replicas.epochEndOffset({topic, requested.partition}, current, requested.leaderEpoch);
    if (!end) return end.error().code();
    out.leaderEpoch = end->leaderEpoch;
    out.endOffset = end->endOffset;
    return ErrorCode::None;
  }
};

}  // namespace

KLAMM_HANDLER(OffsetForLeaderEpoch)

}  // namespace klamm::broker::handlers
