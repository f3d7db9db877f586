// Tests every version of every API on the controller listener.

#include <unistd.h>

#include <filesystem>

#include "broker.h"
#include "integration/broker/embedded/every_version_fixture.h"
#include "protocol/01_fetch.h"
#include "protocol/17_sasl_handshake.h"
#include "protocol/18_api_versions.h"
#include "protocol/19_create_topics.h"
#include "protocol/20_delete_topics.h"
#include "protocol/29_describe_acls.h"
#include "protocol/30_create_acls.h"
#include "protocol/31_delete_acls.h"
#include "protocol/33_alter_configs.h"
#include "protocol/36_sasl_authenticate.h"
#include "protocol/37_create_partitions.h"
#include "protocol/44_incremental_alter_configs.h"
#include "protocol/49_alter_client_quotas.h"
#include "protocol/52_vote.h"
#include "protocol/53_begin_quorum_epoch.h"
#include "protocol/54_end_quorum_epoch.h"
#include "protocol/55_describe_quorum.h"
#include "protocol/56_alter_partition.h"
#include "protocol/59_fetch_snapshot.h"
#include "protocol/60_describe_cluster.h"
#include "protocol/62_broker_registration.h"
#include "protocol/63_broker_heartbeat.h"
#include "protocol/64_unregister_broker.h"
#include "protocol/67_allocate_producer_ids.h"
#include "protocol/70_controller_registration.h"
#include "protocol/73_assign_replicas_to_dirs.h"
#include "protocol/82_update_raft_voter.h"
#include "server/envelope.h"

namespace klamm::broker {
namespace {

const std::set<ApiKey> kControllerApis{
    ApiKey::Fetch,
    ApiKey::ApiVersions,
    ApiKey::SaslHandshake,
    ApiKey::SaslAuthenticate,
    ApiKey::CreateTopics,
    ApiKey::DeleteTopics,
    ApiKey::DescribeAcls,
    ApiKey::CreateAcls,
    ApiKey::DeleteAcls,
    ApiKey::Envelope,
    ApiKey::AlterConfigs,
    ApiKey::CreatePartitions,
    ApiKey::IncrementalAlterConfigs,
    ApiKey::AlterUserScramCredentials,
    ApiKey::Vote,
    ApiKey::BeginQuorumEpoch,
    ApiKey::EndQuorumEpoch,
    ApiKey::DescribeQuorum,
    ApiKey::FetchSnapshot,
    ApiKey::DescribeCluster,
    ApiKey::BrokerRegistration,
    ApiKey::BrokerHeartbeat,
    ApiKey::UnregisterBroker,
    ApiKey::ElectLeaders,
    ApiKey::AlterPartitionReassignments,
    ApiKey::AlterClientQuotas,
    ApiKey::ListPartitionReassignments,
    ApiKey::AlterPartition,
    ApiKey::UpdateFeatures,
    ApiKey::AddRaftVoter,
    ApiKey::RemoveRaftVoter,
    ApiKey::UnregisterController,
    ApiKey::AllocateProducerIds,
    ApiKey::AssignReplicasToDirs,
    ApiKey::ControllerRegistration,
    ApiKey::UpdateRaftVoter,
};

class ControllerVersions : public EveryVersionFixture {
 protected:
  ControllerVersions() : EveryVersionFixture(kControllerApis) {
    const config::BrokerConfig::Entries entries{{"listeners", "PLAINTEXT://localhost:0,CONTROLLER://localhost:0"},
                                                {"controller.listener.names", "CONTROLLER"},
                                                {"log.dirs", directory_}};
    node_ = Broker::start({.config = config::BrokerConfig::make(entries).value()}).value();
  }
  ~ControllerVersions() override {
    node_.reset();
    std::filesystem::remove_all(directory_);
  }
  [[nodiscard]] std::uint16_t port() const override { return node_->controllerAddress().port; }

