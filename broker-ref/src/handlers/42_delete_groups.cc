// DeleteGroups: v0-3
// * Deletes empty groups and their offsets or share state. A group with members gets NON_EMPTY_GROUP
// * A group that is named twice is listed once
// Version notes:
// * v3: an error message, which Kafka sets only when a streams group gets GROUP_DELETION_FAILED

#include "protocol/42_delete_groups.h"

#include <algorithm>
#include <iterator>

#include "handlers/share_request.h"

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
  static Steps handle(Context context, Request request, Reply<Response> reply) {
    const auto pending = PendingResponse<Response>::make(std::move(reply));
    pending->response.results.reserve(request.groupsNames.size());
    std::vector<std::string> others;
    others.reserve(request.groupsNames.size());
    for (std::string& group : request.groupsNames) {
      if (!mayDelete(context, group)) {
        pending->response.results.push_back({std::move(group), ErrorCode::GroupAuthorizationFailed});
      } else if (const auto share = context.broker.shares->groups().find(group)) {
        ++pending->unfinished;
        context.broker.shares->groups().deleteGroup(**share, [pending = pending, id = group](const Status& status) {
          pending->response.results.push_back({id, status ? ErrorCode::None : status.error().code()});
          pending->finishOne();
        });
      } else {
        others.push_back(std::move(group));
      }
      co_yield {};
    }
    context.broker.groups.deleteGroups(std::move(others), [pending = pending](std::vector<Outcome> outcomes) {
      if (pending->response.results.empty()) pending->response.results.swap(outcomes);
      std::ranges::move(outcomes, std::back_inserter(pending->response.results));
      pending->finishOne();
    });
  }
};

}  // namespace

KLAMM_HANDLER(DeleteGroups)

}  // namespace klamm::broker::handlers
