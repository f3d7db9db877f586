#pragma once
// A share group (KIP-932): its members, their assignments, and the partitions that have state.

#include <map>
#include <string>

#include "coordinator/group/common/group_records.h"
#include "image/cluster_image.h"

namespace klamm::broker::coordinator {

/// Threading: value type.
struct ShareMember {
  ShareSubscription metadata = {};
  ShareTarget target = {};
  ShareAssignment current = {};
};

/// Maps each partition to its start offset. -1 leaves the choice to share.auto.offset.reset.
using StartOffsets = std::map<PartitionId, std::int64_t>;

/// Records hold all of its state, and only apply() changes it. Threading: the shard's thread.
class ShareGroup {
 public:
  explicit ShareGroup(std::string groupId) : groupId_(std::move(groupId)) {}

  /// Accepts records in any order, because compaction keeps only the latest of each key.
  void apply(const ShareRecord& record);

  [[nodiscard]] const SharedId& id() const noexcept { return groupId_; }
  [[nodiscard]] const ShareEpoch& epoch() const noexcept { return epoch_; }
  [[nodiscard]] const ShareTargetEpoch& target() const noexcept { return target_; }
  [[nodiscard]] const std::map<std::string, ShareMember>& members() const noexcept { return members_; }
  /// May include topics that were deleted since.
  [[nodiscard]] const ShareTopics& topicsWithState() const noexcept { return topicsWithState_; }
  [[nodiscard]] bool isSubscribedTo(const std::string& topic) const { return subscribers_.contains(topic); }
  [[nodiscard]] std::size_t subscribedTopicCount() const noexcept { return subscribers_.size(); }

  /// Returns the partitions of a topic that members may be assigned. `topic` may be null.
  [[nodiscard]] const std::set<std::int32_t>& initialized(const image::TopicImage* topic) const;
  /// Returns the subscribed partitions that have no state yet. A partition that was added to a topic starts at 0.
  [[nodiscard]] StartOffsets uninitialized(const image::ClusterImage& image) const;
  /// Hashes everything that an assignment depends on.
  [[nodiscard]] std::int64_t metadataHash(const image::ClusterImage& image) const;

 private:
  void applyToMember(const ShareRecord& record);
  /// Adds a subscription to the counts and the hash if `change` is 1, and removes it if that is -1.
  void countSubscription(const std::string& memberId, const ShareSubscription& subscription, int change);

  SharedId groupId_;
  ShareEpoch epoch_{.epoch = 1};
  ShareTargetEpoch target_{.assignmentEpoch = 1};
  std::map<std::string, ShareMember> members_;
  ShareTopics topicsWithState_;
  std::map<std::string, int> subscribers_;  ///< by topic
  std::uint64_t subscriptionsHash_ = 0;
};

}  // namespace klamm::broker::coordinator
