#pragma once
// The actions of reassign-partitions. Each prints its result, or throws ToolError or KafkaException.

#include <klamm/admin.h>

#include <cstdint>
#include <set>
#include <string>

#include "common/arguments.h"

namespace klamm::tools {

void generateReassignment(Admin& admin, const Arguments& arguments);
void executeReassignment(Admin& admin, const Arguments& arguments);
void verifyReassignment(Admin& admin, const Arguments& arguments);
void cancelReassignment(Admin& admin, const Arguments& arguments);
void listReassignments(Admin& admin, const Arguments& arguments);

[[nodiscard]] std::set<std::int32_t> liveBrokers(Admin& admin);

/// Returns the line that --verify prints for a replica that should be in the directory `target`.
[[nodiscard]] std::string logDirStatus(const TopicPartitionReplica& replica, const ReplicaLogDirInfo& info,
                                       const std::string& target);

}  // namespace klamm::tools
