#pragma once
// Creates, deletes and lists topics, and adds partitions.

#include <map>
#include <string>
#include <vector>

#include "admin/call.h"
#include "admin/result_collector.h"

namespace klamm::admin {

void createTopics(Router& router, std::vector<NewTopic> topics, const CreateOptions& options,
                  OutcomesCallback<std::string, CreatedTopic> done);
void deleteTopics(Router& router, std::vector<std::string> names, const DeleteTopicsOptions& options,
                  TextOutcomes done);
void deleteTopicsById(Router& router, std::vector<std::string> ids, const DeleteTopicsOptions& options,
                      TextOutcomes done);
void listTopics(Router& router, const ListTopicsOptions& options,
                OutcomeCallback<std::map<std::string, TopicListing>> done);
void createPartitions(Router& router, std::map<std::string, NewPartitions> topics, const CreateOptions& options,
                      TextOutcomes done);

}  // namespace klamm::admin
