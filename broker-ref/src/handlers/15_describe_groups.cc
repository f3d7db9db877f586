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

namespace klamm::broker::handlers {
namespace {

struct DescribeGroups {
  using Request = protocol::DescribeGroupsRequest;
  using Response = protocol::DescribeGroupsResponse;
  using Group = Response::DescribedGroup;

  static void prepare(Request& request) { dropRepeated(request.groups, std::identity()); }
  static void handle(Context& context, Request request, Reply<Response> reply) {
    auto response = std::make_shared<Response>();
    std::vector<std::string> allowed;
    allowed.reserve(request.groups.size());
    for (std::string& group : request.groups) {
      if (mayDescribe(context, group)) {
        allowed.push_back(std::move(group));
        continue;
      }
      response->groups.emplace_back();
      response->groups.back().groupId = std::move(group);
      response->groups.back().errorCode = ErrorCode::GroupAuthorizationFailed;
    }
    const std::int32_t operations =
        request.includeAuthorizedOperations ? allOperations() : Group().authorizedOperations;
    context.broker.groups.describe(requestInfo(context), std::move(allowed),
                                   [reply = std::move(reply), response, operations](std::vector<Group> groups) mutable {
                                     for (Group& group : groups)
                                       if (group.errorCode == ErrorCode::None) group.authorizedOperations = operations;
                                     if (response->groups.empty())
                                       response->groups = std::move(groups);
                                     else
                                       std::move(groups.begin(), groups.end(), std::back_inserter(response->groups));
                                     reply(std::move(*response));
                                   });
  }

  /// Returns the allowed group operations, one bit each. There are no ACLs yet, so all are allowed.
  static std::int32_t allOperations() {
    std::int32_t bits = 0;
    for (const auto operation : {server::Operation::Read, server::Operation::Delete, server::Operation::Describe,
                                 server::Operation::DescribeConfigs, server::Operation::AlterConfigs}) {
      bits |= 1 << static_cast<int>(operation);
    }
    return bits;
  }
};

}  // namespace

KLAMM_HANDLER(DescribeGroups)

}  // namespace klamm::broker::handlers