  template <class Topic>
  static auto& metadataPartition(std::vector<Topic>& topics) {
    topics.emplace_back().topicName = "__cluster_metadata";
    return topics.back().partitions.emplace_back();
  }
  /// A request that names node 2 as the leader of epoch 0 is stale.
  template <class Request>
  void expectTooLate() {
    const auto response = sendInEveryVersion<Request>(
        [](Request& request, std::int16_t) { metadataPartition(request.topics).leaderId = 2; });
    EXPECT_EQ(response.topics.at(0).partitions.at(0).errorCode, ErrorCode::FencedLeaderEpoch);
    EXPECT_EQ(response.topics.at(0).partitions.at(0).leaderId, 1);
  }

 private:
  std::string directory_ = std::filesystem::temp_directory_path() / ("klamm-controller-" + std::to_string(::getpid()));
  std::unique_ptr<Broker> node_;
};

TEST_F(ControllerVersions, OfSaslIsRejectedOnAPlainListener) {
  EXPECT_EQ(sendDefaultInEveryVersion<SaslHandshakeRequest>().errorCode, ErrorCode::IllegalSaslState);
  EXPECT_EQ(sendDefaultInEveryVersion<SaslAuthenticateRequest>().errorCode, ErrorCode::IllegalSaslState);
}

TEST_F(ControllerVersions, QuorumApis) {
  const auto vote = sendInEveryVersion<VoteRequest>(
      [](VoteRequest& request, std::int16_t) { metadataPartition(request.topics).replicaId = 2; });
  EXPECT_EQ(vote.topics.at(0).partitions.at(0).errorCode, ErrorCode::FencedLeaderEpoch);
  expectTooLate<BeginQuorumEpochRequest>();
  expectTooLate<EndQuorumEpochRequest>();
  const auto quorum = sendInEveryVersion<DescribeQuorumRequest>(
      [](DescribeQuorumRequest& request, std::int16_t) { metadataPartition(request.topics); });
  EXPECT_EQ(quorum.topics.at(0).partitions.at(0).leaderId, 1);
  const auto cluster =
      sendInEveryVersion<DescribeClusterRequest>([](DescribeClusterRequest& request, std::int16_t version) {
        if (version >= 1) request.endpointType = 2;
      });
  EXPECT_EQ(cluster.errorCode, ErrorCode::None);
}

TEST_F(ControllerVersions, FetchFromTheMetadataLog) {
  const auto fetched = sendInEveryVersion<FetchRequest>([](FetchRequest& request, std::int16_t version) {
    auto& topic = request.topics.emplace_back();
    if (version < 13)
      topic.topic = "__cluster_metadata";
    else
      topic.topicId = Uuid{0, 1};
    auto& partition = topic.partitions.emplace_back();
    if (version >= 9) partition.currentLeaderEpoch = 1;
    request.maxBytes = 1'000'000;
  });
  const auto& partition = fetched.responses.at(0).partitions.at(0);
  EXPECT_EQ(partition.errorCode, ErrorCode::None);
  EXPECT_GT(partition.records->size(), 0U);
}

TEST_F(ControllerVersions, OtherControllerApis) {
  const auto snapshot = sendInEveryVersion<FetchSnapshotRequest>([](FetchSnapshotRequest& request, std::int16_t) {
    auto& topic = request.topics.emplace_back();
    topic.name = "__cluster_metadata";
    auto& partition = topic.partitions.emplace_back();
    partition.currentLeaderEpoch = 1;
    partition.snapshotId.endOffset = 99;
  });
  EXPECT_EQ(snapshot.topics.at(0).partitions.at(0).errorCode, ErrorCode::SnapshotNotFound);
  const auto updated = sendInEveryVersion<UpdateRaftVoterRequest>([](UpdateRaftVoterRequest& request, std::int16_t) {
    request.currentLeaderEpoch = 1;
    request.clusterId = std::nullopt;
  });
  EXPECT_EQ(updated.errorCode, ErrorCode::UnsupportedVersion) << "the voters are static";
  const auto registered = sendInEveryVersion<ControllerRegistrationRequest>(
      [](ControllerRegistrationRequest& request, std::int16_t) { request.controllerId = 1; });
  EXPECT_EQ(registered.errorCode, ErrorCode::None);
}

TEST_F(ControllerVersions, RequestsFromBrokers) {
  const auto registered = sendInEveryVersion<BrokerRegistrationRequest>(
      [](BrokerRegistrationRequest& request, std::int16_t) { request.clusterId = "another"; });
  EXPECT_EQ(registered.errorCode, ErrorCode::InconsistentClusterId);
  const auto heartbeat = sendInEveryVersion<BrokerHeartbeatRequest>(
      [](BrokerHeartbeatRequest& request, std::int16_t) { request.brokerId = 7; });
  EXPECT_EQ(heartbeat.errorCode, ErrorCode::BrokerIdNotRegistered);
  const auto block = sendInEveryVersion<AllocateProducerIdsRequest>(
      [](AllocateProducerIdsRequest& request, std::int16_t) { request.brokerId = 7; });
  EXPECT_EQ(block.errorCode, ErrorCode::BrokerIdNotRegistered);
  EXPECT_EQ(sendDefaultInEveryVersion<AlterPartitionRequest>().errorCode, ErrorCode::StaleBrokerEpoch);
  EXPECT_EQ(sendDefaultInEveryVersion<AssignReplicasToDirsRequest>().errorCode, ErrorCode::StaleBrokerEpoch);
  sendClusterChanges();
}

TEST_F(ControllerVersions, TopicAndConfigChanges) {
  const auto created = sendInEveryVersion<CreateTopicsRequest>([](CreateTopicsRequest& request, std::int16_t version) {
    auto& topic = request.topics.emplace_back();
    topic.name = "made" + std::to_string(version);
    topic.numPartitions = 1;
    topic.replicationFactor = 1;
    request.timeoutMs = 5000;
  });
  EXPECT_EQ(created.topics.at(0).errorCode, ErrorCode::None);
  sendDefaultInEveryVersion<DeleteTopicsRequest>();
  sendDefaultInEveryVersion<AlterConfigsRequest>();
  sendDefaultInEveryVersion<CreatePartitionsRequest>();
  sendDefaultInEveryVersion<IncrementalAlterConfigsRequest>();
  sendDefaultInEveryVersion<AlterClientQuotasRequest>();
}

TEST_F(ControllerVersions, AclsAndEnvelopes) {
  EXPECT_EQ(sendDefaultInEveryVersion<DescribeAclsRequest>().errorCode, ErrorCode::SecurityDisabled);
  sendDefaultInEveryVersion<CreateAclsRequest>();
  sendDefaultInEveryVersion<DeleteAclsRequest>();
  const server::RequestContext client{.api = ApiKey::DeleteTopics, .apiVersion = 5};
  const auto envelope = sendInEveryVersion<EnvelopeRequest>([&](EnvelopeRequest& request, std::int16_t) {
    request =
        server::wrapRequest(client, asMessage(DeleteTopicsRequest{.topicNames = {"t"}, .timeoutMs = 5000})).value();
  });
  DeleteTopicsResponse deleted;
  ASSERT_TRUE(server::unwrapResponse(client, envelope, {&deleted, &DeleteTopicsResponse::kInfo}));
  EXPECT_EQ(deleted.responses.at(0).errorCode, ErrorCode::UnknownTopicOrPartition);
}

TEST_F(ControllerVersions, ThisFileCoversEveryAdvertisedApi) {
  const auto versions = sendInEveryVersion<ApiVersionsRequest>([](ApiVersionsRequest& request, std::int16_t version) {
    if (version >= 3) {
      request.clientSoftwareName = "1";
      request.clientSoftwareVersion = "1";
    }
  });
  std::set<ApiKey> announced;
  for (const auto& api : versions.apiKeys) announced.insert(static_cast<ApiKey>(api.apiKey));
  EXPECT_EQ(announced, kControllerApis);
}

}  // namespace
}  // namespace klamm::broker
