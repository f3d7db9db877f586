#pragma once
// Runs one seed: a metadata quorum under faults, checked against its invariants.

#include <cstdint>

#include "sim/core/trace.h"

namespace klamm::quorum_sim {

[[nodiscard]] sim::Report run(std::uint64_t seed, sim::Trace::Listener listener);

}  // namespace klamm::quorum_sim
