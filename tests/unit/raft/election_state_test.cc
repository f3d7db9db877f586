#include "raft/election_state.h"

#include <gtest/gtest.h>

namespace klamm::broker::raft {
namespace {

TEST(ElectionState, WritesTheSameFileAsKafka) {
  const ElectionState state{.leaderId = 1, .leaderEpoch = 4, .voters = {1}};
  EXPECT_EQ(state.toJson(), R"({"clusterId":"","leaderId":1,"leaderEpoch":4,"votedId":-1,"appliedOffset":0,)"
                            R"("currentVoters":[{"voterId":1}],"data_version":0})");
  EXPECT_EQ(ElectionState::fromJson(state.toJson()).value(), state);
}

TEST(ElectionState, ReadsVersion1WhichHasNoVoters) {
  const auto state = ElectionState::fromJson(
      R"({"leaderId":-1,"leaderEpoch":7,"votedId":3,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1})");
  ASSERT_TRUE(state);
  EXPECT_EQ(state->leaderEpoch, 7);
  EXPECT_EQ(state->voted.id, 3);
  EXPECT_TRUE(state->voters.empty());
}

TEST(ElectionState, RejectsMalformedInputAndNamesTheFile) {
  for (const char* text :
       {"", "{", "[]", "null", R"({"leaderId":1,"leaderEpoch":"4","votedId":-1,"data_version":0})",
        R"({"leaderId":1,"leaderEpoch":-2147483648,"votedId":-1,"data_version":0})",
        R"({"leaderId":4294967297,"leaderEpoch":4,"votedId":-1,"data_version":0})", R"({"data_version":0})",
        R"({"leaderId":1,"leaderEpoch":4,"votedId":-1,"data_version":9})",
        R"({"leaderId":1,"leaderEpoch":4,"votedId":-1,"data_version":0,"currentVoters":[{"x":1}]})"}) {
    const auto state = ElectionState::fromJson(text);
    ASSERT_FALSE(state) << text;
    EXPECT_NE(state.error().context().find("quorum-state"), std::string::npos);
  }
}

TEST(ElectionState, WritesVersion1ForADynamicQuorum) {
  const ElectionState state{.leaderEpoch = 5, .voted = {2, Uuid{7, 8}}};
  EXPECT_EQ(ElectionState::fromJson(state.toJson()).value(), state);
  EXPECT_NE(state.toJson().find(R"("data_version":1)"), std::string::npos);
}

}  // namespace
}  // namespace klamm::broker::raft
