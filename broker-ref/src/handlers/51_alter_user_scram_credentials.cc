// AlterUserScramCredentials: v0
// * Deletes, adds or replaces one credential per user. The client sends a salted hash, never the password
// * The response has one result for each distinct user

#include <set>

#include "handlers/forward.h"

namespace klamm::broker::handlers {
namespace {

struct AlterUserScramCredentials {
  using Request = protocol::AlterUserScramCredentialsRequest;
  using Response = Request::Response;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    const ErrorCode error = checkClusterChange(context, request);
    if (error == ErrorCode::None) {
      context.broker.controller.alterUserScramCredentials(
          std::move(request), [reply = std::move(reply)](Response response) mutable { reply(std::move(response)); });
      co_return;
    }
    co_yield Steps::finishOn(context.broker.compute,
                             request.deletions.size() + request.upsertions.size() > kEntriesInPlace);
    const Response response = rejectEach(request, error);
    reply(response);
  }

  static Response rejectEach(const Request& request, ErrorCode error) {
    std::set<std::string_view> users;
    for (const auto& deletion : request.deletions) users.insert(deletion.name);
    for (const auto& upsertion : request.upsertions) users.insert(upsertion.name);
    Response response;
    for (const std::string_view user : users) response.results.push_back({std::string(user), error, std::nullopt});
    return response;
  }
};

}  // namespace

KLAMM_HANDLER(AlterUserScramCredentials)

}  // namespace klamm::broker::handlers
