#include "consumer/assignors/round_robin.h"

#include <algorithm>

#include "consumer/assignors/indexed_group.h"

namespace klamm::consumer {

MemberAssignments RoundRobinAssignor::assign(const PartitionsByTopic& topics, const MemberSubscriptions& members) {
  const IndexedGroup group(topics, members);
  IndexedGroup::Owners owners;
  for (const IndexedGroup::Topic& topic : group.topics()) {
    const auto& subscribers = topic.subscribers;
    auto next = subscribers.begin();
    if (!owners.empty()) next = std::upper_bound(subscribers.begin(), subscribers.end(), owners.back());
    while (owners.size() < topic.end()) {
      if (next == subscribers.end()) next = subscribers.begin();
      owners.push_back(*next);
      ++next;
    }
  }
  return group.toAssignments(owners);
}

}  // namespace klamm::consumer
