#pragma once
// The permission checks that several handlers share.

#include <cstdint>
#include <string>
#include <string_view>

#include "handlers/handler.h"

namespace klamm::broker::handlers {

using image::kClusterName;
using server::Operation;
using server::ResourceType;

[[nodiscard]] inline bool allowsOnCluster(const Context& context, Operation operation) {
  return context.request.allows(operation, ResourceType::Cluster, kClusterName);
}

/// Like allowsOnCluster(), but logs no denial. For a permission that only spares the client other checks.
[[nodiscard]] inline bool holdsOnCluster(const Context& context, Operation operation) {
  return context.request.holds(operation, ResourceType::Cluster, kClusterName);
}

/// Rejects the whole request unless the client may perform `operation` on the cluster. Returns true if it did.
template <class Response>
[[nodiscard]] bool rejectsUnless(Operation operation, const Context& context, Reply<Response>& reply) {
  if (allowsOnCluster(context, operation)) return false;
  Response rejected;
  rejected.errorCode = ErrorCode::ClusterAuthorizationFailed;
  if constexpr (requires { rejected.errorMessage; })
    rejected.errorMessage = std::string(errorSentence(rejected.errorCode));
  reply(std::move(rejected));
  return true;
}

/// Returns why the client may not describe or alter the settings of a resource, or None.
[[nodiscard]] inline ErrorCode checkConfigAccess(const Context& context, Operation operation, std::int8_t type,
                                                 std::string_view name) {
  const auto check = [&](ResourceType resource, std::string_view resourceName, ErrorCode denied) {
    return context.request.allows(operation, resource, resourceName) ? ErrorCode::None : denied;
  };
  if (image::ConfigResourceType{type} == image::ConfigResourceType::Topic)
    return check(ResourceType::Topic, name, ErrorCode::TopicAuthorizationFailed);
  if (image::ConfigResourceType{type} == image::ConfigResourceType::Group)
    return check(ResourceType::Group, name, ErrorCode::GroupAuthorizationFailed);
  return check(ResourceType::Cluster, kClusterName, ErrorCode::ClusterAuthorizationFailed);
}

/// Returns one bit for each operation that applies to a topic, a group or the cluster and that the client may perform.
/// A client that may not describe the cluster learns nothing about it.
[[nodiscard]] inline std::int32_t authorizedOperations(const server::RequestContext& requester, ResourceType type,
                                                       std::string_view name) {
  using enum image::Operation;
  const auto bitsOf = [&](std::initializer_list<Operation> operations) {
    std::int32_t bits = 0;
    for (const Operation operation : operations)
      if (requester.holds(operation, type, name)) bits |= 1 << static_cast<int>(operation);
    return bits;
  };
  if (type == ResourceType::Topic)
    return bitsOf({Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs});
  if (type == ResourceType::Group) return bitsOf({Read, Delete, Describe, DescribeConfigs, AlterConfigs});
  if (!requester.holds(Describe, type, name)) return 0;
  return bitsOf({Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite});
}

}  // namespace klamm::broker::handlers
