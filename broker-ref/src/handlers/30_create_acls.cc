// CreateAcls: v1-3
// * There is no authorizer yet: each ACL is rejected with SECURITY_DISABLED, as in Kafka without an authorizer

#include "protocol/30_create_acls.h"

#include "handlers/handler.h"

namespace klamm::broker::handlers {
namespace {

struct CreateAcls {
  using Request = protocol::CreateAclsRequest;
  using Response = protocol::CreateAclsResponse;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    Response response;
    while (response.results.size() < request.creations.size()) {
      auto& result = response.results.emplace_back();
      result.errorCode = ErrorCode::SecurityDisabled;
      result.errorMessage = "No Authorizer is configured.";
      co_yield {};
    }
    co_yield Steps::finishOn(context.broker.compute);
    reply(response);
  }
};

}  // namespace

KLAMM_HANDLER(CreateAcls)

}  // namespace klamm::broker::handlers
