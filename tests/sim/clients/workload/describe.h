#pragma once
// Formats a plan as text.

#include <string>
#include <vector>

#include "sim/clients/workload/plan.h"

namespace klamm::sim {

/// Returns one line for the cluster and one for each application, with its unusual settings.
[[nodiscard]] std::vector<std::string> describe(const Plan& plan);

}  // namespace klamm::sim
