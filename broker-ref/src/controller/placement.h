#pragma once
// Chooses the brokers for the replicas of a new partition.

#include <cstdint>
#include <unordered_map>
#include <vector>

#include "base/result.h"
#include "base/uuid.h"
#include "image/cluster_image.h"
#include "protocol/records/partition_record.h"

namespace klamm::broker::controller {

/// Returns the replicas of `count` partitions. Each partition takes one broker from each rack in turn, and begins one
/// rack further on than the partition before it. Brokers without a rack are treated as one rack.
///
///     brokers 1 2 3, replication factor 2, start 1:        p0 [2,3]   p1 [3,1]   p2 [1,2]
///     racks {1,2} {3,4}, replication factor 2, start 0:    p0 [1,3]   p1 [3,1]   p2 [2,4]   p3 [4,2]
///
/// Fenced brokers come last, and only if they are needed. Fails with InvalidReplicationFactor if there are too few
/// brokers.
[[nodiscard]] Result<std::vector<std::vector<std::int32_t>>> placeReplicas(const image::ClusterImage& image,
                                                                           std::int32_t count,
                                                                           std::int16_t replicationFactor,
                                                                           std::uint64_t start);
/// Fails with InvalidReplicaAssignment unless the list names one or more distinct, registered brokers.
[[nodiscard]] Status checkReplicaList(const image::ClusterImage& image, const std::vector<std::int32_t>& replicas);
/// Like checkReplicaList(), but for a new partition, which also needs at least one unfenced broker.
[[nodiscard]] Status checkReplicas(const image::ClusterImage& image, const std::vector<std::int32_t>& replicas);

/// Puts each new replica in the broker's log directory with the fewest replicas. The metadata thus records the location
/// before the directory exists, so a broker that starts without a directory knows which replicas are missing. (In
/// Apache Kafka the broker chooses, and reports it later with AssignReplicasToDirs.) Threading: value type; the image
/// outlives it.
class DirectoryChooser {
 public:
  DirectoryChooser(const image::ClusterImage& image, std::vector<Uuid> offline);
  /// Returns zero if none of the broker's directories is online.
  [[nodiscard]] Uuid choose(std::int32_t broker);

 private:
  const image::ClusterImage& image_;
  std::vector<Uuid> offline_;
  std::unordered_map<Uuid, std::size_t> replicas_;  ///< count per directory
};

/// Returns the record for a new partition, led by its first live replica.
[[nodiscard]] protocol::PartitionRecord newPartition(const image::ClusterImage& image, const Uuid& topicId,
                                                     std::int32_t partition, const std::vector<std::int32_t>& replicas,
                                                     DirectoryChooser& directories);

}  // namespace klamm::broker::controller
