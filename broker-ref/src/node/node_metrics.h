#pragma once
// A node's replication state, for its metrics.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "image/cluster_image.h"

namespace klamm::broker {

struct BrokerContext;

/// Threading: value type.
struct NodeMetrics {
  std::size_t connections = 0;
  std::size_t partitions = 0;
  // These cover the partitions that the node leads.
  std::size_t leaders = 0;
  std::size_t underReplicated = 0;
  std::size_t underMinIsr = 0;
  std::uint64_t isrShrinks = 0;
  std::uint64_t isrExpands = 0;
  std::map<std::int32_t, std::int64_t> maxLag = {};  ///< in records, by follower

  bool isActiveController = false;
  std::int32_t quorumEpoch = 0;
  std::int64_t quorumHighWatermark = -1;
  std::shared_ptr<const image::ClusterImage> image = {};
};

/// Reads everything but `connections`, a few partitions at a time. Drops `done` if the node closes first. Threading:
/// the loop.
void readNodeMetrics(BrokerContext& controllerContext, std::function<void(NodeMetrics)> done);

}  // namespace klamm::broker
