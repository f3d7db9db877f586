// Converts groups between the two protocols, and serves classic members inside a consumer group.

#include <fmt/format.h>

#include "coordinator/group/consumer/consumer_protocol.h"
#include "protocol/records/consumer_protocol_assignment.h"
#include "protocol/records/consumer_protocol_subscription.h"
#include "protocol/stored_record.h"

namespace klamm::broker::coordinator {
namespace {

using protocol::ConsumerProtocolAssignment;
using protocol::ConsumerProtocolSubscription;

constexpr std::string_view kConsumerType = "consumer";
/// Limits the subscriptions that one request decodes. By default, a batch cannot hold even a quarter of this.
constexpr std::size_t kMaxSubscriptionBytes = std::size_t{4} * 1024 * 1024;

template <class Message>
Result<Message> decodeEmbedded(const Buffer& bytes) {
  return protocol::decodeVersioned<Message>(bytes, protocol::NewerVersions::ReadAsNewest);
}

/// Converts a list of {topic, partitions}, and omits unknown topics.
template <class Topic>
Assignment withTopicIds(const std::vector<Topic>& topics, const image::ClusterImage& image) {
  Assignment assignment;
  for (const Topic& topic : topics)
    if (const image::TopicImage* found = image.topic(topic.topic))
      for (const std::int32_t index : topic.partitions) assignment.push_back({found->id, index});
  sortDistinct(assignment);
  return assignment;
}

/// Uses the version of the member's subscription, which it can certainly read.
Buffer encodeAssignment(const Assignment& assignment, const Buffer& subscription, const image::ClusterImage& image) {
  ConsumerProtocolAssignment message;
  auto& topics = message.assignedPartitions;
  for (const PartitionId& partition : assignment) {
    const image::TopicImage* topic = image.topic(partition.topic);
    if (topic == nullptr) continue;
    if (topics.empty() || topics.back().topic != topic->name) topics.emplace_back().topic = topic->name;
    topics.back().partitions.push_back(partition.index);
  }
  const std::int16_t version = std::clamp(protocol::storedPrefix(subscription).value_or(std::int16_t{0}),
                                          std::int16_t{0}, ConsumerProtocolAssignment::kVersions.last);
  return protocol::encodeVersioned(message, version).value_or(Buffer());
}

/// Sets the fields that come from JoinGroup.
void setSettings(MemberMetadata& metadata, MemberSettings settings, const ConsumerProtocolSubscription& subscription) {
  if (!subscription.rackId.value_or("").empty()) metadata.rackId = subscription.rackId;
  metadata.topics = TopicNames(subscription.topics);
  metadata.pattern.clear();
  if (settings.rebalanceTimeout != Millis(-1)) metadata.rebalanceTimeout = settings.rebalanceTimeout;
  metadata.classic = ClassicMemberMetadata{settings.sessionTimeout, std::move(settings.protocols)};
}

MemberSettings classicSettingsOf(const MemberMetadata& metadata) {
  return {metadata.rebalanceTimeout, metadata.classic->sessionTimeout, metadata.classic->protocols};
}

tl::unexpected<Error> cannotUpgrade(const ClassicGroup& group, std::string_view reason) {
  return fail(ErrorCode::GroupIdNotFound,
              fmt::format("Cannot upgrade classic group {} to a consumer group: {}.", group.groupId(), reason));
}

/// Adds a member's records to the consumer group that is being built. Returns the partitions that it claimed when it
/// last joined.
Result<Assignment> convertMember(const ClassicGroup& from, const ClassicMember& member,
                                 const image::ClusterImage& image, ConsumerGroup& to) {
  // During a rebalance, a new member may not support the last generation's protocol.
  Buffer bytes = member.metadata(from.protocolName().value_or(""));
  if (bytes.empty()) bytes = member.settings().protocols.front().metadata;
  const auto subscription = decodeEmbedded<ConsumerProtocolSubscription>(bytes);
  const auto given = member.assignment.empty() ? ConsumerProtocolAssignment()
                                               : decodeEmbedded<ConsumerProtocolAssignment>(member.assignment);
  if (!subscription || !given) return cannotUpgrade(from, "a member's subscription or assignment is malformed");
  if (given->userData && !given->userData->empty())
    return cannotUpgrade(from, "its assignor sends user data, which would be lost. Switch to the range assignor first");

  const Assignment assignment = withTopicIds(given->assignedPartitions, image);
  CurrentAssignment current{.epoch = from.generation(), .previousEpoch = from.generation()};
  for (const PartitionId& partition : assignment) {
    if (to.isOwned(partition)) return cannotUpgrade(from, "its assignor gave a partition to two members");
    current.assigned.emplace(partition, from.generation());
  }
  MemberMetadata metadata{
      .instanceId = member.groupInstanceId, .clientId = member.clientId, .clientHost = member.clientHost};
  setSettings(metadata, member.settings(), *subscription);
  to.apply(ConsumerRecord::of(to.sharedId(), member.memberId, std::move(metadata)));
  to.apply(ConsumerRecord::of(to.sharedId(), member.memberId, assignment));
  to.apply(ConsumerRecord::of(to.sharedId(), member.memberId, std::move(current)));
  return withTopicIds(subscription->ownedPartitions, image);
}

/// A cooperative member may still be reading a partition that it claimed and that the leader then gave to nobody.
void keepClaim(const std::string& memberId, const Assignment& claimed, ConsumerGroup& group) {
  CurrentAssignment current = group.member(memberId)->current;
  for (const PartitionId& partition : claimed)
    if (!group.isOwned(partition)) current.revoking.emplace(partition, current.epoch);
  if (current.revoking.empty()) return;
  current.state = MemberState::UnrevokedPartitions;
  group.apply(ConsumerRecord::of(group.sharedId(), memberId, std::move(current)));
}

/// Returns false if a partition has no owner, e.g. because the classic leader has not noticed it yet.
bool ownsAllPartitions(const ConsumerGroup& group, const image::ClusterImage& image) {
  for (const auto& [name, subscriptions] : group.topics()) {
    const image::TopicImage* topic = image.topic(name);
    for (std::int32_t index = 0; topic != nullptr && index < std::ssize(topic->partitions); ++index)
      if (!group.isOwned({topic->id, index})) return false;
  }
  return true;
}

Result<std::vector<CoordinatorRecord>> upgradeRecords(const ClassicGroup& group, const image::ClusterImage& image) {
  const std::string& groupId = group.groupId();
  ConsumerGroup converted(groupId);
  std::map<std::string, Assignment> claims;
  for (const auto& [id, member] : group.members()) {
    KLAMM_TRY_ASSIGN(claims[id], convertMember(group, member, image, converted));
  }
  const bool isComplete = group.isIn(GroupState::Stable) && ownsAllPartitions(converted, image);
  for (const auto& [id, claimed] : claims) keepClaim(id, claimed, converted);
  std::vector<CoordinatorRecord> records = {GroupRecord{.group = groupId}};
  for (const auto& [id, member] : converted.members()) {
    records.emplace_back(ConsumerRecord::of(converted.sharedId(), id, member.metadata));
    records.emplace_back(ConsumerRecord::of(converted.sharedId(), id, member.target));
    records.emplace_back(ConsumerRecord::of(converted.sharedId(), id, member.current));
  }
  const std::int32_t epoch = group.members().empty() ? 1 : std::max(group.generation(), 1);
  // Without a hash, the next step replaces an incomplete assignment.
  const std::int64_t hash = isComplete ? converted.metadataHash(image) : 0;
  records.emplace_back(ConsumerRecord::of(converted.sharedId(), {}, GroupEpoch{epoch, hash}));
  records.emplace_back(ConsumerRecord::of(converted.sharedId(), {}, TargetEpoch{epoch, 0}));
  return records;
}

/// Returns the classic group's record. A group that `rebalances` has no leader, which tells whoever loads it to
/// rebalance too. Its members keep what they own until then. Otherwise each gets its target.
protocol::GroupMetadataValue downgradeRecord(const ConsumerGroup& group, const std::set<const ConsumerMember*>& leaving,
                                             bool rebalances, const image::ClusterImage& image, Moment now) {
  ClassicGroup classic(group.groupId());
  for (const auto& [id, member] : group.members()) {
    if (leaving.contains(&member)) continue;
    ClassicMember converted(classicSettingsOf(member.metadata), nullptr);
    converted.memberId = id;
    converted.groupInstanceId = member.metadata.instanceId;
    converted.clientId = member.metadata.clientId;
    converted.clientHost = member.metadata.clientHost;
    converted.protocolType = kConsumerType;
    classic.add(std::move(converted));
  }
  classic.transitionTo(GroupState::PreparingRebalance, now);
  classic.beginGeneration(now);  // selects the protocol
  protocol::GroupMetadataValue value = classic.toRecord();
  if (rebalances) value.leader.reset();
  for (auto& stored : value.members) {
    const ConsumerMember& member = *group.member(stored.memberId);
    stored.assignment = encodeAssignment(rebalances ? member.owned() : member.target, stored.subscription, image);
  }
  return value;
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
  auto records = checkUpgrade(group, *call).and_then([&] { return upgradeRecords(group, *image_); });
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
    serve(converted, call, later, next);
  });
}

