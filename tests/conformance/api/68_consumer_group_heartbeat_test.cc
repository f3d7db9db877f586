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
      [](HeartbeatRequest& request) { request.memberEpoch = -2; },
      [](HeartbeatRequest& request) { request.rebalanceTimeoutMs = -1; },
      [](HeartbeatRequest& request) { request.topicPartitions.reset(); },
      [](HeartbeatRequest& request) { request.topicPartitions->emplace_back(); },
      [](HeartbeatRequest& request) { request.subscribedTopicNames.reset(); },
  };
  for (std::size_t i = 0; i < defects.size(); ++i) {
    HeartbeatRequest request = beatOf("a");
    defects[i](request);
    EXPECT_EQ(beat(request).errorCode, ErrorCode::InvalidRequest) << i;
  }
  HeartbeatRequest request = beatOf("a");
  request.subscribedTopicRegex = "(?=x)";
  EXPECT_EQ(beat(request).errorCode, ErrorCode::InvalidRegularExpression);
  request.serverAssignor = "sticky";
  EXPECT_EQ(beat(request).errorCode, ErrorCode::UnsupportedAssignor);
  EXPECT_EQ(beat(beatOf("a", 1)).errorCode, ErrorCode::GroupIdNotFound);
  EXPECT_EQ(beat(beatOf("a", -1)).errorCode, ErrorCode::GroupIdNotFound);
}

