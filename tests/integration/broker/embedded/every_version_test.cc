// Sends every version of every supported API and checks that the broker's response decodes.

#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/broker/embedded.h>

#include <set>

#include "integration/broker/embedded/every_version_fixture.h"
#include "protocol/00_produce.h"
#include "protocol/01_fetch.h"
#include "protocol/02_list_offsets.h"
#include "protocol/03_metadata.h"
#include "protocol/08_offset_commit.h"
#include "protocol/09_offset_fetch.h"
#include "protocol/10_find_coordinator.h"
#include "protocol/11_join_group.h"
#include "protocol/12_heartbeat.h"
#include "protocol/13_leave_group.h"
#include "protocol/14_sync_group.h"
#include "protocol/15_describe_groups.h"
#include "protocol/16_list_groups.h"
#include "protocol/17_sasl_handshake.h"
#include "protocol/18_api_versions.h"
#include "protocol/19_create_topics.h"
#include "protocol/20_delete_topics.h"
#include "protocol/21_delete_records.h"
#include "protocol/22_init_producer_id.h"
#include "protocol/23_offset_for_leader_epoch.h"
#include "protocol/24_add_partitions_to_txn.h"
#include "protocol/25_add_offsets_to_txn.h"
#include "protocol/26_end_txn.h"
#include "protocol/27_write_txn_markers.h"
#include "protocol/28_txn_offset_commit.h"
#include "protocol/29_describe_acls.h"
#include "protocol/30_create_acls.h"
#include "protocol/31_delete_acls.h"
#include "protocol/32_describe_configs.h"
#include "protocol/33_alter_configs.h"
#include "protocol/34_alter_replica_log_dirs.h"
#include "protocol/35_describe_log_dirs.h"
#include "protocol/36_sasl_authenticate.h"
#include "protocol/37_create_partitions.h"
#include "protocol/42_delete_groups.h"
#include "protocol/44_incremental_alter_configs.h"
#include "protocol/46_list_partition_reassignments.h"
#include "protocol/47_offset_delete.h"
#include "protocol/48_describe_client_quotas.h"
#include "protocol/49_alter_client_quotas.h"
#include "protocol/50_describe_user_scram_credentials.h"
#include "protocol/55_describe_quorum.h"
#include "protocol/60_describe_cluster.h"
#include "protocol/61_describe_producers.h"
#include "protocol/64_unregister_broker.h"
#include "protocol/65_describe_transactions.h"
#include "protocol/66_list_transactions.h"
#include "protocol/68_consumer_group_heartbeat.h"
#include "protocol/69_consumer_group_describe.h"
#include "protocol/74_list_config_resources.h"
#include "protocol/75_describe_topic_partitions.h"
#include "protocol/76_share_group_heartbeat.h"
#include "protocol/77_share_group_describe.h"
#include "protocol/78_share_fetch.h"
#include "protocol/79_share_acknowledge.h"
#include "protocol/83_initialize_share_group_state.h"
#include "protocol/84_read_share_group_state.h"
#include "protocol/85_write_share_group_state.h"
#include "protocol/86_delete_share_group_state.h"
#include "protocol/87_read_share_group_state_summary.h"
#include "protocol/90_describe_share_group_offsets.h"
#include "protocol/91_alter_share_group_offsets.h"
#include "protocol/92_delete_share_group_offsets.h"
#include "record/batch_builder.h"

