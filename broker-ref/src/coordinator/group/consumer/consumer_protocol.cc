#include "coordinator/group/consumer/consumer_protocol.h"

#include <fmt/ranges.h>

#include "base/text.h"
#include "coordinator/group/consumer/migration.h"

namespace klamm::broker::coordinator {
namespace {

using protocol::ConsumerGroupHeartbeatRequest;
using protocol::ConsumerGroupHeartbeatResponse;
using Kind = TimerKey::Kind;

/// Delay before retrying a removal whose records were rejected.
constexpr Millis kRemovalRetryDelay{1'000};
/// How long after a search that is unanswered, or whose result was rejected, a heartbeat may ask for another.
constexpr Millis kResolveTimeout{10'000};
/// Kafka's interval for resolving a pattern although no topic was created.
constexpr std::int64_t kPatternRefreshMillis = 600'000;
/// Kafka's least time between two searches for a pattern. It applies only without shortcuts.
constexpr std::int64_t kPatternPauseMillis = 10'000;
/// Limits the subscriptions that one request decodes. By default, a batch cannot hold even a quarter of this.
constexpr std::size_t kMaxSubscriptionBytes = std::size_t{4} * 1024 * 1024;

bool isBlank(const std::optional<std::string>& text) { return text && trimmed(*text).empty(); }

/// Returns why the request is malformed, or null.
const char* findRequestError(const ConsumerGroupHeartbeatRequest& request, std::int16_t version) {
  const std::int32_t epoch = request.memberEpoch;
  if ((version >= 1 || epoch > 0 || epoch == kLeaveEpoch) && isBlank(request.memberId))
    return "The member id is empty.";
  if (isBlank(request.groupId)) return "The group id is empty.";
  if (isBlank(request.instanceId)) return "The instance id is empty.";
  if (isBlank(request.rackId)) return "The rack id is empty.";
  if (epoch < kStaticLeaveEpoch) return "The member epoch must be -2 or more.";
  if (epoch == kStaticLeaveEpoch && !request.instanceId) return "Leaving with epoch -2 requires an instance id.";
  if (epoch != 0) return nullptr;
  if (request.rebalanceTimeoutMs == -1) return "Joining requires a rebalance timeout.";
  if (!request.topicPartitions || !request.topicPartitions->empty())
    return "Joining requires an empty list of owned partitions.";
  if (!request.subscribedTopicNames && !request.subscribedTopicRegex) return "Joining requires topics or a pattern.";
  return nullptr;
}

std::size_t entriesOf(const ConsumerGroupHeartbeatRequest& request) {
  std::size_t entries = request.subscribedTopicNames ? request.subscribedTopicNames->size() : 0;
  if (request.topicPartitions)
    for (const auto& topic : *request.topicPartitions) entries += 1 + topic.partitions.size();
  return entries;
}

/// The previous epoch means that a response was lost. That is harmless if the member owns nothing it should not.
Status checkEpoch(const CurrentAssignment& current, const ConsumerGroupHeartbeatRequest& request) {
  if (request.memberEpoch == current.epoch) return {};
  if (request.memberEpoch < current.epoch && request.memberEpoch == current.previousEpoch && request.topicPartitions) {
    const Assignment owned = flattened(*request.topicPartitions);
    if (std::all_of(owned.begin(), owned.end(),
                    [&](const PartitionId& partition) { return current.assigned.contains(partition); }))
      return {};
  }
  return fail(ErrorCode::FencedMemberEpoch,
              fmt::format("The member's epoch is {}, not {}. It must give up its partitions and rejoin.", current.epoch,
                          request.memberEpoch));
}

/// A request leaves out the fields that have not changed.
MemberMetadata updatedBy(const ConsumerHeartbeat& call, MemberMetadata metadata) {
  const ConsumerGroupHeartbeatRequest& request = call.request;
  if (request.instanceId) metadata.instanceId = request.instanceId;
  if (request.rackId) metadata.rackId = request.rackId;
  if (request.rebalanceTimeoutMs != -1) metadata.rebalanceTimeout = Millis(request.rebalanceTimeoutMs);
  if (request.serverAssignor) metadata.assignor = request.serverAssignor;
  if (request.subscribedTopicNames) metadata.topics = TopicNames(*request.subscribedTopicNames);
  if (request.subscribedTopicRegex) metadata.pattern = *request.subscribedTopicRegex;
  metadata.clientId = call.info.clientId;
  metadata.clientHost = call.info.clientHost;
  metadata.classic.reset();
  return metadata;
}

/// A very large group waits longer. If assigning took as long as the interval, every join would run the assignor.
bool isAssignmentDue(const ConsumerGroup& group, Millis interval, Moment now) {
  constexpr std::int64_t kMembersPerMillisecond = 20;
  if (!group.attempt().running.expired()) return false;
  if (interval == Millis(0)) return true;
  const std::int64_t wait =
      std::max<std::int64_t>(interval.count(), std::ssize(group.members()) / kMembersPerMillisecond);
  // A timestamp in the future comes from a clock that was set back, or from another broker's.
  const auto isRecent = [&](std::int64_t at) { return at <= now.wallMillis && at > now.wallMillis - wait; };
  return !isRecent(group.target().timestamp) && !isRecent(group.attempt().rejectedAt);
}

void addChanges(ConsumerGroup::TopicChanges& changes, const TopicNames& topics, int change) {
  for (const std::string& topic : topics.list()) changes[topic] += change;
}

void describePartitions(const Assignment& partitions, const image::ClusterImage& image,
                        protocol::ConsumerGroupDescribeResponse::Assignment& described) {
  groupByTopic(partitions, described.topicPartitions);
  std::erase_if(described.topicPartitions, [&](const auto& topic) { return image.topic(topic.topicId) == nullptr; });
  for (auto& topic : described.topicPartitions) topic.topicName = image.topic(topic.topicId)->name;
}

/// Returns the classic member that sent a Heartbeat or a SyncGroup.
template <class Request>
Result<const ConsumerMember*> classicSender(const ConsumerGroup& group, const Request& request) {
  KLAMM_TRY_ASSIGN(const ConsumerMember* member, group.identify(request.memberId, request.groupInstanceId));
  if (!member->isClassic()) return fail(ErrorCode::UnknownMemberId);
  if (request.generationId != member->current.epoch) return fail(ErrorCode::IllegalGeneration);
  return member;
}

}  // namespace

Status validateHeartbeat(const ConsumerHeartbeat& call, const GroupConfig& config) {
  const ConsumerGroupHeartbeatRequest& request = call.request;
  if (const char* reason = findRequestError(request, call.info.version)) return fail(ErrorCode::InvalidRequest, reason);
  if (entriesOf(request) > config.maxHeartbeatEntries) {
    return fail(ErrorCode::InvalidRequest,
                fmt::format("The request names more than {} topics and partitions.", config.maxHeartbeatEntries));
  }
  if (!request.serverAssignor || image::contains(config.assignors, *request.serverAssignor)) return {};
  return fail(ErrorCode::UnsupportedAssignor,
              fmt::format("ServerAssignor {} is not supported. Supported assignors: {}.", *request.serverAssignor,
                          fmt::join(config.assignors, ", ")));
}

void ConsumerHeartbeat::reject(const Error& error, GroupResult& result) {
  ConsumerGroupHeartbeatResponse response{.errorCode = error.code()};
  if (!error.context().empty()) response.errorMessage = error.context();
  result.reply(std::move(respond), std::move(response));
}

const ConsumerGroup* ConsumerProtocol::find(const std::string& groupId) const {
  return findGroup<ConsumerGroup>(groups_, groupId);
}

// --- heartbeats ------------------------------------------------------------------------------------------------------

void ConsumerProtocol::heartbeat(const std::shared_ptr<ConsumerHeartbeat>& call, Moment now, GroupResult& result) {
  const std::string& groupId = call->request.groupId;
  const std::int32_t epoch = call->request.memberEpoch;
  if (const ConsumerGroup* group = find(groupId)) {
    if (epoch < 0)
      serveLeave(*group, *call, now, result);
    else
      serveHeartbeat(*group, call, now, result);
    return;
  }
  const ClassicGroup* classic = findGroup<ClassicGroup>(groups_, groupId);
  if (epoch != 0 || findGroup<ShareGroup>(groups_, groupId) != nullptr) {
    const std::string_view reason = groups_.contains(groupId) ? "is not a consumer group" : "not found";
    call->reject(Error(ErrorCode::GroupIdNotFound, fmt::format("Group {} {}.", groupId, reason)), result);
    return;
  }
  if (classic != nullptr) {
    upgrade(*classic, call, now, result);
    return;
  }
  if (groups_.size() >= config_.maxGroups) {
    call->reject(ErrorCode::CoordinatorNotAvailable, result);
    return;
  }
  serveHeartbeat(ConsumerGroup(groupId), call, now, result);
}

Status ConsumerProtocol::checkCapacity(std::size_t members) const {
  if (members < static_cast<std::size_t>(config_.consumerMaxSize)) return {};
  return fail(ErrorCode::GroupMaxSizeReached,
              fmt::format("The group is full: group.consumer.max.size is {}.", config_.consumerMaxSize));
}

Status ConsumerProtocol::checkSubscription(const ConsumerGroup& group, const ConsumerMember* member,
                                           const std::vector<std::string>& topics) const {
  if (topics.size() > config_.maxMemberTopics) {
    return fail(ErrorCode::GroupMaxSizeReached,
                fmt::format("A member may name at most {} topics.", config_.maxMemberTopics));
  }
  // A member that only repeats its subscription must not lose its place.
  const bool grows = member == nullptr || topics.size() > member->metadata.topics.list().size();
  if (!grows || group.subscribedNames() + topics.size() <= config_.maxGroupTopics) return {};
  return fail(ErrorCode::GroupMaxSizeReached,
              fmt::format("The group's different subscriptions may name at most {} topics.", config_.maxGroupTopics));
}

Result<const ConsumerMember*> ConsumerProtocol::admit(const ConsumerGroup& group, const ConsumerHeartbeat& call) const {
  const ConsumerGroupHeartbeatRequest& request = call.request;
  const ConsumerMember* instance = group.staticMember(request.instanceId);
  const ConsumerMember* member = instance != nullptr ? instance : group.member(request.memberId);
  if (member == nullptr) KLAMM_TRY(checkCapacity(group.members().size()));
  // A static member joins again if the response was lost. Kafka takes it for another process, which is fatal.
  const bool isRetry = instance != nullptr && instance->id == request.memberId && config_.hasShortcuts;
  if (request.memberEpoch > 0) {
    KLAMM_TRY_ASSIGN(member, group.identify(request.memberId, request.instanceId));
    KLAMM_TRY(checkEpoch(member->current, request));
  } else if (instance != nullptr && !isRetry && !instance->isClassic() &&
             instance->current.epoch != kStaticLeaveEpoch) {
    // A classic static member never leaves, so it is replaced at once.
    return fail(ErrorCode::UnreleasedInstanceId,
                fmt::format("Member {} still uses instance id {}.", instance->id, *request.instanceId));
  }
  if (request.subscribedTopicNames) KLAMM_TRY(checkSubscription(group, member, *request.subscribedTopicNames));
  KLAMM_TRY(call.pattern);
  return member;
}

void ConsumerProtocol::serveHeartbeat(const ConsumerGroup& group, const std::shared_ptr<ConsumerHeartbeat>& call,
                                      Moment now, GroupResult& result) {
  ConsumerGroupHeartbeatRequest& request = call->request;
  if (request.memberId.empty()) request.memberId = Uuid::random(random_).toString();
  const auto admitted = admit(group, *call);
  if (!admitted) {
    call->reject(admitted.error(), result);
    return;
  }
  const ConsumerMember* before = *admitted;
  const auto update =
      std::make_shared<MemberUpdate>(MemberUpdate{.groupId = request.groupId, .memberId = request.memberId});
  if (request.topicPartitions) update->report.owned = flattened(*request.topicPartitions);
  const MemberMetadata metadata = updatedBy(*call, before != nullptr ? before->metadata : MemberMetadata());
  update->report.subscriptionChanged = storeMember(group, before, request.memberId, metadata, result);
  update->done = [this, call](const MemberUpdate& updated, GroupResult& next, ErrorCode error, Moment later) {
    if (error != ErrorCode::None) {
      call->reject(error, next);
      return;
    }
    finishHeartbeat(*call, updated.assignmentChanged, later, next);
  };
  afterReplay(&ConsumerProtocol::assign, update, now, result);
}

void ConsumerProtocol::finishHeartbeat(ConsumerHeartbeat& call, bool assignmentChanged, Moment now,
                                       GroupResult& result) {
  const ConsumerGroupHeartbeatRequest& request = call.request;
  const ConsumerGroup& group = *find(request.groupId);
  const ConsumerMember& member = *group.member(request.memberId);
  group.checkInvariants(member);
  resolveIfStale(group, member.metadata.pattern, call.mayDescribe, now, result);
  const Millis interval = config_.heartbeatInterval.of(*image_, request.groupId, "consumer.heartbeat.interval.ms");
  ConsumerGroupHeartbeatResponse response{.memberId = member.id,
                                          .memberEpoch = member.current.epoch,
                                          .heartbeatIntervalMs = static_cast<std::int32_t>(interval.count())};
  // A client sends every field when it joins and after a failure. It may then have missed its assignment.
  const bool isFull = request.rebalanceTimeoutMs != -1 && request.topicPartitions &&
                      (request.subscribedTopicNames || request.subscribedTopicRegex);
  if (isFull || assignmentChanged) {
    response.assignment = ConsumerGroupHeartbeatResponse::Assignment();
    groupByTopic(partitionsOf(member.current.assigned), response.assignment->topicPartitions);
  }
  result.reply(std::move(call.respond), std::move(response));
}

bool ConsumerProtocol::storeMember(const ConsumerGroup& group, const ConsumerMember* before,
                                   const std::string& memberId, const MemberMetadata& metadata, GroupResult& result) {
  const std::string& groupId = group.groupId();
  const bool replaces = before != nullptr && (before->id != memberId || before->current.epoch == kStaticLeaveEpoch);
  if (!replaces && before != nullptr && before->metadata == metadata) return false;
  if (replaces) group.collectTombstones(before->id, result.records);
  result.records.emplace_back(ConsumerRecord::of(groupId, memberId, metadata));
  if (replaces) {
    CurrentAssignment inherited = before->current;
    inherited.epoch = 0;
    inherited.previousEpoch = 0;
    result.records.emplace_back(ConsumerRecord::of(groupId, memberId, before->target));
    result.records.emplace_back(ConsumerRecord::of(groupId, memberId, std::move(inherited)));
  }
  if (replaces || before == nullptr) log_.info("group {}: member {} joins", forLog(groupId), forLog(memberId));

  const MemberMetadata old = before != nullptr ? before->metadata : MemberMetadata();
  const bool patternChanged = metadata.pattern != old.pattern;
  // A first pattern adds no topics until it is resolved.
  const bool needsAssignment =
      metadata.topics != old.topics ||
      (patternChanged && (!old.pattern.empty() || group.resolved(metadata.pattern) != nullptr)) ||
      group.assignor(config_.assignors, old.assignor, metadata.assignor) != group.assignor(config_.assignors);
  updateEpoch(group, before != nullptr ? Members{before} : Members(), &metadata, needsAssignment, result);
  return patternChanged || metadata.topics != old.topics;
}

void ConsumerProtocol::updateEpoch(const ConsumerGroup& group, const Members& leaving, const MemberMetadata* joining,
                                   bool needsAssignment, GroupResult& result) {
  ConsumerGroup::TopicChanges changes;
  std::map<std::string, int> patternsLeft;
  for (const ConsumerMember* member : leaving) {
    addChanges(changes, member->metadata.topics, -1);
    ++patternsLeft[member->metadata.pattern];
  }
  if (joining != nullptr) {
    addChanges(changes, joining->topics, 1);
    patternsLeft.erase(joining->pattern);
  }
  for (const auto& [pattern, members] : patternsLeft) {
    const ResolvedPattern* resolved = group.resolved(pattern);
    if (resolved == nullptr || group.subscribersOfPattern(pattern) != members) continue;
    addChanges(changes, resolved->topics, -1);
    result.records.emplace_back(ConsumerRecord::tombstone<ResolvedPattern>(group.sharedId(), pattern));
  }
  const std::int64_t hash = group.metadataHash(*image_, changes);
  if (needsAssignment || hash != group.epoch().metadataHash)
    result.records.emplace_back(
        ConsumerRecord::of(group.sharedId(), {}, GroupEpoch{.epoch = group.epoch().epoch + 1, .metadataHash = hash}));
}

void ConsumerProtocol::afterReplay(Stage stage, const std::shared_ptr<MemberUpdate>& update, Moment now,
                                   GroupResult& result) {
  result.andThen(now, [this, stage, update](GroupResult& next, ErrorCode error, Moment later) {
    if (error != ErrorCode::None || stage == kRespond) {
      update->done(*update, next, error, later);
      return;
    }
    (this->*stage)(*find(update->groupId), update, later, next);
  });
}

void ConsumerProtocol::assign(const ConsumerGroup& group, const std::shared_ptr<MemberUpdate>& update, Moment now,
                              GroupResult& result) {
  extendSession(group, *group.member(update->memberId), now);
  updateEpoch(group, /*leaving=*/{}, /*joining=*/nullptr, /*needsAssignment=*/false, result);
  if (!result.records.empty()) {
    afterReplay(&ConsumerProtocol::assign, update, now, result);
    return;
  }

  if (group.target().epoch < group.epoch().epoch &&
      isAssignmentDue(group, config_.assignmentInterval.of(*image_, group.groupId(), "consumer.assignment.interval.ms"),
                      now)) {
    const auto query = std::make_shared<TargetAssignmentBuilder>(group, image_, group.assignor(config_.assignors));
    group.attempt().running = query;
    if (group.members().size() * group.topics().size() > config_.maxAssignedOnLoop) {
      result.effects.emplace_back(query);
    } else {
      query->run();
      onAssigned(query, now, result);
    }
  }
  afterReplay(update->advances ? &ConsumerProtocol::advance : kRespond, update, now, result);
}

void ConsumerProtocol::onAssigned(const AssignmentQuery& query, Moment now, GroupResult& result) {
  const ConsumerGroup* group = find(query->groupId());
  if (group == nullptr || group->attempt().running.lock() != query) return;  // it was deleted, converted or reloaded
  group->attempt().running.reset();
  query->collect(*group, now.wallMillis, result.records);
  if (result.records.empty()) return;
  // A large group's targets exceed one batch. If only some are stored, the epoch is not, so they are computed again.
  result.atomic = false;
  result.ifRejected = [group](GroupResult&, Moment later) { group->attempt().rejectedAt = later.wallMillis; };
  log_.info("group {}: epoch {}, {} members", forLog(group->groupId()), group->epoch().epoch, group->members().size());
}

void ConsumerProtocol::advance(const ConsumerGroup& group, const std::shared_ptr<MemberUpdate>& update, Moment now,
                               GroupResult& result) {
  const ConsumerMember& member = *group.member(update->memberId);
  auto next = buildCurrentAssignment(group, member, update->report, *image_);
  if (!next) {
    afterReplay(kRespond, update, now, result);
    return;
  }
  update->assignmentChanged = next->assigned != member.current.assigned;
  result.records.emplace_back(ConsumerRecord::of(group.sharedId(), member.id, *std::move(next)));
  result.then = [this, &group, &member, update](GroupResult& following, ErrorCode error, Moment later) {
    if (error == ErrorCode::None) updateRevocationTimer(group, member, later);
    update->done(*update, following, error, later);
  };
}

// --- leaving ---------------------------------------------------------------------------------------------------------

void ConsumerProtocol::serveLeave(const ConsumerGroup& group, ConsumerHeartbeat& call, Moment now,
                                  GroupResult& result) {
  const auto sender = group.identify(call.request.memberId, call.request.instanceId);
  if (!sender) {
    call.reject(sender.error(), result);
    return;
  }
  const ConsumerMember& member = **sender;
  result.reply(std::move(call.respond),
               ConsumerGroupHeartbeatResponse{.memberId = member.id, .memberEpoch = call.request.memberEpoch});
  if (call.request.memberEpoch == kLeaveEpoch) {
    removeMembers(group, {&member}, "it left", now, result);
    return;
  }
  // The member keeps its partitions until its session ends. Its successor has owned them from the start.
  CurrentAssignment kept = member.current;
  kept.epoch = kStaticLeaveEpoch;
  kept.revoking.clear();
  for (auto& [partition, epoch] : kept.assigned) epoch = 0;
  result.records.emplace_back(ConsumerRecord::of(group.sharedId(), member.id, std::move(kept)));
  result.then = [this, &group, &member](GroupResult&, ErrorCode error, Moment later) {
    if (error == ErrorCode::None) updateRevocationTimer(group, member, later);
  };
}

void ConsumerProtocol::removeMembers(const ConsumerGroup& group, const Members& members, std::string_view reason,
                                     Moment now, GroupResult& result) {
  for (const ConsumerMember* member : members)
    log_.info("group {}: removing member {}: {}", forLog(group.groupId()), forLog(member->id), reason);
  if (!canDowngrade(group, members)) {
    eraseMembers(group, members, result);
    return;
  }
  downgrade(group, members, /*rebalances=*/true, /*update=*/nullptr, now, result);
  // The classic group's record may exceed a batch. The others then stay in the consumer group.
  result.ifRejected = [this, &group, members](GroupResult& next, Moment) { eraseMembers(group, members, next); };
}

void ConsumerProtocol::eraseMembers(const ConsumerGroup& group, const Members& members, GroupResult& result) {
  for (const ConsumerMember* member : members) group.collectTombstones(member->id, result.records);
  updateEpoch(group, members, /*joining=*/nullptr, /*needsAssignment=*/true, result);
  if (members.size() == group.members().size())
    result.records.emplace_back(
        ConsumerRecord::of(group.sharedId(), {}, TargetEpoch{.epoch = group.epoch().epoch + 1}));
}

// --- timers ----------------------------------------------------------------------------------------------------------

void ConsumerProtocol::extendSession(const ConsumerGroup& group, const ConsumerMember& member, Moment now) {
  const Millis timeout =
      member.isClassic() ? member.metadata.classic->sessionTimeout
                         : config_.consumerSessionTimeout.of(*image_, group.groupId(), "consumer.session.timeout.ms");
  timers_.schedule({Kind::Session, group.groupId(), member.id}, now.at + timeout);
}

void ConsumerProtocol::updateRevocationTimer(const ConsumerGroup& group, const ConsumerMember& member, Moment now) {
  if (member.isClassic()) return;  // it is asked to rejoin instead
  const TimerKey key{Kind::Rebalance, group.groupId(), member.id};
  if (member.current.revoking.empty()) {
    timers_.cancel(key);
    return;
  }
  timers_.schedule(key, now.at + member.metadata.rebalanceTimeout);
}

void ConsumerProtocol::cancelTimers(const std::string& groupId, const std::string& memberId) {
  for (const Kind kind : {Kind::Session, Kind::Rebalance, Kind::Sync}) timers_.cancel({kind, groupId, memberId});
}

void ConsumerProtocol::onTimer(const ConsumerGroup& group, const TimerKey& timer, Moment now, GroupResult& result) {
  const ConsumerMember* member = group.member(timer.memberId);
  if (member == nullptr || timer.kind == Kind::Pattern) return;
  removeMembers(group, {member}, timer.kind == Kind::Session ? "its session timed out" : "its rebalance timed out", now,
                result);
  result.ifRejected = [this, timer, otherwise = std::move(result.ifRejected)](GroupResult& next, Moment later) {
    timers_.schedule(timer, later.at + kRemovalRetryDelay);
    if (otherwise) otherwise(next, later);
  };
}

void ConsumerProtocol::onLoaded(ConsumerGroup& group, Moment now) {
  group.onLoaded();
  patternsValidFrom_ = image_->offset();  // topics may have been created since the patterns were stored
  for (const auto& [id, member] : group.members()) {
    extendSession(group, member, now);
    updateRevocationTimer(group, member, now);
  }
}

// --- patterns --------------------------------------------------------------------------------------------------------

void ConsumerProtocol::onTopics(std::shared_ptr<const image::ClusterImage> image, std::size_t deleted) {
  if (image == nullptr) return;
  const bool hasNewTopics = image->topics().size() + deleted > image_->topics().size();
  const bool hasNewAcls = &image->acls() != &image_->acls();
  if (hasNewTopics || (hasNewAcls && config_.hasShortcuts)) patternsValidFrom_ = image->offset();
  image_ = std::move(image);
}

void ConsumerProtocol::resolveIfStale(const ConsumerGroup& group, const std::string& pattern,
                                      const TopicPermission& mayDescribe, Moment now, GroupResult& result) {
  if (pattern.empty()) return;
  const ResolvedPattern* resolved = group.resolved(pattern);
  if (resolved != nullptr) {
    const bool isCurrent = resolved->version >= patternsValidFrom_;
    if (isCurrent && resolved->timestamp > now.wallMillis - kPatternRefreshMillis) return;
    if (!config_.hasShortcuts && resolved->timestamp > now.wallMillis - kPatternPauseMillis) return;
  }
  const TimerKey running{Kind::Pattern, group.groupId(), pattern};
  if (timers_.isScheduled(running)) return;
  timers_.schedule(running, now.at + kResolveTimeout);
  result.effects.emplace_back(PatternQuery{group.groupId(), pattern, mayDescribe});
}

void ConsumerProtocol::onResolved(const PatternQuery& query, const ResolvedPattern& resolved, GroupResult& result) {
  const TimerKey running{Kind::Pattern, query.groupId, query.pattern};
  timers_.cancel(running);
  const ConsumerGroup* group = find(query.groupId);
  if (group == nullptr || group->subscribersOfPattern(query.pattern) == 0 || resolved.version < patternsValidFrom_)
    return;
  result.records.emplace_back(ConsumerRecord::of(query.groupId, query.pattern, resolved));
  result.ifRejected = [this, running](GroupResult&, Moment later) {
    timers_.schedule(running, later.at + kResolveTimeout);
  };
  const TopicNames before = group->matchesOf(query.pattern);
  if (before == resolved.topics) return;
  ConsumerGroup::TopicChanges changes;
  addChanges(changes, before, -1);
  addChanges(changes, resolved.topics, 1);
  const GroupEpoch next{.epoch = group->epoch().epoch + 1, .metadataHash = group->metadataHash(*image_, changes)};
  result.records.emplace_back(ConsumerRecord::of(query.groupId, {}, next));
}

// --- administration --------------------------------------------------------------------------------------------------

protocol::ConsumerGroupDescribeResponse::DescribedGroup ConsumerProtocol::describe(const ConsumerGroup& group) const {
  protocol::ConsumerGroupDescribeResponse::DescribedGroup described{
      .groupId = group.groupId(),
      .groupState = std::string(kConsumerGroupStates.at(static_cast<std::size_t>(group.state()))),
      .groupEpoch = group.epoch().epoch,
      .assignmentEpoch = group.target().epoch,
      .assignorName = group.assignor(config_.assignors)};
  for (const auto& [id, member] : group.members()) {
    described.members.push_back({.memberId = id,
                                 .instanceId = member.metadata.instanceId,
                                 .rackId = member.metadata.rackId,
                                 .memberEpoch = member.current.epoch,
                                 .clientId = member.metadata.clientId,
                                 .clientHost = member.metadata.clientHost,
                                 .subscribedTopicNames = member.metadata.topics.toVector(),
                                 .subscribedTopicRegex = member.metadata.pattern,
                                 .memberType = static_cast<std::int8_t>(member.isClassic() ? 0 : 1)});
    describePartitions(member.owned(), *image_, described.members.back().assignment);
    describePartitions(member.target, *image_, described.members.back().targetAssignment);
  }
  return described;
}

// --- upgrade ---------------------------------------------------------------------------------------------------------

Status ConsumerProtocol::checkUpgrade(const ClassicGroup& group, const ConsumerHeartbeat& call) const {
  if (group.isIn(GroupState::Empty)) return call.pattern;
  if (!config_.allowsUpgrade) return cannotUpgrade(group, "group.consumer.migration.policy does not allow it");
  if (!group.usesConsumerProtocol()) return cannotUpgrade(group, "its members are not consumers");
  if (group.members().size() > static_cast<std::size_t>(config_.consumerMaxSize))
    return cannotUpgrade(group, "it has more members than group.consumer.max.size");
  if (group.protocolBytes() > kMaxSubscriptionBytes) return cannotUpgrade(group, "its subscriptions are too large");
  // A heartbeat that will be rejected must not convert the group.
  const auto& instanceId = call.request.instanceId;
  if (!group.hasMember(call.request.memberId) && !(instanceId && group.staticMemberId(*instanceId) != nullptr))
    KLAMM_TRY(checkCapacity(group.members().size()));
  return call.pattern;
}

void ConsumerProtocol::upgrade(const ClassicGroup& group, const std::shared_ptr<ConsumerHeartbeat>& call, Moment now,
                               GroupResult& result) {
  if (const Status allowed = checkUpgrade(group, *call); !allowed) {
    call->reject(allowed.error(), result);
    return;
  }
  auto records = upgradeRecords(group, *image_);
  if (!records) {
    call->reject(records.error(), result);
    return;
  }
  result.records = *std::move(records);
  result.andThen(now, [this, call](GroupResult& next, ErrorCode error, Moment later) {
    if (error != ErrorCode::None) {
      call->reject(error, next);
      return;
    }
    const ConsumerGroup& converted = *find(call->request.groupId);
    log_.info("group {} is now a consumer group", forLog(converted.groupId()));
    next.replies = std::exchange(abandoned_.replies, {});
    for (const auto& [id, member] : converted.members()) extendSession(converted, member, later);
    serveHeartbeat(converted, call, later, next);
  });
}

// --- downgrade -------------------------------------------------------------------------------------------------------

bool ConsumerProtocol::canDowngrade(const ConsumerGroup& group, const Members& leaving) const {
  const std::size_t remaining = group.members().size() - leaving.size();
  std::size_t classic = group.classicMemberCount();
  for (const ConsumerMember* member : leaving)
    if (member->isClassic()) --classic;
  return config_.allowsDowngrade && remaining > 0 && classic == remaining &&
         remaining <= static_cast<std::size_t>(config_.maxSize);
}

void ConsumerProtocol::downgrade(const ConsumerGroup& group, const Members& leaving, bool rebalances,
                                 const std::shared_ptr<MemberUpdate>& update, Moment now, GroupResult& result) {
  const std::string groupId = group.groupId();
  group.collectTombstones(result.records);
  GroupRecord record{groupId, downgradeRecord(group, {leaving.begin(), leaving.end()}, rebalances, *image_, now)};
  // The join may have raised the epoch. The other members need theirs to commit before they rejoin.
  record.value->generation = update != nullptr ? update->groupEpoch : group.epoch().epoch;
  result.records.emplace_back(std::move(record));
  // The record holds only the selected protocol, but the members' others still count in the next vote.
  std::map<std::string, MemberSettings> settings;
  for (const auto& [id, member] : group.members())
    if (member.isClassic()) settings.emplace(id, classicSettingsOf(member.metadata));
  result.then = [this, groupId, settings, update](GroupResult& next, ErrorCode error, Moment later) {
    if (error == ErrorCode::None) {
      ClassicGroup& converted = *findGroup<ClassicGroup>(groups_, groupId);
      log_.info("group {} is now a classic group", forLog(groupId));
      for (auto& [id, member] : converted.members()) converted.setSettings(member, settings.at(id));
      classic_.onLoaded(converted, later, next);
    }
    if (update != nullptr) update->done(*update, next, error, later);
  };
}

void ConsumerProtocol::downgradeAfterJoin(const ConsumerGroup& group, const std::shared_ptr<MemberUpdate>& update,
                                          Moment now, GroupResult& result) {
  extendSession(group, *group.member(update->memberId), now);
  // Without a rebalance, the others keep what they have, so that must be their target.
  bool isStale =
      group.target().epoch < group.epoch().epoch || group.metadataHash(*image_) != group.epoch().metadataHash;
  for (const auto& [id, member] : group.members())
    if (id != update->memberId && !member.hasReached(group.target().epoch)) isStale = true;
  update->memberEpoch = isStale ? group.member(update->memberId)->current.epoch : update->groupEpoch;
  downgrade(group, {}, isStale, update, now, result);
}

// --- classic members -------------------------------------------------------------------------------------------------

Result<const ConsumerMember*> ConsumerProtocol::admit(const ConsumerGroup& group,
                                                      const protocol::JoinGroupRequest& request) const {
  if (!config_.allowsUpgrade && !config_.allowsDowngrade) return fail(ErrorCode::InconsistentGroupProtocol);
  const ConsumerMember* instance = group.staticMember(request.groupInstanceId);
  const ConsumerMember* member = instance != nullptr ? instance : group.member(request.memberId);
  if (member == nullptr) KLAMM_TRY(checkCapacity(group.members().size()));
  const bool hasCommonProtocol =
      std::any_of(request.protocols.begin(), request.protocols.end(),
                  [&](const auto& offered) { return group.allClassicMembersSupport(offered.name); });
  if (request.protocolType != kConsumerType || !hasCommonProtocol) return fail(ErrorCode::InconsistentGroupProtocol);
  if (request.protocols.front().metadata.size() > kMaxSubscriptionBytes) return fail(ErrorCode::GroupMaxSizeReached);
  if (request.groupInstanceId && !request.memberId.empty())
    return group.identify(request.memberId, request.groupInstanceId);
  return member;
}

void ConsumerProtocol::join(const ConsumerGroup& group, const RequestInfo& info,
                            const protocol::JoinGroupRequest& request, Respond<protocol::JoinGroupResponse> respond,
                            Moment now, GroupResult& result) {
  const auto admitted = admit(group, request);
  if (!admitted) {
    result.reply(std::move(respond), {.errorCode = admitted.error().code()});
    return;
  }
  const ConsumerMember* before = *admitted;
  const std::string memberId = request.memberId.empty() ? Uuid::random(random_).toString() : request.memberId;
  if (request.memberId.empty() && !request.groupInstanceId && info.version >= kKnownIdRequired) {
    result.reply(std::move(respond), {.errorCode = ErrorCode::MemberIdRequired, .memberId = memberId});
    return;
  }
  const auto subscription = decodeSubscription(request.protocols.front().metadata);
  if (!subscription) {
    result.reply(std::move(respond), {.errorCode = ErrorCode::InconsistentGroupProtocol});
    return;
  }

  MemberMetadata metadata = before != nullptr ? before->metadata : MemberMetadata();
  if (request.groupInstanceId) metadata.instanceId = request.groupInstanceId;
  metadata.clientId = info.clientId;
  metadata.clientHost = info.clientHost;
  if (const Status fits = checkSubscription(group, before, subscription->topics); !fits) {
    result.reply(std::move(respond), {.errorCode = fits.error().code()});
    return;
  }
  applyClassicJoin(metadata, memberSettingsOf(request), *subscription);
  const bool downgrades = request.groupInstanceId && before != nullptr && !before->isClassic() &&
                          config_.allowsDowngrade && group.classicMemberCount() + 1 == group.members().size() &&
                          group.members().size() <= static_cast<std::size_t>(config_.maxSize);

  const auto update = std::make_shared<MemberUpdate>(
      MemberUpdate{.groupId = group.groupId(), .memberId = memberId, .groupEpoch = group.epoch().epoch});
  update->report.owned = ownedPartitionsOf(*subscription, *image_);
  update->report.subscriptionChanged = storeMember(group, before, memberId, metadata, result);
  const auto sharedRespond = std::make_shared<Respond<protocol::JoinGroupResponse>>(std::move(respond));
  update->done = [this, sharedRespond, name = request.protocols.front().name](
                     const MemberUpdate& updated, GroupResult& next, ErrorCode error, Moment later) {
    if (error != ErrorCode::None) {
      next.reply(std::move(*sharedRespond), {.errorCode = error});
      return;
    }
    protocol::JoinGroupResponse response = finishJoin(updated, name, later);
    next.reply(std::move(*sharedRespond), std::move(response));
  };
  afterReplay(downgrades ? &ConsumerProtocol::downgradeAfterJoin : &ConsumerProtocol::assign, update, now, result);
}

/// The response names no leader, so the member goes on to SyncGroup without computing an assignment.
protocol::JoinGroupResponse ConsumerProtocol::finishJoin(const MemberUpdate& update, const std::string& protocolName,
                                                         Moment now) {
  protocol::JoinGroupResponse response{
      .protocolType = std::string(kConsumerType), .protocolName = protocolName, .memberId = update.memberId};
  if (const ClassicGroup* converted = findGroup<ClassicGroup>(groups_, update.groupId)) {
    response.generationId = update.memberEpoch;
    response.protocolName = converted->protocolName();
    return response;
  }
  const ConsumerGroup& group = *find(update.groupId);
  const ConsumerMember& member = *group.member(update.memberId);
  group.checkInvariants(member);
  response.generationId = member.current.epoch;
  timers_.cancel({TimerKey::Kind::Rebalance, update.groupId, member.id});
  timers_.schedule({TimerKey::Kind::Sync, update.groupId, member.id}, now.at + member.metadata.rebalanceTimeout);
  return response;
}

ErrorCode ConsumerProtocol::askToRejoin(const ConsumerGroup& group, const ConsumerMember& member, Moment now) {
  const TimerKey key{TimerKey::Kind::Rebalance, group.groupId(), member.id};
  if (!timers_.isScheduled(key)) timers_.schedule(key, now.at + member.metadata.rebalanceTimeout);
  return ErrorCode::RebalanceInProgress;
}

protocol::SyncGroupResponse ConsumerProtocol::sync(const ConsumerGroup& group,
                                                   const protocol::SyncGroupRequest& request, Moment now) {
  const auto sender = classicSender(group, request);
  if (!sender) return {.errorCode = sender.error().code()};
  const ConsumerMember& member = **sender;
  const MemberProtocol& selected = member.metadata.classic->protocols.front();
  if ((request.protocolType && request.protocolType != kConsumerType) ||
      (request.protocolName && request.protocolName != selected.name))
    return {.errorCode = ErrorCode::InconsistentGroupProtocol};
  // A member that must give up partitions learns which from this response.
  if (member.current.epoch < group.target().epoch && member.current.state != MemberState::UnrevokedPartitions)
    return {.errorCode = askToRejoin(group, member, now)};
  timers_.cancel({TimerKey::Kind::Sync, group.groupId(), member.id});
  extendSession(group, member, now);
  return {.protocolType = request.protocolType,
          .protocolName = request.protocolName,
          .assignment = encodeAssignment(partitionsOf(member.current.assigned), selected.metadata, *image_)};
}

void ConsumerProtocol::heartbeat(const ConsumerGroup& group, const protocol::HeartbeatRequest& request,
                                 Respond<protocol::HeartbeatResponse> respond, Moment now, GroupResult& result) {
  const auto sender = classicSender(group, request);
  if (!sender) {
    result.reply(std::move(respond), {.errorCode = sender.error().code()});
    return;
  }
  extendSession(group, **sender, now);
  const auto update = std::make_shared<MemberUpdate>(
      MemberUpdate{.groupId = group.groupId(), .memberId = request.memberId, .advances = false});
  const auto sharedRespond = std::make_shared<Respond<protocol::HeartbeatResponse>>(std::move(respond));
  update->done = [this, sharedRespond](const MemberUpdate& updated, GroupResult& next, ErrorCode error, Moment later) {
    if (error == ErrorCode::None) error = checkProgress(updated, later);
    next.reply(std::move(*sharedRespond), {.errorCode = error});
  };
  // The new protocol's heartbeats keep the target up to date, unless the migration policy has left a group without any.
  const bool isAllClassic = group.classicMemberCount() == group.members().size();
  afterReplay(isAllClassic ? &ConsumerProtocol::assign : kRespond, update, now, result);
}

/// A classic member advances only in JoinGroup, so it must rejoin whenever it could advance.
ErrorCode ConsumerProtocol::checkProgress(const MemberUpdate& update, Moment now) {
  const ConsumerGroup& group = *find(update.groupId);
  const ConsumerMember& member = *group.member(update.memberId);
  if (member.hasReached(group.target().epoch)) return ErrorCode::None;
  const bool waitsForOthers =
      member.current.epoch == group.target().epoch && member.current.state == MemberState::UnreleasedPartitions &&
      std::any_of(member.target.begin(), member.target.end(), [&](const PartitionId& partition) {
        return !member.current.assigned.contains(partition) && group.isOwned(partition);
      });
  if (waitsForOthers) return ErrorCode::None;
  return askToRejoin(group, member, now);
}

protocol::LeaveGroupResponse ConsumerProtocol::leave(const ConsumerGroup& group,
                                                     const protocol::LeaveGroupRequest& request, Moment now,
                                                     GroupResult& result) {
  protocol::LeaveGroupResponse response;
  Members leaving;
  std::set<const ConsumerMember*> seen;
  for (const auto& identity : request.members) {
    // An administrator removes a static member using only its instance id.
    const ConsumerMember* instance = identity.memberId.empty() ? group.staticMember(identity.groupInstanceId) : nullptr;
    const auto member =
        group.identify(instance != nullptr ? instance->id : identity.memberId, identity.groupInstanceId);
    if (member) {
      const bool isFirst = seen.insert(*member).second;
      if (isFirst) leaving.push_back(*member);
    }
    response.members.push_back({.memberId = identity.memberId,
                                .groupInstanceId = identity.groupInstanceId,
                                .errorCode = member ? ErrorCode::None : member.error().code()});
  }
  if (!leaving.empty())
    removeMembers(group, leaving, forLog(request.members.front().reason.value_or("a LeaveGroup request names it")), now,
                  result);
  return response;
}

}  // namespace klamm::broker::coordinator
