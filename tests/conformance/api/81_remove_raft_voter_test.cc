// RemoveRaftVoter, key 81.

#include "protocol/81_remove_raft_voter.h"

#include "conformance/api/controller.h"

namespace klamm::conformance {
namespace {

class RemoveRaftVoter : public Controller {};

TEST_F(RemoveRaftVoter, ValidatesTheVoterAndRequiresADynamicQuorum) {
  protocol::RemoveRaftVoterRequest request{.clusterId = clusterId_, .voterId = 2};
  EXPECT_EQ(client_.call(request, /*version=*/0).errorCode, ErrorCode::InvalidRequest)
      << "should require a directory id";
  request.voterDirectoryId = {.high = 2, .low = 2};
  EXPECT_EQ(client_.call(request, /*version=*/0).errorCode, ErrorCode::UnsupportedVersion);
  expectRejectsOtherCluster<protocol::RemoveRaftVoterRequest>(/*version=*/0);
}

}  // namespace
}  // namespace klamm::conformance
