#include "coordinator/group/group_shard.h"

namespace klamm::broker::coordinator {
namespace {

/// The first DescribeGroups version that reports a missing group as an error instead of "Dead" (KIP-1043).
constexpr std::int16_t kDescribeReportsMissingGroup = 6;

}  // namespace

GroupShard::GroupShard(const GroupConfig& config, Random& random, Log log)
    : config_(config), random_(random), log_(std::move(log)), classic_(config_, timers_, random_, log_) {}

template <class Type>
Type& GroupShard::groupFor(const std::string& groupId) {
  if (Type* group = findGroup<Type>(groups_, groupId)) return *group;
  groups_.erase(groupId);  // only while loading, when compaction has removed the tombstones in between
  const auto created = groups_.try_emplace(groupId, std::in_place_type<Type>, groupId).first;
  return std::get<Type>(created->second);
}

// --- membership ------------------------------------------------------------------------------------------------------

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
  ClassicGroup* group = findClassicGroup(groupId);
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

void GroupShard::dropGroup(const std::string& groupId, ErrorCode error, GroupResult& result) {
  ClassicGroup* group = findClassicGroup(groupId);
  if (group == nullptr) return;
  classic_.abandon(*group, error, result);
  groups_.erase(groupId);
}

GroupResult GroupShard::sync(const protocol::SyncGroupRequest& request, Respond<protocol::SyncGroupResponse> respond,
                             Moment now) {
  GroupResult result;
  if (ClassicGroup* group = findClassicGroup(request.groupId)) {
    classic_.sync(*group, request, std::move(respond), now, result);
  } else if (const ConsumerGroup* consumerGroup = findConsumerGroup(request.groupId)) {
    protocol::SyncGroupResponse response = consumers_.sync(*consumerGroup, request, now);
    result.reply(std::move(respond), std::move(response));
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
  protocol::HeartbeatResponse response{.errorCode = ErrorCode::UnknownMemberId};
  if (ClassicGroup* group = findClassicGroup(request.groupId))
    response.errorCode = classic_.heartbeat(*group, request, now);
  result.reply(std::move(respond), std::move(response));
  return result;
}

GroupResult GroupShard::leave(const protocol::LeaveGroupRequest& request, Respond<protocol::LeaveGroupResponse> respond,
                              Moment now) {
  GroupResult result;
  protocol::LeaveGroupResponse response;
  if (ClassicGroup* group = findClassicGroup(request.groupId)) {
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

// --- administration --------------------------------------------------------------------------------------------------

ErrorCode GroupShard::validateGroupDelete(const std::string& groupId) {
  if (const ConsumerGroup* group = findConsumerGroup(groupId))
    return group->members().empty() ? ErrorCode::None : ErrorCode::NonEmptyGroup;
  const ClassicGroup* group = findClassicGroup(groupId);
  if (group == nullptr) return ErrorCode::GroupIdNotFound;
  return group->isIn(GroupState::Empty) ? ErrorCode::None : ErrorCode::NonEmptyGroup;
}

GroupResult GroupShard::deleteGroup(const std::string& groupId,
                                    Respond<protocol::DeleteGroupsResponse::DeletableGroupResult> respond) {
  GroupResult result;
  protocol::DeleteGroupsResponse::DeletableGroupResult response;
  response.groupId = groupId;
  response.errorCode = validateGroupDelete(groupId);
  if (response.errorCode == ErrorCode::None) {
    result.atomic = false;
    offsets_.collectTombstones(groupId, result.records);
    if (const ConsumerGroup* group = findConsumerGroup(groupId))
      group->collectTombstones(result.records);
    else
      result.records.emplace_back(GroupRecord{.group = groupId});
  }
  result.reply(std::move(respond), std::move(response));
  return result;
}

GroupResult GroupShard::describe(const RequestInfo& info, const std::string& groupId,
                                 Respond<protocol::DescribeGroupsResponse::DescribedGroup> respond) {
  GroupResult result;
  protocol::DescribeGroupsResponse::DescribedGroup described;
  described.groupId = groupId;
  const ClassicGroup* group = findClassicGroup(groupId);
  described.groupState = groupStateName(group == nullptr ? GroupState::Dead : group->state());
  if (group == nullptr) {
    if (info.version >= kDescribeReportsMissingGroup) {
      described.errorCode = ErrorCode::GroupIdNotFound;
      described.errorMessage =
          "Group " + groupId + (groups_.contains(groupId) ? " is not a classic group." : " not found.");
    }
    result.reply(std::move(respond), std::move(described));
    return result;
  }
  const bool isStable = group->isIn(GroupState::Stable);
  described.protocolType = group->protocolType().value_or("");
  if (isStable) described.protocolData = group->protocolName().value_or("");
  for (const auto& [id, member] : group->members()) {
    protocol::DescribeGroupsResponse::DescribedGroupMember reported;
    reported.memberId = id;
    reported.groupInstanceId = member.groupInstanceId;
    reported.clientId = member.clientId;
    reported.clientHost = member.clientHost;
    if (isStable) reported.memberMetadata = member.metadata(described.protocolData);
    reported.memberAssignment = member.assignment;
    described.members.push_back(std::move(reported));
  }
  result.reply(std::move(respond), std::move(described));
  return result;
}

GroupResult GroupShard::describeConsumerGroup(
    const std::string& groupId, Respond<protocol::ConsumerGroupDescribeResponse::DescribedGroup> respond) {
  GroupResult result;
  protocol::ConsumerGroupDescribeResponse::DescribedGroup described{.groupId = groupId};
  if (const ConsumerGroup* group = findConsumerGroup(groupId)) {
    described = consumers_.describe(*group);
  } else {
    described.errorCode = ErrorCode::GroupIdNotFound;
    described.errorMessage =
        "Group " + groupId + (groups_.contains(groupId) ? " is not a consumer group." : " not found.");
  }
  result.reply(std::move(respond), std::move(described));
  return result;
}

GroupResult GroupShard::list(const GroupFilter& filter, std::string& from,
                             Respond<protocol::ListGroupsResponse> respond) {
  GroupResult result;
  protocol::ListGroupsResponse response;
  visitGroups(groups_, from, [&](const std::string& id, const Group& group) {
    const auto add = [&](std::string protocolType, std::string_view state, std::string type) {
      response.groups.push_back({.groupId = id,
                                 .protocolType = std::move(protocolType),
                                 .groupState = std::string(state),
                                 .groupType = std::move(type)});
    };
    if (const auto* classic = std::get_if<ClassicGroup>(&group)) {
      if (filter.passes(*classic))
        add(classic->protocolType().value_or(""), groupStateName(classic->state()), "classic");
      return std::size_t{0};
    }
    if (const auto* share = std::get_if<ShareGroup>(&group)) {
      const auto state = share->members().empty() ? ConsumerGroupState::Empty : ConsumerGroupState::Stable;
      if (filter.passesShareGroup(state))
        add("share", kConsumerGroupStates.at(static_cast<std::size_t>(state)), "share");
      return std::size_t{0};
    }
    const ConsumerGroup& consumerGroup = std::get<ConsumerGroup>(group);
    const ConsumerGroupState state = consumerGroup.state();
    if (filter.passesConsumerGroup(state))
      add("consumer", kConsumerGroupStates.at(static_cast<std::size_t>(state)), "consumer");
    return consumerGroup.members().size();
  });
  result.reply(std::move(respond), std::move(response));
  return result;
}

// --- metadata and timers ---------------------------------------------------------------------------------------------

void GroupShard::onTopics(std::shared_ptr<const image::ClusterImage> topics, const DeletedTopics& deleted, Moment now) {
  consumers_.onTopics(topics, deleted == nullptr ? 0 : deleted->size());
  offsets_.onTopics(std::move(topics), deleted, now);
}

std::optional<GroupResult> GroupShard::onTimer(Moment now) {
  const auto timer = timers_.popDue(now.at);
  if (!timer) return std::nullopt;
  GroupResult result;
  if (timer->kind == TimerKey::Kind::OffsetExpiry) {
    offsets_.expireOffsets(now, result);
  } else if (timer->kind == TimerKey::Kind::DeletedTopicOffsets) {
    offsets_.removeDeletedTopics(now, result);
  } else if (ClassicGroup* group = findClassicGroup(timer->groupId)) {
    classic_.onTimer(*group, *timer, now, result);
    classic_.checkInvariants(*group);
  } else if (const ConsumerGroup* consumerGroup = findConsumerGroup(timer->groupId)) {
    consumers_.onTimer(*consumerGroup, *timer, now, result);
  } else if (const ShareGroup* share = findGroup<ShareGroup>(groups_, timer->groupId)) {
    shares_.onTimer(*share, *timer, now, result);
  }
  return result;
}

// --- log -------------------------------------------------------------------------------------------------------------

void GroupShard::replay(const CoordinatorRecord& record, std::int64_t producerId) {
  if (const auto* offset = std::get_if<OffsetRecord>(&record)) {
    offsets_.replay(*offset, producerId);
  } else if (const auto* consumer = std::get_if<ConsumerRecord>(&record)) {
    replayPart<ConsumerGroup, GroupEpoch, MemberMetadata>(*consumer);
  } else if (const auto* share = std::get_if<ShareRecord>(&record)) {
    replayPart<ShareGroup, ShareEpoch, ShareSubscription>(*share);
  } else {
    replayClassic(std::get<GroupRecord>(record));
  }
}

void GroupShard::replayClassic(const GroupRecord& record) {
  if (record.value) {
    groupFor<ClassicGroup>(record.group).apply(*record.value);
  } else if (ClassicGroup* group = findClassicGroup(record.group)) {
    consumers_.abandonClassicGroup(*group);
    eraseGroup(record.group);
  }
}

template <class Type, class Epoch, class Member, class Record>
void GroupShard::replayPart(const Record& record) {
  const std::string& groupId = record.group.text();
  if (!record.isTombstone()) {
    groupFor<Type>(groupId).apply(record);
    return;
  }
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
  if (offsets_.committed().ofGroup(groupId) != nullptr) ensureGroup(groups_, groupId);
}

bool GroupShard::onLoaded(Moment now, GroupResult& result) {
  const bool done = visitGroups(groups_, loadCursor_, [&](const std::string&, Group& group) {
    if (auto* classic = std::get_if<ClassicGroup>(&group)) classic_.onLoaded(*classic, now, result);
    if (auto* consumerGroup = std::get_if<ConsumerGroup>(&group)) consumers_.onLoaded(*consumerGroup, now);
    if (auto* share = std::get_if<ShareGroup>(&group))
      for (const auto& [id, member] : share->members()) shares_.extendSession(*share, id, now);
    return std::visit([](const auto& any) { return any.members().size(); }, group);
  });
  if (!done) return false;
  offsets_.onLoaded(now);
  return true;
}

GroupResult GroupShard::unload(ErrorCode error) {
  GroupResult result;
  for (auto& [id, group] : groups_)
    if (auto* classic = std::get_if<ClassicGroup>(&group)) classic_.abandon(*classic, error, result);
  groups_.clear();
  offsets_.unload();
  timers_.clear();
  loadCursor_.clear();
  return result;
}

}  // namespace klamm::broker::coordinator
