// How a node reports unavailable partitions and replicas, to old and new clients, and how it handles metadata that
// lowers a leader epoch or changes the leader within one.

#include "coordinator/transaction_coordinator.h"
#include "image/image_builder.h"
#include "protocol/00_produce.h"
#include "protocol/01_fetch.h"
#include "protocol/02_list_offsets.h"
#include "protocol/03_metadata.h"
#include "protocol/18_api_versions.h"
#include "protocol/27_write_txn_markers.h"
#include "protocol/records/partition_change_record.h"
#include "protocol/records/partition_record.h"
#include "protocol/records/register_broker_record.h"
#include "protocol/records/topic_record.h"
#include "replica/replica_manager.h"
#include "replication/replica_fetcher.h"
#include "support/fakes/fake_transport.h"
#include "support/fixtures/log_fixture.h"
#include "unit/node/request_fixture.h"

namespace klamm::broker {
namespace {

class UnavailablePartition : public NodeRequests {
 protected:
  static constexpr std::int32_t kPeer = 77;
  static constexpr Uuid kPeerDirectory{7, 7};

  UnavailablePartition() { createTopic("t", 1); }

  Partition& partition() { return *node_->context().replicas.find(TopicPartition{"t", 0}); }
  /// Starts a new leader epoch with the peer in the ISR. The peer never fetches.
  void elect(std::int32_t leader) {
    PartitionAssignment next = partition().assignment();
    next.replicas = {node_->context().nodeId, kPeer};
    next.isr = {node_->context().nodeId, kPeer};
    next.leader = leader;
    ++next.leaderEpoch;
    ++next.partitionEpoch;
    ASSERT_TRUE(partition().apply(next, loop_.now()));
  }
  /// Changes only the image: the peer, which has no listeners, holds the sole replica in `directory`.
  void moveToPeer(const Uuid& directory) {
    auto& current = node_->context().image;
    protocol::RegisterBrokerRecord peer;
    peer.brokerId = kPeer;
    peer.fenced = false;
    peer.logDirs = {kPeerDirectory};
    protocol::PartitionChangeRecord change{.partitionId = 0, .topicId = current->topic("t")->id, .leader = kPeer};
    change.replicas = std::vector{kPeer};
    change.isr = std::vector{kPeer};
    change.directories = std::vector{directory};
    image::ImageBuilder builder(current);
    ASSERT_TRUE(builder.replay(protocol::encodeMetadata(peer, /*version=*/3).value(), current->offset() + 1));
    ASSERT_TRUE(builder.replay(protocol::encodeMetadata(change, /*version=*/1).value(), current->offset() + 2));
    current = builder.finish(current->epoch()).image;
  }

