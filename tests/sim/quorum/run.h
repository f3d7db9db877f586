#pragma once
// Runs one seed: a metadata quorum under faults, checked against its invariants.

#include <cstdint>

#include "sim/core/workloads.h"

namespace klamm::quorum_sim {

[[nodiscard]] sim::Report run(std::uint64_t seed, sim::Trace::Listener listener);

[[nodiscard]] inline sim::Workloads workloads() { return {{.name = "appends", .run = run}}; }

}  // namespace klamm::quorum_sim
