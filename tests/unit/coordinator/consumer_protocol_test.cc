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
    ASSERT_EQ(beat(a_), ErrorCode::None);
    ASSERT_EQ(beat(b_), ErrorCode::None);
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
  EXPECT_EQ(std::pair(a_.epoch, b_.epoch), std::pair(2, 3));
  EXPECT_THAT(b_.owned, IsEmpty());
  beat(a_);
  EXPECT_THAT(numbersOf(a_.owned), ElementsAre(0, 1));
  EXPECT_EQ(a_.epoch, 2);
  beat(b_);
  EXPECT_THAT(b_.owned, IsEmpty());
  EXPECT_EQ(consumers().state(), ConsumerGroupState::Reconciling);
  beat(a_);
  beat(b_);
  EXPECT_THAT(numbersOf(b_.owned), ElementsAre(2, 3));
  EXPECT_EQ(consumers().state(), ConsumerGroupState::Stable);

  const std::size_t appends = writer_.appends;
  EXPECT_FALSE(send(emptyRequest(a_))->assignment);
  EXPECT_EQ(writer_.appends, appends);
}

/// An unclean election can leave a compacted log without the records that would have resolved these contradictions.
TEST_F(ConsumerGroups, AGroupThatIsLoadedWithContradictoryRecordsIsServed) {
  settle({&a_, &b_});
  CurrentAssignment current = consumers().member("a")->current;
  b_.epoch = current.epoch = 100;
  runtime_->run([&](GroupShard&, Moment) { return GroupResult{.records = {ConsumerRecord::of("g", "b", current)}}; });
  restart();
  EXPECT_EQ(beat(b_), ErrorCode::None);
}

TEST_F(ConsumerGroups, LostHeartbeatResponse) {
  secondMemberJoins();
  beat(a_);
  EXPECT_EQ(send(fullRequest(a_))->memberEpoch, 3);  // the response that is lost
  EXPECT_EQ(send(emptyRequest(a_))->errorCode, ErrorCode::FencedMemberEpoch);
  Peer greedy = a_;
  greedy.owned.push_back({TestTopics::idOf(1), 2});
  EXPECT_EQ(beat(greedy), ErrorCode::FencedMemberEpoch);
  EXPECT_EQ(beat(a_), ErrorCode::None);
  EXPECT_EQ(a_.epoch, 3);
}

TEST_F(ConsumerGroups, SlowRevocation) {
  secondMemberJoins();
  Peer blocked = a_;
  beat(a_);
  restart();  // the deadline survives a new coordinator
  for (int second = 0; second < 30; second += 10) {
    EXPECT_EQ(send(emptyRequest(blocked))->errorCode, ErrorCode::None);
    EXPECT_EQ(send(fullRequest(blocked))->memberEpoch, 2);
    beat(b_);
    EXPECT_THAT(b_.owned, IsEmpty());
    advance(10s);
  }
  EXPECT_EQ(beat(blocked), ErrorCode::UnknownMemberId);
  beat(b_);
  EXPECT_EQ(b_.owned.size(), 4U);
}

TEST_F(ConsumerGroups, RejoinAfterFence) {
  settle({&a_, &b_});
  a_.epoch = 9;
  EXPECT_EQ(beat(a_), ErrorCode::FencedMemberEpoch);
  Peer again{.id = "a"};
  EXPECT_EQ(beat(again), ErrorCode::None);
  EXPECT_EQ(again.owned, a_.owned);
  EXPECT_EQ(again.epoch, 3);
}

TEST_F(ConsumerGroups, LeaveBeforeFirstResponse) {
  writer_.autoCommit = false;
  const auto joined = send(fullRequest(a_));
  const auto left = send(emptyRequest({.id = "a", .epoch = kLeaveEpoch}));
  const auto rejoined = send(fullRequest(a_));
  EXPECT_FALSE(joined.hasResponse());
  writer_.commitAll();
  EXPECT_EQ(left->errorCode, ErrorCode::None);
  EXPECT_GT(rejoined->memberEpoch, joined->memberEpoch);
  EXPECT_EQ(rejoined->assignment, joined->assignment);
}

