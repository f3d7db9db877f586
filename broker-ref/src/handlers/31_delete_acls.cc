// DeleteAcls: v1-3
// * Deletes the ACLs that match any filter, and lists them. Responds when this broker no longer enforces them
// * Without an authorizer, each filter is rejected with SECURITY_DISABLED

#include "handlers/acl_change.h"

namespace klamm::broker::handlers {

using DeleteAcls = AclChange<protocol::DeleteAclsRequest, &protocol::DeleteAclsRequest::filters,
                             &controller::ControllerClient::deleteAcls>;

KLAMM_HANDLER(DeleteAcls)

}  // namespace klamm::broker::handlers