// --- downgrade -------------------------------------------------------------------------------------------------------

bool ConsumerProtocol::canDowngrade(const ConsumerGroup& group, const Members& leaving) const {
  const std::size_t remaining = group.members().size() - leaving.size();
  std::size_t classic = group.classicMemberCount();
  for (const ConsumerMember* member : leaving) classic -= member->isClassic() ? 1 : 0;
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
    isStale = isStale || (id != update->memberId && !member.hasReached(group.target().epoch));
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
  const bool hasCommonProtocol = std::any_of(request.protocols.begin(), request.protocols.end(),
                                             [&](const auto& one) { return group.allClassicMembersSupport(one.name); });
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
  const auto subscription = decodeEmbedded<ConsumerProtocolSubscription>(request.protocols.front().metadata);
  if (!subscription) {
    result.reply(std::move(respond), {.errorCode = ErrorCode::InconsistentGroupProtocol});
    return;
  }

  MemberMetadata metadata = before != nullptr ? before->metadata : MemberMetadata();
  if (request.groupInstanceId) metadata.instanceId = request.groupInstanceId;
  metadata.clientId = info.clientId;
  metadata.clientHost = info.clientHost;
  if (const Status room = checkSubscription(group, before, subscription->topics); !room) {
    result.reply(std::move(respond), {.errorCode = room.error().code()});
    return;
  }
  setSettings(metadata, memberSettingsOf(request), *subscription);
  const bool downgrades = request.groupInstanceId && before != nullptr && !before->isClassic() &&
                          config_.allowsDowngrade && group.classicMemberCount() + 1 == group.members().size() &&
                          group.members().size() <= static_cast<std::size_t>(config_.maxSize);

  const auto update = std::make_shared<MemberUpdate>(
      MemberUpdate{.groupId = group.groupId(), .memberId = memberId, .groupEpoch = group.epoch().epoch});
  update->report = {withTopicIds(subscription->ownedPartitions, *image_),
                    store(group, before, memberId, metadata, result)};
  const auto shared = std::make_shared<Respond<protocol::JoinGroupResponse>>(std::move(respond));
  update->done = [this, shared, name = request.protocols.front().name](const MemberUpdate& updated, GroupResult& next,
                                                                       ErrorCode error, Moment later) {
    if (error != ErrorCode::None) {
      next.reply(std::move(*shared), {.errorCode = error});
      return;
    }
    next.reply(std::move(*shared), finishJoin(updated, name, later));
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
  const auto shared = std::make_shared<Respond<protocol::HeartbeatResponse>>(std::move(respond));
  update->done = [this, shared](const MemberUpdate& updated, GroupResult& next, ErrorCode error, Moment later) {
    next.reply(std::move(*shared), {.errorCode = error != ErrorCode::None ? error : checkProgress(updated, later)});
  };
  // The new protocol's heartbeats keep the target up to date, unless the migration policy has left a group without any.
  const bool isAllClassic = group.classicMemberCount() == group.members().size();
  afterReplay(isAllClassic ? &ConsumerProtocol::assign : nullptr, update, now, result);
}

/// A classic member advances only in JoinGroup, so it must rejoin whenever it could advance.
ErrorCode ConsumerProtocol::checkProgress(const MemberUpdate& update, Moment now) {
  const ConsumerGroup& group = *find(update.groupId);
  const ConsumerMember& member = *group.member(update.memberId);
  if (member.hasReached(group.target().epoch)) return ErrorCode::None;
  const bool waitsForOthers =
      member.current.epoch == group.target().epoch && member.current.state == MemberState::UnreleasedPartitions &&
      std::any_of(member.target.begin(), member.target.end(),
                  [&](const PartitionId& one) { return !member.current.assigned.contains(one) && group.isOwned(one); });
  return waitsForOthers ? ErrorCode::None : askToRejoin(group, member, now);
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
    if (member && seen.insert(*member).second) leaving.push_back(*member);
    response.members.push_back({.memberId = identity.memberId,
                                .groupInstanceId = identity.groupInstanceId,
                                .errorCode = member ? ErrorCode::None : member.error().code()});
  }
  if (!leaving.empty())
    remove(group, leaving, forLog(request.members.front().reason.value_or("a LeaveGroup request names it")), now,
           result);
  return response;
}

}  // namespace klamm::broker::coordinator
