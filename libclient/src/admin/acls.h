#pragma once
// Creates, describes and deletes ACLs.

#include <vector>

#include "admin/call.h"
#include "admin/result_collector.h"

namespace klamm::admin {

void createAcls(Router& router, std::vector<AclBinding> acls, const AdminOptions& options,
                OutcomesCallback<AclBinding, Nothing> done);
void describeAcls(Router& router, AclBindingFilter filter, const AdminOptions& options,
                  OutcomeCallback<std::vector<AclBinding>> done);
void deleteAcls(Router& router, std::vector<AclBindingFilter> filters, const AdminOptions& options,
                OutcomesCallback<AclBindingFilter, std::vector<AclBinding>> done);

}  // namespace klamm::admin
