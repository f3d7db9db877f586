#pragma once
// Runs one seed: a cluster and its clients under faults.

#include "sim/quorum/run.h"

namespace klamm::cluster_sim {

/// Keeps the last `events` events as text.
[[nodiscard]] quorum_sim::Report run(std::uint64_t seed, std::size_t events);

}  // namespace klamm::cluster_sim
