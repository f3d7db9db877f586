// DescribeGroups: v0-6
// * Returns each group's state, protocol and members. Includes member metadata only while the group is Stable
// * A group that is named twice is listed once
// Version notes:
// * v3: authorised operations, on request
// * v4: group instance ids (KIP-345)
// * v6: a missing group is GROUP_ID_NOT_FOUND (KIP-1043); earlier versions report it as Dead

#include "protocol/15_describe_groups.h"

#include <functional>
#include <iterator>

#include "handlers/group_request.h"
#include "handlers/pending_response.h"
#include "handlers/repeated_entries.h"

namespace klamm::broker::handlers {
namespace {

struct DescribeGroups {
  using Request = protocol::DescribeGroupsRequest;
  using Response = protocol::DescribeGroupsResponse;
  using Group = Response::DescribedGroup;

  static void prepare(Request& request) { dropRepeated(request.groups, std::identity()); }
  static void handle(Context& context, Request request, Reply<Response> reply) {
    const auto pending = PendingResponse<Response>::make(std::move(reply));
    std::vector<std::string> allowed;
    allowed.reserve(request.groups.size());
    for (std::string& group : request.groups) {
      if (mayDescribe(context, group))
        allowed.push_back(std::move(group));
      else
        pending->response.groups.push_back(
            {.errorCode = ErrorCode::GroupAuthorizationFailed, .groupId = std::move(group)});
    }
    auto respond = [context, pending, withOperations = request.includeAuthorizedOperations](std::vector<Group> groups) {
      for (Group& group : groups)
        if (withOperations && group.errorCode == ErrorCode::None)
          group.authorizedOperations = authorizedOperations(context.request, ResourceType::Group, group.groupId);
      auto& all = pending->response.groups;
      if (all.empty())
        all = std::move(groups);
      else
        std::move(groups.begin(), groups.end(), std::back_inserter(all));
      pending->finishOne();
    };
    context.broker.groups.describe(requestInfo(context), std::move(allowed), std::move(respond));
  }
};

}  // namespace

KLAMM_HANDLER(DescribeGroups)

}  // namespace klamm::broker::handlers
