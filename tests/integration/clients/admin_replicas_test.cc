// The admin client's calls for leaders, reassignments, log directories and configuration changes.

#include "integration/clients/client_test.h"

namespace klamm::test {
namespace {

using Ids = std::vector<std::int32_t>;

class AdminReplicas : public ClientTest {
 protected:
  TopicPartition createOn(const Ids& replicas) {
    const std::string name = uniqueName("replicas");
    admin()
        .createTopics({{.name = name, .configs = {{"min.insync.replicas", "1"}}, .assignments = {{0, replicas}}}})
        .all.get();
    awaitLeaders(name, 1);
    return {name, 0};
  }
  void reassign(const TopicPartition& partition, const Ids& replicas, const ReassignmentOptions& options = {}) {
    admin().alterPartitionReassignments({{partition, NewPartitionReassignment{replicas}}}, options).all.get();
  }
  void cancel(const TopicPartition& partition) {
    admin().alterPartitionReassignments({{partition, std::nullopt}}).all.get();
  }
  void alter(const ConfigResource& resource, const std::vector<AlterConfigOp>& changes,
             const AlterOptions& options = {}) {
    admin().incrementalAlterConfigs({{resource, changes}}, options).all.get();
  }
  std::string valueOf(const ConfigResource& resource, const std::string& key) {
    const auto entries = admin().describeConfigs({resource}).values.at(resource).get();
    for (const ConfigEntry& entry : entries)
      if (entry.name == key) return entry.value.value_or("");
    return "";
  }
  void awaitState(const TopicPartition& partition, std::int32_t leader, const Ids& replicas) {
    eventually("the expected leader and replicas", [&] {
      const auto info = admin().describeTopics({partition.topic}).values.at(partition.topic).get().partitions.at(0);
      Ids ids;
      for (const Node& node : info.replicas) ids.push_back(node.id);
      return ids == replicas && info.leader && info.leader->id == leader;
    });
  }
};

TEST_F(AdminReplicas, ElectionsReportEachPartition) {
  const TopicPartition led = createOn({1});
  const TopicPartition missing{led.topic, 1};
  if (isRefusedBefore("2.4", [&] { admin().electLeaders(ElectionType::Unclean, std::nullopt).get(); })) return;
  for (const ElectionType type : {ElectionType::Preferred, ElectionType::Unclean}) {
    const auto results = admin().electLeaders(type, TopicPartitions{led, missing}).get();
    EXPECT_EQ(results.at(led).code(), ErrorCode::ElectionNotNeeded);
    EXPECT_EQ(results.at(missing).code(), ErrorCode::UnknownTopicOrPartition);
  }
  EXPECT_FALSE(admin().electLeaders(ElectionType::Preferred, std::nullopt).get().contains(led));
}

TEST_F(AdminReplicas, BadReassignmentsAreRejected) {
  const TopicPartition partition = createOn({1});
  if (isRefusedBefore("2.4", [&] { cancel(partition); })) return;
  EXPECT_THROW(reassign(partition, {}), InvalidReplicaAssignmentException);
  EXPECT_THROW(reassign(partition, {1, 1}), InvalidReplicaAssignmentException);
  EXPECT_THROW(reassign(partition, {99}), InvalidReplicaAssignmentException);
  EXPECT_THROW(reassign({partition.topic, 1}, {1}), UnknownTopicOrPartitionException);
  EXPECT_THROW(reassign({partition.topic, -1}, {1}), InvalidTopicException);
  EXPECT_THROW(cancel(partition), NoReassignmentInProgressException);
  EXPECT_THROW(admin().listPartitionReassignments(TopicPartitions{{"", 0}}).get(), InvalidTopicException);
}

TEST_F(AdminReplicas, APartitionMovesWithItsRecords) {
  if (TestCluster::get().nodes() < 3) GTEST_SKIP() << "needs three brokers";
  const TopicPartition partition = createOn({1});
  produceNumbers(partition.topic, 100);
  const auto grow = [&] { reassign(partition, {2, 3}, {.allowReplicationFactorChange = false}); };
  if (!isRefusedBefore("4.1", grow)) {
    EXPECT_THROW(grow(), InvalidReplicationFactorException);
  }
  reassign(partition, {2, 3});
  awaitState(partition, 2, {2, 3});
  reassign(partition, {3, 2});
  const Error election = admin().electLeaders(ElectionType::Preferred, TopicPartitions{partition}).get().at(partition);
  // The controller's periodic rebalance may get there first.
  EXPECT_THAT(election.code(), ::testing::AnyOf(ErrorCode::None, ErrorCode::ElectionNotNeeded));
  awaitState(partition, 3, {3, 2});
  TextConsumer consumer(consumerConfig(""));
  consumer.assign({partition});
  EXPECT_EQ(pollValues(consumer, 100), numbers(0, 100));
}

TEST_F(AdminReplicas, LogDirectoriesShowAReplica) {
  const TopicPartition partition = createOn({1});
  produceNumbers(partition.topic, 100);
  const TopicPartitionReplica replica{partition.topic, 0, 1};
  const TopicPartitionReplica missing{partition.topic, 1, 1};
  const auto located = admin().describeReplicaLogDirs({replica, missing});
  EXPECT_FALSE(located.values.at(missing).get().currentLogDir);
  const std::string path = located.values.at(replica).get().currentLogDir.value();
  const LogDirDescription logDir = admin().describeLogDirs({1}).values.at(1).get().at(path);
  EXPECT_GT(logDir.replicaInfos.at(partition).size, 1000);
  EXPECT_EQ(logDir.usableBytes.has_value(), !isBefore("3.3"));
  EXPECT_GE(logDir.totalBytes, logDir.usableBytes);
  EXPECT_THROW(admin().describeLogDirs({99}, {.timeout = 200ms}).all.get(), TimeoutException);

  const auto moved = admin().alterReplicaLogDirs({{replica, path}, {missing, path}});
  EXPECT_NO_THROW(moved.values.at(replica).get());
  EXPECT_THROW(moved.values.at(missing).get(), UnknownTopicOrPartitionException);
  EXPECT_THROW(admin().alterReplicaLogDirs({{replica, "/missing"}}).all.get(), LogDirNotFoundException);
}

TEST_F(AdminReplicas, AltersConfigsIncrementally) {
  using Type = AlterConfigOp::Type;
  const ConfigResource topic{.name = makeTopic("altered", 1, {{"retention.bytes", "5000000"}})};
  if (isRefusedBefore("2.3", [&] { alter(topic, {{"retention.bytes", "1"}}); })) return;
  alter(topic, {{"retention.bytes", "1"}}, {.validateOnly = true});
  alter(topic, {{"cleanup.policy", "compact", Type::Append}});
  eventually("the list has grown", [&] { return valueOf(topic, "cleanup.policy") == "delete,compact"; });
  EXPECT_EQ(valueOf(topic, "retention.bytes"), "5000000");
  alter(topic, {{"retention.bytes", {}, Type::Delete}});
  eventually("the default is back", [&] { return valueOf(topic, "retention.bytes") == "-1"; });
  EXPECT_THAT(thrownBy([&] { alter(topic, {{"retention.bytes", "many"}}); }),
              ::testing::HasSubstr(TestCluster::get().hasZooKeeper() ? "INVALID_REQUEST" : "INVALID_CONFIG"));
}

}  // namespace
}  // namespace klamm::test
