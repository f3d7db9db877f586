// Event sequences in which a replica misses a tombstone or a marker while the others compact their logs.

#include "record/batch_builder.h"
#include "sim/cluster/schedule.h"
#include "sim/records/compacted_topic_writer.h"

namespace klamm::cluster_sim {
namespace {

/// Broker 1 stores a record and later revokes it: with a tombstone, or with an abort marker if the parameter is true.
class OfflineReplicaMissesTombstone : public Schedule, public testing::WithParamInterface<bool> {
 protected:
  static constexpr std::int64_t kProducer = 7;

  OfflineReplicaMissesTombstone() : Schedule(kBusyCleaner) {}

  void append(const sim::CompactedTopicWriter::Write& write) {
    cluster.node(1)->context().replicas.append(kOrders, write.batch, write.params,
                                               [](const auto& result) { EXPECT_EQ(result.error.context(), ""); });
    cluster.pass(150ms);
  }
  void put(std::string_view key, std::optional<BytesView> value, bool isTransactional = false) {
    record::BatchBuilder builder;
    (void)builder.append(cluster.scheduler.clock().wallMillis(), asBytes(key), value);
    if (!isTransactional) {
      append({builder.close({}).value()});
      return;
    }
    const std::uint64_t guard = replica(1).log().producers().beginVerification(kProducer, {1});
    append(
        {builder.close({.producerId = kProducer, .producerEpoch = 0, .baseSequence = 0, .transactional = true}).value(),
         {.requiredAcks = 1, .guard = guard}});
  }
  void store(const Ids& replicas) {
    createTopic(replicas, "cleanup.policy", "compact");
    put("key", asBytes("revoked"), GetParam());
    put("other", asBytes("filler"));
  }
  /// Revokes the record, and keeps the cleaner busy for long enough to remove all traces of it.
  void revoke() {
    auto marker = sim::CompactedTopicWriter::endTransaction(kProducer, /*isCommit=*/false,
                                                            cluster.scheduler.clock().wallMillis());
    if (GetParam())
      append(marker);
    else
      put("key", std::nullopt);
    // The cleaner keeps a producer's last batch and its marker, unless the producer has a newer epoch.
    marker.batch =
        broker::log::TransactionMarker{
            .producerId = kProducer, .producerEpoch = 1, .isCommit = true, .coordinatorEpoch = 0}
            .toBatch(0);
    if (GetParam()) append(marker);
    for (int i = 0; i < 20; ++i) put("other", asBytes("filler"));
  }
  bool hasRevocation(std::int32_t id) {
    return std::ranges::any_of(Cluster::read(replica(id), 0), [](const Record& record) {
      return record.isTombstone || record.kind == Record::Kind::Abort;
    });
  }
  void expectRevokedOnLeader3() {
    awaitStable();
    EXPECT_EQ(reassign(Ids{3}), ErrorCode::None);
    awaitLeader(3);
    EXPECT_EQ(replica(3).log().lastStableOffset(), replica(3).logEndOffset());
    if (hasRevocation(3)) return;
    EXPECT_THAT(logOf(3), testing::Not(testing::Contains("revoked")));
  }
};

INSTANTIATE_TEST_SUITE_P(Record, OfflineReplicaMissesTombstone, testing::Bool(),
                         [](const auto& instance) { return instance.param ? "OpenTransaction" : "Value"; });

TEST_P(OfflineReplicaMissesTombstone, TheOthersKeepItUntilTheReplicaIsBack) {
  store({1, 2, 3});
  stop(3);
  revoke();
  EXPECT_THAT(logOf(1), testing::Not(testing::Contains("revoked")));
  EXPECT_TRUE(hasRevocation(1));
  EXPECT_TRUE(hasRevocation(2));
  cluster.start(3);
  awaitStable();
  for (int i = 0; i < 20; ++i) put("other", asBytes("filler"));
  for (const std::int32_t id : {1, 2, 3}) EXPECT_FALSE(hasRevocation(id)) << id;
  expectRevokedOnLeader3();
  EXPECT_EQ(cluster.trace.report[sim::Count::StartOvers], 0U);
}

TEST_P(OfflineReplicaMissesTombstone, AReplicaThatMissedOnlyUpdatesKeepsItsLogAlsoAfterTheLeaderCrashed) {
  store({1, 3});
  revoke();
  ASSERT_FALSE(hasRevocation(1));
  stop(3);
  reassign(Ids{1});
  for (int i = 0; i < 5; ++i) put("other", asBytes("missed"));
  cluster.kill(1);
  cluster.start(1);
  awaitLeader(1);
  reassign(Ids{1, 3});
  cluster.start(3);
  expectRevokedOnLeader3();
  EXPECT_EQ(cluster.trace.report[sim::Count::StartOvers], 0U);
}

TEST_P(OfflineReplicaMissesTombstone, ALeaderThatHasOnlyCopiedTheGapMakesTheReplicaStartOver) {
  store({1, 3});
  stop(3);
  reassign(Ids{1});
  revoke();
  reassign(Ids{2});
  awaitLeader(2);
  cluster.kill(2);
  cluster.start(2);
  awaitLeader(2);
  reassign(Ids{2, 3});
  cluster.start(3);
  expectRevokedOnLeader3();
  EXPECT_EQ(cluster.trace.report[sim::Count::StartOvers], 1U);
}

TEST_P(OfflineReplicaMissesTombstone, AReplicaThatWasUnassignedMeanwhileStartsOver) {
  store({1, 2, 3});
  stop(3);
  reassign(Ids{1, 2});
  revoke();
  ASSERT_FALSE(hasRevocation(1));
  reassign(Ids{1, 2, 3});
  cluster.start(3);
  expectRevokedOnLeader3();
}

TEST_P(OfflineReplicaMissesTombstone, ANewReplicaStartsOverIfTheLeaderChangesMidCopy) {
  store({1, 2});
  // Broker 2 does not learn of the new replica, which gets only the first segment.
  cluster.network.hold([this](const auto& message) {
    if (message.api != ApiKey::Fetch || !message.isResponse) return false;
    const broker::Partition* copy = cluster.replica(3, kOrders);
    return message.isOnControllerPort ? message.to == 2
                                      : message.to == 3 && copy != nullptr && copy->logEndOffset() > 0;
  });
  reassign(Ids{1, 2, 3});
  revoke();
  ASSERT_THAT(logOf(3), ElementsAre("revoked"));
  ASSERT_TRUE(hasRevocation(1));
  ASSERT_FALSE(hasRevocation(2));
  cluster.kill(1);
  cluster.network.heal();
  awaitLeader(2);
  cluster.start(1);
  expectRevokedOnLeader3();
}

}  // namespace
}  // namespace klamm::cluster_sim
