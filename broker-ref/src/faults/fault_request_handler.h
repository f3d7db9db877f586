#pragma once
// Work that the injector asks a node to do on its loop. See "Orders" in README.md.

#include "faults/expiration_runner.h"
#include "protocol/68_consumer_group_heartbeat.h"
#include "server/request_hook.h"

namespace klamm::broker::faults {

/// Carries an order. The test kit never sends this request, and its response has room for a message. `memberId` holds
/// the key to FaultTable::orders, `memberEpoch` the Task, `instanceId` a client id, and `rackId` the same id in all
/// attempts of a command. The response's `memberEpoch` is the node's sumOfLeaderEpochs().
using Order = protocol::ConsumerGroupHeartbeatRequest;
enum class Task : std::int32_t { ExpireMembers, EndTransactions, StartChecks, FinishChecks };

/// Carries out an order and returns true. Before any other request, lets the node catch up with `advance`. Threading:
/// the loop.
[[nodiscard]] bool serveOrder(const server::Dispatch& dispatch, FaultContext node, ExpirationRunner& expiration);

}  // namespace klamm::broker::faults
