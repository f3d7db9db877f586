#pragma once
// Topic administration. As in Kafka, any broker accepts these requests and forwards them to the controller.

#include "sim/clients/fake_broker/request.h"

namespace klamm::sim {

class Broker;

void handleCreateTopics(Broker& broker, const RequestPtr& request);
void handleDeleteTopics(Broker& broker, const RequestPtr& request);
void handleDescribeConfigs(Broker& broker, const RequestPtr& request);
void handleCreatePartitions(Broker& broker, const RequestPtr& request);

}  // namespace klamm::sim
