#pragma once
// Plans in which a node freezes or moves, or the cluster refuses its clients for a while, and their invariants.

#include <functional>

#include "sim/clients/workload/context.h"
#include "sim/clients/workload/draw.h"

namespace klamm::sim {

/// Replaces the plan's faults with one such fault, so that the checks can be strict. Leaves out the group.
void addNodeFaults(Draw& draw, Plan& plan);
/// Checks that each client asks another broker for metadata after one timeout at a frozen broker.
void watchFrozenBroker(Context& context);
/// Checks that a failed handshake has not failed a record that its producer had accepted.
void checkRefusedRecords(Context& context);
/// Runs a consumer's call, which may throw the error of a failed handshake until the cluster has recovered.
void toleratingRefusals(const Context& context, const std::function<void()>& call);

}  // namespace klamm::sim
