#pragma once
// Prints the API versions that a node supports, like kafka-broker-api-versions.

#include <klamm/admin.h>

namespace klamm::tools {

/// Queries every node of the cluster and prints its response or the error.
void printApiVersions(Admin& admin);

}  // namespace klamm::tools
