// JoinGroup: v0-9
// * Joins or rejoins a group. Responds when the join phase of the rebalance ends
// Version notes:
// * v1: a separate rebalance timeout; v0 uses the session timeout for both
// * v4: a new dynamic member gets MEMBER_ID_REQUIRED and a member id to rejoin with (KIP-394)
// * v5: group instance id (KIP-345)
// * v7: protocol type in the response; protocol name may be null
// * v8: a reason, which is logged (KIP-800)
// * v9: skipAssignment for a static leader that rejoins (KIP-814)

#include "protocol/11_join_group.h"

#include "handlers/group_request.h"
#include "protocol/field_versions.h"

namespace klamm::broker::handlers {
namespace {

struct JoinGroup {
  using Request = protocol::JoinGroupRequest;
  using Response = protocol::JoinGroupResponse;

  static void handle(Context& context, Request request, Reply<Response> reply) {
    if (!mayRead(context, request.groupId)) {
      Response rejected;
      rejected.errorCode = ErrorCode::GroupAuthorizationFailed;
      reply(forVersion(std::move(rejected), context.version()));
      return;
    }
    if (!protocol::versions::join_group_request::kRebalanceTimeoutMs.contains(context.version()))
      request.rebalanceTimeoutMs = request.sessionTimeoutMs;
    context.broker.groups.join(requestInfo(context), std::move(request),
                               [reply = std::move(reply), version = context.version()](Response response) mutable {
                                 reply(forVersion(std::move(response), version));
                               });
  }

  static Response forVersion(Response response, std::int16_t version) {
    const bool nullable = protocol::versions::join_group_response::kProtocolNameNullable.contains(version);
    if (nullable && response.errorCode != ErrorCode::None) response.protocolName.reset();
    if (!nullable && !response.protocolName) response.protocolName = "";
    return response;
  }
};

}  // namespace

KLAMM_HANDLER(JoinGroup)

}  // namespace klamm::broker::handlers
