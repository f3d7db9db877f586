// Members of a consumer group: epochs, reconciliation, timeouts, patterns and offsets.

#include "config/consumer_groups.h"
#include "unit/coordinator/consumer_fixture.h"

namespace klamm::broker::coordinator {
namespace {

using namespace std::chrono_literals;

class ConsumerGroups : public ConsumerFixture {
 protected:
  /// Member a owns everything in epoch 2. Member b has joined in epoch 3, and a does not know that yet.
  void secondMemberJoins() {
    ASSERT_EQ(sendHeartbeat(memberA_), ErrorCode::None);
    ASSERT_EQ(sendHeartbeat(memberB_), ErrorCode::None);
  }
  /// Runs the oldest AssignmentQuery, as the compute thread would.
  void finishAssignment() {
    const AssignmentQuery query = assignments_.at(0);
    assignments_.erase(assignments_.begin());
    query->run();
    runtime_->run([&](GroupShard& shard, Moment now) { return shard.onAssigned(query, now); });
  }
  ErrorCode fetchAs(std::optional<std::string> member, std::int32_t epoch) {
    Call<FetchedGroup> call;
    runtime_->run([&](GroupShard& shard, Moment) {
      return shard.offsetManager().fetchOffsets({.groupId = "g", .memberId = member, .memberEpoch = epoch},
                                                call.callback());
    });
    return call->errorCode;
  }
};

TEST_F(ConsumerGroups, APartitionMovesOnlyAfterItsOwnerConfirms) {
  secondMemberJoins();
  EXPECT_EQ(std::pair(memberA_.epoch, memberB_.epoch), std::pair(2, 3));
  EXPECT_THAT(memberB_.owned, IsEmpty());
  sendHeartbeat(memberA_);
  EXPECT_THAT(partitionNumbers(memberA_.owned), ElementsAre(0, 1));
  EXPECT_EQ(memberA_.epoch, 2);
  sendHeartbeat(memberB_);
  EXPECT_THAT(memberB_.owned, IsEmpty());
  EXPECT_EQ(consumerGroup().state(), ConsumerGroupState::Reconciling);
  sendHeartbeat(memberA_);
  sendHeartbeat(memberB_);
  EXPECT_THAT(partitionNumbers(memberB_.owned), ElementsAre(2, 3));
  EXPECT_EQ(consumerGroup().state(), ConsumerGroupState::Stable);

  const std::size_t appends = writer_.appends;
  EXPECT_FALSE(send(emptyRequest(memberA_))->assignment);
  EXPECT_EQ(writer_.appends, appends);
}

/// An unclean election can leave a compacted log without the records that would have resolved these contradictions.
TEST_F(ConsumerGroups, AGroupThatIsLoadedWithContradictoryRecordsIsServed) {
  reconcile({&memberA_, &memberB_});
  CurrentAssignment current = consumerGroup().member("a")->current;
  memberB_.epoch = 100;
  current.epoch = 100;
  runtime_->run([&](GroupShard&, Moment) { return GroupResult{.records = {ConsumerRecord::of("g", "b", current)}}; });
  restart();
  EXPECT_EQ(sendHeartbeat(memberB_), ErrorCode::None);
}

TEST_F(ConsumerGroups, LostHeartbeatResponse) {
  secondMemberJoins();
  sendHeartbeat(memberA_);
  EXPECT_EQ(send(fullRequest(memberA_))->memberEpoch, 3);  // the response that is lost
  EXPECT_EQ(send(emptyRequest(memberA_))->errorCode, ErrorCode::FencedMemberEpoch);
  TestConsumer greedy = memberA_;
  greedy.owned.push_back({TestTopics::idOf(1), 2});
  EXPECT_EQ(sendHeartbeat(greedy), ErrorCode::FencedMemberEpoch);
  EXPECT_EQ(sendHeartbeat(memberA_), ErrorCode::None);
  EXPECT_EQ(memberA_.epoch, 3);
}

TEST_F(ConsumerGroups, SlowRevocation) {
  secondMemberJoins();
  TestConsumer blocked = memberA_;
  sendHeartbeat(memberA_);
  restart();  // the deadline survives a new coordinator
  for (int second = 0; second < 30; second += 10) {
    EXPECT_EQ(send(emptyRequest(blocked))->errorCode, ErrorCode::None);
    EXPECT_EQ(send(fullRequest(blocked))->memberEpoch, 2);
    sendHeartbeat(memberB_);
    EXPECT_THAT(memberB_.owned, IsEmpty());
    advance(10s);
  }
  EXPECT_EQ(sendHeartbeat(blocked), ErrorCode::UnknownMemberId);
  sendHeartbeat(memberB_);
  EXPECT_EQ(memberB_.owned.size(), 4U);
}

TEST_F(ConsumerGroups, RejoinAfterFence) {
  reconcile({&memberA_, &memberB_});
  memberA_.epoch = 9;
  EXPECT_EQ(sendHeartbeat(memberA_), ErrorCode::FencedMemberEpoch);
  TestConsumer again{.id = "a"};
  EXPECT_EQ(sendHeartbeat(again), ErrorCode::None);
  EXPECT_EQ(again.owned, memberA_.owned);
  EXPECT_EQ(again.epoch, 3);
}

TEST_F(ConsumerGroups, LeaveBeforeFirstResponse) {
  writer_.autoCommit = false;
  const auto joined = send(fullRequest(memberA_));
  const auto left = send(emptyRequest({.id = "a", .epoch = kLeaveEpoch}));
  const auto rejoined = send(fullRequest(memberA_));
  EXPECT_FALSE(joined.hasResponse());
  writer_.commitAll();
  EXPECT_EQ(left->errorCode, ErrorCode::None);
  EXPECT_GT(rejoined->memberEpoch, joined->memberEpoch);
  EXPECT_EQ(rejoined->assignment, joined->assignment);
}

TEST_F(ConsumerGroups, CommitWithOlderEpoch) {
  secondMemberJoins();
  sendHeartbeat(memberA_);
  EXPECT_EQ(commitAs("a", /*epoch=*/2, /*partition=*/3), ErrorCode::None) << "while it is being revoked";
  reconcile({&memberA_, &memberB_});
  restart();
  EXPECT_EQ(commitAs("a", /*epoch=*/2, /*partition=*/0), ErrorCode::None);
  EXPECT_EQ(commitAs("a", /*epoch=*/2, /*partition=*/3), ErrorCode::StaleMemberEpoch);
  EXPECT_EQ(commitAs("a", /*epoch=*/2, /*partition=*/3, {.version = 9}, std::string(5000, 'm')),
            ErrorCode::StaleMemberEpoch)
      << "also with large metadata";
  EXPECT_EQ(commitAs("a", /*epoch=*/3, /*partition=*/3), ErrorCode::None)
      << "the current epoch may commit any partition";
  EXPECT_EQ(commitAs("a", /*epoch=*/4, /*partition=*/0), ErrorCode::StaleMemberEpoch);
  sendLeave(memberB_);
  reconcile({&memberA_});
  EXPECT_EQ(commitAs("a", /*epoch=*/2, /*partition=*/3), ErrorCode::StaleMemberEpoch)
      << "another member has owned it since";
  EXPECT_EQ(commitAs("a", /*epoch=*/2, /*partition=*/3, {.version = 5, .producer = {7, 0}}),
            ErrorCode::IllegalGeneration);
  EXPECT_EQ(commitAs("a", /*epoch=*/2, /*partition=*/3, {.version = 6, .producer = {7, 0}}),
            ErrorCode::StaleMemberEpoch);
  EXPECT_EQ(commitAs("", /*epoch=*/-1, /*partition=*/3, {.version = 2, .producer = {7, 0}}), ErrorCode::None);
  EXPECT_EQ(fetchAs("a", 3), ErrorCode::StaleMemberEpoch);
  EXPECT_EQ(fetchAs("a", 4), ErrorCode::None);
  EXPECT_EQ(fetchAs({}, -1), ErrorCode::None);
}

TEST_F(ConsumerGroups, UnknownTopicId) {
  memberA_.topics = {"t", "later"};
  sendHeartbeat(memberA_);
  topics_.remove(1);
  topics_.add("t", /*id=*/2, /*partitions=*/1);
  publishMetadata({"t"});
  sendHeartbeat(memberA_);
  EXPECT_THAT(memberA_.owned, IsEmpty()) << "the old topic is revoked first";
  sendHeartbeat(memberA_);
  EXPECT_EQ(memberA_.owned, (Assignment{{TestTopics::idOf(2), 0}}));
  topics_.addPartition(2);
  publishMetadata();
  EXPECT_EQ(flattened(send(emptyRequest(memberA_))->assignment->topicPartitions).size(), 2U);
  topics_.add("later", 3);
  publishMetadata();
  reconcile({&memberA_});
  EXPECT_EQ(memberA_.owned.size(), 3U);
  topics_.add("unrelated", 4);
  publishMetadata();
  EXPECT_EQ(send(emptyRequest(memberA_))->memberEpoch, memberA_.epoch);
}

TEST_F(ConsumerGroups, StaticRestart) {
  memberA_.instance = "i";
  EXPECT_EQ(send(fullRequest(memberA_))->errorCode, ErrorCode::None);  // lost, so the member joins again
  reconcile({&memberA_, &memberB_});
  TestConsumer second{.id = "a2", .instance = "i"};
  EXPECT_EQ(sendHeartbeat(second), ErrorCode::UnreleasedInstanceId);
  EXPECT_EQ(sendLeave(memberA_, kStaticLeaveEpoch), ErrorCode::None);
  restart();
  EXPECT_EQ(sendHeartbeat(second), ErrorCode::None);
  EXPECT_EQ(std::pair(second.epoch, second.owned), std::pair(memberA_.epoch, memberA_.owned));
  EXPECT_EQ(sendHeartbeat(memberA_), ErrorCode::FencedInstanceId);

  sendLeave(second, kStaticLeaveEpoch);
  advance(44s);
  sendHeartbeat(memberB_);
  EXPECT_EQ(memberB_.owned.size(), 2U);
  advance(1s);
  sendHeartbeat(memberB_);
  EXPECT_EQ(memberB_.owned.size(), 4U);
}

TEST_F(ConsumerGroups, StaleRegex) {
  memberA_.topics.clear();
  memberA_.pattern = "old";
  sendHeartbeat(memberA_);
  memberA_.pattern = "t.*";
  sendHeartbeat(memberA_);
  sendHeartbeat(memberA_);
  ASSERT_EQ(queries_.size(), 2U) << "one for each pattern";
  const std::size_t appends = writer_.appends;
  resolvePatternTo({"t"});  // for the old pattern
  const std::int64_t searched = topics_.image()->offset();
  topics_.add("t2", 2);
  publishMetadata();
  resolvePatternTo({"t"}, searched);
  EXPECT_EQ(writer_.appends, appends);
  sendHeartbeat(memberA_);
  resolvePatternTo({"t", "t2"});
  sendHeartbeat(memberA_);
  EXPECT_EQ(memberA_.owned.size(), 5U);
  EXPECT_THAT(queries_, IsEmpty());

  memberA_.pattern = "";
  reconcile({&memberA_});
  EXPECT_THAT(memberA_.owned, IsEmpty());
  EXPECT_FALSE(consumerGroup().isSubscribedTo("t"));
}

TEST_F(ConsumerGroups, ARemovalIsRetriedUntilTheLogAcceptsIt) {
  sendHeartbeat(memberA_);
  writer_.refuseWith = ErrorCode::NotEnoughReplicas;
  EXPECT_EQ(sendHeartbeat(memberB_), ErrorCode::CoordinatorNotAvailable);
  advance(45s);
  EXPECT_EQ(consumerGroup().members().size(), 1U);
  writer_.refuseWith.reset();
  advance(1s);
  EXPECT_EQ(consumerGroup().state(), ConsumerGroupState::Empty);
}

TEST_F(ConsumerGroups, AppliesTheGroupsOwnSettingsWithinTheBrokersLimits) {
  config_.consumerSessionTimeout.min = 2s;
  topics_.configureGroup("g", "consumer.session.timeout.ms", "1");
  topics_.configureGroup("g", "consumer.heartbeat.interval.ms", "700");
  topics_.configureGroup("g", "consumer.assignment.interval.ms", "1000");
  publishMetadata();
  secondMemberJoins();
  advance(999ms);
  EXPECT_EQ(send(emptyRequest(memberB_))->heartbeatIntervalMs, 700);
  EXPECT_EQ(consumerGroup().state(), ConsumerGroupState::Assigning);
  advance(1ms);
  sendHeartbeat(memberB_);
  EXPECT_EQ(consumerGroup().state(), ConsumerGroupState::Reconciling);
  advance(999ms);
  EXPECT_NE(consumerGroup().member("a"), nullptr);
  advance(1ms);
  EXPECT_EQ(consumerGroup().member("a"), nullptr);
}

TEST_F(ConsumerGroups, ByDefaultASecondMemberHasPartitionsAfterOneSecond) {
  config_ = GroupConfig::from(*config::BrokerConfig::make({}));
  const Millis interval(send(fullRequest(memberA_))->heartbeatIntervalMs);
  secondMemberJoins();
  for (Millis waited = 0ms; waited < 1s; waited += interval) {
    advance(interval);
    sendHeartbeat(memberB_);  // just before the other member learns of the change
    sendHeartbeat(memberA_);
    sendHeartbeat(memberA_);  // a client confirms a revocation at once
  }
  EXPECT_EQ(memberB_.owned.size(), 2U);
}

TEST_F(ConsumerGroups, UnsubscribingRevokesBeforeTheNextAssignment) {
  config_.assignmentInterval.value = 10s;
  sendHeartbeat(memberA_);
  memberA_.topics.clear();
  sendHeartbeat(memberA_);
  EXPECT_THAT(memberA_.owned, IsEmpty());
  EXPECT_EQ(consumerGroup().state(), ConsumerGroupState::Assigning);
}

TEST_F(ConsumerGroups, TheAssignorWithTheMostVotesIsUsed) {
  topics_.add("u", /*id=*/2, /*partitions=*/4);
  publishMetadata();
  memberA_.topics = {"t", "u"};
  memberB_.topics = {"t", "u"};
  reconcile({&memberA_, &memberB_});
  EXPECT_THAT(partitionNumbers(memberA_.owned), ElementsAre(0, 1, 2, 3));
  memberB_.assignor = "range";
  reconcile({&memberA_, &memberB_});
  EXPECT_THAT(partitionNumbers(memberA_.owned), ElementsAre(0, 1, 0, 1));
  memberA_.assignor = "uniform";
  sendHeartbeat(memberA_);
  EXPECT_EQ(consumerGroup().assignor(config_.assignors), "uniform") << "the broker's order decides a tie";
}

TEST_F(ConsumerGroups, AFullGroupAdmitsOnlyItsOwnMembers) {
  config_.consumerMaxSize = 1;
  memberA_.instance = "i";
  sendHeartbeat(memberA_);
  EXPECT_EQ(sendHeartbeat(memberB_), ErrorCode::GroupMaxSizeReached);
  sendLeave(memberA_, kStaticLeaveEpoch);
  memberB_.instance = "i";
  EXPECT_EQ(sendHeartbeat(memberB_), ErrorCode::None);
}

TEST(ConsumerGroupSettings, OurLowDefaultYieldsToAMinimumThatSuitsKafkas) {
  const auto config = config::BrokerConfig::make({{"group.consumer.min.heartbeat.interval.ms", "1000"}}).value();
  EXPECT_TRUE(config::checkConsumerGroups(config));
  EXPECT_EQ(GroupConfig::from(config).heartbeatInterval.value, Millis(1000));
}

TEST_F(ConsumerGroups, SubscriptionsAreLimitedPerMemberAndPerGroup) {
  config_.maxMemberTopics = 2;
  config_.maxGroupTopics = 3;
  memberA_.topics = {"t", "u", "v"};
  EXPECT_EQ(sendHeartbeat(memberA_), ErrorCode::GroupMaxSizeReached);
  memberA_.topics = {"t", "u"};
  memberB_.topics = {"t", "v"};
  EXPECT_EQ(sendHeartbeat(memberA_), ErrorCode::None);
  EXPECT_EQ(sendHeartbeat(memberB_), ErrorCode::GroupMaxSizeReached);
  EXPECT_EQ(sendHeartbeat(memberA_), ErrorCode::None);
  sendLeave(memberA_);
  EXPECT_EQ(sendHeartbeat(memberB_), ErrorCode::None);
}

TEST_F(ConsumerGroups, OffsetsExpireOnceNobodySubscribes) {
  config_.consumerSessionTimeout.value = config_.offsetsRetention * 2;
  sendHeartbeat(memberA_);
  commitAs("a", memberA_.epoch, 0);
  advance(config_.offsetsRetention);
  EXPECT_EQ(fetchOffset(), 0);
  sendLeave(memberA_);
  advance(config_.offsetsRetentionCheckInterval);
  EXPECT_EQ(fetchOffset(), -1);
  restart();
  EXPECT_EQ(runtime_->shard().size(), 0U);
}

TEST_F(ConsumerGroups, ALargeGroupWaitsLongerAndItsTargetsMayExceedOneBatch) {
  writer_.maxBytes = 2'000;
  config_.assignmentInterval.value = 1ms;
  topics_.add("wide", /*id=*/2, /*partitions=*/200);
  publishMetadata();
  for (int i = 0; i < 200; ++i) send(fullRequest({.id = std::to_string(i), .topics = {"wide"}}));
  advance(9ms);
  sendHeartbeat(memberA_);
  EXPECT_EQ(consumerGroup().state(), ConsumerGroupState::Assigning);
  advance(1ms);
  EXPECT_EQ(sendHeartbeat(memberA_), ErrorCode::None);
  EXPECT_EQ(consumerGroup().member("199")->target.size(), 1U);
  EXPECT_EQ(consumerGroup().member("199")->metadata.topics.list().data(),
            consumerGroup().member("0")->metadata.topics.list().data())
      << "equal subscriptions share their memory";
}

TEST_F(ConsumerGroups, ARejectedTargetIsComputedOnlyOncePerInterval) {
  config_.assignmentInterval.value = 100ms;
  secondMemberJoins();
  advance(100ms);
  writer_.refuseWith = ErrorCode::NotEnoughReplicas;
  EXPECT_EQ(sendHeartbeat(memberA_), ErrorCode::CoordinatorNotAvailable);
  writer_.refuseWith.reset();
  advance(99ms);
  EXPECT_EQ(sendHeartbeat(memberA_), ErrorCode::None);
  EXPECT_EQ(consumerGroup().state(), ConsumerGroupState::Assigning);
  advance(1ms);
  reconcile({&memberA_, &memberB_});
  EXPECT_EQ(memberB_.owned.size(), 2U);
}

TEST_F(ConsumerGroups, ALargeGroupIsAssignedOffTheLoopWhileMembersComeAndGo) {
  config_.maxAssignedOnLoop = 0;
  secondMemberJoins();
  EXPECT_EQ(assignments_.size(), 1U) << "one at a time";
  finishAssignment();
  sendHeartbeat(memberA_);
  EXPECT_EQ(memberA_.owned.size(), 4U) << "a result counts although b has joined since";
  sendLeave(memberA_);
  finishAssignment();
  EXPECT_EQ(consumerGroup().member("a"), nullptr);
  sendHeartbeat(memberB_);
  EXPECT_EQ(memberB_.owned.size(), 2U);
  finishAssignment();
  sendHeartbeat(memberB_);
  EXPECT_EQ(memberB_.owned.size(), 4U);
  EXPECT_THAT(assignments_, IsEmpty());
}

TEST_F(ConsumerGroups, AnOutdatedAssignmentIsComputedAgain) {
  config_.maxAssignedOnLoop = 0;
  memberA_.instance = "i";
  sendHeartbeat(memberA_);
  sendLeave(memberA_, kStaticLeaveEpoch);
  TestConsumer second{.id = "a2", .instance = "i"};
  sendHeartbeat(second);
  finishAssignment();
  EXPECT_EQ(consumerGroup().state(), ConsumerGroupState::Assigning) << "the member has another id";
  sendHeartbeat(second);
  restart();
  finishAssignment();
  EXPECT_EQ(consumerGroup().state(), ConsumerGroupState::Assigning) << "the shard was loaded again";
  sendHeartbeat(second);
  sendLeave(second);
  finishAssignment();
  EXPECT_EQ(consumerGroup().target().epoch, consumerGroup().epoch().epoch) << "the empty group has a newer target";
  sendHeartbeat(memberB_);
  finishAssignment();
  sendHeartbeat(memberB_);
  EXPECT_EQ(memberB_.owned.size(), 4U);
}

}  // namespace
}  // namespace klamm::broker::coordinator
