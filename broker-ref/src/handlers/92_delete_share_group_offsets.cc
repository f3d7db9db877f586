// DeleteShareGroupOffsets: v0
// * Deletes a share group's state for whole topics. A topic without any gets UNKNOWN_TOPIC_OR_PARTITION
// * A group with members gets NON_EMPTY_GROUP. Needs Delete on the group, and Read on the topics

#include "protocol/92_delete_share_group_offsets.h"

#include "handlers/repeated_entries.h"
#include "handlers/share_request.h"

namespace klamm::broker::handlers {
namespace {

struct DeleteShareGroupOffsets {
  using Request = protocol::DeleteShareGroupOffsetsRequest;
  using Response = Request::Response;

  static void prepare(Request& request) {
    dropRepeated(request.topics, &Request::DeleteShareGroupOffsetsRequestTopic::topicName);
  }

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    const ErrorCode denied = checkShareGroup(context, Operation::Delete, request.groupId);
    if (denied != ErrorCode::None) {
      reply(errorResponse<Response>(denied));
      co_return;
    }
    coordinator::StateChange deletion{.kind = coordinator::StateChange::Kind::DeleteOffsets,
                                      .groupId = request.groupId};
    Response response;
    for (const auto& topic : request.topics) {
      co_yield {};
      auto& result = response.responses.emplace_back();
      result.topicName = topic.topicName;
      const Result<Uuid> topicId = findTopic(context, request.groupId, topic.topicName);
      if (!topicId) {
        setShareError(result, topicId.error());
        continue;
      }
      result.topicId = *topicId;
      context.broker.shares->groups().addTopic(*topicId, deletion);
    }
    changeShareState(context, std::move(deletion), std::move(response), std::move(reply));
  }

  /// Returns the topic's id, if the client may read the topic and the group has state for it.
  static Result<Uuid> findTopic(const Context& context, const std::string& groupId, const std::string& name) {
    if (!mayReadTopic(context, name)) return fail(ErrorCode::TopicAuthorizationFailed);
    const image::TopicImage* topic = context.broker.image->topic(name);
    if (topic == nullptr) return fail(ErrorCode::UnknownTopicOrPartition);
    const auto group = context.broker.shares->groups().find(groupId);
    if (!group || !(*group)->topicsWithState().contains(topic->id))
      return fail(ErrorCode::UnknownTopicOrPartition, "There is no offset information to delete.");
    return topic->id;
  }
};

}  // namespace

KLAMM_HANDLER(DeleteShareGroupOffsets)

}  // namespace klamm::broker::handlers
