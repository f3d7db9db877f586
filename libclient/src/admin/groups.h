#pragma once
// Listing, describing and deleting groups, and removing their members.

#include <string>
#include <vector>

#include "admin/call.h"
#include "admin/result_collector.h"

namespace klamm::admin {

void listGroups(Router& router, const ListGroupsOptions& options, OutcomeCallback<std::vector<GroupListing>> done);
void describeConsumerGroups(Router& router, std::vector<std::string> groups, const DescribeOptions& options,
                            OutcomesCallback<std::string, ConsumerGroupDescription> done);
void describeClassicGroups(Router& router, std::vector<std::string> groups, const DescribeOptions& options,
                           OutcomesCallback<std::string, ClassicGroupDescription> done);
void describeShareGroups(Router& router, std::vector<std::string> groups, const DescribeOptions& options,
                         OutcomesCallback<std::string, ShareGroupDescription> done);
void removeMembersFromConsumerGroup(Router& router, std::string group, std::vector<std::string> instanceIds,
                                    const RemoveMembersOptions& options, TextOutcomes done);
void removeAllMembersFromConsumerGroup(Router& router, std::string group, const RemoveMembersOptions& options,
                                       OutcomeCallback<Nothing> done);
void deleteConsumerGroups(Router& router, std::vector<std::string> groups, const AdminOptions& options,
                          TextOutcomes done);
void deleteShareGroups(Router& router, std::vector<std::string> groups, const AdminOptions& options, TextOutcomes done);

}  // namespace klamm::admin
