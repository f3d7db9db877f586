#pragma once
// Computes what each member of a consumer group should own, and its next step towards that.

#include <optional>
#include <string_view>
#include <vector>

#include "coordinator/group/consumer_group.h"

namespace klamm::broker::coordinator {

/// Runs the assignor, "uniform" or "range". Appends a record for each member whose target changes, and then the epoch.
void buildTargetAssignment(const ConsumerGroup& group, const image::ClusterImage& image, std::string_view assignor,
                           std::int64_t wallMillis, std::vector<CoordinatorRecord>& out);

/// What a heartbeat or JoinGroup says about a member's partitions. Threading: value type.
struct MemberReport {
  std::optional<Assignment> owned = {};  ///< without a list, the member may still own everything
  bool subscriptionChanged = false;
};

/// Returns the member's next assignment, or nullopt if it stays as it is.
///
///     UnrevokedPartitions    It owns partitions outside its target. It keeps its epoch until it reports them gone.
///     UnreleasedPartitions   It has the target's epoch, but other members still own some of its target.
///     Stable                 It has the target's epoch and all of its target.
///
/// A new target can lead from any of these states to any other.
[[nodiscard]] std::optional<CurrentAssignment> buildCurrentAssignment(const ConsumerGroup& group,
                                                                      const ConsumerMember& member,
                                                                      const MemberReport& report,
                                                                      const image::ClusterImage& image);

}  // namespace klamm::broker::coordinator
