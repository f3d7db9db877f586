#pragma once
// Requests from group members to their coordinator.

#include "sim/clients/fake_broker/request.h"

namespace klamm::sim {

class Broker;

void handleGroupRequest(Broker& broker, const RequestPtr& request);

}  // namespace klamm::sim
