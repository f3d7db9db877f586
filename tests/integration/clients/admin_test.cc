// The admin client's public calls.

#include <algorithm>

#include "integration/clients/client_test.h"

namespace klamm::test {
namespace {

class AdminList : public ClientTest {
 protected:
  /// Repeats `query` until `done` accepts the result. A change may take a moment to reach other brokers.
  template <class Query, class Done>
  auto until(Query query, Done done) {
    const auto end = std::chrono::steady_clock::now() + kTestTimeout;
    for (;;) {
      auto response = query();
      if (done(response) || std::chrono::steady_clock::now() > end) return response;
      std::this_thread::sleep_for(20ms);
    }
  }
};

TEST_F(AdminList, CreatesDescribesGrowsAndDeletesATopic) {
  const std::string name = makeTopic("life", 3);
  const auto description = admin().describeTopics({name}).values.at(name).get();
  EXPECT_EQ(description.partitions.size(), 3U);
  EXPECT_EQ(description.topicId.size(), isBefore("2.8") ? 0U : 22U);
  EXPECT_FALSE(description.partitions[1].leader->isEmpty());
  if (!isBefore("3.1")) {
    const auto byId = admin().describeTopicsById({description.topicId}).values.at(description.topicId).get();
    EXPECT_EQ(byId.name, name);
  }
  if (isRefusedBefore("2.4", [&] { admin().createTopics({{.name = name}}).all.get(); })) return;
  EXPECT_THROW(admin().createTopics({{.name = name}}).all.get(), TopicExistsException);
  admin().createPartitions({{name, {.totalCount = 5}}}).all.get();
  const auto grown = until([&] { return admin().describeTopics({name}).values.at(name).get(); },
                           [](const TopicDescription& topic) { return topic.partitions.size() == 5; });
  EXPECT_EQ(grown.partitions.size(), 5U);
  EXPECT_TRUE(admin().listPartitionReassignments().get().empty());
  admin().deleteTopicsById({description.topicId}).all.get();
  const auto left = until([&] { return admin().listTopics({.listInternal = true}).get(); },
                          [&](const auto& all) { return !all.contains(name); });
  EXPECT_FALSE(left.contains(name));
  awaitAllBrokers();
  EXPECT_THROW(admin().describeTopics({name}).all.get(), UnknownTopicOrPartitionException);
}

TEST_F(AdminList, DescribesConfigurationsOfTopicsAndBrokers) {
  const std::string name = makeTopic("configs", 1, {{"retention.ms", "86400000"}});
  const auto cluster = admin().describeCluster().get();
  ASSERT_FALSE(cluster.nodes.empty());
  EXPECT_TRUE(cluster.controller);
  const ConfigResource topic{ConfigResource::Type::Topic, name};
  const ConfigResource broker{ConfigResource::Type::Broker, std::to_string(cluster.nodes.front().id)};
  const auto configs = admin().describeConfigs({topic, broker}, {.includeSynonyms = true});
  const auto entries = configs.values.at(topic).get();
  const auto retention = std::find_if(entries.begin(), entries.end(),
                                      [](const ConfigEntry& entry) { return entry.name == "retention.ms"; });
  ASSERT_NE(retention, entries.end());
  EXPECT_EQ(retention->value, "86400000");
  EXPECT_EQ(retention->source, ConfigSource::DynamicTopicConfig);
  ASSERT_FALSE(retention->synonyms.empty());
  EXPECT_EQ(retention->synonyms.front().source, ConfigSource::DynamicTopicConfig);
  EXPECT_GT(configs.values.at(broker).get().size(), 100U);
  EXPECT_THROW(admin().describeConfigs({{ConfigResource::Type::Broker, "x"}}).all.get(), InvalidRequestException);
}

TEST_F(AdminList, DescribesTheMetadataQuorumAndTheFeatures) {
  if (TestCluster::get().hasZooKeeper()) {
    EXPECT_THAT(thrownBy([&] { admin().describeMetadataQuorum().get(); }), testing::HasSubstr("or later, with KRaft"));
    return;
  }
  const QuorumInfo quorum = admin().describeMetadataQuorum().get();
  EXPECT_GE(quorum.leaderEpoch, 1);
  EXPECT_GT(quorum.highWatermark, 0);
  EXPECT_TRUE(std::any_of(quorum.voters.begin(), quorum.voters.end(),
                          [&](const auto& voter) { return voter.replicaId == quorum.leaderId; }));
  const std::int32_t node = admin().describeCluster().get().nodes.front().id;
  const FeatureMetadata features = admin().describeFeatures({.nodeId = node}).get();
  const VersionRange finalized = features.finalizedFeatures.at("metadata.version");
  EXPECT_LE(finalized.max, features.supportedFeatures.at("metadata.version").max);
  EXPECT_GE(features.apiVersions.at(3).max, isBefore("4.0") ? 12 : 13) << "the version of Metadata";
}

TEST_F(AdminList, AsksAChosenReplicaOrAddress) {
  const std::string name = uniqueName("chosen");
  const auto replicas = static_cast<std::int16_t>(admin().describeCluster().get().nodes.size());
  admin().createTopics({{.name = name, .partitions = 1, .replicationFactor = replicas}}).all.get();
  awaitLeaders(name, 1);
  produceNumbers(name, 3);
  const TopicPartition partition{name, 0};
  admin().alterConsumerGroupOffsets(name, {{partition, {2}}}).all.get();
  const Node coordinator = admin().describeConsumerGroups({name}).values.at(name).get().coordinator;
  const TopicPartitionInfo info = admin().describeTopics({name}).values.at(name).get().partitions.at(0);
  const auto endOf = [&](Admin& client, const ListOffsetsOptions& options) {
    return client.listOffsets({{partition, OffsetSpec::latest()}}, options).values.at(partition).get().offset;
  };
  Admin direct(config({{"bootstrap.servers", "127.0.0.1:1"}}));  // any lookup would fail
  for (const Node& node : info.replicas) {
    const DescribeOptions there{.address = node.host + ":" + std::to_string(node.port)};
    eventually("the replica has all records", [&] { return endOf(admin(), {.nodeId = node.id}) == 3; });
    EXPECT_EQ(endOf(direct, {.nodeId = node.id, .address = there.address}), 3);
    EXPECT_THAT(thrownBy([&] { EXPECT_EQ(endOf(direct, {.address = there.address}), 3); }),
                testing::HasSubstr(node == info.leader ? "nothing" : "NOT_LEADER_OR_FOLLOWER"));
    EXPECT_THAT(thrownBy([&] { direct.describeClassicGroups({name}, there).all.get(); }),
                testing::HasSubstr(node.id == coordinator.id ? "nothing" : "NOT_COORDINATOR"));
    EXPECT_TRUE(direct.listTopics({.address = there.address}).get().contains(name));
    EXPECT_NO_THROW(direct.describeTopics({name}, there).all.get());
    EXPECT_NO_THROW(
        direct.describeConfigs({{ConfigResource::Type::Topic, name}}, {.address = there.address}).all.get());
    if (TestCluster::get().hasZooKeeper()) continue;
    EXPECT_GE(direct.describeMetadataQuorum(there).get().leaderId, 0);
  }
  EXPECT_THROW(admin().listGroups({.address = "127.0.0.1:1"}).get(), NetworkException);
  EXPECT_THROW(endOf(admin(), {.address = "a:1,b:2"}), IllegalArgumentException);
}

TEST_F(AdminList, FindsOffsetsOfAnEmptyTopic) {
  const std::string name = makeTopic("offsets", 2);
  const auto offsets =
      admin().listOffsets({{{name, 0}, OffsetSpec::latest()}, {{name, 1}, OffsetSpec::forTimestamp(0)}});
  EXPECT_EQ(offsets.values.at({name, 0}).get().offset, 0);
  EXPECT_EQ(offsets.values.at({name, 1}).get().offset, -1);
  const auto missing = admin().listOffsets({{{name, 7}, OffsetSpec::latest()}}, {.timeout = Millis(300)});
  EXPECT_THROW(missing.all.get(), TimeoutException);
}

TEST_F(AdminList, DeletesRecordsWithAResultForEachPartition) {
  const std::string name = makeTopic("trimmed", 3);
  const std::string compacted = makeTopic("table", 1, {{"cleanup.policy", "compact"}});
  for (const std::int32_t partition : {0, 1, 2}) produceNumbers(name, 5, partition);
  const auto deleted = admin().deleteRecords({{{name, 0}, RecordsToDelete::beforeOffset(3)},
                                              {{name, 1}, RecordsToDelete::beforeOffset(-1)},
                                              {{name, 2}, RecordsToDelete::beforeOffset(6)},
                                              {{compacted, 0}, RecordsToDelete::beforeOffset(-1)}});
  EXPECT_EQ(deleted.values.at({name, 0}).get().lowWatermark, 3);
  EXPECT_EQ(deleted.values.at({name, 1}).get().lowWatermark, 5);
  EXPECT_THROW(deleted.values.at({name, 2}).get(), OffsetOutOfRangeException);
  EXPECT_THROW(deleted.values.at({compacted, 0}).get(), PolicyViolationException);
  const auto again = admin().deleteRecords({{{name, 0}, RecordsToDelete::beforeOffset(1)}});
  EXPECT_EQ(again.values.at({name, 0}).get().lowWatermark, 3) << "the log start offset should never decrease";
  const auto missing =
      admin().deleteRecords({{{uniqueName("missing"), 0}, RecordsToDelete::beforeOffset(0)}}, {.timeout = Millis(300)});
  EXPECT_THROW(missing.all.get(), TimeoutException);
}

TEST_F(AdminList, ListsConfigResourcesByType) {
  using Type = ConfigResource::Type;
  const ConfigResource topic{Type::Topic, makeTopic("listed")};
  const ConfigResource broker{Type::Broker, std::to_string(admin().describeCluster().get().nodes.front().id)};
  if (isRefusedBefore("4.1", [&] { admin().listConfigResources().get(); })) return;
  const auto all = admin().listConfigResources().get();
  EXPECT_TRUE(std::is_sorted(all.begin(), all.end()));
  EXPECT_EQ(std::count(all.begin(), all.end(), topic), 1);
  EXPECT_EQ(std::count(all.begin(), all.end(), broker), 1);
  const auto brokers = admin().listConfigResources({Type::Broker}).get();
  EXPECT_EQ(std::count(brokers.begin(), brokers.end(), topic), 0);
  EXPECT_EQ(std::count(brokers.begin(), brokers.end(), broker), 1);
  EXPECT_THROW(admin().listConfigResources({static_cast<Type>(3)}).get(), UnsupportedVersionException);
}

TEST_F(AdminList, StoresListsAndDeletesOffsetsOfAGroup) {
  const std::string name = makeTopic("group", 2);
  const std::string group = name;
  admin()
      .alterConsumerGroupOffsets(group, {{{name, 0}, {.offset = 7, .metadata = "why"}}, {{name, 1}, {.offset = 9}}})
      .all.get();
  const auto stored = admin().listConsumerGroupOffsets({{group, std::nullopt}}).values.at(group).get();
  EXPECT_EQ(stored.size(), 2U);
  EXPECT_EQ(stored.at({name, 0}).metadata, "why");
  const auto some =
      admin().listConsumerGroupOffsets({{group, TopicPartitions{{name, 1}, {name, 5}}}}).values.at(group).get();
  EXPECT_EQ(some, (OffsetMap{{{name, 1}, {.offset = 9}}}));
  if (isRefusedBefore("2.6", [&] { admin().listConsumerGroups({.groupStates = {"empty"}}).get(); })) return;
  const auto groups = admin().listConsumerGroups({.groupStates = {"empty"}}).get();
  EXPECT_TRUE(std::any_of(groups.begin(), groups.end(), [&](const GroupListing& listing) {
    return listing.groupId == group && listing.state == "Empty";
  }));
  const auto description = admin().describeConsumerGroups({group}).values.at(group).get();
  EXPECT_EQ(description.state, "Empty");
  EXPECT_TRUE(description.isSimpleConsumerGroup);
  EXPECT_FALSE(description.coordinator.isEmpty());
  admin().deleteConsumerGroupOffsets(group, {{name, 0}}).all.get();
  EXPECT_EQ(admin().listConsumerGroupOffsets({{group, std::nullopt}}).values.at(group).get().size(), 1U);
  admin().deleteConsumerGroups({group}).all.get();
  EXPECT_THROW(admin().deleteConsumerGroups({group}).all.get(), GroupIdNotFoundException);
  if (isBefore("4.0")) return;  // it describes a missing group as dead
  EXPECT_THROW(admin().describeConsumerGroups({group}).all.get(), GroupIdNotFoundException);
}

TEST_F(AdminList, AfterCloseEveryCallFailsImmediately) {
  admin().close();
  EXPECT_THROW(admin().listTopics().get(), IllegalStateException);
  EXPECT_THROW(admin().listConsumerGroups().get(), IllegalStateException);
  EXPECT_THROW(admin().describeConsumerGroups({"g"}).all.get(), IllegalStateException);
}

}  // namespace
}  // namespace klamm::test
