// The coordinator's side of consumer groups (KIP-848), including their classic members and the conversion from and to
// classic groups. It corresponds to the consumer half of Kafka's GroupMetadataManager, and runs on the event loop.
//
// The group epoch rises when the group needs a new assignment. The target is the assignment that was computed for one
// such epoch. A member advances towards its target: it gives up partitions, takes the target's epoch as its member
// epoch, and then gains the partitions that others have released. A pattern is a subscription by regular expression.
// `hasShortcuts` allows behaviour that is faster or more lenient than Kafka's.
//
// A request takes up to four steps. Each one reads the group as the previous step's records left it, and is skipped if
// it has nothing to write:
//
//     convert a classic group -> store the member, raise the group epoch -> compute the target -> advance the member
//
// Invariants:
// - Only replaying records changes members, epochs and assignments. The log may reject a step's records; `ifRejected`
//   then runs. `then` runs in either case, before any other event, so references to the group are still valid if
//   the write has succeeded.
// - The group is valid after each step, so a crash or a rejected write between them only delays the rest.
// - No partition has two owners, and member epoch <= target epoch <= group epoch.

#include "coordinator/group/consumer/consumer_protocol.h"

#include "base/check.h"
#include "base/format.h"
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
  // Epoch 0 joins, -1 leaves, and -2 is a static member that leaves but will return. From version 1 on, the client
  // creates its member id (KIP-1082). In version 0 it gets one by joining, and needs it to heartbeat or leave.
  const std::int32_t epoch = request.memberEpoch;
  if ((version >= 1 || epoch > 0 || epoch == kLeaveEpoch) && isBlank(request.memberId))
    return "The member id is empty.";
  if (isBlank(request.groupId)) return "The group id is empty.";
  if (isBlank(request.instanceId)) return "The instance id is empty.";
  if (isBlank(request.rackId)) return "The rack id is empty.";
  if (epoch < kStaticLeaveEpoch) return "The member epoch must be -2 or more.";
  if (epoch == kStaticLeaveEpoch && !request.instanceId) return "Leaving with epoch -2 requires an instance id.";

  // Later heartbeats may omit unchanged fields, so a join must have all that are needed. A member that joins again
  // after being fenced must have given up its partitions, because they may have new owners.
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

