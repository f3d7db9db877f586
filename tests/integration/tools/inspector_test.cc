#include "inspect/inspector.h"

#include <gmock/gmock.h>
#include <klamm/admin.h>
#include <klamm/broker/embedded.h>
#include <klamm/producer.h>

#include <thread>

namespace klamm::tools::inspect {
namespace {

using namespace std::chrono_literals;
using broker::Embedded;
using testing::Contains;
using testing::HasSubstr;
using NodeState = NodeStatus::State;

/// A test that waits for this timeout fails.
constexpr Millis kForever = 1h;

template <class Predicate>
Snapshot awaitSnapshot(Inspector& inspector, Predicate isExpected) {
  for (const auto end = std::chrono::steady_clock::now() + 40s;; std::this_thread::sleep_for(20ms)) {
    Snapshot snapshot = inspector.take({.replicasOf = {"t"}});
    if (snapshot.topic("t") != nullptr && isExpected(snapshot)) return snapshot;
    if (std::chrono::steady_clock::now() > end)
      throw std::runtime_error("no such snapshot: " + snapshot.error + testing::PrintToString(snapshot.warnings));
  }
}

void commit(const Embedded& cluster, std::int64_t offset) {
  Admin(cluster.clientConfig()).alterConsumerGroupOffsets("g", {{{"t", 0}, {offset}}}).all.get();
}

NodeState stateOf(const Snapshot& snapshot, int node) {
  return snapshot.nodes.at(static_cast<std::size_t>(node - 1)).state;
}

class InspectorOneNode : public testing::Test {
 protected:
  InspectorOneNode() {
    cluster.createTopic("t");
    cluster.produce("t", {"a", "b"});
  }
  std::future<Snapshot> takeUntilHeld(std::string_view api) {
    cluster.holdRequests(api);
    auto taken = std::async(std::launch::async, [&] { return inspector.take({}); });
    cluster.awaitHeld(api);
    return taken;
  }

