#pragma once
// Runs one seed: a cluster and its clients under faults.

#include <cstdint>

#include "sim/core/trace.h"

namespace klamm::cluster_sim {

[[nodiscard]] sim::Report run(std::uint64_t seed, sim::Trace::Listener listener);

}  // namespace klamm::cluster_sim
