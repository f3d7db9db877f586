// Membership requests, timers and replay.

#include "coordinator/group/group_shard.h"

namespace klamm::broker::coordinator {

GroupShard::GroupShard(const GroupConfig& config, Random& random, Log log)
    : config_(config), random_(random), log_(std::move(log)), classic_(config_, timers_, random_, log_) {}

template <class Type>
Type& GroupShard::groupFor(const std::string& groupId) {
  if (Type* group = findGroup<Type>(groups_, groupId)) return *group;
  groups_.erase(groupId);  // only while loading, when compaction has removed the tombstones in between
  return std::get<Type>(groups_.try_emplace(groupId, std::in_place_type<Type>, groupId).first->second);
}

void GroupShard::ensureGroup(const std::string& groupId) {
  groups_.try_emplace(groupId, std::in_place_type<ClassicGroup>, groupId);
}

GroupResult GroupShard::consumerHeartbeat(const std::shared_ptr<ConsumerHeartbeat>& call, Moment now) {
  GroupResult result;
  consumers_.heartbeat(call, now, result);
  return result;
}

GroupResult GroupShard::onResolved(const PatternQuery& query, const ResolvedPattern& resolved) {
  GroupResult result;
  consumers_.onResolved(query, resolved, result);
  return result;
}

GroupResult GroupShard::onAssigned(const AssignmentQuery& query, Moment now) {
  GroupResult result;
  consumers_.onAssigned(query, now, result);
  return result;
}

GroupResult GroupShard::join(const RequestInfo& info, protocol::JoinGroupRequest request,
                             Respond<protocol::JoinGroupResponse> respond, Moment now) {
  GroupResult result;
  const std::string groupId = request.groupId;
  if (const ConsumerGroup* consumerGroup = findConsumerGroup(groupId)) {
    if (consumerGroup->members().empty())
      joinEmptyConsumerGroup(info, std::move(request), std::move(respond), now, result);
    else
      consumers_.join(*consumerGroup, info, request, std::move(respond), now, result);
    return result;
  }
  ClassicGroup* group = find(groupId);
  if (group == nullptr) {
    protocol::JoinGroupResponse rejected;
    rejected.memberId = request.memberId;
    // Only a new member may create a group. If the request has a member id, its group no longer exists.
    if (groups_.contains(groupId))
      rejected = {.errorCode = ErrorCode::InconsistentGroupProtocol};  // a share group
    else if (!request.memberId.empty())
      rejected.errorCode = ErrorCode::UnknownMemberId;
    else if (groups_.size() >= config_.maxGroups)
      rejected.errorCode = ErrorCode::CoordinatorNotAvailable;
    if (rejected.errorCode != ErrorCode::None) {
      result.reply(std::move(respond), std::move(rejected));
      return result;
    }
    group = &groupFor<ClassicGroup>(groupId);
    result.records.emplace_back(newGroupRecord(groupId, now));
    result.ifRejected = [this, groupId](GroupResult& next, Moment) {
      dropGroup(groupId, ErrorCode::CoordinatorNotAvailable, next);
    };
  }
  classic_.join(*group, info, std::move(request), std::move(respond), now, result);
  classic_.checkInvariants(*group);
  return result;
}

void GroupShard::joinEmptyConsumerGroup(const RequestInfo& info, protocol::JoinGroupRequest request,
                                        Respond<protocol::JoinGroupResponse> respond, Moment now, GroupResult& result) {
  if (!request.memberId.empty()) {
    result.reply(std::move(respond), {.errorCode = ErrorCode::UnknownMemberId, .memberId = request.memberId});
    return;
  }
  findConsumerGroup(request.groupId)->collectTombstones(result.records);
  result.records.emplace_back(newGroupRecord(request.groupId, now));
  const auto shared = std::make_shared<Respond<protocol::JoinGroupResponse>>(std::move(respond));
  result.then = [this, info, sent = std::move(request), shared](GroupResult& next, ErrorCode error, Moment later) {
    if (error != ErrorCode::None) {
      next.reply(std::move(*shared), {.errorCode = error});
      return;
    }
    next = join(info, sent, std::move(*shared), later);
  };
}

GroupRecord GroupShard::newGroupRecord(const std::string& groupId, Moment now) {
  GroupRecord record{.group = groupId, .value = ClassicGroup(groupId).toRecord()};
  record.value->currentStateTimestamp = now.wallMillis;
  return record;
}

void GroupShard::dropGroup(const std::string& groupId, ErrorCode error, GroupResult& result) {
  ClassicGroup* group = find(groupId);
  if (group == nullptr) return;
  classic_.abandon(*group, error, result);
  groups_.erase(groupId);
}

GroupResult GroupShard::sync(const protocol::SyncGroupRequest& request, Respond<protocol::SyncGroupResponse> respond,
                             Moment now) {
  GroupResult result;
  if (ClassicGroup* group = find(request.groupId)) {
    classic_.sync(*group, request, std::move(respond), now, result);
  } else if (const ConsumerGroup* consumerGroup = findConsumerGroup(request.groupId)) {
    result.reply(std::move(respond), consumers_.sync(*consumerGroup, request, now));
  } else {
    result.reply(std::move(respond), {.errorCode = ErrorCode::UnknownMemberId});
  }
  return result;
}

GroupResult GroupShard::heartbeat(const protocol::HeartbeatRequest& request,
                                  Respond<protocol::HeartbeatResponse> respond, Moment now) {
  GroupResult result;
  if (const ConsumerGroup* consumerGroup = findConsumerGroup(request.groupId)) {
    consumers_.heartbeat(*consumerGroup, request, std::move(respond), now, result);
    return result;
  }
  ClassicGroup* group = find(request.groupId);
  protocol::HeartbeatResponse response;
  response.errorCode = group == nullptr ? ErrorCode::UnknownMemberId : classic_.heartbeat(*group, request, now);
  result.reply(std::move(respond), std::move(response));
  return result;
}

GroupResult GroupShard::leave(const protocol::LeaveGroupRequest& request, Respond<protocol::LeaveGroupResponse> respond,
                              Moment now) {
  GroupResult result;
  protocol::LeaveGroupResponse response;
  if (ClassicGroup* group = find(request.groupId)) {
    response = classic_.leave(*group, request, now, result);
    classic_.checkInvariants(*group);
  } else if (const ConsumerGroup* consumerGroup = findConsumerGroup(request.groupId)) {
    response = consumers_.leave(*consumerGroup, request, now, result);
  } else {
    for (const auto& identity : request.members) {
      protocol::LeaveGroupResponse::MemberResponse unknown;
      unknown.memberId = identity.memberId;
      unknown.groupInstanceId = identity.groupInstanceId;
      unknown.errorCode = ErrorCode::UnknownMemberId;
      response.members.push_back(std::move(unknown));
    }
  }
  result.reply(std::move(respond), std::move(response));
  return result;
}

std::optional<GroupResult> GroupShard::onTimer(Moment now) {
  const auto timer = timers_.popDue(now.at);
  if (!timer) return std::nullopt;
  GroupResult result;
  if (timer->kind == TimerKey::Kind::OffsetExpiry) {
    expireOffsets(now, result);
  } else if (timer->kind == TimerKey::Kind::DeletedTopicOffsets) {
    removeDeletedTopics(now, result);
  } else if (ClassicGroup* group = find(timer->groupId)) {
    classic_.onTimer(*group, *timer, now, result);
    classic_.checkInvariants(*group);
  } else if (const ConsumerGroup* consumerGroup = findConsumerGroup(timer->groupId)) {
    consumers_.onTimer(*consumerGroup, *timer, now, result);
  } else if (const ShareGroup* share = findGroup<ShareGroup>(groups_, timer->groupId)) {
    shares_.onTimer(*share, *timer, now, result);
  }
  return result;
}

void GroupShard::replayMarker(std::int64_t producerId, bool isCommit) {
  for (const OffsetRecord& offset : pending_.end(producerId, isCommit)) {
    ensureGroup(offset.group.text());
    offsets_.apply(offset);
  }
}

void GroupShard::replay(const CoordinatorRecord& record, std::int64_t producerId) {
  if (const auto* offset = std::get_if<OffsetRecord>(&record)) {
    // If the offset's group is unknown, create it as an offsets-only group.
    if (offset->value) ensureGroup(offset->group.text());
    if (offset->value && producerId >= 0) {
      pending_.add(*offset, producerId);
      return;
    }
    pending_.supersede(*offset);
    offsets_.apply(*offset);
    return;
  }
  if (const auto* part = std::get_if<ConsumerRecord>(&record)) {
    replayPart<ConsumerGroup, GroupEpoch, MemberMetadata>(*part);
    return;
  }
  if (const auto* part = std::get_if<ShareRecord>(&record)) {
    replayPart<ShareGroup, ShareEpoch, ShareSubscription>(*part);
    return;
  }
  const auto& stored = std::get<GroupRecord>(record);
  if (stored.value) {
    groupFor<ClassicGroup>(stored.group).apply(*stored.value);
  } else if (ClassicGroup* group = find(stored.group)) {
    consumers_.abandonClassicGroup(*group);
    eraseGroup(stored.group);
  }
}

template <class Type, class Epoch, class Member, class Record>
void GroupShard::replayPart(const Record& record) {
  const std::string& groupId = record.group.text();
  if (!record.isTombstone()) return groupFor<Type>(groupId).apply(record);
  Type* group = findGroup<Type>(groups_, groupId);
  if (group == nullptr) return;
  if (record.template is<Epoch>()) {
    eraseGroup(groupId);
    return;
  }
  if (record.template is<Member>()) consumers_.cancelTimers(groupId, record.name);
  group->apply(record);
}

void GroupShard::eraseGroup(const std::string& groupId) {
  if (const ShareGroup* share = findGroup<ShareGroup>(groups_, groupId)) shares_.onDeleted(*share);
  groups_.erase(groupId);
  // A log written by another broker may delete a group before its offsets. Keep the group while it has offsets, or they
  // would never expire.
  if (offsets_.ofGroup(groupId) != nullptr) ensureGroup(groupId);
}

bool GroupShard::onLoaded(Moment now, GroupResult& result) {
  const bool done = visitGroups(loadCursor_, [&](const std::string&, Group& group) {
    if (auto* classic = std::get_if<ClassicGroup>(&group)) classic_.onLoaded(*classic, now, result);
    if (auto* consumerGroup = std::get_if<ConsumerGroup>(&group)) consumers_.onLoaded(*consumerGroup, now);
    if (auto* share = std::get_if<ShareGroup>(&group))
      for (const auto& [id, member] : share->members()) shares_.extendSession(*share, id, now);
    return std::visit([](const auto& any) { return any.members().size(); }, group);
  });
  if (!done) return false;
  timers_.schedule({.kind = TimerKey::Kind::OffsetExpiry}, now.at + config_.offsetsRetentionCheckInterval);
  // Topics may have been deleted while the partition had no leader, or just before a shutdown.
  timers_.schedule({.kind = TimerKey::Kind::DeletedTopicOffsets}, now.at);
  return true;
}

GroupResult GroupShard::unload(ErrorCode error) {
  GroupResult result;
  for (auto& [id, group] : groups_)
    if (auto* classic = std::get_if<ClassicGroup>(&group)) classic_.abandon(*classic, error, result);
  groups_.clear();
  offsets_.clear();
  pending_ = {};
  timers_.clear();
  loadCursor_.clear();
  expiryCursor_.clear();
  removalCursor_.clear();
  return result;
}

}  // namespace klamm::broker::coordinator
