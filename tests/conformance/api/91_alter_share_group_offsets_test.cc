// AlterShareGroupOffsets, key 91.

#include "conformance/api/share_groups.h"

namespace klamm::conformance {
namespace {

using AlterShareGroupOffsets = ShareGroups;

TEST_F(AlterShareGroupOffsets, NeedsAnEmptyGroup) {
  createGroupWithTenRecords();
  joinShareGroup("alice");
  EXPECT_EQ(alterStartOffset(4), ErrorCode::NonEmptyGroup);
  EXPECT_EQ(describeShareOffsets().startOffset, 0);
}

TEST_F(AlterShareGroupOffsets, AResetDeliversAcceptedRecordsAgain) {
  createGroupWithTenRecords();
  ASSERT_THAT(acquire(alice_), ElementsAre(offsets(0, 9)));
  ASSERT_EQ(acknowledge(alice_, {accept(0, 9)}), ErrorCode::None);
  dropConnection(alice_);
  ASSERT_EQ(alterStartOffset(4), ErrorCode::None);
  EXPECT_THAT(acquire(bob_), ElementsAre(offsets(4, 9)));
}

}  // namespace
}  // namespace klamm::conformance
