#pragma once
// Runs in which the brokers are far away, so that the clients spread their partitions over several connections.

#include "sim/clients/workload/context.h"
#include "sim/clients/workload/draw.h"

namespace klamm::sim {

/// Makes the links long, and adds backlogs that keep them busy for some seconds. The faults strike in that time.
void addLongLinks(Draw& draw, Plan& plan);

/// Counts the run if it had extra connections, and checks that no partition was on two of them. Call it after
/// checkLogs(), so that a change of order is reported first.
void checkLanes(Context& context);

}  // namespace klamm::sim
