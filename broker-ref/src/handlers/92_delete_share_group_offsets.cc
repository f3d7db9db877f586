// DeleteShareGroupOffsets: v0
// * Deletes a share group's state for whole topics. A topic without any gets UNKNOWN_TOPIC_OR_PARTITION
// * A group with members gets NON_EMPTY_GROUP. Needs Delete on the group, and Read on the topics

#include "protocol/92_delete_share_group_offsets.h"

#include "handlers/share_request.h"

namespace klamm::broker::handlers {
namespace {

struct DeleteShareGroupOffsets {
  using Request = protocol::DeleteShareGroupOffsetsRequest;
  using Response = Request::Response;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    if (const Error denied = checkShareGroup(context, Operation::Delete, request.groupId))
      co_return reply(withError(Response(), denied));
    share::ShareGroupService& groups = context.broker.shares->groups();
    coordinator::StateChange deletion{coordinator::StateChange::Kind::DeleteOffsets, request.groupId};
    Response response;
    for (const auto& requested : request.topics) {
      co_yield {};
      auto& out = response.responses.emplace_back();
      out.topicName = requested.topicName;
      const image::TopicImage* topic = context.broker.image->topic(requested.topicName);
      const auto group = groups.find(request.groupId);
      if (!mayReadTopic(context, requested.topicName))
        out = withError(out, ErrorCode::TopicAuthorizationFailed);
      else if (topic != nullptr && group && (*group)->topicsWithState().contains(topic->id))
        groups.addTopic(out.topicId = topic->id, deletion);
      else
        out = withError(out,
                        {ErrorCode::UnknownTopicOrPartition, topic ? "There is no offset information to delete." : ""});
    }
    changeShareState(context, std::move(deletion), std::move(response), std::move(reply));
  }
};

}  // namespace

KLAMM_HANDLER(DeleteShareGroupOffsets)

}  // namespace klamm::broker::handlers
