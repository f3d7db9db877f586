// DeleteShareGroupState, key 86.

#include "protocol/86_delete_share_group_state.h"

#include "conformance/api/share_states.h"

namespace klamm::conformance {
namespace {

using DeleteShareGroupState = ShareStates;

TEST_F(DeleteShareGroupState, CanBeRepeatedAndLeavesNothingToWriteTo) {
  for (int i = 0; i < 2; ++i)
    EXPECT_EQ(callForPartition<protocol::DeleteShareGroupStateRequest>({}).errorCode, ErrorCode::None);
  EXPECT_EQ(writeState({.stateEpoch = 50}), ErrorCode::InvalidRequest);
}

}  // namespace
}  // namespace klamm::conformance
