#pragma once
// A classic group's members, generation and rebalance state.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "base/state_table.h"
#include "base/uuid.h"
#include "coordinator/common/moment.h"
#include "coordinator/group/state/classic_member.h"
#include "protocol/records/group_metadata_value.h"

namespace klamm::broker::coordinator {

enum class GroupState : std::uint8_t { Empty, PreparingRebalance, CompletingRebalance, Stable, Dead };
inline constexpr StateTable<GroupState, 5> kGroupStates = {
    "ClassicGroup",
    {
        {GroupState::Empty, "Empty", {GroupState::PreparingRebalance}},
        {GroupState::PreparingRebalance, "PreparingRebalance", {GroupState::Empty, GroupState::CompletingRebalance}},
        {GroupState::CompletingRebalance, "CompletingRebalance", {GroupState::PreparingRebalance, GroupState::Stable}},
        {GroupState::Stable, "Stable", {GroupState::PreparingRebalance}},
        {GroupState::Dead, "Dead", {}},
    },
};

/// Returns the name used by DescribeGroups and ListGroups, such as "PreparingRebalance".
[[nodiscard]] std::string_view groupStateName(GroupState state) noexcept;

/// An empty group's wait for its first members. It is extended one round at a time while members keep joining, up to
/// the longest rebalance timeout.
struct InitialDelay {
  Millis round{0};
  Millis left{0};
  bool memberAdded = false;
};

/// A classic group.
///
///     Empty                       -> PreparingRebalance    a member joins
///     PreparingRebalance          -> CompletingRebalance   all members joined, or the rebalance timed out
///     PreparingRebalance          -> Empty                 no member is left
///     CompletingRebalance         -> Stable                the leader's assignment is stored
///     CompletingRebalance, Stable -> PreparingRebalance    a member joins, leaves or fails; the leader rejoins
///
/// Loading restores Empty or Stable directly. Dead is only reported, for a group that does not exist.
///
/// The generation, protocol, leader, members and assignments are *durable*. They are stored in the GroupMetadata record
/// and set by apply(), both in normal operation and during loading. A rebalance in progress (joined members, waiting
/// requests) is *soft*: as in Apache Kafka, a restart loses it and the members rejoin. See coordinator/README.md.
///
/// Threading: the shard's thread.
class ClassicGroup {
 public:
  explicit ClassicGroup(std::string groupId) : groupId_(std::move(groupId)) {}

  [[nodiscard]] const std::string& groupId() const noexcept { return groupId_; }
  [[nodiscard]] GroupState state() const noexcept { return state_; }
  [[nodiscard]] bool isIn(GroupState state) const noexcept { return state_ == state; }
  [[nodiscard]] std::int32_t generation() const noexcept { return generation_; }
  [[nodiscard]] const std::optional<std::string>& protocolType() const noexcept { return protocolType_; }
  [[nodiscard]] const std::optional<std::string>& protocolName() const noexcept { return protocolName_; }
  [[nodiscard]] const std::optional<std::string>& leaderId() const noexcept { return leaderId_; }
  [[nodiscard]] std::optional<std::int64_t> stateTimestamp() const noexcept { return stateTimestamp_; }
  [[nodiscard]] std::map<std::string, ClassicMember>& members() noexcept { return members_; }
  [[nodiscard]] const std::map<std::string, ClassicMember>& members() const noexcept { return members_; }
  [[nodiscard]] bool hasMember(const std::string& memberId) const { return members_.contains(memberId); }
  [[nodiscard]] ClassicMember& member(const std::string& memberId) { return members_.at(memberId); }
  [[nodiscard]] bool isLeader(const std::string& memberId) const noexcept { return leaderId_ == memberId; }
  /// Returns the instance's current member id, or null if it is not in the group.
  [[nodiscard]] const std::string* staticMemberId(const std::string& groupInstanceId) const;
  [[nodiscard]] bool usesConsumerProtocol() const noexcept { return protocolType_ == "consumer"; }

  // --- members -------------------------------------------------------------------------------------------------------

  /// Adds a member. The first member sets the protocol type and becomes the leader.
  void add(ClassicMember member);
  /// Removes a member or pending member, and picks a new leader if necessary. Take its parked requests first.
  void remove(const std::string& memberId);
  /// Gives a static member a new id and keeps its assignment. Take its parked requests first.
  void replaceStatic(const std::string& oldMemberId, const std::string& newMemberId);

  [[nodiscard]] const std::set<std::string>& pendingJoin() const noexcept { return pendingJoin_; }
  void addPendingJoin(const std::string& memberId) { pendingJoin_.insert(memberId); }
  [[nodiscard]] std::set<std::string>& pendingSync() noexcept { return pendingSync_; }

