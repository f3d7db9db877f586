#pragma once
// Shrinks a plan by dropping the parts that a failure does not need.

#include <functional>
#include <set>

#include "sim/clients/workload/plan.h"

namespace klamm::sim {

/// Numbers of the parts that are left out, see without().
using Dropped = std::set<std::size_t>;

/// Faults, applications and unusual settings are numbered in this order.
[[nodiscard]] std::size_t partsOf(const Plan& plan);
/// A dropped setting gets its usual value.
[[nodiscard]] Plan without(const Plan& plan, const Dropped& dropped);
/// Drops parts one at a time while `fails` stays true, until no further part can be dropped.
[[nodiscard]] Dropped shrink(const Plan& plan, const std::function<bool(const Plan&)>& fails);

}  // namespace klamm::sim
