#pragma once
// Runs a plan in a separate process, which may crash.

#include <cstdint>
#include <deque>
#include <string>

#include "sim/clients/workload/plan.h"
#include "sim/core/workers.h"

namespace klamm::sim {

/// Threading: value type.
struct Outcome {
  std::string violation = {};  ///< the violated invariant, or empty
  std::deque<std::string> events = {};
};

/// Keeps the last events as timestamped text.
[[nodiscard]] Outcome runInSubprocess(const Plan& plan, std::size_t events = 0);

/// Runs one seed of a search. One seed in 100 runs twice, to check determinism.
[[nodiscard]] std::string runClients(std::uint64_t seed, Totals& totals);

}  // namespace klamm::sim
