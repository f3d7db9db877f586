#pragma once
// Prints the API versions that a node supports, like kafka-broker-api-versions.

#include <klamm/admin.h>

#include <cstdint>
#include <map>
#include <string>

namespace klamm::tools {

/// Returns one line for each API that the node or this client knows, e.g. "Produce(0): 0 to 13 [usable: 13]".
[[nodiscard]] std::string apiVersionsText(const std::map<std::int16_t, VersionRange>& versions);

/// Queries every node of the cluster and prints its response or the error.
void printApiVersions(Admin& admin);

}  // namespace klamm::tools
