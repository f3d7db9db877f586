#pragma once
// A consumer group (KIP-848): its members, epochs and assignments.

#include <array>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/group/common/group_records.h"
#include "image/cluster_image.h"

namespace klamm::broker::coordinator {

/// Derived from the epochs, so any state may follow any other.
enum class ConsumerGroupState : std::uint8_t {
  Empty,
  Assigning,    ///< the target assignment is older than the group epoch
  Reconciling,  ///< some member has not reached its target
  Stable,
};
inline constexpr std::array<std::string_view, 4> kConsumerGroupStates = {"Empty", "Assigning", "Reconciling", "Stable"};

/// Threading: value type.
struct ConsumerMember {
  std::string id = {};
  MemberMetadata metadata = {};
  CurrentAssignment current = {};
  Assignment target = {};

  [[nodiscard]] bool isClassic() const noexcept { return metadata.classic.has_value(); }
  /// Returns its assigned partitions and those that it has yet to give up.
  [[nodiscard]] Assignment owned() const;
  [[nodiscard]] bool hasReached(std::int32_t targetEpoch) const noexcept {
    return current.state == MemberState::Stable && current.epoch == targetEpoch;
  }
  friend bool operator==(const ConsumerMember&, const ConsumerMember&) = default;
};

/// The latest attempt to compute a group's target. No record holds it. Threading: the shard's thread.
struct AssignmentAttempt {
  std::weak_ptr<TargetAssignmentBuilder> running = {};
  std::int64_t rejectedAt = 0;  ///< when the log last rejected a target, in Unix ms
};

/// Only apply() changes the group, and records hold all of its state except attempt(). It keeps running totals, so that
/// a heartbeat need not visit the other members.
///
/// Threading: the shard's thread.
class ConsumerGroup {
 public:
  using Members = std::map<std::string, ConsumerMember>;
  /// How the number of subscriptions to each topic is about to change.
  using TopicChanges = std::map<std::string_view, int>;

  explicit ConsumerGroup(std::string groupId) : groupId_(std::move(groupId)) {}

  /// Accepts records in any order, because compaction keeps only the latest of each key.
  void apply(const ConsumerRecord& record);
  /// Call it after loading. Turns off checkInvariants() if the loaded records already violate them. That happens if a
  /// record is unreadable, or if an unclean election leaves only the start of a compacted log.
  void onLoaded();
  /// Checks the order of the epochs, and that no partition has two owners. Does not visit the other members.
  void checkInvariants(const ConsumerMember& member) const;
  /// Appends the tombstones of one member, in the order that Kafka requires when it loads them.
  void collectTombstones(const std::string& memberId, std::vector<CoordinatorRecord>& out) const;
  /// Appends the tombstones of the whole group.
  void collectTombstones(std::vector<CoordinatorRecord>& out) const;

  [[nodiscard]] const std::string& groupId() const noexcept { return groupId_.text(); }
  [[nodiscard]] const SharedId& sharedId() const noexcept { return groupId_; }
  [[nodiscard]] const GroupEpoch& epoch() const noexcept { return epoch_; }
  [[nodiscard]] const TargetEpoch& target() const noexcept { return target_; }
  [[nodiscard]] AssignmentAttempt& attempt() const noexcept { return attempt_; }
  /// Visits all members.
  [[nodiscard]] ConsumerGroupState state() const;

  [[nodiscard]] const Members& members() const noexcept { return members_; }
  /// These return null if there is no such member.
  [[nodiscard]] const ConsumerMember* member(const std::string& memberId) const;
  [[nodiscard]] const ConsumerMember* staticMember(const std::optional<std::string>& instanceId) const;
  /// Returns the sender of a request, or UnknownMemberId or FencedInstanceId.
  [[nodiscard]] Result<const ConsumerMember*> identify(const std::string& memberId,
                                                       const std::optional<std::string>& instanceId) const;
  /// Returns true if a member has the partition, or has yet to confirm that it gave it up.
  [[nodiscard]] bool isOwned(const PartitionId& partition) const { return owners_.contains(partition); }

  [[nodiscard]] std::size_t classicMemberCount() const noexcept { return classicMembers_; }
  [[nodiscard]] bool allClassicMembersSupport(const std::string& protocolName) const;
  /// Returns the assignor with the most votes after one member changes its vote. The earlier one wins a tie.
  [[nodiscard]] const std::string& assignor(const std::vector<std::string>& available,
                                            const std::optional<std::string>& oldVote = {},
                                            const std::optional<std::string>& newVote = {}) const;

  [[nodiscard]] bool isSubscribedTo(const std::string& topic) const { return topics_.contains(topic); }
  /// Returns the number of subscriptions to each topic.
  [[nodiscard]] const std::map<std::string, int>& topics() const noexcept { return topics_; }
  /// Returns the total length of the distinct subscriptions.
  [[nodiscard]] std::size_t subscribedNames() const noexcept { return subscribedNames_; }
  [[nodiscard]] int subscribersOfPattern(const std::string& pattern) const;
  /// Returns null until the pattern is resolved.
  [[nodiscard]] const ResolvedPattern* resolved(const std::string& pattern) const;
  /// Returns the topics that are known to match the pattern.
  [[nodiscard]] TopicNames matchesOf(const std::string& pattern) const;
  /// Hashes the ids and partition counts of the topics that the group subscribes to after `changes`.
  [[nodiscard]] std::int64_t metadataHash(const image::ClusterImage& image, const TopicChanges& changes = {}) const;

 private:
  void set(const std::string& name, const std::optional<GroupEpoch>& epoch);
  void set(const std::string&, const std::optional<PartitionMetadata>&) {}
  void set(const std::string& memberId, const std::optional<MemberMetadata>& metadata);
  void set(const std::string& name, const std::optional<TargetEpoch>& target);
  void set(const std::string& memberId, const std::optional<Assignment>& target);
  void set(const std::string& memberId, const std::optional<CurrentAssignment>& current);
  void set(const std::string& pattern, const std::optional<ResolvedPattern>& resolved);
  /// A value creates its member. Returns null for a tombstone of an unknown member.
  [[nodiscard]] ConsumerMember* memberFor(const std::string& memberId, bool hasValue);
  // These add to the running totals if `change` is 1, and subtract from them if it is -1.
  void adjustCounts(ConsumerMember& member, int change);
  void adjustCounts(const CurrentAssignment& current, int change);
  void adjustCounts(const TopicNames& topics, int change);

  SharedId groupId_;
  GroupEpoch epoch_;
  TargetEpoch target_;
  Members members_;
  std::map<std::string, ResolvedPattern> resolved_;

  std::map<std::string, std::string> staticMembers_;  ///< instance id -> member id
  std::map<PartitionId, int> owners_;                 ///< a compacted log can show two owners while it loads
  std::map<TopicNames, int> subscriptions_;           ///< the members share these keys' storage
  std::map<std::string, int> topics_;                 ///< by members and by resolved patterns
  std::map<std::string, int> patterns_;
  std::map<std::string, int> votes_;
  std::map<std::string, int> classicProtocols_;
  std::size_t ownerships_ = 0;  ///< the sum of the counts in owners_
  std::size_t classicMembers_ = 0;
  std::size_t subscribedNames_ = 0;
  bool wasLoadedIntact_ = true;
  mutable AssignmentAttempt attempt_;
  /// Caches the hash of topics_ for the image with this offset.
  mutable std::optional<std::int64_t> hashedOffset_;
  mutable std::uint64_t hash_ = 0;
};

}  // namespace klamm::broker::coordinator
