#pragma once
// Checks that two runs of one seed are identical.

#include <string>

#include "sim/clients/workload/plan.h"

namespace klamm::sim {

/// Threading: value type.
struct Twice {
  std::uint64_t fingerprint = 0;  ///< fingerprint of the first run
  std::string difference = {};    ///< the first event that differs; empty: none
};

/// Runs the plan twice in this process.
[[nodiscard]] Twice runTwice(const Plan& plan);

}  // namespace klamm::sim
