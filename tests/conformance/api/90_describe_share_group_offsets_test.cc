// DescribeShareGroupOffsets, key 90.

#include "conformance/api/share_groups.h"

namespace klamm::conformance {
namespace {

using DescribeShareGroupOffsets = ShareGroups;

TEST_F(DescribeShareGroupOffsets, DescribesAStartPastTheEndAndAMissingPartition) {
  createGroupWithTenRecords();
  ASSERT_EQ(alterStartOffset(15), ErrorCode::None);
  EXPECT_EQ(describeShareOffsets().lag, isKafka() ? -5 : 0);  // see docs/deviations.md
  if (isKafka()) return;
  EXPECT_EQ(describeShareOffsets(9).startOffset, -1);
}

TEST_F(DescribeShareGroupOffsets, ListsARepeatedPartitionOnce) {
  createGroupWithTenRecords();
  protocol::DescribeShareGroupOffsetsRequest request{.groups = {{.groupId = group_}}};
  request.groups[0].topics = {{topic_, {0, 0}}, {topic_, {0}}};
  const auto topics = client_.call(request, /*version=*/1).groups.at(0).topics;
  ASSERT_EQ(topics.size(), 1U);
  ASSERT_EQ(topics[0].partitions.size(), 1U);
  EXPECT_EQ(topics[0].partitions[0].lag, 10);
}

}  // namespace
}  // namespace klamm::conformance
