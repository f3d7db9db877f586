// Vote, key 52.

#include "protocol/52_vote.h"

#include "conformance/api/controller.h"

namespace klamm::conformance {
namespace {

class Vote : public Controller {};

TEST_F(Vote, TheLeaderRejectsCandidatesOfItsOwnEpochInEveryVersion) {
  for (std::int16_t version = 0; version <= 2; ++version) {
    SCOPED_TRACE(version);
    protocol::VoteRequest request;
    auto& partition = addMetadataPartition(request.topics);
    partition.replicaId = 2;
    partition.replicaEpoch = epoch_;
    partition.preVote = version == 2;
    const auto result = client_.call(request, version).topics.at(0).partitions.at(0);
    EXPECT_EQ(result.errorCode, ErrorCode::None);
    EXPECT_FALSE(result.voteGranted);
    EXPECT_EQ(result.leaderId, 1);
    partition.replicaEpoch = epoch_ - 1;
    EXPECT_NE(client_.call(request, version).topics.at(0).partitions.at(0).errorCode, ErrorCode::None);
    expectRejectsOtherCluster<protocol::VoteRequest>(version);
  }
}

}  // namespace
}  // namespace klamm::conformance
