// ElectLeaders, key 43.

#include "protocol/43_elect_leaders.h"

#include "conformance/api/topics.h"

namespace klamm::conformance {
namespace {

class ElectLeaders : public Topics {};

TEST_F(ElectLeaders, ReturnsAResultPerPartitionInEveryVersion) {
  for (std::int16_t version = 0; version <= 2; ++version) {
    SCOPED_TRACE(version);
    protocol::ElectLeadersRequest request;
    request.electionType = version == 2 ? 1 : 0;
    request.topicPartitions.emplace().push_back({topic_, {0, 2}});
    const auto results = client_.call(request, version).replicaElectionResults.at(0).partitionResult;
    EXPECT_EQ(results.at(0).errorCode, ErrorCode::ElectionNotNeeded);
    EXPECT_EQ(results.at(1).errorCode, ErrorCode::UnknownTopicOrPartition);
  }
}

}  // namespace
}  // namespace klamm::conformance
