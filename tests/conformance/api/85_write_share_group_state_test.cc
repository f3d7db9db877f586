// WriteShareGroupState, key 85.

#include "conformance/api/share_states.h"

namespace klamm::conformance {
namespace {

using WriteShareGroupState = ShareStates;

TEST_F(WriteShareGroupState, ALateWriteTakesNothingBack) {
  EXPECT_EQ(writeState({.stateEpoch = 50, .startOffset = 5, .stateBatches = {{7, 8, 2, 2}}}), ErrorCode::None);
  EXPECT_EQ(writeState({.stateEpoch = 50, .startOffset = 3, .stateBatches = {{3, 8, 0, 1}}}), ErrorCode::None);
  using Batch = protocol::ReadShareGroupStateResponse::StateBatch;
  EXPECT_EQ(readState().startOffset, 5);
  EXPECT_THAT(readState().stateBatches, ElementsAre(Batch{5, 6, 0, 1}, Batch{7, 8, 2, 2}));
}

}  // namespace
}  // namespace klamm::conformance
