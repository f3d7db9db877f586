// Event sequences that are known to break transactions: delayed messages, coordinator failovers and compaction.

#include <list>

#include "coordinator/group/group_shard.h"
#include "coordinator/replica_partition_writer.h"
#include "coordinator/shard_runtime.h"
#include "protocol/00_produce.h"
#include "protocol/08_offset_commit.h"
#include "protocol/09_offset_fetch.h"
#include "protocol/11_join_group.h"
#include "protocol/14_sync_group.h"
#include "protocol/15_describe_groups.h"
#include "protocol/22_init_producer_id.h"
#include "protocol/24_add_partitions_to_txn.h"
#include "protocol/25_add_offsets_to_txn.h"
#include "protocol/26_end_txn.h"
#include "protocol/28_txn_offset_commit.h"
#include "protocol/42_delete_groups.h"
#include "protocol/65_describe_transactions.h"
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
  explicit TransactionSchedule(Settings settings = {}) : Schedule(std::move(settings)) {
    protocol::CreateTopicsRequest request;
    request.topics.push_back(
        {.name = kTransactionLog.topic, .numPartitions = -1, .replicationFactor = -1, .assignments = {{0, {1, 2}}}});
    request.topics.push_back(
        {.name = kOffsets.topic, .numPartitions = -1, .replicationFactor = -1, .assignments = {{0, {2, 3}}}});
    controller().controller.createTopics(request, [](const auto&) {});
    createTopic({3});
    init(60s);
  }
  ~TransactionSchedule() override {
    clients_.clear();
    cluster.network.endProcess(*loop_.process);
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
          send(coordinator, protocol::InitProducerIdRequest{transactionalId, static_cast<int>(timeout.count())},
               /*version=*/5)();
      producer = response.producerId;
      epoch = response.producerEpoch;
      return response.errorCode == ErrorCode::None;
    });
  }
  /// Does nothing in v2, where the leader adds the partition.
  ErrorCode add(const TopicPartition& partition) {
    if (isV2()) return ErrorCode::None;
    if (partition == kOffsets)
      return send(coordinator,
                  protocol::AddOffsetsToTxnRequest{.transactionalId = transactionalId,
                                                   .producerId = producer,
                                                   .producerEpoch = epoch,
                                                   .groupId = group},
                  /*version=*/4)()
          .errorCode;
    const protocol::AddPartitionsToTxnRequest request{.transactions = {},
                                                      .v3AndBelowTransactionalId = transactionalId,
                                                      .v3AndBelowProducerId = producer,
                                                      .v3AndBelowProducerEpoch = epoch,
                                                      .v3AndBelowTopics = {{partition.topic, {0}}}};
    return send(coordinator, request, /*version=*/3)()
        .resultsByTopicV3AndBelow.at(0)
        .resultsByPartition.at(0)
        .partitionErrorCode;
  }
  std::function<ErrorCode()> startWrite() {
    record::BatchBuilder batch;
    (void)batch.append(cluster.scheduler.clock().wallMillis(), std::nullopt, asBytes("value"));
    const Buffer bytes =
        batch.close({.producerId = producer, .producerEpoch = epoch, .baseSequence = sequence_, .transactional = true})
            .value();
    const protocol::ProduceRequest request{.transactionalId = transactionalId,
                                           .acks = -1,
                                           .timeoutMs = 5000,
                                           .topicData = {{"orders", {}, {{0, BufferChain(bytes)}}}}};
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
    return send(
        coordinator,
        protocol::EndTxnRequest{
            .transactionalId = transactionalId, .producerId = producer, .producerEpoch = epoch, .committed = commits},
        isV2() ? 5 : 4);
  }
  ErrorCode end(bool commits) {
    const auto response = startEnd(commits)();
    if (isV2() && response.errorCode == ErrorCode::None) epoch = response.producerEpoch;
    return response.errorCode;
  }
  void sendOffset(std::int64_t offset) {
    ASSERT_EQ(add(kOffsets), ErrorCode::None);
    protocol::TxnOffsetCommitRequest request{
        .transactionalId = transactionalId, .groupId = group, .producerId = producer, .producerEpoch = epoch};
    request.topics.push_back({"orders", {}, {{0, offset}}});
    ASSERT_EQ(send(groupCoordinator, request, isV2() ? 5 : 4)().topics.at(0).partitions.at(0).errorCode,
              ErrorCode::None);
  }
  void commitOffset(std::int64_t offset) {
    protocol::OffsetCommitRequest plain{group};
    plain.topics.push_back({"orders", {}, {{0, offset}}});
    ASSERT_EQ(send(groupCoordinator, plain, /*version=*/8)().topics.at(0).partitions.at(0).errorCode, ErrorCode::None);
  }
  auto fetchOffset(bool requireStable = true) {
    const protocol::OffsetFetchRequest request{
        .groupId = group, .topics = {{{"orders", {0}}}}, .groups = {}, .requireStable = requireStable};
    return send(groupCoordinator, request, /*version=*/7)().topics.at(0).partitions.at(0);
  }
  void hold(ApiKey api, bool isResponse) {
    cluster.network.hold([=](const auto& message) { return message.api == api && message.isResponse == isResponse; });
  }
  void heal() {
    cluster.network.heal();
    cluster.pass(500ms);
  }
  void replace(std::int32_t& role) {
    cluster.kill(role);
    ++role;
    cluster.pass(1s);
  }
  std::vector<Kind> kinds() {
    std::vector<Kind> all;
    for (const Record& record : Cluster::read(replica(3), 0)) all.push_back(record.kind);
    return all;
  }

  std::string transactionalId = "id";
  std::string group = "group";
  std::int32_t coordinator = 1;
  std::int32_t groupCoordinator = 2;
  std::int64_t producer = -1;
  std::int16_t epoch = -1;

 private:
  std::int32_t sequence_ = 0;
  sim::ProcessLoop loop_{cluster.scheduler};
  std::unique_ptr<net::Transport> transport_ = cluster.network.makeTransport(Network::kClients, loop_, loop_.process);
  std::list<broker::PeerClient> clients_;
};

