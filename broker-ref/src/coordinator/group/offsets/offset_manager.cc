// Offsets and administration: commit, fetch, delete, expire, describe, list.

#include <limits>
#include <unordered_set>

#include "coordinator/group/group_shard.h"

namespace klamm::broker::coordinator {
namespace {

/// The first OffsetCommit version that distinguishes a missing group from a wrong generation.
constexpr std::int16_t kCommitReportsMissingGroup = 9;
constexpr std::int16_t kTxnCommitReportsMissingGroup = 6;
/// The first DescribeGroups version that reports a missing group as an error instead of "Dead" (KIP-1043).
constexpr std::int16_t kDescribeReportsMissingGroup = 6;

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
protocol::OffsetFetchResponse::OffsetFetchResponsePartitions fetched(std::int32_t partition,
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
      partition = fetched(partition.partitionIndex, nullptr);
      partition.errorCode = ErrorCode::UnstableOffsetCommit;
    }
  }
}

}  // namespace

// --- commit ----------------------------------------------------------------------------------------------------------

ErrorCode GroupShard::validateCommit(const RequestInfo& info, const protocol::OffsetCommitRequest& request) {
  const bool isTransactional = info.producer.id >= 0;
  if (const ClassicGroup* group = find(request.groupId))
    return classic_.validateCommit(*group, request, isTransactional);
  if (const ConsumerGroup* group = findConsumerGroup(request.groupId))
    return ConsumerProtocol::validateCommit(*group, info, request);
  if (groups_.contains(request.groupId)) return ErrorCode::GroupIdNotFound;  // a share group
  if (request.generationIdOrMemberEpoch >= 0) {
    const std::int16_t since = isTransactional ? kTxnCommitReportsMissingGroup : kCommitReportsMissingGroup;
    return info.version >= since ? ErrorCode::GroupIdNotFound : ErrorCode::IllegalGeneration;
  }
  return groups_.size() >= config_.maxGroups ? ErrorCode::CoordinatorNotAvailable : ErrorCode::None;
}

GroupResult GroupShard::commitOffsets(const RequestInfo& info, const protocol::OffsetCommitRequest& request,
                                      Respond<protocol::OffsetCommitResponse> respond, Moment now,
                                      std::size_t maxBytes) {
  GroupResult result{.producer = info.producer};
  const bool isPlain = info.producer.id < 0;
  ErrorCode rejected = validateCommit(info, request);
  ClassicGroup* group = find(request.groupId);
  if (rejected == ErrorCode::None && group != nullptr && isPlain) classic_.extendSession(*group, request.memberId, now);

  if (rejected == ErrorCode::None && minimumBytes(request) > maxBytes)
    rejected = coordinatorError(ErrorCode::MessageTooLarge);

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
      outcome.errorCode = rejected == ErrorCode::None && tooLong ? ErrorCode::OffsetMetadataTooLarge : rejected;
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
  result.reply(std::move(respond), std::move(response));
  return result;
}

// --- fetch -----------------------------------------------------------------------------------------------------------

GroupResult GroupShard::fetchOffsets(const protocol::OffsetFetchRequest::OffsetFetchRequestGroup& request,
                                     Respond<protocol::OffsetFetchResponse::OffsetFetchResponseGroup> respond,
                                     bool requireStable) {
  GroupResult result;
  protocol::OffsetFetchResponse::OffsetFetchResponseGroup response;
  response.groupId = request.groupId;
  if (const ConsumerGroup* group = findConsumerGroup(request.groupId))
    response.errorCode = ConsumerProtocol::validateFetch(*group, request);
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
        if (offset != nullptr && !reportedOffsets.insert(offset).second) continue;
        reported.partitions.push_back(fetched(partition, offset != nullptr && status.has(*offset) ? offset : nullptr));
      }
      response.topics.push_back(std::move(reported));
    }
  } else if (const OffsetStore::Topics* all = offsets_.ofGroup(request.groupId)) {
    for (const auto& [topic, partitions] : *all) {
      protocol::OffsetFetchResponse::OffsetFetchResponseTopics reported;
      reported.name = topic;
      const TopicStatus status = topics_.statusOf(topic);
      for (const auto& [partition, offset] : partitions)
        if (status.has(offset)) reported.partitions.push_back(fetched(partition, &offset));
      if (!reported.partitions.empty()) response.topics.push_back(std::move(reported));
    }
  }
  if (requireStable && pending_.has(request.groupId)) hideUnstable(pending_, response);
  result.reply(std::move(respond), std::move(response));
  return result;
}

// --- delete ----------------------------------------------------------------------------------------------------------

ErrorCode GroupShard::validateOffsetDelete(const std::string& groupId) {
  if (findConsumerGroup(groupId) != nullptr) return ErrorCode::None;
  const ClassicGroup* group = find(groupId);
  if (group == nullptr) return ErrorCode::GroupIdNotFound;
  // We cannot tell what members of a non-consumer group are reading.
  return group->isIn(GroupState::Empty) || group->usesConsumerProtocol() ? ErrorCode::None : ErrorCode::NonEmptyGroup;
}

GroupResult GroupShard::deleteOffsets(const protocol::OffsetDeleteRequest& request,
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

ErrorCode GroupShard::validateGroupDelete(const std::string& groupId) {
  if (const ConsumerGroup* group = findConsumerGroup(groupId))
    return group->members().empty() ? ErrorCode::None : ErrorCode::NonEmptyGroup;
  const ClassicGroup* group = find(groupId);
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
    pending_.collectTombstones(groupId, result.records);
    if (const ConsumerGroup* group = findConsumerGroup(groupId))
      group->collectTombstones(result.records);
    else
      result.records.emplace_back(GroupRecord{.group = groupId});
  }
  result.reply(std::move(respond), std::move(response));
  return result;
}

// --- describe and list -----------------------------------------------------------------------------------------------

GroupResult GroupShard::describe(const RequestInfo& info, const std::string& groupId,
                                 Respond<protocol::DescribeGroupsResponse::DescribedGroup> respond) {
  GroupResult result;
  protocol::DescribeGroupsResponse::DescribedGroup described;
  described.groupId = groupId;
  const ClassicGroup* group = find(groupId);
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
  const bool done = visitGroups(from, [&](const std::string& id, const Group& group) {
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
      if (filter.passes(state, true)) add("share", kConsumerGroupStates.at(static_cast<std::size_t>(state)), "share");
      return std::size_t{0};
    }
    const ConsumerGroup& consumerGroup = std::get<ConsumerGroup>(group);
    const ConsumerGroupState state = consumerGroup.state();
    if (filter.passes(state, false))
      add("consumer", kConsumerGroupStates.at(static_cast<std::size_t>(state)), "consumer");
    return consumerGroup.members().size();
  });
  if (done) from.clear();
  result.reply(std::move(respond), std::move(response));
  return result;
}

}  // namespace klamm::broker::coordinator
