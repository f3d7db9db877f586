#pragma once
// Deletes the oldest records of partitions.

#include <map>

#include "admin/call.h"
#include "admin/result_collector.h"

namespace klamm::admin {

void deleteRecords(Router& router, std::map<TopicPartition, RecordsToDelete> partitions, const AdminOptions& options,
                   OutcomesCallback<TopicPartition, DeletedRecords> done);

}  // namespace klamm::admin