TEST_F(ConsumerGroups, CommitWithOlderEpoch) {
  secondMemberJoins();
  beat(a_);
  EXPECT_EQ(commitAs("a", 2, 3), ErrorCode::None) << "while it is being revoked";
  settle({&a_, &b_});
  restart();
  EXPECT_EQ(commitAs("a", 2, 0), ErrorCode::None);
  EXPECT_EQ(commitAs("a", 2, 3), ErrorCode::StaleMemberEpoch);
  EXPECT_EQ(commitAs("a", 2, 3, {9}, std::string(5000, 'm')), ErrorCode::StaleMemberEpoch)
      << "also with large metadata";
  EXPECT_EQ(commitAs("a", 3, 3), ErrorCode::None) << "the current epoch may commit any partition";
  EXPECT_EQ(commitAs("a", 4, 0), ErrorCode::StaleMemberEpoch);
  quit(b_);
  settle({&a_});
  EXPECT_EQ(commitAs("a", 2, 3), ErrorCode::StaleMemberEpoch) << "another member has owned it since";
  EXPECT_EQ(commitAs("a", 2, 3, {.version = 5, .producer = {7, 0}}), ErrorCode::IllegalGeneration);
  EXPECT_EQ(commitAs("a", 2, 3, {.version = 6, .producer = {7, 0}}), ErrorCode::StaleMemberEpoch);
  EXPECT_EQ(commitAs("", -1, 3, {.version = 2, .producer = {7, 0}}), ErrorCode::None);
  EXPECT_EQ(fetchAs("a", 3), ErrorCode::StaleMemberEpoch);
  EXPECT_EQ(fetchAs("a", 4), ErrorCode::None);
  EXPECT_EQ(fetchAs({}, -1), ErrorCode::None);
}

TEST_F(ConsumerGroups, UnknownTopicId) {
  a_.topics = {"t", "later"};
  beat(a_);
  topics_.remove(1);
  topics_.add("t", 2, 1);
  publish({"t"});
  beat(a_);
  EXPECT_THAT(a_.owned, IsEmpty()) << "the old topic is revoked first";
  beat(a_);
  EXPECT_EQ(a_.owned, (Assignment{{TestTopics::idOf(2), 0}}));
  topics_.addPartition(2);
  publish();
  EXPECT_EQ(flattened(send(emptyRequest(a_))->assignment->topicPartitions).size(), 2U);
  topics_.add("later", 3);
  publish();
  settle({&a_});
  EXPECT_EQ(a_.owned.size(), 3U);
  topics_.add("unrelated", 4);
  publish();
  EXPECT_EQ(send(emptyRequest(a_))->memberEpoch, a_.epoch);
}

TEST_F(ConsumerGroups, StaticRestart) {
  a_.instance = "i";
  EXPECT_EQ(send(fullRequest(a_))->errorCode, ErrorCode::None);  // lost, so the member joins again
  settle({&a_, &b_});
  Peer second{.id = "a2", .instance = "i"};
  EXPECT_EQ(beat(second), ErrorCode::UnreleasedInstanceId);
  EXPECT_EQ(quit(a_, kStaticLeaveEpoch), ErrorCode::None);
  restart();
  EXPECT_EQ(beat(second), ErrorCode::None);
  EXPECT_EQ(std::pair(second.epoch, second.owned), std::pair(a_.epoch, a_.owned));
  EXPECT_EQ(beat(a_), ErrorCode::FencedInstanceId);

  quit(second, kStaticLeaveEpoch);
  advance(44s);
  beat(b_);
  EXPECT_EQ(b_.owned.size(), 2U);
  advance(1s);
  beat(b_);
  EXPECT_EQ(b_.owned.size(), 4U);
}

TEST_F(ConsumerGroups, StaleRegex) {
  a_.topics.clear();
  a_.pattern = "old";
  beat(a_);
  a_.pattern = "t.*";
  beat(a_);
  beat(a_);
  ASSERT_EQ(queries_.size(), 2U) << "one for each pattern";
  const std::size_t appends = writer_.appends;
  resolve({"t"});  // for the old pattern
  const std::int64_t searched = topics_.image()->offset();
  topics_.add("t2", 2);
  publish();
  resolve({"t"}, searched);
  EXPECT_EQ(writer_.appends, appends);
  beat(a_);
  resolve({"t", "t2"});
  beat(a_);
  EXPECT_EQ(a_.owned.size(), 5U);
  EXPECT_THAT(queries_, IsEmpty());

  a_.pattern = "";
  settle({&a_});
  EXPECT_THAT(a_.owned, IsEmpty());
  EXPECT_FALSE(consumers().isSubscribedTo("t"));
}

