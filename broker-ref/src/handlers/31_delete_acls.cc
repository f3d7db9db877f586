// DeleteAcls: v1-3
// * There is no authorizer yet: each filter is rejected with SECURITY_DISABLED, as in Kafka without an authorizer

#include "protocol/31_delete_acls.h"

#include "handlers/handler.h"

namespace klamm::broker::handlers {
namespace {

class DeleteAcls {
 public:
  using Request = protocol::DeleteAclsRequest;
  using Response = protocol::DeleteAclsResponse;

  DeleteAcls(const Context&, const Request& request) : left_(request.filters.size()) {}

  bool step() {
    if (left_ == 0) return false;
    auto& result = response.filterResults.emplace_back();
    result.errorCode = ErrorCode::SecurityDisabled;
    result.errorMessage = "No Authorizer is configured.";
    return --left_ > 0;
  }

  Response response;

 private:
  std::size_t left_;
};

}  // namespace

KLAMM_HANDLER(DeleteAcls)

}  // namespace klamm::broker::handlers
