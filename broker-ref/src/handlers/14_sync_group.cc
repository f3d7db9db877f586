// SyncGroup: v0-5
// * The leader sends all assignments, and the other members request theirs. Responds once they are stored
// Version notes:
// * v3: group instance id (KIP-345)
// * v5: protocol type and name are required and must match the group (KIP-559)

#include "protocol/14_sync_group.h"

#include "handlers/group_request.h"
#include "protocol/field_versions.h"

namespace klamm::broker::handlers {
namespace {

struct SyncGroup {
  using Request = protocol::SyncGroupRequest;
  using Response = protocol::SyncGroupResponse;

  static void handle(Context& context, Request request, Reply<Response> reply) {
    const bool namesProtocol = request.protocolType && request.protocolName;
    if (protocol::versions::sync_group_request::kProtocolName.contains(context.version()) && !namesProtocol) {
      reply(error(ErrorCode::InconsistentGroupProtocol));
      return;
    }
    if (!mayRead(context, request.groupId)) {
      reply(error(ErrorCode::GroupAuthorizationFailed));
      return;
    }
    context.broker.groups.sync(std::move(request),
                               [reply = std::move(reply)](Response response) mutable { reply(response); });
  }

  static Response error(ErrorCode code) {
    Response response;
    response.errorCode = code;
    return response;
  }
};

}  // namespace

KLAMM_HANDLER(SyncGroup)

}  // namespace klamm::broker::handlers
