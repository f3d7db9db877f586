#pragma once
// Describes the cluster; lists, describes and changes configurations.

#include <map>
#include <set>
#include <vector>

#include "admin/call.h"
#include "admin/result_collector.h"

namespace klamm::admin {

void describeCluster(Router& router, const DescribeClusterOptions& options, OutcomeCallback<ClusterDescription> done);
void listConfigResources(Router& router, std::set<ConfigResource::Type> types, const AdminOptions& options,
                         OutcomeCallback<std::vector<ConfigResource>> done);
void describeConfigs(Router& router, std::vector<ConfigResource> resources, const DescribeConfigsOptions& options,
                     OutcomesCallback<ConfigResource, std::vector<ConfigEntry>> done);
void incrementalAlterConfigs(Router& router, std::map<ConfigResource, std::vector<AlterConfigOp>> changes,
                             const AlterOptions& options, OutcomesCallback<ConfigResource, Nothing> done);

}  // namespace klamm::admin