  ErrorCode produce(std::int16_t version) {
    protocol::ProduceRequest request{.acks = 1, .timeoutMs = 1000};
    request.topicData.push_back({.name = "t", .partitionData = {{.records = BufferChain(log::test::batchOf({}))}}});
    return responseTo(request, version).responses.at(0).partitionResponses.at(0).errorCode;
  }
  ErrorCode fetch(std::int16_t version) {
    protocol::FetchRequest request;
    request.topics.push_back({.topic = "t", .partitions = {{.partition = 0}}});
    return responseTo(request, version).responses.at(0).partitions.at(0).errorCode;
  }
  ErrorCode listEnd(std::int16_t version, std::int32_t replicaId = -1) {
    protocol::ListOffsetsRequest request{.replicaId = replicaId};
    request.topics.push_back({.name = "t", .partitions = {{.timestamp = -1}}});
    return responseTo(request, version).topics.at(0).partitions.at(0).errorCode;
  }
  auto describe(std::int16_t version) {
    protocol::MetadataRequest request;
    request.topics.emplace().emplace_back().name = "t";
    return responseTo(request, version).topics.at(0).partitions.at(0);
  }
};

TEST_F(UnavailablePartition, OldClientsSeeAStorageErrorAsAChangeOfLeader) {
  node_->context().replicas.takeOffline({TopicPartition{"t", 0}});
  EXPECT_EQ(produce(/*version=*/3), ErrorCode::NotLeaderOrFollower);
  EXPECT_EQ(produce(/*version=*/4), ErrorCode::KafkaStorageError);
  EXPECT_EQ(fetch(/*version=*/5), ErrorCode::NotLeaderOrFollower);
  EXPECT_EQ(fetch(/*version=*/6), ErrorCode::KafkaStorageError);
}

TEST_F(UnavailablePartition, OldClientsSeeAnUnknownEndOffsetAsAMissingLeader) {
  elect(node_->context().nodeId);
  ASSERT_EQ(produce(/*version=*/7), ErrorCode::None);
  elect(node_->context().nodeId);
  EXPECT_EQ(listEnd(/*version=*/4), ErrorCode::LeaderNotAvailable);
  EXPECT_EQ(listEnd(/*version=*/5), ErrorCode::OffsetNotAvailable);
}

TEST_F(UnavailablePartition, AMarkerWithAnImpossibleCoordinatorEpochIsNotStored) {
  protocol::WriteTxnMarkersRequest request;
  request.markers.push_back(
      {.producerId = 7, .topics = {{.name = "t", .partitionIndexes = {0}}}, .coordinatorEpoch = -2});
  EXPECT_EQ(responseTo(request, /*version=*/1).markers.at(0).topics.at(0).partitions.at(0).errorCode,
            ErrorCode::TransactionCoordinatorFenced);
  EXPECT_EQ(partition().logEndOffset(), 0);
}

TEST_F(UnavailablePartition, AFollowerListsOffsetsOnlyForDebuggingTools) {
  elect(kPeer);
  EXPECT_EQ(listEnd(/*version=*/5), ErrorCode::NotLeaderOrFollower);
  EXPECT_EQ(listEnd(/*version=*/5, kDebuggingConsumer), ErrorCode::None);
}

TEST_F(UnavailablePartition, MetadataHidesALeaderThatLacksTheClientsListener) {
  moveToPeer(kPeerDirectory);
  EXPECT_EQ(describe(/*version=*/5).errorCode, ErrorCode::LeaderNotAvailable);
  EXPECT_EQ(describe(/*version=*/6).errorCode, ErrorCode::ListenerNotFound);
  EXPECT_EQ(describe(/*version=*/6).leaderId, -1);
}

TEST_F(UnavailablePartition, AReplicaIsOfflineIfItsBrokerLacksItsDirectory) {
  constexpr Uuid kUnassignedInKafka{0, 1};
  for (const Uuid& online : {kPeerDirectory, Uuid(), kUnassignedInKafka}) {
    moveToPeer(online);
    EXPECT_TRUE(describe(/*version=*/6).offlineReplicas.empty()) << online.toString();
  }
  for (const Uuid& offline : {Uuid{8, 8}, image::kLostDirectory}) {
    moveToPeer(offline);
    EXPECT_EQ(describe(/*version=*/6).offlineReplicas, std::vector{kPeer}) << offline.toString();
  }
}

class FetchingFollower : public UnavailablePartition {
 protected:
  /// Returns the leader's end of the connection, which has the first Fetch.
  auto& startFetching() {
    peers.learn(kPeer, {"peer", 9092});
    elect(kPeer);
    fetcher.add(partition());
    loop_.advance(Millis(10));
    EXPECT_EQ(transport.connections.size(), 1U);
    auto& leader = transport.last();
    leader.open();
    protocol::ApiVersionsResponse versions;
    versions.apiKeys.push_back({static_cast<std::int16_t>(protocol::ApiKey::Fetch), 0, 17});
    leader.respond(leader.takeRequest(), versions);
    return leader;
  }

