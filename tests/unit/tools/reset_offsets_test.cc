// consumer-groups --reset-offsets on a fake cluster.

#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <unistd.h>

#include <fstream>

#include "common/tools.h"
#include "groups/reset.h"

namespace klamm::tools {
namespace {

using detail::Nothing;
using detail::OutcomeCallback;
using detail::Outcomes;
using detail::OutcomesCallback;

constexpr std::int64_t kFirst = 5;
constexpr std::int64_t kCommitted = 7;
constexpr std::int64_t kEnd = 9;

constexpr const char* kOrphan = "without-leader";

/// A fake cluster with single-partition topics and an empty group. Records the commits. Threading: one thread.
class SmallCluster final : public detail::AdminBackend {
 public:
  explicit SmallCluster(OffsetMap& committed) : committed_(committed) {}

  void describeTopics(std::vector<std::string> names, const AdminOptions&,
                      OutcomesCallback<std::string, TopicDescription> done) override {
    Outcomes<std::string, TopicDescription> topics;
    for (const std::string& name : names) {
      topics[name].value.name = name;
      TopicPartitionInfo partition;
      if (name != kOrphan) partition.leader = Node{.id = 1, .host = "h", .port = 9092};
      topics[name].value.partitions.push_back(partition);
    }
    done(std::move(topics));
  }
  void listOffsets(std::map<TopicPartition, OffsetSpec> partitions, const AdminOptions&,
                   OutcomesCallback<TopicPartition, ListedOffset> done) override {
    Outcomes<TopicPartition, ListedOffset> offsets;
    for (const auto& [partition, spec] : partitions)
      offsets[partition].value.offset = spec.timestamp == OffsetSpec::earliest().timestamp ? kFirst : kEnd;
    done(std::move(offsets));
  }
  void describeConsumerGroups(std::vector<std::string> groups, const AdminOptions&,
                              OutcomesCallback<std::string, ConsumerGroupDescription> done) override {
    Outcomes<std::string, ConsumerGroupDescription> described;
    for (const std::string& group : groups) described[group].value.state = "Empty";
    done(std::move(described));
  }
  void listConsumerGroupOffsets(std::map<std::string, std::optional<TopicPartitions>> groups, const AdminOptions&,
                                OutcomesCallback<std::string, OffsetMap> done) override {
    Outcomes<std::string, OffsetMap> offsets;
    for (const auto& [group, partitions] : groups) offsets[group].value[{"t", 0}].offset = kCommitted;
    done(std::move(offsets));
  }
  void alterConsumerGroupOffsets(std::string, OffsetMap offsets, const AdminOptions&,
                                 OutcomesCallback<TopicPartition, Nothing> done) override {
    Outcomes<TopicPartition, Nothing> altered;
    for (const auto& [partition, offset] : offsets) altered[partition] = {};
    committed_ = std::move(offsets);
    done(std::move(altered));
  }
  void close() override {}

