// ElectLeaders: v0-2
// * Makes the first replica of a partition its leader, if it is in sync
// Version notes:
// * v1: unclean elections for partitions without a leader; an error for the whole request

#include "handlers/forward.h"
#include "protocol/field_versions.h"

namespace klamm::broker::handlers {
namespace {

struct ElectLeaders {
  using Request = protocol::ElectLeadersRequest;
  using Response = Request::Response;
  using Topics = std::vector<Request::TopicPartitions>;

  static void handle(Context& context, Request request, Reply<Response> reply) {
    const bool isOld = !protocol::versions::elect_leaders_response::kErrorCode.contains(context.version());
    auto respond = [reply = std::move(reply), isOld,
                    requested =
                        isOld ? request.topicPartitions.value_or(Topics()) : Topics()](Response response) mutable {
      reply(isOld && response.errorCode != ErrorCode::None ? rejectEach(requested, response.errorCode)
                                                           : std::move(response));
    };
    if (const ErrorCode error = checkClusterChange(context, request); error != ErrorCode::None) {
      Response rejected = rejectEach(request.topicPartitions.value_or(Topics()), error);
      rejected.errorCode = error;
      respond(std::move(rejected));
      return;
    }
    context.broker.controller.electLeaders(std::move(request), std::move(respond));
  }

  static Response rejectEach(const Topics& topics, ErrorCode error) {
    Response response;
    for (const auto& topic : topics) {
      auto& result = response.replicaElectionResults.emplace_back();
      result.topic = topic.topic;
      for (const std::int32_t partition : topic.partitions) result.partitionResult.push_back({partition, error});
    }
    return response;
  }
};

}  // namespace

KLAMM_HANDLER(ElectLeaders)

}  // namespace klamm::broker::handlers
