#include "sim/clients/fake_broker/topic_requests.h"

#include "protocol/19_create_topics.h"
#include "protocol/20_delete_topics.h"
#include "protocol/32_describe_configs.h"
#include "protocol/37_create_partitions.h"
#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {

void handleCreateTopics(Broker& broker, const RequestPtr& request) {
  const auto body = request->body<protocol::CreateTopicsRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  protocol::CreateTopicsResponse response;
  const ErrorCode injectedError = broker.injectedError(request->api());
  for (const auto& topic : body->topics) {
    auto& result = response.topics.emplace_back();
    result.name = topic.name;
    result.errorCode = injectedError;
    if (injectedError != ErrorCode::None) continue;
    if (broker.cluster().image().topic(topic.name) != nullptr)
      result.errorCode = ErrorCode::TopicAlreadyExists;
    else
      broker.cluster().createTopic(topic.name, topic.numPartitions < 0 ? 1 : topic.numPartitions);
  }
  broker.respond(request, std::move(response));
}

void handleDeleteTopics(Broker& broker, const RequestPtr& request) {
  const auto body = request->body<protocol::DeleteTopicsRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  protocol::DeleteTopicsResponse response;
  const ErrorCode injectedError = broker.injectedError(request->api());
  for (const auto& topic : body->topics) {
    auto& result = response.responses.emplace_back();
    result.name = topic.name;
    result.errorCode = injectedError;
    if (injectedError != ErrorCode::None) continue;
    if (broker.cluster().image().topic(topic.name.value_or("")) == nullptr)
      result.errorCode = ErrorCode::UnknownTopicOrPartition;
    else
      broker.cluster().deleteTopic(*topic.name);
  }
  broker.respond(request, std::move(response));
}

/// The simulated topics have no settings.
void handleDescribeConfigs(Broker& broker, const RequestPtr& request) {
  const auto body = request->body<protocol::DescribeConfigsRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  protocol::DescribeConfigsResponse response;
  for (const auto& resource : body->resources)
    response.results.push_back({.resourceType = resource.resourceType, .resourceName = resource.resourceName});
  broker.respond(request, std::move(response));
}

void handleCreatePartitions(Broker& broker, const RequestPtr& request) {
  const auto body = request->body<protocol::CreatePartitionsRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  protocol::CreatePartitionsResponse response;
  const ErrorCode injectedError = broker.injectedError(request->api());
  for (const auto& topic : body->topics) {
    auto& result = response.results.emplace_back();
    result.name = topic.name;
    result.errorCode = injectedError;
    if (injectedError != ErrorCode::None) continue;
    const Topic* known = broker.cluster().image().topic(topic.name);
    const int more = known == nullptr ? 0 : topic.count - static_cast<int>(known->partitions.size());
    if (known == nullptr)
      result.errorCode = ErrorCode::UnknownTopicOrPartition;
    else if (more <= 0)
      result.errorCode = ErrorCode::InvalidPartitions;
    else
      broker.cluster().addPartitions(topic.name, more);
  }
  broker.respond(request, std::move(response));
}

}  // namespace klamm::sim