  // These are never called.
  void createTopics(std::vector<NewTopic>, const AdminOptions&, OutcomesCallback<std::string, CreatedTopic>) override {}
  void deleteTopics(std::vector<std::string>, const AdminOptions&, TextOutcomes) override {}
  void deleteTopicsById(std::vector<std::string>, const AdminOptions&, TextOutcomes) override {}
  void listTopics(const AdminOptions&, OutcomeCallback<std::map<std::string, TopicListing>>) override {}
  void describeTopicsById(std::vector<std::string>, const AdminOptions&,
                          OutcomesCallback<std::string, TopicDescription>) override {}
  void createPartitions(std::map<std::string, NewPartitions>, const AdminOptions&, TextOutcomes) override {}
  void listPartitionReassignments(std::optional<TopicPartitions>, const AdminOptions&,
                                  OutcomeCallback<std::map<TopicPartition, PartitionReassignment>>) override {}
  void deleteRecords(std::map<TopicPartition, RecordsToDelete>, const AdminOptions&,
                     OutcomesCallback<TopicPartition, DeletedRecords>) override {}
  void listConfigResources(std::set<ConfigResource::Type>, const AdminOptions&,
                           OutcomeCallback<std::vector<ConfigResource>>) override {}
  void electLeaders(ElectionType, std::optional<TopicPartitions>, const AdminOptions&,
                    OutcomeCallback<std::map<TopicPartition, Error>>) override {}
  void alterPartitionReassignments(std::map<TopicPartition, std::optional<NewPartitionReassignment>>,
                                   const AdminOptions&, OutcomesCallback<TopicPartition, Nothing>) override {}
  void describeLogDirs(std::vector<std::int32_t>, const AdminOptions&,
                       OutcomesCallback<std::int32_t, std::map<std::string, LogDirDescription>>) override {}
  void describeReplicaLogDirs(std::vector<TopicPartitionReplica>, const AdminOptions&,
                              OutcomesCallback<TopicPartitionReplica, ReplicaLogDirInfo>) override {}
  void alterReplicaLogDirs(std::map<TopicPartitionReplica, std::string>, const AdminOptions&,
                           OutcomesCallback<TopicPartitionReplica, Nothing>) override {}
  void incrementalAlterConfigs(std::map<ConfigResource, std::vector<AlterConfigOp>>, const AdminOptions&,
                               OutcomesCallback<ConfigResource, Nothing>) override {}
  void describeConfigs(std::vector<ConfigResource>, const AdminOptions&,
                       OutcomesCallback<ConfigResource, std::vector<ConfigEntry>>) override {}
  void describeCluster(const AdminOptions&, OutcomeCallback<ClusterDescription>) override {}
  void listGroups(const AdminOptions&, OutcomeCallback<std::vector<GroupListing>>) override {}
  void describeClassicGroups(std::vector<std::string>, const AdminOptions&,
                             OutcomesCallback<std::string, ClassicGroupDescription>) override {}
  void removeMembersFromConsumerGroup(std::string, std::vector<std::string>, const AdminOptions&,
                                      TextOutcomes) override {}
  void removeAllMembersFromConsumerGroup(std::string, const AdminOptions&, OutcomeCallback<Nothing>) override {}
  void deleteConsumerGroups(std::vector<std::string>, const AdminOptions&, TextOutcomes) override {}
  void deleteConsumerGroupOffsets(std::string, TopicPartitions, const AdminOptions&,
                                  OutcomesCallback<TopicPartition, Nothing>) override {}
  void unregisterBroker(std::int32_t, const AdminOptions&, OutcomeCallback<Nothing>) override {}
  void unregisterController(std::int32_t, const AdminOptions&, OutcomeCallback<Nothing>) override {}
  void describeMetadataQuorum(const AdminOptions&, OutcomeCallback<QuorumInfo>) override {}
  void addRaftVoter(std::int32_t, std::string, std::vector<RaftVoterEndpoint>, const AdminOptions&,
                    OutcomeCallback<Nothing>) override {}
  void removeRaftVoter(std::int32_t, std::string, const AdminOptions&, OutcomeCallback<Nothing>) override {}
  void listTransactions(TransactionFilter, const AdminOptions&,
                        OutcomeCallback<std::vector<TransactionListing>>) override {}
  void describeTransactions(std::vector<std::string>, const AdminOptions&,
                            OutcomesCallback<std::string, TransactionDescription>) override {}
  void describeProducers(TopicPartitions, const AdminOptions&,
                         OutcomesCallback<TopicPartition, std::vector<ProducerState>>) override {}
  void abortTransaction(AbortTransactionSpec, const AdminOptions&, OutcomeCallback<Nothing>) override {}
  void fenceProducers(std::vector<std::string>, const AdminOptions&,
                      OutcomesCallback<std::string, FencedProducer>) override {}
  void describeFeatures(const AdminOptions&, OutcomeCallback<FeatureMetadata>) override {}
  void updateFeatures(std::map<std::string, FeatureUpdate>, const AdminOptions&, TextOutcomes) override {}
  void createAcls(std::vector<AclBinding>, const AdminOptions&, OutcomesCallback<AclBinding, Nothing>) override {}
  void describeAcls(AclBindingFilter, const AdminOptions&, OutcomeCallback<std::vector<AclBinding>>) override {}
  void deleteAcls(std::vector<AclBindingFilter>, const AdminOptions&,
                  OutcomesCallback<AclBindingFilter, std::vector<AclBinding>>) override {}
  void describeClientQuotas(ClientQuotaFilter, const AdminOptions&,
                            OutcomeCallback<std::map<ClientQuotaEntity, ClientQuotas>>) override {}
  void alterClientQuotas(std::vector<ClientQuotaAlteration>, const AdminOptions&,
                         OutcomesCallback<ClientQuotaEntity, Nothing>) override {}
  void describeUserScramCredentials(std::vector<std::string>, const AdminOptions&,
                                    OutcomeCallback<std::map<std::string, std::vector<ScramCredentialInfo>>>) override {
  }
  void alterUserScramCredentials(std::vector<UserScramCredentialAlteration>, const AdminOptions&,
                                 TextOutcomes) override {}

