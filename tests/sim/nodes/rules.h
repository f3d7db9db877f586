#pragma once
// What must hold for the metadata and the partitions of a cluster, whatever the troubles are.

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "sim/nodes/cluster.h"

namespace klamm::nodes {

/// Threading: one thread.
class Rules {
 public:
  explicit Rules(Cluster& cluster) : cluster_(cluster) {}

  /// The leader of this epoch has acknowledged a record with acks=all.
  void acknowledged(const Uuid& topic, std::int32_t partition, std::int32_t leaderEpoch, std::int64_t offset,
                    const std::string& value);
  void producerIdsGiven(std::int64_t first);
  /// Checks every node. Call it after each step.
  void look();
  /// Returns whether all nodes have the same metadata, and all replicas are in sync with everything committed.
  [[nodiscard]] bool isSettled();

 private:
  struct Committed {
    std::string value;
    std::int32_t leaderEpoch = 0;  ///< it was committed in this one at the latest
  };
  using Records = std::map<std::int64_t, Committed>;
  void commit(Records& records, std::int64_t offset, const Committed& record);
  void checkImage(std::int32_t id);
  void checkReplica(std::int32_t id, broker::Partition& replica);

  Cluster& cluster_;
  std::map<std::pair<Uuid, std::int32_t>, Records> committed_;
  std::map<std::int64_t, std::string> images_;  ///< by the end of their records
  std::set<std::int64_t> producerIds_;
  std::map<std::int32_t, std::shared_ptr<const broker::image::ClusterImage>> checkedImages_;
};

}  // namespace klamm::nodes
