#pragma once
// The invariant that each partition has one owner in a group.

#include <cstdint>
#include <map>
#include <string>

#include "sim/cluster/invariants.h"

namespace klamm::cluster_sim {

/// A member holds a partition from the start of onPartitionsAssigned to the end of onPartitionsRevoked or
/// onPartitionsLost. Two members may hold it at once only if the committed records of the offsets topic show that one
/// of them is no longer in the group, which that member may not know yet.
///
/// The offsets topic must have no other group, and the group no other topic. Threading: one thread.
class Ownership {
 public:
  Ownership(Cluster& cluster, Invariants& invariants) : cluster_(cluster), invariants_(invariants) {}

  void take(const std::string& client, const std::string& memberId, std::int32_t partition);
  void release(const std::string& client, std::int32_t partition);
  [[nodiscard]] bool holds(const std::string& client, std::int32_t partition) const;

 private:
  [[nodiscard]] bool isInGroup(const std::string& memberId) const;

  Cluster& cluster_;
  Invariants& invariants_;
  std::map<std::int32_t, std::map<std::string, std::string>> holders_;  ///< member ids by partition and client
};

}  // namespace klamm::cluster_sim
