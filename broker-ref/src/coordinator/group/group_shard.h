#pragma once
// The groups of one partition of __consumer_offsets.

#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/logging.h"
#include "coordinator/group/consumer/consumer_protocol.h"
#include "coordinator/group/group_filter.h"
#include "coordinator/group/offsets/offset_store.h"
#include "coordinator/group/offsets/pending_offsets.h"
#include "coordinator/group/offsets/topic_tracker.h"
#include "coordinator/group/share/share_protocol.h"

namespace klamm::broker::coordinator {

/// The logic for the groups that hash to one partition. Each handler returns the records to append and the replies to
/// send. Only replay() changes committed offsets and completed rebalances, both after an append and during loading.
///
/// Parked replies (JoinGroup, SyncGroup) are returned in a later event's Step.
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
  /// Every topic must exist and have its name and id set. The offsets must fit in one batch of `maxBytes`.
  [[nodiscard]] GroupResult commitOffsets(const RequestInfo& info, const protocol::OffsetCommitRequest& request,
                                          Respond<protocol::OffsetCommitResponse> respond, Moment now,
                                          std::size_t maxBytes = std::numeric_limits<std::size_t>::max());
  /// Topics are identified by name. A null list selects all of the group's offsets. With `requireStable`, a
  /// partition whose offset is part of an open transaction gets UNSTABLE_OFFSET_COMMIT.
  [[nodiscard]] GroupResult fetchOffsets(const protocol::OffsetFetchRequest::OffsetFetchRequestGroup& request,
                                         Respond<protocol::OffsetFetchResponse::OffsetFetchResponseGroup> respond,
                                         bool requireStable = false);
  [[nodiscard]] GroupResult deleteOffsets(const protocol::OffsetDeleteRequest& request,
                                          Respond<protocol::OffsetDeleteResponse> respond);
  [[nodiscard]] GroupResult describe(const RequestInfo& info, const std::string& groupId,
                                     Respond<protocol::DescribeGroupsResponse::DescribedGroup> respond);
  [[nodiscard]] GroupResult describeConsumerGroup(
      const std::string& groupId, Respond<protocol::ConsumerGroupDescribeResponse::DescribedGroup> respond);
  /// Lists one page of matching groups, starting at id `from`. Sets `from` to the next id, or clears it at the end.
  [[nodiscard]] GroupResult list(const GroupFilter& filter, std::string& from,
                                 Respond<protocol::ListGroupsResponse> respond);
  [[nodiscard]] GroupResult deleteGroup(const std::string& groupId,
                                        Respond<protocol::DeleteGroupsResponse::DeletableGroupResult> respond);

  /// Handles the requests of share groups, including their deletion.
  [[nodiscard]] ShareProtocol& shares() noexcept { return shares_; }

  // --- other events --------------------------------------------------------------------------------------------------

  /// Applies new metadata. Offsets of deleted topics are ignored immediately and removed soon. `deleted` lists the
  /// topics deleted or recreated since the last call. May be called in any state, even before loading.
  void onTopics(std::shared_ptr<const image::ClusterImage> topics, const DeletedTopics& deleted, Moment now);
  /// Takes the result of a PatternQuery among an earlier Step's effects.
  [[nodiscard]] GroupResult onResolved(const PatternQuery& query, const ResolvedPattern& resolved);
  /// Takes an AssignmentQuery among an earlier Step's effects, after it has run.
  [[nodiscard]] GroupResult onAssigned(const AssignmentQuery& query, Moment now);
  /// Starts the scan for expired offsets ahead of its timer. It continues in onTimer() while isExpiring().
  [[nodiscard]] GroupResult restartExpiry(Moment now);
  [[nodiscard]] bool isExpiring() const noexcept { return !expiryCursor_.empty(); }
  /// Handles one expired timer. Call it repeatedly until it returns nullopt.
  [[nodiscard]] std::optional<GroupResult> onTimer(Moment now);
  /// Returns when to call onTimer() next.
  [[nodiscard]] std::optional<TimePoint> nextDeadline() const { return timers_.next(); }

  // --- log -----------------------------------------------------------------------------------------------------------

