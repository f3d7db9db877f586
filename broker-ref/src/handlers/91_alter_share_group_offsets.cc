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
    if (const Error denied = checkShareGroup(context, Operation::Read, request.groupId))
      co_return reply(withError(Response(), denied));
    const auto image = context.broker.image;
    coordinator::StateChange reset{coordinator::StateChange::Kind::Reset, request.groupId};
    Response response;
    for (const auto& requested : request.topics) {
      const bool isAllowed = mayReadTopic(context, requested.topicName);
      const image::TopicImage* topic = isAllowed ? image->topic(requested.topicName) : nullptr;
      response.responses.push_back({requested.topicName, topic == nullptr ? Uuid() : topic->id});
      for (const auto& partition : requested.partitions) {
        auto& out = response.responses.back().partitions.emplace_back();
        out.partitionIndex = partition.partitionIndex;
        if (topic != nullptr && image->partition(topic->name, partition.partitionIndex) != nullptr)
          reset.partitions[{topic->id, partition.partitionIndex}] = partition.startOffset;
        else
          out = withError(out, isAllowed ? ErrorCode::UnknownTopicOrPartition : ErrorCode::TopicAuthorizationFailed);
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
