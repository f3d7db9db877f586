// AlterShareGroupOffsets: v0
// * Sets start offsets, and forgets the deliveries of those partitions. Creates the group if necessary
// * A group with members gets NON_EMPTY_GROUP. Needs Read on the group and the topics

#include "protocol/91_alter_share_group_offsets.h"

#include "handlers/share_request.h"

namespace klamm::broker::handlers {
namespace {

struct AlterShareGroupOffsets {
  using Request = protocol::AlterShareGroupOffsetsRequest;
  using Response = Request::Response;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    const ErrorCode denied = checkShareGroup(context, Operation::Read, request.groupId);
    if (denied != ErrorCode::None) {
      reply(errorResponse<Response>(denied));
      co_return;
    }
    const auto image = context.broker.image;
    coordinator::StateChange reset{.kind = coordinator::StateChange::Kind::Reset, .groupId = request.groupId};
    Response response;
    for (const auto& topic : request.topics) {
      const bool isAllowed = mayReadTopic(context, topic.topicName);
      const image::TopicImage* known = isAllowed ? image->topic(topic.topicName) : nullptr;
      auto& topicResult = response.responses.emplace_back();
      topicResult.topicName = topic.topicName;
      if (known != nullptr) topicResult.topicId = known->id;
      for (const auto& partition : topic.partitions) {
        auto& result = topicResult.partitions.emplace_back();
        result.partitionIndex = partition.partitionIndex;
        if (!isAllowed)
          setShareError(result, ErrorCode::TopicAuthorizationFailed);
        else if (image->partition(topic.topicName, partition.partitionIndex) == nullptr)
          setShareError(result, ErrorCode::UnknownTopicOrPartition);
        else
          reset.partitions[{.topic = known->id, .index = partition.partitionIndex}] = partition.startOffset;
        co_yield {};
      }
      co_yield {};
    }
    changeShareState(context, std::move(reset), std::move(response), std::move(reply));
  }
};

}  // namespace

KLAMM_HANDLER(AlterShareGroupOffsets)

}  // namespace klamm::broker::handlers
