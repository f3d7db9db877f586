// Event sequences that are known to break transactions: delayed messages and coordinator failovers.

#include <list>

#include "protocol/00_produce.h"
#include "protocol/08_offset_commit.h"
#include "protocol/09_offset_fetch.h"
#include "protocol/22_init_producer_id.h"
#include "protocol/24_add_partitions_to_txn.h"
#include "protocol/25_add_offsets_to_txn.h"
#include "protocol/26_end_txn.h"
#include "protocol/28_txn_offset_commit.h"
#include "record/batch_builder.h"
#include "replication/peer_client.h"
#include "sim/cluster/schedule.h"

namespace klamm::cluster_sim {
namespace {

using Kind = Record::Kind;

/// Broker 1 is the transaction coordinator, with 2 as its successor. Broker 2 is the group coordinator, with 3 as its
/// successor. Broker 3 has "orders". The parameter is the version of the transaction protocol.
class TransactionSchedule : public Schedule, public testing::WithParamInterface<int> {
 protected:
  TransactionSchedule() {
    protocol::CreateTopicsRequest request;
    request.topics.push_back({kTransactionLog.topic, -1, -1, {{0, {1, 2}}}});
    request.topics.push_back({kOffsets.topic, -1, -1, {{0, {2, 3}}}});
    controller().controller.createTopics(request, [](const auto&) {});
    createTopic({3});
    init(60s);
  }
  ~TransactionSchedule() override {
    clients_.clear();
    process_->isAlive = false;
    cluster.network.endProcess(*process_);
    cluster.events.dropDead();
  }
  static bool isV2() { return GetParam() == 2; }

  /// Sends a request on a new connection. Returns a function that waits for the response.
  template <class Request>
  auto send(std::int32_t id, Request request, int version) {
    using Response = Result<typename Request::Response>;
    auto& peer = clients_.emplace_back(broker::PeerClient::Options{transport_.get(), cluster.random.get()});
    peer.learn(id, {"host", static_cast<std::uint16_t>(Network::brokerPort(id))});
    const auto response = std::make_shared<std::optional<Response>>();
    peer.send(id, client::Channel::General, std::move(request), {.maxVersion = static_cast<std::int16_t>(version)},
              [response](Response received) { response->emplace(std::move(received)); });
    cluster.pass(40ms);
    return [this, response] {
      await("the response arrives", [&] { return response->has_value(); });
      return response->value().value();
    };
  }
  void init(Millis timeout) {
    await("the producer has an id", [&] {
      const auto response =
          send(coordinator, protocol::InitProducerIdRequest{"id", static_cast<int>(timeout.count())}, 5)();
      producer = response.producerId;
      epoch = response.producerEpoch;
      return response.errorCode == ErrorCode::None;
    });
  }
  /// Does nothing in v2, where the leader adds the partition.
  ErrorCode add(const TopicPartition& partition) {
    if (isV2()) return ErrorCode::None;
    if (partition == kOffsets)
      return send(coordinator, protocol::AddOffsetsToTxnRequest{"id", producer, epoch, "group"}, 4)().errorCode;
    const protocol::AddPartitionsToTxnRequest request{{}, "id", producer, epoch, {{partition.topic, {0}}}};
    return send(coordinator, request, 3)().resultsByTopicV3AndBelow.at(0).resultsByPartition.at(0).partitionErrorCode;
  }
  std::function<ErrorCode()> startWrite() {
    record::BatchBuilder batch;
    (void)batch.append(cluster.events.clock().wallMillis(), std::nullopt, asBytes("value"));
    const Buffer bytes =
        batch.close({.producerId = producer, .producerEpoch = epoch, .baseSequence = sequence_, .transactional = true})
            .value();
    const protocol::ProduceRequest request{"id", -1, 5000, {{"orders", {}, {{0, Parts(bytes)}}}}};
    return [response = send(3, request, isV2() ? 12 : 11)] {
      return response().responses.at(0).partitionResponses.at(0).errorCode;
    };
  }
  void write() {
    ASSERT_EQ(add(kOrders), ErrorCode::None);
    ASSERT_EQ(startWrite()(), ErrorCode::None);
    if (!isV2()) ++sequence_;  // each v2 transaction here has one record
  }
  auto startEnd(bool commits) {
    return send(coordinator, protocol::EndTxnRequest{"id", producer, epoch, commits}, isV2() ? 5 : 4);
  }
  ErrorCode end(bool commits) {
    const auto response = startEnd(commits)();
    if (isV2() && response.errorCode == ErrorCode::None) epoch = response.producerEpoch;
    return response.errorCode;
  }
  void sendOffset(std::int64_t offset) {
    ASSERT_EQ(add(kOffsets), ErrorCode::None);
    protocol::TxnOffsetCommitRequest request{"id", "group", producer, epoch};
    request.topics.push_back({"orders", {}, {{0, offset}}});
    ASSERT_EQ(send(groupCoordinator, request, isV2() ? 5 : 4)().topics.at(0).partitions.at(0).errorCode,
              ErrorCode::None);
  }
  auto fetchOffset(bool requireStable = true) {
    const protocol::OffsetFetchRequest request{"group", {{{"orders", {0}}}}, {}, requireStable};
    return send(groupCoordinator, request, 7)().topics.at(0).partitions.at(0);
  }
  void hold(ApiKey api, bool isResponse) {
    cluster.network.hold([=](const auto& one) { return one.api == api && one.isResponse == isResponse; });
  }
  void heal() {
    cluster.network.heal();
    cluster.pass(500ms);
  }
  void replace(std::int32_t& role) {
    cluster.kill(role++);
    cluster.pass(1s);
  }
  std::vector<Kind> kinds() {
    std::vector<Kind> all;
    for (const Record& record : Cluster::read(replica(3), 0)) all.push_back(record.kind);
    return all;
  }

