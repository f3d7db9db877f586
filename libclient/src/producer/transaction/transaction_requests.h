#pragma once
// Translates between TransactionCore's requests and Kafka's messages.

#include <functional>

#include "client/network/network_client.h"
#include "producer/transaction/transaction_core.h"

namespace klamm::producer {

/// Sends a request to the coordinator `node`. Calls `done` once, unless an allocation fails. Threading: any thread.
void sendTransactionRequest(client::NetworkClient& network, client::NodeId node, const ProducerSettings& settings,
                            const TransactionRequest& request, std::function<void(const TransactionResponse&)> done);

}  // namespace klamm::producer
