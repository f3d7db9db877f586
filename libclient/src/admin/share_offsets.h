#pragma once
// The start offsets of share groups.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "admin/call.h"
#include "admin/result_collector.h"

namespace klamm::admin {

void listShareGroupOffsets(Router& router, std::map<std::string, std::optional<TopicPartitions>> groups,
                           const DescribeOptions& options, OutcomesCallback<std::string, ShareGroupOffsets> done);
void alterShareGroupOffsets(Router& router, std::string group, std::map<TopicPartition, std::int64_t> offsets,
                            const AdminOptions& options, OutcomesCallback<TopicPartition, Nothing> done);
void deleteShareGroupOffsets(Router& router, std::string group, std::vector<std::string> topics,
                             const AdminOptions& options, TextOutcomes done);

}  // namespace klamm::admin