TEST_F(ConsumerGroupHeartbeat, ARepeatedTopicCountsOnce) {
  HeartbeatRequest request = beatOf("a");
  request.subscribedTopicNames = std::vector<std::string>(20'001, "t");
  EXPECT_EQ(beat(request).errorCode, ErrorCode::None);
}

TEST_F(ConsumerGroupHeartbeat, Version0CreatesTheMemberId) {
  const HeartbeatResponse joined = beat(beatOf(""), 0);
  EXPECT_EQ(joined.memberId.value().size(), 22U);
  EXPECT_EQ(joined.memberEpoch, 2);
  EXPECT_EQ(joined.heartbeatIntervalMs, isKafka() ? 5000 : 500);
  const HeartbeatResponse left = beat(beatOf(*joined.memberId, -1), 0);
  EXPECT_EQ(left, (HeartbeatResponse{.memberId = joined.memberId, .memberEpoch = -1}));
  EXPECT_EQ(beat(beatOf(*joined.memberId, 2), 0).errorCode, ErrorCode::UnknownMemberId);
}

TEST_F(ConsumerGroupHeartbeat, HandsOverAPartitionAndFencesOldEpochs) {
  EXPECT_THAT(assignedIn(beat(beatOf("a"))), ElementsAre(0, 1));
  const HeartbeatResponse second = beat(beatOf("b"));
  EXPECT_TRUE(second.assignment && second.assignment->topicPartitions.empty());
  const HeartbeatResponse revoking = awaitAssigned(beatOf("a", 2, {0, 1}), 1);
  EXPECT_EQ(revoking.memberEpoch, 2);
  const HeartbeatRequest unchanged{.groupId = group_, .memberId = "a", .memberEpoch = 2};
  EXPECT_EQ(beat(unchanged).assignment, std::nullopt);
  EXPECT_THAT(assignedIn(beat(beatOf("b", second.memberEpoch))), IsEmpty());

  const std::int32_t kept = assignedIn(revoking).at(0);
  EXPECT_EQ(beat(beatOf("a", 2, {kept})).memberEpoch, 3);
  EXPECT_THAT(assignedIn(beat(beatOf("b", 3))), ElementsAre(1 - kept));
  EXPECT_EQ(beat(unchanged).errorCode, ErrorCode::FencedMemberEpoch);
  EXPECT_EQ(beat(beatOf("a", 2, {kept})).memberEpoch, 3);
  EXPECT_EQ(beat(beatOf("a", 4, {kept})).errorCode, ErrorCode::FencedMemberEpoch);

  EXPECT_EQ(commit(commitRequest("a", 2, kept), 9), ErrorCode::None);
  EXPECT_EQ(commit(commitRequest("a", 2, 1 - kept), 9), ErrorCode::StaleMemberEpoch);
  EXPECT_EQ(commit(commitRequest("a", 3, 1 - kept), 9), ErrorCode::None);
  EXPECT_EQ(commit("a", 3, 8), ErrorCode::UnsupportedVersion);
  EXPECT_EQ(commit("", -1), ErrorCode::UnknownMemberId);
  const protocol::OffsetFetchRequest stale{.groups = {{.groupId = group_, .memberId = "a", .memberEpoch = 2}}};
  EXPECT_EQ(client_.call(stale, 9).groups.at(0).errorCode, ErrorCode::StaleMemberEpoch);
  protocol::OffsetFetchRequest unknownTopic = stale;
  unknownTopic.groups.at(0).topics.emplace().push_back({"", Uuid{1, 2}, {0}});
  EXPECT_TRUE(client_.call(unknownTopic, 10).groups.at(0).topics.empty()) << "the group's error hides the topic's";
}

TEST_F(ConsumerGroupHeartbeat, AStaticMemberIsReplacedAfterItLeaves) {
  const auto asInstance = [&](const std::string& member, std::int32_t epoch) {
    HeartbeatRequest request = beatOf(member, epoch);
    request.instanceId = "i";
    return beat(request);
  };
  asInstance("a", 0);
  EXPECT_EQ(asInstance("a", 0).errorCode, isKafka() ? ErrorCode::UnreleasedInstanceId : ErrorCode::None);
  EXPECT_EQ(asInstance("b", 0).errorCode, ErrorCode::UnreleasedInstanceId);
  EXPECT_EQ(asInstance("a", -2).memberEpoch, -2);
  const HeartbeatResponse replaced = asInstance("b", 0);
  EXPECT_EQ(replaced.memberEpoch, 2);
  EXPECT_THAT(assignedIn(replaced), ElementsAre(0, 1));
  EXPECT_EQ(asInstance("a", 2).errorCode, ErrorCode::FencedInstanceId);
  EXPECT_EQ(leave("a", "i"), ErrorCode::FencedInstanceId);
  EXPECT_EQ(leave("", "i"), ErrorCode::None);
  EXPECT_EQ(asInstance("b", 2).errorCode, ErrorCode::UnknownMemberId);
}

TEST_F(ConsumerGroupHeartbeat, ResolvesAPatternAfterTheResponse) {
  HeartbeatRequest request = beatOf("a");
  request.subscribedTopicNames.reset();
  request.subscribedTopicRegex = "(?i)" + topic_;
  request.memberEpoch = beat(request).memberEpoch;
  EXPECT_EQ(request.memberEpoch, 1);
  EXPECT_EQ(awaitAssigned(request, 2).memberEpoch, 2);
}

TEST_F(ConsumerGroupHeartbeat, ConvertsAClassicGroupAndBack) {
  const std::string classic = joinFully({}).memberId;
  sync(classic, 1, "");
  EXPECT_EQ(beat(beatOf("a", 1)).errorCode, ErrorCode::GroupIdNotFound);
  EXPECT_EQ(beat(beatOf("a")).memberEpoch, 2);
  EXPECT_EQ(heartbeat(classic, 1), ErrorCode::RebalanceInProgress);
  EXPECT_EQ(heartbeat("a", 2), ErrorCode::UnknownMemberId);
  EXPECT_EQ(joinFully({.protocol = "other"}).errorCode, ErrorCode::InconsistentGroupProtocol);
  const auto joined = join({.memberId = classic});
  EXPECT_EQ(std::pair(joined.generationId, joined.leader), std::pair(2, std::string()));
  EXPECT_NE(sync(classic, 2).assignment.text().find(topic_), std::string::npos);
  EXPECT_EQ(commit(classic, 3, 8), ErrorCode::IllegalGeneration);
  beat(beatOf("a", -1));
  EXPECT_EQ(describe(6).groupState, "PreparingRebalance");
  EXPECT_EQ(join({.memberId = classic}).generationId, 3);
}

TEST_F(ConsumerGroupHeartbeat, AMalformedAssignmentPreventsTheUpgrade) {
  stableMember();
  EXPECT_EQ(beat(beatOf("a")).errorCode, ErrorCode::GroupIdNotFound);
}

TEST_F(ConsumerGroupHeartbeat, AGroupAndItsOffsetsCanBeDeletedOnceItIsEmpty) {
  const auto deleteGroup = [&] {
    return client_.call(protocol::DeleteGroupsRequest{{group_}}, 2).results.at(0).errorCode;
  };
  const auto deleteOffset = [&] {
    return client_.call(protocol::OffsetDeleteRequest{group_, {{topic_, {{0}}}}}, 0)
        .topics.at(0)
        .partitions.at(0)
        .errorCode;
  };
  EXPECT_EQ(commit("a", beat(beatOf("a")).memberEpoch), ErrorCode::None);
  EXPECT_EQ(deleteGroup(), ErrorCode::NonEmptyGroup);
  EXPECT_EQ(deleteOffset(), ErrorCode::GroupSubscribedToTopic);
  EXPECT_EQ(leave("a"), ErrorCode::None);
  EXPECT_EQ(commit("", -1), ErrorCode::None);
  EXPECT_EQ(describeConsumers().groupState, "Empty");
  EXPECT_EQ(deleteOffset(), ErrorCode::None);
  EXPECT_EQ(deleteGroup(), ErrorCode::None);
  EXPECT_EQ(deleteGroup(), ErrorCode::GroupIdNotFound);
}

}  // namespace
}  // namespace klamm::conformance