TEST_F(ConsumerGroups, ARemovalIsRetriedUntilTheLogAcceptsIt) {
  beat(a_);
  writer_.refuseWith = ErrorCode::NotEnoughReplicas;
  EXPECT_EQ(beat(b_), ErrorCode::CoordinatorNotAvailable);
  advance(45s);
  EXPECT_EQ(consumers().members().size(), 1U);
  writer_.refuseWith.reset();
  advance(1s);
  EXPECT_EQ(consumers().state(), ConsumerGroupState::Empty);
}

TEST_F(ConsumerGroups, AppliesTheGroupsOwnSettingsWithinTheBrokersLimits) {
  config_.consumerSessionTimeout.min = 2s;
  topics_.configureGroup("g", "consumer.session.timeout.ms", "1");
  topics_.configureGroup("g", "consumer.heartbeat.interval.ms", "700");
  topics_.configureGroup("g", "consumer.assignment.interval.ms", "1000");
  publish();
  secondMemberJoins();
  advance(999ms);
  EXPECT_EQ(send(emptyRequest(b_))->heartbeatIntervalMs, 700);
  EXPECT_EQ(consumers().state(), ConsumerGroupState::Assigning);
  advance(1ms);
  beat(b_);
  EXPECT_EQ(consumers().state(), ConsumerGroupState::Reconciling);
  advance(999ms);
  EXPECT_NE(consumers().member("a"), nullptr);
  advance(1ms);
  EXPECT_EQ(consumers().member("a"), nullptr);
}

TEST_F(ConsumerGroups, ByDefaultASecondMemberHasPartitionsAfterOneSecond) {
  config_ = GroupConfig::from(*config::BrokerConfig::make({}));
  const Millis interval(send(fullRequest(a_))->heartbeatIntervalMs);
  secondMemberJoins();
  for (Millis waited = 0ms; waited < 1s; waited += interval) {
    advance(interval);
    beat(b_);  // just before the other member learns of the change
    beat(a_);
    beat(a_);  // a client confirms a revocation at once
  }
  EXPECT_EQ(b_.owned.size(), 2U);
}

TEST_F(ConsumerGroups, UnsubscribingRevokesBeforeTheNextAssignment) {
  config_.assignmentInterval.value = 10s;
  beat(a_);
  a_.topics.clear();
  beat(a_);
  EXPECT_THAT(a_.owned, IsEmpty());
  EXPECT_EQ(consumers().state(), ConsumerGroupState::Assigning);
}

TEST_F(ConsumerGroups, TheAssignorWithTheMostVotesIsUsed) {
  topics_.add("u", 2, 4);
  publish();
  a_.topics = b_.topics = {"t", "u"};
  settle({&a_, &b_});
  EXPECT_THAT(numbersOf(a_.owned), ElementsAre(0, 1, 2, 3));
  b_.assignor = "range";
  settle({&a_, &b_});
  EXPECT_THAT(numbersOf(a_.owned), ElementsAre(0, 1, 0, 1));
  a_.assignor = "uniform";
  beat(a_);
  EXPECT_EQ(consumers().assignor(config_.assignors), "uniform") << "the broker's order decides a tie";
}

TEST_F(ConsumerGroups, AFullGroupAdmitsOnlyItsOwnMembers) {
  config_.consumerMaxSize = 1;
  a_.instance = "i";
  beat(a_);
  EXPECT_EQ(beat(b_), ErrorCode::GroupMaxSizeReached);
  quit(a_, kStaticLeaveEpoch);
  b_.instance = "i";
  EXPECT_EQ(beat(b_), ErrorCode::None);
}

TEST(ConsumerGroupSettings, OurLowDefaultYieldsToAMinimumThatSuitsKafkas) {
  const auto config = config::BrokerConfig::make({{"group.consumer.min.heartbeat.interval.ms", "1000"}}).value();
  EXPECT_TRUE(config::checkConsumerGroups(config));
  EXPECT_EQ(GroupConfig::from(config).heartbeatInterval.value, Millis(1000));
}

