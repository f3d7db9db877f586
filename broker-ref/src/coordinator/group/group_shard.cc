// Membership requests, timers and replay.

#include "coordinator/group/group_shard.h"

namespace klamm::broker::coordinator {

GroupShard::GroupShard(const GroupConfig& config, Random& random, Log log)
    : config_(config), random_(random), log_(std::move(log)), protocol_(config_, timers_, random_, log_) {}

ClassicGroup* GroupShard::find(const std::string& groupId) {
  const auto it = groups_.find(groupId);
  return it == groups_.end() ? nullptr : &it->second;
}

Step GroupShard::join(const RequestInfo& info, protocol::JoinGroupRequest request,
                      Respond<protocol::JoinGroupResponse> respond, Moment now) {
  Step step;
  const std::string groupId = request.groupId;
  ClassicGroup* group = find(groupId);
  const bool isNewGroup = group == nullptr;
  if (isNewGroup) {
    protocol::JoinGroupResponse rejected;
    rejected.memberId = request.memberId;
    // Only a new member may create a group. If the request has a member id, its group no longer exists.
    if (!request.memberId.empty())
      rejected.errorCode = ErrorCode::UnknownMemberId;
    else if (groups_.size() >= config_.maxGroups)
      rejected.errorCode = ErrorCode::CoordinatorNotAvailable;
    if (rejected.errorCode != ErrorCode::None) {
      step.reply(std::move(respond), std::move(rejected));
      return step;
    }
    group = &groups_.try_emplace(groupId, groupId).first->second;
    step.records.emplace_back(newGroupRecord(groupId, now));
    step.ifRejected = [this, groupId](Step& next, Moment) {
      dropGroup(groupId, ErrorCode::CoordinatorNotAvailable, next);
    };
  }
  protocol_.join(*group, info, std::move(request), std::move(respond), now, step);
  return step;
}

GroupRecord GroupShard::newGroupRecord(const std::string& groupId, Moment now) {
  GroupRecord record{.group = groupId, .value = ClassicGroup(groupId).toRecord()};
  record.value->currentStateTimestamp = now.wallMillis;
  return record;
}

void GroupShard::dropGroup(const std::string& groupId, ErrorCode error, Step& step) {
  const auto it = groups_.find(groupId);
  if (it == groups_.end()) return;
  protocol_.abandon(it->second, error, step);
  groups_.erase(it);
}

Step GroupShard::sync(const protocol::SyncGroupRequest& request, Respond<protocol::SyncGroupResponse> respond,
                      Moment now) {
  Step step;
  if (ClassicGroup* group = find(request.groupId)) {
    protocol_.sync(*group, request, std::move(respond), now, step);
  } else {
    protocol::SyncGroupResponse response;
    response.errorCode = ErrorCode::UnknownMemberId;
    step.reply(std::move(respond), std::move(response));
  }
  return step;
}

Step GroupShard::heartbeat(const protocol::HeartbeatRequest& request, Respond<protocol::HeartbeatResponse> respond,
                           Moment now) {
  Step step;
  ClassicGroup* group = find(request.groupId);
  protocol::HeartbeatResponse response;
  response.errorCode = group == nullptr ? ErrorCode::UnknownMemberId : protocol_.heartbeat(*group, request, now);
  step.reply(std::move(respond), std::move(response));
  return step;
}

Step GroupShard::leave(const protocol::LeaveGroupRequest& request, Respond<protocol::LeaveGroupResponse> respond,
                       Moment now) {
  Step step;
  protocol::LeaveGroupResponse response;
  if (ClassicGroup* group = find(request.groupId)) {
    response = protocol_.leave(*group, request, now, step);
  } else {
    for (const auto& identity : request.members) {
      protocol::LeaveGroupResponse::MemberResponse unknown;
      unknown.memberId = identity.memberId;
      unknown.groupInstanceId = identity.groupInstanceId;
      unknown.errorCode = ErrorCode::UnknownMemberId;
      response.members.push_back(std::move(unknown));
    }
  }
  step.reply(std::move(respond), std::move(response));
  return step;
}

std::optional<Step> GroupShard::onTimer(Moment now) {
  const auto timer = timers_.popDue(now.at);
  if (!timer) return std::nullopt;
  Step step;
  if (timer->kind == TimerKey::Kind::OffsetExpiry) {
    expireOffsets(now, step);
  } else if (timer->kind == TimerKey::Kind::ForgetTopics) {
    forgetTopics(now, step);
  } else if (ClassicGroup* group = find(timer->groupId)) {
    protocol_.onTimer(*group, *timer, now, step);
  }
  return step;
}

void GroupShard::replayMarker(std::int64_t producerId, bool isCommit) {
  for (const OffsetRecord& offset : pending_.end(producerId, isCommit)) {
    groups_.try_emplace(offset.group, offset.group);
    offsets_.apply(offset);
  }
}

void GroupShard::replay(const CoordinatorRecord& record, std::int64_t producerId) {
  if (const auto* offset = std::get_if<OffsetRecord>(&record)) {
    // If the offset's group is unknown, create it as an offsets-only group.
    if (offset->value) groups_.try_emplace(offset->group, offset->group);
    if (offset->value && producerId >= 0) return pending_.add(*offset, producerId);
    pending_.supersede(*offset);
    offsets_.apply(*offset);
    return;
  }
  const auto& stored = std::get<GroupRecord>(record);
  if (stored.value) {
    groups_.try_emplace(stored.group, stored.group).first->second.apply(*stored.value);
  } else if (ClassicGroup* group = find(stored.group)) {
    Step none;  // a deletable group has no parked requests
    protocol_.abandon(*group, ErrorCode::CoordinatorNotAvailable, none);
    groups_.erase(stored.group);
    // A log written by another broker may delete a group before its offsets. Keep the group while it has offsets, or
    // they would never expire.
    if (offsets_.ofGroup(stored.group) != nullptr) groups_.try_emplace(stored.group, stored.group);
  }
}

bool GroupShard::onLoaded(Moment now, Step& step) {
  const bool done = visitGroups(loadedUpTo_, [&](ClassicGroup& group) {
    protocol_.onLoaded(group, now, step);
    return group.members().size();
  });
  if (!done) return false;
  timers_.schedule({.kind = TimerKey::Kind::OffsetExpiry}, now.at + config_.offsetsRetentionCheckInterval);
  // Topics may have been deleted while the partition had no leader, or just before a shutdown.
  timers_.schedule({.kind = TimerKey::Kind::ForgetTopics}, now.at);
  return true;
}

Step GroupShard::unload(ErrorCode error) {
  Step step;
  for (auto& [id, group] : groups_) protocol_.abandon(group, error, step);
  groups_.clear();
  offsets_.clear();
  pending_ = {};
  timers_.clear();
  loadedUpTo_.clear();
  expiredUpTo_.clear();
  forgottenUpTo_.clear();
  return step;
}

}  // namespace klamm::broker::coordinator
