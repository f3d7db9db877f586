#pragma once
// Runs one seed: a cluster and its clients under faults.

#include "sim/quorum/run.h"

namespace klamm::nodes {

/// Keeps the last `events` events as text.
[[nodiscard]] quorum::Report run(std::uint64_t seed, std::size_t events);

}  // namespace klamm::nodes
