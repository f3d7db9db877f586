#pragma once
// The rules for joining, assignment, heartbeats and leaving.

#include <klamm/error.h>

#include <string>

#include "base/logging.h"
#include "base/random.h"
#include "coordinator/common/timer_queue.h"
#include "coordinator/group/common/group_config.h"
#include "coordinator/group/common/group_records.h"
#include "coordinator/group/common/request_info.h"
#include "coordinator/group/state/classic_group.h"

namespace klamm::broker::coordinator {

/// Starting with this JoinGroup version, a new member first gets an id and must rejoin with it (KIP-394). A client that
/// dies in between leaves no stale member.
inline constexpr std::int16_t kKnownIdRequired = 4;

/// Applies the classic group protocol to a ClassicGroup and holds no group state itself. Durable changes go into the
/// result's records and take effect on replay. Other changes apply immediately.
///
///     member: JoinGroup ---- waits until all have joined ----> generation, leader; only the leader learns all members
///             SyncGroup ---- waits for the leader's SyncGroup, which is stored ----> assignment
///             Heartbeat, OffsetCommit: extend the session; REBALANCE_IN_PROGRESS means "rejoin"
///
/// Threading: the shard's thread.
class ClassicProtocol {
 public:
  ClassicProtocol(const GroupConfig& config, TimerQueue& timers, Random& random, const Log& log)
      : config_(config), timers_(timers), random_(random), log_(log) {}

  /// Handles a JoinGroup for an existing or just-created group.
  void join(ClassicGroup& group, const RequestInfo& info, protocol::JoinGroupRequest request,
            Respond<protocol::JoinGroupResponse> respond, Moment now, GroupResult& result);
  void sync(ClassicGroup& group, const protocol::SyncGroupRequest& request,
            Respond<protocol::SyncGroupResponse> respond, Moment now, GroupResult& result);
  [[nodiscard]] ErrorCode heartbeat(ClassicGroup& group, const protocol::HeartbeatRequest& request, Moment now);
  [[nodiscard]] protocol::LeaveGroupResponse leave(ClassicGroup& group, const protocol::LeaveGroupRequest& request,
                                                   Moment now, GroupResult& result);

  /// Checks that the sender may commit offsets for the group now.
  [[nodiscard]] ErrorCode validateCommit(const ClassicGroup& group, const protocol::OffsetCommitRequest& request,
                                         bool isTransactional) const;
  /// Extends a member's session after a commit.
  void extendSession(ClassicGroup& group, const std::string& memberId, Moment now);

  /// Handles one of the group's expired timers.
  void onTimer(ClassicGroup& group, const TimerKey& timer, Moment now, GroupResult& result);
  /// Restarts the members' sessions after loading.
  void onLoaded(ClassicGroup& group, Moment now, GroupResult& result);
  void prepareRebalance(ClassicGroup& group, std::string_view reason, Moment now, GroupResult& result);
  /// Fails all parked requests with `error` because the group is leaving this coordinator.
  void abandon(ClassicGroup& group, ErrorCode error, GroupResult& result);
  /// Checks that the group's state agrees with its members and timers. Call it after an event that may change them.
  void checkInvariants(const ClassicGroup& group) const;

 private:
  /// The state of one JoinGroup while it is handled.
  struct JoinCall {
    const RequestInfo& info;
    protocol::JoinGroupRequest request;
    MemberSettings settings;
    Respond<protocol::JoinGroupResponse> respond;
    Moment now;
    GroupResult& result;

    void reject(ErrorCode error, std::string memberId);
  };

  // JoinGroup.
  [[nodiscard]] bool hasRoomFor(const ClassicGroup& group, const JoinCall& call) const;
  void joinAsNew(ClassicGroup& group, JoinCall& call);
  void joinAsKnown(ClassicGroup& group, JoinCall& call);
  void addMember(ClassicGroup& group, const std::string& memberId, JoinCall& call);
  void updateMember(ClassicGroup& group, ClassicMember& member, JoinCall& call);
  void replaceStaticMember(ClassicGroup& group, const std::string& newMemberId, JoinCall& call);
  void storeStaticMember(ClassicGroup& group, const std::string& oldMemberId, MemberSettings oldSettings,
                         const std::optional<std::string>& oldLeader, JoinCall& call, const std::string& newMemberId);
  void respondWithCurrentGeneration(ClassicGroup& group, const ClassicMember& member, JoinCall& call);

  // The phases of a rebalance.
  void rebalanceOrCompleteJoin(ClassicGroup& group, std::string_view reason, Moment now, GroupResult& result);
  void completeJoinIfAllJoined(ClassicGroup& group, Moment now, GroupResult& result);
  void completeJoin(ClassicGroup& group, Moment now, GroupResult& result);
  void storeEmptyGeneration(ClassicGroup& group, GroupResult& result);
  void respondToJoins(ClassicGroup& group, Moment now, GroupResult& result);
  void continueInitialDelay(ClassicGroup& group, Moment now, GroupResult& result);
  void failWaitingSyncs(ClassicGroup& group, ErrorCode error, Moment now, GroupResult& result);
  void storeAssignment(ClassicGroup& group, const protocol::SyncGroupRequest& request, Moment now, GroupResult& result);
  void expireSession(ClassicGroup& group, const std::string& memberId, Moment now, GroupResult& result);
  void expirePendingSync(ClassicGroup& group, Moment now, GroupResult& result);
  void removeMember(ClassicGroup& group, const std::string& memberId, GroupResult& result);
  /// Continues after a removal. Removing a full member invalidates the current generation.
  void continueAfterLeave(ClassicGroup& group, bool wasMember, std::string_view reason, Moment now,
                          GroupResult& result);
  [[nodiscard]] ErrorCode removeLeavingMember(ClassicGroup& group,
                                              const protocol::LeaveGroupRequest::MemberIdentity& identity,
                                              GroupResult& result);
  [[nodiscard]] std::string forLog(const std::string& text) const;
  void scheduleSession(const ClassicGroup& group, const std::string& memberId, Millis timeout, Moment now);

  const GroupConfig& config_;
  TimerQueue& timers_;
  Random& random_;
  const Log& log_;
};

}  // namespace klamm::broker::coordinator
