#pragma once
// The assignment that both sticky assignors aim for.

#include "consumer/assignors/indexed_group.h"

namespace klamm::consumer {

/// Gives each partition to a subscriber of its topic. The result is the best possible by these goals, in this order:
///
/// 1. Balance: the members' partition counts have the smallest sum of squares that the subscriptions allow.
/// 2. Racks: the most partitions have a replica in their member's rack.
/// 3. Stickiness: the most partitions stay with their member in `previous`.
///
/// Because it is the best, nothing moves if `previous` is a part of an earlier result for the same group. A
/// cooperative rebalance therefore ends after its second round.
[[nodiscard]] IndexedGroup::Owners planStickyAssignment(const IndexedGroup& group,
                                                        const IndexedGroup::Owners& previous);

}  // namespace klamm::consumer
