#pragma once
// Describes topics with the paged DescribeTopicPartitions API, or with Metadata on brokers that lack it.

#include <string>
#include <vector>

#include "admin/call.h"
#include "admin/result_collector.h"

namespace klamm::admin {

void describeTopics(Router& router, std::vector<std::string> names, const DescribeOptions& options,
                    OutcomesCallback<std::string, TopicDescription> done);
void describeTopicsById(Router& router, std::vector<std::string> ids, const DescribeOptions& options,
                        OutcomesCallback<std::string, TopicDescription> done);

}  // namespace klamm::admin
