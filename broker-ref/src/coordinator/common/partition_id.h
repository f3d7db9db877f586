#pragma once
// Partitions that are identified by their topic id, and lists of them.

#include <algorithm>
#include <compare>
#include <cstdint>
#include <vector>

#include "base/uuid.h"

namespace klamm::broker::coordinator {

/// Threading: value type.
struct PartitionId {
  Uuid topic = {};
  std::int32_t index = 0;
  friend auto operator<=>(const PartitionId&, const PartitionId&) = default;
};

/// Sorted and without duplicates.
using Assignment = std::vector<PartitionId>;

template <class T>
void sortDistinct(std::vector<T>& list) {
  std::sort(list.begin(), list.end());
  list.erase(std::unique(list.begin(), list.end()), list.end());
}

/// Converts from the layout of messages, a list of {topicId, partitions}.
template <class Topic>
[[nodiscard]] Assignment flattened(const std::vector<Topic>& topics) {
  Assignment flat;
  for (const Topic& topic : topics)
    for (const std::int32_t index : topic.partitions) flat.push_back({topic.topicId, index});
  sortDistinct(flat);
  return flat;
}

/// Converts to the layout of messages.
template <class Topic>
void groupByTopic(const Assignment& assignment, std::vector<Topic>& topics) {
  for (const PartitionId& partition : assignment) {
    if (topics.empty() || topics.back().topicId != partition.topic) topics.push_back({.topicId = partition.topic});
    topics.back().partitions.push_back(partition.index);
  }
}

}  // namespace klamm::broker::coordinator
