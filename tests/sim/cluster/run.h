#pragma once
// Runs one seed: a cluster and its clients under faults.

#include "sim/core/workloads.h"

namespace klamm::cluster_sim {

[[nodiscard]] sim::Workloads workloads();

}  // namespace klamm::cluster_sim
