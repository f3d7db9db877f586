#pragma once
// Computes what each member of a consumer group should own, and its next step towards that.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/group/consumer/assignors.h"
#include "coordinator/group/state/consumer_group.h"

namespace klamm::broker::coordinator {

/// Runs the assignor, "uniform" or "range", on a copy of the members' subscriptions and targets.
/// Threading: run() on any thread; everything else on the shard's thread, before or after it.
class TargetAssignmentBuilder {
 public:
  TargetAssignmentBuilder(const ConsumerGroup& group, std::shared_ptr<const image::ClusterImage> image,
                          std::string assignor);

  [[nodiscard]] const std::string& groupId() const noexcept { return groupId_; }
  void run();
  /// Appends a record for each member whose target changes, and then the epoch. The group may have changed since the
  /// copy. Appends nothing if the result would replace a newer one, or would leave partitions without an owner.
  void collect(const ConsumerGroup& group, std::int64_t wallMillis, std::vector<CoordinatorRecord>& out);

 private:
  struct Member {
    std::string id;
    TopicNames topics;
    TopicNames matches;
    Assignment target;
  };
  [[nodiscard]] GroupSpec spec() const;

  std::string groupId_;
  std::int32_t epoch_;
  std::shared_ptr<const image::ClusterImage> image_;
  std::string assignor_;
  std::vector<Member> members_;
};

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
