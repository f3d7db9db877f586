#pragma once
// Kafka's range assignor, which gives each member a contiguous range of each topic's partitions.

#include <klamm/assignor.h>

namespace klamm::consumer {

/// For each topic, orders the subscribers (static members by instance id, then the rest by member id) and splits the
/// partitions among them:
///
///     7 partitions, 3 members:   0 1 2 | 3 4 | 5 6        the first (7 mod 3) members get one more
///
/// If two topics have the same partition count and subscribers, partition i of both goes to the same member
/// (co-partitioning). If members have racks, they first get partitions with a replica in their rack (KIP-881). That
/// changes neither the balance nor the co-partitioning. The result equals Java's.
/// Threading: stateless.
class RangeAssignor final : public PartitionAssignor {
 public:
  [[nodiscard]] std::string_view name() const override { return "range"; }
  [[nodiscard]] MemberAssignments assign(const PartitionsByTopic& topics, const MemberSubscriptions& members) override;
};

}  // namespace klamm::consumer
