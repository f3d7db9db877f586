#include "coordinator/group/state/consumer_group.h"

#include "base/check.h"
#include "base/format.h"

namespace klamm::broker::coordinator {
namespace {

/// Changes a count, and removes its key at zero.
template <class Key>
void addCount(std::map<Key, int>& counts, const Key& key, int change) {
  const auto it = counts.try_emplace(key).first;
  it->second += change;
  if (it->second == 0) counts.erase(it);
}

int countOf(const std::map<std::string, int>& counts, const std::string& key) {
  const auto it = counts.find(key);
  return it == counts.end() ? 0 : it->second;
}

/// The finalizer of SplitMix64.
std::uint64_t mixed(std::uint64_t x) noexcept {
  x = (x ^ (x >> 30)) * 0xBF58476D1CE4E5B9ULL;
  x = (x ^ (x >> 27)) * 0x94D049BB133111EBULL;
  return x ^ (x >> 31);
}

/// A group's hash is the sum of these, so a change of subscription need not visit the other topics. Kafka uses another
/// function, which costs a group one extra epoch when it moves between the two brokers.
std::uint64_t topicHash(const image::ClusterImage& image, std::string_view name) noexcept {
  const image::TopicImage* topic = image.topic(name);
  return topic == nullptr ? 0 : mixed(mixed(mixed(topic->id.high) + topic->id.low) + topic->partitions.size());
}

}  // namespace

Assignment ConsumerMember::owned() const {
  OwnedPartitions all = current.assigned;
  all.insert(current.revoking.begin(), current.revoking.end());
  return partitionsOf(all);
}

// --- records ---------------------------------------------------------------------------------------------------------

void ConsumerGroup::apply(const ConsumerRecord& record) {
  std::visit([this, &record](const auto& part) { this->set(record.name, part); }, record.value);
}

void ConsumerGroup::onLoaded() {
  const auto isAhead = [this](const auto& entry) { return entry.second.current.epoch > target_.epoch; };
  wasLoadedIntact_ =
      std::ranges::none_of(members_, isAhead) && target_.epoch <= epoch_.epoch && ownerships_ == owners_.size();
}

void ConsumerGroup::checkInvariants(const ConsumerMember& member) const {
  if (!wasLoadedIntact_) return;
  KLAMM_CHECK(member.current.epoch <= target_.epoch && target_.epoch <= epoch_.epoch);
  KLAMM_CHECK(ownerships_ == owners_.size());
}

void ConsumerGroup::set(const std::string&, const std::optional<GroupEpoch>& epoch) {
  epoch_ = epoch.value_or(GroupEpoch());
}

void ConsumerGroup::set(const std::string&, const std::optional<TargetEpoch>& target) {
  target_ = target.value_or(TargetEpoch());
}

void ConsumerGroup::set(const std::string& memberId, const std::optional<MemberMetadata>& metadata) {
  ConsumerMember* changed = memberFor(memberId, metadata.has_value());
  if (changed == nullptr) return;
  adjustCounts(*changed, -1);
  if (metadata) {
    changed->metadata = *metadata;
    adjustCounts(*changed, 1);
    return;
  }
  adjustCounts(changed->current, -1);
  members_.erase(memberId);
}

void ConsumerGroup::set(const std::string& memberId, const std::optional<Assignment>& target) {
  if (ConsumerMember* changed = memberFor(memberId, target.has_value()))
    changed->target = target.value_or(Assignment());
}

void ConsumerGroup::set(const std::string& memberId, const std::optional<CurrentAssignment>& current) {
  ConsumerMember* changed = memberFor(memberId, current.has_value());
  if (changed == nullptr) return;
  adjustCounts(changed->current, -1);
  changed->current = current.value_or(CurrentAssignment());
  adjustCounts(changed->current, 1);
}

void ConsumerGroup::set(const std::string& pattern, const std::optional<ResolvedPattern>& resolved) {
  adjustCounts(matchesOf(pattern), -1);
  resolved_.erase(pattern);
  if (!resolved) return;
  resolved_.emplace(pattern, *resolved);
  adjustCounts(resolved->topics, 1);
}

ConsumerMember* ConsumerGroup::memberFor(const std::string& memberId, bool hasValue) {
  if (const auto it = members_.find(memberId); it != members_.end()) return &it->second;
  if (!hasValue) return nullptr;
  ConsumerMember& added = members_[memberId];
  added.id = memberId;
  adjustCounts(added, 1);
  return &added;
}

void ConsumerGroup::adjustCounts(ConsumerMember& member, int change) {
  MemberMetadata& metadata = member.metadata;
  const std::size_t distinct = subscriptions_.size();
  addCount(subscriptions_, metadata.topics, change);
  if (subscriptions_.size() > distinct) subscribedNames_ += metadata.topics.list().size();
  if (subscriptions_.size() < distinct) subscribedNames_ -= metadata.topics.list().size();
  if (change > 0) metadata.topics = subscriptions_.find(metadata.topics)->first;
  adjustCounts(metadata.topics, change);
  if (!metadata.pattern.empty()) addCount(patterns_, metadata.pattern, change);
  if (metadata.assignor) addCount(votes_, *metadata.assignor, change);
  if (metadata.instanceId && change > 0)
    staticMembers_[*metadata.instanceId] = member.id;
  else if (staticMember(metadata.instanceId) == &member)
    staticMembers_.erase(*metadata.instanceId);
  if (!metadata.classic) return;
  classicMembers_ += static_cast<std::size_t>(change);
  for (const std::string_view name : namesOf(metadata.classic->protocols))
    addCount(classicProtocols_, std::string(name), change);
}

void ConsumerGroup::adjustCounts(const CurrentAssignment& current, int change) {
  for (const auto& [partition, epoch] : current.assigned) addCount(owners_, partition, change);
  for (const auto& [partition, epoch] : current.revoking) addCount(owners_, partition, change);
  ownerships_ += static_cast<std::size_t>(change) * (current.assigned.size() + current.revoking.size());
}

void ConsumerGroup::adjustCounts(const TopicNames& topics, int change) {
  const std::size_t before = topics_.size();
  for (const std::string& topic : topics.list()) addCount(topics_, topic, change);
  if (topics_.size() != before) hashedOffset_.reset();
}

void ConsumerGroup::collectTombstones(const std::string& memberId, std::vector<CoordinatorRecord>& out) const {
  out.emplace_back(ConsumerRecord::tombstone<CurrentAssignment>(groupId_, memberId));
  out.emplace_back(ConsumerRecord::tombstone<Assignment>(groupId_, memberId));
  out.emplace_back(ConsumerRecord::tombstone<MemberMetadata>(groupId_, memberId));
}

void ConsumerGroup::collectTombstones(std::vector<CoordinatorRecord>& out) const {
  for (const auto& [id, member] : members_) collectTombstones(id, out);
  out.emplace_back(ConsumerRecord::tombstone<TargetEpoch>(groupId_));
  for (const auto& [pattern, topics] : resolved_)
    out.emplace_back(ConsumerRecord::tombstone<ResolvedPattern>(groupId_, pattern));
  out.emplace_back(ConsumerRecord::tombstone<PartitionMetadata>(groupId_));
  out.emplace_back(ConsumerRecord::tombstone<GroupEpoch>(groupId_));
}

// --- queries ---------------------------------------------------------------------------------------------------------

ConsumerGroupState ConsumerGroup::state() const {
  if (members_.empty()) return ConsumerGroupState::Empty;
  if (epoch_.epoch > target_.epoch) return ConsumerGroupState::Assigning;
  for (const auto& [id, member] : members_)
    if (!member.hasReached(target_.epoch)) return ConsumerGroupState::Reconciling;
  return ConsumerGroupState::Stable;
}

const ConsumerMember* ConsumerGroup::member(const std::string& memberId) const {
  const auto it = members_.find(memberId);
  return it == members_.end() ? nullptr : &it->second;
}

const ConsumerMember* ConsumerGroup::staticMember(const std::optional<std::string>& instanceId) const {
  const auto it = instanceId ? staticMembers_.find(*instanceId) : staticMembers_.end();
  return it == staticMembers_.end() ? nullptr : member(it->second);
}

Result<const ConsumerMember*> ConsumerGroup::identify(const std::string& memberId,
                                                      const std::optional<std::string>& instanceId) const {
  const ConsumerMember* found = instanceId ? staticMember(instanceId) : member(memberId);
  if (found == nullptr) {
    return fail(ErrorCode::UnknownMemberId,
                formatted("Group {} has no {} {}.", groupId(), instanceId ? "instance" : "member",
                          instanceId.value_or(memberId)));
  }
  if (found->id == memberId) return found;
  return fail(ErrorCode::FencedInstanceId,
              formatted("Instance id {} now belongs to member {}.", *instanceId, found->id));
}

bool ConsumerGroup::allClassicMembersSupport(const std::string& protocolName) const {
  return static_cast<std::size_t>(countOf(classicProtocols_, protocolName)) == classicMembers_;
}

const std::string& ConsumerGroup::assignor(const std::vector<std::string>& available,
                                           const std::optional<std::string>& oldVote,
                                           const std::optional<std::string>& newVote) const {
  const auto votesFor = [&](const std::string& name) {
    return countOf(votes_, name) - (oldVote == name ? 1 : 0) + (newVote == name ? 1 : 0);
  };
  return *std::max_element(available.begin(), available.end(),
                           [&](const std::string& a, const std::string& b) { return votesFor(a) < votesFor(b); });
}

int ConsumerGroup::subscribersOfPattern(const std::string& pattern) const { return countOf(patterns_, pattern); }

const ResolvedPattern* ConsumerGroup::resolved(const std::string& pattern) const {
  const auto it = resolved_.find(pattern);
  return it == resolved_.end() ? nullptr : &it->second;
}

TopicNames ConsumerGroup::matchesOf(const std::string& pattern) const {
  const ResolvedPattern* found = resolved(pattern);
  return found == nullptr ? TopicNames() : found->topics;
}

std::int64_t ConsumerGroup::metadataHash(const image::ClusterImage& image, const TopicChanges& changes) const {
  if (hashedOffset_ != image.offset()) {
    hash_ = 0;
    for (const auto& [name, subscriptions] : topics_) hash_ += topicHash(image, name);
    hashedOffset_ = image.offset();
  }
  std::uint64_t hash = hash_;
  for (const auto& [name, change] : changes) {
    const int before = countOf(topics_, std::string(name));
    if (before == 0) hash += topicHash(image, name);
    if (before + change == 0) hash -= topicHash(image, name);
  }
  return static_cast<std::int64_t>(hash);
}

}  // namespace klamm::broker::coordinator
