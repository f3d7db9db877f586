// Event sequences that are known to break replicated logs, each replayed on complete nodes in virtual time.

#include "sim/cluster/schedule.h"

namespace klamm::cluster_sim {
namespace {

TEST_F(Schedule, DoubleVoteAfterTheLeaderRestarts) {
  const raft::Leadership leadership = controller().raft.leadership();
  cluster.network.isolate(leadership.leaderId);
  cluster.kill(leadership.leaderId, /*losesPower=*/true);
  cluster.start(leadership.leaderId);
  std::optional<raft::VoteResponse> vote;
  const raft::VoteRequest again{.epoch = leadership.epoch,
                                .candidate = {.id = leadership.leaderId == 4 ? 5 : 4},
                                .end = {1000, leadership.epoch}};
  cluster.node(leadership.leaderId)->context().raft.serve(again, [&](const auto& response) { vote = response; });
  await("the node responds", [&] { return vote.has_value(); });
  EXPECT_EQ(vote->error, ErrorCode::None);
  EXPECT_FALSE(vote->isGranted);
}

TEST_F(Schedule, AVoteRequestWithTheLargestEpoch) {
  const raft::Leadership leadership = controller().raft.leadership();
  for (const std::int32_t id : {4, 5, 6})
    cluster.node(id)->context().raft.serve(raft::VoteRequest{.epoch = INT32_MAX, .candidate = {.id = id == 4 ? 5 : 4}},
                                           [](const auto&) {});
  createTopic({1, 2, 3});
  EXPECT_EQ(controller().raft.leadership(), leadership);
}

/// Only the leader and the voter `forgetful` have the topic. Both are killed.
class LostMetadata : public Schedule {
 protected:
  LostMetadata() {
    cluster.network.isolate(15 - leader - forgetful);
    createTopic({1, 2, 3});
    cluster.pass(6s);
    cluster.kill(leader);
    cluster.kill(forgetful);
    cluster.network.heal();
  }
  void expectNoElection() {
    cluster.start(forgetful);
    cluster.pass(1s);
    cluster.kill(forgetful, /*losesPower=*/true);
    cluster.start(forgetful);
    cluster.pass(10s);
    EXPECT_EQ(cluster.controller(), 0);
  }
  const std::string directory = "/data/__cluster_metadata-0";
  const std::int32_t leader = cluster.controller();
  const std::int32_t forgetful = leader == 4 ? 5 : 4;
};

TEST_F(LostMetadata, AVoterWithoutItsLogVotesOnlyAfterItHasCopiedIt) {
  ASSERT_TRUE(cluster.disk(forgetful).removeAll(directory));
  expectNoElection();
  cluster.start(leader);
  await("the node votes again", [&] { return !cluster.node(forgetful)->context().raft.core().abstains(); });
  cluster.pass(1s);
  cluster.kill(forgetful);
  cluster.start(forgetful);
  cluster.kill(leader);
  await("the topic is known", [&] { return controller().image->topic("orders") != nullptr; });
}

TEST_F(LostMetadata, AVoterNoticesTheLossEvenIfItLastRanWithoutALeader) {
  cluster.network.isolate(forgetful);
  for (int run = 0; run < 2; ++run) {
    cluster.start(forgetful);
    cluster.pass(6s);  // the checkpoints are written
    EXPECT_FALSE(cluster.node(forgetful)->context().raft.core().abstains());
    stop(forgetful);
  }
  cluster.network.heal();
  ASSERT_TRUE(cluster.disk(forgetful).removeAll(directory));
  expectNoElection();
}

TEST_F(LostMetadata, AVoterWithADamagedVoteHelpsToElectALeaderOnlyIfTheOperatorFollowsTheAdvice) {
  ASSERT_TRUE(cluster.disk(forgetful).replace(directory + "/quorum-state", asBytes(std::string_view("x"))));
  expectNoElection();
  stop(forgetful);
  ASSERT_TRUE(cluster.disk(forgetful).remove(directory + "/.klamm_abstains"));
  cluster.start(forgetful);
  await("the node leads", [&] { return cluster.controller() == forgetful; });
}

TEST_F(Schedule, ABrokerCopiesItsLostMetadataLogAgain) {
  createTopic({1, 2, 3});
  produce(1, "kept");
  stop(3);
  ASSERT_TRUE(cluster.disk(3).removeAll("/data/__cluster_metadata-0"));
  cluster.start(3);
  awaitStable();
  EXPECT_THAT(logOf(3), ElementsAre("kept"));
}

TEST_F(Schedule, ATopicThatWasRecreatedInABrokersAbsenceNeverGoesOffline) {
  createTopic({1, 2, 3});
  produce(1, "old");
  stop(3);
  protocol::DeleteTopicsRequest deletion;
  deletion.topicNames = {"orders"};
  controller().controller.deleteTopics(deletion, [](const auto&) {});
  protocol::CreateTopicsRequest creation;
  creation.topics.push_back({.name = "orders",
                             .numPartitions = -1,
                             .replicationFactor = -1,
                             .assignments = {{0, {1, 3}}, {1, {2, 3}}},
                             .configs = {}});
  controller().controller.createTopics(creation, [](const auto&) {});
  cluster.pass(1s);
  events.clear();
  cluster.start(3);
  awaitStable();
  EXPECT_THAT(events, testing::Not(testing::Contains(testing::HasSubstr("is offline"))));
  EXPECT_THAT(events, testing::Contains(testing::HasSubstr("belongs to topic id")));
  EXPECT_THAT(logOf(3), ElementsAre());
}

TEST_F(Schedule, TruncationWhenEachReplicaHasItsOwnEpoch) {
  invariants.allowDataLoss();
  createTopic({1, 2}, "unclean.leader.election.enable", "true");
  produce(1, "both");
  stop(2);
  for (const std::int32_t id : {1, 2}) {
    stop(1);
    cluster.start(id);
    awaitLeader(id);
    produce(id, formatted("only {}", id));
  }
  stop(2);
  cluster.start(1);
  awaitLeader(1);
  produce(1, "last");
  cluster.start(2);
  awaitStable();
  EXPECT_THAT(logOf(2), ElementsAre("both", "only 1", "last"));
}

TEST_F(Schedule, LateFetchResponseFromADeposedLeader) {
  createTopic({1, 2, 3});
  cluster.network.isolate(1);
  produce(1, "late");
  awaitLeader(2);
  cluster.pass(1s);
  cluster.network.heal();
  cluster.pass(20ms);
  EXPECT_THAT(logOf(2), ElementsAre());
  EXPECT_THAT(logOf(3), ElementsAre());
  awaitStable();
  EXPECT_THAT(acknowledged, ElementsAre());
}

TEST_F(Schedule, HighWatermarkAfterAnElection) {
  createTopic({1, 2, 3});
  produce(1, "first");
  cluster.network.cut(1, 2);
  cluster.network.cut(1, 3);
  cluster.network.cut(3, 2);
  for (const char* value : {"lost 1", "lost 2"}) produce(1, value);
  cluster.kill(1);
  awaitLeader(2);
  const auto end = [&] {
    return cluster.node(2)->context().replicas.listOffset(kOrders, -1, broker::IsolationLevel::ReadUncommitted, {});
  };
  ASSERT_FALSE(end()) << "the new leader should not yet know that the first record was committed";
  EXPECT_EQ(end().error().code(), ErrorCode::OffsetNotAvailable);
  cluster.network.heal();
  produce(2, "second");
  cluster.start(1);
  awaitStable();
  EXPECT_EQ(end().value().offset, 2);
  EXPECT_THAT(logOf(1), ElementsAre("first", "second"));
}

TEST_F(Schedule, UnconfirmedIsrOfALeaderThatIsCutOff) {
  createTopic({1, 2});
  cluster.network.isolate(1);
  produce(1, "alone");
  awaitLeader(2);
  EXPECT_EQ(replica(1).inSync().proposal().value().size(), 1U);
  cluster.network.heal();
  awaitStable();
  EXPECT_THAT(acknowledged, ElementsAre());
}

TEST_F(Schedule, LostAlterPartitionResponseAndControllerFailover) {
  createTopic({1, 2});
  stop(2);
  holdProposals(/*isResponse=*/false);
  cluster.start(2);
  await("the leader proposes", [&] { return replica(1).inSync().proposal().has_value(); });
  cluster.pass(100ms);
  cluster.network.hold([](const auto& message) { return message.to == 1; });
  awaitIsr({1, 2});
  const std::int32_t epoch = state().partitionEpoch;
  cluster.kill(cluster.controller());
  produce(1, "waits");
  cluster.pass(1s);
  EXPECT_THAT(acknowledged, ElementsAre())
      << "nothing should be acknowledged while the controller could elect broker 2";
  cluster.network.heal();
  awaitStable();
  cluster.pass(1s);
  EXPECT_THAT(acknowledged, ElementsAre("waits"));
  EXPECT_EQ(state().partitionEpoch, epoch) << "the repeated proposal should change nothing";
}

TEST_F(Schedule, StaleBrokerEpochInAProposal) {
  createTopic({1, 2});
  stop(2);
  produce(1, "unsynced");
  holdProposals(/*isResponse=*/false);
  cluster.start(2);
  await("the leader proposes", [&] { return replica(1).inSync().proposal().has_value(); });
  cluster.kill(2, /*losesPower=*/true);
  cluster.network.cut(2, 1);
  cluster.start(2);
  await("the follower is live again", [&] { return cluster.serves(2); });
  cluster.network.hold({});
  cluster.pass(1s);
  EXPECT_EQ(state().isr, Ids{1});
  produce(1, "goes on");
  EXPECT_THAT(acknowledged, ElementsAre("unsynced", "goes on"));
}

TEST_F(Schedule, EligibleLeaderIsAwaitedWhenTheLastLeaderLosesPower) {
  createTopic({1, 2, 3}, "min.insync.replicas", "2");
  stop(3);
  produce(1, "kept");
  stop(2);
  cluster.kill(1, /*losesPower=*/true);
  cluster.start(1);
  cluster.start(3);
  cluster.pass(5s);
  EXPECT_EQ(state().leader, -1);
  EXPECT_EQ(state().eligibleLeaderReplicas, Ids{2});
  cluster.start(2);
  awaitStable();
  EXPECT_EQ(state().leader, 2);
  EXPECT_THAT(logOf(1), ElementsAre("kept"));
}

TEST_F(Schedule, PreVoteOfAVoterThatWasCutOffForAMinute) {
  const raft::Leadership leadership = controller().raft.leadership();
  const std::int32_t away = leadership.leaderId == 4 ? 5 : 4;
  cluster.network.isolate(away);
  cluster.pass(1min);
  cluster.network.heal();
  cluster.pass(5s);
  EXPECT_EQ(controller().raft.leadership(), leadership);
  EXPECT_EQ(cluster.node(away)->leadership(), leadership);
}

TEST_F(Schedule, ControllerFailoverWithAnUncommittedProducerIdBlock) {
  std::map<std::int32_t, ErrorCode> results;
  const auto allocate = [&] {
    controller().controller.allocateProducerIds(
        {1, controller().image->broker(1)->epoch},
        [&, id = controller().nodeId](const auto& block) { results[id] = block.errorCode; });
  };
  const std::int32_t old = cluster.controller();
  cluster.network.isolate(old);
  allocate();
  await("another controller leads", [&] { return controller().nodeId != old; });
  allocate();
  await("both respond", [&] { return results.size() == 2; });
  EXPECT_EQ(results[old], ErrorCode::NotController);
  EXPECT_EQ(results[cluster.controller()], ErrorCode::None);
  EXPECT_FALSE(cluster.await([&] { return controller().image->liveBrokers().size() < 3; }, 15s))
      << "broker sessions should stay alive";
}

TEST_F(Schedule, AKilledLeaderIsReplacedImmediatelyAndWinsAPreferredElectionAfterRestart) {
  createTopic({1, 2, 3});
  cluster.kill(1);
  EXPECT_TRUE(cluster.await([&] { return replica(2).isLeader(); }, 500ms));
  EXPECT_EQ(elect(/*isUnclean=*/false), ErrorCode::PreferredLeaderNotAvailable);
  cluster.start(1);
  awaitStable();
  EXPECT_EQ(elect(/*isUnclean=*/false), ErrorCode::None);
  EXPECT_EQ(state().leader, 1);
  EXPECT_EQ(elect(/*isUnclean=*/false), ErrorCode::ElectionNotNeeded);
}

TEST_F(Schedule, AnOutOfSyncReplicaLeadsOnlyAfterAnUncleanElection) {
  invariants.allowDataLoss();
  createTopic({1, 2});
  cluster.network.cut(2, 1);
  produce(1, "given up");
  awaitIsr({1});
  stop(1);
  EXPECT_EQ(state().leader, -1);
  EXPECT_EQ(elect(/*isUnclean=*/true), ErrorCode::None);
  EXPECT_EQ(state().leader, 2);
}

TEST_F(Schedule, ADeposedControllerDoesNotAcknowledgeANoOp) {
  createTopic({1, 2});
  cluster.network.isolate(cluster.controller());
  std::optional<ErrorCode> result;
  setMinInSync(controller(), "1", result);
  await("it responds", [&] { return result.has_value(); });
  EXPECT_EQ(result, ErrorCode::NotController);
}

TEST_F(Schedule, IsrShrinkArrivesTogetherWithAMinIsrIncrease) {
  createTopic({1, 2});
  cluster.network.cut(2, 1);
  produce(1, "only on 1");
  cluster.freeze(1, 2s);
  cluster.pass(600ms);
  std::optional<ErrorCode> result;
  setMinInSync(controller(), "2", result);
  cluster.kill(2);
  cluster.pass(3s);
  EXPECT_EQ(state().eligibleLeaderReplicas, Ids{2});
  EXPECT_EQ(replica(1).highWatermark(), 0);
}

/// Broker 2 stops cleanly and is eligible to lead, but loses the path given by the parameter.
class ScheduleWithLostFiles : public Schedule, public testing::WithParamInterface<std::string> {};

TEST_P(ScheduleWithLostFiles, TheReplicaIsCopiedAgainBeforeItLeads) {
  createTopic({1, 2}, "min.insync.replicas", "2");
  produce(1, "kept");
  stop(2);
  stop(1);
  ASSERT_TRUE(GetParam().ends_with(".log") ? cluster.disk(2).remove(GetParam())
                                           : cluster.disk(2).removeAll(GetParam()));
  cluster.start(2);
  cluster.pass(2s);
  EXPECT_EQ(state().leader, -1);
  cluster.start(1);
  awaitStable();
  EXPECT_THAT(logOf(2), ElementsAre("kept"));
}

TEST_P(ScheduleWithLostFiles, TheReplicaIsCopiedAgainIfItReturnsWhileAnotherBrokerLeads) {
  createTopic({1, 2}, "min.insync.replicas", "2");
  produce(1, "kept");
  stop(2);
  ASSERT_EQ(state().eligibleLeaderReplicas, Ids{2});
  ASSERT_TRUE(GetParam().ends_with(".log") ? cluster.disk(2).remove(GetParam())
                                           : cluster.disk(2).removeAll(GetParam()));
  cluster.start(2);
  awaitStable();
  EXPECT_THAT(logOf(2), ElementsAre("kept"));
}

INSTANTIATE_TEST_SUITE_P(Paths, ScheduleWithLostFiles,
                         testing::Values("/data", "/data/orders-0", "/data/orders-0/00000000000000000000.log"));

/// Broker 2 loses one of a compacted topic's three segments in a power failure. The parameter selects the segment.
class ScheduleWithLostSegment : public Schedule, public testing::WithParamInterface<int> {};

TEST_P(ScheduleWithLostSegment, TheReplicaRefetchesTheSegmentBeforeJoiningTheIsr) {
  createTopic({1, 2}, "segment.ms", "1");
  for (const char* value : {"one", "two", "three"}) produce(1, value);
  controller().controller.incrementalAlterConfigs({{{2, "orders", {{"cleanup.policy", 0, "compact"}}}}},
                                                  [](const auto&) {});
  cluster.pass(200ms);
  cluster.kill(2);
  const auto segment = [](int offset) { return formatted("/data/orders-0/{:020}.log", offset); };
  ASSERT_TRUE(cluster.disk(2).exists(segment(2)).value());
  ASSERT_TRUE(cluster.disk(2).remove(segment(GetParam())));
  const std::string kept[] = {segment(0),       segment(1), segment(2), "/data/orders-0/partition.metadata",
                              "/data/orders-0", "/data"};
  ASSERT_TRUE(cluster.disk(2).sync(kept));
  for (const bool losesPower : {true, false}) {
    cluster.kill(2, losesPower);
    cluster.start(2);
    awaitStable();
  }
  EXPECT_THAT(logOf(2), ElementsAre("one", "two", "three"));
}

INSTANTIATE_TEST_SUITE_P(Offsets, ScheduleWithLostSegment, testing::Values(0, 1));

TEST_F(Schedule, ALostFirstSegmentIsRememberedWhileThePartitionHasNoLeader) {
  createTopic({1, 2}, "segment.ms", "1");
  for (const char* value : {"one", "two"}) produce(1, value);
  cluster.kill(2);
  ASSERT_TRUE(cluster.disk(2).remove("/data/orders-0/00000000000000000000.log"));
  awaitIsr({1});
  stop(1);
  cluster.start(2);
  cluster.pass(15s);  // flushes and checkpoints
  stop(2);
  cluster.start(2);
  cluster.start(1);
  awaitStable();
  EXPECT_THAT(logOf(2), ElementsAre("one", "two"));
}

TEST_F(Schedule, SegmentsRemovedByDeleteRecordsDoNotCountAsLost) {
  createTopic({1, 2}, "segment.ms", "1");
  for (const char* value : {"one", "two", "three"}) produce(1, value);
  invariants.history(kOrders).allowDeletionBelow(2);
  ASSERT_EQ(cluster.node(1)->context().replicas.deleteRecords(kOrders, 2).value(), 2);
  await("broker 2 removes the segments", [&] { return replica(2).log().firstSegmentOffset() == 2; });
  cluster.kill(2);
  awaitIsr({1});
  cluster.network.cut(1, 2);
  cluster.start(2);
  await("broker 2 is back", [&] { return cluster.serves(2); });
  EXPECT_EQ(replica(2).logEndOffset(), 3);
}

TEST_F(Schedule, AnElectionThatNamesAPartitionTwiceSucceedsTwice) {
  createTopic({1, 2});
  stop(1);
  cluster.start(1);
  awaitStable();
  std::vector<ErrorCode> errors;
  controller().controller.electLeaders({0, {{{"orders", {0, 0}}}}}, [&](const auto& response) {
    for (const auto& result : response.replicaElectionResults.at(0).partitionResult) errors.push_back(result.errorCode);
  });
  cluster.pass(1s);
  EXPECT_THAT(errors, ElementsAre(ErrorCode::None, ErrorCode::None));
}

class SlowLink : public Schedule {
 protected:
  SlowLink() : Schedule(kDefaultMaxLag) {}
};

TEST_F(SlowLink, AFollowerConnectsToItsLeader) {
  delayResponses(1, 2, 3s);
  createTopic({1, 2}, "min.insync.replicas", "2");
  produce(1, "record");
  cluster.pass(12s);
  EXPECT_THAT(acknowledged, ElementsAre("record"));
}

TEST_F(SlowLink, ABrokerRegisters) {
  stop(1);
  delayResponses([](const auto& message) { return message.api == ApiKey::BrokerRegistration; }, 3s);
  cluster.start(1);
  EXPECT_TRUE(cluster.await([this] { return cluster.serves(1); }, 10s));
}

class RareHeartbeats : public Schedule {
 protected:
  RareHeartbeats() : Schedule(Settings{{"broker.heartbeat.interval.ms", "5000"}}) {}
};

TEST_F(RareHeartbeats, ALostHeartbeatIsRetriedWithinTheSession) {
  cluster.pass(1s);
  cluster.network.hold([until = cluster.scheduler.now() + 5s](const auto& message) {
    return message.api == ApiKey::BrokerHeartbeat && message.from == 1 && message.sent <= until;
  });
  EXPECT_FALSE(cluster.await([this] { return cluster.image()->brokers().at(1).fenced; }, 15s));
}

}  // namespace
}  // namespace klamm::cluster_sim