/// Fences a member with a wrong epoch, because its partitions may have new owners.
Status checkEpoch(const CurrentAssignment& current, const ConsumerGroupHeartbeatRequest& request) {
  if (request.memberEpoch == current.epoch) return {};
  // The previous epoch means that the response with the new one was lost. That is harmless if the member lists its
  // partitions and owns none that it should not. The epoch must also be lower than the current one: a static member
  // that has left has epoch -2, and must not return with an old epoch.
  if (request.memberEpoch < current.epoch && request.memberEpoch == current.previousEpoch && request.topicPartitions) {
    const Assignment owned = flattened(*request.topicPartitions);
    if (std::all_of(owned.begin(), owned.end(),
                    [&](const PartitionId& partition) { return current.assigned.contains(partition); }))
      return {};
  }
  return fail(ErrorCode::FencedMemberEpoch,
              formatted("The member's epoch is {}, not {}. It must give up its partitions and rejoin.", current.epoch,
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
  // The sender uses the new protocol, even if it replaces a classic member.
  metadata.classic.reset();
  return metadata;
}

/// Limits how often the assignor runs, so that a burst of joins costs one assignment instead of one for each.
bool isAssignmentDue(const ConsumerGroup& group, Millis interval, Moment now) {
  constexpr std::int64_t kMembersPerMillisecond = 20;
  // An assignment is still being computed on another thread. Starting another would discard its result.
  if (!group.attempt().running.expired()) return false;
  // An interval of 0 turns the limit off, whatever the group's size.
  if (interval == Millis(0)) return true;

  // A very large group waits longer. If assigning took as long as the interval, every join would run the assignor.
  const std::int64_t wait =
      std::max<std::int64_t>(interval.count(), std::ssize(group.members()) / kMembersPerMillisecond);
  // A timestamp in the future comes from a clock that was set back, or from another broker's. Waiting for it could stop
  // all assignments for a long time.
  const auto isRecent = [&](std::int64_t at) { return at <= now.wallMillis && at > now.wallMillis - wait; };
  // A target that the log has rejected counts too, or every heartbeat would compute it again.
  return !isRecent(group.target().timestamp) && !isRecent(group.attempt().rejectedAt);
}

void addChanges(ConsumerGroup::TopicChanges& changes, const TopicNames& topics, int change) {
  for (const std::string& topic : topics.list()) changes[topic] += change;
}

void describePartitions(const Assignment& partitions, const image::ClusterImage& image,
                        protocol::ConsumerGroupDescribeResponse::Assignment& described) {
  groupByTopic(partitions, described.topicPartitions);
  // An assignment may still contain a deleted topic, which has no name to report.
  std::erase_if(described.topicPartitions, [&](const auto& topic) { return image.topic(topic.topicId) == nullptr; });
  for (auto& topic : described.topicPartitions) topic.topicName = image.topic(topic.topicId)->name;
}

/// Returns the classic member that sent a Heartbeat or a SyncGroup.
template <class Request>
Result<const ConsumerMember*> classicSender(const ConsumerGroup& group, const Request& request) {
  KLAMM_TRY_ASSIGN(const ConsumerMember* member, group.identify(request.memberId, request.groupInstanceId));
  // Classic requests must not act for a member of the new protocol, which has no classic settings.
  if (!member->isClassic()) return fail(ErrorCode::UnknownMemberId);
  // A classic member knows its member epoch as the generation.
  if (request.generationId != member->current.epoch) return fail(ErrorCode::IllegalGeneration);
  return member;
}

}  // namespace

Status validateHeartbeat(const ConsumerHeartbeat& call, const GroupConfig& config) {
  const ConsumerGroupHeartbeatRequest& request = call.request;
  if (const char* reason = findRequestError(request, call.info.version)) return fail(ErrorCode::InvalidRequest, reason);
  // The lists are processed on the loop, so one huge request would delay all other clients.
  if (entriesOf(request) > config.maxHeartbeatEntries) {
    return fail(ErrorCode::InvalidRequest,
                formatted("The request names more than {} topics and partitions.", config.maxHeartbeatEntries));
  }
  if (!request.serverAssignor || image::contains(config.assignors, *request.serverAssignor)) return {};
  return fail(ErrorCode::UnsupportedAssignor, formatted("ServerAssignor {} is not supported. Supported assignors: {}.",
                                                        *request.serverAssignor, joinedWith(config.assignors, ", ")));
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

  // Only a join may create a consumer group or convert a classic one. Any other epoch claims a membership that does not
  // exist. A share group is never converted.
  const ClassicGroup* classic = findGroup<ClassicGroup>(groups_, groupId);
  if (epoch != 0 || findGroup<ShareGroup>(groups_, groupId) != nullptr) {
    const std::string_view reason = groups_.contains(groupId) ? "is not a consumer group" : "not found";
    call->reject(Error(ErrorCode::GroupIdNotFound, formatted("Group {} {}.", groupId, reason)), result);
    return;
  }
  if (classic != nullptr) {
    upgrade(*classic, call, now, result);
    return;
  }

  // Without a limit, clients could fill the broker's memory with groups.
  if (groups_.size() >= config_.maxGroups) {
    call->reject(ErrorCode::CoordinatorNotAvailable, result);
    return;
  }
  // The empty group is a temporary. Replaying the first member's records creates the real one.
  serveHeartbeat(ConsumerGroup(groupId), call, now, result);
}

Status ConsumerProtocol::checkCapacity(std::size_t members) const {
  if (members < static_cast<std::size_t>(config_.consumerMaxSize)) return {};
  return fail(ErrorCode::GroupMaxSizeReached,
              formatted("The group is full: group.consumer.max.size is {}.", config_.consumerMaxSize));
}

/// Limits the topic names of a member and of the group. They are processed on the loop, where too many would delay all
/// other clients.
Status ConsumerProtocol::checkSubscription(const ConsumerGroup& group, const ConsumerMember* member,
                                           const std::vector<std::string>& topics) const {
  if (topics.size() > config_.maxMemberTopics) {
    return fail(ErrorCode::GroupMaxSizeReached,
                formatted("A member may name at most {} topics.", config_.maxMemberTopics));
  }
  // The group's limit applies only to a new member or a longer list. Otherwise a member that only repeats its
  // subscription would be rejected when the group is at the limit.
  const bool grows = member == nullptr || topics.size() > member->metadata.topics.list().size();
  if (!grows || group.subscribedNames() + topics.size() <= config_.maxGroupTopics) return {};
  return fail(ErrorCode::GroupMaxSizeReached,
              formatted("The group's different subscriptions may name at most {} topics.", config_.maxGroupTopics));
}

Result<const ConsumerMember*> ConsumerProtocol::admit(const ConsumerGroup& group, const ConsumerHeartbeat& call) const {
  const ConsumerGroupHeartbeatRequest& request = call.request;
  const ConsumerMember* instance = group.staticMember(request.instanceId);
  const ConsumerMember* member = instance != nullptr ? instance : group.member(request.memberId);
  // A known member, or the successor of a static one, takes no further place, and is admitted even to a full group.
  if (member == nullptr) KLAMM_TRY(checkCapacity(group.members().size()));

  // A static member joins again with the same member id if the response was lost. Kafka takes it for another process,
  // which is fatal for the client.
  const bool isRetry = instance != nullptr && instance->id == request.memberId && config_.hasShortcuts;
  if (request.memberEpoch > 0) {
    // identify() rejects an unknown sender, and one whose instance id now belongs to another member.
    KLAMM_TRY_ASSIGN(member, group.identify(request.memberId, request.instanceId));
    KLAMM_TRY(checkEpoch(member->current, request));
  } else if (instance != nullptr && !isRetry && !instance->isClassic() &&
             instance->current.epoch != kStaticLeaveEpoch) {
    // A join may take over an instance id only after its holder has left with epoch -2. Otherwise two processes would
    // read the same partitions. A classic static member never announces that it leaves, so it is replaced at once.
    return fail(ErrorCode::UnreleasedInstanceId,
                formatted("Member {} still uses instance id {}.", instance->id, *request.instanceId));
  }

  if (request.subscribedTopicNames) KLAMM_TRY(checkSubscription(group, member, *request.subscribedTopicNames));
  KLAMM_TRY(call.pattern);  // fails if the request's pattern did not compile
  return member;
}

void ConsumerProtocol::serveHeartbeat(const ConsumerGroup& group, const std::shared_ptr<ConsumerHeartbeat>& call,
                                      Moment now, GroupResult& result) {
  ConsumerGroupHeartbeatRequest& request = call->request;
  // Only a join in version 0 comes without a member id.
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

  // The assignment is sent only if it has changed, or if the request is full. A client sends every field when it joins
  // and after a failure, and may then have missed the response with its assignment.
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
  // A static member is replaced by a process with another member id, or by itself if it returns after leaving with
  // epoch -2. Most other heartbeats change nothing, and must not write a record.
  const std::string& groupId = group.groupId();
  const bool replaces = before != nullptr && (before->id != memberId || before->current.epoch == kStaticLeaveEpoch);
  if (!replaces && before != nullptr && before->metadata == metadata) return false;

  // The successor inherits the partitions and the target, so a restart causes no rebalance. It starts at epoch 0, like
  // any member that joins.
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
  // A new target is needed if the member names other topics, changes its pattern, or changes the group's assignor.
  // Dropping a pattern may free partitions, and one that is already resolved adds topics. But a first pattern adds none
  // until it is resolved, and onResolved() raises the epoch then.
  const bool needsAssignment =
      metadata.topics != old.topics ||
      (patternChanged && (!old.pattern.empty() || group.resolved(metadata.pattern) != nullptr)) ||
      group.assignor(config_.assignors, old.assignor, metadata.assignor) != group.assignor(config_.assignors);
  updateEpoch(group, before != nullptr ? Members{before} : Members(), &metadata, needsAssignment, result);
  return patternChanged || metadata.topics != old.topics;
}

void ConsumerProtocol::updateEpoch(const ConsumerGroup& group, const Members& leaving, const MemberMetadata* joining,
                                   bool needsAssignment, GroupResult& result) {
  // A member that changes its metadata is both `leaving`, with the old one, and `joining`, with the new one.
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

  // Delete a resolved pattern with its last subscribers. Otherwise the group would stay subscribed to its topics.
  for (const auto& [pattern, members] : patternsLeft) {
    const ResolvedPattern* resolved = group.resolved(pattern);
    if (resolved == nullptr || group.subscribersOfPattern(pattern) != members) continue;
    addChanges(changes, resolved->topics, -1);
    result.records.emplace_back(ConsumerRecord::tombstone<ResolvedPattern>(group.sharedId(), pattern));
  }

  // The hash covers the ids and partition counts of the subscribed topics. It changes if one is created, deleted or
  // expanded, and without a new epoch, new partitions would get no owner.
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
  KLAMM_CHECK(result.records.empty());  // the group reflects all earlier steps
  extendSession(group, *group.member(update->memberId), now);

  // Heartbeats are how the group notices changed topics. If they raise the epoch, start over once that is replayed.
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
    // The assignor's work grows with members times topics. A large group would stall the loop, so it is assigned on the
    // compute thread, and this request goes on with the old target.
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
  // While the assignor ran, the group may have been deleted, converted or reloaded. The result is then for a group that
  // no longer exists, even if another one has its name.
  if (group == nullptr || group->attempt().running.lock() != query) return;
  group->attempt().running.reset();

  // There are no records if the result is out of date. The next heartbeat then starts over.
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
  // The member has reached its target, or must wait for partitions to be given up.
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
  // identify() fails with UNKNOWN_MEMBER_ID for an unknown member or instance id, and with FENCED_INSTANCE_ID if
  // another member holds the instance id. A process that was replaced thus cannot remove its successor.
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

  // A static member that will return keeps its partitions until its session ends, so that a restart causes no
  // rebalance. It has stopped reading, so those that it was asked to give up are free now. Its successor starts at
  // epoch 0. The rest are marked as assigned in that epoch, so that the successor may commit their offsets with any of
  // its epochs (KIP-1251).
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
  // Only classic members remain, so the group becomes classic again. It must rebalance, or the partitions of the
  // leaving members would have no owner.
  downgrade(group, members, /*rebalances=*/true, /*update=*/nullptr, now, result);
  // The classic group's record may exceed a batch. The others then stay in the consumer group.
  result.ifRejected = [this, &group, members](GroupResult& next, Moment) { eraseMembers(group, members, next); };
}

void ConsumerProtocol::eraseMembers(const ConsumerGroup& group, const Members& members, GroupResult& result) {
  for (const ConsumerMember* member : members) group.collectTombstones(member->id, result.records);
  updateEpoch(group, members, /*joining=*/nullptr, /*needsAssignment=*/true, result);
  // An empty group gets no heartbeat that would compute a target, so its target epoch is brought up to date here.
  if (members.size() == group.members().size())
    result.records.emplace_back(
        ConsumerRecord::of(group.sharedId(), {}, TargetEpoch{.epoch = group.epoch().epoch + 1}));
}

// --- timers ----------------------------------------------------------------------------------------------------------

void ConsumerProtocol::extendSession(const ConsumerGroup& group, const ConsumerMember& member, Moment now) {
  // A classic member chose its session timeout in JoinGroup. In the new protocol, the broker sets it.
  const Millis timeout =
      member.isClassic() ? member.metadata.classic->sessionTimeout
                         : config_.consumerSessionTimeout.of(*image_, group.groupId(), "consumer.session.timeout.ms");
  timers_.schedule({Kind::Session, group.groupId(), member.id}, now.at + timeout);
}

void ConsumerProtocol::updateRevocationTimer(const ConsumerGroup& group, const ConsumerMember& member, Moment now) {
  // A classic member gives up partitions by rejoining, and askToRejoin() limits the time for that.
  if (member.isClassic()) return;
  // A member that heartbeats but never gives up its partitions would block their next owners forever. The timer removes
  // it after its rebalance timeout.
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
  // A Pattern timer only marks a search as under way, and its `memberId` holds the pattern. It must remove nobody.
  // For other timers, the null test is only a safeguard: replaying a member's tombstone cancels its timers.
  if (member == nullptr || timer.kind == Kind::Pattern) return;
  removeMembers(group, {member}, timer.kind == Kind::Session ? "its session timed out" : "its rebalance timed out", now,
                result);
  // No client will retry this removal. If the log rejects it, try again, or a dead member would keep its partitions.
  result.ifRejected = [this, timer, otherwise = std::move(result.ifRejected)](GroupResult& next, Moment later) {
    timers_.schedule(timer, later.at + kRemovalRetryDelay);
    // removeMembers() has set this if it tried a downgrade. It removes the member without one.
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
  // A new shard gets the coordinator's latest image, which is null until the first one arrives.
  if (image == nullptr) return;
  // A new topic may match a pattern. Adding `deleted` reveals a creation that a deletion in the same image would hide.
  const bool hasNewTopics = image->topics().size() + deleted > image_->topics().size();
  // A pattern matches only topics that its subscriber may describe, so other ACLs may change the result too. Without
  // shortcuts, that waits for the periodic refresh.
  const bool hasNewAcls = &image->acls() != &image_->acls();
  if (hasNewTopics || (hasNewAcls && config_.hasShortcuts)) patternsValidFrom_ = image->offset();
  image_ = std::move(image);
}

void ConsumerProtocol::resolveIfStale(const ConsumerGroup& group, const std::string& pattern,
                                      const TopicPermission& mayDescribe, Moment now, GroupResult& result) {
  if (pattern.empty()) return;
  const ResolvedPattern* resolved = group.resolved(pattern);
  // A result is good until topics or ACLs change, or until the periodic refresh. Without shortcuts, even a stale one is
  // kept for a few seconds, as in Kafka.
  if (resolved != nullptr) {
    const bool isCurrent = resolved->version >= patternsValidFrom_;
    if (isCurrent && resolved->timestamp > now.wallMillis - kPatternRefreshMillis) return;
    if (!config_.hasShortcuts && resolved->timestamp > now.wallMillis - kPatternPauseMillis) return;
  }

  // The timer marks a search as under way, or every heartbeat would start another. It expires in case none answers.
  const TimerKey running{Kind::Pattern, group.groupId(), pattern};
  if (timers_.isScheduled(running)) return;
  timers_.schedule(running, now.at + kResolveTimeout);
  result.effects.emplace_back(PatternQuery{group.groupId(), pattern, mayDescribe});
}

void ConsumerProtocol::onResolved(const PatternQuery& query, const ResolvedPattern& resolved, GroupResult& result) {
  const TimerKey running{Kind::Pattern, query.groupId, query.pattern};
  timers_.cancel(running);
  const ConsumerGroup* group = find(query.groupId);
  // If the last subscriber has gone meanwhile, nothing would ever delete the record. If topics or ACLs have changed
  // during the search, the result may be wrong, and the next heartbeat searches again.
  if (group == nullptr || group->subscribersOfPattern(query.pattern) == 0 || resolved.version < patternsValidFrom_)
    return;

  // If the log rejects the result, pause, or every heartbeat would repeat the search.
  result.records.emplace_back(ConsumerRecord::of(query.groupId, query.pattern, resolved));
  result.ifRejected = [this, running](GroupResult&, Moment later) {
    timers_.schedule(running, later.at + kResolveTimeout);
  };

  // The same topics need no new assignment. The record above is still needed, to mark the result as current.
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
  // An empty group has no members to migrate, so it changes its type under any policy. In both cases, an invalid
  // pattern (`call.pattern`) must not convert the group.
  if (group.isIn(GroupState::Empty)) return call.pattern;
  if (!config_.allowsUpgrade) return cannotUpgrade(group, "group.consumer.migration.policy does not allow it");
  // Only consumers have subscriptions and assignments that can be converted. Kafka Connect's workers, for example, do
  // not.
  if (!group.usesConsumerProtocol()) return cannotUpgrade(group, "its members are not consumers");
  if (group.members().size() > static_cast<std::size_t>(config_.consumerMaxSize))
    return cannotUpgrade(group, "it has more members than group.consumer.max.size");
  // The conversion decodes all subscriptions on the loop.
  if (group.protocolBytes() > kMaxSubscriptionBytes) return cannotUpgrade(group, "its subscriptions are too large");

  // A heartbeat that will be rejected must not convert the group. It needs a free place, unless its sender is a member
  // already or replaces a static one.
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
    // The classic group's waiting JoinGroup and SyncGroup requests fail only now that the conversion is stored. Their
    // members then rejoin the consumer group.
    next.replies = std::exchange(abandoned_.replies, {});
    for (const auto& [id, member] : converted.members()) extendSession(converted, member, later);
    serveHeartbeat(converted, call, later, next);
  });
}

