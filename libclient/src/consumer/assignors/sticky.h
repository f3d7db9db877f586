#pragma once
// Kafka's sticky assignors, which balance all partitions and move as few as possible (see sticky_plan.h).
//
// Members tell the leader which partitions they had, and in which generation. If two claim a partition, the higher
// generation wins, and in a tie neither does. A claim that nobody contests counts in any generation.

#include <klamm/assignor.h>

namespace klamm::consumer {

/// The eager sticky assignor (KIP-54). A member has given up its partitions when it joins, so it lists them in its
/// user data. Version 0 ends before the generation. User data that cannot be read claims nothing.
///
///     | int32 topics | int16 length | name | int32 partitions | int32 ... | next topic ... | int32 generation |
///
/// Threading: one thread.
class StickyAssignor final : public PartitionAssignor {
 public:
  [[nodiscard]] std::string_view name() const override { return "sticky"; }
  [[nodiscard]] Bytes subscriptionUserData(const std::vector<std::string>& topics) override;
  [[nodiscard]] MemberAssignments assign(const PartitionsByTopic& topics, const MemberSubscriptions& members) override;
  void onAssignment(const MemberAssignment& assignment, const ConsumerGroupMetadata& member) override;

 private:
  Bytes userData_;
};

/// The cooperative sticky assignor (KIP-429). A partition that must move goes to nobody until its owner has given it
/// up. Subscriptions before version 2 have no generation, so the user data repeats it:
///
///     | int32 generation |
///
/// librdkafka and franz-go send StickyAssignor's user data instead, which the leader also reads. Threading: one thread.
class CooperativeStickyAssignor final : public PartitionAssignor {
 public:
  [[nodiscard]] std::string_view name() const override { return "cooperative-sticky"; }
  [[nodiscard]] bool supportsCooperative() const override { return true; }
  [[nodiscard]] Bytes subscriptionUserData(const std::vector<std::string>& topics) override;
  [[nodiscard]] MemberAssignments assign(const PartitionsByTopic& topics, const MemberSubscriptions& members) override;
  void onAssignment(const MemberAssignment& assignment, const ConsumerGroupMetadata& member) override;

 private:
  std::int32_t generation_ = -1;
};

}  // namespace klamm::consumer
