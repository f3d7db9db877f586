#pragma once
// The groups of one partition of __consumer_offsets.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/logging.h"
#include "coordinator/group/consumer/consumer_protocol.h"
#include "coordinator/group/group_filter.h"
#include "coordinator/group/offsets/offset_manager.h"
#include "coordinator/group/share/share_protocol.h"

namespace klamm::broker::coordinator {

/// The logic for the groups that hash to one partition. Each handler returns the records to append and the replies to
/// send. Only replay() changes committed offsets and completed rebalances, both after an append and during loading.
///
/// Parked replies (JoinGroup, SyncGroup) are returned in a later event's result.
///
/// Threading: all calls from the loop that owns the partition. Pure: no clock, no I/O.
class GroupShard {
 public:
  using Config = GroupConfig;
  using ShardResult = GroupResult;
  static constexpr std::string_view kTopic = "__consumer_offsets";
  static constexpr std::string_view kContents = "groups";
  static constexpr auto decode = &deserialize;

  GroupShard(const GroupConfig& config, Random& random, Log log);
  GroupShard(const GroupShard&) = delete;
  GroupShard& operator=(const GroupShard&) = delete;

  // --- requests ------------------------------------------------------------------------------------------------------

  [[nodiscard]] GroupResult join(const RequestInfo& info, protocol::JoinGroupRequest request,
                                 Respond<protocol::JoinGroupResponse> respond, Moment now);
  [[nodiscard]] GroupResult sync(const protocol::SyncGroupRequest& request,
                                 Respond<protocol::SyncGroupResponse> respond, Moment now);
  [[nodiscard]] GroupResult heartbeat(const protocol::HeartbeatRequest& request,
                                      Respond<protocol::HeartbeatResponse> respond, Moment now);
  [[nodiscard]] GroupResult leave(const protocol::LeaveGroupRequest& request,
                                  Respond<protocol::LeaveGroupResponse> respond, Moment now);
  /// The request must have passed validateHeartbeat().
  [[nodiscard]] GroupResult consumerHeartbeat(const std::shared_ptr<ConsumerHeartbeat>& call, Moment now);
  [[nodiscard]] GroupResult describe(const RequestInfo& info, const std::string& groupId,
                                     Respond<protocol::DescribeGroupsResponse::DescribedGroup> respond);
  [[nodiscard]] GroupResult describeConsumerGroup(
      const std::string& groupId, Respond<protocol::ConsumerGroupDescribeResponse::DescribedGroup> respond);
  /// Lists one page of matching groups, starting at id `from`. Sets `from` to the next id, or clears it at the end.
  [[nodiscard]] GroupResult list(const GroupFilter& filter, std::string& from,
                                 Respond<protocol::ListGroupsResponse> respond);
  [[nodiscard]] GroupResult deleteGroup(const std::string& groupId,
                                        Respond<protocol::DeleteGroupsResponse::DeletableGroupResult> respond);

  /// Handles the requests for committed offsets.
  [[nodiscard]] OffsetManager& offsetManager() noexcept { return offsets_; }
  /// Handles the requests of share groups, including their deletion.
  [[nodiscard]] ShareProtocol& shares() noexcept { return shares_; }

  // --- other events --------------------------------------------------------------------------------------------------

  /// Applies new metadata. Offsets of deleted topics are ignored immediately and removed soon. `deleted` lists the
  /// topics deleted or recreated since the last call. May be called in any state, even before loading.
  void onTopics(std::shared_ptr<const image::ClusterImage> topics, const DeletedTopics& deleted, Moment now);
  /// Takes the result of a PatternQuery that an earlier event returned.
  [[nodiscard]] GroupResult onResolved(const PatternQuery& query, const ResolvedPattern& resolved);
  /// Takes an AssignmentQuery that an earlier event returned, after it has run.
  [[nodiscard]] GroupResult onAssigned(const AssignmentQuery& query, Moment now);
  /// See OffsetManager.
  [[nodiscard]] GroupResult restartExpiry(Moment now) { return offsets_.restartExpiry(now); }
  [[nodiscard]] bool isExpiring() const noexcept { return offsets_.isExpiring(); }
  /// Handles one expired timer. Call it repeatedly until it returns nullopt.
  [[nodiscard]] std::optional<GroupResult> onTimer(Moment now);
  /// Returns when to call onTimer() next.
  [[nodiscard]] std::optional<TimePoint> nextDeadline() const { return timers_.next(); }

  // --- log -----------------------------------------------------------------------------------------------------------

  /// Applies a record that was just appended or loaded. Offsets with a `producerId` stay pending until that producer's
  /// transaction marker arrives.
  void replay(const CoordinatorRecord& record, std::int64_t producerId = -1);
  void replayMarker(std::int64_t producerId, bool isCommit) { offsets_.replayMarker(producerId, isCommit); }
  /// Restarts some of the members' sessions after loading. Call it with the same result until it returns true.
  [[nodiscard]] bool onLoaded(Moment now, GroupResult& result);
  /// Fails parked requests with `error` and discards all state, because another broker now coordinates the groups.
  [[nodiscard]] GroupResult unload(ErrorCode error);

  [[nodiscard]] const GroupMap& groups() const noexcept { return groups_; }
  [[nodiscard]] std::size_t size() const noexcept { return groups_.size(); }
  [[nodiscard]] const OffsetStore& offsets() const noexcept { return offsets_.committed(); }

 private:
  /// These return null if the group does not exist or has another type.
  [[nodiscard]] ClassicGroup* findClassicGroup(const std::string& groupId) {
    return findGroup<ClassicGroup>(groups_, groupId);
  }
  [[nodiscard]] ConsumerGroup* findConsumerGroup(const std::string& groupId) {
    return findGroup<ConsumerGroup>(groups_, groupId);
  }
  /// Returns the group for a record's value. Creates it, or replaces one of another type.
  template <class Type>
  [[nodiscard]] Type& groupFor(const std::string& groupId);
  void eraseGroup(const std::string& groupId);
  void replayClassic(const GroupRecord& record);
  /// The tombstones of `Epoch` and `Member` remove the group and a member.
  template <class Type, class Epoch, class Member, class Record>
  void replayPart(const Record& record);
  /// Deletes an empty consumer group, and lets the member start a classic one.
  void joinEmptyConsumerGroup(const RequestInfo& info, protocol::JoinGroupRequest request,
                              Respond<protocol::JoinGroupResponse> respond, Moment now, GroupResult& result);
  /// Undoes the creation of a group whose first record was rejected.
  void dropGroup(const std::string& groupId, ErrorCode error, GroupResult& result);
  [[nodiscard]] ErrorCode validateGroupDelete(const std::string& groupId);

  const GroupConfig& config_;
  Random& random_;
  Log log_;
  TimerQueue timers_;
  ClassicProtocol classic_;
  GroupMap groups_;
  ConsumerProtocol consumers_{config_, groups_, classic_, timers_, random_, log_};
  ShareProtocol shares_{config_, groups_, timers_, log_, consumers_.latestImage()};
  OffsetManager offsets_{config_, groups_, classic_, timers_, log_};
  std::string loadCursor_;  ///< the next group whose sessions onLoaded() restarts
};

}  // namespace klamm::broker::coordinator
