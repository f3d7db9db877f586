// Tests the timing of a cluster's automatic actions, and the settings that control it.

#include <gtest/gtest.h>

#include "controller/quorum_controller.h"
#include "sim/cluster/cluster.h"

namespace klamm::cluster_sim {
namespace {

using namespace std::chrono_literals;

/// Brokers 1 to 3 and controllers 4 to 6. Each topic has one partition.
class Timing : public testing::Test {
 protected:
  void start(broker::config::BrokerConfig::Entries config) {
    cluster.emplace(Cluster::Options{.hasSeparateControllers = true, .config = std::move(config)});
    ASSERT_TRUE(cluster->await([this] { return cluster->serves(1) && cluster->serves(2) && cluster->serves(3); }));
  }
  bool leadsWithin(Duration limit, std::int32_t id, const std::string& topic) {
    const auto leads = [&] {
      const broker::Partition* replica = cluster->serves(id) ? cluster->replica(id, {topic, 0}) : nullptr;
      return replica != nullptr && replica->isLeader();
    };
    return cluster->await(leads, limit);
  }
  void create(const std::string& topic, const std::vector<std::int32_t>& replicas) {
    protocol::CreateTopicsRequest request;
    request.topics.push_back(
        {.name = topic, .numPartitions = -1, .replicationFactor = -1, .assignments = {{0, replicas}}, .configs = {}});
    cluster->node(cluster->controller())->controllerContext().controller.createTopics(request, [](const auto&) {});
    ASSERT_TRUE(leadsWithin(5s, replicas.front(), topic));
  }
  bool acknowledgesWithin(Duration limit, std::int32_t id, const std::string& topic) {
    const auto done = std::make_shared<bool>(false);
    cluster->produce(id, {topic, 0}, "value", [done](const auto& result) { *done = !result.error; });
    return cluster->await([&] { return *done; }, limit);
  }
  /// Leaves broker 2 waiting in a long poll at broker 1.
  void startLongPoll() {
    start({{"replica.fetch.wait.max.ms", "20000"}});
    create("idle", {1, 2});
    cluster->pass(1s);
  }
  /// Afterwards broker 2 leads "orders", and broker 1 is starting.
  void restartPreferredLeader(const char* rebalances, const char* intervalSeconds) {
    start({{"auto.leader.rebalance.enable", rebalances}, {"leader.imbalance.check.interval.seconds", intervalSeconds}});
    create("orders", {1, 2});
    cluster->kill(1);
    ASSERT_TRUE(leadsWithin(15s, 2, "orders"));
    cluster->start(1);
  }

  std::optional<Cluster> cluster;
};

TEST_F(Timing, ANewPartitionDoesNotWaitForItsFollowersLongPoll) {
  startLongPoll();
  create("orders", {1, 2});
  EXPECT_TRUE(acknowledgesWithin(500ms, 1, "orders"));
}

TEST_F(Timing, ANewLeaderDoesNotWaitForItsFollowersLongPoll) {
  startLongPoll();
  create("orders", {3, 1, 2});
  cluster->stop(3);
  ASSERT_TRUE(leadsWithin(5s, 1, "orders"));
  EXPECT_TRUE(acknowledgesWithin(500ms, 1, "orders"));
}

TEST_F(Timing, FetchesAndLagChecksReachEveryPartitionOfAWideTopic) {
  constexpr int kPartitions = 140;  // too many for a single step
  start({{"replica.lag.time.max.ms", "1000"}});
  protocol::CreateTopicsRequest request{{{"wide", -1, -1}}};
  for (int i = 0; i < kPartitions; ++i) request.topics[0].assignments.push_back({i, {1, 2}});
  cluster->node(1)->context().controller.createTopics(request, [](const auto&) {});
  cluster->pass(1s);
  for (const std::size_t inSync : {2U, 1U}) {
    for (int i = 0; i < kPartitions; ++i) cluster->produce(1, {"wide", i}, "value", [](const auto&) {});
    cluster->pass(2s);
    for (int i = 0; i < kPartitions; ++i) ASSERT_EQ(cluster->image()->partition("wide", i)->isr.size(), inSync) << i;
    cluster->network.cut(2, 1);
  }
}

TEST_F(Timing, ThePreferredLeaderReturnsAtTheNextCheck) {
  restartPreferredLeader("true", "40");
  EXPECT_FALSE(leadsWithin(20s, 1, "orders"));
  EXPECT_TRUE(leadsWithin(25s, 1, "orders"));
}

TEST_F(Timing, ThePreferredLeaderDoesNotReturnWhenRebalancingIsOff) {
  restartPreferredLeader("false", "1");
  EXPECT_FALSE(leadsWithin(20s, 1, "orders"));
}

}  // namespace
}  // namespace klamm::cluster_sim
