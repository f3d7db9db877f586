#include "admin/topics.h"

#include <algorithm>
#include <functional>

#include "admin/call_helpers.h"
#include "protocol/03_metadata.h"
#include "protocol/19_create_topics.h"
#include "protocol/20_delete_topics.h"
#include "protocol/37_create_partitions.h"
#include "protocol/field_versions.h"

namespace klamm::admin {
namespace {

using protocol::CreatePartitionsRequest;
using protocol::CreateTopicsRequest;
using protocol::DeleteTopicsRequest;

/// Starting with this version, a broker replaces -1 with its defaults (KIP-464).
constexpr std::int16_t kCreateTopicsDefaults = 4;

CreateTopicsRequest::CreatableTopic creatable(const NewTopic& from) {
  CreateTopicsRequest::CreatableTopic topic;
  topic.name = from.name;
  topic.numPartitions = from.assignments.empty() ? from.partitions : -1;
  topic.replicationFactor = from.assignments.empty() ? from.replicationFactor : std::int16_t{-1};
  for (const auto& [partition, brokers] : from.assignments) {
    auto& assignment = topic.assignments.emplace_back();
    assignment.partitionIndex = partition;
    assignment.brokerIds = brokers;
  }
  for (const auto& [name, value] : from.configs) {
    auto& config = topic.configs.emplace_back();
    config.name = name;
    config.value = value;
  }
  return topic;
}

CreatedTopic createdOf(const protocol::CreateTopicsResponse::CreatableTopicResult& from) {
  CreatedTopic topic;
  topic.topicId = idText(from.topicId);
  topic.partitions = from.numPartitions;
  topic.replicationFactor = from.replicationFactor;
  if (!from.configs) return topic;
  for (const auto& config : *from.configs) {
    ConfigEntry entry;
    entry.name = config.name;
    entry.value = config.value;
    entry.source = static_cast<ConfigSource>(config.configSource);
    entry.isReadOnly = config.readOnly;
    entry.isSensitive = config.isSensitive;
    topic.configs.push_back(std::move(entry));
  }
  return topic;
}

const std::string& nameOf(const NewTopic& topic) noexcept { return topic.name; }

/// Reports the final result of each topic. With `retriesThrottled`, throttled topics stay in `requested` for the next
/// attempt. Returns their error, or no error if all topics are done.
template <class Entries, class Results, class Complete, class IsSame>
Error applyResults(Entries& requested, const Results& results, std::int32_t throttleTimeMs, bool retriesThrottled,
                   Complete complete, IsSame isSame) {
  if (Error error = wrongController(results)) return error;
  Error retriable;
  for (const auto& result : results) {
    Error error = errorOf(result.errorCode, result.errorMessage);
    const bool isThrottled = error.code() == ErrorCode::ThrottlingQuotaExceeded;
    if (isThrottled) error = error.withDetails({.throttleTimeMs = throttleTimeMs});
    const bool isRetried =
        isThrottled ? retriesThrottled : client::isRetriableFailure(protocol::ApiKey::CreateTopics, error.code());
    if (isRetried)
      retriable = error;
    else
      std::erase_if(requested, [&](const auto& entry) { return isSame(entry, result); });
    complete(result, std::move(error));
  }
  return retriable;
}

}  // namespace

void createTopics(Router& router, std::vector<NewTopic> topics, const CreateOptions& options,
                  OutcomesCallback<std::string, CreatedTopic> done) {
  auto collector = std::make_shared<ResultCollector<std::string, CreatedTopic>>(std::move(done));
  refuseEmptyNames(topics, nameOf, *collector);
  collector->expectDistinct(topics, nameOf);
  if (topics.empty()) return;
  auto spec = specOf<CreateTopicsRequest>(router, "creating topics", Route::controller(), options);
  auto request = std::make_shared<CreateTopicsRequest>();
  request->validateOnly = options.validateOnly;
  for (const NewTopic& topic : topics) request->topics.push_back(creatable(topic));
  spec.build = [request](std::int16_t version) -> Result<CreateTopicsRequest> {
    for (const auto& topic : request->topics) {
      const bool defaults = topic.assignments.empty() && (topic.numPartitions == -1 || topic.replicationFactor == -1);
      if (defaults && version < kCreateTopicsDefaults) {
        return klamm::fail(ErrorCode::UnsupportedVersion,
                           "the broker has no defaults for partitions and replication factor: specify both");
      }
    }
    return *request;
  };
  spec.retriableError = [request, collector,
                         retries = options.retryOnQuotaViolation](const protocol::CreateTopicsResponse& response) {
    return applyResults(
        request->topics, response.topics, response.throttleTimeMs, retries,
        [&](const auto& topic, Error error) {
          if (error)
            collector->fail(topic.name, std::move(error));
          else
            collector->set(topic.name, createdOf(topic));
        },
        [](const auto& requested, const auto& topic) { return requested.name == topic.name; });
  };
  spec.done = [request, collector](Result<protocol::CreateTopicsResponse> response) {
    if (response) return;
    for (const auto& topic : request->topics) collector->giveUp(topic.name, response.error());
  };
  RoutedCall<CreateTopicsRequest>::start(router, std::move(spec));
}

void deleteTopics(Router& router, std::vector<std::string> names, const DeleteTopicsOptions& options,
                  TextOutcomes done) {
  auto collector = std::make_shared<ResultCollector<std::string, Nothing>>(std::move(done));
  refuseEmptyNames(names, std::identity(), *collector);
  collector->expectDistinct(names);
  if (names.empty()) return;
  auto spec = specOf<DeleteTopicsRequest>(router, "deleting topics", Route::controller(), options);
  auto left = std::make_shared<std::vector<std::string>>(std::move(names));
  spec.build = [left](std::int16_t version) -> Result<DeleteTopicsRequest> {
    DeleteTopicsRequest request;
    if (!protocol::versions::delete_topics_request::kTopics.contains(version))
      request.topicNames = *left;
    else
      for (const std::string& name : *left) request.topics.emplace_back().name = name;
    return request;
  };
  spec.retriableError = [left, collector,
                         retries = options.retryOnQuotaViolation](const protocol::DeleteTopicsResponse& response) {
    return applyResults(
        *left, response.responses, response.throttleTimeMs, retries,
        [&](const auto& topic, Error error) {
          if (topic.name) collector->complete(*topic.name, std::move(error));
        },
        [](const auto& requested, const auto& topic) { return topic.name == requested; });
  };
  spec.done = [left, collector](Result<protocol::DeleteTopicsResponse> response) {
    if (response) return;
    for (const std::string& name : *left) collector->giveUp(name, response.error());
  };
  RoutedCall<DeleteTopicsRequest>::start(router, std::move(spec));
}

void deleteTopicsById(Router& router, std::vector<std::string> ids, const DeleteTopicsOptions& options,
                      TextOutcomes done) {
  auto collector = std::make_shared<ResultCollector<std::string, Nothing>>(std::move(done));
  auto request = std::make_shared<DeleteTopicsRequest>();
  for (const Uuid& id : expectTopicIds(std::move(ids), *collector)) request->topics.emplace_back().topicId = id;
  if (request->topics.empty()) return;
  auto spec = specOf<DeleteTopicsRequest>(router, "deleting topics", Route::controller(), options);
  spec.minVersion = protocol::versions::delete_topics_request::kTopics.first;
  spec.build = [request](std::int16_t) -> Result<DeleteTopicsRequest> { return *request; };
  spec.retriableError = [request, collector,
                         retries = options.retryOnQuotaViolation](const protocol::DeleteTopicsResponse& response) {
    return applyResults(
        request->topics, response.responses, response.throttleTimeMs, retries,
        [&](const auto& topic, Error error) { collector->complete(topic.topicId.toString(), std::move(error)); },
        [](const auto& requested, const auto& topic) { return requested.topicId == topic.topicId; });
  };
  spec.done = [request, collector](Result<protocol::DeleteTopicsResponse> response) {
    if (response) return;
    for (const auto& topic : request->topics) collector->giveUp(topic.topicId.toString(), response.error());
  };
  RoutedCall<DeleteTopicsRequest>::start(router, std::move(spec));
}

void listTopics(Router& router, const ListTopicsOptions& options,
                OutcomeCallback<std::map<std::string, TopicListing>> done) {
  auto spec =
      specOf<protocol::MetadataRequest>(router, "listing topics", Route::anyNode().orAddress(options.address), options);
  spec.minVersion = protocol::versions::metadata_request::kTopicsNullable.first;  // null asks for all topics
  spec.build = [](std::int16_t version) -> Result<protocol::MetadataRequest> {
    protocol::MetadataRequest request;
    request.topics.reset();
    // Older versions cannot disable auto-creation. That is harmless, because the request names no topics.
    request.allowAutoTopicCreation = !protocol::versions::metadata_request::kAllowAutoTopicCreation.contains(version);
    return request;
  };
  spec.done = [done = std::move(done), internal = options.listInternal](Result<protocol::MetadataResponse> response) {
    if (!response) {
      done({response.error(), {}});
      return;
    }
    std::map<std::string, TopicListing> topics;
    for (const auto& topic : response->topics) {
      if (topic.name && (internal || !topic.isInternal))
        topics[*topic.name] = {*topic.name, idText(topic.topicId), topic.isInternal};
    }
    done({Error(), std::move(topics)});
  };
  RoutedCall<protocol::MetadataRequest>::start(router, std::move(spec));
}

void createPartitions(Router& router, std::map<std::string, NewPartitions> topics, const CreateOptions& options,
                      TextOutcomes done) {
  auto collector = std::make_shared<ResultCollector<std::string, Nothing>>(std::move(done));
  if (topics.empty()) return;
  auto spec = specOf<CreatePartitionsRequest>(router, "creating partitions", Route::controller(), options);
  auto request = std::make_shared<CreatePartitionsRequest>();
  request->validateOnly = options.validateOnly;
  for (const auto& [name, wanted] : topics) {
    collector->expect(name);
    auto& topic = request->topics.emplace_back();
    topic.name = name;
    topic.count = wanted.totalCount;
    topic.assignments.reset();
    for (const auto& brokers : wanted.assignments) {
      if (!topic.assignments) topic.assignments.emplace();
      topic.assignments->emplace_back().brokerIds = brokers;
    }
  }
  spec.build = [request](std::int16_t) -> Result<CreatePartitionsRequest> { return *request; };
  spec.retriableError = [request, collector,
                         retries = options.retryOnQuotaViolation](const protocol::CreatePartitionsResponse& response) {
    return applyResults(
        request->topics, response.results, response.throttleTimeMs, retries,
        [&](const auto& topic, Error error) { collector->complete(topic.name, std::move(error)); },
        [](const auto& requested, const auto& topic) { return requested.name == topic.name; });
  };
  spec.done = [request, collector](Result<protocol::CreatePartitionsResponse> response) {
    if (response) return;
    for (const auto& topic : request->topics) collector->giveUp(topic.name, response.error());
  };
  RoutedCall<CreatePartitionsRequest>::start(router, std::move(spec));
}

}  // namespace klamm::admin
