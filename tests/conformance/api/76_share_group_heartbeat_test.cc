// ShareGroupHeartbeat, key 76, and ShareGroupDescribe, key 77.

#include "conformance/api/share_groups.h"
#include "protocol/77_share_group_describe.h"

namespace klamm::conformance {
namespace {

using ShareGroupHeartbeat = ShareGroups;

TEST_F(ShareGroupHeartbeat, AssignsPartitionsAndChecksEpochs) {
  EXPECT_EQ(beat("a", 1).errorCode, ErrorCode::GroupIdNotFound);
  const std::int32_t epoch = joinShare("a");
  EXPECT_EQ(beat("a", epoch + 9).errorCode, ErrorCode::FencedMemberEpoch);
  EXPECT_EQ(beat("b", epoch).errorCode, ErrorCode::UnknownMemberId);
  const protocol::ShareGroupDescribeRequest request{{group_}};
  const auto group = client_.call(request, 1).groups.at(0);
  EXPECT_EQ(group.groupState, "Stable");
  EXPECT_EQ(group.assignorName, "simple");
  EXPECT_THAT(group.members.at(0).assignment.topicPartitions.at(0).partitions, ::testing::UnorderedElementsAre(0, 1));
  EXPECT_EQ(beat("a", -1).memberEpoch, -1);
  EXPECT_EQ(client_.call(request, 1).groups.at(0).groupState, "Empty");
}

TEST_F(ShareGroupHeartbeat, KeepsConsumersOutOfTheGroup) {
  ASSERT_EQ(beat("a", 0).errorCode, ErrorCode::None);
  EXPECT_EQ(commit("", -1), ErrorCode::GroupIdNotFound);
  EXPECT_EQ(join({}).errorCode, ErrorCode::InconsistentGroupProtocol);
}

}  // namespace
}  // namespace klamm::conformance
