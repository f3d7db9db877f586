// What operators do to a cluster, replayed on complete nodes in virtual time.

#include <algorithm>
#include <limits>

#include "protocol/01_fetch.h"
#include "replication/peer_client.h"
#include "sim/cluster/schedule.h"

namespace klamm::cluster_sim {
namespace {

class Operator : public Schedule {
 protected:
  using Schedule::Schedule;

  /// Freezes the broker for `time`, and lets a copy of it take its id. The old process becomes the twin.
  void replace(std::int32_t id, Duration time) {
    cluster.freeze(id, time);
    cluster.copyToTwin(id);
    cluster.swapWithTwin(id);
    cluster.fence(id);
    cluster.start(id);
    await("the copy is live", [&] { return cluster.serves(id); });
  }
  [[nodiscard]] bool isFenced(std::int32_t id) { return controller().image->broker(id)->fenced; }
  void setElrLevel(std::int16_t level) {
    protocol::UpdateFeaturesRequest request;
    request.featureUpdates.push_back({.feature = "eligible.leader.replicas.version",
                                      .maxVersionLevel = level,
                                      .upgradeType = std::int8_t(2 - level)});
    controller().controller.updateFeatures(
        request, [](const auto& response) { EXPECT_EQ(response.errorCode, ErrorCode::None); });
    cluster.pass(200ms);
  }
};

TEST_F(Operator, AReplacedProcessDoesNotAcknowledgeRecordsEvenBeforeItLearnsOfItsSuccessor) {
  createTopic({1, 2}, "min.insync.replicas", "2");
  replace(2, 2s);
  awaitIsr({1, 2});
  cluster.freeze(2, 3s);
  cluster.network.hold([](const auto& message) { return message.to == 2 && message.isOnControllerPort; });
  cluster.pass(2s);
  produce(1, "only on the old process");
  cluster.pass(200ms);
  EXPECT_THAT(acknowledged, ElementsAre());
  ASSERT_NE(cluster.node(cluster.twin()), nullptr);
  EXPECT_THAT(Cluster::read(*cluster.replica(cluster.twin(), kOrders), 0), ElementsAre());
  cluster.network.heal();
  awaitStable();
}

TEST_F(Operator, AReplacedProcessStopsAndNeverTakesItsIdBack) {
  createTopic({2});
  replace(2, 2s);
  awaitLeader(2);
  produce(2, "only on the copy");
  stop(2);
  const std::int64_t epoch = controller().image->broker(2)->epoch;
  await("the old process stops", [&] { return cluster.node(cluster.twin()) == nullptr; });
  EXPECT_EQ(controller().image->broker(2)->epoch, epoch);
  cluster.start(2);
  awaitStable();
  EXPECT_THAT(logOf(2), ElementsAre("only on the copy"));
}

TEST_F(Operator, ACopyNeverEvictsALiveBrokerAndGivesUp) {
  const std::int64_t epoch = controller().image->broker(2)->epoch;
  cluster.copyToTwin(2);
  cluster.start(cluster.twin());
  cluster.pass(1s);
  cluster.kill(cluster.controller());
  EXPECT_TRUE(cluster.await([&] { return cluster.node(cluster.twin()) == nullptr; }, 70s));
  EXPECT_EQ(controller().image->broker(2)->epoch, epoch);
  EXPECT_FALSE(isFenced(2));
}

TEST_F(Operator, AFetchWithAnInventedEpochDoesNotHideTheRealFollower) {
  createTopic({1, 2});
  protocol::FetchRequest request;
  request.replicaState = {2, std::numeric_limits<std::int64_t>::max()};
  request.topics.emplace_back().topicId = replica(1).topicId();
  request.topics.back().partitions.emplace_back();
  EXPECT_TRUE(RawClient(cluster, 1).call(request));
  produce(1, "goes on");
  EXPECT_THAT(acknowledged, ElementsAre("goes on"));
}

TEST_F(Operator, AnUnregisteredBrokerStops) {
  controller().controller.unregisterBroker({3}, [](const auto&) {});
  await("it stops", [&] { return cluster.node(3) == nullptr; });
  EXPECT_EQ(controller().image->broker(3), nullptr);
}

TEST_F(Operator, ReplicationContinuesAfterTwoBrokersSwapTheirAddresses) {
  createTopic({2, 1}, "min.insync.replicas", "2");
  for (const std::int32_t id : {4, 5, 6, 2, 3}) cluster.kill(id);
  cluster.swapAddresses(2, 3);
  for (const std::int32_t id : {4, 5, 6, 3}) cluster.start(id);
  await("broker 3 is back", [&] { return cluster.serves(3); });
  cluster.start(2);
  awaitStable();
  EXPECT_EQ(elect(/*isUnclean=*/false), ErrorCode::None);
  awaitLeader(2);
  produce(2, "after");
  EXPECT_TRUE(cluster.await([&] { return !acknowledged.empty(); }, 1s));
}

TEST_F(Operator, ABrokerThatDiesAsSoonAsItIsUnfencedIsFencedAtOnce) {
  stop(2);
  // No controller completes a connection to it.
  cluster.network.hold([](const auto& message) { return message.to == 2 && !message.isResponse; });
  cluster.start(2);
  await("it is live", [&] { return cluster.serves(2); });
  cluster.kill(2);
  EXPECT_TRUE(cluster.await([&] { return isFenced(2); }, 200ms));
}

TEST_F(Operator, ACleanStopWaitsUntilTheOtherBrokersKnowTheNewLeader) {
  createTopic({1, 2});
  cluster.freeze(2, 400ms);
  cluster.stop(1);
  cluster.pass(300ms);
  EXPECT_NE(cluster.node(1), nullptr);
  EXPECT_TRUE(cluster.await([&] { return cluster.node(1) == nullptr; }, 300ms));
  EXPECT_TRUE(replica(2).isLeader());
}

TEST_F(Operator, ASoleReplicaLeadsAgainAfterEligibleLeadersAreTurnedOn) {
  setElrLevel(0);
  createTopic({2});
  cluster.kill(2);
  await("there is no leader", [&] { return state().leader == -1; });
  setElrLevel(1);
  cluster.start(2);
  awaitStable();
}

class OperatorOfCombinedNodes : public Operator {
 protected:
  OperatorOfCombinedNodes() : Operator(/*hasSecondDirectory=*/false, /*hasSeparateControllers=*/false) {}
};

TEST_F(OperatorOfCombinedNodes, TheLastNodeLeadsAfterEveryOrderOfCleanStops) {
  createTopic({1, 2, 3});
  Ids order{1, 2, 3};
  do {
    SCOPED_TRACE(formatted("{}", order));
    stop(order[0]);
    cluster.pass(3s);
    stop(order[1]);
    EXPECT_TRUE(replica(order[2]).isLeader());
    stop(order[2]);
    for (const std::int32_t id : order) cluster.start(id);
    EXPECT_TRUE(cluster.await([&] { return invariants.isStable(); }, 5s)) << "no session should have to expire";
    (void)elect(/*isUnclean=*/false);
    awaitStable();
  } while (std::next_permutation(order.begin(), order.end()));
}

/// The topic's replica on broker 2 is in its second log directory.
class OperatorOfTwoDirectories : public Operator {
 protected:
  OperatorOfTwoDirectories() : Operator(/*hasSecondDirectory=*/true) {}
  void createInSecondDirectory(const Ids& replicas) {
    controller().controller.createTopics(
        {{{.name = "first", .numPartitions = -1, .replicationFactor = -1, .assignments = {{0, replicas}}}}, 1000},
        [](const auto&) {});
    createTopic(replicas, "min.insync.replicas", "2");
    ASSERT_TRUE(cluster.disk(2).exists("/more/orders-0").value());
    produce(replicas[0], "kept");
    stop(2);
  }
  /// The replica is copied to the first directory while the second is not mounted. The old copy waits in /backup.
  void abandonACopy() {
    createInSecondDirectory({1, 2});
    ASSERT_TRUE(cluster.disk(2).rename("/more/orders-0", "/backup"));
    cluster.toggleDirectory(2, /*keepsPartitions=*/false);
    cluster.start(2);
    awaitStable();
    produce(1, "not in the backup");
    stop(1);
    stop(2);
  }
};

TEST_F(OperatorOfTwoDirectories, AnEligibleReplicaInARemovedDirectoryIsCopiedAgain) {
  createInSecondDirectory({1, 2});
  ASSERT_EQ(state().eligibleLeaderReplicas, Ids{2});
  cluster.toggleDirectory(2, /*keepsPartitions=*/false);
  cluster.start(2);
  awaitStable();
  EXPECT_THAT(logOf(2), ElementsAre("kept"));
}

TEST_F(OperatorOfTwoDirectories, APartitionStaysOfflineIfItsOnlyCopyIsRemoved) {
  createInSecondDirectory({2});
  cluster.toggleDirectory(2, /*keepsPartitions=*/false);
  cluster.start(2);
  cluster.pass(5s);
  EXPECT_EQ(state().leader, -1);
  EXPECT_EQ(elect(/*isUnclean=*/true), ErrorCode::EligibleLeadersNotAvailable);
  EXPECT_FALSE(cluster.disk(2).exists("/data/orders-0").value());
}

TEST_F(OperatorOfTwoDirectories, AnAbandonedCopyDoesNotPassForALostPartition) {
  abandonACopy();
  // Then the new copy is taken away, and the old one turns up.
  ASSERT_TRUE(cluster.disk(2).rename("/data/orders-0", "/elsewhere"));
  cluster.toggleDirectory(2, /*keepsPartitions=*/false);
  cluster.start(2);
  cluster.kill(2);
  ASSERT_TRUE(cluster.disk(2).rename("/backup", "/more/orders-0"));
  for (const char* assignment : {"the first directory", "lost"}) {
    cluster.start(2);
    await("it is live", [&] { return cluster.serves(2); });
    EXPECT_EQ(cluster.replica(2, kOrders), nullptr) << assignment;
    stop(2);
  }
  cluster.start(1);
  cluster.start(2);
  awaitIsr({1, 2});
  EXPECT_THAT(logOf(2), ElementsAre("kept", "not in the backup"));
}

TEST_F(OperatorOfTwoDirectories, AnAbandonedCopyDoesNotPassForAMovedPartition) {
  abandonACopy();
  // Then the first directory is replaced, and the old copy turns up.
  ASSERT_TRUE(cluster.disk(2).removeAll("/data"));
  cluster.toggleDirectory(2, /*keepsPartitions=*/false);
  ASSERT_TRUE(cluster.disk(2).createDirectory("/data"));
  cluster.start(2);
  cluster.kill(2);
  ASSERT_TRUE(cluster.disk(2).rename("/backup", "/more/orders-0"));
  cluster.start(2);
  await("it is live", [&] { return cluster.serves(2); });
  EXPECT_EQ(cluster.replica(2, kOrders), nullptr);
  cluster.start(1);
  awaitIsr({1, 2});
  EXPECT_THAT(logOf(2), ElementsAre("kept", "not in the backup"));
}

TEST_F(Operator, APartitionThatWasTakenAwayIsNotReplacedByAnEmptyLeader) {
  createTopic({1, 2});
  produce(1, "kept");
  stop(1);
  stop(2);
  ASSERT_TRUE(cluster.disk(2).rename("/data/orders-0", "/elsewhere"));
  cluster.network.isolate(2);
  cluster.start(2);
  cluster.kill(2);  // it must remember the loss
  cluster.network.heal();
  for (const std::int32_t id : {2, 1}) cluster.start(id);
  cluster.pass(2s);
  EXPECT_EQ(state().leader, -1);
  stop(2);
  ASSERT_TRUE(cluster.disk(2).rename("/elsewhere", "/data/orders-0"));
  cluster.start(2);
  awaitStable();
  EXPECT_THAT(logOf(1), ElementsAre("kept"));
}

TEST_F(OperatorOfTwoDirectories, DeletedRecordsStayDeletedWhenAPartitionIsMoved) {
  createInSecondDirectory({2});
  cluster.start(2);
  awaitLeader(2);
  invariants.history(kOrders).allowDeletionBelow(1);
  ASSERT_EQ(cluster.node(2)->context().replicas.deleteRecords(kOrders, 1).value(), 1);
  stop(2);
  ASSERT_TRUE(cluster.disk(2).rename("/more/orders-0", "/data/orders-0"));
  cluster.start(2);
  awaitStable();
  EXPECT_EQ(replica(2).logStartOffset(), 1);
}

/// The parameter says whether the log directory goes too.
class OperatorWithoutACopy : public OperatorOfTwoDirectories, public testing::WithParamInterface<bool> {};

TEST_P(OperatorWithoutACopy, GivesUpTheRecordsWithAnEmptyPartitionDirectory) {
  controller().controller.createTopics(
      {{{.name = "first", .numPartitions = -1, .replicationFactor = -1, .assignments = {{0, {2}}}}}, 1000},
      [](const auto&) {});
  createTopic({2});
  stop(2);
  ASSERT_TRUE(cluster.disk(2).removeAll("/more/orders-0"));
  if (GetParam()) cluster.toggleDirectory(2, /*keepsPartitions=*/false);
  cluster.start(2);
  cluster.pass(2s);
  ASSERT_EQ(state().leader, -1);
  stop(2);
  ASSERT_TRUE(cluster.disk(2).createDirectory("/data/orders-0"));
  cluster.start(2);
  awaitLeader(2);
  produce(2, "new");
  EXPECT_THAT(logOf(2), ElementsAre("new"));
}

INSTANTIATE_TEST_SUITE_P(LogDirectory, OperatorWithoutACopy, testing::Bool());

TEST_F(OperatorOfTwoDirectories, APartitionThatIsMovedOffAFailedDiskIsRecovered) {
  createInSecondDirectory({2});
  cluster.start(2);
  awaitLeader(2);
  produce(2, "in a new epoch");
  cluster.failDirectory(2, /*isReplaced=*/false);
  produce(2, "fails");
  stop(2);  // marks only the first directory clean
  cluster.toggleDirectory(2, /*keepsPartitions=*/true);
  cluster.start(2);
  awaitStable();
}

TEST_F(OperatorOfTwoDirectories, AMovedPartitionIsFoundAndReportedEvenIfTheControllerFails) {
  createInSecondDirectory({2});
  cluster.toggleDirectory(2, /*keepsPartitions=*/true);
  cluster.network.hold([](const auto& message) { return message.api == ApiKey::AssignReplicasToDirs; });
  cluster.start(2);
  cluster.pass(2s);
  EXPECT_FALSE(cluster.serves(2)) << "the report should come before the broker is unfenced";
  await("it gives up waiting", [&] { return cluster.serves(2); });
  cluster.kill(cluster.controller());
  cluster.network.heal();
  awaitLeader(2);
  EXPECT_THAT(logOf(2), ElementsAre("kept"));
}

}  // namespace
}  // namespace klamm::cluster_sim
