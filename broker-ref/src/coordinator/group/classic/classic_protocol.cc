// The coordinator's side of the classic group protocol: JoinGroup, SyncGroup, Heartbeat and LeaveGroup. It corresponds
// to the classic half of Kafka's GroupMetadataManager, and runs on the event loop.
//
// A rebalance has a join phase (PreparingRebalance) and a sync phase (CompletingRebalance). A request is parked while
// it waits for the end of its phase. A pending member has been given a member id, but has not joined with it yet
// (KIP-394). A static member has an instance id that outlasts its process (KIP-345); all others are dynamic.
//
// Invariants:
// - A parked request gets exactly one response, even if it is resent or its member is removed. `result.reply()` ignores
//   a null request, so callers need not check whether one is parked.
// - JoinGroup requests are parked only in the join phase, and that phase always has a timer.
// - A rebalance in progress exists only in memory. The group becomes Stable when the record with its assignment is
//   replayed. If the log rejects a record, the replies get an error and `ifRejected` repairs the state.
// - An Empty group has no members, and no group is ever Dead.

#include "coordinator/group/classic/classic_protocol.h"

#include <algorithm>

#include "base/check.h"
#include "coordinator/group/common/printable.h"
#include "protocol/field_versions.h"

namespace klamm::broker::coordinator {
namespace {

/// The shortest time for which a join phase is extended.
constexpr Millis kMinWait{1'000};
/// Delay before retrying a rejected record.
constexpr Millis kStoreRetryDelay{1'000};

TimerKey joinTimer(const ClassicGroup& group) { return {.kind = TimerKey::Kind::Join, .groupId = group.groupId()}; }
TimerKey storeTimer(const ClassicGroup& group) { return {.kind = TimerKey::Kind::Store, .groupId = group.groupId()}; }
TimerKey syncTimer(const ClassicGroup& group) { return {.kind = TimerKey::Kind::Sync, .groupId = group.groupId()}; }
TimerKey sessionTimer(const ClassicGroup& group, const std::string& memberId) {
  return {.kind = TimerKey::Kind::Session, .groupId = group.groupId(), .memberId = memberId};
}

protocol::SyncGroupResponse syncError(ErrorCode error) { return {.errorCode = error}; }

protocol::SyncGroupResponse syncedResponse(const ClassicGroup& group, Buffer assignment) {
  protocol::SyncGroupResponse response;
  response.protocolType = group.protocolType();
  response.protocolName = group.protocolName();
  response.assignment = std::move(assignment);
  return response;
}

ErrorCode validateSync(const ClassicGroup& group, const protocol::SyncGroupRequest& request) {
  if (const ErrorCode error = group.validateMember(request.memberId, request.groupInstanceId); error != ErrorCode::None)
    return error;
  if (request.generationId != group.generation()) return ErrorCode::IllegalGeneration;
  // Versions before 5 name no protocol, and a group need not have one. Only two values that differ are an error.
  const auto contradicts = [](const std::optional<std::string>& claimed, const std::optional<std::string>& known) {
    return claimed && known && *claimed != *known;
  };
  if (contradicts(request.protocolType, group.protocolType()) ||
      contradicts(request.protocolName, group.protocolName())) {
    return ErrorCode::InconsistentGroupProtocol;
  }
  return ErrorCode::None;
}

/// Returns text such as "member m joins (<the client's reason>)".
std::string joinReason(const protocol::JoinGroupRequest& request, std::size_t maxBytes, const std::string& memberId,
                       std::string_view action) {
  return formatted("member {} {} ({})", printable(memberId, maxBytes), action,
                   printable(request.reason.value_or("no reason given"), maxBytes));
}

/// Builds the response that ends a member's join phase. Only the leader gets the member list.
protocol::JoinGroupResponse joinedResponse(const ClassicGroup& group, const std::string& memberId, bool withMembers) {
  protocol::JoinGroupResponse response;
  response.memberId = memberId;
  response.generationId = group.generation();
  response.protocolType = group.protocolType();
  response.protocolName = group.protocolName();
  response.leader = group.leaderId().value_or("");
  if (!withMembers) return response;
  response.members.reserve(group.members().size());
  for (const auto& [id, member] : group.members()) {
    protocol::JoinGroupResponse::JoinGroupResponseMember listed;
    listed.memberId = id;
    listed.groupInstanceId = member.groupInstanceId;
    listed.metadata = member.metadata(group.protocolName().value_or(""));
    response.members.push_back(std::move(listed));
  }
  return response;
}

}  // namespace

std::string ClassicProtocol::forLog(const std::string& text) const { return printable(text, config_.maxLoggedBytes); }

void ClassicProtocol::scheduleSession(const ClassicGroup& group, const std::string& memberId, Millis timeout,
                                      Moment now) {
  timers_.schedule(sessionTimer(group, memberId), now.at + timeout);
}

void ClassicProtocol::checkInvariants(const ClassicGroup& group) const {
  KLAMM_CHECK(group.awaitingJoinCount() <= group.members().size());
  if (group.isIn(GroupState::PreparingRebalance)) {
    KLAMM_CHECK(timers_.isScheduled(joinTimer(group)));  // or one silent member could hold up the others forever
    return;
  }
  KLAMM_CHECK(group.awaitingJoinCount() == 0);  // nothing would answer them
  KLAMM_CHECK(group.isIn(GroupState::Empty) == group.members().empty());
  // A Stable group may come from a record, which can name any leader.
  if (group.isIn(GroupState::CompletingRebalance)) KLAMM_CHECK(group.leaderId() && group.hasMember(*group.leaderId()));
}

// --- JoinGroup -------------------------------------------------------------------------------------------------------

void ClassicProtocol::JoinCall::reject(ErrorCode error, std::string memberId) {
  result.reply(std::move(respond), {.errorCode = error, .memberId = std::move(memberId)});
}

bool ClassicProtocol::hasRoomFor(const ClassicGroup& group, const JoinCall& call) const {
  // The members' metadata is held in memory, so its total size is limited. A member that rejoins replaces its own
  // share.
  const std::string& memberId = call.request.memberId;
  const auto it = group.members().find(memberId);
  const bool isMember = it != group.members().end();
  const std::size_t others = group.protocolBytes() - (isMember ? it->second.settings().protocolBytes() : 0);
  if (others + call.settings.protocolBytes() > config_.maxGroupBytes) return false;

  const auto limit = static_cast<std::size_t>(config_.maxSize);
  switch (group.state()) {
    case GroupState::Empty:
    case GroupState::Dead:
      return true;
    case GroupState::PreparingRebalance:
      // Count the members that have rejoined, not all members. A group above a lowered group.max.size then shrinks to
      // it, by rejecting the last to arrive. A member that resends its JoinGroup has been counted already.
      return (isMember && it->second.isAwaitingJoin()) || group.awaitingJoinCount() < limit;
    case GroupState::CompletingRebalance:
    case GroupState::Stable:
      // A member keeps its place, so that it can fetch a lost response or start a rebalance in a full group.
      return isMember || group.members().size() < limit;
  }
  return false;
}

void ClassicProtocol::join(ClassicGroup& group, const RequestInfo& info, protocol::JoinGroupRequest request,
                           Respond<protocol::JoinGroupResponse> respond, Moment now, GroupResult& result) {
  MemberSettings settings = memberSettingsOf(request);
  JoinCall call{.info = info,
                .request = std::move(request),
                .settings = std::move(settings),
                .respond = std::move(respond),
                .now = now,
                .result = result};

  // A member that no longer fits is removed as well as rejected. Otherwise the rebalance would wait for it, and it
  // would keep its partitions.
  if (!hasRoomFor(group, call)) {
    const bool wasMember = group.hasMember(call.request.memberId);
    removeMember(group, call.request.memberId, result);
    call.reject(ErrorCode::GroupMaxSizeReached, "");
    continueAfterLeave(group, wasMember, "a member's metadata is too large for the group", now, result);
  } else if (call.request.memberId.empty()) {
    joinAsNew(group, call);
  } else {
    joinAsKnown(group, call);
  }
}

void ClassicProtocol::joinAsNew(ClassicGroup& group, JoinCall& call) {
  // The member needs the group's protocol type, and a protocol that all members support, or none could be selected. An
  // Empty group accepts any, but the member must name both.
  if (!group.supportsProtocols(call.request.protocolType, call.settings.protocols)) {
    call.reject(ErrorCode::InconsistentGroupProtocol, "");
    return;
  }

  const std::string memberId = ClassicGroup::newMemberId(call.info.clientId, call.request.groupInstanceId, random_);
  const std::optional<std::string>& instanceId = call.request.groupInstanceId;
  if (instanceId && group.staticMemberId(*instanceId) != nullptr) {
    // A known instance without a member id has restarted.
    replaceStaticMember(group, memberId, call);
  } else if (instanceId || call.info.version < kKnownIdRequired) {
    // A static member needs no pending id, because its instance id identifies a retry. Older clients do not understand
    // MEMBER_ID_REQUIRED.
    addMember(group, memberId, call);
  } else if (group.pendingJoin().size() >= config_.maxPendingMembers) {
    // Each pending id stays for a session timeout, so a client that never uses its ids could fill the memory.
    call.reject(ErrorCode::GroupMaxSizeReached, "");
  } else {
    // Hand out the id first (KIP-394). A client that times out and retries then leaves no stale members behind.
    group.addPendingJoin(memberId);
    scheduleSession(group, memberId, call.settings.sessionTimeout, call.now);
    call.reject(ErrorCode::MemberIdRequired, memberId);
  }
}

void ClassicProtocol::joinAsKnown(ClassicGroup& group, JoinCall& call) {
  const std::string memberId = call.request.memberId;
  if (!group.supportsProtocols(call.request.protocolType, call.settings.protocols)) {
    call.reject(ErrorCode::InconsistentGroupProtocol, memberId);
    return;
  }

  // This is a new member's second JoinGroup, with the id that it was given.
  if (group.pendingJoin().contains(memberId)) {
    // Only dynamic members get a pending member id (KIP-394), so a static member must not join with one.
    if (call.request.groupInstanceId) {
      call.reject(ErrorCode::UnknownServerError, "");
      return;
    }
    addMember(group, memberId, call);
    return;
  }

  if (const ErrorCode error = group.validateMember(memberId, call.request.groupInstanceId); error != ErrorCode::None) {
    call.reject(error, memberId);
    return;
  }
  ClassicMember& member = group.member(memberId);
  const bool sameProtocols = member.settings().protocols == call.settings.protocols;

  // Outside the join phase, a member with unchanged metadata probably missed its response, so send it again. Changed
  // metadata needs a new assignment. And a JoinGroup from the leader of a Stable group always starts a rebalance: the
  // leader may have seen a change, such as new partitions, that does not affect its subscription.
  const bool isStableLeader = group.isIn(GroupState::Stable) && group.isLeader(memberId);
  // The tests for Empty and Dead are only safeguards: validateMember() has found a member.
  if (group.isIn(GroupState::Empty) || group.isIn(GroupState::Dead))
    call.reject(ErrorCode::UnknownMemberId, memberId);
  else if (group.isIn(GroupState::PreparingRebalance) || !sameProtocols || isStableLeader)
    updateMember(group, member, call);
  else
    respondWithCurrentGeneration(group, member, call);
}

void ClassicProtocol::respondWithCurrentGeneration(ClassicGroup& group, const ClassicMember& member, JoinCall& call) {
  // A leader that missed its response still has to compute the assignment, and needs the members for that. The
  // state test is only a safeguard: in every other state, the leader's JoinGroup goes to updateMember().
  const bool withMembers = group.isIn(GroupState::CompletingRebalance) && group.isLeader(member.memberId);
  call.result.reply(std::move(call.respond), joinedResponse(group, member.memberId, withMembers));
}

void ClassicProtocol::addMember(ClassicGroup& group, const std::string& memberId, JoinCall& call) {
  ClassicMember member(std::move(call.settings), std::move(call.respond));
  member.memberId = memberId;
  member.groupInstanceId = call.request.groupInstanceId;
  member.clientId = call.info.clientId;
  member.clientHost = call.info.clientHost;
  member.protocolType = call.request.protocolType;
  member.isNew = true;
  group.add(std::move(member));
  // During the initial delay, each arrival suggests that more are coming; see continueInitialDelay().
  if (group.initialDelay()) group.initialDelay()->memberAdded = true;
  // A new member sends no heartbeats until its join completes. This timeout removes it if its client has gone away.
  scheduleSession(group, memberId, config_.newMemberJoinTimeout, call.now);
  rebalanceOrCompleteJoin(group, joinReason(call.request, config_.maxLoggedBytes, memberId, "joins"), call.now,
                          call.result);
}

void ClassicProtocol::updateMember(ClassicGroup& group, ClassicMember& member, JoinCall& call) {
  // Fail any earlier JoinGroup from this member that is parked on another connection.
  call.result.reply(group.exchangeJoin(member, std::move(call.respond)),
                    {.errorCode = ErrorCode::RebalanceInProgress, .memberId = member.memberId});
  (void)group.setSettings(member, std::move(call.settings));
  rebalanceOrCompleteJoin(group, joinReason(call.request, config_.maxLoggedBytes, member.memberId, "rejoins"), call.now,
                          call.result);
}

void ClassicProtocol::replaceStaticMember(ClassicGroup& group, const std::string& newMemberId, JoinCall& call) {
  const std::string oldMemberId = *group.staticMemberId(*call.request.groupInstanceId);
  const std::optional<std::string> oldLeader = group.leaderId();
  ClassicMember& member = group.member(oldMemberId);
  // Two processes share the instance id. Fence the older one's parked requests.
  call.result.reply(group.exchangeJoin(member, nullptr),
                    {.errorCode = ErrorCode::FencedInstanceId, .memberId = oldMemberId});
  call.result.reply(std::move(member.awaitingSync), {.errorCode = ErrorCode::FencedInstanceId});

  timers_.cancel(sessionTimer(group, oldMemberId));
  group.replaceStatic(oldMemberId, newMemberId);
  MemberSettings oldSettings = group.setSettings(member, std::move(call.settings));
  scheduleSession(group, newMemberId, member.settings().sessionTimeout, call.now);

  // A restart needs no rebalance (KIP-345), unless one is under way already, or the new process's protocols change the
  // group's choice. The stored assignment would then be for the wrong protocol.
  if (group.isIn(GroupState::Stable) && group.protocolName() == group.selectProtocol()) {
    storeStaticMember(group, oldMemberId, std::move(oldSettings), oldLeader, call, newMemberId);
    return;
  }

  (void)group.exchangeJoin(member, std::move(call.respond));
  const std::string reason =
      joinReason(call.request, config_.maxLoggedBytes, newMemberId, "replaces " + forLog(oldMemberId));
  // If the join phase has ended, the leader knows only the old id and would assign partitions to it, so rebalance.
  rebalanceOrCompleteJoin(group, reason, call.now, call.result);
}

void ClassicProtocol::storeStaticMember(ClassicGroup& group, const std::string& oldMemberId, MemberSettings oldSettings,
                                        const std::optional<std::string>& oldLeader, JoinCall& call,
                                        const std::string& newMemberId) {
  // The generation and the assignment stay; only the new id is stored. A returning leader is told to skip the
  // assignment, but still gets the members, so that it can watch their topics for new partitions (KIP-814).
  const bool canSkip = protocol::versions::join_group_response::kSkipAssignment.contains(call.info.version);
  protocol::JoinGroupResponse response = joinedResponse(group, newMemberId, canSkip && group.isLeader(newMemberId));
  response.skipAssignment = canSkip && group.isLeader(newMemberId);
  // A client that cannot skip assignment must not think it is the leader, or it would compute an assignment that the
  // other members never receive.
  if (!canSkip) response.leader = oldLeader.value_or("");

  call.result.records.emplace_back(GroupRecord{.group = group.groupId(), .value = group.toRecord()});
  call.result.reply(std::move(call.respond), std::move(response));
  log_.info("group {}: static member {} is now {}, generation {} is unchanged", forLog(group.groupId()),
            forLog(oldMemberId), forLog(newMemberId), group.generation());

  // The log still has the old id, and the new process gets an error. Go back to that id, or the group in memory would
  // differ from the one that a restart loads.
  call.result.ifRejected = [this, &group, oldMemberId, newMemberId, oldSettings](GroupResult&, Moment later) {
    group.replaceStatic(newMemberId, oldMemberId);
    ClassicMember& member = group.member(oldMemberId);
    (void)group.setSettings(member, oldSettings);
    timers_.cancel(sessionTimer(group, newMemberId));
    scheduleSession(group, oldMemberId, member.settings().sessionTimeout, later);
  };
}

// --- the join phase --------------------------------------------------------------------------------------------------

void ClassicProtocol::rebalanceOrCompleteJoin(ClassicGroup& group, std::string_view reason, Moment now,
                                              GroupResult& result) {
  // A join phase that is under way must not start over, or each join would extend its timeout.
  if (group.canRebalance()) {
    prepareRebalance(group, reason, now, result);
    return;
  }
  completeJoinIfAllJoined(group, now, result);
}

void ClassicProtocol::prepareRebalance(ClassicGroup& group, std::string_view reason, Moment now, GroupResult& result) {
  // The assignment that the parked SyncGroup requests wait for will never come. Their members must rejoin.
  if (group.isIn(GroupState::CompletingRebalance)) failWaitingSyncs(group, ErrorCode::RebalanceInProgress, now, result);
  timers_.cancel(syncTimer(group));
  log_.info("group {}: rebalance after generation {} in state {}: {}", forLog(group.groupId()), group.generation(),
            groupStateName(group.state()), reason);

  // The members of a new group tend to start together. Waiting for group.initial.rebalance.delay.ms saves a rebalance
  // for each of them (KIP-134).
  if (group.isIn(GroupState::Empty)) {
    const Millis round = config_.initialRebalanceDelay;
    group.initialDelay() = InitialDelay{.round = round, .left = std::max(group.rebalanceTimeout() - round, Millis(0))};
    timers_.schedule(joinTimer(group), now.at + round);
    group.transitionTo(GroupState::PreparingRebalance, now);
    return;
  }

  group.transitionTo(GroupState::PreparingRebalance, now);
  // The group may have no member left, or only the one whose JoinGroup started this. No further request would then end
  // the phase before its timeout.
  if (group.hasAllMembersJoined()) {
    completeJoin(group, now, result);
    return;
  }
  timers_.schedule(joinTimer(group), now.at + group.rebalanceTimeout());
}

void ClassicProtocol::completeJoinIfAllJoined(ClassicGroup& group, Moment now, GroupResult& result) {
  // Callers may be in any state, but only a join phase can be completed. The first rebalance of an empty group waits
  // for the initial delay even if all known members have joined, so that more can arrive.
  // hasAllMembersJoined() is also false while a member is pending.
  if (group.isIn(GroupState::PreparingRebalance) && !group.initialDelay() && group.hasAllMembersJoined())
    completeJoin(group, now, result);
}

void ClassicProtocol::continueInitialDelay(ClassicGroup& group, Moment now, GroupResult& result) {
  InitialDelay& wait = *group.initialDelay();
  // Wait another round only if a member has arrived in this one. The rebalance timeout limits the total, or a steady
  // stream of members would make the first ones' requests time out.
  if (!wait.memberAdded || wait.left.count() == 0) {
    completeJoin(group, now, result);
    return;
  }
  const Millis next = std::min(config_.initialRebalanceDelay, wait.left);
  wait = {.round = next, .left = std::max(wait.left - wait.round, Millis(0))};
  timers_.schedule(joinTimer(group), now.at + next);
}

void ClassicProtocol::completeJoin(ClassicGroup& group, Moment now, GroupResult& result) {
  KLAMM_CHECK(group.isIn(GroupState::PreparingRebalance));
  group.initialDelay().reset();
  timers_.cancel(joinTimer(group));

  // Dynamic members that have not rejoined are removed. A static member stays until its session ends, and is assigned
  // partitions, because it may only be restarting (KIP-345).
  std::vector<std::string> absent;
  for (const auto& [id, member] : group.members())
    if (!member.isAwaitingJoin() && !member.isStatic()) absent.push_back(id);
  for (const std::string& id : absent) {
    log_.info("group {}: removing member {}: it did not rejoin in time", forLog(group.groupId()), forLog(id));
    removeMember(group, id, result);
  }

  // The leader must be a member that has rejoined, or nobody would compute the assignment. The election fails
  // if none has. A group without members needs no leader, and goes on to become Empty.
  const bool hasLeader = group.electJoinedLeader();
  if (!hasLeader && !group.members().empty()) {
    // Only absent static members remain, so wait until one rejoins or their sessions expire. With a rebalance timeout
    // of 0, this would be a busy loop without the minimum wait.
    timers_.schedule(joinTimer(group), now.at + std::max(group.rebalanceTimeout(), kMinWait));
    return;
  }

  group.beginGeneration(now);
  log_.info("group {}: generation {}, {} members, {}", forLog(group.groupId()), group.generation(),
            group.members().size(), groupStateName(group.state()));
  if (group.isIn(GroupState::Empty)) {
    storeEmptyGeneration(group, result);
    return;
  }
  respondToJoins(group, now, result);
}

void ClassicProtocol::storeEmptyGeneration(ClassicGroup& group, GroupResult& result) {
  KLAMM_CHECK(group.members().empty());
  result.records.emplace_back(GroupRecord{.group = group.groupId(), .value = group.toRecord()});
  // No request waits for this record, but without it a restart would restore the old members.
  result.ifRejected = [this, &group](GroupResult&, Moment now) {
    timers_.schedule(storeTimer(group), now.at + kStoreRetryDelay);
  };
}

void ClassicProtocol::respondToJoins(ClassicGroup& group, Moment now, GroupResult& result) {
  for (auto& [id, member] : group.members()) {
    result.reply(group.exchangeJoin(member, nullptr), joinedResponse(group, id, group.isLeader(id)));
    member.isNew = false;
    scheduleSession(group, id, member.settings().sessionTimeout, now);
    group.pendingSync().insert(id);
  }
  // A member that heartbeats but never sends SyncGroup would not read its partitions, and such a leader would block the
  // whole group. expirePendingSync() removes them.
  timers_.schedule(syncTimer(group), now.at + group.rebalanceTimeout());
}

// --- assignment ------------------------------------------------------------------------------------------------------

void ClassicProtocol::sync(ClassicGroup& group, const protocol::SyncGroupRequest& request,
                           Respond<protocol::SyncGroupResponse> respond, Moment now, GroupResult& result) {
  if (const ErrorCode error = validateSync(group, request); error != ErrorCode::None) {
    result.reply(std::move(respond), syncError(error));
    return;
  }
  // In the join phase, this generation's assignment is obsolete, and the member must rejoin. UNKNOWN_MEMBER_ID is
  // only a safeguard for Empty and Dead: validateSync() has found a member.
  if (!group.isIn(GroupState::CompletingRebalance) && !group.isIn(GroupState::Stable)) {
    const bool preparing = group.isIn(GroupState::PreparingRebalance);
    result.reply(std::move(respond),
                 syncError(preparing ? ErrorCode::RebalanceInProgress : ErrorCode::UnknownMemberId));
    return;
  }

  ClassicMember& member = group.member(request.memberId);
  group.pendingSync().erase(request.memberId);
  // The sync timer runs until every member has asked for its assignment, even after the group has become Stable.
  if (group.pendingSync().empty()) timers_.cancel(syncTimer(group));
  // The leader was faster, or the member has missed its response. The assignment is already stored.
  if (group.isIn(GroupState::Stable)) {
    scheduleSession(group, request.memberId, member.settings().sessionTimeout, now);
    result.reply(std::move(respond), syncedResponse(group, member.assignment));
    return;
  }

  // Park the request until the leader's assignment is stored. If it was resent on another connection, fail the earlier
  // one.
  result.reply(std::move(member.awaitingSync), syncError(ErrorCode::RebalanceInProgress));
  member.awaitingSync = std::move(respond);
  if (group.isLeader(request.memberId)) storeAssignment(group, request, now, result);
}

void ClassicProtocol::storeAssignment(ClassicGroup& group, const protocol::SyncGroupRequest& request, Moment now,
                                      GroupResult& result) {
  KLAMM_CHECK(group.isIn(GroupState::CompletingRebalance));  // in the join phase, replay would ignore the record
  std::map<std::string, Buffer> assignments;
  // The leader may name any member id, and only those of members are stored. The bytes are copied, because a slice
  // would keep the whole request in memory.
  for (const auto& given : request.assignments) {
    if (group.hasMember(given.memberId)) assignments[given.memberId] = Buffer::copyOf(given.assignment.view());
  }
  result.records.emplace_back(GroupRecord{.group = group.groupId(), .value = group.toRecord(assignments)});

  // These replies are sent once the record is committed. Members that have not asked yet get their share when they do.
  // A parked member could not heartbeat, so its session starts over.
  for (auto& [id, member] : group.members()) {
    if (!member.isAwaitingSync()) continue;
    result.reply(std::move(member.awaitingSync), syncedResponse(group, assignments[id]));
    member.awaitingSync = nullptr;
    scheduleSession(group, id, member.settings().sessionTimeout, now);
  }

  // Without the record, the group would stay in the sync phase, and the leader will not send its assignment again.
  result.ifRejected = [this, &group](GroupResult& next, Moment later) {
    for (auto& [id, member] : group.members()) member.assignment = {};
    prepareRebalance(group, "the assignment could not be stored", later, next);
  };
}

void ClassicProtocol::failWaitingSyncs(ClassicGroup& group, ErrorCode error, Moment now, GroupResult& result) {
  for (auto& [id, member] : group.members()) {
    member.assignment = {};
    if (!member.isAwaitingSync()) continue;
    result.reply(std::move(member.awaitingSync), syncError(error));
    member.awaitingSync = nullptr;
    // A session does not expire while its request is parked, so its timer may be gone and must be set again.
    scheduleSession(group, id, member.settings().sessionTimeout, now);
  }
}

// --- heartbeats ------------------------------------------------------------------------------------------------------

ErrorCode ClassicProtocol::heartbeat(ClassicGroup& group, const protocol::HeartbeatRequest& request, Moment now) {
  if (const ErrorCode error = group.validateMember(request.memberId, request.groupInstanceId); error != ErrorCode::None)
    return error;
  if (request.generationId != group.generation()) return ErrorCode::IllegalGeneration;
  // Only a safeguard: validateMember() has found a member, so the group is not Empty.
  if (group.isIn(GroupState::Empty)) return ErrorCode::UnknownMemberId;
  scheduleSession(group, request.memberId, group.member(request.memberId).settings().sessionTimeout, now);
  // This error is how a member learns that it must rejoin. In the sync phase it has done so already.
  return group.isIn(GroupState::PreparingRebalance) ? ErrorCode::RebalanceInProgress : ErrorCode::None;
}

ErrorCode ClassicProtocol::validateCommit(const ClassicGroup& group, const protocol::OffsetCommitRequest& request,
                                          bool isTransactional) const {
  // A negative generation means an administrator or a consumer with manual assignment. They may commit only while the
  // group has no members, whose offsets they would overwrite.
  if (request.generationIdOrMemberEpoch < 0 && group.isIn(GroupState::Empty)) return ErrorCode::None;
  // A request with any of a member's three fields is checked as a member's.
  const bool claimsMembership =
      request.generationIdOrMemberEpoch >= 0 || !request.memberId.empty() || request.groupInstanceId;
  // Producers older than KIP-447 send none of them, and must still be able to commit for a group with members.
  if (!claimsMembership) return isTransactional ? ErrorCode::None : ErrorCode::UnknownMemberId;

  // A member of an earlier generation may have lost the partitions, and must not overwrite their new owner's offsets.
  if (const ErrorCode error = group.validateMember(request.memberId, request.groupInstanceId); error != ErrorCode::None)
    return error;
  if (request.generationIdOrMemberEpoch != group.generation()) return ErrorCode::IllegalGeneration;
  // As in Kafka, the group's state does not restrict a transactional commit.
  if (isTransactional) return ErrorCode::None;
  // In the sync phase, the member knows the new generation but not its assignment, so it cannot own these partitions
  // yet. In the join phase it may commit, to save its progress before it gives them up.
  return group.isIn(GroupState::CompletingRebalance) ? ErrorCode::RebalanceInProgress : ErrorCode::None;
}

void ClassicProtocol::extendSession(ClassicGroup& group, const std::string& memberId, Moment now) {
  // A commit shows that its member is alive. An administrator's commit has no member. The state test is only a
  // safeguard: this runs after a plain commit is accepted, and validateCommit() accepts a member's in no other state.
  const bool counts = group.isIn(GroupState::Stable) || group.isIn(GroupState::PreparingRebalance);
  if (counts && group.hasMember(memberId))
    scheduleSession(group, memberId, group.member(memberId).settings().sessionTimeout, now);
}

// --- leaving ---------------------------------------------------------------------------------------------------------

void ClassicProtocol::removeMember(ClassicGroup& group, const std::string& memberId, GroupResult& result) {
  timers_.cancel(sessionTimer(group, memberId));
  // A pending member has no entry, and no parked requests.
  if (const auto it = group.members().find(memberId); it != group.members().end()) {
    // Omit the member id, so that a client that is still alive joins as a new member.
    result.reply(group.exchangeJoin(it->second, nullptr), {.errorCode = ErrorCode::UnknownMemberId});
    result.reply(std::move(it->second.awaitingSync), syncError(ErrorCode::UnknownMemberId));
  }
  group.remove(memberId);
}

ErrorCode ClassicProtocol::removeLeavingMember(ClassicGroup& group,
                                               const protocol::LeaveGroupRequest::MemberIdentity& identity,
                                               GroupResult& result) {
  if (identity.memberId.empty()) {
    // An administrator removes a static member using only its instance id.
    const std::string* current = identity.groupInstanceId ? group.staticMemberId(*identity.groupInstanceId) : nullptr;
    if (current == nullptr) return ErrorCode::UnknownMemberId;
    removeMember(group, std::string(*current), result);
    return ErrorCode::None;
  }

  // A pending member may leave too, so that the join phase stops waiting for it. validateMember() knows only full
  // members.
  if (!group.pendingJoin().contains(identity.memberId)) {
    const ErrorCode error = group.validateMember(identity.memberId, identity.groupInstanceId);
    if (error != ErrorCode::None) return error;
  }
  log_.info("group {}: member {} is leaving ({})", forLog(group.groupId()), forLog(identity.memberId),
            forLog(identity.reason.value_or("no reason given")));
  removeMember(group, identity.memberId, result);
  return ErrorCode::None;
}

protocol::LeaveGroupResponse ClassicProtocol::leave(ClassicGroup& group, const protocol::LeaveGroupRequest& request,
                                                    Moment now, GroupResult& result) {
  protocol::LeaveGroupResponse response;
  bool anyLeft = false;
  for (const auto& identity : request.members) {
    const ErrorCode error = removeLeavingMember(group, identity, result);
    if (error == ErrorCode::None) anyLeft = true;
    response.members.push_back(
        {.memberId = identity.memberId, .groupInstanceId = identity.groupInstanceId, .errorCode = error});
  }
  // A request that named only unknown or fenced members must not cause a rebalance.
  if (anyLeft) continueAfterLeave(group, /*wasMember=*/true, "members have left", now, result);
  return response;
}

void ClassicProtocol::expireSession(ClassicGroup& group, const std::string& memberId, Moment now, GroupResult& result) {
  const auto it = group.members().find(memberId);
  // A member cannot heartbeat while its request is parked, and its session starts over with the response. A new member
  // does not count as alive: its timer is the limit for its first join.
  if (it != group.members().end() && it->second.isAliveWhileParked()) return;
  // A pending member expires like a full one. The test for any other id is only a safeguard: removing or replacing
  // a member cancels its timer.
  if (it == group.members().end() && !group.pendingJoin().contains(memberId)) return;
  const bool wasMember = it != group.members().end();
  log_.info("group {}: removing member {}: its session timed out", forLog(group.groupId()), forLog(memberId));
  removeMember(group, memberId, result);
  continueAfterLeave(group, wasMember, formatted("member {} failed", forLog(memberId)), now, result);
}

void ClassicProtocol::continueAfterLeave(ClassicGroup& group, bool wasMember, std::string_view reason, Moment now,
                                         GroupResult& result) {
  // A full member's partitions need new owners, whereas a pending member had none. In the join phase, either may have
  // been the last one that the others were waiting for.
  if (wasMember && (group.isIn(GroupState::Stable) || group.isIn(GroupState::CompletingRebalance))) {
    prepareRebalance(group, reason, now, result);
    return;
  }
  completeJoinIfAllJoined(group, now, result);
}

/// Removes the members that have joined, but sent no SyncGroup within the rebalance timeout.
void ClassicProtocol::expirePendingSync(ClassicGroup& group, Moment now, GroupResult& result) {
  // These two conditions are only safeguards: the next rebalance cancels the timer, and so does the last SyncGroup.
  if (!group.isIn(GroupState::CompletingRebalance) && !group.isIn(GroupState::Stable)) return;
  if (group.pendingSync().empty()) return;
  // Copy the ids, because removing a member erases it from the set.
  const std::set<std::string> unsynced = group.pendingSync();
  for (const std::string& id : unsynced) removeMember(group, id, result);
  prepareRebalance(group, "some members joined but did not request their assignment", now, result);
}

void ClassicProtocol::onTimer(ClassicGroup& group, const TimerKey& timer, Moment now, GroupResult& result) {
  switch (timer.kind) {
    case TimerKey::Kind::Session:
      expireSession(group, timer.memberId, now, result);
      return;
    case TimerKey::Kind::Join:
      // Only a safeguard: completeJoin() cancels the timer when the phase ends.
      if (!group.isIn(GroupState::PreparingRebalance)) return;
      if (group.initialDelay())
        continueInitialDelay(group, now, result);
      else
        completeJoin(group, now, result);
      return;
    case TimerKey::Kind::Sync:
      expirePendingSync(group, now, result);
      return;
    case TimerKey::Kind::Store:
      // Retry only if the group is still Empty. A group that has moved on writes a newer record anyway.
      if (group.isIn(GroupState::Empty)) storeEmptyGeneration(group, result);
      return;
    case TimerKey::Kind::Rebalance:
    case TimerKey::Kind::Pattern:
    case TimerKey::Kind::OffsetExpiry:
    case TimerKey::Kind::Transaction:
    case TimerKey::Kind::DeletedTopicOffsets:
      return;
  }
}

void ClassicProtocol::onLoaded(ClassicGroup& group, Moment now, GroupResult& result) {
  for (const auto& [id, member] : group.members()) scheduleSession(group, id, member.settings().sessionTimeout, now);
  // The limit may have been lowered since the group was stored. The rebalance lets hasRoomFor() reject the excess
  // members. canRebalance() is only a safeguard: a group that was just loaded or converted is Stable or Empty.
  if (group.members().size() > static_cast<std::size_t>(config_.maxSize) && group.canRebalance()) {
    prepareRebalance(group, "loaded with more members than group.max.size", now, result);
  } else if (group.isIn(GroupState::Stable) && !group.leaderId()) {
    // A consumer group that becomes classic and needs a rebalance is stored without a leader. That way, the rebalance
    // also happens if the coordinator fails before completing it. An Empty group has no leader either, but needs no
    // rebalance.
    prepareRebalance(group, "it was a consumer group", now, result);
  }
}

void ClassicProtocol::abandon(ClassicGroup& group, ErrorCode error, GroupResult& result) {
  for (auto& [id, member] : group.members()) {
    result.reply(group.exchangeJoin(member, nullptr), {.errorCode = error, .memberId = id});
    result.reply(std::move(member.awaitingSync), syncError(error));
    member.awaitingSync = nullptr;
    timers_.cancel(sessionTimer(group, id));
  }
  for (const std::string& id : group.pendingJoin()) timers_.cancel(sessionTimer(group, id));
  timers_.cancel(joinTimer(group));
  timers_.cancel(syncTimer(group));
  timers_.cancel(storeTimer(group));
}

}  // namespace klamm::broker::coordinator
