// How a node reports unavailable partitions and replicas, to old and new clients.

#include "image/image_builder.h"
#include "protocol/00_produce.h"
#include "protocol/01_fetch.h"
#include "protocol/02_list_offsets.h"
#include "protocol/03_metadata.h"
#include "protocol/27_write_txn_markers.h"
#include "protocol/records/partition_change_record.h"
#include "protocol/records/register_broker_record.h"
#include "replica/replica_manager.h"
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

}  // namespace
}  // namespace klamm::broker
