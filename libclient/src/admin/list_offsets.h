#pragma once
// Lists offsets.

#include <map>

#include "admin/call.h"
#include "admin/result_collector.h"

namespace klamm::admin {

void listOffsets(Router& router, std::map<TopicPartition, OffsetSpec> partitions, const ListOffsetsOptions& options,
                 OutcomesCallback<TopicPartition, ListedOffset> done);

}  // namespace klamm::admin
