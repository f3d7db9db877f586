// DescribeQuorum: v0-2
// * Returns the leader's view of the metadata quorum: epoch, high watermark, and the progress of voters and observers
// * Every partition gets UnknownTopicOrPartition, unless the request names only __cluster_metadata-0, and only once
// Version notes:
// * v1: each replica's last fetch time; v2: messages, nodes,
//   directory ids

#include "protocol/55_describe_quorum.h"

#include "handlers/cluster_view.h"
#include "protocol/field_versions.h"

namespace klamm::broker::handlers {
namespace {

using protocol::DescribeQuorumRequest;
using protocol::DescribeQuorumResponse;

DescribeQuorumResponse::ReplicaState stateOf(const controller::QuorumDescription::Replica& replica) {
  DescribeQuorumResponse::ReplicaState state;
  state.replicaId = replica.id;
  state.replicaDirectoryId = replica.directory;
  state.logEndOffset = replica.logEndOffset;
  state.lastFetchTimestamp = replica.lastFetch;
  state.lastCaughtUpTimestamp = replica.lastCaughtUp;
  return state;
}

DescribeQuorumResponse::PartitionData partitionOf(const controller::QuorumDescription& quorum) {
  DescribeQuorumResponse::PartitionData data;
  data.errorCode = quorum.error;
  data.errorMessage = std::nullopt;
  data.leaderId = quorum.leaderId;
  data.leaderEpoch = quorum.epoch;
  data.highWatermark = quorum.highWatermark;
  for (const auto& voter : quorum.voters) data.currentVoters.push_back(stateOf(voter));
  for (const auto& observer : quorum.observers) data.observers.push_back(stateOf(observer));
  return data;
}

DescribeQuorumResponse::PartitionData unknown(std::int32_t partition) {
  DescribeQuorumResponse::PartitionData data;
  data.partitionIndex = partition;
  data.errorCode = ErrorCode::UnknownTopicOrPartition;
  data.errorMessage = std::string(errorSentence(data.errorCode));
  return data;
}

bool namesOnlyMetadata(const DescribeQuorumRequest& request) {
  if (request.topics.size() != 1 || request.topics[0].partitions.size() != 1) return false;
  return request.topics[0].topicName == "__cluster_metadata" && request.topics[0].partitions[0].partitionIndex == 0;
}

struct DescribeQuorum {
  using Request = protocol::DescribeQuorumRequest;

  /// Runs in steps, because a request may list a hundred thousand partitions.
  static Steps describe(Context context, Request request, Reply<DescribeQuorumResponse> reply,
                        controller::QuorumDescription quorum) {
    DescribeQuorumResponse response;
    response.errorMessage = std::nullopt;
    DescribeQuorumResponse::PartitionData metadata = partitionOf(quorum);
    if (protocol::versions::describe_quorum_response::kNodes.contains(context.version())) {
      response.nodes = quorum.nodes;
    } else {
      for (auto& voter : metadata.currentVoters) voter.replicaDirectoryId = {};
      for (auto& observer : metadata.observers) observer.replicaDirectoryId = {};
    }
    const bool isKnown = namesOnlyMetadata(request);
    for (const auto& topic : request.topics) {
      auto& out = response.topics.emplace_back();
      out.topicName = topic.topicName;
      for (const auto& partition : topic.partitions) {
        out.partitions.push_back(isKnown ? metadata : unknown(partition.partitionIndex));
        co_yield {};
      }
      co_yield {};
    }
    reply(std::move(response));
  }

  static void handle(Context& context, DescribeQuorumRequest request, Reply<DescribeQuorumResponse> reply) {
    if (rejectsUnless(Operation::Describe, context, reply)) return;
    auto held =
        std::make_unique<std::pair<Request, Reply<DescribeQuorumResponse>>>(std::move(request), std::move(reply));
    context.broker.controller.describeQuorum(
        [context, held = std::move(held)](const controller::QuorumDescription& quorum) {
          auto& [heldRequest, heldReply] = *held;
          context.broker.slicer.run(describe(context, std::move(heldRequest), std::move(heldReply), quorum));
        });
  }
};

}  // namespace

KLAMM_HANDLER(DescribeQuorum)

}  // namespace klamm::broker::handlers