  /// Applies a record that was just appended or loaded. Offsets with a `producerId` stay pending until that producer's
  /// transaction marker arrives.
  void replay(const CoordinatorRecord& record, std::int64_t producerId = -1);
  void replayMarker(std::int64_t producerId, bool isCommit);
  /// Restarts some of the members' sessions after loading. Call it with the same Step until it returns true.
  [[nodiscard]] bool onLoaded(Moment now, GroupResult& result);
  /// Fails parked requests with `error` and discards all state, because another broker now coordinates the groups.
  [[nodiscard]] GroupResult unload(ErrorCode error);

  [[nodiscard]] const GroupMap& groups() const noexcept { return groups_; }
  [[nodiscard]] std::size_t size() const noexcept { return groups_.size(); }
  [[nodiscard]] const OffsetStore& offsets() const noexcept { return offsets_; }

 private:
  /// These return null if the group does not exist or has another type.
  [[nodiscard]] ClassicGroup* find(const std::string& groupId) { return findGroup<ClassicGroup>(groups_, groupId); }
  [[nodiscard]] ConsumerGroup* findConsumerGroup(const std::string& groupId) {
    return findGroup<ConsumerGroup>(groups_, groupId);
  }
  /// Returns the group for a record's value. Creates it, or replaces one of another type.
  template <class Type>
  [[nodiscard]] Type& groupFor(const std::string& groupId);
  /// Creates a group for offsets that have none.
  void ensureGroup(const std::string& groupId);
  void eraseGroup(const std::string& groupId);
  /// The tombstones of `Epoch` and `Member` remove the group and a member.
  template <class Type, class Epoch, class Member, class Record>
  void replayPart(const Record& record);
  /// Deletes an empty consumer group, and lets the member start a classic one.
  void joinEmptyConsumerGroup(const RequestInfo& info, protocol::JoinGroupRequest request,
                              Respond<protocol::JoinGroupResponse> respond, Moment now, GroupResult& result);
  /// Returns the first record of a new group.
  [[nodiscard]] static GroupRecord newGroupRecord(const std::string& groupId, Moment now);
  /// Undoes the creation of a group whose first record was rejected.
  void dropGroup(const std::string& groupId, ErrorCode error, GroupResult& result);
  [[nodiscard]] ErrorCode validateOffsetDelete(const std::string& groupId);
  [[nodiscard]] ErrorCode validateGroupDelete(const std::string& groupId);
  [[nodiscard]] ErrorCode validateCommit(const RequestInfo& info, const protocol::OffsetCommitRequest& request);
  /// Continues a scan of all groups at `from`. `visit` returns the amount of work it did. At the end of the scan,
  /// resets `from` and returns true.
  bool visitGroups(std::string& from, const std::function<std::size_t(const std::string&, Group&)>& visit);
  void expireOffsets(Moment now, GroupResult& result);
  std::size_t expireOffsetsOf(const ClassicGroup& group, Moment now, GroupResult& result);
  std::size_t expireOffsetsOf(const ConsumerGroup& group, Moment now, GroupResult& result);
  static std::size_t expireOffsetsOf(const ShareGroup&, Moment, GroupResult&) { return 0; }
  /// Returns the number of offsets that the group has, and the number that expire. Retention starts `since`, or at the
  /// commit.
  template <class Type>
  std::pair<std::size_t, std::size_t> expireUnsubscribed(const Type& group, std::optional<std::int64_t> since,
                                                         Moment now, GroupResult& result);
  void removeDeletedTopics(Moment now, GroupResult& result);
  std::size_t removeDeletedTopicsOf(const std::string& groupId, GroupResult& result);

  const GroupConfig& config_;
  Random& random_;
  Log log_;
  TimerQueue timers_;
  ClassicProtocol classic_;
  GroupMap groups_;
  ConsumerProtocol consumers_{config_, groups_, classic_, timers_, random_, log_};
  ShareProtocol shares_{config_, groups_, timers_, log_, consumers_.latestImage()};
  OffsetStore offsets_;
  PendingOffsets pending_;
  TopicTracker topics_;
  // Cursors for the scans of all groups.
  std::string loadCursor_;
  std::string expiryCursor_;
  std::string removalCursor_;
};

}  // namespace klamm::broker::coordinator
