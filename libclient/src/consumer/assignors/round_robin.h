#pragma once
// Kafka's round robin assignor, which deals the partitions of all topics like cards.

#include <klamm/assignor.h>

namespace klamm::consumer {

/// Orders the members as RangeAssignor does, and the partitions by topic and number. Each partition goes to the next
/// member that subscribes to its topic:
///
///     2 topics of 3 partitions, 2 members:   a0 a2 b1 | a1 b0 b2
///
/// Racks are ignored, and the result equals Java's. Threading: stateless.
class RoundRobinAssignor final : public PartitionAssignor {
 public:
  [[nodiscard]] std::string_view name() const override { return "roundrobin"; }
  [[nodiscard]] MemberAssignments assign(const PartitionsByTopic& topics, const MemberSubscriptions& members) override;
};

}  // namespace klamm::consumer
