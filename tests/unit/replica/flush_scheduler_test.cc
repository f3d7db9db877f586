// flush.messages and flush.ms on one replica. node_settings_test.cc cuts the power.

#include "unit/replica/replica_manager_fixture.h"

namespace klamm::broker {
namespace {

class Flushing : public ReplicaManagerTest {
 protected:
  void leadWith(const log::LogConfig& config) { lead({1}, {1}, 0, 0, 1, config); }
  std::int64_t synced() { return manager_->find(kOrders)->log().recoveryPoint(); }
};

TEST_F(Flushing, ResponsesAndConsumersWaitForAFlushThatLaterAppendsShare) {
  leadWith({.flushMessages = 1});
  worker_.hold = true;
  fetch({}, 0);
  append(idempotent(5, 0, 0), 1);
  append(idempotent(5, 0, 0), 1);  // a retry
  for (int i = 0; i < 10; ++i) append(batchOf({}), i % 2 == 0 ? 1 : -1);
  loop_.runPosted();
  EXPECT_TRUE(appended_.empty());
  EXPECT_TRUE(fetched_.empty());
  worker_.release();
  EXPECT_EQ(appended_.size(), 2U);
  EXPECT_EQ(fetched_.size(), 1U);
  EXPECT_EQ(manager_->find(kOrders)->highWatermark(), 1);
  const int syncs = disk_.syncs();
  worker_.release();
  EXPECT_EQ(appended_.size(), 12U);
  EXPECT_EQ(disk_.syncs() - syncs, 1);
  for (const log::AppendResult& result : appended_) EXPECT_FALSE(result.error);
}

TEST_F(Flushing, OnlyTheAppendThatReachesTheCountWaits) {
  leadWith({.flushMessages = 5});
  worker_.hold = true;
  append(batchOf({.records = 4}));
  append(batchOf({}));
  EXPECT_EQ(appended_.size(), 1U);
  worker_.release();
  append(batchOf({.records = 4}));
  EXPECT_EQ(appended_.size(), 3U);
  EXPECT_EQ(synced(), 5);
}

TEST_F(Flushing, AWaitEndsAtTheTimeoutOrWithTheLeadership) {
  leadWith({.flushMessages = 1});
  worker_.hold = true;
  append(batchOf({}), 1, 100);
  append(batchOf({}), 1, 1000);
  loop_.advance(Millis(100));
  lead({1, 2}, {2}, 1, 1, 2, {.flushMessages = 1});
  EXPECT_EQ(appended_.at(0).error.code(), ErrorCode::RequestTimedOut);
  EXPECT_EQ(appended_.at(1).error.code(), ErrorCode::NotLeaderOrFollower);
  ASSERT_TRUE(manager_->remove(kOrders));
  worker_.release();
  EXPECT_EQ(appended_.size(), 2U);
}

TEST_F(Flushing, AFailedFlushFailsItsRequestsAndRefusesNewOnesUntilARetrySucceeds) {
  leadWith({.flushMessages = 1});
  worker_.hold = true;
  append(batchOf({}), 1);
  disk_.failSyncs(/*fail=*/true);
  worker_.release();
  disk_.failSyncs(/*fail=*/false);
  append(batchOf({}));
  EXPECT_EQ(appended_.at(0).error.code(), ErrorCode::KafkaStorageError);
  EXPECT_EQ(appended_.at(1).error.code(), ErrorCode::KafkaStorageError);
  worker_.hold = false;
  loop_.advance(Millis(1000));
  append(batchOf({}));
  EXPECT_EQ(appended_.at(2).baseOffset, 1);
}

TEST_F(Flushing, RecordsAreConfirmedEvenIfTheDiskIsTooFullForTheirEpoch) {
  leadWith({.flushMessages = 1});
  disk_.setSpace(batchOf({}).size());
  append(batchOf({}));
  EXPECT_FALSE(appended_.at(0).error);
  EXPECT_EQ(synced(), 0) << "recovery must rebuild the epoch";
}

TEST_F(Flushing, TheDelayCountsFromTheFirstUnsyncedAppend) {
  leadWith({.flushMs = 100});
  append(batchOf({}));
  loop_.advance(Millis(99));
  append(batchOf({}));
  EXPECT_EQ(synced(), 0);
  worker_.hold = true;
  loop_.advance(Millis(1));
  append(batchOf({}));
  EXPECT_EQ(appended_.size(), 3U) << "no response should wait";
  loop_.advance(Millis(100));  // the next flush is due while the first is under way
  worker_.release();
  EXPECT_EQ(synced(), 2);
  worker_.release();
  EXPECT_EQ(synced(), 3);
}

TEST_F(Flushing, NewSettingsApplyToEarlierRecords) {
  lead();
  append(batchOf({}));
  manager_->setConfig("orders", {.flushMessages = 1});
  EXPECT_EQ(synced(), 1);
}

}  // namespace
}  // namespace klamm::broker
