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

TEST_F(InitializeShareGroupState, AnEntryOfARepeatedPartitionFencesTheFollowingOnes) {
  const protocol::InitializeShareGroupStateRequest request{.groupId = group_,
                                                           .topics = {{topicId_,
                                                                       {{.stateEpoch = 51, .startOffset = 1},
                                                                        {.stateEpoch = 53, .startOffset = 2},
                                                                        {.stateEpoch = 52, .startOffset = 9}}}}};
  const auto results = client_.call(request, /*version=*/0).results.at(0).partitions;
  ASSERT_EQ(results.size(), isKafka() ? 1U : 3U);  // see docs/deviations.md
  EXPECT_EQ(results.back().errorCode, ErrorCode::FencedStateEpoch);
  EXPECT_EQ(readState().stateEpoch, 53);
  EXPECT_EQ(readState().startOffset, 2);
}

}  // namespace
}  // namespace klamm::conformance