namespace klamm::broker {
namespace {

/// The APIs that this file sends. sendInEveryVersion() checks that each is listed, and the last test checks that the
/// list is complete.
const std::set<ApiKey> kSentApis{
    ApiKey::Produce,
    ApiKey::Fetch,
    ApiKey::ListOffsets,
    ApiKey::Metadata,
    ApiKey::OffsetCommit,
    ApiKey::OffsetFetch,
    ApiKey::FindCoordinator,
    ApiKey::JoinGroup,
    ApiKey::Heartbeat,
    ApiKey::LeaveGroup,
    ApiKey::SyncGroup,
    ApiKey::DescribeGroups,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::ConsumerGroupDescribe,
    ApiKey::ListGroups,
    ApiKey::SaslHandshake,
    ApiKey::ApiVersions,
    ApiKey::CreateTopics,
    ApiKey::DeleteTopics,
    ApiKey::DeleteRecords,
    ApiKey::InitProducerId,
    ApiKey::OffsetForLeaderEpoch,
    ApiKey::AddPartitionsToTxn,
    ApiKey::AddOffsetsToTxn,
    ApiKey::EndTxn,
    ApiKey::WriteTxnMarkers,
    ApiKey::TxnOffsetCommit,
    ApiKey::DescribeProducers,
    ApiKey::DescribeTransactions,
    ApiKey::ListTransactions,
    ApiKey::DescribeAcls,
    ApiKey::CreateAcls,
    ApiKey::DeleteAcls,
    ApiKey::DescribeConfigs,
    ApiKey::AlterConfigs,
    ApiKey::AlterReplicaLogDirs,
    ApiKey::DescribeLogDirs,
    ApiKey::SaslAuthenticate,
    ApiKey::CreatePartitions,
    ApiKey::DeleteGroups,
    ApiKey::IncrementalAlterConfigs,
    ApiKey::AlterPartitionReassignments,
    ApiKey::ListPartitionReassignments,
    ApiKey::OffsetDelete,
    ApiKey::DescribeClientQuotas,
    ApiKey::AlterClientQuotas,
    ApiKey::DescribeUserScramCredentials,
    ApiKey::AlterUserScramCredentials,
    ApiKey::DescribeQuorum,
    ApiKey::DescribeCluster,
    ApiKey::UnregisterBroker,
    ApiKey::ElectLeaders,
    ApiKey::UpdateFeatures,
    ApiKey::AddRaftVoter,
    ApiKey::RemoveRaftVoter,
    ApiKey::UnregisterController,
    ApiKey::ListConfigResources,
    ApiKey::DescribeTopicPartitions,
    ApiKey::ShareGroupHeartbeat,
    ApiKey::ShareGroupDescribe,
    ApiKey::ShareFetch,
    ApiKey::ShareAcknowledge,
    ApiKey::InitializeShareGroupState,
    ApiKey::ReadShareGroupState,
    ApiKey::WriteShareGroupState,
    ApiKey::DeleteShareGroupState,
    ApiKey::ReadShareGroupStateSummary,
    ApiKey::DescribeShareGroupOffsets,
    ApiKey::AlterShareGroupOffsets,
    ApiKey::DeleteShareGroupOffsets,
};

class EveryVersion : public EveryVersionFixture {
 protected:
  static void SetUpTestSuite() {
    broker = std::make_unique<Embedded>(Embedded::start());
    Admin admin(Config{{"bootstrap.servers", broker->bootstrapServers()}});
    admin.createTopics({{.name = "t", .partitions = 2, .replicationFactor = 1}}).all.get();
    topicId = Uuid::parse(admin.describeTopics({"t"}).values.at("t").get().topicId).value();
  }
  static void TearDownTestSuite() { broker.reset(); }

  EveryVersion() : EveryVersionFixture(kSentApis) {}
  [[nodiscard]] std::uint16_t port() const override { return broker->port(); }

