// ConsumerGroupHeartbeat, key 68, and the other group APIs on a consumer group.

#include "conformance/api/consumer_groups.h"

namespace klamm::conformance {
namespace {

class ConsumerGroupHeartbeat : public ConsumerGroups {};

TEST_F(ConsumerGroupHeartbeat, RejectsMalformedRequests) {
  const std::vector<std::function<void(HeartbeatRequest&)>> defects = {
      [](HeartbeatRequest& request) { request.memberId = ""; },
      [](HeartbeatRequest& request) { request.groupId = " "; },
      [](HeartbeatRequest& request) { request.instanceId = ""; },
      [](HeartbeatRequest& request) { request.rackId = ""; },
      [](HeartbeatRequest& request) { request.memberEpoch = -3; },
      [](HeartbeatRequest& request) { request.memberEpoch = kStaticLeaveEpoch; },
      [](HeartbeatRequest& request) { request.rebalanceTimeoutMs = -1; },
      [](HeartbeatRequest& request) { request.topicPartitions.reset(); },
      [](HeartbeatRequest& request) { request.topicPartitions->emplace_back(); },
      [](HeartbeatRequest& request) { request.subscribedTopicNames.reset(); },
  };
  for (std::size_t i = 0; i < defects.size(); ++i) {
    HeartbeatRequest request = heartbeatRequest("a", kJoinEpoch);
    defects[i](request);
    EXPECT_EQ(consumerHeartbeat(request).errorCode, ErrorCode::InvalidRequest) << i;
  }
  HeartbeatRequest request = heartbeatRequest("a", kJoinEpoch);
  request.subscribedTopicRegex = "(?=x)";
  EXPECT_EQ(consumerHeartbeat(request).errorCode, ErrorCode::InvalidRegularExpression);
  request.serverAssignor = "sticky";
  EXPECT_EQ(consumerHeartbeat(request).errorCode, ErrorCode::UnsupportedAssignor);
  EXPECT_EQ(consumerHeartbeat(heartbeatRequest("a", /*epoch=*/1)).errorCode, ErrorCode::GroupIdNotFound);
  EXPECT_EQ(consumerHeartbeat(heartbeatRequest("a", kLeaveEpoch)).errorCode, ErrorCode::GroupIdNotFound);
}

TEST_F(ConsumerGroupHeartbeat, ARepeatedTopicCountsOnce) {
  HeartbeatRequest request = heartbeatRequest("a", kJoinEpoch);
  request.subscribedTopicNames = std::vector<std::string>(20'001, "t");
  EXPECT_EQ(consumerHeartbeat(request).errorCode, ErrorCode::None);
}

TEST_F(ConsumerGroupHeartbeat, Version0CreatesTheMemberId) {
  const HeartbeatResponse joined = consumerHeartbeat(heartbeatRequest("", kJoinEpoch), /*version=*/0);
  EXPECT_EQ(joined.memberId.value().size(), 22U);
  EXPECT_EQ(joined.memberEpoch, 2);
  EXPECT_EQ(joined.heartbeatIntervalMs, isKafka() ? 5000 : 500);
  const HeartbeatResponse left = consumerHeartbeat(heartbeatRequest(*joined.memberId, kLeaveEpoch), /*version=*/0);
  EXPECT_EQ(left, (HeartbeatResponse{.memberId = joined.memberId, .memberEpoch = kLeaveEpoch}));
  EXPECT_EQ(consumerHeartbeat(heartbeatRequest(*joined.memberId, /*epoch=*/2), /*version=*/0).errorCode,
            ErrorCode::UnknownMemberId);
}

TEST_F(ConsumerGroupHeartbeat, HandsOverAPartitionAndFencesOldEpochs) {
  EXPECT_THAT(assignedPartitions(consumerHeartbeat(heartbeatRequest("a", kJoinEpoch))), ElementsAre(0, 1));
  const HeartbeatResponse second = consumerHeartbeat(heartbeatRequest("b", kJoinEpoch));
  EXPECT_TRUE(second.assignment && second.assignment->topicPartitions.empty());
  const HeartbeatResponse revoking = awaitAssigned(heartbeatRequest("a", /*epoch=*/2, /*owned=*/{0, 1}), 1);
  EXPECT_EQ(revoking.memberEpoch, 2);
  const HeartbeatRequest unchanged{.groupId = group_, .memberId = "a", .memberEpoch = 2};
  EXPECT_EQ(consumerHeartbeat(unchanged).assignment, std::nullopt);
  EXPECT_THAT(assignedPartitions(consumerHeartbeat(heartbeatRequest("b", second.memberEpoch))), IsEmpty());

  const std::int32_t kept = assignedPartitions(revoking).at(0);
  EXPECT_EQ(consumerHeartbeat(heartbeatRequest("a", /*epoch=*/2, /*owned=*/{kept})).memberEpoch, 3);
  EXPECT_THAT(assignedPartitions(consumerHeartbeat(heartbeatRequest("b", /*epoch=*/3))), ElementsAre(1 - kept));
  EXPECT_EQ(consumerHeartbeat(unchanged).errorCode, ErrorCode::FencedMemberEpoch);
  EXPECT_EQ(consumerHeartbeat(heartbeatRequest("a", /*epoch=*/2, /*owned=*/{kept})).memberEpoch, 3);
  EXPECT_EQ(consumerHeartbeat(heartbeatRequest("a", /*epoch=*/4, /*owned=*/{kept})).errorCode,
            ErrorCode::FencedMemberEpoch);

  EXPECT_EQ(commit(commitRequest("a", 2, kept), /*version=*/9), ErrorCode::None);
  EXPECT_EQ(commit(commitRequest("a", 2, 1 - kept), /*version=*/9), ErrorCode::StaleMemberEpoch);
  EXPECT_EQ(commit(commitRequest("a", 3, 1 - kept), /*version=*/9), ErrorCode::None);
  EXPECT_EQ(commit("a", 3, /*version=*/8), ErrorCode::UnsupportedVersion);
  EXPECT_EQ(commit("", kNoGeneration), ErrorCode::UnknownMemberId);
  const protocol::OffsetFetchRequest stale{.groups = {{.groupId = group_, .memberId = "a", .memberEpoch = 2}}};
  EXPECT_EQ(client_.call(stale, /*version=*/9).groups.at(0).errorCode, ErrorCode::StaleMemberEpoch);
  protocol::OffsetFetchRequest unknownTopic = stale;
  unknownTopic.groups.at(0).topics.emplace().push_back({"", Uuid{1, 2}, {0}});
  EXPECT_TRUE(client_.call(unknownTopic, /*version=*/10).groups.at(0).topics.empty())
      << "the group's error hides the topic's";
}

TEST_F(ConsumerGroupHeartbeat, AStaticMemberIsReplacedAfterItLeaves) {
  const auto asInstance = [&](const std::string& member, std::int32_t epoch) {
    HeartbeatRequest request = heartbeatRequest(member, epoch);
    request.instanceId = "i";
    return consumerHeartbeat(request);
  };
  asInstance("a", kJoinEpoch);
  EXPECT_EQ(asInstance("a", kJoinEpoch).errorCode, isKafka() ? ErrorCode::UnreleasedInstanceId : ErrorCode::None);
  EXPECT_EQ(asInstance("b", kJoinEpoch).errorCode, ErrorCode::UnreleasedInstanceId);
  EXPECT_EQ(asInstance("a", kStaticLeaveEpoch).memberEpoch, kStaticLeaveEpoch);
  const HeartbeatResponse replaced = asInstance("b", kJoinEpoch);
  EXPECT_EQ(replaced.memberEpoch, 2);
  EXPECT_THAT(assignedPartitions(replaced), ElementsAre(0, 1));
  EXPECT_EQ(asInstance("a", /*epoch=*/2).errorCode, ErrorCode::FencedInstanceId);
  EXPECT_EQ(leave("a", "i"), ErrorCode::FencedInstanceId);
  EXPECT_EQ(leave("", "i"), ErrorCode::None);
  EXPECT_EQ(asInstance("b", /*epoch=*/2).errorCode, ErrorCode::UnknownMemberId);
}

TEST_F(ConsumerGroupHeartbeat, ResolvesAPatternAfterTheResponse) {
  HeartbeatRequest request = heartbeatRequest("a", kJoinEpoch);
  request.subscribedTopicNames.reset();
  request.subscribedTopicRegex = "(?i)" + topic_;
  request.memberEpoch = consumerHeartbeat(request).memberEpoch;
  EXPECT_EQ(request.memberEpoch, 1);
  EXPECT_EQ(awaitAssigned(request, 2).memberEpoch, 2);
}

TEST_F(ConsumerGroupHeartbeat, ConvertsAClassicGroupAndBack) {
  const std::string classic = joinRetryingWithMemberId({}).memberId;
  sync(classic, 1, "");
  EXPECT_EQ(consumerHeartbeat(heartbeatRequest("a", /*epoch=*/1)).errorCode, ErrorCode::GroupIdNotFound);
  EXPECT_EQ(consumerHeartbeat(heartbeatRequest("a", kJoinEpoch)).memberEpoch, 2);
  EXPECT_EQ(heartbeat(classic, 1), ErrorCode::RebalanceInProgress);
  EXPECT_EQ(heartbeat("a", 2), ErrorCode::UnknownMemberId);
  EXPECT_EQ(joinRetryingWithMemberId({.protocol = "other"}).errorCode, ErrorCode::InconsistentGroupProtocol);
  const auto joined = join({.memberId = classic});
  EXPECT_EQ(std::pair(joined.generationId, joined.leader), std::pair(2, std::string()));
  EXPECT_NE(sync(classic, 2).assignment.text().find(topic_), std::string::npos);
  EXPECT_EQ(commit(classic, 3, /*version=*/8), ErrorCode::IllegalGeneration);
  consumerHeartbeat(heartbeatRequest("a", kLeaveEpoch));
  EXPECT_EQ(describe(/*version=*/6).groupState, "PreparingRebalance");
  EXPECT_EQ(join({.memberId = classic}).generationId, 3);
}

TEST_F(ConsumerGroupHeartbeat, AMalformedAssignmentPreventsTheUpgrade) {
  joinAndSync();
  EXPECT_EQ(consumerHeartbeat(heartbeatRequest("a", kJoinEpoch)).errorCode, ErrorCode::GroupIdNotFound);
}

TEST_F(ConsumerGroupHeartbeat, AGroupAndItsOffsetsCanBeDeletedOnceItIsEmpty) {
  const auto deleteGroup = [&] {
    return client_.call(protocol::DeleteGroupsRequest{{group_}}, /*version=*/2).results.at(0).errorCode;
  };
  const auto deleteOffset = [&] {
    return client_.call(protocol::OffsetDeleteRequest{group_, {{topic_, {{0}}}}}, /*version=*/0)
        .topics.at(0)
        .partitions.at(0)
        .errorCode;
  };
  EXPECT_EQ(commit("a", consumerHeartbeat(heartbeatRequest("a", kJoinEpoch)).memberEpoch), ErrorCode::None);
  EXPECT_EQ(deleteGroup(), ErrorCode::NonEmptyGroup);
  EXPECT_EQ(deleteOffset(), ErrorCode::GroupSubscribedToTopic);
  EXPECT_EQ(leave("a"), ErrorCode::None);
  EXPECT_EQ(commit("", kNoGeneration), ErrorCode::None);
  EXPECT_EQ(describeConsumerGroup().groupState, "Empty");
  EXPECT_EQ(deleteOffset(), ErrorCode::None);
  EXPECT_EQ(deleteGroup(), ErrorCode::None);
  EXPECT_EQ(deleteGroup(), ErrorCode::GroupIdNotFound);
}

}  // namespace
}  // namespace klamm::conformance
