// UpdateRaftVoter, key 82.

#include "protocol/82_update_raft_voter.h"

#include "conformance/api/controller.h"

namespace klamm::conformance {
namespace {

class UpdateRaftVoter : public Controller {};

TEST_F(UpdateRaftVoter, RejectsOtherEpochsAndClusters) {
  const auto fenced = client_.call(protocol::UpdateRaftVoterRequest{clusterId_, epoch_ - 1}, /*version=*/0);
  EXPECT_EQ(fenced.errorCode, ErrorCode::FencedLeaderEpoch);
  EXPECT_EQ(fenced.currentLeader.leaderId, 1);
  EXPECT_EQ(fenced.currentLeader.leaderEpoch, epoch_);
  EXPECT_EQ(client_.call(protocol::UpdateRaftVoterRequest{clusterId_, epoch_ + 1}, /*version=*/0).errorCode,
            ErrorCode::UnknownLeaderEpoch);
  expectRejectsOtherCluster<protocol::UpdateRaftVoterRequest>(/*version=*/0);
}

}  // namespace
}  // namespace klamm::conformance
