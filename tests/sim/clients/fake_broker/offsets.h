#pragma once
// ListOffsets and OffsetForLeaderEpoch.

#include "sim/clients/fake_broker/request.h"

namespace klamm::sim {

class Broker;

void handleListOffsets(Broker& broker, const RequestPtr& request);
void handleOffsetForLeaderEpoch(Broker& broker, const RequestPtr& request);

}  // namespace klamm::sim
