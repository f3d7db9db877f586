#pragma once
// Checks that records arrive whenever Java's producer would deliver them.

#include "sim/clients/workload/context.h"

namespace klamm::sim {

/// Once conditions would let batches of batch.size through, every valid record that still has time must arrive. So a
/// record that send() has accepted gets its result soon after that, and fails only for a reason that Java shares.
/// Call it after checkLogs().
void checkProgress(Context& context);

}  // namespace klamm::sim
