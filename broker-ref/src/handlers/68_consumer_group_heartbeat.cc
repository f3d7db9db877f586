// ConsumerGroupHeartbeat: v0-1
// * Joins, stays in or leaves a consumer group, and returns the member's assignment (KIP-848)
// * Needs Read on the group, and Describe on each topic that it names. A pattern matches only topics with Describe
// * UNSUPPORTED_VERSION if group.version is 0, or if group.coordinator.rebalance.protocols lacks consumer
// Version notes:
// * v0: the broker creates the member id if it is empty
// * v1: the client creates the member id (KIP-1082); subscription by pattern

#include "protocol/68_consumer_group_heartbeat.h"

#include "handlers/group_request.h"
#include "handlers/repeated_entries.h"

namespace klamm::broker::handlers {
namespace {

struct ConsumerGroupHeartbeat {
  using Request = protocol::ConsumerGroupHeartbeatRequest;
  using Response = protocol::ConsumerGroupHeartbeatResponse;

  /// Repetitions must not count towards the limit on topics.
  static void prepare(Request& request) {
    if (request.subscribedTopicNames) dropRepeated(*request.subscribedTopicNames, std::identity());
  }

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    ErrorCode error = ErrorCode::None;
    if (!context.broker.groups.servesConsumerGroups())
      error = ErrorCode::UnsupportedVersion;
    else if (!mayRead(context, request.groupId))
      error = ErrorCode::GroupAuthorizationFailed;
    const auto& topics = request.subscribedTopicNames;
    for (std::size_t i = 0; error == ErrorCode::None && topics && i < topics->size(); ++i) {
      if (!context.request.allows(Operation::Describe, ResourceType::Topic, (*topics)[i]))
        error = ErrorCode::TopicAuthorizationFailed;
      co_yield {};
    }
    if (error == ErrorCode::None)
      submit(context, std::move(request), std::move(reply));
    else
      reply(Response{.errorCode = error});
  }

  static void submit(const Context& context, Request request, Reply<Response> reply) {
    auto call = std::make_shared<coordinator::ConsumerHeartbeat>();
    call->info = requestInfo(context);
    call->request = std::move(request);
    call->respond = [reply = std::move(reply)](Response response) mutable { reply(std::move(response)); };
    // A pattern is resolved after the response, so this needs its own copy of the client's identity.
    if (context.request.authorizer != nullptr) {
      call->mayDescribe = [client = context.request](std::string_view topic) {
        return client.holds(Operation::Describe, ResourceType::Topic, topic);
      };
    }
    context.broker.groups.consumerHeartbeat(std::move(call));
  }
};

}  // namespace

KLAMM_HANDLER(ConsumerGroupHeartbeat)

}  // namespace klamm::broker::handlers
