#include "admin/group_offsets.h"

#include <algorithm>

#include "admin/call_helpers.h"
#include "client/commit_metadata.h"
#include "protocol/08_offset_commit.h"
#include "protocol/09_offset_fetch.h"
#include "protocol/47_offset_delete.h"
#include "protocol/field_versions.h"

namespace klamm::admin {
namespace {

using protocol::OffsetCommitRequest;
using protocol::OffsetDeleteRequest;
using protocol::OffsetFetchRequest;
using protocol::OffsetFetchResponse;

using PartitionsByTopic = std::map<std::string, std::vector<std::int32_t>>;

PartitionsByTopic byTopic(const TopicPartitions& partitions) {
  PartitionsByTopic topics;
  for (const TopicPartition& partition : partitions) {
    auto& indexes = topics[partition.topic];
    if (std::find(indexes.begin(), indexes.end(), partition.partition) == indexes.end())
      indexes.push_back(partition.partition);
  }
  return topics;
}

/// Up to v7 a request names one group. Later versions take a list.
OffsetFetchRequest offsetFetch(const std::string& group, const std::optional<TopicPartitions>& partitions,
                               bool requireStable, std::int16_t version) {
  OffsetFetchRequest request;
  request.requireStable = requireStable && protocol::versions::offset_fetch_request::kRequireStable.contains(version);
  if (!protocol::versions::offset_fetch_request::kGroups.contains(version)) {
    request.groupId = group;
    request.topics.reset();
    if (!partitions) return request;
    auto& topics = request.topics.emplace();
    for (auto& [name, indexes] : byTopic(*partitions)) {
      auto& topic = topics.emplace_back();
      topic.name = name;
      topic.partitionIndexes = indexes;
    }
    return request;
  }
  auto& entry = request.groups.emplace_back();
  entry.groupId = group;
  entry.topics.reset();
  if (!partitions) return request;
  auto& topics = entry.topics.emplace();
  for (auto& [name, indexes] : byTopic(*partitions)) {
    auto& topic = topics.emplace_back();
    topic.name = name;
    topic.partitionIndexes = indexes;
  }
  return request;
}

/// Extracts one group's offsets and returns the first error. Works for both response layouts.
template <class Topics>
Result<OffsetMap> takeOffsets(const Topics& topics) {
  OffsetMap offsets;
  for (const auto& topic : topics) {
    for (const auto& partition : topic.partitions) {
      if (partition.errorCode == ErrorCode::UnknownTopicOrPartition) continue;   // it has no committed offset
      if (partition.errorCode == ErrorCode::TopicAuthorizationFailed) continue;  // as when all offsets are listed
      if (partition.errorCode != ErrorCode::None)
        return fail(
            client::errorAbout(partition.errorCode, TopicPartition{topic.name, partition.partitionIndex}.toString()));
      if (partition.committedOffset < 0) continue;
      auto& committed = offsets[{topic.name, partition.partitionIndex}];
      committed.offset = partition.committedOffset;
      if (partition.committedLeaderEpoch >= 0) committed.leaderEpoch = partition.committedLeaderEpoch;
      committed.metadata = partition.metadata.value_or("");
    }
  }
  client::hideNotes(offsets);
  return offsets;
}

Result<OffsetMap> offsetsIn(const OffsetFetchResponse& response) {
  if (response.groups.empty()) {
    if (response.errorCode != ErrorCode::None) return fail(response.errorCode);
    return takeOffsets(response.topics);
  }
  const auto& group = response.groups.front();
  if (group.errorCode != ErrorCode::None) return fail(group.errorCode);
  return takeOffsets(group.topics);
}

}  // namespace

void listConsumerGroupOffsets(Router& router, std::map<std::string, std::optional<TopicPartitions>> groups,
                              const ListGroupOffsetsOptions& options, OutcomesCallback<std::string, OffsetMap> done) {
  auto collector = std::make_shared<ResultCollector<std::string, OffsetMap>>(std::move(done));
  for (const auto& [group, partitions] : groups) collector->expect(group);
  for (const auto& [group, partitions] : groups) {
    auto spec = specOf<OffsetFetchRequest>(router, "listing consumer group offsets",
                                           Route::coordinatorOf(group).orAddress(options.address), options);
    if (!partitions) spec.minVersion = protocol::versions::offset_fetch_request::kTopicsNullable.first;
    spec.maxVersion = protocol::versions::offset_fetch_request::groups::topics::kName.last;
    spec.build = [group = group, partitions = partitions,
                  stable = options.requireStable](std::int16_t version) -> Result<OffsetFetchRequest> {
      return offsetFetch(group, partitions, stable, version);
    };
    spec.retriableError = [](const auto& response) {
      return errorIfRetriable(protocol::ApiKey::OffsetFetch, errorCodeOf(offsetsIn(response)));
    };
    spec.done = [group = group, collector](Result<OffsetFetchResponse> response) {
      if (Result<OffsetMap> offsets = response.and_then(offsetsIn))
        collector->set(group, *std::move(offsets));
      else
        collector->fail(group, std::move(offsets).error());
    };
    RoutedCall<OffsetFetchRequest>::start(router, std::move(spec));
  }
}

void deleteConsumerGroupOffsets(Router& router, std::string group, TopicPartitions partitions,
                                const AdminOptions& options, OutcomesCallback<TopicPartition, Nothing> done) {
  auto collector = std::make_shared<ResultCollector<TopicPartition, Nothing>>(std::move(done));
  for (const TopicPartition& partition : partitions) collector->expect(partition);
  auto spec =
      specOf<OffsetDeleteRequest>(router, "deleting consumer group offsets", Route::coordinatorOf(group), options);
  spec.build = [group, topics = byTopic(partitions)](std::int16_t) -> Result<OffsetDeleteRequest> {
    OffsetDeleteRequest request;
    request.groupId = group;
    for (const auto& [name, indexes] : topics) {
      auto& topic = request.topics.emplace_back();
      topic.name = name;
      for (const std::int32_t index : indexes) topic.partitions.emplace_back().partitionIndex = index;
    }
    return request;
  };
  spec.retriableError = [](const auto& response) {
    return errorIfRetriable(protocol::ApiKey::OffsetDelete, response.errorCode);
  };
  spec.done = [collector](Result<protocol::OffsetDeleteResponse> response) {
    if (!response) {
      collector->failRest(response.error());
      return;
    }
    if (response->errorCode != ErrorCode::None) {
      collector->failRest(response->errorCode);
      return;
    }
    for (const auto& topic : response->topics) {
      for (const auto& result : topic.partitions)
        collector->complete({topic.name, result.partitionIndex}, result.errorCode);
    }
  };
  RoutedCall<OffsetDeleteRequest>::start(router, std::move(spec));
}

void alterConsumerGroupOffsets(Router& router, std::string group, OffsetMap offsets, const AdminOptions& options,
                               OutcomesCallback<TopicPartition, Nothing> done) {
  auto collector = std::make_shared<ResultCollector<TopicPartition, Nothing>>(std::move(done));
  if (offsets.empty()) return;
  for (const auto& [partition, committed] : offsets) collector->expect(partition);
  const auto isNegative = [](const auto& entry) { return entry.second.offset < 0; };
  if (std::any_of(offsets.begin(), offsets.end(), isNegative)) {  // a broker would read -1 as "no offset"
    collector->failRest(Error(ErrorCode::IllegalArgument, "Invalid negative offset"));
    return;
  }
  OffsetCommitRequest request;
  request.groupId = group;
  request.generationIdOrMemberEpoch = -1;  // commit as a non-member
  std::map<std::string, OffsetCommitRequest::OffsetCommitRequestTopic> topics;
  for (const auto& [partition, committed] : offsets) {
    auto& topic = topics[partition.topic];
    topic.name = partition.topic;
    auto& entry = topic.partitions.emplace_back();
    entry.partitionIndex = partition.partition;
    entry.committedOffset = committed.offset;
    entry.committedLeaderEpoch = committed.leaderEpoch.value_or(-1);
    entry.committedMetadata = committed.metadata;
  }
  for (auto& [name, topic] : topics) request.topics.push_back(std::move(topic));
  auto spec = specOf<OffsetCommitRequest>(router, "altering consumer group offsets",
                                          Route::coordinatorOf(std::move(group)), options);
  spec.maxVersion = protocol::versions::offset_commit_request::topics::kName.last;
  spec.build = [request](std::int16_t) -> Result<OffsetCommitRequest> { return request; };
  spec.retriableError = [](const auto& response) {
    for (const auto& topic : response.topics) {
      for (const auto& result : topic.partitions) {
        if (result.errorCode == ErrorCode::UnknownTopicOrPartition)
          continue;  // a consumer retries this, but here it is final
        if (Error error = errorIfRebalancing(result.errorCode)) return error;
        if (Error error = errorIfRetriable(protocol::ApiKey::OffsetCommit, result.errorCode)) return error;
      }
    }
    return Error();
  };
  spec.done = [collector](Result<protocol::OffsetCommitResponse> response) {
    if (!response) {
      collector->failRest(response.error());
      return;
    }
    for (const auto& topic : response->topics) {
      for (const auto& result : topic.partitions)
        collector->complete({topic.name, result.partitionIndex}, result.errorCode);
    }
  };
  RoutedCall<OffsetCommitRequest>::start(router, std::move(spec));
}

}  // namespace klamm::admin
