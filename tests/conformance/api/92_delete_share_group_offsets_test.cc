// DeleteShareGroupOffsets, key 92.

#include "protocol/92_delete_share_group_offsets.h"

#include "conformance/api/share_groups.h"

namespace klamm::conformance {
namespace {

using DeleteShareGroupOffsets = ShareGroups;

TEST_F(DeleteShareGroupOffsets, RemovesTheStateOfAnEmptyGroup) {
  createGroupWithTenRecords();
  const protocol::DeleteShareGroupOffsetsRequest request{group_, {{topic_}}};
  EXPECT_EQ(client_.call(request, /*version=*/0).responses.at(0).errorCode, ErrorCode::None);
  EXPECT_EQ(describeShareOffsets().startOffset, -1);
  EXPECT_EQ(client_.call(request, /*version=*/0).responses.at(0).errorCode, ErrorCode::UnknownTopicOrPartition);
  ASSERT_EQ(shareHeartbeat("alice", kJoinEpoch).errorCode, ErrorCode::None);
  EXPECT_EQ(client_.call(request, /*version=*/0).errorCode, ErrorCode::NonEmptyGroup);
}

}  // namespace
}  // namespace klamm::conformance
