// ReadShareGroupState, key 84.

#include "conformance/api/share_states.h"

namespace klamm::conformance {
namespace {

using ReadShareGroupState = ShareStates;

TEST_F(ReadShareGroupState, FencesTheFormerLeader) {
  EXPECT_EQ(readState(2).stateEpoch, 50);
  EXPECT_EQ(readState(1).errorCode, ErrorCode::FencedLeaderEpoch);
  EXPECT_EQ(writeState({.stateEpoch = 50, .leaderEpoch = 1}), ErrorCode::FencedLeaderEpoch);
}

}  // namespace
}  // namespace klamm::conformance
