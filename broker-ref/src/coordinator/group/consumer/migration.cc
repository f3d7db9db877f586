#include "coordinator/group/consumer/migration.h"

#include "base/format.h"
#include "protocol/records/consumer_protocol_assignment.h"
#include "protocol/stored_record.h"

namespace klamm::broker::coordinator {
namespace {

using protocol::ConsumerProtocolAssignment;
using protocol::ConsumerProtocolSubscription;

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

/// Adds a member's records to the consumer group that is being built. Returns the partitions that it claimed when it
/// last joined.
Result<Assignment> convertMember(const ClassicGroup& from, const ClassicMember& member,
                                 const image::ClusterImage& image, ConsumerGroup& to) {
  // During a rebalance, a new member may not support the last generation's protocol.
  Buffer bytes = member.metadata(from.protocolName().value_or(""));
  if (bytes.empty()) bytes = member.settings().protocols.front().metadata;
  const auto subscription = decodeSubscription(bytes);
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
  applyClassicJoin(metadata, member.settings(), *subscription);
  to.apply(ConsumerRecord::of(to.sharedId(), member.memberId, std::move(metadata)));
  to.apply(ConsumerRecord::of(to.sharedId(), member.memberId, assignment));
  to.apply(ConsumerRecord::of(to.sharedId(), member.memberId, std::move(current)));
  return ownedPartitionsOf(*subscription, image);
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

}  // namespace

Result<ConsumerProtocolSubscription> decodeSubscription(const Buffer& bytes) {
  return decodeEmbedded<ConsumerProtocolSubscription>(bytes);
}

Assignment ownedPartitionsOf(const ConsumerProtocolSubscription& subscription, const image::ClusterImage& image) {
  return withTopicIds(subscription.ownedPartitions, image);
}

Buffer encodeAssignment(const Assignment& assignment, const Buffer& subscription, const image::ClusterImage& image) {
  ConsumerProtocolAssignment message;
  auto& topics = message.assignedPartitions;
  for (const PartitionId& partition : assignment) {
    const image::TopicImage* topic = image.topic(partition.topic);
    if (topic == nullptr) continue;
    if (topics.empty() || topics.back().topic != topic->name) topics.push_back({.topic = topic->name});
    topics.back().partitions.push_back(partition.index);
  }
  const std::int16_t version = std::clamp(protocol::storedPrefix(subscription).value_or(std::int16_t{0}),
                                          std::int16_t{0}, ConsumerProtocolAssignment::kVersions.last);
  return protocol::encodeVersioned(message, version).value_or(Buffer());
}

void applyClassicJoin(MemberMetadata& metadata, MemberSettings settings,
                      const ConsumerProtocolSubscription& subscription) {
  if (!subscription.rackId.value_or("").empty()) metadata.rackId = subscription.rackId;
  metadata.topics = TopicNames(subscription.topics);
  metadata.pattern.clear();
  if (settings.rebalanceTimeout != Millis(-1)) metadata.rebalanceTimeout = settings.rebalanceTimeout;
  metadata.classic = ClassicMemberMetadata{settings.sessionTimeout, std::move(settings.protocols)};
}

MemberSettings classicSettingsOf(const MemberMetadata& metadata) {
  return {.rebalanceTimeout = metadata.rebalanceTimeout,
          .sessionTimeout = metadata.classic->sessionTimeout,
          .protocols = metadata.classic->protocols};
}

std::unexpected<Error> cannotUpgrade(const ClassicGroup& group, std::string_view reason) {
  return fail(ErrorCode::GroupIdNotFound,
              formatted("Cannot upgrade classic group {} to a consumer group: {}.", group.groupId(), reason));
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
  records.emplace_back(ConsumerRecord::of(converted.sharedId(), {}, GroupEpoch{.epoch = epoch, .metadataHash = hash}));
  records.emplace_back(ConsumerRecord::of(converted.sharedId(), {}, TargetEpoch{.epoch = epoch}));
  return records;
}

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

}  // namespace klamm::broker::coordinator
