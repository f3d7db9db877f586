#pragma once
// Describes the brokers' log directories and moves replicas between them.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "admin/call.h"
#include "admin/result_collector.h"

namespace klamm::admin {

void describeLogDirs(Router& router, std::vector<std::int32_t> brokers, const AdminOptions& options,
                     OutcomesCallback<std::int32_t, std::map<std::string, LogDirDescription>> done);
void describeReplicaLogDirs(Router& router, std::vector<TopicPartitionReplica> replicas, const AdminOptions& options,
                            OutcomesCallback<TopicPartitionReplica, ReplicaLogDirInfo> done);
void alterReplicaLogDirs(Router& router, std::map<TopicPartitionReplica, std::string> logDirs,
                         const AdminOptions& options, OutcomesCallback<TopicPartitionReplica, Nothing> done);

}  // namespace klamm::admin
