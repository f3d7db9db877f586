// CreateAcls: v1-3
// * Responds when the ACLs are committed and this broker enforces them. Creating an ACL that exists succeeds
// * Without an authorizer, each ACL is rejected with SECURITY_DISABLED

#include "handlers/acl_change.h"

namespace klamm::broker::handlers {

using CreateAcls = AclChange<protocol::CreateAclsRequest, &protocol::CreateAclsRequest::creations,
                             &controller::ControllerClient::createAcls>;

KLAMM_HANDLER(CreateAcls)

}  // namespace klamm::broker::handlers
