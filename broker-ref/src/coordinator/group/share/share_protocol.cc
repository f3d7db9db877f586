#include "coordinator/group/share/share_protocol.h"

#include <algorithm>

#include "base/check.h"
#include "coordinator/group/share/simple_assignor.h"

namespace klamm::broker::coordinator {
namespace {

std::uint16_t shortHashOf(const ShareGroup& group) {
  return static_cast<std::uint16_t>(std::hash<std::string>()(group.id().text()));
}

}  // namespace

Result<const ShareGroup*> ShareProtocol::find(const std::string& groupId, bool mayCreate) const {
  if (const ShareGroup* group = findGroup<ShareGroup>(groups_, groupId)) return group;
  if (groups_.contains(groupId)) return fail(ErrorCode::GroupIdNotFound, "Group " + groupId + " is not a share group.");
  if (!mayCreate) return fail(ErrorCode::GroupIdNotFound, "Group " + groupId + " not found.");
  if (groups_.size() >= config_.maxGroups) return fail(ErrorCode::CoordinatorNotAvailable);
  return nullptr;
}

// --- members ---------------------------------------------------------------------------------------------------------

void ShareProtocol::heartbeat(const std::shared_ptr<ShareHeartbeat>& call, Moment now, GroupResult& result) {
  if (const Status admitted = admit(*call, result); !admitted) {
    const Error& error = admitted.error();
    result.reply(std::move(call->respond), {.errorCode = error.code(), .errorMessage = error.context()});
    return;
  }
  if (call->request.memberEpoch != kLeaveEpoch) {
    reconcile(call, now, result);
    return;
  }
  result.reply(std::move(call->respond), {.memberId = call->request.memberId, .memberEpoch = kLeaveEpoch});
}

Status ShareProtocol::admit(const ShareHeartbeat& call, GroupResult& result) {
  const auto& request = call.request;
  const std::int32_t epoch = request.memberEpoch;
  KLAMM_TRY_ASSIGN(const ShareGroup* const found, find(request.groupId, /*mayCreate=*/epoch == 0));
  const ShareGroup empty(request.groupId);
  const ShareGroup& group = found != nullptr ? *found : empty;
  const auto known = group.members().find(request.memberId);
  const bool isNew = known == group.members().end();
  if (isNew && epoch != kLeaveEpoch && std::ssize(group.members()) >= config_.shareMaxSize)
    return fail(ErrorCode::GroupMaxSizeReached, "The group has group.share.max.size members.");
  if (isNew && epoch != 0) return fail(ErrorCode::UnknownMemberId, "The group has no such member.");
  if (epoch == kLeaveEpoch) {
    remove(group, request.memberId, "it left", result);
    return {};
  }
  const ShareMember* member = isNew ? nullptr : &known->second;
  if (epoch != 0 && epoch != member->current.memberEpoch && epoch != member->current.previousMemberEpoch)
    return fail(ErrorCode::FencedMemberEpoch, "The member has another epoch. It must rejoin.");

  KLAMM_TRY_ASSIGN(ShareSubscription subscription, subscriptionAfter(call, group, member));
  if (isNew) log_.info("share group {}: member {} joins", forLog(request.groupId), forLog(request.memberId));
  if (isNew || subscription != member->metadata)
    result.records.emplace_back(ShareRecord::of(group.id(), request.memberId, std::move(subscription)));
  return {};
}

Result<ShareSubscription> ShareProtocol::subscriptionAfter(const ShareHeartbeat& call, const ShareGroup& group,
                                                           const ShareMember* member) const {
  ShareSubscription subscription = member != nullptr ? member->metadata : ShareSubscription{.rackId = std::nullopt};
  if (call.request.rackId) subscription.rackId = call.request.rackId;
  subscription.clientId = call.info.clientId;
  subscription.clientHost = call.info.clientHost;
  if (!call.request.subscribedTopicNames) return subscription;

  const std::vector<std::string>& topics = *call.request.subscribedTopicNames;
  const auto isAdded = [&](const std::string& topic) { return !group.isSubscribedTo(topic); };
  const bool fits = topics.size() <= config_.maxMemberTopics &&
                    group.subscribedTopicCount() + static_cast<std::size_t>(std::ranges::count_if(topics, isAdded)) <=
                        config_.maxMemberTopics;
  if (!fits) return fail(ErrorCode::GroupMaxSizeReached, "The group would subscribe to too many topics.");
  subscription.subscribedTopicNames = topics;
  sortDistinct(subscription.subscribedTopicNames);
  return subscription;
}

void ShareProtocol::reconcile(const std::shared_ptr<ShareHeartbeat>& call, Moment now, GroupResult& result) {
  result.andThen(now, [this, call](GroupResult& next, ErrorCode error, Moment later) {
    if (error != ErrorCode::None) {
      next.reply(std::move(call->respond), {.errorCode = error});
      return;
    }
    const ShareGroup& group = **find(call->request.groupId);
    extendSession(group, call->request.memberId, later);
    if (group.metadataHash(*image_) != group.epoch().metadataHash) raiseEpoch(group, next);
    if (next.records.empty()) assign(group, later, next);
    if (next.records.empty()) advance(group, *call, next);
    if (!next.records.empty()) {
      reconcile(call, later, next);
      return;
    }
    auto response = responseTo(*call, group);
    next.reply(std::move(call->respond), std::move(response));
  });
}

protocol::ShareGroupHeartbeatResponse ShareProtocol::responseTo(const ShareHeartbeat& call,
                                                                const ShareGroup& group) const {
  const auto& request = call.request;
  const ShareAssignment& current = group.members().at(request.memberId).current;
  KLAMM_CHECK(current.memberEpoch == group.target().assignmentEpoch);
  const Millis interval = config_.shareHeartbeatInterval.of(*image_, request.groupId, "share.heartbeat.interval.ms");
  protocol::ShareGroupHeartbeatResponse response{.memberId = request.memberId,
                                                 .memberEpoch = current.memberEpoch,
                                                 .heartbeatIntervalMs = static_cast<std::int32_t>(interval.count())};
  // A client repeats its subscription after a failure, when it may have missed its assignment.
  if (request.subscribedTopicNames || call.assignmentChanged) {
    response.assignment = protocol::ShareGroupHeartbeatResponse::Assignment();
    groupByTopic(flattened(current.assignedPartitions), response.assignment->topicPartitions);
  }
  return response;
}

void ShareProtocol::onDeleted(const ShareGroup& group) {
  std::int32_t& epoch = deletedEpochs_[shortHashOf(group)];
  epoch = std::max(epoch, group.epoch().epoch);
}

std::int32_t ShareProtocol::raiseEpoch(const ShareGroup& group, GroupResult& result) const {
  const auto deleted = deletedEpochs_.find(shortHashOf(group));
  const std::int32_t deletedEpoch = deleted == deletedEpochs_.end() ? 0 : deleted->second;
  const std::int32_t epoch = std::max(group.epoch().epoch, deletedEpoch) + 1;
  const ShareEpoch raised{.epoch = epoch, .metadataHash = group.metadataHash(*image_)};
  result.records.emplace_back(ShareRecord::of(group.id(), {}, raised));
  if (group.members().empty())
    result.records.emplace_back(ShareRecord::of(group.id(), {}, ShareTargetEpoch{.assignmentEpoch = epoch}));
  return epoch;
}

void ShareProtocol::assign(const ShareGroup& group, Moment now, GroupResult& result) const {
  if (group.target().assignmentEpoch >= group.epoch().epoch) return;
  const Millis interval =
      config_.shareAssignmentInterval.of(*image_, group.id().text(), "share.assignment.interval.ms");
  const std::int64_t last = group.target().assignmentTimestamp;
  const bool isRecent = last <= now.wallMillis && last > now.wallMillis - interval.count();
  if (isRecent) return;
  const std::vector<Assignment> targets = assignShares(group, *image_);
  KLAMM_CHECK(targets.size() == group.members().size());
  auto member = group.members().begin();
  for (const Assignment& partitions : targets) {
    ShareTarget target;
    groupByTopic(partitions, target.topicPartitions);
    if (target != member->second.target)
      result.records.emplace_back(ShareRecord::of(group.id(), member->first, target));
    ++member;
  }
  const ShareTargetEpoch computed{.assignmentEpoch = group.epoch().epoch, .assignmentTimestamp = now.wallMillis};
  result.records.emplace_back(ShareRecord::of(group.id(), {}, computed));
  result.atomic = false;  // if only some targets are stored, the epoch is not, so they are computed again
}

void ShareProtocol::advance(const ShareGroup& group, ShareHeartbeat& call, GroupResult& result) const {
  const ShareMember& member = group.members().at(call.request.memberId);
  ShareAssignment next{.memberEpoch = group.target().assignmentEpoch,
                       .previousMemberEpoch = member.current.memberEpoch};
  for (const auto& target : member.target.topicPartitions) {  // it may be older than the subscription
    const image::TopicImage* topic = image_->topic(target.topicId);
    if (topic != nullptr && std::ranges::binary_search(member.metadata.subscribedTopicNames, topic->name))
      next.assignedPartitions.push_back({target.topicId, target.partitions});
  }
  const bool changes = next.assignedPartitions != member.current.assignedPartitions;
  if (changes) call.assignmentChanged = true;
  if (changes || next.memberEpoch != member.current.memberEpoch)
    result.records.emplace_back(ShareRecord::of(group.id(), call.request.memberId, std::move(next)));
}

void ShareProtocol::remove(const ShareGroup& group, const std::string& memberId, std::string_view reason,
                           GroupResult& result) {
  if (!group.members().contains(memberId)) return;
  log_.info("share group {}: removing member {}: {}", forLog(group.id().text()), forLog(memberId), reason);
  result.records.emplace_back(ShareRecord::tombstone<ShareAssignment>(group.id(), memberId));
  result.records.emplace_back(ShareRecord::tombstone<ShareTarget>(group.id(), memberId));
  result.records.emplace_back(ShareRecord::tombstone<ShareSubscription>(group.id(), memberId));
  // If the new epoch is lost, the stored hash must not match again when the same member returns without a target.
  result.records.emplace_back(ShareRecord::of(group.id(), {}, ShareEpoch{.epoch = group.epoch().epoch}));
  result.then = [this, &group](GroupResult& next, ErrorCode error, Moment) {
    if (error == ErrorCode::None) raiseEpoch(group, next);
  };
}

void ShareProtocol::extendSession(const ShareGroup& group, const std::string& memberId, Moment now) {
  const Millis timeout = config_.shareSessionTimeout.of(*image_, group.id().text(), "share.session.timeout.ms");
  timers_.schedule({TimerKey::Kind::Session, group.id().text(), memberId}, now.at + timeout);
}

void ShareProtocol::onTimer(const ShareGroup& group, const TimerKey& timer, Moment now, GroupResult& result) {
  remove(group, timer.memberId, "its session timed out", result);
  if (!result.records.empty()) timers_.schedule(timer, now.at + Millis(1'000));  // replaying the removal cancels it
}

protocol::ShareGroupDescribeResponse::DescribedGroup ShareProtocol::describe(const std::string& groupId) const {
  const auto found = find(groupId);
  if (!found) return {.errorCode = found.error().code(), .errorMessage = found.error().context(), .groupId = groupId};
  const ShareGroup& group = **found;
  protocol::ShareGroupDescribeResponse::DescribedGroup described{
      .groupId = groupId,
      .groupState = group.members().empty() ? "Empty" : "Stable",
      .groupEpoch = group.epoch().epoch,
      .assignmentEpoch = group.target().assignmentEpoch,
      .assignorName = "simple"};
  for (const auto& [id, member] : group.members()) {
    const ShareSubscription& metadata = member.metadata;
    described.members.push_back({.memberId = id,
                                 .rackId = metadata.rackId,
                                 .memberEpoch = member.current.memberEpoch,
                                 .clientId = metadata.clientId,
                                 .clientHost = metadata.clientHost,
                                 .subscribedTopicNames = metadata.subscribedTopicNames});
    auto& topics = described.members.back().assignment.topicPartitions;
    for (const auto& assigned : member.current.assignedPartitions) {
      if (const image::TopicImage* topic = image_->topic(assigned.topicId))
        topics.push_back({.topicId = topic->id, .topicName = topic->name, .partitions = assigned.partitions});
    }
  }
  return described;
}

// --- the state of partitions -----------------------------------------------------------------------------------------

Status ShareProtocol::begin(StateChange& change, GroupResult& result) {
  const bool isReset = change.kind == StateChange::Kind::Reset;
  KLAMM_TRY_ASSIGN(const ShareGroup* const found, find(change.groupId, isReset));
  if (found == nullptr && change.partitions.empty()) return {};
  const ShareGroup empty(change.groupId);
  const ShareGroup& group = found != nullptr ? *found : empty;
  if (change.kind != StateChange::Kind::Initialize && !group.members().empty()) return fail(ErrorCode::NonEmptyGroup);
  ShareTopics topics = group.topicsWithState();
  // A new epoch fences the leaders that have the old state, and an earlier attempt that is still on its way.
  bool fences = isReset;
  for (const auto& [partition, offset] : change.partitions) {
    ShareTopic& topic = topics[partition.topic];
    if (change.deletes()) {
      topic = {};
    } else {
      if (topic.initializing.contains(partition.index)) fences = true;
      topic.initializing.insert(partition.index);
    }
  }
  change.stateEpoch = group.epoch().epoch;
  if (fences) change.stateEpoch = raiseEpoch(group, result);
  store(group, std::move(topics), result);
  return {};
}

Status ShareProtocol::finish(const StateChange& change, GroupResult& result) {
  if (change.kind == StateChange::Kind::Reset && change.partitions.empty()) return {};
  KLAMM_TRY_ASSIGN(const ShareGroup* const group, find(change.groupId));
  if (change.kind == StateChange::Kind::DeleteGroup) {
    if (!group->members().empty()) return fail(ErrorCode::NonEmptyGroup);
    result.records.emplace_back(ShareRecord::tombstone<ShareTargetEpoch>(group->id()));
    result.records.emplace_back(ShareRecord::tombstone<ShareTopics>(group->id()));
    result.records.emplace_back(ShareRecord::tombstone<ShareEpoch>(group->id()));
    return {};
  }
  ShareTopics topics = group->topicsWithState();
  for (const auto& [partition, offset] : change.partitions) {
    if (change.deletes()) {
      topics.erase(partition.topic);
    } else {
      ShareTopic& topic = topics[partition.topic];
      topic.initializing.erase(partition.index);
      topic.initialized.insert(partition.index);
    }
  }
  store(*group, std::move(topics), result);
  return {};
}

void ShareProtocol::store(const ShareGroup& group, ShareTopics topics, GroupResult& result) const {
  std::erase_if(topics, [this](const auto& topic) { return image_->topic(topic.first) == nullptr; });
  for (auto& [id, topic] : topics) topic.name = image_->topic(id)->name;
  result.records.emplace_back(ShareRecord::of(group.id(), {}, std::move(topics)));
}

}  // namespace klamm::broker::coordinator
