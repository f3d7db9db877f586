// DescribeAcls: v1-3
// * Lists the ACLs that match a filter, grouped by resource pattern, from this node's metadata
// * Without an authorizer, this returns SECURITY_DISABLED

#include "protocol/29_describe_acls.h"

#include "handlers/authorization.h"
#include "image/acl_image.h"

namespace klamm::broker::handlers {
namespace {

struct DescribeAcls {
  using Request = protocol::DescribeAclsRequest;
  using Response = protocol::DescribeAclsResponse;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    if (rejectsUnless(Operation::Describe, context, reply)) co_return;
    Response response;
    if (context.request.authorizer == nullptr) {
      response.errorCode = ErrorCode::SecurityDisabled;
      response.errorMessage = "No Authorizer is configured on the broker";
      reply(response);
      co_return;
    }
    const auto image = context.broker.image;
    const auto filter = image::AclFilter::from(request);
    const image::Acl* last = nullptr;
    for (const auto& acl : image->acls().all()) {
      co_yield {};
      if (!filter.matches(*acl)) continue;
      if (last == nullptr || last->type != acl->type || last->pattern != acl->pattern || last->name != acl->name)
        acl->writePattern(response.resources.emplace_back());
      acl->writeEntry(response.resources.back().acls.emplace_back());
      last = acl.get();
    }
    co_yield Steps::finishOn(context.broker.compute);
    reply(response);
  }
};

}  // namespace

KLAMM_HANDLER(DescribeAcls)

}  // namespace klamm::broker::handlers