TEST_F(ConsumerGroups, SubscriptionsAreLimitedPerMemberAndPerGroup) {
  config_.maxMemberTopics = 2;
  config_.maxGroupTopics = 3;
  a_.topics = {"t", "u", "v"};
  EXPECT_EQ(beat(a_), ErrorCode::GroupMaxSizeReached);
  a_.topics = {"t", "u"};
  b_.topics = {"t", "v"};
  EXPECT_EQ(beat(a_), ErrorCode::None);
  EXPECT_EQ(beat(b_), ErrorCode::GroupMaxSizeReached);
  EXPECT_EQ(beat(a_), ErrorCode::None);
  quit(a_);
  EXPECT_EQ(beat(b_), ErrorCode::None);
}

TEST_F(ConsumerGroups, OffsetsExpireOnceNobodySubscribes) {
  config_.consumerSessionTimeout.value = config_.offsetsRetention * 2;
  beat(a_);
  commitAs("a", a_.epoch, 0);
  advance(config_.offsetsRetention);
  EXPECT_EQ(fetch(), 0);
  quit(a_);
  advance(config_.offsetsRetentionCheckInterval);
  EXPECT_EQ(fetch(), -1);
  restart();
  EXPECT_EQ(runtime_->shard().size(), 0U);
}

TEST_F(ConsumerGroups, ALargeGroupWaitsLongerAndItsTargetsMayExceedOneBatch) {
  writer_.maxBytes = 2'000;
  config_.assignmentInterval.value = 1ms;
  topics_.add("wide", 2, 200);
  publish();
  for (int i = 0; i < 200; ++i) send(fullRequest({.id = std::to_string(i), .topics = {"wide"}}));
  advance(9ms);
  beat(a_);
  EXPECT_EQ(consumers().state(), ConsumerGroupState::Assigning);
  advance(1ms);
  EXPECT_EQ(beat(a_), ErrorCode::None);
  EXPECT_EQ(consumers().member("199")->target.size(), 1U);
  EXPECT_EQ(consumers().member("199")->metadata.topics.list().data(),
            consumers().member("0")->metadata.topics.list().data())
      << "equal subscriptions share their memory";
}

TEST_F(ConsumerGroups, ARejectedTargetIsComputedOnlyOncePerInterval) {
  config_.assignmentInterval.value = 100ms;
  secondMemberJoins();
  advance(100ms);
  writer_.refuseWith = ErrorCode::NotEnoughReplicas;
  EXPECT_EQ(beat(a_), ErrorCode::CoordinatorNotAvailable);
  writer_.refuseWith.reset();
  advance(99ms);
  EXPECT_EQ(beat(a_), ErrorCode::None);
  EXPECT_EQ(consumers().state(), ConsumerGroupState::Assigning);
  advance(1ms);
  settle({&a_, &b_});
  EXPECT_EQ(b_.owned.size(), 2U);
}

TEST_F(ConsumerGroups, ALargeGroupIsAssignedOffTheLoopWhileMembersComeAndGo) {
  config_.maxAssignedOnLoop = 0;
  secondMemberJoins();
  EXPECT_EQ(assignments_.size(), 1U) << "one at a time";
  finishAssignment();
  beat(a_);
  EXPECT_EQ(a_.owned.size(), 4U) << "a result counts although b has joined since";
  quit(a_);
  finishAssignment();
  EXPECT_EQ(consumers().member("a"), nullptr);
  beat(b_);
  EXPECT_EQ(b_.owned.size(), 2U);
  finishAssignment();
  beat(b_);
  EXPECT_EQ(b_.owned.size(), 4U);
  EXPECT_THAT(assignments_, IsEmpty());
}

TEST_F(ConsumerGroups, AnOutdatedAssignmentIsComputedAgain) {
  config_.maxAssignedOnLoop = 0;
  a_.instance = "i";
  beat(a_);
  quit(a_, kStaticLeaveEpoch);
  Peer second{.id = "a2", .instance = "i"};
  beat(second);
  finishAssignment();
  EXPECT_EQ(consumers().state(), ConsumerGroupState::Assigning) << "the member has another id";
  beat(second);
  restart();
  finishAssignment();
  EXPECT_EQ(consumers().state(), ConsumerGroupState::Assigning) << "the shard was loaded again";
  beat(second);
  quit(second);
  finishAssignment();
  EXPECT_EQ(consumers().target().epoch, consumers().epoch().epoch) << "the empty group has a newer target";
  beat(b_);
  finishAssignment();
  beat(b_);
  EXPECT_EQ(b_.owned.size(), 4U);
}

}  // namespace
}  // namespace klamm::broker::coordinator
