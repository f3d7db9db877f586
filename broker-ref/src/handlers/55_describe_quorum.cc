// DescribeQuorum: v0-2
// * Returns the leader's view of the metadata quorum: epoch, high watermark, and the progress of voters and observers
// * Any partition other than __cluster_metadata-0 gets UnknownTopicOrPartition
// Version notes:
// * v1: each replica's last fetch time; v2: messages, nodes,
//   directory ids

#include "protocol/55_describe_quorum.h"

#include "handlers/cluster_view.h"
#include "protocol/field_versions.h"
#include "work/topic_cursor.h"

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

/// Builds the response one partition at a time, because a request may list a hundred thousand.
class Description {
 public:
  Description(Context context, std::shared_ptr<DescribeQuorumRequest> request, Reply<DescribeQuorumResponse> reply,
              const controller::QuorumDescription& quorum)
      : request_(std::move(request)), reply_(std::move(reply)), metadata_(partitionOf(quorum)) {
    response_.errorMessage = std::nullopt;
    if (protocol::versions::describe_quorum_response::kNodes.contains(context.version())) {
      response_.nodes = quorum.nodes;
      return;
    }
    for (auto& voter : metadata_.currentVoters) voter.replicaDirectoryId = {};
    for (auto& observer : metadata_.observers) observer.replicaDirectoryId = {};
  }

  bool step() {
    const bool more = cursor_.step(
        request_->topics, &DescribeQuorumRequest::TopicData::partitions,
        [this](const auto& topic) { response_.topics.emplace_back().topicName = topic.topicName; },
        [this](const auto& topic, const auto& partition) {
          const bool isKnown = topic.topicName == "__cluster_metadata" && partition.partitionIndex == 0;
          response_.topics.back().partitions.push_back(isKnown ? metadata_ : unknown(partition.partitionIndex));
        });
    if (more) return true;
    reply_(std::move(response_));
    return false;
  }

 private:
  std::shared_ptr<DescribeQuorumRequest> request_;
  Reply<DescribeQuorumResponse> reply_;
  DescribeQuorumResponse::PartitionData metadata_;
  DescribeQuorumResponse response_;
  TopicCursor cursor_;
};

struct DescribeQuorum {
  using Request = protocol::DescribeQuorumRequest;
  static void handle(Context& context, DescribeQuorumRequest request, Reply<DescribeQuorumResponse> reply) {
    if (!context.request.allows(server::Operation::Describe, server::ResourceType::Cluster, kClusterName)) {
      DescribeQuorumResponse rejected;
      rejected.errorCode = ErrorCode::ClusterAuthorizationFailed;
      return reply(std::move(rejected));
    }
    auto held = std::make_unique<std::pair<std::shared_ptr<DescribeQuorumRequest>, Reply<DescribeQuorumResponse>>>(
        std::make_shared<DescribeQuorumRequest>(std::move(request)), std::move(reply));
    context.broker.controller.describeQuorum(
        [context, held = std::move(held)](const controller::QuorumDescription& quorum) mutable {
          auto description =
              std::make_unique<Description>(context, std::move(held->first), std::move(held->second), quorum);
          context.broker.slices.run([description = std::move(description)] { return description->step(); });
        });
  }
};

}  // namespace

KLAMM_HANDLER(DescribeQuorum)

}  // namespace klamm::broker::handlers
