#include "controller/topics_control.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/format.h"
#include "controller/configs_control.h"
#include "controller/effective_config.h"
#include "controller/placement.h"
#include "protocol/records/config_record.h"
#include "protocol/records/partition_record.h"
#include "protocol/records/remove_topic_record.h"
#include "protocol/records/topic_record.h"

namespace klamm::broker::controller {
namespace {

using CreateRequest = protocol::CreateTopicsRequest;
using CreateResult = protocol::CreateTopicsResponse::CreatableTopicResult;
using Replicas = std::vector<std::vector<std::int32_t>>;

constexpr std::int16_t kPartitionRecordVersion = 2;
constexpr std::string_view kMetadataTopic = "__cluster_metadata";

[[nodiscard]] Status chargeMutations(const ControlContext& context, std::size_t partitions) {
  if (!context.mutationQuota || context.mutationQuota(partitions)) return {};
  return fail(ErrorCode::ThrottlingQuotaExceeded);
}

[[nodiscard]] Status checkNewName(const ControlContext& context, const std::string& name) {
  if (name == kMetadataTopic) {
    return fail(ErrorCode::InvalidRequest, formatted("Creation of internal topic {} is prohibited.", kMetadataTopic));
  }
  KLAMM_TRY(checkTopicName(name));
  if (context.image.topic(name) != nullptr) {
    return fail(ErrorCode::TopicAlreadyExists, formatted("Topic '{}' already exists.", name));
  }
  if (const image::TopicImage* other = context.image.collidingTopic(name)) {
    return fail(ErrorCode::InvalidTopicException,
                formatted("Topic '{}' collides with existing topic: {}", name, other->name));
  }
  return {};
}

/// Returns the client's manual replica assignment.
[[nodiscard]] Result<Replicas> assignedReplicas(const ControlContext& context,
                                                const CreateRequest::CreatableTopic& topic) {
  if (topic.replicationFactor != -1) {
    return fail(ErrorCode::InvalidRequest,
                "A manual partition assignment was specified, but replication factor was not set to -1.");
  }
  if (topic.numPartitions != -1) {
    return fail(ErrorCode::InvalidRequest,
                "A manual partition assignment was specified, but numPartitions was not set to -1.");
  }
  std::map<std::int32_t, std::vector<std::int32_t>> byPartition;
  for (const auto& assignment : topic.assignments) {
    if (!byPartition.emplace(assignment.partitionIndex, assignment.brokerIds).second) {
      return fail(ErrorCode::InvalidReplicaAssignment,
                  formatted("Found multiple manual partition assignments for partition {}", assignment.partitionIndex));
    }
    KLAMM_TRY(checkReplicas(context.image, assignment.brokerIds));
  }
  Replicas replicas;
  for (auto& [partition, brokers] : byPartition) {
    if (partition != static_cast<std::int32_t>(replicas.size())) {
      return fail(ErrorCode::InvalidReplicaAssignment, "partitions should be a consecutive 0-based integer sequence");
    }
    if (!replicas.empty() && replicas.front().size() != brokers.size()) {
      return fail(ErrorCode::InvalidReplicaAssignment,
                  formatted("The manual partition assignment includes a partition with {} replica(s), but this is "
                            "not consistent with previous "
                            "partitions, which have {} replica(s).",
                            brokers.size(), replicas.front().size()));
    }
    replicas.push_back(std::move(brokers));
  }
  return replicas;
}

[[nodiscard]] Result<Replicas> replicasFor(const ControlContext& context, const CreateRequest::CreatableTopic& topic) {
  if (!topic.assignments.empty()) return assignedReplicas(context, topic);
  if (topic.replicationFactor < -1 || topic.replicationFactor == 0) {
    return fail(ErrorCode::InvalidReplicationFactor,
                "Replication factor must be larger than 0, or -1 to use the default value.");
  }
  if (topic.numPartitions < -1 || topic.numPartitions == 0) {
    return fail(ErrorCode::InvalidPartitions, "Number of partitions was set to an invalid non-positive value.");
  }
  const auto count = topic.numPartitions == -1 ? static_cast<std::int32_t>(context.config.number("num.partitions"))
                                               : topic.numPartitions;
  const auto byDefault = std::min<std::int64_t>(context.config.number("default.replication.factor"), INT16_MAX);
  const auto factor = topic.replicationFactor == -1 ? static_cast<std::int16_t>(byDefault) : topic.replicationFactor;
  return placeReplicas(context.image, count, factor, context.random.next());
}

void describeNewTopic(const ControlContext& context, const image::ConfigMap& overrides, CreateResult& result) {
  const ConfigView view(context.config, context.image, context.brokerId);
  std::vector<protocol::CreateTopicsResponse::CreatableTopicConfigs> configs;
  for (const EffectiveConfig& effective : view.topicConfigs(overrides)) {
    protocol::CreateTopicsResponse::CreatableTopicConfigs entry;
    entry.name = effective.row->name;
    entry.value = effective.value;
    entry.configSource = static_cast<std::int8_t>(effective.source);
    configs.push_back(std::move(entry));
  }
  result.configs = std::move(configs);
}

/// Adds all records for one topic, or none, and fills in the result.
[[nodiscard]] Status createTopic(const ControlContext& context, const CreateRequest::CreatableTopic& topic,
                                 DirectoryChooser& directories, RecordList& records, CreateResult& result) {
  if (topic.configs.size() > kMaxConfigs) return fail(ErrorCode::InvalidConfig, "Too many configs for one topic.");
  image::ConfigMap overrides;
  for (const auto& config : topic.configs) {
    if (!config.value)
      return fail(ErrorCode::InvalidConfig, formatted("Null value not supported for topic configs: {}", config.name));
    overrides.insert_or_assign(config.name, *config.value);
  }
  for (const auto& [name, value] : overrides) KLAMM_TRY(checkTopicConfig(name, value));
  KLAMM_TRY(checkTopicConfigsTogether(context, overrides));
  KLAMM_TRY_ASSIGN(const Replicas replicas, replicasFor(context, topic));
  // Brokers create the internal topics for all clients.
  if (!image::isInternalTopic(topic.name)) KLAMM_TRY(chargeMutations(context, replicas.size()));

  const Uuid id = Uuid::random(context.random);
  protocol::TopicRecord created;
  created.name = topic.name;
  created.topicId = id;
  KLAMM_TRY(records.add(created, /*version=*/0));
  for (const auto& [name, value] : overrides) {
    protocol::ConfigRecord config;
    config.resourceType = static_cast<std::int8_t>(image::ConfigResourceType::Topic);
    config.resourceName = topic.name;
    config.name = name;
    config.value = value;
    KLAMM_TRY(records.add(config, /*version=*/0));
  }
  for (std::size_t p = 0; p < replicas.size(); ++p) {
    KLAMM_TRY(records.add(newPartition(context.image, id, static_cast<std::int32_t>(p), replicas[p], directories),
                          kPartitionRecordVersion));
  }
  result.topicId = id;
  result.numPartitions = static_cast<std::int32_t>(replicas.size());
  result.replicationFactor = static_cast<std::int16_t>(replicas.front().size());
  describeNewTopic(context, overrides, result);
  return {};
}

[[nodiscard]] std::int64_t requestedPartitions(const ControlContext& context,
                                               const CreateRequest::CreatableTopic& topic) {
  if (!topic.assignments.empty()) return static_cast<std::int64_t>(topic.assignments.size());
  return topic.numPartitions == -1 ? context.config.number("num.partitions") : std::max(topic.numPartitions, 0);
}

}  // namespace

bool TopicCreation::step() {
  const auto& topics = request_.topics;
  if (nextToCount_ < topics.size()) {
    const auto& topic = topics[nextToCount_];
    names_.add(topic.name);
    partitions_ += requestedPartitions(context_, topic);
    ++nextToCount_;
    return true;
  }
  if (nextToApply_ < topics.size()) {
    create(topics[nextToApply_]);
    ++nextToApply_;
  }
  return nextToApply_ < topics.size();
}

void TopicCreation::create(const Request::CreatableTopic& topic) {
  const int occurrences = names_.take(topic.name);
  if (occurrences == NameCounts::kHandled) return;
  CreateResult result;
  result.name = topic.name;
  RecordList records;
  Status status;
  if (occurrences > 1)
    status = fail(ErrorCode::InvalidRequest, "Duplicate topic name.");
  else if (partitions_ > kMaxPartitionsPerRequest)
    status = fail(ErrorCode::PolicyViolation, "Excessively large number of partitions per request.");
  else
    status = checkNewName(context_, topic.name);
  if (status) status = createTopic(context_, topic, directories_, records, result);
  setError(result, status ? Error() : status.error());
  outcome.response.topics.push_back(std::move(result));
  if (!status || request_.validateOnly) return;
  outcome.records.add(std::move(records));
  if (image::isInternalTopic(topic.name)) return;  // the broker chose these settings itself
  image::ConfigMap overrides;
  for (const auto& config : topic.configs) overrides.insert_or_assign(config.name, config.value.value_or(""));
  warnAboutIgnoredConfigs(context_.log, {image::ConfigResourceType::Topic, topic.name}, {}, overrides);
}

namespace {

using DeleteRequest = protocol::DeleteTopicsRequest;
using DeleteResult = protocol::DeleteTopicsResponse::DeletableTopicResult;

[[nodiscard]] Status deleteTopic(const ControlContext& context, const DeleteRequest::DeleteTopicState& requested,
                                 std::set<Uuid>& deletedIds, RecordList& records, DeleteResult& result) {
  const bool byId = !requested.topicId.isZero();
  if (requested.name && byId)
    return fail(ErrorCode::InvalidRequest, "You may not specify both topic name and topic id.");
  if (!requested.name && !byId) return fail(ErrorCode::InvalidRequest, "Neither topic name nor id were specified.");
  const image::TopicImage* topic = byId ? context.image.topic(requested.topicId) : context.image.topic(*requested.name);
  if (topic == nullptr) {
    return byId ? fail(ErrorCode::UnknownTopicId, "This server does not host this topic ID.")
                : fail(ErrorCode::UnknownTopicOrPartition, "This server does not host this topic-partition.");
  }
  result.name = topic->name;
  result.topicId = topic->id;
  if (!deletedIds.insert(topic->id).second) return fail(ErrorCode::InvalidRequest, "Duplicate topic name.");
  KLAMM_TRY(chargeMutations(context, topic->partitions.size()));
  protocol::RemoveTopicRecord removed;
  removed.topicId = topic->id;
  return records.add(removed, /*version=*/0);
}

}  // namespace

bool TopicDeletion::step() {
  const std::size_t count = request_.topics.size() + request_.topicNames.size();
  if (next_ == count) return false;
  if (next_ < request_.topics.size())
    remove(request_.topics[next_]);
  else
    remove({.name = request_.topicNames[next_ - request_.topics.size()]});
  ++next_;
  return next_ < count;
}

void TopicDeletion::remove(const Request::DeleteTopicState& topic) {
  DeleteResult result;
  result.name = topic.name;
  result.topicId = topic.topicId;
  const Status status = context_.config.flag("delete.topic.enable")
                            ? deleteTopic(context_, topic, gone_, outcome.records, result)
                            : fail(ErrorCode::TopicDeletionDisabled);
  setError(result, status ? Error() : status.error());
  outcome.response.responses.push_back(std::move(result));
}

namespace {

using CreatePartitionsRequest = protocol::CreatePartitionsRequest;

[[nodiscard]] Result<Replicas> replicasToAdd(const ControlContext& context,
                                             const CreatePartitionsRequest::CreatePartitionsTopic& requested,
                                             const image::TopicImage& topic) {
  const auto present = static_cast<std::int32_t>(topic.partitions.size());
  if (requested.count == present)
    return fail(ErrorCode::InvalidPartitions, formatted("Topic already has {} partition(s).", present));
  if (requested.count < present) {
    return fail(ErrorCode::InvalidPartitions,
                formatted("The topic {} currently has {} partition(s); {} would not be an increase.", topic.name,
                          present, requested.count));
  }
  const std::int32_t additional = requested.count - present;
  if (additional > kMaxPartitionsPerRequest)
    return fail(ErrorCode::PolicyViolation, "Excessively large number of partitions per request.");
  const std::size_t factor = topic.partitions.front().replicas.size();
  if (!requested.assignments)
    return placeReplicas(context.image, additional, static_cast<std::int16_t>(factor), context.random.next());
  if (requested.assignments->size() != static_cast<std::size_t>(additional)) {
    return fail(ErrorCode::InvalidReplicaAssignment,
                formatted("Attempted to add {} additional partition(s), but only {} assignment(s) were specified.",
                          additional, requested.assignments->size()));
  }
  Replicas replicas;
  for (const auto& assignment : *requested.assignments) {
    KLAMM_TRY(checkReplicas(context.image, assignment.brokerIds));
    if (assignment.brokerIds.size() != factor) {
      return fail(ErrorCode::InvalidReplicaAssignment,
                  formatted("The manual partition assignment includes a partition with {} replica(s), but this is "
                            "not consistent with previous "
                            "partitions, which have {} replica(s).",
                            assignment.brokerIds.size(), factor));
    }
    replicas.push_back(assignment.brokerIds);
  }
  return replicas;
}

[[nodiscard]] Status addPartitions(const ControlContext& context,
                                   const CreatePartitionsRequest::CreatePartitionsTopic& requested,
                                   DirectoryChooser& directories, RecordList& records) {
  const image::TopicImage* topic = context.image.topic(requested.name);
  if (topic == nullptr)
    return fail(ErrorCode::UnknownTopicOrPartition, "This server does not host this topic-partition.");
  if (image::isInternalTopic(topic->name))
    return fail(ErrorCode::InvalidRequest,
                formatted("Cannot add partitions to {}: coordinators would lose their stored state.", topic->name));
  KLAMM_TRY_ASSIGN(const Replicas replicas, replicasToAdd(context, requested, *topic));
  KLAMM_TRY(chargeMutations(context, replicas.size()));
  const auto first = static_cast<std::int32_t>(topic->partitions.size());
  for (std::size_t p = 0; p < replicas.size(); ++p) {
    KLAMM_TRY(records.add(
        newPartition(context.image, topic->id, first + static_cast<std::int32_t>(p), replicas[p], directories),
        kPartitionRecordVersion));
  }
  return {};
}

}  // namespace

bool PartitionCreation::step() {
  const auto& topics = request_.topics;
  if (nextToCount_ < topics.size()) {
    names_.add(topics[nextToCount_].name);
    ++nextToCount_;
    return true;
  }
  if (nextToApply_ < topics.size()) {
    create(topics[nextToApply_]);
    ++nextToApply_;
  }
  return nextToApply_ < topics.size();
}

void PartitionCreation::create(const Request::CreatePartitionsTopic& topic) {
  const int occurrences = names_.take(topic.name);
  if (occurrences == NameCounts::kHandled) return;
  auto& result = outcome.response.results.emplace_back();
  result.name = topic.name;
  RecordList records;
  const Status status = occurrences > 1 ? fail(ErrorCode::InvalidRequest, "Duplicate topic name.")
                                        : addPartitions(context_, topic, directories_, records);
  if (status && !request_.validateOnly) outcome.records.add(std::move(records));
  setError(result, status ? Error() : status.error());
}

}  // namespace klamm::broker::controller
