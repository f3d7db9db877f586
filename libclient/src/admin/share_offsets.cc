#include "admin/share_offsets.h"

#include <set>

#include "admin/call_helpers.h"
#include "protocol/90_describe_share_group_offsets.h"
#include "protocol/91_alter_share_group_offsets.h"
#include "protocol/92_delete_share_group_offsets.h"

namespace klamm::admin {
namespace {

using DescribeShareRequest = protocol::DescribeShareGroupOffsetsRequest;
using AlterShareRequest = protocol::AlterShareGroupOffsetsRequest;
using DeleteShareRequest = protocol::DeleteShareGroupOffsetsRequest;

/// Only the coordinator's own errors are retried, as in Java. After any other, the change may have been made in part.
Error coordinatorError(ErrorCode code) {
  const bool isRetried = code == ErrorCode::CoordinatorLoadInProgress || code == ErrorCode::CoordinatorNotAvailable ||
                         code == ErrorCode::NotCoordinator;
  return isRetried ? Error(code) : errorIfRebalancing(code);
}

DescribeShareRequest listRequest(const std::string& group, const std::optional<TopicPartitions>& partitions) {
  DescribeShareRequest request;
  auto& entry = request.groups.emplace_back();
  entry.groupId = group;
  entry.topics.reset();
  if (!partitions) return request;
  auto& topics = entry.topics.emplace();
  for (const TopicPartition& partition : std::set(partitions->begin(), partitions->end())) {
    entryFor(topics, &DescribeShareRequest::DescribeShareGroupOffsetsRequestTopic::topicName, partition.topic)
        .partitions.push_back(partition.partition);
  }
  return request;
}

ShareGroupOffsets offsetsOf(const DescribeShareRequest::Response::DescribeShareGroupOffsetsResponseGroup& group) {
  ShareGroupOffsets offsets;
  for (const auto& topic : group.topics) {
    for (const auto& result : topic.partitions) {
      const TopicPartition partition{topic.topicName, result.partitionIndex};
      SharePartitionOffsetInfo& info = offsets[partition];
      info = {.error = errorOf(result.errorCode, result.errorMessage, partition)};
      if (info.error || result.startOffset < 0) continue;
      info.startOffset = result.startOffset;
      if (result.leaderEpoch >= 0) info.leaderEpoch = result.leaderEpoch;
      if (result.lag >= 0) info.lag = result.lag;
    }
  }
  return offsets;
}

}  // namespace

void listShareGroupOffsets(Router& router, std::map<std::string, std::optional<TopicPartitions>> groups,
                           const DescribeOptions& options, OutcomesCallback<std::string, ShareGroupOffsets> done) {
  auto collector = std::make_shared<ResultCollector<std::string, ShareGroupOffsets>>(std::move(done));
  for (const auto& [group, partitions] : groups) collector->expect(group);
  for (const auto& [group, partitions] : groups) {
    auto spec = specOf<DescribeShareRequest>(router, "listing share group offsets",
                                             Route::coordinatorOf(group).orAddress(options.address), options);
    spec.build = [request = listRequest(group, partitions)](std::int16_t) -> Result<DescribeShareRequest> {
      return request;
    };
    spec.retriableError = [](const auto& response) {
      return response.groups.empty() ? Error() : coordinatorError(response.groups.front().errorCode);
    };
    spec.done = [group = group, collector](Result<DescribeShareRequest::Response> response) {
      if (!response) {
        collector->fail(group, response.error());
        return;
      }
      if (response->groups.empty()) return;
      const auto& found = response->groups.front();
      if (Error error = errorOf(found.errorCode, found.errorMessage)) {
        collector->fail(group, std::move(error));
        return;
      }
      collector->set(group, offsetsOf(found));
    };
    RoutedCall<DescribeShareRequest>::start(router, std::move(spec));
  }
}

void alterShareGroupOffsets(Router& router, std::string group, std::map<TopicPartition, std::int64_t> offsets,
                            const AdminOptions& options, OutcomesCallback<TopicPartition, Nothing> done) {
  auto collector = std::make_shared<ResultCollector<TopicPartition, Nothing>>(std::move(done));
  if (offsets.empty()) return;
  AlterShareRequest request;
  request.groupId = group;
  for (const auto& [partition, offset] : offsets) {
    collector->expect(partition);
    auto& topic =
        entryFor(request.topics, &AlterShareRequest::AlterShareGroupOffsetsRequestTopic::topicName, partition.topic);
    auto& entry = topic.partitions.emplace_back();
    entry.partitionIndex = partition.partition;
    entry.startOffset = offset;
  }
  auto spec = specOf<AlterShareRequest>(router, "altering share group offsets", Route::coordinatorOf(std::move(group)),
                                        options);
  spec.build = [request](std::int16_t) -> Result<AlterShareRequest> { return request; };
  spec.retriableError = [](const auto& response) { return coordinatorError(response.errorCode); };
  spec.done = [collector](Result<AlterShareRequest::Response> response) {
    if (!response) {
      collector->failRest(response.error());
      return;
    }
    if (const Error error = errorOf(response->errorCode, response->errorMessage)) {
      collector->failRest(error);
      return;
    }
    for (const auto& topic : response->responses) {
      for (const auto& result : topic.partitions) {
        const TopicPartition partition{topic.topicName, result.partitionIndex};
        collector->complete(partition, errorOf(result.errorCode, result.errorMessage, partition));
      }
    }
  };
  RoutedCall<AlterShareRequest>::start(router, std::move(spec));
}

void deleteShareGroupOffsets(Router& router, std::string group, std::vector<std::string> topics,
                             const AdminOptions& options, TextOutcomes done) {
  auto collector = std::make_shared<ResultCollector<std::string, Nothing>>(std::move(done));
  if (topics.empty()) return;
  collector->expectDistinct(topics);
  DeleteShareRequest request;
  request.groupId = group;
  for (const std::string& topic : topics) request.topics.emplace_back().topicName = topic;
  auto spec = specOf<DeleteShareRequest>(router, "deleting share group offsets", Route::coordinatorOf(std::move(group)),
                                         options);
  spec.build = [request](std::int16_t) -> Result<DeleteShareRequest> { return request; };
  spec.retriableError = [](const auto& response) { return coordinatorError(response.errorCode); };
  spec.done = [collector](Result<DeleteShareRequest::Response> response) {
    if (!response) {
      collector->failRest(response.error());
      return;
    }
    if (const Error error = errorOf(response->errorCode, response->errorMessage)) {
      collector->failRest(error);
      return;
    }
    for (const auto& topic : response->responses)
      collector->complete(topic.topicName, errorOf(topic.errorCode, topic.errorMessage));
  };
  RoutedCall<DeleteShareRequest>::start(router, std::move(spec));
}

}  // namespace klamm::admin
