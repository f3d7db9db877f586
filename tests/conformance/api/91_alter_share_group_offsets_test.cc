// DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets, keys 90 to 92.

#include "conformance/api/share_groups.h"
#include "protocol/92_delete_share_group_offsets.h"

namespace klamm::conformance {
namespace {

using ShareGroupOffsets = ShareGroups;

TEST_F(ShareGroupOffsets, ChangeOnlyWhileTheGroupIsEmpty) {
  startWithTen();
  const protocol::DeleteShareGroupOffsetsRequest deletion{group_, {{topic_}}};
  joinShare("a");
  EXPECT_EQ(setStart(4), ErrorCode::NonEmptyGroup);
  EXPECT_EQ(client_.call(deletion, 0).errorCode, ErrorCode::NonEmptyGroup);
  ASSERT_EQ(beat("a", -1).errorCode, ErrorCode::None);
  EXPECT_EQ(setStart(4), ErrorCode::None);
  EXPECT_EQ(progress().startOffset, 4);
  EXPECT_EQ(progress().lag, 6);
  EXPECT_EQ(client_.call(deletion, 0).responses.at(0).errorCode, ErrorCode::None);
  EXPECT_EQ(progress().startOffset, -1);
}

TEST_F(ShareGroupOffsets, DescribesAStartPastTheEndAndAMissingPartition) {
  startWithTen();
  ASSERT_EQ(setStart(15), ErrorCode::None);
  EXPECT_EQ(progress().lag, isKafka() ? -5 : 0);  // see docs/deviations.md
  if (isKafka()) return;
  EXPECT_EQ(progress(9).startOffset, -1);
}

TEST_F(ShareGroupOffsets, AResetDeliversAcceptedRecordsAgain) {
  startWithTen();
  ASSERT_EQ(acquire(a_), "0-9#1");
  ASSERT_EQ(acknowledge(a_, {{0, 9, {Accept}}}), ErrorCode::None);
  a_ = {"a"};
  ASSERT_EQ(setStart(4), ErrorCode::None);
  EXPECT_EQ(acquire(b_), "4-9#1");
}

}  // namespace
}  // namespace klamm::conformance
