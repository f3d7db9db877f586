#pragma once
// Runs a plan: a cluster, applications and faults.

#include "sim/clients/workload/plan.h"
#include "sim/core/trace.h"

namespace klamm::sim {

/// `listener` receives each event as text, including the clients' log lines. Without one, one seed in 100 runs twice,
/// to check determinism.
[[nodiscard]] Report run(const Plan& plan, Trace::Listener listener);

}  // namespace klamm::sim
