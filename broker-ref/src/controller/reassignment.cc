#include "controller/reassignment.h"

#include <utility>

#include "base/format.h"

namespace klamm::broker::controller {

Reassignment::Reassignment(const ControlContext& context, const Request& request)
    : context_(context), request_(request), directories_(context.image, context.offlineDirectories) {
  outcome.response.allowReplicationFactorChange = request.allowReplicationFactorChange;
  outcome.response.errorMessage = std::nullopt;
}

bool Reassignment::step() {
  auto& results = outcome.response.responses;
  const bool hasMore = cursor_.step(
      request_.topics, &Request::ReassignableTopic::partitions,
      [&](const auto& topic) { results.emplace_back().name = topic.name; },
      [&](const auto& topic, const auto& requested) {
        const Status changed = change(topic.name, requested);
        auto& result = results.back().partitions.emplace_back();
        result.partitionIndex = requested.partitionIndex;
        setError(result, changed ? Error() : changed.error());
      });
  if (hasMore) return true;
  if (changes_.empty()) return false;
  auto first = changes_.extract(changes_.begin());
  outcome.records.add(std::move(first.mapped()));
  return !changes_.empty();
}

Status Reassignment::checkTarget(const image::PartitionImage& partition,
                                 const std::vector<std::int32_t>& target) const {
  KLAMM_TRY(checkReplicaList(context_.image, target));
  const std::size_t factor = partition.replicas.size() - partition.removingReplicas.size();
  if (request_.allowReplicationFactorChange || factor == target.size()) return {};
  return fail(ErrorCode::InvalidReplicationFactor,
              formatted("The replication factor is changed from {} to {}", factor, target.size()));
}

Status Reassignment::change(const std::string& topicName, const Request::ReassignablePartition& requested) {
  const image::TopicImage* topic = context_.image.topic(topicName);
  const image::PartitionImage* partition = partitionOf(topic, requested.partitionIndex);
  if (partition == nullptr) return fail(ErrorCode::UnknownTopicOrPartition);
  const ElectionRules rules = ElectionRules::of(context_, *topic);
  PartitionChange change(context_.image, *topic, requested.partitionIndex, rules);
  if (requested.replicas) {
    KLAMM_TRY(checkTarget(*partition, *requested.replicas));
    change.reassign(*requested.replicas, directories_);
  } else {
    if (!isReassigning(*partition)) return fail(ErrorCode::NoReassignmentInProgress);
    change.cancelReassignment();
    if (change.next().replicas.empty() || (change.next().isr.empty() && !rules.allowsUnclean))
      return fail(ErrorCode::InvalidReplicaAssignment,
                  "The reassignment cannot be cancelled: none of the original replicas is in sync.");
  }
  RecordList records;
  KLAMM_TRY(change.finish(records));
  if (!records.empty()) changes_[{topic->id, requested.partitionIndex}] = std::move(records);
  return {};
}

ReassignmentListing::ReassignmentListing(const ControlContext& context, const Request& request)
    : context_(context), request_(request) {
  outcome.response.errorMessage = std::nullopt;
}

bool ReassignmentListing::step() {
  if (request_.topics) {
    return cursor_.step(
        *request_.topics, &Request::ListPartitionReassignmentsTopics::partitionIndexes, [](const auto&) {},
        [this](const auto& topic, std::int32_t index) { add(context_.image.topic(topic.name), index); });
  }
  if (nextTopic_ == context_.image.topics().size()) return false;
  const image::TopicImage& topic = *context_.image.topics()[nextTopic_];
  ++nextTopic_;
  for (std::int32_t index = 0; std::cmp_less(index, topic.partitions.size()); ++index) add(&topic, index);
  return true;
}

void ReassignmentListing::add(const image::TopicImage* topic, std::int32_t index) {
  const image::PartitionImage* partition = partitionOf(topic, index);
  if (partition == nullptr || !isReassigning(*partition)) return;
  const bool isNew = listed_.insert({topic->id, index}).second;
  if (!isNew) return;
  auto& topics = outcome.response.topics;
  if (topics.empty() || topics.back().name != topic->name) topics.push_back({topic->name});
  topics.back().partitions.push_back({.partitionIndex = index,
                                      .replicas = partition->replicas,
                                      .addingReplicas = partition->addingReplicas,
                                      .removingReplicas = partition->removingReplicas});
}

}  // namespace klamm::broker::controller
