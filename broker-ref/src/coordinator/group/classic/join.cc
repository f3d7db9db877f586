// Handles JoinGroup: admission, member ids and starting rebalances.

#include "coordinator/group/classic/classic_protocol.h"
#include "protocol/field_versions.h"

namespace klamm::broker::coordinator {
namespace {

/// Returns text such as "member m joins (<the client's reason>)".
std::string joinReason(const protocol::JoinGroupRequest& request, std::size_t maxBytes, const std::string& memberId,
                       std::string_view what) {
  return fmt::format("member {} {} ({})", printable(memberId, maxBytes), what,
                     printable(request.reason.value_or("no reason given"), maxBytes));
}

}  // namespace

MemberSettings memberSettingsOf(const protocol::JoinGroupRequest& request) {
  MemberSettings settings{.rebalanceTimeout = Millis(request.rebalanceTimeoutMs),
                          .sessionTimeout = Millis(request.sessionTimeoutMs)};
  settings.protocols.reserve(request.protocols.size());
  for (const auto& protocol : request.protocols)
    settings.protocols.push_back({.name = protocol.name, .metadata = Buffer::copyOf(protocol.metadata.view())});
  return settings;
}

void ClassicProtocol::JoinCall::reject(ErrorCode error, std::string memberId) {
  result.reply(std::move(respond), {.errorCode = error, .memberId = std::move(memberId)});
}

bool ClassicProtocol::hasRoomFor(const ClassicGroup& group, const JoinCall& call) const {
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
      return (isMember && it->second.isAwaitingJoin()) || group.awaitingJoinCount() < limit;
    case GroupState::CompletingRebalance:
    case GroupState::Stable:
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
  if (!group.supportsProtocols(call.request.protocolType, call.settings.protocols)) {
    call.reject(ErrorCode::InconsistentGroupProtocol, "");
    return;
  }
  const std::string memberId = ClassicGroup::newMemberId(call.info.clientId, call.request.groupInstanceId, random_);
  if (call.request.groupInstanceId) {
    if (group.staticMemberId(*call.request.groupInstanceId) != nullptr) {
      replaceStaticMember(group, memberId, call);
      return;
    }
    addMember(group, memberId, call);
    return;
  }
  if (call.info.version < kKnownIdRequired) {
    addMember(group, memberId, call);
    return;
  }
  if (group.pendingJoin().size() >= config_.maxPendingMembers) {
    call.reject(ErrorCode::GroupMaxSizeReached, "");
    return;
  }
  group.addPendingJoin(memberId);
  scheduleSession(group, memberId, call.settings.sessionTimeout, call.now);
  call.reject(ErrorCode::MemberIdRequired, memberId);
}

void ClassicProtocol::joinAsKnown(ClassicGroup& group, JoinCall& call) {
  const std::string memberId = call.request.memberId;
  if (!group.supportsProtocols(call.request.protocolType, call.settings.protocols)) {
    call.reject(ErrorCode::InconsistentGroupProtocol, memberId);
    return;
  }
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
  switch (group.state()) {
    case GroupState::PreparingRebalance:
      updateMember(group, member, call);
      return;
    case GroupState::CompletingRebalance:
      // If the metadata is unchanged, the member probably missed the first response, so send it again.
      if (sameProtocols) {
        respondWithCurrentGeneration(group, member, call);
        return;
      }
      updateMember(group, member, call);
      return;
    case GroupState::Stable:
      // A JoinGroup from the leader always starts a rebalance. The leader may have seen a change, such as new
      // partitions, that does not affect its subscription.
      if (group.isLeader(memberId) || !sameProtocols) {
        updateMember(group, member, call);
        return;
      }
      respondWithCurrentGeneration(group, member, call);
      return;
    case GroupState::Empty:
    case GroupState::Dead:
      call.reject(ErrorCode::UnknownMemberId, memberId);
      return;
  }
}

void ClassicProtocol::respondWithCurrentGeneration(ClassicGroup& group, const ClassicMember& member, JoinCall& call) {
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

  timers_.cancel({.kind = TimerKey::Kind::Session, .groupId = group.groupId(), .memberId = oldMemberId});
  group.replaceStatic(oldMemberId, newMemberId);
  MemberSettings oldSettings = group.setSettings(member, std::move(call.settings));
  scheduleSession(group, newMemberId, member.settings().sessionTimeout, call.now);

  if (group.isIn(GroupState::Stable) && group.protocolName() == group.selectProtocol()) {
    storeStaticMember(group, oldMemberId, std::move(oldSettings), oldLeader, call, newMemberId);
    return;
  }
  (void)group.exchangeJoin(member, std::move(call.respond));
  const std::string reason =
      joinReason(call.request, config_.maxLoggedBytes, newMemberId, "replaces " + forLog(oldMemberId));
  // If the join phase has ended, the leader knows only the old id and would assign partitions to it, so rebalance.
  if (group.canRebalance()) {
    prepareRebalance(group, reason, call.now, call.result);
    return;
  }
  completeJoinIfAllJoined(group, call.now, call.result);
}

void ClassicProtocol::storeStaticMember(ClassicGroup& group, const std::string& oldMemberId, MemberSettings oldSettings,
                                        const std::optional<std::string>& oldLeader, JoinCall& call,
                                        const std::string& newMemberId) {
  // The generation and the assignment stay; only the new id is stored.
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
  call.result.ifRejected = [this, &group, oldMemberId, newMemberId, oldSettings](GroupResult&, Moment later) {
    group.replaceStatic(newMemberId, oldMemberId);
    ClassicMember& member = group.member(oldMemberId);
    (void)group.setSettings(member, oldSettings);
    timers_.cancel({.kind = TimerKey::Kind::Session, .groupId = group.groupId(), .memberId = newMemberId});
    scheduleSession(group, oldMemberId, member.settings().sessionTimeout, later);
  };
}

}  // namespace klamm::broker::coordinator
