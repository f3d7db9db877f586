// Tests reassignment, throttling, record deletion and full disks, on complete nodes in virtual time.

#include "sim/cluster/schedule.h"

namespace klamm::cluster_sim {
namespace {

class Reassign : public Schedule {
 protected:
  using Schedule::Schedule;
  bool hasDirectory(std::int32_t id) { return cluster.disk(id).exists("/data/orders-0").value(); }
};

TEST_F(Reassign, OldReplicasStayUntilTheNewOnesAreInSync) {
  createTopic({1});
  produce(1, "moved");
  cluster.network.cut(3, 1);
  EXPECT_EQ(reassign(Ids{3, 2}), ErrorCode::None);
  awaitIsr({1, 2});
  EXPECT_EQ(state().replicas, (Ids{3, 2, 1}));
  EXPECT_EQ(state().addingReplicas, (Ids{2, 3}));
  EXPECT_EQ(state().removingReplicas, Ids{1});
  cluster.kill(cluster.controller());
  cluster.network.heal();
  awaitLeader(3);
  awaitStable();
  EXPECT_EQ(state().replicas, (Ids{3, 2}));
  EXPECT_THAT(logOf(3), ElementsAre("moved"));
  EXPECT_FALSE(hasDirectory(1));
}

TEST_F(Reassign, ARemovedReplicaComesBackInANewEpoch) {
  createTopic({1, 2});
  produce(1, "kept");
  EXPECT_EQ(reassign(Ids{1}), ErrorCode::None);
  EXPECT_EQ(state().leaderEpoch, 1);
  EXPECT_FALSE(hasDirectory(2));
  EXPECT_EQ(reassign(Ids{2}), ErrorCode::None);
  awaitStable();
  EXPECT_THAT(logOf(2), ElementsAre("kept"));
}

TEST_F(Reassign, AFormerSoleReplicaDropsItsLaggingNewFollowerFromTheIsr) {
  createTopic({1});
  reassign(Ids{1, 2});
  awaitIsr({1, 2});
  cluster.network.cut(2, 1);
  produce(1, "waits");
  awaitIsr({1});
}

TEST_F(Reassign, RedirectingAMoveComparesWithTheTargetReplicationFactor) {
  createTopic({1});
  stop(3);
  EXPECT_EQ(reassign(Ids{3}, /*allowsOtherFactor=*/false), ErrorCode::None);
  EXPECT_EQ(reassign(Ids{3, 2}, /*allowsOtherFactor=*/false), ErrorCode::InvalidReplicationFactor);
  EXPECT_EQ(reassign(Ids{2}, /*allowsOtherFactor=*/false), ErrorCode::None);
}

TEST_F(Reassign, CancellingRestoresTheOriginalReplicas) {
  createTopic({1});
  stop(3);
  reassign(Ids{2, 3});
  reassign(Ids{3, 2});
  awaitIsr({1, 2});
  EXPECT_EQ(reassign(std::nullopt), ErrorCode::None);
  EXPECT_EQ(state().replicas, Ids{1});
  EXPECT_EQ(state().isr, Ids{1});
  EXPECT_FALSE(hasDirectory(2));
}

TEST_F(Reassign, CancellingNeverDeletesTheOnlyCompleteCopy) {
  createTopic({1});
  stop(3);
  reassign(Ids{2, 3});
  awaitIsr({1, 2});
  stop(1);
  EXPECT_EQ(reassign(std::nullopt), ErrorCode::InvalidReplicaAssignment);
  EXPECT_TRUE(hasDirectory(2));
}

TEST_F(Reassign, KeepsAnInSyncReplicaWhileATargetReplicaIsDown) {
  createTopic({1, 2, 3});
  stop(2);
  reassign(Ids{1, 2});
  EXPECT_EQ(state().isr, (Ids{1, 3}));
  cluster.start(2);
  awaitStable();
  EXPECT_EQ(state().replicas, (Ids{1, 2}));
}

TEST_F(Reassign, AStoppedOldReplicaStaysEligibleWhileTheTargetIsBelowMinIsr) {
  createTopic({1, 3, 2}, "min.insync.replicas", "2");
  stop(2);
  produce(1, "kept");
  reassign(Ids{1, 2});
  stop(3);
  cluster.kill(1, /*losesPower=*/true);
  for (const std::int32_t id : {1, 2, 3}) cluster.start(id);
  await("the move ends", [&] { return state().replicas == Ids{1, 2}; });
  EXPECT_THAT(logOf(2), ElementsAre("kept"));
}

TEST_F(Reassign, AWaitingAppendCommitsWhenTheSlowFollowerIsRemoved) {
  createTopic({1, 2, 3});
  cluster.network.cut(3, 1);
  produce(1, "waits");
  reassign(Ids{1, 2});
  EXPECT_THAT(acknowledged, ElementsAre("waits"));
}

TEST_F(Reassign, BadTargetsChangeNothing) {
  createTopic({1, 2});
  for (const Ids& target : {Ids{}, Ids{1, 1}, Ids{1, 9}, Ids{-1}})
    EXPECT_EQ(reassign(target), ErrorCode::InvalidReplicaAssignment);
  EXPECT_EQ(reassign(Ids{1}, /*allowsOtherFactor=*/false), ErrorCode::InvalidReplicationFactor);
  EXPECT_EQ(reassign(std::nullopt), ErrorCode::NoReassignmentInProgress);
  EXPECT_EQ(state().partitionEpoch, 0);
}

TEST_F(Reassign, TheLastTargetOfAPartitionWins) {
  createTopic({1});
  controller().controller.alterPartitionReassignments({5000, true, {{"orders", {{0, Ids{2}}, {0, Ids{3}}}}}},
                                                      [](const auto& response) {
                                                        for (const auto& result : response.responses.at(0).partitions)
                                                          EXPECT_EQ(result.errorCode, ErrorCode::None);
                                                      });
  cluster.pass(1s);
  EXPECT_EQ(state().replicas, Ids{3});
}

class TwoDirectories : public Reassign {
 protected:
  /// Creates another topic to occupy each broker's first directory.
  TwoDirectories() : Reassign(true) {
    controller().controller.createTopics({{{"first", 1, 3}}}, [](const auto&) {});
  }
};

TEST_F(TwoDirectories, AStaleReplicaInARecoveredDirectoryIsDiscarded) {
  createTopic({1, 2});
  cluster.failDirectory(2, /*isReplaced=*/false);
  produce(1, "copied");
  awaitIsr({1});
  reassign(Ids{1});
  reassign(Ids{1, 2});
  awaitIsr({1, 2});
  cluster.kill(2);
  ASSERT_TRUE(cluster.disk(2).exists("/more/orders-0").value());
  cluster.start(2);
  awaitStable();
  EXPECT_EQ(replica(2).log().directory(), "/data/orders-0");
  EXPECT_FALSE(cluster.disk(2).exists("/more/orders-0").value());
}

/// The parameter is the side that is throttled. Broker 2 needs 9 seconds to copy the log.
class Throttle : public Reassign, public testing::WithParamInterface<std::string> {
 protected:
  Throttle() {
    createTopic({1, 3});
    for (int i = 0; i < 9; ++i) produce(1, std::string(600'000, 'x'));
    setRate("600000");
  }
  void setRate(const std::string& rate) { configure(4, "", GetParam() + ".replication.throttled.rate", rate); }
  void throttle(const std::string& list) {
    configure(2, "orders", GetParam() + ".replication.throttled.replicas", list);
  }
  bool joinsWithin(Duration time) {
    return cluster.await([&] { return state().isr.size() == 3; }, time);
  }
};

TEST_P(Throttle, ANewReplicaIsCopiedAtTheThrottledRate) {
  throttle(GetParam() == "leader" ? "0:1" : "0:2");
  reassign(Ids{1, 2, 3});
  EXPECT_FALSE(joinsWithin(6s));
  EXPECT_TRUE(joinsWithin(3s));
}

TEST_P(Throttle, EnforcesARateFarBelowTheFetchSize) {
  invariants.history(kOrders).allowDeletionBelow(replica(1).highWatermark());
  ASSERT_TRUE(cluster.node(1)->context().replicas.deleteRecords(kOrders, -1));
  for (int i = 0; i < 40; ++i) produce(1, std::string(1000, 'x'));
  throttle("*");
  setRate("2000");
  reassign(Ids{1, 2, 3});
  EXPECT_FALSE(joinsWithin(17s));
  EXPECT_TRUE(joinsWithin(6s));
}

TEST_P(Throttle, OtherReplicasAreNotSlowedDown) {
  throttle("0:3,1:1,1:2");
  reassign(Ids{1, 2, 3});
  EXPECT_TRUE(joinsWithin(1s));
}

TEST_P(Throttle, InSyncReplicasAreNotThrottledAndANewRateAppliesImmediately) {
  throttle("*");
  setRate("0");
  reassign(Ids{1, 2, 3});
  for (const char* value : {"one", "two"}) produce(1, value);
  EXPECT_EQ(acknowledged.size(), 11U);
  EXPECT_FALSE(joinsWithin(3s));
  setRate("9223372036854775807");
  EXPECT_TRUE(joinsWithin(1s));
}

INSTANTIATE_TEST_SUITE_P(Sides, Throttle, testing::Values("leader", "follower"));

/// Broker 2 is a new replica, and needs a second for each fetch.
class SlowNewReplica : public Schedule {
 protected:
  SlowNewReplica() : Schedule(kDefaultMaxLag) {
    createTopic({1});
    delayResponses(1, 2, 1s);
    EXPECT_EQ(reassign(Ids{1, 2}), ErrorCode::None);
  }
  bool produceUntil(const std::function<bool()>& holds) {
    for (int i = 0; i < 400 && !holds(); ++i) produce(1, std::to_string(i));
    return holds();
  }
  bool isAwaited() { return replica(1).highWatermark() < replica(1).logEndOffset(); }
};

TEST_F(SlowNewReplica, JoinsTheIsrOfABusyPartition) {
  EXPECT_TRUE(produceUntil([this] { return state().isr.size() == 2; }));
}

TEST_F(SlowNewReplica, HoldsBackTheHighWatermarkOnlyUntilItIsFenced) {
  ASSERT_TRUE(produceUntil([this] { return isAwaited(); }));
  ASSERT_EQ(state().isr, Ids{1});
  cluster.kill(2);
  cluster.pass(500ms);
  EXPECT_FALSE(isAwaited());
}

TEST_F(Schedule, DeletingRecordsWaitsForTheInSyncReplicas) {
  createTopic({1, 2, 3});
  produce(1, "deleted");
  cluster.network.cut(1, 3);
  auto& leader = cluster.node(1)->context().replicas;
  invariants.history(kOrders).allowDeletionBelow(1);
  ASSERT_EQ(leader.deleteRecords(kOrders, 1).value(), 1);
  std::vector<ErrorCode> results;
  for (const Millis limit : {50ms, 5000ms})
    leader.awaitLowWatermark(kOrders, 1, limit, [&](ErrorCode error) { results.push_back(error); });
  cluster.pass(100ms);
  EXPECT_THAT(results, ElementsAre(ErrorCode::RequestTimedOut));
  cluster.network.heal();
  cluster.pass(150ms);  // includes the follower's checkpoint
  EXPECT_THAT(results, ElementsAre(ErrorCode::RequestTimedOut, ErrorCode::None));
  EXPECT_EQ(replica(3).logStartOffset(), 1);
}

TEST_F(Schedule, AFollowerWithASlowDiskKeepsReplicatingAndConfirmsOnlyASavedDeletion) {
  createTopic({1, 2});
  produce(1, "deleted");
  cluster.slowDisk(2, 1s);
  auto& leader = cluster.node(1)->context().replicas;
  invariants.history(kOrders).allowDeletionBelow(1);
  ASSERT_TRUE(leader.deleteRecords(kOrders, 1));
  std::optional<ErrorCode> result;
  leader.awaitLowWatermark(kOrders, 1, 5s, [&](ErrorCode error) { result = error; });
  cluster.pass(5ms);
  produce(1, "kept");
  EXPECT_THAT(acknowledged, ElementsAre("deleted", "kept"));
  ASSERT_FALSE(result);
  await("the deletion is confirmed", [&] { return result.has_value(); });
  EXPECT_EQ(result, ErrorCode::None);
  for (const std::int32_t id : {2, 1}) cluster.kill(id);
  cluster.start(2);
  await("node 2 has opened its log", [&] { return cluster.replica(2, kOrders) != nullptr; });
  EXPECT_EQ(replica(2).logStartOffset(), 1);
}

TEST_F(Schedule, ANewReplicaCatchesUpDuringASeriesOfDeleteRecords) {
  createTopic({1});
  controller().controller.alterPartitionReassignments({5000, true, {{"orders", {{0, Ids{1, 2}}}}}}, [](const auto&) {});
  auto& leader = cluster.node(1)->context().replicas;
  const auto passUntil = [&](const auto& holds) {  // in shorter steps than a round trip
    while (cluster.trace.isGood() && !holds()) cluster.pass(500us);
  };
  for (std::int64_t end = 1; end <= 2000 && state().isr.size() < 2; ++end) {
    cluster.produce(1, kOrders, "record", [](const auto&) {});
    cluster.node(1)->context().loop.post([] {});  // the history sees the record after the node's next event
    passUntil([&] { return invariants.history(kOrders).end() == end; });
    invariants.history(kOrders).allowDeletionBelow(end);
    ASSERT_TRUE(leader.deleteRecords(kOrders, end));
    std::optional<ErrorCode> result;
    leader.awaitLowWatermark(kOrders, end, 30s, [&result](ErrorCode error) { result = error; });
    passUntil([&] { return result.has_value(); });
    ASSERT_EQ(result, ErrorCode::None);
  }
  EXPECT_EQ(state().isr, (Ids{1, 2}));
}

TEST_F(Schedule, ALeaderWithAnOfflineLogHandsOverEvenBelowMinInSyncReplicas) {
  createTopic({1, 2, 3}, "min.insync.replicas", "2");
  stop(3);
  produce(1, "missed");
  replica(1).log().takeOffline(Error(ErrorCode::KafkaStorageError, "a write could not be undone"));
  cluster.start(3);
  for (int second = 0; second < 15; ++second) {
    produce(1, "fails");
    cluster.pass(1s);
  }
  EXPECT_EQ(state().isr, (Ids{2, 3}));
}

TEST_F(Schedule, AnUnwritableLeaderHandsOverToItsOnlyFollowerAfterTheFollowerFetches) {
  createTopic({1, 2});
  const auto failWrite = [&] {
    cluster.node(1)->context().replicas.onWriteFailed(replica(1), Error(ErrorCode::KafkaStorageError));
    cluster.pass(1s);
  };
  cluster.freeze(2, 1500ms);
  failWrite();
  failWrite();
  EXPECT_EQ(state().partitionEpoch, 0);
  failWrite();
  EXPECT_EQ(state().leader, 2);
}

TEST_F(Schedule, AnEarlierWriteFailureDoesNotJustifyAHandoverToASilentFollower) {
  createTopic({1, 2});
  const auto failWrite = [&] {
    cluster.node(1)->context().replicas.onWriteFailed(replica(1), Error(ErrorCode::KafkaStorageError));
  };
  failWrite();
  cluster.pass(12s);
  cluster.freeze(2, 3s);
  cluster.pass(1500ms);
  failWrite();
  cluster.pass(1s);
  EXPECT_EQ(state().leader, 1);
}

TEST_F(Schedule, LeadershipDoesNotRotateWhenAllDisksAreFull) {
  createTopic({1, 2, 3});
  for (int attempt = 0; attempt < 20; ++attempt) {
    const std::int32_t leader = state().leader;
    cluster.node(leader)->context().replicas.onWriteFailed(replica(leader), Error(ErrorCode::KafkaStorageError));
    cluster.pass(500ms);
  }
  EXPECT_THAT(state().leaderEpoch, testing::AllOf(testing::Ge(1), testing::Le(3)));
}

TEST_F(Schedule, AReplicaThatCannotBeWrittenLeavesTheIsrImmediately) {
  createTopic({1, 2, 3});
  const auto overflow = [&](std::int32_t full, std::int32_t leader) {
    replica(full).log().takeOffline(Error(ErrorCode::KafkaStorageError, "no space left on device"));
    produce(leader, "record");
    cluster.pass(300ms);
  };
  overflow(1, 1);
  EXPECT_EQ(state().leader, 2);
  overflow(3, 2);
  cluster.pass(1s);
  EXPECT_THAT(acknowledged, ElementsAre("record"));
}

}  // namespace
}  // namespace klamm::cluster_sim
