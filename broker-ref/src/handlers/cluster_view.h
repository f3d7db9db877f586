#pragma once
// A client's view of the cluster: node addresses and offline replicas.

#include <algorithm>
#include <optional>
#include <vector>

#include "handlers/authorization.h"

namespace klamm::broker::handlers {

/// Returns the address that a node advertises on the client's listener. If this node advertises none, its address is
/// the one that the client connected to.
[[nodiscard]] inline std::optional<net::Endpoint> endpointOf(const BrokerContext& broker, std::int32_t nodeId,
                                                             const server::RequestContext& requester) {
  if (auto address = broker.addressOf(nodeId, requester.listener)) return address;
  if (nodeId == broker.nodeId) return requester.local;
  return std::nullopt;
}

/// Returns the replicas on unregistered or fenced brokers, and in failed log directories.
[[nodiscard]] inline std::vector<std::int32_t> offlineReplicas(const image::ClusterImage& image,
                                                               const image::PartitionImage& partition) {
  std::vector<std::int32_t> offline;
  for (const std::int32_t replica : partition.replicas) {
    const image::BrokerImage* node = image.broker(replica);
    const Uuid directory = partition.directoryOf(replica);
    if (node == nullptr || node->fenced || !(directory.isZero() || image::contains(node->logDirs, directory)))
      offline.push_back(replica);
  }
  return offline;
}

}  // namespace klamm::broker::handlers
