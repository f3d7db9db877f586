// AddRaftVoter, key 80.

#include "protocol/80_add_raft_voter.h"

#include "conformance/api/controller.h"

namespace klamm::conformance {
namespace {

class AddRaftVoter : public Controller {};

TEST_F(AddRaftVoter, ValidatesTheVoterAndRequiresADynamicQuorumInEveryVersion) {
  for (std::int16_t version = 0; version <= 1; ++version) {
    SCOPED_TRACE(version);
    protocol::AddRaftVoterRequest request{.clusterId = clusterId_, .timeoutMs = 5000, .voterId = 2};
    request.listeners.push_back({"CONTROLLER", "127.0.0.1", 1});
    EXPECT_EQ(client_.call(request, version).errorCode, ErrorCode::InvalidRequest) << "should require a directory id";
    request.voterDirectoryId = {.high = 2, .low = 2};
    EXPECT_EQ(client_.call(request, version).errorCode, ErrorCode::UnsupportedVersion);
    expectRejectsOtherCluster<protocol::AddRaftVoterRequest>(version);
  }
}

}  // namespace
}  // namespace klamm::conformance
