// DescribeShareGroupOffsets, key 90.

#include "conformance/api/share_groups.h"

namespace klamm::conformance {
namespace {

using DescribeShareGroupOffsets = ShareGroups;

TEST_F(DescribeShareGroupOffsets, DescribesAStartPastTheEndAndAMissingPartition) {
  startWithTen();
  ASSERT_EQ(setStart(15), ErrorCode::None);
  EXPECT_EQ(progress().lag, isKafka() ? -5 : 0);  // see docs/deviations.md
  if (isKafka()) return;
  EXPECT_EQ(progress(9).startOffset, -1);
}

}  // namespace
}  // namespace klamm::conformance
