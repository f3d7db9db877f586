#pragma once
// Injects the faults of a plan.

#include "sim/clients/workload/context.h"

namespace klamm::sim {

/// Schedules the start and end of each fault.
void scheduleFaults(Context& context);

}  // namespace klamm::sim
