// ListGroups: v0-5
// * Lists the groups that this broker coordinates, in any state unless filtered
// Version notes:
// * v4: group state and a state filter (KIP-518)
// * v5: type and a type filter (KIP-848); filters ignore case, unknown values match nothing

#include "protocol/16_list_groups.h"

#include <algorithm>

#include "handlers/group_request.h"

namespace klamm::broker::handlers {
namespace {

struct ListGroups {
  using Request = protocol::ListGroupsRequest;
  using Response = protocol::ListGroupsResponse;

  static void handle(Context& context, Request request, Reply<Response> reply) {
    // A client without Describe on the cluster sees only the groups that it may describe.
    const bool seesAll = holdsOnCluster(context, Operation::Describe);
    context.broker.groups.list(request, [context, reply = std::move(reply), seesAll](Response response) mutable {
      if (!seesAll) {
        std::erase_if(response.groups, [&](const Response::ListedGroup& group) {
          return !context.request.holds(Operation::Describe, ResourceType::Group, group.groupId);
        });
      }
      reply(response);
    });
  }
};

}  // namespace

KLAMM_HANDLER(ListGroups)

}  // namespace klamm::broker::handlers
