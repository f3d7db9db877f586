// WriteShareGroupState, key 85.

#include "conformance/api/share_states.h"

namespace klamm::conformance {
namespace {

using WriteShareGroupState = ShareStates;

TEST_F(WriteShareGroupState, ALateWriteTakesNothingBack) {
  EXPECT_EQ(writeState({.stateEpoch = 50,
                        .startOffset = 5,
                        .stateBatches = {{.firstOffset = 7, .lastOffset = 8, .deliveryState = 2, .deliveryCount = 2}}}),
            ErrorCode::None);
  EXPECT_EQ(writeState({.stateEpoch = 50,
                        .startOffset = 3,
                        .stateBatches = {{.firstOffset = 3, .lastOffset = 8, .deliveryState = 0, .deliveryCount = 1}}}),
            ErrorCode::None);
  using Batch = protocol::ReadShareGroupStateResponse::StateBatch;
  EXPECT_EQ(readState().startOffset, 5);
  EXPECT_THAT(readState().stateBatches,
              ElementsAre(Batch{.firstOffset = 5, .lastOffset = 6, .deliveryState = 0, .deliveryCount = 1},
                          Batch{.firstOffset = 7, .lastOffset = 8, .deliveryState = 2, .deliveryCount = 2}));
}

TEST_F(WriteShareGroupState, StoresEveryEntryOfARepeatedPartitionUnlessItIsFenced) {
  constexpr int kFenced = 20;
  protocol::WriteShareGroupStateRequest request{.groupId = group_, .topics = {{.topicId = topicId_}}};
  for (int i = 0; i < 30; ++i) {
    const std::int64_t offset = 100 + i;
    request.topics[0].partitions.push_back(
        {.stateEpoch = i == kFenced ? 49 : 50,
         .startOffset = i == 15 ? 5 : 3,
         .stateBatches = {{.firstOffset = offset, .lastOffset = offset, .deliveryState = 2, .deliveryCount = 1}}});
  }
  const auto results = client_.call(request, /*version=*/1).results.at(0).partitions;
  using Batch = protocol::ReadShareGroupStateResponse::StateBatch;
  EXPECT_EQ(readState().startOffset, 5);
  EXPECT_THAT(readState().stateBatches,
              ElementsAre(Batch{.firstOffset = 100, .lastOffset = 119, .deliveryState = 2, .deliveryCount = 1},
                          Batch{.firstOffset = 121, .lastOffset = 129, .deliveryState = 2, .deliveryCount = 1}));
  ASSERT_EQ(results.size(), isKafka() ? 1U : 30U);  // see docs/deviations.md
  for (std::size_t i = 0; i < results.size(); ++i)
    EXPECT_EQ(results[i].errorCode, i == kFenced ? ErrorCode::FencedStateEpoch : ErrorCode::None) << i;
}

}  // namespace
}  // namespace klamm::conformance
