// Topic administration. As in Kafka, any broker accepts these requests and forwards them to the controller.

#include "protocol/19_create_topics.h"
#include "protocol/20_delete_topics.h"
#include "protocol/32_describe_configs.h"
#include "protocol/37_create_partitions.h"
#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {

void Broker::onCreateTopics(const RequestPtr& request) {
  const auto body = request->body<protocol::CreateTopicsRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  protocol::CreateTopicsResponse response;
  const ErrorCode injectedError = this->injectedError(request->api());
  for (const auto& topic : body->topics) {
    auto& result = response.topics.emplace_back();
    result.name = topic.name;
    result.errorCode = injectedError;
    if (injectedError != ErrorCode::None) continue;
    if (cluster_.image().topic(topic.name) != nullptr)
      result.errorCode = ErrorCode::TopicAlreadyExists;
    else
      cluster_.createTopic(topic.name, topic.numPartitions < 0 ? 1 : topic.numPartitions);
  }
  respond(request, std::move(response));
}

void Broker::onDeleteTopics(const RequestPtr& request) {
  const auto body = request->body<protocol::DeleteTopicsRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  protocol::DeleteTopicsResponse response;
  const ErrorCode injectedError = this->injectedError(request->api());
  for (const auto& topic : body->topics) {
    auto& result = response.responses.emplace_back();
    result.name = topic.name;
    result.errorCode = injectedError;
    if (injectedError != ErrorCode::None) continue;
    if (cluster_.image().topic(topic.name.value_or("")) == nullptr)
      result.errorCode = ErrorCode::UnknownTopicOrPartition;
    else
      cluster_.deleteTopic(*topic.name);
  }
  respond(request, std::move(response));
}

/// The simulated topics have no settings.
void Broker::onDescribeConfigs(const RequestPtr& request) {
  const auto body = request->body<protocol::DescribeConfigsRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  protocol::DescribeConfigsResponse response;
  for (const auto& resource : body->resources)
    response.results.push_back({.resourceType = resource.resourceType, .resourceName = resource.resourceName});
  respond(request, std::move(response));
}

void Broker::onCreatePartitions(const RequestPtr& request) {
  const auto body = request->body<protocol::CreatePartitionsRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  protocol::CreatePartitionsResponse response;
  const ErrorCode injectedError = this->injectedError(request->api());
  for (const auto& topic : body->topics) {
    auto& result = response.results.emplace_back();
    result.name = topic.name;
    result.errorCode = injectedError;
    if (injectedError != ErrorCode::None) continue;
    const Topic* known = cluster_.image().topic(topic.name);
    const int more = known == nullptr ? 0 : topic.count - static_cast<int>(known->partitions.size());
    if (known == nullptr)
      result.errorCode = ErrorCode::UnknownTopicOrPartition;
    else if (more <= 0)
      result.errorCode = ErrorCode::InvalidPartitions;
    else
      cluster_.addPartitions(topic.name, more);
  }
  respond(request, std::move(response));
}

}  // namespace klamm::sim
