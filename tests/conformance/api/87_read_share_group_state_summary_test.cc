// ReadShareGroupStateSummary, key 87.

#include "protocol/87_read_share_group_state_summary.h"

#include "conformance/api/share_states.h"

namespace klamm::conformance {
namespace {

using ReadShareGroupStateSummary = ShareStates;

TEST_F(ReadShareGroupStateSummary, ReportsProgressAndFencesNobody) {
  using Request = protocol::ReadShareGroupStateSummaryRequest;
  EXPECT_EQ(callForPartition<Request>({.leaderEpoch = 9}).startOffset, 3);
  EXPECT_EQ(writeState({.stateEpoch = 50, .startOffset = 3, .deliveryCompleteCount = 2}), ErrorCode::None);
  EXPECT_EQ(callForPartition<Request>({}, /*version=*/1).deliveryCompleteCount, 2);
  EXPECT_EQ(callForPartition<Request>({.partition = 1}).startOffset, -1);
}

}  // namespace
}  // namespace klamm::conformance
