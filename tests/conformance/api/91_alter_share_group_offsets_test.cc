// AlterShareGroupOffsets, key 91.

#include "conformance/api/share_groups.h"

namespace klamm::conformance {
namespace {

using AlterShareGroupOffsets = ShareGroups;

TEST_F(AlterShareGroupOffsets, NeedsAnEmptyGroup) {
  startWithTen();
  joinShare("a");
  EXPECT_EQ(setStart(4), ErrorCode::NonEmptyGroup);
  EXPECT_EQ(progress().startOffset, 0);
}

TEST_F(AlterShareGroupOffsets, AResetDeliversAcceptedRecordsAgain) {
  startWithTen();
  ASSERT_EQ(acquire(a_), "0-9#1");
  ASSERT_EQ(acknowledge(a_, {{0, 9, {Accept}}}), ErrorCode::None);
  a_ = {"a"};
  ASSERT_EQ(setStart(4), ErrorCode::None);
  EXPECT_EQ(acquire(b_), "4-9#1");
}

}  // namespace
}  // namespace klamm::conformance
