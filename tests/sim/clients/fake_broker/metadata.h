#pragma once
// Requests that describe the broker and the cluster.

#include "sim/clients/fake_broker/request.h"

namespace klamm::sim {

class Broker;

void handleApiVersions(Broker& broker, const RequestPtr& request);
void handleMetadata(Broker& broker, const RequestPtr& request);
void handleFindCoordinator(Broker& broker, const RequestPtr& request);
void handleInitProducerId(Broker& broker, const RequestPtr& request);

}  // namespace klamm::sim
