#pragma once
// The part of klamm configs for users, clients and ips, which have quotas and SCRAM credentials instead of settings.

#include <klamm/admin.h>

#include <vector>

#include "kafka/configs/entity.h"

namespace klamm::tools {

/// Prints the quotas of the selected entities, then the credentials of the selected users.
void describeClients(Admin& admin, const std::vector<ConfigEntity>& entities);

/// Changes either the quotas of an entity or the credentials of a user. Throws UsageError for an invalid change, with a
/// message that never quotes a password.
void alterClients(Admin& admin, const std::vector<ConfigEntity>& entities, const std::vector<AlterConfigOp>& changes);

}  // namespace klamm::tools
