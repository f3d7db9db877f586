#pragma once

#include <algorithm>
#include <string>

#include "config/broker_config.h"

namespace klamm::broker::config {

/// Returns the settings, apart from addresses, of one of the `nodes` nodes of an embedded or local cluster.
[[nodiscard]] inline BrokerConfig::Entries localClusterSettings(int id, int nodes, const std::string& directory) {
  const std::string replicas = std::to_string(std::min(nodes, 3));
  BrokerConfig::Entries entries{{"node.id", std::to_string(id)},
                                {"controller.listener.names", "CONTROLLER"},
                                {"log.dirs", directory},
                                {"default.replication.factor", replicas}};
  if (nodes >= 3) return entries;  // the defaults are meant for three brokers
  for (const char* key :
       {"offsets.topic.replication.factor", "transaction.state.log.replication.factor", "transaction.state.log.min.isr",
        "share.coordinator.state.topic.replication.factor", "share.coordinator.state.topic.min.isr"})
    entries.emplace_back(key, replicas);
  return entries;
}

}  // namespace klamm::broker::config
