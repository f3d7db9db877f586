#pragma once
// Work that the injector asks a node to do on its loop. See "Orders" in README.md.

#include "faults/board.h"
#include "protocol/68_consumer_group_heartbeat.h"
#include "server/request_hook.h"

namespace klamm::broker::faults {

/// Carries an order. The test kit never sends this request, and its response has room for a message. `memberId` holds
/// the key to Board::orders, and `instanceId` a client id.
using Order = protocol::ConsumerGroupHeartbeatRequest;

/// Takes a request with the injector's client id. Returns false unless it is an order. Threading: the loop.
[[nodiscard]] bool serveOrder(const server::Dispatch& dispatch, Attachment node);

}  // namespace klamm::broker::faults
