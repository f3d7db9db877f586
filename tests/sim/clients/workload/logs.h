#pragma once
// Compares the applications' results with the logs.

#include "sim/clients/workload/context.h"

namespace klamm::sim {

/// Runs at the end. Each producer's guarantees depend on its configuration.
void checkLogs(Context& context);

}  // namespace klamm::sim
