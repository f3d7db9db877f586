#pragma once
// Plans replica placement and the throttles for the moves. Nothing here talks to a cluster.

#include <klamm/admin_types.h>

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace klamm::tools {

using Assignment = std::map<TopicPartition, std::vector<std::int32_t>>;
using ReplicaLogDirs = std::map<TopicPartitionReplica, std::string>;
using ActiveReassignments = std::map<TopicPartition, PartitionReassignment>;
using ConfigChanges = std::map<ConfigResource, std::vector<AlterConfigOp>>;

/// The contents of a reassignment file. Threading: value type.
struct ReassignmentPlan {
  Assignment replicas = {};
  ReplicaLogDirs logDirs = {};  ///< omits replicas that may go to any directory
};

[[nodiscard]] std::vector<std::int32_t> nodeIds(const std::vector<Node>& nodes);
[[nodiscard]] std::set<std::string> topicsIn(const Assignment& assignment);
[[nodiscard]] std::set<std::int32_t> brokersIn(const Assignment& assignment);

/// Throws ToolError if the assignment or one of its replica lists is empty, or if a list repeats a broker.
void checkExecutable(const Assignment& assignment);

/// Spreads the partitions over `brokers` and keeps the replica count of each. A partition spans as many racks as it
/// can; leaders and replicas are balanced. Throws ToolError if there are too few brokers, or only some have a rack.
[[nodiscard]] Assignment proposeAssignment(const Assignment& current, const std::vector<Node>& brokers);

/// Returns the config changes that throttle replication to `rate` bytes per second. They cover the active moves and the
/// moves from `current` to `target`.
[[nodiscard]] ConfigChanges replicationThrottles(const ActiveReassignments& active, const Assignment& current,
                                                 const Assignment& target, std::int64_t rate);
/// Returns the changes that limit moves between the log directories of a broker.
[[nodiscard]] ConfigChanges logDirThrottles(const ReplicaLogDirs& moves, std::int64_t rate);
/// Return the changes that remove all of these limits.
[[nodiscard]] ConfigChanges clearedThrottles(const std::set<std::int32_t>& brokers);
[[nodiscard]] ConfigChanges clearedThrottles(const std::set<std::string>& topics);

}  // namespace klamm::tools