// --- downgrade -------------------------------------------------------------------------------------------------------

bool ConsumerProtocol::canDowngrade(const ConsumerGroup& group, const Members& leaving) const {
  KLAMM_CHECK(leaving.size() <= group.members().size());
  const std::size_t remaining = group.members().size() - leaving.size();
  std::size_t classic = group.classicMemberCount();
  for (const ConsumerMember* member : leaving)
    if (member->isClassic()) --classic;
  // An empty group stays as it is, until a JoinGroup converts it. A group above the classic limit, group.max.size,
  // would have to evict members.
  return config_.allowsDowngrade && remaining > 0 && classic == remaining &&
         remaining <= static_cast<std::size_t>(config_.maxSize);
}

void ConsumerProtocol::downgrade(const ConsumerGroup& group, const Members& leaving, bool rebalances,
                                 const std::shared_ptr<MemberUpdate>& update, Moment now, GroupResult& result) {
  const std::string groupId = group.groupId();
  group.collectTombstones(result.records);
  GroupRecord record{groupId, downgradeRecord(group, {leaving.begin(), leaving.end()}, rebalances, *image_, now)};
  // The JoinGroup in `update` may have raised the group epoch, so use the one from before. Members that were up to date
  // know that one as their generation. With another, they would get ILLEGAL_GENERATION and lose their partitions
  // without a commit. There is no `update` if the downgrade comes from removing members.
  record.value->generation = update != nullptr ? update->groupEpoch : group.epoch().epoch;
  result.records.emplace_back(std::move(record));

  // The record holds only the selected protocol, but the members' others still count in the next vote. Members of
  // the new protocol have no such settings, and are still listed here only because they are leaving.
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
  KLAMM_CHECK(group.classicMemberCount() == group.members().size());
  extendSession(group, *group.member(update->memberId), now);

  // A classic member gets partitions only in a rebalance. The group can do without one only if the target is current,
  // the topics have not changed since, and all other members have reached it. The joining member gets its target from
  // SyncGroup.
  bool isStale =
      group.target().epoch < group.epoch().epoch || group.metadataHash(*image_) != group.epoch().metadataHash;
  for (const auto& [id, member] : group.members())
    if (id != update->memberId && !member.hasReached(group.target().epoch)) isStale = true;

  // Without a rebalance, the joining member needs the new group's generation for its SyncGroup. With one, it gets its
  // own epoch, as in Kafka, and must join again.
  update->memberEpoch = isStale ? group.member(update->memberId)->current.epoch : update->groupEpoch;
  downgrade(group, {}, isStale, update, now, result);
}

