// CreateAcls: v1-3
// * There is no authorizer yet: each ACL is rejected with SECURITY_DISABLED, as in Kafka without an authorizer

#include "protocol/30_create_acls.h"

#include "handlers/handler.h"

namespace klamm::broker::handlers {
namespace {

class CreateAcls {
 public:
  using Request = protocol::CreateAclsRequest;
  using Response = protocol::CreateAclsResponse;

  CreateAcls(const Context&, const Request& request) : left_(request.creations.size()) {}

  bool step() {
    if (left_ == 0) return false;
    auto& result = response.results.emplace_back();
    result.errorCode = ErrorCode::SecurityDisabled;
    result.errorMessage = "No Authorizer is configured.";
    return --left_ > 0;
  }

  Response response;

 private:
  std::size_t left_;
};

}  // namespace

KLAMM_HANDLER(CreateAcls)

}  // namespace klamm::broker::handlers
