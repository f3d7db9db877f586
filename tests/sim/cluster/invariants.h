#pragma once
// Invariants for a cluster's metadata and partitions, under any faults.

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "sim/cluster/partition_history.h"

namespace klamm::cluster_sim {

/// Checks the replicas of a node after each of its events. Threading: one thread.
class Invariants {
 public:
  explicit Invariants(Cluster& cluster);
  ~Invariants();
  Invariants(const Invariants&) = delete;
  Invariants& operator=(const Invariants&) = delete;

  /// Stops checking replicas, for schedules with an unclean election.
  void allowDataLoss() { cluster_.afterEvent = nullptr; }
  [[nodiscard]] PartitionHistory& history(const Uuid& topic, std::int32_t partition);
  /// The topic must exist.
  [[nodiscard]] PartitionHistory& history(const TopicPartition& partition);
  void producerIdsGiven(std::int64_t first);
  /// Compares each node's image with a replay of its log, and with the other nodes.
  void checkImages();
  /// Returns whether all nodes have the same metadata, and all replicas are in sync with everything committed and
  /// are in their assigned directories.
  [[nodiscard]] bool isStable();

 private:
  void checkImage(std::int32_t id);
  void checkReplicas(std::int32_t id);

  Cluster& cluster_;
  std::map<std::pair<Uuid, std::int32_t>, PartitionHistory> histories_;
  std::int64_t imageOffset_ = -1;
  std::map<std::int64_t, std::string> images_;  ///< keyed by metadata log end offset
  std::set<std::int64_t> producerIds_;
  std::map<std::int32_t, std::shared_ptr<const broker::image::ClusterImage>> checkedImages_;
};

}  // namespace klamm::cluster_sim
