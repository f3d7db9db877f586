#pragma once
// What the group has last given to the application.

#include <klamm/detail/consumer_backend.h>

namespace klamm::consumer {

/// Threading: value type.
struct AppliedMembership {
  bool hasAssignment = false;  ///< the application has partitions from the group, or an empty list
  /// The member id and generation of the last assignment. They are kept after an eviction, because the broker does not
  /// fence transactional commits that have no member id and generation.
  ConsumerGroupMetadata member = {};
};

}  // namespace klamm::consumer
