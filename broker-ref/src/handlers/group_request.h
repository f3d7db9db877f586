#pragma once
// Helpers for the handlers of the group APIs.

#include <klamm/record.h>

#include <algorithm>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/group_coordinator.h"
#include "handlers/authorization.h"
#include "work/ip_address.h"

namespace klamm::broker::handlers {

/// Returns the client details that the coordinator stores.
[[nodiscard]] inline coordinator::RequestInfo requestInfo(const Context& context) {
  return {.version = context.version(),
          .clientId = context.request.clientId,
          .clientHost = "/" + javaAddress(context.request.remote.host)};
}

/// Returns the partition that stores a group, or will once the topic exists.
[[nodiscard]] inline TopicPartition offsetsPartitionOf(const BrokerContext& broker, std::string_view groupId) {
  const image::TopicImage* topic = broker.image->topic(coordinator::kOffsetsTopic);
  const bool exists = topic != nullptr && !topic->partitions.empty();
  const auto count = exists ? std::ssize(topic->partitions) : broker.config.number("offsets.topic.num.partitions");
  return {std::string(coordinator::kOffsetsTopic), coordinator::shardOf(groupId, static_cast<std::int32_t>(count))};
}

/// In Kafka's ACLs, group membership requires the Read operation.
[[nodiscard]] inline bool mayRead(const Context& context, std::string_view groupId) {
  return context.request.allows(server::Operation::Read, server::ResourceType::Group, groupId);
}
[[nodiscard]] inline bool mayDescribe(const Context& context, std::string_view groupId) {
  return context.request.allows(server::Operation::Describe, server::ResourceType::Group, groupId);
}
[[nodiscard]] inline bool mayDelete(const Context& context, std::string_view groupId) {
  return context.request.allows(server::Operation::Delete, server::ResourceType::Group, groupId);
}
[[nodiscard]] inline bool mayReadTopic(const Context& context, std::string_view topic) {
  return context.request.allows(server::Operation::Read, server::ResourceType::Topic, topic);
}

}  // namespace klamm::broker::handlers