  std::int32_t coordinator = 1;
  std::int32_t groupCoordinator = 2;
  std::int64_t producer = -1;
  std::int16_t epoch = -1;

 private:
  std::int32_t sequence_ = 0;
  std::shared_ptr<quorum_sim::Process> process_ = std::make_shared<quorum_sim::Process>();
  quorum_sim::ProcessLoop loop_{cluster.events, process_};
  std::unique_ptr<net::Transport> transport_ = cluster.network.makeTransport(Network::kClients, loop_, process_);
  std::list<broker::PeerClient> clients_;
};

INSTANTIATE_TEST_SUITE_P(Protocol, TransactionSchedule, testing::Values(1, 2), testing::PrintToStringParamName());

TEST_P(TransactionSchedule, AnAbortInvalidatesAVerificationInProgress) {
  ASSERT_EQ(add(kOrders), ErrorCode::None);
  hold(ApiKey::AddPartitionsToTxn, true);
  const auto written = startWrite();
  ASSERT_EQ(end(false), ErrorCode::None);
  heal();
  EXPECT_EQ(written(), isV2() ? ErrorCode::InvalidProducerEpoch : ErrorCode::InvalidTxnState);
  EXPECT_THAT(kinds(), ElementsAre(Kind::Abort));
}

TEST_P(TransactionSchedule, ATimeoutInvalidatesAVerificationInProgress) {
  init(500ms);
  ASSERT_EQ(add(kOrders), ErrorCode::None);
  hold(ApiKey::AddPartitionsToTxn, true);
  const auto written = startWrite();
  cluster.pass(1s);
  heal();
  EXPECT_EQ(written(), ErrorCode::InvalidProducerEpoch);
  EXPECT_THAT(kinds(), ElementsAre(Kind::Abort));
}

TEST_P(TransactionSchedule, TheNextTransactionWaitsForTheOldMarkers) {
  write();
  hold(ApiKey::WriteTxnMarkers, false);
  ASSERT_EQ(end(true), ErrorCode::None);
  EXPECT_EQ(isV2() ? startWrite()() : add(kOrders), ErrorCode::ConcurrentTransactions);
  if (isV2()) {
    const auto retriedByBroker = startWrite();
    heal();
    EXPECT_EQ(retriedByBroker(), ErrorCode::None);
  } else {
    heal();
    write();
  }
  EXPECT_THAT(kinds(), ElementsAre(Kind::Transactional, Kind::Commit, Kind::Transactional));
}

TEST_P(TransactionSchedule, ANewCoordinatorRecognizesARepeatedEndTxn) {
  write();
  hold(ApiKey::WriteTxnMarkers, false);
  const auto lost = startEnd(true)();
  replace(coordinator);
  EXPECT_EQ(end(true), ErrorCode::ConcurrentTransactions);
  EXPECT_EQ(end(false), ErrorCode::InvalidTxnState);
  heal();
  EXPECT_EQ(end(false), ErrorCode::InvalidTxnState);
  EXPECT_EQ(end(true), ErrorCode::None);
  EXPECT_EQ(lost.producerEpoch, isV2() ? epoch : -1);
  EXPECT_EQ(end(false), isV2() ? ErrorCode::None : ErrorCode::InvalidTxnState)
      << "an abort without partitions should succeed only in v2";
  EXPECT_EQ(epoch, isV2() ? 2 : 0);
}

TEST_P(TransactionSchedule, MarkersAreSentOnlyAfterTheDecisionIsReplicated) {
  write();
  cluster.network.cut(1, 2);
  (void)startEnd(true);
  cluster.pass(500ms);
  replace(coordinator);
  EXPECT_EQ(end(false), ErrorCode::None);
  EXPECT_THAT(kinds(), ElementsAre(Kind::Transactional, Kind::Abort));
}

TEST_P(TransactionSchedule, ALateMarkerOfADeposedCoordinatorDoesNotEndTheNextTransaction) {
  write();
  cluster.network.hold([](const auto& one) { return one.api == ApiKey::WriteTxnMarkers && one.from == 1; });
  ASSERT_EQ(end(true), ErrorCode::None);
  replace(coordinator);
  write();
  heal();
  EXPECT_THAT(kinds(), ElementsAre(Kind::Transactional, Kind::Commit, Kind::Transactional));
}

TEST_P(TransactionSchedule, OffsetsStayPendingWhenTheGroupMoves) {
  sendOffset(5);
  replace(groupCoordinator);
  EXPECT_EQ(fetchOffset().errorCode, ErrorCode::UnstableOffsetCommit);
  EXPECT_EQ(fetchOffset(false).committedOffset, -1);
  ASSERT_EQ(end(true), ErrorCode::None);
  EXPECT_EQ(fetchOffset().committedOffset, 5);
  sendOffset(6);
  ASSERT_EQ(end(false), ErrorCode::None);
  EXPECT_EQ(fetchOffset().committedOffset, 5);
}

TEST_P(TransactionSchedule, ALaterPlainCommitWinsOverAPendingOffset) {
  sendOffset(5);
  protocol::OffsetCommitRequest plain{"group"};
  plain.topics.push_back({"orders", {}, {{0, 3}}});
  (void)send(groupCoordinator, plain, 8)();
  replace(groupCoordinator);
  ASSERT_EQ(end(true), ErrorCode::None);
  EXPECT_EQ(fetchOffset().committedOffset, 3);
}

}  // namespace
}  // namespace klamm::cluster_sim