INSTANTIATE_TEST_SUITE_P(Protocol, TransactionSchedule, testing::Values(1, 2), testing::PrintToStringParamName());

class SlowTransaction : public TransactionSchedule {
 protected:
  SlowTransaction() : TransactionSchedule(kDefaultMaxLag) {
    EXPECT_EQ(reassign(Ids{3, 2}), ErrorCode::None);
    awaitStable();
  }
};

INSTANTIATE_TEST_SUITE_P(Protocol, SlowTransaction, testing::Values(2), testing::PrintToStringParamName());

TEST_P(SlowTransaction, AMarkerWaitsForASlowFollower) {
  write();
  delayResponses(3, 2, 8s);
  ASSERT_EQ(end(/*commits=*/true), ErrorCode::None);
  cluster.pass(20s);
  EXPECT_EQ(std::ranges::count(kinds(), Kind::Commit), 1);
  EXPECT_EQ(end(/*commits=*/false), ErrorCode::None) << "the first transaction is complete";
}

TEST_P(SlowTransaction, TheCoordinatorWaitsForASlowFollower) {
  delayResponses(1, 2, 8s);
  const protocol::InitProducerIdRequest request{transactionalId, 60'000};
  EXPECT_EQ(send(coordinator, request, /*version=*/5)().errorCode, ErrorCode::None);
}

TEST_P(SlowTransaction, AMarkerLeavesAFrozenLeaderAsSoonAsItIsFenced) {
  write();
  cluster.freeze(3, 60s);
  ASSERT_EQ(end(/*commits=*/true), ErrorCode::None);
  cluster.fence(3);
  cluster.pass(500ms);
  EXPECT_EQ(replica(2).lastStableOffset(), 2);
}

TEST_P(TransactionSchedule, AnAbortInvalidatesAVerificationInProgress) {
  ASSERT_EQ(add(kOrders), ErrorCode::None);
  hold(ApiKey::AddPartitionsToTxn, /*isResponse=*/true);
  const auto written = startWrite();
  ASSERT_EQ(end(/*commits=*/false), ErrorCode::None);
  heal();
  EXPECT_EQ(written(), isV2() ? ErrorCode::InvalidProducerEpoch : ErrorCode::InvalidTxnState);
  EXPECT_THAT(kinds(), ElementsAre(Kind::Abort));
}

TEST_P(TransactionSchedule, ATimeoutInvalidatesAVerificationInProgress) {
  init(500ms);
  ASSERT_EQ(add(kOrders), ErrorCode::None);
  hold(ApiKey::AddPartitionsToTxn, /*isResponse=*/true);
  const auto written = startWrite();
  cluster.pass(1s);
  heal();
  EXPECT_EQ(written(), ErrorCode::InvalidProducerEpoch);
  EXPECT_THAT(kinds(), ElementsAre(Kind::Abort));
}

TEST_P(TransactionSchedule, TheNextTransactionWaitsForTheOldMarkers) {
  write();
  hold(ApiKey::WriteTxnMarkers, /*isResponse=*/false);
  ASSERT_EQ(end(/*commits=*/true), ErrorCode::None);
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
  hold(ApiKey::WriteTxnMarkers, /*isResponse=*/false);
  const auto lost = startEnd(/*commits=*/true)();
  replace(coordinator);
  EXPECT_EQ(end(/*commits=*/true), ErrorCode::ConcurrentTransactions);
  EXPECT_EQ(end(/*commits=*/false), ErrorCode::InvalidTxnState);
  heal();
  EXPECT_EQ(end(/*commits=*/false), ErrorCode::InvalidTxnState);
  EXPECT_EQ(end(/*commits=*/true), ErrorCode::None);
  EXPECT_EQ(lost.producerEpoch, isV2() ? epoch : -1);
  EXPECT_EQ(end(/*commits=*/false), isV2() ? ErrorCode::None : ErrorCode::InvalidTxnState)
      << "an abort without partitions should succeed only in v2";
  EXPECT_EQ(epoch, isV2() ? 2 : 0);
}

TEST_P(TransactionSchedule, MarkersAreSentOnlyAfterTheDecisionIsReplicated) {
  write();
  cluster.network.cut(1, 2);
  (void)startEnd(/*commits=*/true);
  cluster.pass(500ms);
  replace(coordinator);
  EXPECT_EQ(end(/*commits=*/false), ErrorCode::None);
  EXPECT_THAT(kinds(), ElementsAre(Kind::Transactional, Kind::Abort));
}

TEST_P(TransactionSchedule, ALateMarkerOfADeposedCoordinatorDoesNotEndTheNextTransaction) {
  write();
  cluster.network.hold([](const auto& message) { return message.api == ApiKey::WriteTxnMarkers && message.from == 1; });
  ASSERT_EQ(end(/*commits=*/true), ErrorCode::None);
  replace(coordinator);
  write();
  heal();
  EXPECT_THAT(kinds(), ElementsAre(Kind::Transactional, Kind::Commit, Kind::Transactional));
}

TEST_P(TransactionSchedule, OffsetsStayPendingWhenTheGroupMoves) {
  sendOffset(5);
  replace(groupCoordinator);
  EXPECT_EQ(fetchOffset().errorCode, ErrorCode::UnstableOffsetCommit);
  EXPECT_EQ(fetchOffset(/*requireStable=*/false).committedOffset, -1);
  ASSERT_EQ(end(/*commits=*/true), ErrorCode::None);
  EXPECT_EQ(fetchOffset().committedOffset, 5);
  sendOffset(6);
  ASSERT_EQ(end(/*commits=*/false), ErrorCode::None);
  EXPECT_EQ(fetchOffset().committedOffset, 5);
}

TEST_P(TransactionSchedule, ALaterPlainCommitWinsOverAPendingOffset) {
  sendOffset(5);
  commitOffset(3);
  replace(groupCoordinator);
  ASSERT_EQ(end(/*commits=*/true), ErrorCode::None);
  EXPECT_EQ(fetchOffset().committedOffset, 3);
}

// --- compaction of the coordinators' logs ----------------------------------------------------------------------------

/// The internal topics are not compacted until clean(). Unused transactional ids expire after 20 seconds.
class CleanedCoordinator : public TransactionSchedule {
 protected:
  static constexpr std::int8_t kTopicResource = 2;

  CleanedCoordinator() : TransactionSchedule(settings()) {}
  static Settings settings() {
    Settings all = kBusyCleaner;
    all.emplace_back("transactional.id.expiration.ms", "20000");
    all.emplace_back("transaction.remove.expired.transaction.cleanup.interval.ms", "1000");
    return all;
  }

  void deleteGroup() {
    ASSERT_EQ(send(groupCoordinator, protocol::DeleteGroupsRequest{{group}}, /*version=*/2)().results.at(0).errorCode,
              ErrorCode::None);
  }
  /// Writes to both logs for long enough that the cleaner could remove all tombstones and markers before the writes.
  void clean() {
    for (const auto& log : {kOffsets, kTransactionLog})
      configure(kTopicResource, log.topic, "cleanup.policy", "compact");
    group = "filler";
    transactionalId = "filler";
    for (int i = 0; i < 15; ++i) {
      init(60s);
      commitOffset(0);
      cluster.pass(100ms);
    }
  }
  std::size_t countTombstones(std::int32_t id, const TopicPartition& log) {
    return static_cast<std::size_t>(
        std::ranges::count(Cluster::read(*cluster.replica(id, log), 0), true, &Record::isTombstone));
  }
  /// Returns what the coordinators say about the groups and transactional ids with these names.
  std::vector<std::string> describe(const std::vector<std::string>& names) {
    std::vector<std::string> lines;
    for (const std::string& name : names) {
      group = name;
      const auto described =
          send(groupCoordinator, protocol::DescribeGroupsRequest{{name}}, /*version=*/5)().groups.at(0);
      const auto txn =
          send(coordinator, protocol::DescribeTransactionsRequest{{name}}, /*version=*/0)().transactionStates.at(0);
      lines.push_back(formatted("{}: {} group, offset {}{}, transaction '{}'", name, described.groupState,
                                fetchOffset(/*requireStable=*/false).committedOffset,
                                fetchOffset().errorCode == ErrorCode::None ? "" : " (unstable)", txn.transactionState));
    }
    return lines;
  }
  /// Uses this name for the group and the transactional id.
  void use(const std::string& name) {
    group = name;
    transactionalId = name;
    init(60s);
  }
  void endWithOffset(std::int64_t offset, bool commits) {
    sendOffset(offset);
    ASSERT_EQ(end(commits), ErrorCode::None);
    cluster.pass(100ms);
  }
};

INSTANTIATE_TEST_SUITE_P(Protocol, CleanedCoordinator, testing::Values(2), testing::PrintToStringParamName());

TEST_P(CleanedCoordinator, CleanedOffsetsReplay) {
  use("expired");
  endWithOffset(1, /*commits=*/true);
  cluster.pass(22s);
  use("aborted");
  commitOffset(2);
  endWithOffset(3, /*commits=*/false);
  use("committed");
  commitOffset(4);
  endWithOffset(5, /*commits=*/true);
  use("overtaken");
  sendOffset(6);
  commitOffset(7);
  ASSERT_EQ(end(/*commits=*/true), ErrorCode::None);
  use("deleted");
  commitOffset(8);
  sendOffset(9);
  deleteGroup();
  ASSERT_EQ(end(/*commits=*/true), ErrorCode::None);
  use("recreated");
  commitOffset(10);
  deleteGroup();
  endWithOffset(11, /*commits=*/true);
  use("joined");  // its last group record follows its offset
  commitOffset(12);
  const protocol::JoinGroupRequest join{.groupId = group,
                                        .sessionTimeoutMs = 60'000,
                                        .rebalanceTimeoutMs = 100,
                                        .memberId = "",
                                        .groupInstanceId = {},
                                        .protocolType = "consumer",
                                        .protocols = {{"range"}}};
  const auto member = send(groupCoordinator, join, /*version=*/3)();
  ASSERT_EQ(
      send(groupCoordinator, protocol::SyncGroupRequest{group, member.generationId, member.memberId}, /*version=*/2)()
          .errorCode,
      ErrorCode::None);
  ASSERT_GT(countTombstones(3, kOffsets), 0U);
  ASSERT_GT(countTombstones(2, kTransactionLog), 0U);
  clean();
  use("open");
  commitOffset(13);
  sendOffset(14);
  clean();
  ASSERT_EQ(countTombstones(3, kOffsets) + countTombstones(2, kTransactionLog), 0U);

  const std::vector<std::string> names{"expired", "aborted",   "committed", "overtaken",
                                       "deleted", "recreated", "joined",    "open"};
  const std::vector<std::string> before = describe(names);
  EXPECT_THAT(before, ElementsAre("expired: Empty group, offset 1, transaction ''",
                                  "aborted: Empty group, offset 2, transaction 'CompleteAbort'",
                                  "committed: Empty group, offset 5, transaction 'CompleteCommit'",
                                  "overtaken: Empty group, offset 7, transaction 'CompleteCommit'",
                                  "deleted: Dead group, offset -1, transaction 'CompleteCommit'",
                                  "recreated: Empty group, offset 11, transaction 'CompleteCommit'",
                                  "joined: Stable group, offset 12, transaction 'Empty'",
                                  "open: Empty group, offset 13 (unstable), transaction 'Ongoing'"));
  // Broker 2 loads the transactions, and broker 3 the groups.
  ++coordinator;
  ++groupCoordinator;
  for (const auto& [log, successor] : {std::pair(kTransactionLog, coordinator), {kOffsets, groupCoordinator}})
    controller().controller.alterPartitionReassignments(
        {.timeoutMs = 5000,
         .allowReplicationFactorChange = true,
         .topics = {{.name = log.topic, .partitions = {{.partitionIndex = 0, .replicas = Ids{successor}}}}}},
        [](const auto&) {});
  cluster.pass(1s);
  EXPECT_EQ(describe(names), before);
}

TEST_P(CleanedCoordinator, LoadWhileCleaning) {
  namespace coordination = broker::coordinator;
  commitOffset(5);
  cluster.pass(200ms);
  deleteGroup();
  // The real coordinator's steps take no virtual time, so a second one loads the same log, a batch at a time.
  coordination::ReplicaPartitionWriter writer(kOffsets.topic, cluster.node(groupCoordinator)->context().replicas);
  coordination::GroupConfig config;
  config.loadChunkBytes = 1;
  coordination::ShardRuntime<coordination::GroupShard> loader(0, writer, config, cluster.scheduler.clock(),
                                                              *cluster.random, Log());
  loader.elect();
  ASSERT_TRUE(loader.load());
  ASSERT_NE(loader.shard().offsets().ofGroup("group"), nullptr);
  clean();
  ASSERT_EQ(countTombstones(3, kOffsets), 0U) << "the follower had time to remove them";
  while (loader.load()) continue;
  EXPECT_EQ(loader.availability(), ErrorCode::None);
  EXPECT_FALSE(loader.shard().groups().contains("group"));
  clean();
  EXPECT_EQ(countTombstones(groupCoordinator, kOffsets), 0U) << "the swaps continue after the load";
}

}  // namespace
}  // namespace klamm::cluster_sim
