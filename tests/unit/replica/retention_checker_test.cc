#include "replica/retention_checker.h"

#include "unit/replica/replica_manager_fixture.h"

namespace klamm::broker {
namespace {

using log::test::kNow;

class Retention : public ReplicaManagerTest {
 protected:
  Retention() { config_.retentionMs = 10'000; }
  /// Appends one record per segment, with these ages.
  void write(std::initializer_list<std::int64_t> ages) {
    for (const std::int64_t age : ages) {
      ASSERT_TRUE(log().roll(kNow));
      append(batchOf({.timestamp = kNow - age}), 1);
    }
  }
  std::int64_t startAfter(Millis time) {
    const RetentionChecker checker(
        {.replicas = *manager_, .logs = *logs_, .loop = loop_, .slicer = slicer_, .interval = Millis(100)});
    loop_.advance(time);
    return log().logStartOffset();
  }
  log::PartitionLog& log() { return manager_->find(kOrders)->log(); }

  TimeSlicer slicer_{loop_};
  log::LogConfig config_;
};

TEST_F(Retention, RetentionStopsAtHighWatermark) {
  lead({1, 2}, {1, 2}, 0, 0, 1, config_);
  write({20'000, 20'000, 0, 20'000, 0});
  EXPECT_EQ(startAfter(Millis(100)), 0);
  fetch({.replicaId = 2, .maxWait = Millis(0)}, 1);
  EXPECT_EQ(startAfter(Millis(100)), 1);
  fetch({.replicaId = 2, .maxWait = Millis(0)}, 5);
  EXPECT_EQ(startAfter(Millis(100)), 2) << "only a prefix expires";
  EXPECT_EQ(log().firstSegmentOffset(), 2);
}

TEST_F(Retention, DeletedRecordsDoNotCountTowardsTheSize) {
  config_.retentionBytes = 2 * static_cast<std::int64_t>(batchOf({}).size());
  lead({1}, {1}, 0, 0, 1, config_);
  write({0, 0, 0, 0, 0});
  ASSERT_TRUE(manager_->deleteRecords(kOrders, 2));
  EXPECT_EQ(startAfter(Millis(100)), 3);
  ++config_.retentionBytes;
  manager_->setConfig("orders", config_);
  write({0});
  EXPECT_EQ(startAfter(Millis(100)), 3) << "the log never falls below retention.bytes";
}

TEST_F(Retention, IdleLogExpires) {
  config_.fileDeleteDelayMs = 20'000;
  lead({1}, {1}, 0, 0, 1, config_);
  append(idempotent(7, 0, 0, 3));
  EXPECT_EQ(startAfter(Millis(10'000)), 0);
  EXPECT_EQ(startAfter(Millis(100)), 3);
  EXPECT_EQ(log().sizeInBytes(), 0U);
  loop_.advance(Millis(20'000));
  EXPECT_TRUE(disk_.has("/data/orders-0/00000000000000000000.log.deleted"));
  loop_.advance(Millis(10'000));
  EXPECT_FALSE(disk_.has("/data/orders-0/00000000000000000000.log.deleted"));
  start();
  lead({1}, {1}, 1, 1, 1, config_);
  append(idempotent(7, 0, 0, 3));
  EXPECT_TRUE(appended_.back().duplicate);
  EXPECT_EQ(log().logStartOffset(), 3);
  EXPECT_EQ(log().logEndOffset(), 3);
  lead({1, 2}, {2}, 2, 2, 2, config_);
  EXPECT_EQ(log().logEndOffset(), 0) << "a leader from an unclean election may have other records below offset 3";
}

TEST_F(Retention, ASegmentStaysUntilTheSnapshotAfterItIsSynced) {
  lead({1}, {1}, 0, 0, 1, config_);
  write({0, 0});
  ASSERT_TRUE(manager_->deleteRecords(kOrders, 1));
  logs_->saveCheckpoints({});
  EXPECT_EQ(log().firstSegmentOffset(), 0);
  logs_->housekeep();
  EXPECT_EQ(log().firstSegmentOffset(), 1);
}

}  // namespace
}  // namespace klamm::broker