 private:
  OffsetMap& committed_;
};

std::int64_t resetTo(const std::vector<std::string>& scenario) {
  std::vector<std::string> words{"--reset-offsets", "--group", "g", "--topic", "t", "--execute"};
  words.insert(words.end(), scenario.begin(), scenario.end());
  OffsetMap committed;
  Admin admin(std::make_unique<SmallCluster>(committed));
  EXPECT_TRUE(resetOffsets(admin, parseArguments(consumerGroupsCommand(), words)));
  return committed.at({"t", 0}).offset;
}

TEST(ResetOffsets, ClampsToTheLogStartAndEndOffsets) {
  EXPECT_EQ(resetTo({"--to-earliest"}), kFirst);
  EXPECT_EQ(resetTo({"--to-latest"}), kEnd);
  EXPECT_EQ(resetTo({"--to-current"}), kCommitted);
  EXPECT_EQ(resetTo({"--to-offset", "0"}), kFirst);
  EXPECT_EQ(resetTo({"--to-offset", "6"}), 6);
  EXPECT_EQ(resetTo({"--to-offset", "10"}), kEnd);
  EXPECT_EQ(resetTo({"--shift-by", "-1"}), 6);
  EXPECT_EQ(resetTo({"--shift-by", "-3"}), kFirst);
  EXPECT_EQ(resetTo({"--shift-by", "3"}), kEnd);
  EXPECT_EQ(resetTo({"--shift-by", "9223372036854775807"}), kEnd);
}

TEST(ResetOffsets, ANumberOutOfRangeInAFileIsRejected) {
  const std::string path = ::testing::TempDir() + "offsets-" + std::to_string(::getpid()) + ".csv";
  for (const char* line : {"t,0,99999999999999999999", "t,4294967297,6"}) {
    std::ofstream(path) << line << '\n';
    EXPECT_THROW(resetTo({"--from-file", path}), UsageError) << line;
  }
  ::unlink(path.c_str());
}

TEST(ResetOffsets, FailsImmediatelyForAPartitionWithoutALeader) {
  OffsetMap committed;
  Admin admin(std::make_unique<SmallCluster>(committed));
  const std::vector<std::string> words{"--reset-offsets", "--group",       "g",        "--topic",
                                       kOrphan,           "--to-earliest", "--execute"};
  EXPECT_THROW((void)resetOffsets(admin, parseArguments(consumerGroupsCommand(), words)), LeaderNotAvailableException);
  EXPECT_TRUE(committed.empty());
}

}  // namespace
}  // namespace klamm::tools
