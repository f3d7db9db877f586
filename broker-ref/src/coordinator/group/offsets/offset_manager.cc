#include "coordinator/group/offsets/offset_manager.h"

#include <limits>
#include <unordered_set>

#include "base/check.h"

namespace klamm::broker::coordinator {
namespace {

/// The first OffsetCommit version that distinguishes a missing group from a wrong generation.
constexpr std::int16_t kCommitReportsMissingGroup = 9;
constexpr std::int16_t kTxnCommitReportsMissingGroup = 6;
constexpr std::int16_t kCommitHasMemberEpoch = 9;
constexpr std::int16_t kTxnCommitReportsStaleEpoch = 6;

/// Pause between slices, so that other work can run.
constexpr Millis kPauseBetweenSlices{1};
/// Delay before retrying rejected tombstones. It may be long, because the offsets are already ignored.
constexpr Millis kTombstoneRetryDelay{10'000};

/// Matches Java's String.length(): characters that take four bytes in UTF-8 count twice.
std::size_t utf16Length(std::string_view text) noexcept {
  std::size_t units = 0;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if ((byte & 0xC0) != 0x80) units += byte >= 0xF0 ? 2 : 1;
  }
  return units;
}

/// Returns an offset's expiry time. Saturates, because the retention may be INT64_MAX.
std::int64_t expiryAfter(std::int64_t nowMillis, std::int64_t retentionMillis) noexcept {
  constexpr std::int64_t kNever = std::numeric_limits<std::int64_t>::max();
  return retentionMillis > kNever - nowMillis ? kNever : nowMillis + retentionMillis;
}

/// Returns a lower bound on the batch size without building the records.
std::size_t minimumBytes(const protocol::OffsetCommitRequest& request) {
  constexpr std::size_t kMin = 40;  // per record, excluding strings
  std::size_t bytes = 0;
  for (const auto& topic : request.topics)
    bytes += (kMin + request.groupId.size() + topic.name.size()) * topic.partitions.size();
  return bytes;
}

/// Builds a partition's result. A null `offset` means that none is committed.
protocol::OffsetFetchResponse::OffsetFetchResponsePartitions fetchedPartition(std::int32_t partition,
                                                                              const OffsetAndMetadata* offset) {
  protocol::OffsetFetchResponse::OffsetFetchResponsePartitions reported;
  reported.partitionIndex = partition;
  reported.committedOffset = offset == nullptr ? -1 : offset->offset;
  reported.committedLeaderEpoch = offset == nullptr ? -1 : offset->leaderEpoch;
  reported.metadata = offset == nullptr ? std::string() : offset->metadata;
  return reported;
}

void hideUnstable(const PendingOffsets& pending, protocol::OffsetFetchResponse::OffsetFetchResponseGroup& response) {
  for (auto& topic : response.topics) {
    for (auto& partition : topic.partitions) {
      if (!pending.has(response.groupId, topic.name, partition.partitionIndex)) continue;
      partition = fetchedPartition(partition.partitionIndex, nullptr);
      partition.errorCode = ErrorCode::UnstableOffsetCommit;
    }
  }
}

/// Returns true if the member has owned each of the partitions since the request's epoch (KIP-1251).
bool hasOwnedSince(const CurrentAssignment& current, const protocol::OffsetCommitRequest& request) {
  const auto holds = [&](const OwnedPartitions& owned, const PartitionId& partition) {
    const auto it = owned.find(partition);
    return it != owned.end() && it->second <= request.generationIdOrMemberEpoch;
  };
  for (const auto& topic : request.topics) {
    for (const auto& partition : topic.partitions) {
      const PartitionId id{topic.topicId, partition.partitionIndex};
      if (!holds(current.assigned, id) && !holds(current.revoking, id)) return false;
    }
  }
  return true;
}

ErrorCode validateConsumerCommit(const ConsumerGroup& group, const RequestInfo& info,
                                 const protocol::OffsetCommitRequest& request) {
  const std::int32_t epoch = request.generationIdOrMemberEpoch;
  const bool isTransactional = info.producer.id >= 0;
  if (epoch < 0 && group.members().empty()) return ErrorCode::None;
  // Producers older than KIP-447 do not send a member id.
  if (isTransactional && epoch == -1 && request.memberId.empty() && !request.groupInstanceId) return ErrorCode::None;
  const ConsumerMember* member = group.member(request.memberId);
  if (member == nullptr) return ErrorCode::UnknownMemberId;
  if (!isTransactional && !member->isClassic() && info.version < kCommitHasMemberEpoch)
    return ErrorCode::UnsupportedVersion;
  if (epoch == member->current.epoch || (epoch < member->current.epoch && hasOwnedSince(member->current, request)))
    return ErrorCode::None;
  const bool knowsEpochs = !member->isClassic() && (!isTransactional || info.version >= kTxnCommitReportsStaleEpoch);
  return knowsEpochs ? ErrorCode::StaleMemberEpoch : ErrorCode::IllegalGeneration;
}

ErrorCode validateConsumerFetch(const ConsumerGroup& group,
                                const protocol::OffsetFetchRequest::OffsetFetchRequestGroup& request) {
  if (!request.memberId && request.memberEpoch < 0) return ErrorCode::None;
  const ConsumerMember* member = request.memberId ? group.member(*request.memberId) : nullptr;
  if (member == nullptr) return ErrorCode::UnknownMemberId;
  if (request.memberEpoch == member->current.epoch) return ErrorCode::None;
  return member->isClassic() ? ErrorCode::IllegalGeneration : ErrorCode::StaleMemberEpoch;
}

}  // namespace

// --- commit ----------------------------------------------------------------------------------------------------------

ErrorCode OffsetManager::validateCommit(const RequestInfo& info, const protocol::OffsetCommitRequest& request) {
  const bool isTransactional = info.producer.id >= 0;
  if (const ClassicGroup* group = findClassicGroup(request.groupId))
    return classic_.validateCommit(*group, request, isTransactional);
  if (const ConsumerGroup* group = findConsumerGroup(request.groupId))
    return validateConsumerCommit(*group, info, request);
  if (groups_.contains(request.groupId)) return ErrorCode::GroupIdNotFound;  // a share group
  if (request.generationIdOrMemberEpoch >= 0) {
    const std::int16_t since = isTransactional ? kTxnCommitReportsMissingGroup : kCommitReportsMissingGroup;
    return info.version >= since ? ErrorCode::GroupIdNotFound : ErrorCode::IllegalGeneration;
  }
  return groups_.size() >= config_.maxGroups ? ErrorCode::CoordinatorNotAvailable : ErrorCode::None;
}

GroupResult OffsetManager::commitOffsets(const RequestInfo& info, const protocol::OffsetCommitRequest& request,
                                         Respond<protocol::OffsetCommitResponse> respond, Moment now,
                                         std::size_t maxBytes) {
  GroupResult result{.producer = info.producer};
  const bool isPlain = info.producer.id < 0;
  ErrorCode groupError = validateCommit(info, request);
  ClassicGroup* group = findClassicGroup(request.groupId);
  if (groupError == ErrorCode::None && group != nullptr && isPlain)
    classic_.extendSession(*group, request.memberId, now);

  if (groupError == ErrorCode::None && minimumBytes(request) > maxBytes)
    groupError = coordinatorError(ErrorCode::MessageTooLarge);

  const SharedId groupId = request.groupId;
  protocol::OffsetCommitResponse response;
  response.topics.reserve(request.topics.size());
  for (const auto& topic : request.topics) {
    protocol::OffsetCommitResponse::OffsetCommitResponseTopic reported;
    reported.name = topic.name;
    reported.topicId = topic.topicId;
    for (const auto& partition : topic.partitions) {
      const bool tooLong = utf16Length(partition.committedMetadata.value_or("")) >
                           static_cast<std::size_t>(config_.offsetMetadataMaxSize);
      protocol::OffsetCommitResponse::OffsetCommitResponsePartition outcome;
      outcome.partitionIndex = partition.partitionIndex;
      outcome.errorCode = groupError == ErrorCode::None && tooLong ? ErrorCode::OffsetMetadataTooLarge : groupError;
      reported.partitions.push_back(outcome);
      if (outcome.errorCode != ErrorCode::None) continue;
      OffsetAndMetadata offset{.offset = partition.committedOffset,
                               .leaderEpoch = partition.committedLeaderEpoch,
                               .metadata = partition.committedMetadata.value_or(""),
                               .commitTimestamp = now.wallMillis,
                               .topicId = topic.topicId};
      if (request.retentionTimeMs != -1) {
        // Only v1 of the offset record has an expiry time, and v1 has no leader epoch or topic id.
        offset.expireTimestamp = expiryAfter(now.wallMillis, request.retentionTimeMs);
        offset.leaderEpoch = -1;
        offset.topicId = {};
      }
      // Write a group record even if the group only stores offsets. Otherwise, once its offsets are deleted and
      // compacted away, a restart would lose the group.
      if (result.records.empty() && isPlain && !groups_.contains(request.groupId))
        result.records.emplace_back(newGroupRecord(request.groupId, now));
      result.records.emplace_back(OffsetRecord{
          .group = groupId, .topic = topic.name, .partition = partition.partitionIndex, .value = std::move(offset)});
    }
    response.topics.push_back(std::move(reported));
  }
  KLAMM_CHECK(groupError == ErrorCode::None || result.records.empty());  // a fenced member commits nothing
  result.reply(std::move(respond), std::move(response));
  return result;
}

// --- fetch -----------------------------------------------------------------------------------------------------------

GroupResult OffsetManager::fetchOffsets(const protocol::OffsetFetchRequest::OffsetFetchRequestGroup& request,
                                        Respond<protocol::OffsetFetchResponse::OffsetFetchResponseGroup> respond,
                                        bool requireStable) {
  GroupResult result;
  protocol::OffsetFetchResponse::OffsetFetchResponseGroup response;
  response.groupId = request.groupId;
  if (const ConsumerGroup* group = findConsumerGroup(request.groupId))
    response.errorCode = validateConsumerFetch(*group, request);
  if (response.errorCode != ErrorCode::None) {
    result.reply(std::move(respond), std::move(response));
    return result;
  }
  // Return each offset only once. Otherwise each 4-byte duplicate in the request could add kilobytes of metadata to the
  // response.
  std::unordered_set<const OffsetAndMetadata*> reportedOffsets;
  if (request.topics) {
    for (const auto& topic : *request.topics) {
      protocol::OffsetFetchResponse::OffsetFetchResponseTopics reported;
      reported.name = topic.name;
      reported.topicId = topic.topicId;
      const OffsetStore::Partitions* committed = offsets_.ofTopic(request.groupId, topic.name);
      const TopicStatus status = topics_.statusOf(topic.name);
      for (const std::int32_t partition : topic.partitionIndexes) {
        const OffsetAndMetadata* offset = nullptr;
        if (committed != nullptr)
          if (const auto it = committed->find(partition); it != committed->end()) offset = &it->second;
        if (offset != nullptr) {
          const bool isFirst = reportedOffsets.insert(offset).second;
          if (!isFirst) continue;
          if (!status.has(*offset)) offset = nullptr;
        }
        reported.partitions.push_back(fetchedPartition(partition, offset));
      }
      response.topics.push_back(std::move(reported));
    }
  } else if (const OffsetStore::Topics* all = offsets_.ofGroup(request.groupId)) {
    for (const auto& [topic, partitions] : *all) {
      protocol::OffsetFetchResponse::OffsetFetchResponseTopics reported;
      reported.name = topic;
      const TopicStatus status = topics_.statusOf(topic);
      for (const auto& [partition, offset] : partitions)
        if (status.has(offset)) reported.partitions.push_back(fetchedPartition(partition, &offset));
      if (!reported.partitions.empty()) response.topics.push_back(std::move(reported));
    }
  }
  if (requireStable && pending_.has(request.groupId)) hideUnstable(pending_, response);
  result.reply(std::move(respond), std::move(response));
  return result;
}

// --- delete ----------------------------------------------------------------------------------------------------------

ErrorCode OffsetManager::validateOffsetDelete(const std::string& groupId) {
  if (findConsumerGroup(groupId) != nullptr) return ErrorCode::None;
  const ClassicGroup* group = findClassicGroup(groupId);
  if (group == nullptr) return ErrorCode::GroupIdNotFound;
  // We cannot tell what members of a non-consumer group are reading.
  return group->isIn(GroupState::Empty) || group->usesConsumerProtocol() ? ErrorCode::None : ErrorCode::NonEmptyGroup;
}

GroupResult OffsetManager::deleteOffsets(const protocol::OffsetDeleteRequest& request,
                                         Respond<protocol::OffsetDeleteResponse> respond) {
  GroupResult result;
  protocol::OffsetDeleteResponse response;
  response.errorCode = validateOffsetDelete(request.groupId);
  if (response.errorCode == ErrorCode::None) {
    const Group& group = groups_.at(request.groupId);
    const SharedId groupId = request.groupId;
    for (const auto& topic : request.topics) {
      const bool subscribed = std::visit([&](const auto& any) { return any.isSubscribedTo(topic.name); }, group);
      protocol::OffsetDeleteResponse::OffsetDeleteResponseTopic reported;
      reported.name = topic.name;
      for (const auto& partition : topic.partitions) {
        protocol::OffsetDeleteResponse::OffsetDeleteResponsePartition outcome;
        outcome.partitionIndex = partition.partitionIndex;
        if (subscribed) {
          outcome.errorCode = ErrorCode::GroupSubscribedToTopic;
        } else if (offsets_.find(request.groupId, topic.name, partition.partitionIndex) != nullptr ||
                   pending_.has(request.groupId, topic.name, partition.partitionIndex)) {
          result.records.emplace_back(
              OffsetRecord{.group = groupId, .topic = topic.name, .partition = partition.partitionIndex});
        }
        reported.partitions.push_back(outcome);
      }
      response.topics.push_back(std::move(reported));
    }
  }
  result.reply(std::move(respond), std::move(response));
  return result;
}

void OffsetManager::collectTombstones(const std::string& groupId, std::vector<CoordinatorRecord>& out) const {
  offsets_.collectTombstones(groupId, out);
  pending_.collectTombstones(groupId, out);
}

// --- log -------------------------------------------------------------------------------------------------------------

void OffsetManager::replay(const OffsetRecord& record, std::int64_t producerId) {
  if (record.value) ensureGroup(groups_, record.group.text());
  if (record.value && producerId >= 0) {
    pending_.add(record, producerId);
    return;
  }
  pending_.supersede(record);
  offsets_.apply(record);
}

void OffsetManager::replayMarker(std::int64_t producerId, bool isCommit) {
  for (const OffsetRecord& offset : pending_.end(producerId, isCommit)) {
    ensureGroup(groups_, offset.group.text());
    offsets_.apply(offset);
  }
}

void OffsetManager::onLoaded(Moment now) {
  timers_.schedule({.kind = TimerKey::Kind::OffsetExpiry}, now.at + config_.offsetsRetentionCheckInterval);
  // Topics may have been deleted while the partition had no leader, or just before a shutdown.
  timers_.schedule({.kind = TimerKey::Kind::DeletedTopicOffsets}, now.at);
}

void OffsetManager::unload() {
  offsets_.clear();
  pending_ = {};
  expiryCursor_.clear();
  removalCursor_.clear();
}

// --- retention -------------------------------------------------------------------------------------------------------

GroupResult OffsetManager::restartExpiry(Moment now) {
  GroupResult result;
  expiryCursor_.clear();
  expireOffsets(now, result);
  return result;
}

void OffsetManager::expireOffsets(Moment now, GroupResult& result) {
  result.atomic = false;
  const bool done = visitGroups(groups_, expiryCursor_, [&](const std::string&, const Group& group) {
    return std::visit([&](const auto& any) { return expireOffsetsOf(any, now, result); }, group);
  });
  timers_.schedule({.kind = TimerKey::Kind::OffsetExpiry},
                   now.at + (done ? config_.offsetsRetentionCheckInterval : kPauseBetweenSlices));
  if (!result.records.empty()) log_.info("offsets past their retention: {} tombstones", result.records.size());
}

template <class Type>
OffsetManager::ExpiryCounts OffsetManager::expireUnsubscribed(const Type& group, std::optional<std::int64_t> since,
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
  return {.visited = visited, .expired = expired};
}

std::size_t OffsetManager::expireOffsetsOf(const ConsumerGroup& group, Moment now, GroupResult& result) {
  const auto [visited, expired] = expireUnsubscribed(group, std::nullopt, now, result);
  if (group.members().empty() && expired == visited && !pending_.has(group.groupId()))
    group.collectTombstones(result.records);
  return visited;
}

std::size_t OffsetManager::expireOffsetsOf(const ClassicGroup& group, Moment now, GroupResult& result) {
  const bool isEmpty = group.isIn(GroupState::Empty);
  const bool isLive = group.usesConsumerProtocol() && group.knowsSubscriptions() && group.isIn(GroupState::Stable);
  if (!isEmpty && !isLive) return 0;
  // For an empty group, retention starts when the last member left.
  const std::optional<std::int64_t> since = isEmpty && group.protocolType() ? group.stateTimestamp() : std::nullopt;
  const auto [visited, expired] = expireUnsubscribed(group, since, now, result);
  // Keep the group while a pending member may still join.
  if (isEmpty && expired == visited && group.pendingJoin().empty() && !pending_.has(group.groupId()))
    result.records.emplace_back(GroupRecord{.group = group.groupId()});
  return visited;
}

// --- deleted topics --------------------------------------------------------------------------------------------------

void OffsetManager::onTopics(std::shared_ptr<const image::ClusterImage> topics, const DeletedTopics& deleted,
                             Moment now) {
  topics_.update(std::move(topics), deleted, now.wallMillis);
  if (deleted == nullptr) return;
  removalCursor_.clear();
  timers_.schedule({.kind = TimerKey::Kind::DeletedTopicOffsets}, now.at);
}

void OffsetManager::removeDeletedTopics(Moment now, GroupResult& result) {
  result.atomic = false;
  const bool done = visitGroups(groups_, removalCursor_,
                                [&](const std::string& id, const Group&) { return removeDeletedTopicsOf(id, result); });
  if (!done) timers_.schedule({.kind = TimerKey::Kind::DeletedTopicOffsets}, now.at + kPauseBetweenSlices);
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

std::size_t OffsetManager::removeDeletedTopicsOf(const std::string& groupId, GroupResult& result) {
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
