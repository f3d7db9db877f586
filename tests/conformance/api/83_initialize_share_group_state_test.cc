// InitializeShareGroupState, key 83.

#include "conformance/api/share_states.h"

namespace klamm::conformance {
namespace {

using InitializeShareGroupState = ShareStates;

TEST_F(InitializeShareGroupState, FencesOlderStateEpochs) {
  EXPECT_EQ(initialize(51, 1), ErrorCode::None);
  EXPECT_EQ(initialize(50, 9), ErrorCode::FencedStateEpoch);
  EXPECT_EQ(writeState({.stateEpoch = 50, .startOffset = 9}), ErrorCode::FencedStateEpoch);
  EXPECT_EQ(readState().startOffset, 1);
}

}  // namespace
}  // namespace klamm::conformance
