// Slow, failed and powerless disks under the settings that concern them, on complete nodes in virtual time.

#include "sim/cluster/schedule.h"

namespace klamm::cluster_sim {
namespace {

TEST_F(Schedule, WithFlushMessagesEveryReplicaSyncsARecordBeforeItIsAcknowledged) {
  createTopic({1, 2, 3}, "flush.messages", "1");
  for (const std::int32_t slow : {1, 2}) {
    const std::size_t before = acknowledged.size();
    cluster.slowDisk(slow, 1s);
    produce(1, std::string(10'000, 'x'));
    await("the record is acknowledged", [&] { return acknowledged.size() > before; });
    for (const std::int32_t id : {1, 2, 3}) EXPECT_EQ(replica(id).log().recoveryPoint(), slow) << id;
  }
  for (const std::int32_t id : {1, 2, 3}) cluster.kill(id, /*losesPower=*/true);
  for (const std::int32_t id : {1, 2, 3}) cluster.start(id);
  awaitStable();
  for (const std::int32_t id : {1, 2, 3}) EXPECT_EQ(logOf(id).size(), 2U) << id;
}

TEST_F(Schedule, FlushMsAppliesToFollowers) {
  createTopic({1, 2}, "flush.ms", "200");
  produce(1, "a");
  EXPECT_EQ(replica(2).log().recoveryPoint(), 0);
  cluster.pass(300ms);
  EXPECT_EQ(replica(2).log().recoveryPoint(), 1);
}

TEST_F(Schedule, ALeaderLowersARecoveryPointThatATruncationLeftTooHighBeforeItWrites) {
  const std::string path = "/data/recovery-point-offset-checkpoint";
  createTopic({1});
  produce(1, "kept");
  cluster.kill(1);
  ASSERT_TRUE(cluster.disk(1).replace(path, asBytes("0\n1\norders 0 9\n")));
  cluster.start(1);
  awaitLeader(1);
  EXPECT_THAT(cluster.disk(1).readText(path).value(), testing::HasSubstr("orders 0 1\n"));
}

/// The second log directories of brokers 1 and 2 hold the topic.
class FailedDirectory : public Schedule {
 protected:
  FailedDirectory() : Schedule(/*hasSecondDirectory=*/true) {
    controller().controller.createTopics({{{"first", 1, 3}}}, [](const auto&) {});
    createTopic({1, 2});
  }
};

TEST_F(FailedDirectory, ABrokerStopsOnlyIfItCannotReportItInTime) {
  cluster.network.hold([](const auto& message) { return message.from == 1 && message.api == ApiKey::BrokerHeartbeat; });
  for (const std::int32_t id : {2, 1}) {
    cluster.failDirectory(id, /*isReplaced=*/false);
    produce(1, "fails");
  }
  cluster.pass(29s);
  EXPECT_NE(cluster.node(1), nullptr);
  cluster.pass(3s);
  EXPECT_EQ(cluster.node(1), nullptr);
  ASSERT_NE(cluster.node(2), nullptr);
  EXPECT_EQ(cluster.node(2)->context().logs.offlineDirectories().size(), 1U);
}

}  // namespace
}  // namespace klamm::cluster_sim
