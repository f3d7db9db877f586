#pragma once
// The requests of a transaction, in version 1. They only succeed or fail: this broker keeps no transactions.

#include "sim/clients/fake_broker/request.h"

namespace klamm::sim {

class Broker;

void handleTransactionRequest(Broker& broker, const RequestPtr& request);

}  // namespace klamm::sim
