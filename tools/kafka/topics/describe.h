#pragma once
// klamm topics --describe.

#include <klamm/admin.h>

#include <string>
#include <vector>

#include "common/arguments.h"
#include "common/terminal.h"

namespace klamm::tools {

/// Prints the partitions of these topics that pass the filter options.
void describeTopics(Admin& admin, const Arguments& arguments, const std::vector<std::string>& names);
void describeTopicId(Admin& admin, const Arguments& arguments, const std::string& id);

/// Formats one partition's line:
///
///     Topic: orders  Partition: 0  Leader: 1  Replicas: 1,2  Isr: 1,2  Elr: ..  LastKnownElr: ..
[[nodiscard]] std::string partitionLine(const std::string& topic, const TopicPartitionInfo& partition,
                                        const PartitionReassignment* reassignment);

}  // namespace klamm::tools
