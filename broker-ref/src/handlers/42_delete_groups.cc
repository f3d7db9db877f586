// DeleteGroups: v0-3
// * Deletes empty groups and their offsets. A group with members gets NON_EMPTY_GROUP
// * A group that is named twice is listed once
// Version notes:
// * v3: an error message, which Kafka sets only when a streams group gets GROUP_DELETION_FAILED

#include "protocol/42_delete_groups.h"

#include <algorithm>
#include <iterator>

#include "handlers/group_request.h"

namespace klamm::broker::handlers {
namespace {

struct DeleteGroups {
  using Request = protocol::DeleteGroupsRequest;
  using Response = protocol::DeleteGroupsResponse;
  using Outcome = Response::DeletableGroupResult;

  static void prepare(Request& request) {
    auto& names = request.groupsNames;
    std::sort(names.begin(), names.end());
    names.erase(std::unique(names.begin(), names.end()), names.end());
  }
  static void handle(Context& context, Request request, Reply<Response> reply) {
    auto response = std::make_shared<Response>();
    std::vector<std::string> allowed;
    allowed.reserve(request.groupsNames.size());
    for (std::string& group : request.groupsNames) {
      if (mayDelete(context, group)) {
        allowed.push_back(std::move(group));
        continue;
      }
      response->results.emplace_back();
      response->results.back().groupId = std::move(group);
      response->results.back().errorCode = ErrorCode::GroupAuthorizationFailed;
    }
    context.broker.groups.deleteGroups(
        std::move(allowed), [reply = std::move(reply), response](std::vector<Outcome> outcomes) mutable {
          if (response->results.empty())
            response->results = std::move(outcomes);
          else
            std::move(outcomes.begin(), outcomes.end(), std::back_inserter(response->results));
          reply(std::move(*response));
        });
  }
};

}  // namespace

KLAMM_HANDLER(DeleteGroups)

}  // namespace klamm::broker::handlers
