// ShareGroupDescribe, key 77.

#include "protocol/77_share_group_describe.h"

#include "conformance/api/share_groups.h"

namespace klamm::conformance {
namespace {

using ShareGroupDescribe = ShareGroups;

TEST_F(ShareGroupDescribe, ShowsTheStateAndTheAssignment) {
  joinShareGroup("alice");
  const protocol::ShareGroupDescribeRequest request{{group_}};
  const auto group = client_.call(request, /*version=*/1).groups.at(0);
  EXPECT_EQ(group.groupState, "Stable");
  EXPECT_EQ(group.assignorName, "simple");
  EXPECT_THAT(group.members.at(0).assignment.topicPartitions.at(0).partitions, ::testing::UnorderedElementsAre(0, 1));
  EXPECT_EQ(shareHeartbeat("alice", kLeaveEpoch).memberEpoch, kLeaveEpoch);
  EXPECT_EQ(client_.call(request, /*version=*/1).groups.at(0).groupState, "Empty");
}

}  // namespace
}  // namespace klamm::conformance
