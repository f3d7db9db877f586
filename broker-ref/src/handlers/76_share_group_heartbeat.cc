// ShareGroupHeartbeat: v1
// * Joins, stays in or leaves a share group, and returns the member's assignment (KIP-932)
// * A partition is assigned once it has state, so the group's first heartbeat assigns nothing
// * Needs Read on the group, and Describe on each topic. UNSUPPORTED_VERSION if share.version is 0

#include "protocol/76_share_group_heartbeat.h"

#include "base/text.h"
#include "handlers/repeated_entries.h"
#include "handlers/share_request.h"

namespace klamm::broker::handlers {
namespace {

struct ShareGroupHeartbeat {
  using Request = protocol::ShareGroupHeartbeatRequest;
  using Response = Request::Response;

  /// Repetitions must not count towards the limit on topics.
  static void prepare(Request& request) {
    if (request.subscribedTopicNames) dropRepeated(*request.subscribedTopicNames, std::identity());
  }

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    const ErrorCode denied = checkShareGroup(context, Operation::Read, request.groupId);
    if (denied != ErrorCode::None) {
      reply(errorResponse<Response>(denied));
      co_return;
    }
    if (request.subscribedTopicNames) {
      for (const std::string& topic : *request.subscribedTopicNames) {
        if (!context.request.allows(Operation::Describe, ResourceType::Topic, topic)) {
          reply(errorResponse<Response>(ErrorCode::TopicAuthorizationFailed));
          co_return;
        }
        co_yield {};
      }
    }
    const Status valid = validate(request);
    if (!valid) {
      reply(errorResponse<Response>(valid.error()));
      co_return;
    }
    const auto call = std::make_shared<coordinator::ShareHeartbeat>();
    call->info = requestInfo(context);
    call->request = std::move(request);
    call->respond = std::move(reply);
    context.broker.shares->groups().heartbeat(call);
  }

  static Status validate(const Request& request) {
    if (trimmed(request.memberId).empty() || request.memberId.size() > kMaxShareMemberId)
      return fail(ErrorCode::InvalidRequest, "The member id must have 1 to 36 characters.");
    if (trimmed(request.groupId).empty()) return fail(ErrorCode::InvalidRequest, "The group id is empty.");
    if (request.rackId && trimmed(*request.rackId).empty())
      return fail(ErrorCode::InvalidRequest, "The rack id is empty.");
    if (request.memberEpoch < -1) return fail(ErrorCode::InvalidRequest, "The member epoch must be -1 or more.");
    const bool hasTopics = request.subscribedTopicNames && !request.subscribedTopicNames->empty();
    if (request.memberEpoch == 0 && !hasTopics) return fail(ErrorCode::InvalidRequest, "Joining requires topics.");
    return {};
  }
};

}  // namespace

KLAMM_HANDLER(ShareGroupHeartbeat)

}  // namespace klamm::broker::handlers