  /// Returns UnknownMemberId for a non-member, and FencedInstanceId if the instance has a different member id.
  [[nodiscard]] ErrorCode validateMember(const std::string& memberId,
                                         const std::optional<std::string>& groupInstanceId) const;
  /// Replaces the member's settings and returns the old ones.
  MemberSettings setSettings(ClassicMember& member, MemberSettings settings);
  /// Replaces the member's parked JoinGroup and returns the previous one. Either may be null.
  [[nodiscard]] Respond<protocol::JoinGroupResponse> exchangeJoin(ClassicMember& member,
                                                                  Respond<protocol::JoinGroupResponse> next);
  [[nodiscard]] std::size_t awaitingJoinCount() const noexcept { return awaitingJoin_; }
  /// Returns the total size of all members' protocol names and metadata.
  [[nodiscard]] std::size_t protocolBytes() const noexcept { return protocolBytes_; }
  [[nodiscard]] bool hasAllMembersJoined() const noexcept {
    return pendingJoin_.empty() && awaitingJoin_ == members_.size();
  }
  /// Returns the longest rebalance timeout of any member.
  [[nodiscard]] Millis rebalanceTimeout() const noexcept;
  /// Keeps the leader if it has rejoined, or else picks a member that has. Returns false if none has.
  [[nodiscard]] bool electJoinedLeader();
  [[nodiscard]] static std::string newMemberId(const std::string& clientId,
                                               const std::optional<std::string>& groupInstanceId, Random& random);

  // --- protocols -----------------------------------------------------------------------------------------------------

  /// Returns true if a member with these protocols is compatible with all current members.
  [[nodiscard]] bool supportsProtocols(const std::string& protocolType,
                                       const std::vector<MemberProtocol>& protocols) const;
  /// Returns the protocol that most members prefer, among those that all of them support. Returns nullopt if there are
  /// no members.
  [[nodiscard]] std::optional<std::string> selectProtocol() const;
  /// Returns true if a member subscribes to `topic`, or if the subscriptions are unknown. Always false for a group that
  /// is not a consumer group.
  [[nodiscard]] bool isSubscribedTo(const std::string& topic) const;
  [[nodiscard]] bool knowsSubscriptions() const noexcept { return subscribedTopics_.has_value(); }

  // --- state ---------------------------------------------------------------------------------------------------------

  /// Changes state and records the time of the change.
  void transitionTo(GroupState next, Moment now);
  /// Ends the join phase. Starts the next generation and selects its protocol, or becomes Empty if no members remain.
  void beginGeneration(Moment now);
  [[nodiscard]] bool canRebalance() const noexcept {
    return isIn(GroupState::Stable) || isIn(GroupState::CompletingRebalance) || isIn(GroupState::Empty);
  }
  /// Set while an empty group waits for its first members (group.initial.rebalance.delay.ms).
  [[nodiscard]] std::optional<InitialDelay>& initialDelay() noexcept { return initialDelay_; }

  // --- record --------------------------------------------------------------------------------------------------------

  /// Builds the group's record with the given assignments. Members without an entry get none.
  [[nodiscard]] protocol::GroupMetadataValue toRecord(const std::map<std::string, Buffer>& assignments) const;
  [[nodiscard]] protocol::GroupMetadataValue toRecord() const;
  /// Overwrites the group with the record, making it Stable or Empty. Existing members keep the state that records do
  /// not hold: their other protocols and parked requests. A rebalance in progress continues, since only its completion
  /// is recorded.
  void apply(const protocol::GroupMetadataValue& value);

 private:
  void computeSubscribedTopics();
  void applyMember(const protocol::GroupMetadataValue& value,
                   const protocol::GroupMetadataValue::MemberMetadata& stored);
  void addToCounts(const ClassicMember& member);
  void removeFromCounts(const ClassicMember& member);
  [[nodiscard]] bool isSupportedByAll(const std::string& protocolName) const;

  std::string groupId_;
  GroupState state_ = GroupState::Empty;
  std::optional<std::int64_t> stateTimestamp_;  ///< when the state was entered; absent in old records
  std::int32_t generation_ = 0;
  std::optional<std::string> protocolType_;  ///< unset if the group only stores offsets
  std::optional<std::string> protocolName_;
  std::optional<std::string> leaderId_;
  std::map<std::string, ClassicMember> members_;
  std::map<std::string, std::string> staticMembers_;  ///< instance id -> member id
  std::set<std::string> pendingJoin_;                 ///< ids handed out with MEMBER_ID_REQUIRED
  std::set<std::string> pendingSync_;                 ///< members of this generation that have not sent SyncGroup yet
  std::optional<InitialDelay> initialDelay_;
  // Running totals, so that a join need not scan all members.
  std::map<std::string, std::size_t> support_;  ///< number of members that support each protocol
  std::size_t protocolBytes_ = 0;
  std::size_t awaitingJoin_ = 0;
  std::optional<std::set<std::string>> subscribedTopics_;  ///< unset if unknown
};

}  // namespace klamm::broker::coordinator
