// Incremental scans of all groups, for expired offsets and offsets of deleted topics.

#include "coordinator/group/group_shard.h"

namespace klamm::broker::coordinator {
namespace {

/// Number of groups and offsets to visit per slice. A slice takes a few milliseconds if they all need tombstones.
constexpr std::size_t kPerTurn = 2'000;
/// Pause between slices, so that other work can run.
constexpr Millis kNextTurn{1};
/// Delay before retrying rejected tombstones. There is no hurry, since the offsets are already ignored.
constexpr Millis kTombstoneRetryDelay{10'000};

}  // namespace

bool GroupShard::visitGroups(std::string& from, const std::function<std::size_t(const std::string&, Group&)>& visit) {
  auto it = groups_.lower_bound(from);
  for (std::size_t visited = 0; it != groups_.end() && visited < kPerTurn; ++it)
    visited += 1 + visit(it->first, it->second);
  const bool done = it == groups_.end();
  from = done ? std::string() : it->first;
  return done;
}

// --- retention -------------------------------------------------------------------------------------------------------

GroupResult GroupShard::restartExpiry(Moment now) {
  GroupResult result;
  expiryCursor_.clear();
  expireOffsets(now, result);
  return result;
}

void GroupShard::expireOffsets(Moment now, GroupResult& result) {
  result.atomic = false;
  const bool done = visitGroups(expiryCursor_, [&](const std::string&, const Group& group) {
    return std::visit([&](const auto& any) { return expireOffsetsOf(any, now, result); }, group);
  });
  timers_.schedule({.kind = TimerKey::Kind::OffsetExpiry},
                   now.at + (done ? config_.offsetsRetentionCheckInterval : kNextTurn));
  if (!result.records.empty()) log_.info("offsets past their retention: {} tombstones", result.records.size());
}

template <class Type>
std::pair<std::size_t, std::size_t> GroupShard::expireUnsubscribed(const Type& group, std::optional<std::int64_t> since,
                                                                   Moment now, GroupResult& result) {
  const auto isExpired = [&](const OffsetAndMetadata& offset) {
    if (offset.expireTimestamp)
      return now.wallMillis + config_.ages.advancedSince(offset.commitTimestamp) >= *offset.expireTimestamp;
    return now.wallMillis - config_.ages.backdate(since.value_or(offset.commitTimestamp)) >=
           config_.offsetsRetention.count();
  };
  std::size_t visited = 0;
  std::size_t expired = 0;
  if (const OffsetStore::Topics* topics = offsets_.ofGroup(group.groupId())) {
    const SharedId groupId = group.groupId();
    for (const auto& [topic, partitions] : *topics) {
      visited += partitions.size();
      if (group.isSubscribedTo(topic)) continue;
      for (const auto& [partition, offset] : partitions) {
        if (!isExpired(offset) || pending_.has(group.groupId(), topic, partition)) continue;
        result.records.emplace_back(OffsetRecord{.group = groupId, .topic = topic, .partition = partition});
        ++expired;
      }
    }
  }
  return {visited, expired};
}

std::size_t GroupShard::expireOffsetsOf(const ConsumerGroup& group, Moment now, GroupResult& result) {
  const auto [visited, expired] = expireUnsubscribed(group, std::nullopt, now, result);
  if (group.members().empty() && expired == visited && !pending_.has(group.groupId()))
    group.collectTombstones(result.records);
  return visited;
}

std::size_t GroupShard::expireOffsetsOf(const ClassicGroup& group, Moment now, GroupResult& result) {
  const bool isEmpty = group.isIn(GroupState::Empty);
  const bool isLive = group.usesConsumerProtocol() && group.knowsSubscriptions() && group.isIn(GroupState::Stable);
  if (!isEmpty && !isLive) return 0;
  // For an empty group, retention starts when the last member left.
  const auto [visited, expired] =
      expireUnsubscribed(group, isEmpty && group.protocolType() ? group.stateTimestamp() : std::nullopt, now, result);
  // Keep the group while a pending member may still join.
  if (isEmpty && expired == visited && group.pendingJoin().empty() && !pending_.has(group.groupId()))
    result.records.emplace_back(GroupRecord{.group = group.groupId()});
  return visited;
}

// --- deleted topics --------------------------------------------------------------------------------------------------

void GroupShard::onTopics(std::shared_ptr<const image::ClusterImage> topics, const DeletedTopics& deleted, Moment now) {
  consumers_.onTopics(topics, deleted == nullptr ? 0 : deleted->size());
  topics_.update(std::move(topics), deleted, now.wallMillis);
  if (deleted == nullptr) return;
  removalCursor_.clear();
  timers_.schedule({.kind = TimerKey::Kind::DeletedTopicOffsets}, now.at);
}

void GroupShard::removeDeletedTopics(Moment now, GroupResult& result) {
  result.atomic = false;
  const bool done = visitGroups(removalCursor_,
                                [&](const std::string& id, const Group&) { return removeDeletedTopicsOf(id, result); });
  if (!done) timers_.schedule({.kind = TimerKey::Kind::DeletedTopicOffsets}, now.at + kNextTurn);
  if (!result.records.empty()) {
    log_.info("offsets of deleted topics: {} tombstones", result.records.size());
    result.ifRejected = [this, before = topics_](GroupResult&, Moment later) {
      topics_ = before;
      removalCursor_.clear();
      timers_.schedule({.kind = TimerKey::Kind::DeletedTopicOffsets}, later.at + kTombstoneRetryDelay);
    };
  }
  if (done) topics_.clearDeletions();
}

std::size_t GroupShard::removeDeletedTopicsOf(const std::string& groupId, GroupResult& result) {
  const OffsetStore::Topics* topics = offsets_.ofGroup(groupId);
  if (topics == nullptr) return 0;
  const SharedId shared = groupId;
  std::size_t visited = 0;
  for (const auto& [topic, partitions] : *topics) {
    const TopicStatus status = topics_.statusOf(topic);
    visited += partitions.size();
    for (const auto& [partition, offset] : partitions)
      if (!status.has(offset) && !pending_.has(groupId, topic, partition))
        result.records.emplace_back(OffsetRecord{.group = shared, .topic = topic, .partition = partition});
  }
  return visited;
}

}  // namespace klamm::broker::coordinator
