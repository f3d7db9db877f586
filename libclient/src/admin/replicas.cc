#include "admin/replicas.h"

#include <set>

#include "admin/call_helpers.h"
#include "protocol/43_elect_leaders.h"
#include "protocol/45_alter_partition_reassignments.h"
#include "protocol/46_list_partition_reassignments.h"
#include "protocol/field_versions.h"

namespace klamm::admin {
namespace {

using ElectRequest = protocol::ElectLeadersRequest;
using ReassignRequest = protocol::AlterPartitionReassignmentsRequest;
using ListRequest = protocol::ListPartitionReassignmentsRequest;

/// Kafka's client refuses these partitions without asking a broker.
Status checkPartition(const TopicPartition& partition) {
  if (partition.topic.empty()) return fail(ErrorCode::InvalidTopicException, "the topic name is empty");
  if (partition.partition < 0)
    return fail(ErrorCode::InvalidTopicException,
                "partition index " + std::to_string(partition.partition) + " is negative");
  return {};
}

std::set<TopicPartition> distinct(const TopicPartitions& partitions) { return {partitions.begin(), partitions.end()}; }

/// Makes `spec` send `request`, and repeat it if it reaches a node that is no longer the controller.
template <class Request>
void setRequest(CallSpec<Request>& spec, Request request) {
  spec.build = [request = std::move(request)](std::int16_t) -> Result<Request> { return request; };
  spec.retriableError = [](const auto& response) { return errorIfRetriable(Request::kApiKey, response.errorCode); };
}

void takeResults(ResultCollector<TopicPartition, Nothing>& collector, const TopicPartitions& requested,
                 const Result<ReassignRequest::Response>& response) {
  if (const Error error = response ? errorOf(response->errorCode, response->errorMessage) : response.error()) {
    for (const TopicPartition& partition : requested) collector.fail(partition, error);
    return;
  }
  for (const auto& topic : response->responses) {
    for (const auto& result : topic.partitions)
      collector.complete({topic.name, result.partitionIndex}, errorOf(result.errorCode, result.errorMessage));
  }
}

}  // namespace

void electLeaders(Router& router, ElectionType type, std::optional<TopicPartitions> partitions,
                  const AdminOptions& options, OutcomeCallback<std::map<TopicPartition, Error>> done) {
  ElectRequest request;
  request.electionType = static_cast<std::int8_t>(type);
  request.topicPartitions.reset();
  if (partitions) {
    auto& topics = request.topicPartitions.emplace();
    for (const auto& [topic, index] : distinct(*partitions))
      entryFor(topics, &ElectRequest::TopicPartitions::topic, topic).partitions.push_back(index);
  }
  auto spec = specOf<ElectRequest>(router, "electing leaders", Route::controller(), options);
  if (type != ElectionType::Preferred) spec.minVersion = protocol::versions::elect_leaders_request::kElectionType.first;
  setRequest(spec, std::move(request));
  spec.done = [done = std::move(done)](Result<ElectRequest::Response> response) {
    if (!response) {
      done({response.error(), {}});
      return;
    }
    if (response->errorCode != ErrorCode::None) {
      done({Error(response->errorCode), {}});
      return;
    }
    std::map<TopicPartition, Error> results;
    for (const auto& topic : response->replicaElectionResults) {
      for (const auto& result : topic.partitionResult)
        results[{topic.topic, result.partitionId}] = errorOf(result.errorCode, result.errorMessage);
    }
    done({Error(), std::move(results)});
  };
  RoutedCall<ElectRequest>::start(router, std::move(spec));
}

void alterPartitionReassignments(Router& router,
                                 std::map<TopicPartition, std::optional<NewPartitionReassignment>> reassignments,
                                 const ReassignmentOptions& options, OutcomesCallback<TopicPartition, Nothing> done) {
  auto collector = std::make_shared<ResultCollector<TopicPartition, Nothing>>(std::move(done));
  ReassignRequest request;
  request.allowReplicationFactorChange = options.allowReplicationFactorChange;
  TopicPartitions requested;
  for (auto& [partition, target] : reassignments) {
    if (const Status valid = checkPartition(partition); !valid) {
      collector->fail(partition, valid.error());
      continue;
    }
    collector->expect(partition);
    requested.push_back(partition);
    auto& entry =
        entryFor(request.topics, &ReassignRequest::ReassignableTopic::name, partition.topic).partitions.emplace_back();
    entry.partitionIndex = partition.partition;
    if (target) entry.replicas = std::move(target->targetReplicas);
  }
  if (requested.empty()) return;
  auto spec = specOf<ReassignRequest>(router, "altering partition reassignments",
                                      Route::controller().orActiveController(), options);
  if (!options.allowReplicationFactorChange)
    spec.minVersion = protocol::versions::alter_partition_reassignments_request::kAllowReplicationFactorChange.first;
  setRequest(spec, std::move(request));
  spec.done = [collector = std::move(collector), requested = std::move(requested)](
                  Result<ReassignRequest::Response> response) { takeResults(*collector, requested, response); };
  RoutedCall<ReassignRequest>::start(router, std::move(spec));
}

void listPartitionReassignments(Router& router, std::optional<TopicPartitions> partitions, const AdminOptions& options,
                                OutcomeCallback<std::map<TopicPartition, PartitionReassignment>> done) {
  ListRequest request;
  if (partitions) {
    auto& topics = request.topics.emplace();
    for (const TopicPartition& partition : distinct(*partitions)) {
      if (const Status valid = checkPartition(partition); !valid) {
        done({valid.error(), {}});
        return;
      }
      entryFor(topics, &ListRequest::ListPartitionReassignmentsTopics::name, partition.topic)
          .partitionIndexes.push_back(partition.partition);
    }
  }
  auto spec =
      specOf<ListRequest>(router, "listing partition reassignments", Route::controller().orActiveController(), options);
  setRequest(spec, std::move(request));
  spec.done = [done = std::move(done)](Result<ListRequest::Response> response) {
    if (!response) {
      done({response.error(), {}});
      return;
    }
    if (Error error = errorOf(response->errorCode, response->errorMessage)) {
      done({std::move(error), {}});
      return;
    }
    std::map<TopicPartition, PartitionReassignment> found;
    for (const auto& topic : response->topics) {
      for (const auto& partition : topic.partitions)
        found[{topic.name, partition.partitionIndex}] = {partition.replicas, partition.addingReplicas,
                                                         partition.removingReplicas};
    }
    done({Error(), std::move(found)});
  };
  RoutedCall<ListRequest>::start(router, std::move(spec));
}

}  // namespace klamm::admin
