#pragma once
// The levels of the cluster's features (KIP-584).

#include <map>
#include <string>

#include "admin/call.h"
#include "admin/result_collector.h"

namespace klamm::admin {

void describeFeatures(Router& router, const DescribeNodeOptions& options, OutcomeCallback<FeatureMetadata> done);
void updateFeatures(Router& router, std::map<std::string, FeatureUpdate> updates, const AlterOptions& options,
                    TextOutcomes done);

}  // namespace klamm::admin