  BrokerContext& context = node_->context();
  config::BrokerConfig fetcherConfig = config_;
  klamm::test::FakeTransport transport{loop_};
  PeerClient peers{{.transport = &transport, .random = random_.get(), .nodeId = context.nodeId}};
  ReplicaFetcher fetcher{{.brokerId = context.nodeId,
                          .brokerEpoch = context.brokerEpoch,
                          .config = fetcherConfig,
                          .loop = loop_,
                          .slicer = context.slicer,
                          .replicas = context.replicas,
                          .logs = context.logs,
                          .peers = peers,
                          .disk = disk_,
                          .log = {}},
                         kPeer};
};

TEST_F(FetchingFollower, AsksForLessThanItsConnectionAccepts) {
  fetcherConfig = config::BrokerConfig::make({{"replica.fetch.response.max.bytes", "2147483647"}}).value();
  const protocol::RequestFrame frame = startFetching().takeRequest();
  const auto request = protocol::decode<protocol::FetchRequest>(frame.body, frame.version()).value();
  EXPECT_LT(static_cast<std::size_t>(request.maxBytes), client::ClientSettings().maxResponse);
}

TEST_F(FetchingFollower, IgnoresTheResponseAfterBecomingLeaderInTheSameEpoch) {
  auto& leader = startFetching();
  const auto respondWithRecordAt = [&](std::int64_t offset) {
    record::BatchBuilder builder;
    ASSERT_TRUE(builder.append(log::test::kNow, std::nullopt, asBytes("value")));
    const Buffer batch =
        builder.close({.baseOffset = offset, .partitionLeaderEpoch = partition().leaderEpoch()}).value();
    protocol::FetchResponse response;
    response.responses.push_back({.topicId = partition().topicId(),
                                  .partitions = {{.highWatermark = offset + 1, .records = BufferChain(batch)}}});
    leader.respond(leader.takeRequest(), response);
    loop_.advance(Millis(10));
  };
  respondWithRecordAt(0);
  ASSERT_EQ(partition().logEndOffset(), 1);
  ASSERT_EQ(leader.unread(), 1U);  // the next Fetch is in flight

  PartitionAssignment promoted = partition().assignment();
  promoted.leader = context.nodeId;
  ++promoted.partitionEpoch;
  ASSERT_TRUE(partition().apply(promoted, loop_.now()));
  respondWithRecordAt(1);
  EXPECT_EQ(partition().logEndOffset(), 1);
  EXPECT_EQ(partition().highWatermark(), 1);
  EXPECT_EQ(leader.unread(), 0U);
}

class TransactionStateSnapshot : public NodeRequests {
 protected:
  TransactionStateSnapshot() { createTopic(std::string(coordinator::kTransactionsTopic), 3); }

  /// Gives the coordinator a snapshot in which the topic keeps its id, and this node leads every partition.
  void publish(std::int32_t partitions, std::int32_t leaderEpoch) {
    BrokerContext& context = node_->context();
    const image::TopicImage& topic = *context.image->topic(coordinator::kTransactionsTopic);
    const std::int64_t offset = context.image->offset() + 1;
    image::ImageBuilder builder(context.image);
    builder.startOver();
    const protocol::TopicRecord created{.name = topic.name, .topicId = topic.id};
    ASSERT_TRUE(builder.replay(protocol::encodeMetadata(created, /*version=*/0).value(), offset));
    for (std::int32_t i = 0; i < partitions; ++i) {
      const protocol::PartitionRecord partition{.partitionId = i,
                                                .topicId = topic.id,
                                                .replicas = {context.nodeId},
                                                .isr = {context.nodeId},
                                                .leader = context.nodeId,
                                                .leaderEpoch = leaderEpoch};
      ASSERT_TRUE(builder.replay(protocol::encodeMetadata(partition, /*version=*/0).value(), offset));
    }
    context.transactions.onImage(*builder.finish(context.image->epoch()).image);
  }
  std::vector<std::int32_t> activeShards() {
    std::vector<std::int32_t> active;
    for (const auto& hosted : node_->context().transactions.shards().hostedShards())
      if (hosted.runtime->availability() == ErrorCode::None) active.push_back(hosted.runtime->partition());
    return active;
  }
};

/// A failed KLAMM_CHECK aborts the test.
TEST_F(TransactionStateSnapshot, WithFewerPartitionsAndALowerEpochMakesTheSurplusShardsResign) {
  publish(/*partitions=*/3, /*leaderEpoch=*/5);
  ASSERT_EQ(activeShards(), (std::vector{0, 1, 2}));
  publish(/*partitions=*/1, /*leaderEpoch=*/4);
  EXPECT_EQ(activeShards(), std::vector{0});
  loop_.advance(std::chrono::seconds(5));  // by now, the host would have reloaded a shard that it still led
  EXPECT_EQ(activeShards(), std::vector{0});
}

}  // namespace
}  // namespace klamm::broker