  Embedded cluster = Embedded::start();
  Inspector inspector{cluster.clientConfig(), kForever};
};

TEST_F(InspectorOneNode, ACommitDuringTheSnapshotIsNotPastTheEnd) {
  commit(cluster, 1);
  awaitSnapshot(inspector, [](const Snapshot& latest) { return latest.group("g") && latest.warnings.empty(); });
  auto taken = takeUntilHeld("OffsetFetch");
  cluster.produce("t", {"c", "d", "e"});
  commit(cluster, 4);
  cluster.release("OffsetFetch");
  const GroupPartition read = taken.get().groups.at(0).partitions.at(0);
  EXPECT_EQ(read.committed, 4);
  EXPECT_EQ(read.highWatermark, 5);
  EXPECT_EQ(read.lag, 1);
}

TEST_F(InspectorOneNode, ARecreatedTopicHasNoRateUntilItsSecondSnapshot) {
  EXPECT_EQ(inspector.take({}).topics.at(0).records, 2);
  Admin(cluster.clientConfig()).deleteTopics({"t"}).all.get();
  cluster.createTopic("t");
  cluster.produce("t", {"new"});
  const TopicStatus recreated = inspector.take({}).topics.at(0);
  EXPECT_EQ(recreated.records, 1);
  EXPECT_EQ(recreated.rate, std::nullopt);
  cluster.produce("t", {"more"});
  EXPECT_GT(inspector.take({}).topics.at(0).rate, 0.0);
}

TEST_F(InspectorOneNode, CloseEndsARunningSnapshot) {
  auto taken = takeUntilHeld("ListOffsets");
  inspector.close();
  EXPECT_THAT(taken.get().error, HasSubstr("closed"));
  EXPECT_THAT(inspector.take({}).error, HasSubstr("closed"));
}

// A coordinator that is cut off holds reads until its last write is replicated.
TEST_F(InspectorOneNode, AStalledCoordinatorHidesOnlyItsGroups) {
  commit(cluster, 1);
  Inspector impatient(cluster.clientConfig(), 500ms);
  for (const char* api : {"OffsetFetch", "ListGroups"}) {
    awaitSnapshot(impatient, [](const Snapshot& latest) { return latest.group("g") && latest.group("g")->lag == 1; });
    cluster.holdRequests(api, {.count = broker::kAllRequests});
    const Snapshot stalled =
        awaitSnapshot(impatient, [](const Snapshot& latest) { return latest.topic("t")->records == 2; });
    EXPECT_EQ(stalled.groups.at(0).findings.at(0).kind, "no-coordinator");
    EXPECT_TRUE(stalled.lacksGroups || api != std::string("ListGroups"));
    cluster.release(api);
  }
}

TEST_F(InspectorOneNode, FollowsANewClusterAtTheSameAddress) {
  EXPECT_EQ(inspector.take({.offsetsOf = Scope::Names()}).topics.at(0).records, std::nullopt);
  cluster.kill();
  EXPECT_THAT(inspector.take({}).error, HasSubstr("cannot reach"));
  const Embedded next = Embedded::start({.port = cluster.port()});
  next.createTopic("t");
  awaitSnapshot(inspector, [](const Snapshot& latest) { return latest.topic("t")->records == 0 && latest.controller; });
}

TEST(InspectorFaults, PausedNodesHideOnlyTheirOwnData) {
  Embedded cluster = Embedded::start(
      {.nodes = 3, .config = {{"broker.session.timeout.ms", "600000"}, {"offsets.topic.num.partitions", "1"}}});
  cluster.createTopic("t", {.partitions = 3});
  commit(cluster, 0);
  cluster.moveLeader("__consumer_offsets", 0, 1);
  const Config config =
      cluster.clientConfig().merge({{"request.timeout.ms", kForever}, {"default.api.timeout.ms", kForever}});
  Inspector running(config, 500ms);
  awaitSnapshot(running,
                [](const Snapshot& latest) { return latest.group("g") && latest.group("g")->coordinator == 1; });
  const auto lacksOnlyNode1 = [](const Snapshot& latest) {
    for (const PartitionStatus& partition : latest.topic("t")->partitions)
      if (partition.highWatermark.has_value() == (partition.leader == 1) ||
          (partition.health == Health::LeaderUnreachable) != (partition.leader == 1))
        return false;
    return stateOf(latest, 1) == NodeState::Unreachable;
  };
  cluster.pause(1);
  const Snapshot partial = awaitSnapshot(running, lacksOnlyNode1);
  EXPECT_EQ(partial.topic("t")->records, std::nullopt);
  EXPECT_EQ(partial.groups.at(0).findings.at(0).kind, "no-coordinator");
  Inspector fresh(config, 500ms);
  awaitSnapshot(fresh, lacksOnlyNode1);

  cluster.pause(2);
  const Snapshot alone = awaitSnapshot(
      running, [](const Snapshot& latest) { return !latest.controller && stateOf(latest, 3) == NodeState::Up; });
  EXPECT_THAT(alone.warnings, Contains(HasSubstr("no controller responds")));
  cluster.heal();
  awaitSnapshot(running,
                [](const Snapshot& latest) { return latest.warnings.empty() && latest.topic("t")->records == 0; });
  cluster.kill();
}

TEST(InspectorFaults, DoesNotWaitForANodeThatHasAlreadyFailed) {
  Embedded cluster = Embedded::start({.nodes = 3, .config = {{"broker.session.timeout.ms", "600000"}}});
  cluster.createTopic("t", {.partitions = 3});
  Inspector inspector(cluster.clientConfig(), kForever);
  awaitSnapshot(inspector, [](const Snapshot& latest) { return latest.topic("t")->records == 0; });
  cluster.failRequests("DescribeCluster", ErrorCode::RequestTimedOut, {.node = 1});
  EXPECT_EQ(stateOf(inspector.take({}), 1), NodeState::Unreachable);
  cluster.cut(broker::kClients, 1);
  EXPECT_EQ(stateOf(inspector.take({.replicasOf = {"t"}}), 1), NodeState::Unreachable);
  cluster.kill();
}

TEST(InspectorFaults, IgnoresTheMetadataOfACutOffNodeButShowsItsReplica) {
  Embedded cluster = Embedded::start(
      {.nodes = 3, .config = {{"broker.heartbeat.interval.ms", "200"}, {"broker.session.timeout.ms", "4000"}}});
  cluster.createTopic("t", {.configs = {{"min.insync.replicas", "2"}}});
  cluster.moveLeader("t", 0, 2);
  // Starts before the cut, because node 1 cannot hand out a producer id afterwards.
  Producer<std::string, std::string> producer(cluster.clientConfig());
  producer.send({.topic = "t", .value = "a"}).get();
  const Config viaNode1{{"bootstrap.servers", "127.0.0.1:" + std::to_string(cluster.port())}};
  const auto replicaOn1 = [](const Snapshot& latest) {
    const auto& replicas = latest.topics.at(0).partitions.at(0).replicas;
    return *std::find_if(replicas.begin(), replicas.end(), [](const auto& replica) { return replica.node == 1; });
  };
  Inspector running(viaNode1, 10s);
  awaitSnapshot(running, [&](const Snapshot& latest) { return replicaOn1(latest).logEndOffset == 1; });
  cluster.cut(1, 2);
  cluster.cut(1, 3);
  awaitSnapshot(running, [](const Snapshot& latest) { return stateOf(latest, 1) == NodeState::Down; });
  for (const char* value : {"b", "c"}) producer.send({.topic = "t", .value = value}).get();
  awaitSnapshot(running, [](const Snapshot& latest) {
    return stateOf(latest, 1) == NodeState::Down && latest.topic("t")->records == 3;
  });
  Inspector fresh(viaNode1, 10s);
  for (int n = 0; n < 10; ++n) {
    const Snapshot snapshot = (n % 2 == 0 ? fresh : running).take({.replicasOf = {"t"}});
    EXPECT_EQ(stateOf(snapshot, 1), NodeState::Down);
    EXPECT_NE(snapshot.controller, 1);
    EXPECT_EQ(snapshot.topics.at(0).minIsr, 2);
    EXPECT_FALSE(replicaOn1(snapshot).isInSync);
    EXPECT_EQ(replicaOn1(snapshot).logEndOffset, 1);
  }
  cluster.kill();
}

}  // namespace
}  // namespace klamm::tools::inspect
