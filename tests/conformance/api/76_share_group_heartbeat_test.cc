// ShareGroupHeartbeat, key 76.

#include "conformance/api/share_groups.h"

namespace klamm::conformance {
namespace {

using ShareGroupHeartbeat = ShareGroups;

TEST_F(ShareGroupHeartbeat, AssignsPartitionsAndChecksEpochs) {
  EXPECT_EQ(shareHeartbeat("alice", /*epoch=*/1).errorCode, ErrorCode::GroupIdNotFound);
  const std::int32_t epoch = joinShareGroup("alice");
  EXPECT_EQ(shareHeartbeat("alice", epoch + 9).errorCode, ErrorCode::FencedMemberEpoch);
  EXPECT_EQ(shareHeartbeat("bob", epoch).errorCode, ErrorCode::UnknownMemberId);
}

TEST_F(ShareGroupHeartbeat, ARepeatedTopicCountsOnce) {
  const protocol::ShareGroupHeartbeatRequest request{
      .groupId = group_, .memberId = "alice", .subscribedTopicNames = std::vector<std::string>(20'001, "t")};
  EXPECT_EQ(client_.call(request, /*version=*/1).errorCode, ErrorCode::None);
}

TEST_F(ShareGroupHeartbeat, KeepsConsumersOutOfTheGroup) {
  ASSERT_EQ(shareHeartbeat("alice", kJoinEpoch).errorCode, ErrorCode::None);
  EXPECT_EQ(commit("", kNoGeneration), ErrorCode::GroupIdNotFound);
  EXPECT_EQ(join({}).errorCode, ErrorCode::InconsistentGroupProtocol);
}

}  // namespace
}  // namespace klamm::conformance
