// DescribeGroups, key 15.

#include "conformance/api/groups.h"

namespace klamm::conformance {
namespace {

class DescribeGroups : public Groups {};

TEST_F(DescribeGroups, AMissingGroupIsReportedAsDeadAndIsAnErrorFromVersion6) {
  for (std::int16_t version = 0; version <= 6; ++version) {
    const auto missing = describe(version);
    EXPECT_EQ(missing.groupState, "Dead");
    EXPECT_EQ(missing.errorCode, version < 6 ? ErrorCode::None : ErrorCode::GroupIdNotFound) << version;
  }
  EXPECT_EQ(describe(/*version=*/6).errorMessage, "Group " + group_ + " not found.");
}

TEST_F(DescribeGroups, ShowsEachState) {
  EXPECT_EQ(commit("", kNoGeneration), ErrorCode::None);
  EXPECT_EQ(describe(/*version=*/6).groupState, "Empty");
  EXPECT_EQ(describe(/*version=*/6).protocolType, "");
  const auto joined = joinRetryingWithMemberId({});
  const auto completing = describe(/*version=*/6);
  EXPECT_EQ(completing.groupState, "CompletingRebalance");
  EXPECT_EQ(completing.protocolData, "");
  EXPECT_TRUE(completing.members.front().memberMetadata.empty());
  EXPECT_EQ(sync(joined.memberId, 1).errorCode, ErrorCode::None);
  const auto stable = describe(/*version=*/6);
  EXPECT_EQ(stable.groupState, "Stable");
  EXPECT_EQ(stable.protocolType, "consumer");
  EXPECT_EQ(stable.protocolData, "range");
  EXPECT_EQ(stable.members.front().memberId, joined.memberId);
  EXPECT_EQ(stable.members.front().clientId, "conformance");
  EXPECT_EQ(stable.members.front().clientHost, "/127.0.0.1");
  EXPECT_EQ(stable.members.front().memberMetadata, subscription({topic_}));
  EXPECT_EQ(stable.members.front().memberAssignment.text(), "A");
  EXPECT_EQ(leave(joined.memberId), ErrorCode::None);
  EXPECT_EQ(describe(/*version=*/6).groupState, "Empty");
  EXPECT_EQ(describe(/*version=*/6).protocolType, "consumer");
}

TEST_F(DescribeGroups, ReturnsAuthorizedOperationsOnRequest) {
  protocol::DescribeGroupsRequest request;
  request.groups = {group_, group_};
  request.includeAuthorizedOperations = true;
  const auto old = client_.call(request, /*version=*/5);
  ASSERT_EQ(old.groups.size(), 2U);
  EXPECT_EQ(old.groups.front().authorizedOperations, 3400);
  EXPECT_EQ(client_.call(request, /*version=*/6).groups.front().authorizedOperations, INT32_MIN);
}

}  // namespace
}  // namespace klamm::conformance
