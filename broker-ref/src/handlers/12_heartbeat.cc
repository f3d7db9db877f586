// Heartbeat: v0-4
// * Keeps a member's session alive. REBALANCE_IN_PROGRESS tells the member to rejoin
// Version notes:
// * v3: group instance id (KIP-345)

#include "protocol/12_heartbeat.h"

#include "handlers/group_request.h"

namespace klamm::broker::handlers {
namespace {

struct Heartbeat {
  using Request = protocol::HeartbeatRequest;
  using Response = protocol::HeartbeatResponse;

  static void handle(Context& context, Request request, Reply<Response> reply) {
    if (!mayRead(context, request.groupId)) {
      Response rejected;
      rejected.errorCode = ErrorCode::GroupAuthorizationFailed;
      reply(rejected);
      return;
    }
    context.broker.groups.heartbeat(request,
                                    [reply = std::move(reply)](Response response) mutable { reply(response); });
  }
};

}  // namespace

KLAMM_HANDLER(Heartbeat)

}  // namespace klamm::broker::handlers
