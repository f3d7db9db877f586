#pragma once
// Helpers for the handlers of the transaction APIs.

#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "coordinator/transaction_coordinator.h"
#include "handlers/authorization.h"
#include "handlers/pending_response.h"

namespace klamm::broker::handlers {

[[nodiscard]] inline bool mayTransact(const Context& context, std::string_view transactionalId) {
  return context.request.allows(server::Operation::Write, server::ResourceType::TransactionalId, transactionalId);
}

/// API versions older than KIP-588 do not support PRODUCER_FENCED.
[[nodiscard]] inline ErrorCode fencingError(ErrorCode error, bool knowsFenced) noexcept {
  return error == ErrorCode::ProducerFenced && !knowsFenced ? ErrorCode::InvalidProducerEpoch : error;
}

/// Serve the requests that this broker addresses to itself, without a socket.
void serveLocally(const Context& context, protocol::AddPartitionsToTxnRequest request,
                  coordinator::Respond<protocol::AddPartitionsToTxnResponse> respond);
void serveLocally(const Context& context, protocol::WriteTxnMarkersRequest request,
                  coordinator::Respond<protocol::WriteTxnMarkersResponse> respond);

}  // namespace klamm::broker::handlers
