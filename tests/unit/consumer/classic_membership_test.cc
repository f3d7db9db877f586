#include "classic_fixture.h"
#include "support/fixtures/state_chart.h"

namespace klamm::consumer::classic_fixture {
namespace {

class StaticMembershipTest : public ClassicMembershipTest {
 protected:
  StaticMembershipTest() : ClassicMembershipTest("instance-1") {}
};

TEST_F(ClassicMembershipTest, RejoinsImmediatelyWithAssignedMemberId) {
  subscribe({"t"});
  (void)poll();
  member_->onCoordinatorFound(now_);
  const auto first = expectRequest<JoinGroupRequest>();
  EXPECT_EQ(first.memberId, "");
  EXPECT_EQ(first.protocolType, "consumer");
  EXPECT_EQ(first.rebalanceTimeoutMs, 300'000);
  EXPECT_EQ(first.sessionTimeoutMs, 45'000);
  ASSERT_EQ(first.protocols.size(), 1U);
  EXPECT_EQ(first.protocols[0].name, "range");
  EXPECT_EQ(decodeSubscription(first.protocols[0].metadata)->topics, (std::vector<std::string>{"t"}));
  JoinGroupResponse required;
  required.errorCode = ErrorCode::MemberIdRequired;
  required.memberId = "given";
  applicationPolls_ = false;
  respond(required);
  EXPECT_EQ(expectRequest<JoinGroupRequest>().memberId, "given");
}

TEST_F(ClassicMembershipTest, FollowerSendsNoAssignmentsAndReceivesItsOwn) {
  subscribe({"t"});
  member_->onCoordinatorFound(now_);
  (void)expectRequest<JoinGroupRequest>();
  respond(joinResponse("me", "other", 7));
  const auto sync = expectRequest<SyncGroupRequest>();
  EXPECT_EQ(sync.generationId, 7);
  EXPECT_EQ(sync.memberId, "me");
  EXPECT_TRUE(sync.assignments.empty());
  respond(syncResponse({{"t", 2}, {"t", 3}}));
  (void)poll();
  ASSERT_EQ(events_.size(), 1U);
  EXPECT_EQ(events_[0].added, (TopicPartitions{{"t", 2}, {"t", 3}}));
  EXPECT_EQ(member_->metadata().generationId, 7);
}

TEST_F(ClassicMembershipTest, TheLeaderAssignsByRange) {
  subscribe({"t"});
  member_->onCoordinatorFound(now_);
  (void)expectRequest<JoinGroupRequest>();
  respond(joinResponse("me", "me"));
  const auto sync = expectRequest<SyncGroupRequest>();
  ASSERT_EQ(sync.assignments.size(), 2U);
  EXPECT_EQ(sync.assignments[0].memberId, "me");
  EXPECT_EQ(decodeAssignment(sync.assignments[0].assignment)->partitions, (TopicPartitions{{"t", 0}, {"t", 1}}));
  EXPECT_EQ(decodeAssignment(sync.assignments[1].assignment)->partitions, (TopicPartitions{{"t", 2}, {"t", 3}}));
}

TEST_F(ClassicMembershipTest, JoinAndSyncTimeoutsCoverRebalanceAndHeartbeatTimeoutFitsSession) {
  const GroupSettings settings;
  const auto nextTimeout = [this] {
    const GroupRequest request = poll().requests.at(0);
    token_ = request.ticket;
    return request.timeout;
  };
  subscribe({"t"});
  member_->onCoordinatorFound(now_);
  EXPECT_GT(nextTimeout(), settings.maxPollInterval) << "JoinGroup";
  respond(joinResponse("me", "other"));
  EXPECT_GT(nextTimeout(), settings.maxPollInterval) << "SyncGroup";
  respond(syncResponse({{"t", 0}}));
  now_ += settings.heartbeatInterval;
  EXPECT_LE(nextTimeout(), settings.sessionTimeout) << "Heartbeat";
}

TEST_F(ClassicMembershipTest, LeaderWaitsLimitedTimeForMetadataOfOtherMembersTopics) {
  subscribe({"t"});
  member_->onCoordinatorFound(now_);
  (void)expectRequest<JoinGroupRequest>();
  JoinGroupResponse response = joinResponse("me", "me");
  response.members[1].metadata = *encodeSubscription({.topics = {"u"}});
  respond(response);
  EXPECT_TRUE(poll().requests.empty());
  EXPECT_EQ(member_->groupTopics(), (std::set<std::string>{"t", "u"}));
  member_->onClusterChanged(clusterOf({{"t", 4}, {"u", 2}}), now_);
  const auto sync = expectRequest<SyncGroupRequest>();
  EXPECT_EQ(decodeAssignment(sync.assignments[1].assignment)->partitions, (TopicPartitions{{"u", 0}, {"u", 1}}));
  respond(syncResponse({{"t", 0}}));

  respondWithError<HeartbeatResponse>(ErrorCode::None);
  member_->rebalance("again");
  (void)poll();
  acknowledgeLastEvent();
  (void)expectRequest<JoinGroupRequest>();
  response.members[1].metadata = *encodeSubscription({.topics = {"never"}});
  respond(response);
  EXPECT_TRUE(poll().requests.empty());
  now_ += 6s;
  EXPECT_EQ(expectRequest<SyncGroupRequest>().assignments.size(), 2U);
}

TEST_F(ClassicMembershipTest, SendsHeartbeatsAtTheInterval) {
  becomeStable();
  now_ += 2s;
  EXPECT_TRUE(poll().requests.empty());
  now_ += 1s;
  const auto heartbeat = expectRequest<HeartbeatRequest>();
  EXPECT_EQ(heartbeat.memberId, "me");
  EXPECT_EQ(heartbeat.generationId, 1);
  now_ += 4s;
  EXPECT_TRUE(poll().requests.empty()) << "a heartbeat is already in flight";
  respondWithError<HeartbeatResponse>(ErrorCode::None);
  (void)expectRequest<HeartbeatRequest>();
}

TEST_F(ClassicMembershipTest, ReleasesItsPartitionsBeforeItRejoins) {
  becomeStable();
  now_ += 3s;
  (void)expectRequest<HeartbeatRequest>();
  respondWithError<HeartbeatResponse>(ErrorCode::RebalanceInProgress);
  EXPECT_TRUE(poll().requests.empty());
  EXPECT_EQ(takeEvents(), (std::vector<Kind>{Kind::Revoke}));
  EXPECT_FALSE(member_->rebalancing()) << "the listener may still commit";
  EXPECT_EQ(member_->metadata().generationId, 1);
  now_ += 3s;
  (void)expectRequest<HeartbeatRequest>();  // heartbeats continue while the listener runs
  acknowledgeLastEvent();
  const auto join = expectRequest<JoinGroupRequest>();
  EXPECT_EQ(join.memberId, "me");
  EXPECT_TRUE(member_->rebalancing());
}

TEST_F(ClassicMembershipTest, LosesPartitionsOnUnknownMemberIdOrIllegalGeneration) {
  for (const ErrorCode code : {ErrorCode::UnknownMemberId, ErrorCode::IllegalGeneration}) {
    member_->leave("", GroupMembershipOperation::Default);
    member_->onCoordinatorLost();
    becomeStable();
    now_ += 3s;
    (void)expectRequest<HeartbeatRequest>();
    respondWithError<HeartbeatResponse>(code);
    (void)poll();
    EXPECT_EQ(takeEvents(), (std::vector<Kind>{Kind::Lose}));
    EXPECT_EQ(member_->metadata().generationId, -1);
    acknowledgeLastEvent();
    EXPECT_EQ(expectRequest<JoinGroupRequest>().memberId, code == ErrorCode::UnknownMemberId ? "" : "me");
  }
}

TEST_F(ClassicMembershipTest, LeavesAfterMaxPollIntervalAndRejoinsOnNextPoll) {
  becomeStable();
  const TimePoint silentSince = now_;
  while (now_ + 3s < silentSince + 5min) {
    now_ += 3s;
    for (const GroupRequest& request : poll().requests) {
      token_ = request.ticket;
      respondWithError<HeartbeatResponse>(ErrorCode::None);
    }
  }
  EXPECT_FALSE(leave_);
  now_ = silentSince + 5min;
  EXPECT_TRUE(poll().requests.empty());
  ASSERT_TRUE(leave_);
  EXPECT_EQ(leave_->members.at(0).memberId, "me");
  EXPECT_EQ(member_->metadata().generationId, -1);
  now_ += 1min;
  EXPECT_TRUE(poll().requests.empty()) << "heartbeats should stop";
  member_->onPolled(now_);
  (void)poll();
  EXPECT_EQ(takeEvents(), (std::vector<Kind>{Kind::Lose}));
  acknowledgeLastEvent();
  EXPECT_EQ(expectRequest<JoinGroupRequest>().memberId, "");
}

TEST_F(StaticMembershipTest, SendsNoLeaveGroupOnPollTimeoutOrLeave) {
  becomeStable();
  now_ += 5min;
  (void)poll();
  EXPECT_FALSE(leave_);
  EXPECT_EQ(member_->metadata().generationId, -1);
  member_->onPolled(now_);
  (void)poll();
  acknowledgeLastEvent();
  EXPECT_EQ(expectRequest<JoinGroupRequest>().groupInstanceId, "instance-1");
  member_->leave("bye", GroupMembershipOperation::Default);
  (void)poll();
  EXPECT_FALSE(leave_);
}

TEST_F(StaticMembershipTest, RefusesAnAssignmentOutsideItsSubscription) {
  for (const bool byPattern : {false, true}) {
    member_->leave("", GroupMembershipOperation::Default);
    if (byPattern) member_->setPattern([](const std::string& topic) { return topic.starts_with("t"); });
    subscribe({"t"});
    member_->onCoordinatorFound(now_);
    (void)expectRequest<JoinGroupRequest>();
    respond(joinResponse("me", "other"));
    (void)expectRequest<SyncGroupRequest>();
    respond(syncResponse({{"old", 0}, {"t", 0}}));
    acknowledgeLastEvent();
    EXPECT_EQ(takeEvents(), (std::vector<Kind>{Kind::Revoke}));
    const auto join = expectRequest<JoinGroupRequest>();
    EXPECT_EQ(decodeSubscription(join.protocols.at(0).metadata)->generationId, 1)
        << "the coordinator rebalances only if the metadata differs";
    respond(joinResponse("me", "other", 2));
    (void)expectRequest<SyncGroupRequest>();
    respond(syncResponse({{byPattern ? "too-new-for-our-metadata" : "t", 0}}));
    (void)poll();
    EXPECT_EQ(takeEvents(), (std::vector<Kind>{Kind::Assign}));
  }
}

TEST_F(StaticMembershipTest, RejoinsAfterARestartOnlyIfAPartitionHasNoOwner) {
  using protocol::DescribeGroupsResponse;
  for (const bool isClaimed : {true, false}) {
    member_->leave("", GroupMembershipOperation::Default);
    subscribe({"t"});
    member_->onCoordinatorFound(now_);
    (void)expectRequest<JoinGroupRequest>();
    respond(joinResponse("me", "other"));
    (void)expectRequest<SyncGroupRequest>();
    respond(syncResponse({{"t", 0}}));
    (void)expectRequest<protocol::DescribeGroupsRequest>();
    respond(DescribeGroupsResponse{.groups = {{.errorCode = ErrorCode::CoordinatorLoadInProgress}}});
    now_ += 1s;
    (void)expectRequest<protocol::DescribeGroupsRequest>();
    EXPECT_EQ(takeEvents(), (std::vector<Kind>{Kind::Assign}));
    DescribeGroupsResponse::DescribedGroup group{.groupState = "Stable"};
    TopicPartitions claims;
    if (isClaimed) claims = {{"t", 3}};
    for (const TopicPartitions& share : {TopicPartitions{{"t", 0}}, TopicPartitions{{"t", 1}, {"t", 2}}}) {
      group.members.push_back({.memberMetadata = *encodeSubscription({.topics = {"t"}, .ownedPartitions = claims}),
                               .memberAssignment = *encodeAssignment({share})});
    }
    respond(DescribeGroupsResponse{.groups = {group}});
    EXPECT_TRUE(poll().requests.empty());
    EXPECT_EQ(takeEvents(), isClaimed ? std::vector<Kind>() : std::vector<Kind>{Kind::Revoke});
  }
}

TEST_F(StaticMembershipTest, IsFencedPermanentlyByADuplicateInstance) {
  becomeStable();
  now_ += 3s;
  (void)expectRequest<HeartbeatRequest>();
  respondWithError<HeartbeatResponse>(ErrorCode::FencedInstanceId);
  (void)poll();
  ASSERT_EQ(events_.size(), 2U);
  EXPECT_EQ(kindOf(events_[0]), Kind::Lose);
  EXPECT_EQ(events_[1].error.code(), ErrorCode::FencedInstanceId);
  acknowledgeLastEvent();
  now_ += 1min;
  events_.clear();
  allowJoin();
  EXPECT_TRUE(poll().requests.empty());
  EXPECT_EQ(takeEvents(), (std::vector<Kind>{Kind::Fail})) << "every poll should report the failure";
}

TEST_F(ClassicMembershipTest, RediscoversCoordinatorAfterItMoves) {
  becomeStable();
  now_ += 3s;
  (void)expectRequest<HeartbeatRequest>();
  respondWithError<HeartbeatResponse>(ErrorCode::NotCoordinator);
  const GroupActions actions = poll();
  EXPECT_TRUE(actions.forgetCoordinator);
  EXPECT_TRUE(actions.needsCoordinator);
  EXPECT_TRUE(takeEvents().empty()) << "the membership should not be affected";
  member_->onCoordinatorFound(now_);
  now_ += 100ms;
  (void)expectRequest<HeartbeatRequest>();
}

TEST_F(ClassicMembershipTest, DoesNotSpinOnOverdueHeartbeatDuringCoordinatorLookup) {
  becomeStable();
  member_->onCoordinatorLost();
  now_ += 4s;
  const GroupActions actions = poll();
  EXPECT_TRUE(actions.needsCoordinator);
  EXPECT_GT(actions.wakeAt, now_);
}

TEST_F(ClassicMembershipTest, ForgetsCoordinatorThatIsUnresponsiveForSessionTimeout) {
  becomeStable();
  now_ += 3s;
  (void)expectRequest<HeartbeatRequest>();  // never answered
  now_ += 43s;
  EXPECT_TRUE(poll().forgetCoordinator);
}

TEST_F(ClassicMembershipTest, BacksOffBetweenFailedJoins) {
  subscribe({"t"});
  member_->onCoordinatorFound(now_);
  (void)expectRequest<JoinGroupRequest>();
  respondWithError<JoinGroupResponse>(ErrorCode::CoordinatorLoadInProgress);
  const GroupActions actions = poll();
  EXPECT_TRUE(actions.requests.empty());
  EXPECT_GE(actions.wakeAt, now_ + 80ms);
  EXPECT_LE(actions.wakeAt, now_ + 120ms);
  now_ = actions.wakeAt;
  (void)expectRequest<JoinGroupRequest>();
}

TEST_F(ClassicMembershipTest, ResetsBackoffAfterSuccessfulJoin) {
  subscribe({"t"});
  member_->onCoordinatorFound(now_);
  const auto failToJoin = [this] {
    (void)expectRequest<JoinGroupRequest>();
    respondWithError<JoinGroupResponse>(ErrorCode::CoordinatorLoadInProgress);
    const Duration pause = poll().wakeAt - now_;
    now_ += pause;
    return pause;
  };
  for (int i = 0; i < 4; ++i) (void)failToJoin();
  (void)expectRequest<JoinGroupRequest>();
  respond(joinResponse("me", "other"));
  (void)expectRequest<SyncGroupRequest>();
  respond(syncResponse({{"t", 0}}));
  member_->rebalance("");
  acknowledgeLastEvent();
  EXPECT_LE(failToJoin(), 120ms);
}

TEST_F(ClassicMembershipTest, KeepsItsPartitionsWhenALoginIsRefused) {
  becomeStable();
  member_->onCoordinatorFailed(ErrorCode::SaslAuthenticationFailed, now_);
  (void)poll();
  EXPECT_EQ(takeEvents(), std::vector<Kind>{Kind::Fail});
  member_->onCoordinatorFound(now_);
  now_ += 4s;
  EXPECT_EQ(expectRequest<HeartbeatRequest>().memberId, "me");
}

TEST_F(ClassicMembershipTest, NotifiesTheApplicationOfPermanentErrors) {
  for (const ErrorCode code :
       {ErrorCode::GroupAuthorizationFailed, ErrorCode::InconsistentGroupProtocol, ErrorCode::InvalidSessionTimeout,
        ErrorCode::GroupMaxSizeReached, ErrorCode::InvalidGroupId}) {
    member_->leave("", GroupMembershipOperation::Default);
    subscribe({"t"});
    member_->onCoordinatorFound(now_);
    (void)expectRequest<JoinGroupRequest>();
    respondWithError<JoinGroupResponse>(code);
    applicationPolls_ = false;
    (void)poll();
    ASSERT_EQ(events_.size(), 1U);
    EXPECT_EQ(events_[0].error.code(), code);
    events_.clear();
    now_ += 1min;
    EXPECT_TRUE(poll().requests.empty()) << "should not retry until the application polls";
    applicationPolls_ = true;
    (void)expectRequest<JoinGroupRequest>();
  }
}

TEST_F(ClassicMembershipTest, RejoinsWhenItsTopicsChange) {
  becomeStable();
  subscribe({"t"});
  (void)poll();
  EXPECT_TRUE(takeEvents().empty()) << "nothing has changed";
  subscribe({"t", "u"});
  (void)poll();
  EXPECT_EQ(takeEvents(), (std::vector<Kind>{Kind::Revoke}));
  acknowledgeLastEvent();
  EXPECT_EQ(decodeSubscription(expectRequest<JoinGroupRequest>().protocols[0].metadata)->topics,
            (std::vector<std::string>{"t", "u"}));
}

TEST_F(ClassicMembershipTest, RejoinsIfSubscriptionChangesDuringJoin) {
  subscribe({"t"});
  member_->onCoordinatorFound(now_);
  (void)expectRequest<JoinGroupRequest>();
  subscribe({"u"});
  respond(joinResponse("me", "other"));
  (void)expectRequest<SyncGroupRequest>();
  respond(syncResponse({{"t", 0}}));
  (void)poll();
  EXPECT_EQ(takeEvents(), (std::vector<Kind>{Kind::Revoke})) << "as in Java, the old topic is not assigned";
}

TEST_F(ClassicMembershipTest, OnlyTheLeaderRejoinsWhenATopicGrows) {
  becomeStable();
  member_->onClusterChanged(clusterOf({{"t", 8}}), now_);
  (void)poll();
  EXPECT_TRUE(takeEvents().empty());

  member_->rebalance("");
  (void)poll();
  takeEvents();
  acknowledgeLastEvent();
  (void)expectRequest<JoinGroupRequest>();
  respond(joinResponse("me", "me", 2));
  (void)expectRequest<SyncGroupRequest>();
  respond(syncResponse({{"t", 0}}));
  (void)poll();
  takeEvents();
  member_->onClusterChanged(clusterOf({{"t", 8}, {"unrelated", 3}}), now_);
  (void)poll();
  EXPECT_TRUE(takeEvents().empty());
  member_->onClusterChanged(clusterOf({{"t", 9}}), now_);
  (void)poll();
  EXPECT_EQ(takeEvents(), (std::vector<Kind>{Kind::Revoke}));
}

TEST_F(ClassicMembershipTest, TheLeaderRejoinsWhenAnotherMembersTopicAppearsGrowsOrDisappears) {
  subscribe({"t"});
  member_->onCoordinatorFound(now_);
  member_->onClusterChanged(clusterOf({{"t", 4}, {"u", 0}}), now_);
  JoinGroupResponse response = joinResponse("me", "me");
  response.members[1].metadata = *encodeSubscription({.topics = {"u"}});
  for (const int partitions : {2, 3, 0}) {
    SCOPED_TRACE(partitions);
    (void)expectRequest<JoinGroupRequest>();
    ++response.generationId;
    respond(response);
    (void)expectRequest<SyncGroupRequest>();
    respond(syncResponse({{"t", 0}}));
    (void)poll();
    ASSERT_EQ(takeEvents(), (std::vector<Kind>{Kind::Assign}));
    member_->onClusterChanged(clusterOf({{"t", 4}, {"u", partitions}}), now_);
    (void)poll();
    ASSERT_EQ(takeEvents(), (std::vector<Kind>{Kind::Revoke}));
    acknowledgeLastEvent();
  }
}

TEST_F(ClassicMembershipTest, AChangeDuringSyncGroupStartsAnotherRebalance) {
  subscribe({"t"});
  member_->onCoordinatorFound(now_);
  auto eventsAfter = [this, generation = 0](const std::function<void()>& change) mutable {
    (void)expectRequest<JoinGroupRequest>();
    respond(joinResponse("me", "me", ++generation));
    (void)expectRequest<SyncGroupRequest>();
    change();
    respond(syncResponse({{"t", 0}}));
    (void)poll();
    acknowledgeLastEvent();
    return takeEvents();
  };
  const std::vector<Kind> rejoins{Kind::Assign, Kind::Revoke};
  for (const int partitions : {5, 0, 2})
    ASSERT_EQ(eventsAfter([&] { member_->onClusterChanged(clusterOf({{"t", partitions}}), now_); }), rejoins)
        << partitions;
  ASSERT_EQ(eventsAfter([&] { subscribe({"t", "u"}); }), rejoins);
  EXPECT_EQ(eventsAfter([&] { member_->onClusterChanged(clusterOf({{"t", 2}, {"unrelated", 1}}), now_); }),
            std::vector{Kind::Assign});
}

TEST_F(ClassicMembershipTest, RejoinsWhenSyncGroupReturnsRebalanceInProgress) {
  subscribe({"t"});
  member_->onCoordinatorFound(now_);
  (void)expectRequest<JoinGroupRequest>();
  respond(joinResponse("me", "other"));
  (void)expectRequest<SyncGroupRequest>();
  respondWithError<SyncGroupResponse>(ErrorCode::RebalanceInProgress);
  applicationPolls_ = false;
  EXPECT_TRUE(poll().requests.empty()) << "should rejoin only inside the application's poll()";
  EXPECT_TRUE(member_->awaitsPoll());
  allowJoin();
  EXPECT_EQ(expectRequest<JoinGroupRequest>().memberId, "me");
  EXPECT_TRUE(takeEvents().empty()) << "the member owned no partitions";
}

TEST_F(ClassicMembershipTest, IgnoresStaleJoinResponse) {
  subscribe({"t"});
  member_->onCoordinatorFound(now_);
  (void)expectRequest<JoinGroupRequest>();
  const auto old = token_;
  member_->leave("", GroupMembershipOperation::Default);
  subscribe({"t"});
  (void)expectRequest<JoinGroupRequest>();
  member_->onResponse(old, GroupResponse(joinResponse("ghost", "other", 99)), now_);
  EXPECT_EQ(member_->metadata().generationId, -1);
  respond(joinResponse("me", "other", 2));
  EXPECT_EQ(expectRequest<SyncGroupRequest>().memberId, "me");
}

TEST_F(ClassicMembershipTest, FailsOnMalformedSubscriptionOrAssignment) {
  subscribe({"t"});
  member_->onCoordinatorFound(now_);
  (void)expectRequest<JoinGroupRequest>();
  JoinGroupResponse response = joinResponse("me", "me");
  response.members[1].metadata = Buffer::copyOf("\x00\x03\x7f");
  respond(response);
  (void)poll();
  ASSERT_EQ(takeEvents(), (std::vector<Kind>{Kind::Fail}));

  now_ += 1s;
  EXPECT_EQ(expectRequest<JoinGroupRequest>().memberId, "me");
  respond(joinResponse("me", "other"));
  (void)expectRequest<SyncGroupRequest>();
  SyncGroupResponse broken;
  broken.assignment = Buffer::copyOf("garbage");
  respond(broken);
  (void)poll();
  EXPECT_EQ(takeEvents(), (std::vector<Kind>{Kind::Fail}));
}

TEST_F(ClassicMembershipTest, IgnoresRejectedCommitFromOldGeneration) {
  becomeStable();
  member_->onCommitRefused(ErrorCode::IllegalGeneration, 0, now_);
  (void)poll();
  EXPECT_TRUE(takeEvents().empty());
  member_->onCommitRefused(ErrorCode::IllegalGeneration, 1, now_);
  (void)poll();
  EXPECT_EQ(takeEvents(), (std::vector<Kind>{Kind::Lose}));
}

TEST_F(ClassicMembershipTest, LateNewsOfTheCurrentRebalanceStartsNoOther) {
  becomeStable();
  now_ += GroupSettings().heartbeatInterval;
  (void)expectRequest<HeartbeatRequest>();
  const PendingResponse::Ticket heartbeat = token_;
  member_->rebalance("");
  acknowledgeLastEvent();
  (void)expectRequest<JoinGroupRequest>();
  member_->onResponse(heartbeat, GroupResponse(HeartbeatResponse{.errorCode = ErrorCode::RebalanceInProgress}), now_);
  member_->rebalance("");
  member_->onCommitRefused(ErrorCode::RebalanceInProgress, 1, now_);
  respond(joinResponse("me", "other", 2));
  (void)expectRequest<SyncGroupRequest>();
  respond(syncResponse({{"t", 0}}));
  (void)poll();
  EXPECT_EQ(takeEvents(), (std::vector<Kind>{Kind::Revoke, Kind::Assign}));
}

TEST(MembershipStates, MatchTheChart) {
  EXPECT_TRUE(
      klamm::test::chartMatches(ClassicMembership::kStates, "libclient/src/consumer/group/classic_membership.h"));
}

TEST_F(ClassicMembershipTest, AHeartbeatOfAnEarlierMembershipFencesNobody) {
  becomeStable();
  now_ += 3s;
  (void)expectRequest<HeartbeatRequest>();
  member_->leave("", GroupMembershipOperation::Default);
  respondWithError<HeartbeatResponse>(ErrorCode::FencedInstanceId);
  (void)poll();
  EXPECT_TRUE(takeEvents().empty());
}

}  // namespace
}  // namespace klamm::consumer::classic_fixture