// --- classic members -------------------------------------------------------------------------------------------------

Result<const ConsumerMember*> ConsumerProtocol::admit(const ConsumerGroup& group,
                                                      const protocol::JoinGroupRequest& request) const {
  // The policy "disabled" forbids groups that mix the two protocols.
  if (!config_.allowsUpgrade && !config_.allowsDowngrade) return fail(ErrorCode::InconsistentGroupProtocol);
  const ConsumerMember* instance = group.staticMember(request.groupInstanceId);
  const ConsumerMember* member = instance != nullptr ? instance : group.member(request.memberId);
  // A known member, or the successor of a static one, takes no further place.
  if (member == nullptr) KLAMM_TRY(checkCapacity(group.members().size()));

  // The group may become classic again, and then needs a protocol that all of its members support.
  const bool hasCommonProtocol =
      std::any_of(request.protocols.begin(), request.protocols.end(),
                  [&](const auto& offered) { return group.allClassicMembersSupport(offered.name); });
  if (request.protocolType != kConsumerType || !hasCommonProtocol) return fail(ErrorCode::InconsistentGroupProtocol);
  // The subscription is decoded on the loop, where a huge one would delay all other clients.
  if (request.protocols.front().metadata.size() > kMaxSubscriptionBytes) return fail(ErrorCode::GroupMaxSizeReached);

  // A static member that sends a member id must still hold its instance id, or it has been replaced and is fenced.
  // Without a member id, it is the replacement.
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
  // A new dynamic member first gets its id, and must join again with it (KIP-394). Otherwise each lost response would
  // leave a member behind. A static member's retry is recognized by its instance id, and older clients do not know this
  // step.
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

  // The group becomes classic again if this static member replaces the last member of the new protocol, provided that
  // the policy allows it and that the group fits group.max.size.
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
  // This very JoinGroup has downgraded the group.
  if (const ClassicGroup* converted = findGroup<ClassicGroup>(groups_, update.groupId)) {
    response.generationId = update.memberEpoch;
    response.protocolName = converted->protocolName();
    return response;
  }

  const ConsumerGroup& group = *find(update.groupId);
  const ConsumerMember& member = *group.member(update.memberId);
  group.checkInvariants(member);
  response.generationId = member.current.epoch;
  // The member has rejoined in time. It must now send SyncGroup in time, or it would hold partitions that it never
  // reads.
  timers_.cancel({TimerKey::Kind::Rebalance, update.groupId, member.id});
  timers_.schedule({TimerKey::Kind::Sync, update.groupId, member.id}, now.at + member.metadata.rebalanceTimeout);
  return response;
}

