#pragma once
// The assignors that run in the broker.

#include <cstddef>
#include <vector>

#include "coordinator/group/common/consumer_records.h"

namespace klamm::broker::coordinator {

/// What an assignor knows about a group. Threading: value type that points into the group.
struct GroupSpec {
  struct Topic {
    Uuid id = {};
    std::int32_t partitions = 0;
    std::vector<std::size_t> subscriptions = {};  ///< those that include this topic, in ascending order
  };
  struct Member {
    std::size_t subscription = 0;  ///< members with the same topics may share a number
    const Assignment* previous = nullptr;
  };
  std::vector<Topic> topics = {};  ///< sorted by id
  std::vector<Member> members = {};
};

// Both return one assignment per member, and give each partition to exactly one subscriber of its topic.

/// Splits each topic into consecutive ranges, in the order of the members. Members with the same topics get the same
/// partition numbers in topics of equal size.
[[nodiscard]] std::vector<Assignment> assignRanges(const GroupSpec& group);

/// Balances the number of partitions, and otherwise leaves them where they are. No member ends up with two more than a
/// member that could take one of them. If all subscriptions are equal, no such assignment moves fewer partitions.
[[nodiscard]] std::vector<Assignment> assignUniformly(const GroupSpec& group);

}  // namespace klamm::broker::coordinator
