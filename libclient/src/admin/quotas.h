#pragma once
// Describes and changes the quotas of users, client ids and IP addresses (KIP-546).

#include <map>
#include <vector>

#include "admin/call.h"
#include "admin/result_collector.h"

namespace klamm::admin {

void describeClientQuotas(Router& router, ClientQuotaFilter filter, const AdminOptions& options,
                          OutcomeCallback<std::map<ClientQuotaEntity, ClientQuotas>> done);
void alterClientQuotas(Router& router, std::vector<ClientQuotaAlteration> alterations, const AlterOptions& options,
                       OutcomesCallback<ClientQuotaEntity, Nothing> done);

}  // namespace klamm::admin
