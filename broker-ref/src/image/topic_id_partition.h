#pragma once
// Identifies a partition by its topic's id, so that a recreated topic is a different one.

#include <compare>
#include <cstdint>

#include "base/uuid.h"

namespace klamm::broker::image {

/// Threading: value type.
struct TopicIdPartition {
  Uuid topicId = {};
  std::int32_t partition = 0;
  friend auto operator<=>(const TopicIdPartition&, const TopicIdPartition&) = default;
};

}  // namespace klamm::broker::image
