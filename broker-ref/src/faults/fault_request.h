#pragma once
// The private API with which the injector asks a node to work on its loop. See "Fault requests" in README.md.

#include <cstdint>
#include <string>

#include "protocol/api_table.h"
#include "protocol/visitor.h"

namespace klamm::broker::faults {

/// The last three are the steps of `advance`.
enum class Task : std::int8_t { ExpireMembers, EndTransactions, StartChecks, FinishChecks };

struct FaultResponse {
  static constexpr protocol::ApiKey kApiKey = protocol::kPrivateApiKey;
  static const protocol::MessageInfo kInfo;

  ErrorCode errorCode = ErrorCode::None;
  std::string errorMessage = {};
  std::int32_t leaderEpochSum = 0;  ///< the node's sumOfLeaderEpochs()

  friend bool operator==(const FaultResponse&, const FaultResponse&) = default;
};

struct FaultRequest {
  static constexpr protocol::ApiKey kApiKey = protocol::kPrivateApiKey;
  static const protocol::MessageInfo kInfo;
  using Response = FaultResponse;

  std::int64_t oneTimeKey = 0;  ///< must match the node's entry in FaultTable::oneTimeKeys
  Task task = Task::ExpireMembers;
  // Only for ExpireMembers:
  std::int64_t commandId = 0;  ///< the same in all attempts of a command
  std::string groupId = {};
  std::string memberClientId = {};  ///< empty selects all members

  friend bool operator==(const FaultRequest&, const FaultRequest&) = default;
};

}  // namespace klamm::broker::faults
