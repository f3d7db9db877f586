#pragma once
// Elects leaders and moves partitions between brokers.

#include <map>
#include <optional>

#include "admin/call.h"
#include "admin/result_collector.h"

namespace klamm::admin {

void electLeaders(Router& router, ElectionType type, std::optional<TopicPartitions> partitions,
                  const AdminOptions& options, OutcomeCallback<std::map<TopicPartition, Error>> done);
void alterPartitionReassignments(Router& router,
                                 std::map<TopicPartition, std::optional<NewPartitionReassignment>> reassignments,
                                 const ReassignmentOptions& options, OutcomesCallback<TopicPartition, Nothing> done);
void listPartitionReassignments(Router& router, std::optional<TopicPartitions> partitions, const AdminOptions& options,
                                OutcomeCallback<std::map<TopicPartition, PartitionReassignment>> done);

}  // namespace klamm::admin
