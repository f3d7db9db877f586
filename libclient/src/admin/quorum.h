#pragma once
// The metadata quorum, and the registrations of brokers and controllers.

#include <cstdint>
#include <string>
#include <vector>

#include "admin/call.h"
#include "admin/result_collector.h"

namespace klamm::admin {

void unregisterBroker(Router& router, std::int32_t brokerId, const AdminOptions& options,
                      OutcomeCallback<Nothing> done);
void unregisterController(Router& router, std::int32_t controllerId, const AdminOptions& options,
                          OutcomeCallback<Nothing> done);
void describeMetadataQuorum(Router& router, const DescribeOptions& options, OutcomeCallback<QuorumInfo> done);
void addRaftVoter(Router& router, std::int32_t voterId, std::string voterDirectoryId,
                  std::vector<RaftVoterEndpoint> endpoints, const RaftVoterOptions& options,
                  OutcomeCallback<Nothing> done);
void removeRaftVoter(Router& router, std::int32_t voterId, std::string voterDirectoryId,
                     const RaftVoterOptions& options, OutcomeCallback<Nothing> done);

}  // namespace klamm::admin
