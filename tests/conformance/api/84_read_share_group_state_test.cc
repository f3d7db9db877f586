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

TEST_F(ReadShareGroupState, TheHighestEpochOfARepeatedPartitionFencesTheOthers) {
  protocol::ReadShareGroupStateRequest request{.groupId = group_};
  for (int i = 0; i < 30; ++i) request.topics.push_back({topicId_, {{.leaderEpoch = i == 20 ? 7 : 1}}});
  std::vector<ErrorCode> errors;
  const auto response = client_.call(request, /*version=*/0);
  for (const auto& topic : response.results)
    for (const auto& partition : topic.partitions) errors.push_back(partition.errorCode);
  std::vector<ErrorCode> expected(10, ErrorCode::None);
  expected.insert(expected.end(), 9, ErrorCode::FencedLeaderEpoch);
  if (isKafka())
    EXPECT_EQ(errors.size(), 1U);  // see docs/deviations.md
  else
    EXPECT_EQ(errors, expected);
  EXPECT_EQ(readState(6).errorCode, ErrorCode::FencedLeaderEpoch);
  EXPECT_EQ(readState(7).errorCode, ErrorCode::None);
}

}  // namespace
}  // namespace klamm::conformance
