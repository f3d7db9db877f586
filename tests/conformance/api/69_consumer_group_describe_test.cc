// ConsumerGroupDescribe, key 69.

#include "conformance/api/consumer_groups.h"

namespace klamm::conformance {
namespace {

class ConsumerGroupDescribe : public ConsumerGroups {
 protected:
  /// Returns "type protocol state" if ListGroups reports the group.
  std::string listed(const protocol::ListGroupsRequest& request) {
    for (const auto& group : client_.call(request, /*version=*/5).groups)
      if (group.groupId == group_) return group.groupType + " " + group.protocolType + " " + group.groupState;
    return "";
  }
};

TEST_F(ConsumerGroupDescribe, ReportsMembersWithBothAssignments) {
  HeartbeatRequest first = heartbeatRequest("a", kJoinEpoch);
  first.rackId = "r";
  first.serverAssignor = "range";
  consumerHeartbeat(first);
  consumerHeartbeat(heartbeatRequest("b", kJoinEpoch));
  awaitAssigned(heartbeatRequest("a", /*epoch=*/2, /*owned=*/{0, 1}), 1);
  for (std::int16_t version = 0; version <= 1; ++version) {
    const auto group = describeConsumerGroup(version);
    EXPECT_EQ(std::tuple(group.groupState, group.groupEpoch, group.assignmentEpoch, group.assignorName),
              std::tuple("Reconciling", 3, 3, "range"));
    EXPECT_EQ(group.authorizedOperations, 0b1101'0100'1000);
    ASSERT_EQ(group.members.size(), 2U);
    const auto& a = group.members[group.members[0].memberId == "a" ? 0 : 1];
    EXPECT_EQ(std::tuple(a.instanceId, a.rackId, a.memberEpoch, a.clientId, a.subscribedTopicRegex, a.memberType),
              std::tuple(std::nullopt, "r", 2, "conformance", "", version == 0 ? -1 : 1));
    EXPECT_THAT(a.subscribedTopicNames, ElementsAre(topic_));
    EXPECT_EQ(a.assignment.topicPartitions.at(0).topicName, topic_);
    EXPECT_EQ(a.assignment.topicPartitions.at(0).partitions.size(), 2U) << "includes the one being revoked";
    EXPECT_THAT(a.targetAssignment.topicPartitions.at(0).partitions, ElementsAre(0));
  }
}

TEST_F(ConsumerGroupDescribe, EachTypeOfGroupHasItsOwnApi) {
  EXPECT_EQ(describeConsumerGroup().errorMessage, "Group " + group_ + " not found.");
  EXPECT_EQ(client_.call(protocol::ConsumerGroupDescribeRequest{{""}}, /*version=*/1).groups.at(0).errorCode,
            ErrorCode::InvalidGroupId);
  commit("", kNoGeneration);
  EXPECT_EQ(describeConsumerGroup().errorCode, ErrorCode::GroupIdNotFound);
  EXPECT_EQ(describeConsumerGroup().errorMessage, "Group " + group_ + " is not a consumer group.");
  consumerHeartbeat(heartbeatRequest("a", kJoinEpoch));
  EXPECT_EQ(describe(/*version=*/6).errorMessage, "Group " + group_ + " is not a classic group.");
  EXPECT_EQ(describe(/*version=*/5).groupState, "Dead");
  EXPECT_EQ(listed({{"stable"}, {"Consumer"}}), "consumer consumer Stable");
  EXPECT_EQ(listed({{}, {"classic"}}), "");
  EXPECT_EQ(listed({{"Reconciling", "Empty"}}), "");
}

}  // namespace
}  // namespace klamm::conformance
