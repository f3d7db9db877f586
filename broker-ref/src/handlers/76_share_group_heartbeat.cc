// ShareGroupHeartbeat: v1
// * Joins, stays in or leaves a share group, and returns the member's assignment (KIP-932)
// * A partition is assigned once it has state, so the group's first heartbeat assigns nothing
// * Needs Read on the group, and Describe on each topic. UNSUPPORTED_VERSION if share.version is 0

#include "protocol/76_share_group_heartbeat.h"

#include "base/text.h"
#include "handlers/share_request.h"

namespace klamm::broker::handlers {
namespace {

struct ShareGroupHeartbeat {
  using Request = protocol::ShareGroupHeartbeatRequest;
  using Response = Request::Response;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    Error error = checkShareGroup(context, Operation::Read, request.groupId);
    const auto& topics = request.subscribedTopicNames;
    for (std::size_t i = 0; !error && topics && i < topics->size(); ++i) {
      if (!context.request.allows(Operation::Describe, ResourceType::Topic, (*topics)[i]))
        error = ErrorCode::TopicAuthorizationFailed;
      co_yield {};
    }
    if (const char* defect = defectOf(request); defect != nullptr && !error)
      error = Error(ErrorCode::InvalidRequest, defect);
    if (error) co_return reply(withError(Response(), error));
    const auto call = std::make_shared<coordinator::ShareHeartbeat>();
    *call = {requestInfo(context), std::move(request), std::move(reply)};
    context.broker.shares->groups().heartbeat(call);
  }

  /// Returns why the request is malformed, or null.
  static const char* defectOf(const Request& request) {
    if (trimmed(request.memberId).empty() || request.memberId.size() > 36)
      return "The member id must have 1 to 36 characters.";
    if (trimmed(request.groupId).empty()) return "The group id is empty.";
    if (request.rackId && trimmed(*request.rackId).empty()) return "The rack id is empty.";
    if (request.memberEpoch < -1) return "The member epoch must be -1 or more.";
    const bool hasTopics = request.subscribedTopicNames && !request.subscribedTopicNames->empty();
    return request.memberEpoch == 0 && !hasTopics ? "Joining requires topics." : nullptr;
  }
};

}  // namespace

KLAMM_HANDLER(ShareGroupHeartbeat)

}  // namespace klamm::broker::handlers