ErrorCode ConsumerProtocol::askToRejoin(const ConsumerGroup& group, const ConsumerMember& member, Moment now) {
  const TimerKey key{TimerKey::Kind::Rebalance, group.groupId(), member.id};
  // Every Heartbeat asks again. Restarting the timer would let a member that never rejoins stay forever.
  if (!timers_.isScheduled(key)) timers_.schedule(key, now.at + member.metadata.rebalanceTimeout);
  return ErrorCode::RebalanceInProgress;
}

protocol::SyncGroupResponse ConsumerProtocol::sync(const ConsumerGroup& group,
                                                   const protocol::SyncGroupRequest& request, Moment now) {
  const auto sender = classicSender(group, request);
  if (!sender) return {.errorCode = sender.error().code()};
  const ConsumerMember& member = **sender;
  const MemberProtocol& selected = member.metadata.classic->protocols.front();
  // The member must mean the protocol that its JoinGroup response named. Versions before 5 send neither field.
  if ((request.protocolType && request.protocolType != kConsumerType) ||
      (request.protocolName && request.protocolName != selected.name))
    return {.errorCode = ErrorCode::InconsistentGroupProtocol};

  // A newer target has appeared since the member joined, so it must join again. The exception is a member that must
  // give up partitions: it keeps its old epoch until it has, and learns which from this response.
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

  // A Heartbeat response cannot carry an assignment, so the member does not advance here.
  const auto update = std::make_shared<MemberUpdate>(
      MemberUpdate{.groupId = group.groupId(), .memberId = request.memberId, .advances = false});
  const auto sharedRespond = std::make_shared<Respond<protocol::HeartbeatResponse>>(std::move(respond));
  update->done = [this, sharedRespond](const MemberUpdate& updated, GroupResult& next, ErrorCode error, Moment later) {
    if (error == ErrorCode::None) error = checkProgress(updated, later);
    next.reply(std::move(*sharedRespond), {.errorCode = error});
  };

  // The new protocol's heartbeats keep the target up to date, unless the migration policy has left a group without any.
  // Classic heartbeats must then do it, or the partitions of a member that has left would get no new owner.
  const bool isAllClassic = group.classicMemberCount() == group.members().size();
  afterReplay(isAllClassic ? &ConsumerProtocol::assign : kRespond, update, now, result);
}