  static inline std::unique_ptr<Embedded> broker;
  static inline Uuid topicId;
};

TEST_F(EveryVersion, OfProduceAndFetch) {
  record::BatchBuilder builder;
  ASSERT_TRUE(builder.append(1'700'000'000'000, std::nullopt, asBytes(std::string_view("hi"))));
  const Buffer batch = builder.close({}).value();
  const auto produced = sendInEveryVersion<ProduceRequest>([&](ProduceRequest& request, std::int16_t version) {
    request.acks = -1;
    request.timeoutMs = 10'000;
    auto& topic = request.topicData.emplace_back();
    if (version >= 13)
      topic.topicId = topicId;
    else
      topic.name = "t";
    auto& partition = topic.partitionData.emplace_back();
    partition.index = 0;
    partition.records = BufferChain(batch);
  });
  EXPECT_EQ(produced.responses.at(0).partitionResponses.at(0).errorCode, ErrorCode::None);
  EXPECT_EQ(produced.responses.at(0).partitionResponses.at(0).baseOffset, 10)
      << "versions 3 to 13 wrote one record each";
  const auto fetched = sendInEveryVersion<FetchRequest>([&](FetchRequest& request, std::int16_t version) {
    request.maxWaitMs = 100;
    request.minBytes = 1;
    if (version < 15) request.replicaId = -1;
    auto& topic = request.topics.emplace_back();
    if (version >= 13)
      topic.topicId = topicId;
    else
      topic.topic = "t";
    auto& partition = topic.partitions.emplace_back();
    partition.partitionMaxBytes = 1 << 20;
  });
  EXPECT_EQ(fetched.responses.at(0).partitions.at(0).highWatermark, 11);
  EXPECT_GT(fetched.responses.at(0).partitions.at(0).records->size(), 0U);
}

TEST_F(EveryVersion, OfClientQuotas) {
  const auto altered =
      sendInEveryVersion<AlterClientQuotasRequest>([](AlterClientQuotasRequest& request, std::int16_t) {
        request.entries.push_back({{{"user", "alice"}}, {{"producer_byte_rate", 1000}}});
      });
  EXPECT_EQ(altered.entries.at(0).errorCode, ErrorCode::None);
  EXPECT_EQ(sendDefaultInEveryVersion<DescribeClientQuotasRequest>().entries.value().at(0).values.at(0).value, 1000);
}

TEST_F(EveryVersion, OfOffsetsAndEpochs) {
  const auto listed = sendInEveryVersion<ListOffsetsRequest>([](ListOffsetsRequest& request, std::int16_t) {
    request.replicaId = -1;
    request.topics.emplace_back().name = "t";
    request.topics[0].partitions.emplace_back().timestamp = -1;
  });
  EXPECT_EQ(listed.topics.at(0).partitions.at(0).errorCode, ErrorCode::None);
  const auto epochs =
      sendInEveryVersion<OffsetForLeaderEpochRequest>([](OffsetForLeaderEpochRequest& request, std::int16_t version) {
        if (version >= 3) request.replicaId = -1;
        request.topics.emplace_back().topic = "t";
        request.topics[0].partitions.emplace_back();
      });
  EXPECT_EQ(epochs.topics.at(0).partitions.at(0).errorCode, ErrorCode::None);
  sendInEveryVersion<DeleteRecordsRequest>([](DeleteRecordsRequest& request, std::int16_t) {
    request.topics.emplace_back().name = "t";
    request.topics[0].partitions.emplace_back().offset = 0;
    request.timeoutMs = 10'000;
  });
  const auto ids = sendInEveryVersion<InitProducerIdRequest>(
      [](InitProducerIdRequest& request, std::int16_t) { request.transactionalId = std::nullopt; });
  EXPECT_EQ(ids.errorCode, ErrorCode::None);
  EXPECT_GE(ids.producerId, 0);
}

TEST_F(EveryVersion, OfMetadata) {
  const auto some = sendInEveryVersion<MetadataRequest>([](MetadataRequest& request, std::int16_t) {
    request.topics = std::vector<MetadataRequest::MetadataRequestTopic>(1);
    request.topics->at(0).name = "t";
  });
  EXPECT_EQ(some.topics.at(0).partitions.size(), 2U);
  EXPECT_EQ(some.brokers.at(0).port, broker->port());
  const auto missing = sendInEveryVersion<MetadataRequest>([](MetadataRequest& request, std::int16_t version) {
    request.topics = std::vector<MetadataRequest::MetadataRequestTopic>(1);
    request.topics->at(0).name = version < 4 ? "made-on-demand" : "nowhere";
    if (version >= 4) request.allowAutoTopicCreation = false;
  });
  EXPECT_EQ(missing.topics.at(0).errorCode, ErrorCode::UnknownTopicOrPartition);
  sendDefaultInEveryVersion<DescribeClusterRequest>();
  sendInEveryVersion<DescribeTopicPartitionsRequest>(
      [](DescribeTopicPartitionsRequest& request, std::int16_t) { request.topics.emplace_back().name = "t"; });
  const auto quorum = sendInEveryVersion<DescribeQuorumRequest>([](DescribeQuorumRequest& request, std::int16_t) {
    request.topics.emplace_back().topicName = "__cluster_metadata";
    request.topics[0].partitions.emplace_back();
  });
  EXPECT_EQ(quorum.topics.at(0).partitions.at(0).leaderId, 1);
  const auto directories = sendInEveryVersion<DescribeLogDirsRequest>(
      [](DescribeLogDirsRequest& request, std::int16_t) { request.topics = std::nullopt; });
  EXPECT_EQ(directories.results.at(0).logDir, broker->dataDirectory());
  const auto moved =
      sendInEveryVersion<AlterReplicaLogDirsRequest>([&](AlterReplicaLogDirsRequest& request, std::int16_t) {
        request.dirs.emplace_back().path = broker->dataDirectory();
        request.dirs[0].topics.push_back({"t", {0}});
      });
  EXPECT_EQ(moved.results.at(0).partitions.at(0).errorCode, ErrorCode::None);
}

TEST_F(EveryVersion, OfAdminApis) {
  const auto created = sendInEveryVersion<CreateTopicsRequest>([](CreateTopicsRequest& request, std::int16_t version) {
    auto& topic = request.topics.emplace_back();
    topic.name = "made" + std::to_string(version);
    topic.numPartitions = 1;
    topic.replicationFactor = 1;
  });
  EXPECT_EQ(created.topics.at(0).errorCode, ErrorCode::None);
  const auto grown =
      sendInEveryVersion<CreatePartitionsRequest>([](CreatePartitionsRequest& request, std::int16_t version) {
        auto& topic = request.topics.emplace_back();
        topic.name = "made7";
        topic.count = version + 2;
        topic.assignments = std::nullopt;
        request.timeoutMs = 10'000;
      });
  EXPECT_EQ(grown.results.at(0).errorCode, ErrorCode::None);
  const auto altered =
      sendInEveryVersion<IncrementalAlterConfigsRequest>([](IncrementalAlterConfigsRequest& request, std::int16_t) {
        auto& resource = request.resources.emplace_back();
        resource.resourceType = 2;
        resource.resourceName = "t";
        resource.configs.emplace_back().name = "segment.ms";
        resource.configs[0].value = "60000";
      });
  EXPECT_EQ(altered.responses.at(0).errorCode, ErrorCode::None);
  sendInEveryVersion<AlterConfigsRequest>([](AlterConfigsRequest& request, std::int16_t) {
    request.resources.emplace_back().resourceType = 2;
    request.resources[0].resourceName = "t";
  });
  const auto described =
      sendInEveryVersion<DescribeConfigsRequest>([](DescribeConfigsRequest& request, std::int16_t version) {
        request.resources.resize(2);
        request.resources[0].resourceType = 2;
        request.resources[0].resourceName = "t";
        request.resources[1].resourceType = 4;
        request.resources[1].resourceName = "1";
        for (auto& resource : request.resources) resource.configurationKeys = std::nullopt;
        request.includeSynonyms = true;
        if (version >= 3) request.includeDocumentation = true;
      });
  EXPECT_EQ(described.results.at(0).configs.size(), 37U);
  for (const auto& config : described.results.at(1).configs) {
    if (config.name == "node.id" || config.name == "broker.id") {
      EXPECT_EQ(config.value, "1") << config.name;
    }
  }
  sendInEveryVersion<ListConfigResourcesRequest>([](ListConfigResourcesRequest&, std::int16_t) {});
  EXPECT_EQ(sendDefaultInEveryVersion<DescribeUserScramCredentialsRequest>().errorCode, ErrorCode::None);
  const auto deleted = sendInEveryVersion<DeleteTopicsRequest>([](DeleteTopicsRequest& request, std::int16_t version) {
    if (version >= 6)
      request.topics.emplace_back().name = "made6";
    else
      request.topicNames = {"made" + std::to_string(version)};
    request.timeoutMs = 10'000;
  });
  EXPECT_EQ(deleted.responses.at(0).errorCode, ErrorCode::None);
}

TEST_F(EveryVersion, OfGroups) {
  const auto found =
      sendInEveryVersion<FindCoordinatorRequest>([](FindCoordinatorRequest& request, std::int16_t version) {
        if (version >= 4)
          request.coordinatorKeys = {"g"};
        else
          request.key = "g";
      });
  EXPECT_EQ(found.coordinators.at(0).errorCode, ErrorCode::None);
  sendInEveryVersion<JoinGroupRequest>([](JoinGroupRequest& request, std::int16_t) {
    request.groupId = "g";
    request.sessionTimeoutMs = 6000;
    request.rebalanceTimeoutMs = 6000;
    request.protocolType = "consumer";
    request.memberId = "nobody";
    request.protocols.emplace_back().name = "range";
  });
  sendInEveryVersion<SyncGroupRequest>([](SyncGroupRequest& request, std::int16_t) {
    request.groupId = "g";
    request.memberId = "g";
  });
  sendInEveryVersion<HeartbeatRequest>([](HeartbeatRequest& request, std::int16_t) {
    request.groupId = "g";
    request.memberId = "g";
  });
  sendInEveryVersion<LeaveGroupRequest>([](LeaveGroupRequest& request, std::int16_t version) {
    request.groupId = "g";
    if (version >= 3)
      request.members.emplace_back().memberId = "x";
    else
      request.memberId = "x";
  });
  const auto committed =
      sendInEveryVersion<OffsetCommitRequest>([](OffsetCommitRequest& request, std::int16_t version) {
        request.groupId = "g";
        auto& topic = request.topics.emplace_back();
        if (version >= 10)
          topic.topicId = topicId;
        else
          topic.name = "t";
        topic.partitions.emplace_back().committedOffset = 1;
      });
  EXPECT_EQ(committed.topics.at(0).partitions.at(0).errorCode, ErrorCode::None);
  const auto fetched = sendInEveryVersion<OffsetFetchRequest>([](OffsetFetchRequest& request, std::int16_t version) {
    if (version < 8) {
      request.groupId = "g";
      request.topics = std::vector<OffsetFetchRequest::OffsetFetchRequestTopic>(1);
      request.topics->at(0).name = "t";
      request.topics->at(0).partitionIndexes = {0};
      return;
    }
    auto& group = request.groups.emplace_back();
    group.groupId = "g";
    group.topics = std::vector<OffsetFetchRequest::OffsetFetchRequestTopics>(1);
    if (version >= 10)
      group.topics->at(0).topicId = topicId;
    else
      group.topics->at(0).name = "t";
    group.topics->at(0).partitionIndexes = {0};
  });
  EXPECT_EQ(fetched.groups.at(0).topics.at(0).partitions.at(0).committedOffset, 1);
  sendInEveryVersion<DescribeGroupsRequest>(
      [](DescribeGroupsRequest& request, std::int16_t) { request.groups = {"g", "none"}; });
  sendDefaultInEveryVersion<ListGroupsRequest>();
  sendInEveryVersion<OffsetDeleteRequest>([](OffsetDeleteRequest& request, std::int16_t) {
    request.groupId = "g";
    request.topics.emplace_back().name = "t";
    request.topics[0].partitions.emplace_back();
  });
  sendInEveryVersion<DeleteGroupsRequest>(
      [](DeleteGroupsRequest& request, std::int16_t) { request.groupsNames = {"g"}; });
  const auto joined =
      sendInEveryVersion<ConsumerGroupHeartbeatRequest>([](ConsumerGroupHeartbeatRequest& request, std::int16_t) {
        request = {.groupId = "g", .memberId = "m", .rebalanceTimeoutMs = 1000};
        request.subscribedTopicNames = {"t"};
        request.topicPartitions.emplace();
      });
  EXPECT_EQ(joined.assignment.value().topicPartitions.at(0).topicId, topicId);
  const auto described =
      sendInEveryVersion<ConsumerGroupDescribeRequest>([](auto& request, std::int16_t) { request.groupIds = {"g"}; });
  EXPECT_EQ(described.groups.at(0).members.size(), 1U);
}

TEST_F(EveryVersion, OfShareGroups) {
  Admin admin(Config{{"bootstrap.servers", broker->bootstrapServers()}});  // waits for the coordinators
  admin.alterShareGroupOffsets("s", {{{"t", 1}, 1}}).all.get();
  admin.listShareGroupOffsets({{"s", TopicPartitions{{"t", 0}}}}).all.get();
  sendInEveryVersion<AlterShareGroupOffsetsRequest>(
      [](auto& request, std::int16_t) { request = {"s", {{"t", {{1, 0}}}}}; });
  const auto offsets = sendInEveryVersion<DescribeShareGroupOffsetsRequest>(
      [](auto& request, std::int16_t) { request.groups.push_back({"s", std::nullopt}); });
  EXPECT_EQ(offsets.groups.at(0).topics.at(0).partitions.at(0).startOffset, 0);
  const auto name = [](auto& request, std::int16_t) {
    request.groupId = "s";
    request.topics.push_back({topicId, {{}}});
  };
  const auto errorOf = [](const auto& response) { return response.results.at(0).partitions.at(0).errorCode; };
  EXPECT_EQ(errorOf(sendInEveryVersion<InitializeShareGroupStateRequest>(name)), ErrorCode::None);
  EXPECT_EQ(errorOf(sendInEveryVersion<ReadShareGroupStateRequest>(name)), ErrorCode::None);
  EXPECT_EQ(errorOf(sendInEveryVersion<WriteShareGroupStateRequest>(name)), ErrorCode::None);
  EXPECT_EQ(errorOf(sendInEveryVersion<ReadShareGroupStateSummaryRequest>(name)), ErrorCode::None);
  EXPECT_EQ(errorOf(sendInEveryVersion<DeleteShareGroupStateRequest>(name)), ErrorCode::None);
  const auto inSession = [&](auto& request, std::int16_t version) {
    name(request, version);
    request.memberId = "m";
  };
  EXPECT_EQ(sendInEveryVersion<ShareFetchRequest>(inSession).errorCode, ErrorCode::None);
  EXPECT_EQ(sendInEveryVersion<ShareAcknowledgeRequest>(inSession).errorCode, ErrorCode::InvalidShareSessionEpoch);
  sendInEveryVersion<DeleteShareGroupOffsetsRequest>([](auto& request, std::int16_t) { request = {"s", {{"t"}}}; });
  sendInEveryVersion<ShareGroupHeartbeatRequest>(
      [](auto& request, std::int16_t) { request = {"s", "m", 0, {}, std::vector<std::string>{"t"}}; });
  const auto described =
      sendInEveryVersion<ShareGroupDescribeRequest>([](auto& request, std::int16_t) { request.groupIds = {"s"}; });
  EXPECT_EQ(described.groups.at(0).members.size(), 1U);
}

TEST_F(EveryVersion, OfTransactions) {
  Admin admin(Config{{"bootstrap.servers", broker->bootstrapServers()}});
  const std::int64_t id = admin.fenceProducers({"x"}).values.at("x").get().producerId;
  const auto identify = [id](auto& request, std::int16_t) {
    request.transactionalId = "x";
    request.producerId = id;
    if constexpr (requires { request.groupId; }) request.groupId = "transactional";
  };
  const auto added = sendInEveryVersion<AddPartitionsToTxnRequest>([&](auto& request, std::int16_t version) {
    if (version >= 4) identify(request.transactions.emplace_back(), version);
    (version >= 4 ? request.transactions[0].topics : request.v3AndBelowTopics).push_back({"t", {1}});
  });
  EXPECT_EQ(added.resultsByTransaction.at(0).topicResults.at(0).resultsByPartition.at(0).partitionErrorCode,
            ErrorCode::None);
  EXPECT_EQ(sendInEveryVersion<AddOffsetsToTxnRequest>(identify).errorCode, ErrorCode::None);
  const auto committed = sendInEveryVersion<TxnOffsetCommitRequest>([&](auto& request, std::int16_t version) {
    identify(request, version);
    request.topics.push_back({"t", topicId, {{.committedOffset = 1}}});
  });
  EXPECT_EQ(committed.topics.at(0).topicId, topicId);
  const auto described = sendInEveryVersion<DescribeTransactionsRequest>(
      [](auto& request, std::int16_t) { request.transactionalIds = {"x"}; });
  EXPECT_EQ(described.transactionStates.at(0).transactionState, "Ongoing");
  sendDefaultInEveryVersion<ListTransactionsRequest>();
  sendInEveryVersion<EndTxnRequest>(identify);
  sendInEveryVersion<WriteTxnMarkersRequest>(
      [](auto& request, std::int16_t) { request.markers.push_back({.producerId = 99, .topics = {{"t", {1}}}}); });
  const auto producers = sendInEveryVersion<DescribeProducersRequest>(
      [](auto& request, std::int16_t) { request.topics.push_back({"t", {1}}); });
  EXPECT_FALSE(producers.topics.at(0).partitions.at(0).activeProducers.empty());
}

TEST_F(EveryVersion, OfAclsIsRejectedWithoutAnAuthorizer) {
  EXPECT_EQ(sendDefaultInEveryVersion<DescribeAclsRequest>().errorCode, ErrorCode::SecurityDisabled);
  const auto created = sendInEveryVersion<CreateAclsRequest>(
      [](CreateAclsRequest& request, std::int16_t) { request.creations.emplace_back().resourceName = "t"; });
  EXPECT_EQ(created.results.at(0).errorCode, ErrorCode::SecurityDisabled);
  const auto deleted = sendInEveryVersion<DeleteAclsRequest>(
      [](DeleteAclsRequest& request, std::int16_t) { request.filters.resize(2); });
  EXPECT_EQ(deleted.filterResults.at(1).errorCode, ErrorCode::SecurityDisabled);
}

TEST_F(EveryVersion, OfSaslIsRejectedOnAPlainListener) {
  EXPECT_EQ(sendDefaultInEveryVersion<SaslHandshakeRequest>().errorCode, ErrorCode::IllegalSaslState);
  EXPECT_EQ(sendDefaultInEveryVersion<SaslAuthenticateRequest>().errorCode, ErrorCode::IllegalSaslState);
}

TEST_F(EveryVersion, ThisFileCoversEveryAdvertisedApi) {
  std::set<ApiKey> announced;
  const auto versions = sendInEveryVersion<ApiVersionsRequest>([](ApiVersionsRequest& request, std::int16_t version) {
    if (version >= 3) {
      request.clientSoftwareName = "1";
      request.clientSoftwareVersion = "1";
    }
  });
  for (const auto& api : versions.apiKeys) announced.insert(static_cast<ApiKey>(api.apiKey));
  EXPECT_EQ(announced, kSentApis);
  sendClusterChanges();
}

}  // namespace
}  // namespace klamm::broker
