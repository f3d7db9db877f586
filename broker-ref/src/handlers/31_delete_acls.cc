// DeleteAcls: v1-3
// * There is no authorizer yet: each filter is rejected with SECURITY_DISABLED, as in Kafka without an authorizer

#include "protocol/31_delete_acls.h"

#include "handlers/handler.h"

namespace klamm::broker::handlers {
namespace {

struct DeleteAcls {
  using Request = protocol::DeleteAclsRequest;
  using Response = protocol::DeleteAclsResponse;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    Response response;
    while (response.filterResults.size() < request.filters.size()) {
      auto& result = response.filterResults.emplace_back();
      result.errorCode = ErrorCode::SecurityDisabled;
      result.errorMessage = "No Authorizer is configured.";
      co_yield {};
    }
    co_yield Steps::finishOn(context.broker.compute);
    reply(response);
  }
};

}  // namespace

KLAMM_HANDLER(DeleteAcls)

}  // namespace klamm::broker::handlers