/// A classic member advances only in JoinGroup, so it must rejoin whenever it could advance.
ErrorCode ConsumerProtocol::checkProgress(const MemberUpdate& update, Moment now) {
  const ConsumerGroup& group = *find(update.groupId);
  const ConsumerMember& member = *group.member(update.memberId);
  // A member has reached the target if it has the target's epoch, and no partitions to give up or to wait for.
  if (member.hasReached(group.target().epoch)) return ErrorCode::None;
  // A member that has the target's epoch, and lacks only partitions that others must release, waits until all of those
  // are free. Asking it earlier would make it rejoin at every heartbeat.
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
      // A request may name a member twice. Counting it twice would miscount the remaining members and subscriptions.
      const bool isFirst = seen.insert(*member).second;
      if (isFirst) leaving.push_back(*member);
    }
    response.members.push_back({.memberId = identity.memberId,
                                .groupInstanceId = identity.groupInstanceId,
                                .errorCode = member ? ErrorCode::None : member.error().code()});
  }

  // A request that names only unknown or fenced members must not raise the group epoch.
  if (!leaving.empty())
    removeMembers(group, leaving, forLog(request.members.front().reason.value_or("a LeaveGroup request names it")), now,
                  result);
  return response;
}

}  // namespace klamm::broker::coordinator
