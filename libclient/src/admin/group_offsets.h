#pragma once
// The offsets that groups have committed.

#include <map>
#include <optional>
#include <string>

#include "admin/call.h"
#include "admin/result_collector.h"

namespace klamm::admin {

void listConsumerGroupOffsets(Router& router, std::map<std::string, std::optional<TopicPartitions>> groups,
                              const ListGroupOffsetsOptions& options, OutcomesCallback<std::string, OffsetMap> done);
void deleteConsumerGroupOffsets(Router& router, std::string group, TopicPartitions partitions,
                                const AdminOptions& options, OutcomesCallback<TopicPartition, Nothing> done);
void alterConsumerGroupOffsets(Router& router, std::string group, OffsetMap offsets, const AdminOptions& options,
                               OutcomesCallback<TopicPartition, Nothing> done);

}  // namespace klamm::admin
