#pragma once
// The terms of access control. All numbers are Kafka's wire values.

#include <cstdint>
#include <string_view>

namespace klamm::broker::image {

/// `Any` is valid only in a filter, here and below.
enum class Operation : std::int8_t {
  Any = 1,
  All = 2,
  Read = 3,
  Write = 4,
  Create = 5,
  Delete = 6,
  Alter = 7,
  Describe = 8,
  ClusterAction = 9,
  DescribeConfigs = 10,
  AlterConfigs = 11,
  IdempotentWrite = 12,
  CreateTokens = 13,
  DescribeTokens = 14,
  TwoPhaseCommit = 15,
};

enum class ResourceType : std::int8_t {
  Any = 1,
  Topic = 2,
  Group = 3,
  Cluster = 4,
  TransactionalId = 5,
  DelegationToken = 6,
  User = 7,
};

/// In a filter, `Match` selects every pattern that covers a name.
enum class PatternType : std::int8_t { Any = 1, Match = 2, Literal = 3, Prefixed = 4 };

enum class Permission : std::int8_t { Any = 1, Deny = 2, Allow = 3 };

/// The name of the only cluster resource.
inline constexpr std::string_view kClusterName = "kafka-cluster";
/// As a literal name, stands for every resource of a type. As a host, stands for every address.
inline constexpr std::string_view kWildcard = "*";

}  // namespace klamm::broker::image
