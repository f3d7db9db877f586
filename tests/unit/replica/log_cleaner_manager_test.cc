#include "replica/log_cleaner_manager.h"

#include "support/fixtures/keyed_log.h"
#include "unit/replica/replica_manager_fixture.h"

namespace klamm::broker {
namespace {

using log::test::contentOf;
using log::test::keyed;
using log::test::kNow;
using testing::HasSubstr;
using testing::IsEmpty;

class Cleaning : public ReplicaManagerTest {
 protected:
  log::PartitionLog& host(std::int32_t partition, const Uuid& topicId = kTopicId) {
    const PartitionAssignment assignment{.partition = {"orders", partition},
                                         .topicId = topicId,
                                         .leader = 1,
                                         .leaderEpoch = 0,
                                         .partitionEpoch = 0,
                                         .replicas = {1},
                                         .isr = {1}};
    EXPECT_TRUE(manager_->apply(assignment, log::test::compacted()));
    return manager_->find({"orders", partition})->log();
  }
  /// Writes each batch to a segment of its own.
  static void write(log::PartitionLog& log, std::initializer_list<const char*> batches) {
    for (const char* batch : batches) {
      log::test::store(log, keyed(batch));
      ASSERT_TRUE(log.roll(kNow));
    }
  }
  void startCleaner() {
    const auto threadAt = [this](std::size_t index) -> Executor& {
      threads_ = std::max(threads_, index + 1);
      return thread_;
    };
    const Log lines([this](LogLevel, std::string_view line) { warnings_.emplace_back(line); }, LogLevel::Warn);
    cleaner_.emplace(LogCleanerManager::Options{.replicas = *manager_,
                                                .logs = *logs_,
                                                .cleanerAt = threadAt,
                                                .loop = loop_,
                                                .slicer = slicer_,
                                                .random = *random_,
                                                .log = lines},
                     config_);
  }
  std::vector<std::string> unfinishedFiles() {
    std::vector<std::string> paths = disk_.paths();
    std::erase_if(paths, [](const auto& path) { return !path.ends_with(".cleaned") && !path.ends_with(".swap"); });
    return paths;
  }
  /// Interrupts a pass after each of its jobs in turn. Calls `check` once the cleaner is idle again.
  void interruptEverywhere(const std::function<void()>& interrupt, const std::function<void()>& check) {
    bool isFinished = false;
    for (int jobs = 0; !isFinished; ++jobs) {
      SCOPED_TRACE(formatted("after {} jobs", jobs));
      cleaner_.reset();
      ASSERT_TRUE(manager_->remove(kOrders));
      logs_->saveCheckpoints({});
      write(host(0), {"a=1 b=1", "a=2", "b=2"});
      thread_.hold = true;
      startCleaner();
      loop_.advance(config_.backoff);
      for (int i = 0; i < jobs; ++i) {
        thread_.release();
        loop_.advance({});
      }
      isFinished = host(0).firstDirtyOffset() > 0;
      interrupt();
      thread_.hold = false;
      thread_.release();
      loop_.advance(Millis(1000));
      check();
      EXPECT_THAT(unfinishedFiles(), IsEmpty());
      EXPECT_THAT(warnings_, IsEmpty());
    }
  }

  TimeSlicer slicer_{loop_};
  InlineExecutor thread_;
  std::size_t threads_ = 0;
  std::vector<std::string> warnings_;
  CleanerConfig config_{.backoff = Millis(100), .ioBufferBytes = 100};
  std::optional<LogCleanerManager> cleaner_;
};

TEST_F(Cleaning, TruncateWhileCleaning) {
  std::string expected;
  const auto truncate = [&] {
    ASSERT_TRUE(host(0).truncateTo(3));
    EXPECT_LE(host(0).firstDirtyOffset(), 3);
    // Only a swap that has begun may have replaced b=1 with the record that is now gone.
    expected = contentOf(host(0)).find("b=1") == std::string::npos ? "2:a=2 3:c=1" : "1:b=1 2:a=2 3:c=1";
    write(host(0), {"c=1"});
  };
  interruptEverywhere(truncate, [&] { EXPECT_EQ(contentOf(host(0)), expected); });
  const auto startOver = [&] {
    ASSERT_TRUE(host(0).truncateFullyAndStartAt(0));
    write(host(0), {"c=1 d=1", "c=2", "e=1"});
  };
  interruptEverywhere(startOver, [&] { EXPECT_EQ(contentOf(host(0)), "1:d=1 2:c=2 3:e=1"); });
  const auto recreate = [&] {
    logs_->saveCheckpoints({});
    ASSERT_TRUE(manager_->remove(kOrders));
    logs_->saveCheckpoints({});
    write(host(0), {"c=1 d=1", "c=2", "e=1"});
  };
  interruptEverywhere(recreate, [&] { EXPECT_EQ(contentOf(host(0)), "1:d=1 2:c=2 3:e=1"); });
}

TEST_F(Cleaning, AConsumerGetsAPlaceholderOnlyIfNoRecordFollows) {
  std::int32_t epoch = 0;
  for (const char* batch : {"a=1", "a=2", "b=1", "c=1", "a=3", "a=4", "a=5"}) {
    log::test::store(host(0), keyed(batch), epoch);
    ++epoch;
  }
  ASSERT_TRUE(host(0).roll(kNow));
  startCleaner();
  loop_.advance(Millis(1000));
  const auto batchesFrom = [this](std::int64_t offset, const FetchParams& params = {}, std::int32_t maxBytes = 1000) {
    fetched_.clear();
    fetch(params, offset, maxBytes);
    std::vector<std::int64_t> offsets;
    record::BatchReader reader(fetched_.at(0).at(0).records.buffer());
    while (const auto batch = reader.next().value()) offsets.push_back(batch->header().baseOffset);
    return offsets;
  };
  EXPECT_THAT(batchesFrom(0), ElementsAre(2, 3));
  EXPECT_THAT(batchesFrom(0, {}, /*maxBytes=*/0), ElementsAre(2));
  EXPECT_THAT(batchesFrom(4), ElementsAre(6));
  EXPECT_THAT(batchesFrom(0, {.replicaId = kDebuggingConsumer}), ElementsAre(0, 1, 2, 3, 4, 5, 6));
  ASSERT_TRUE(host(0).truncateTo(6));
  EXPECT_THAT(batchesFrom(4), ElementsAre(5)) << "the position must reach the high watermark";
  ASSERT_TRUE(host(0).roll(kNow));
  log::test::store(host(0), keyed("d=1"), epoch);
  EXPECT_THAT(batchesFrom(4), ElementsAre(6)) << "from the next segment";
  ASSERT_TRUE(host(0).truncateTo(6));
  EXPECT_THAT(batchesFrom(0, {.maxWait = Millis(500), .minBytes = 300}), ElementsAre(2, 3)) << "without a wait";
}

TEST_F(Cleaning, SegmentsCanExpireWhileTheyAreCleaned) {
  const auto expire = [&] {
    ASSERT_TRUE(manager_->deleteRecords(kOrders, 3));
    logs_->housekeep();
  };
  interruptEverywhere(expire, [&] { EXPECT_THAT(contentOf(host(0)), testing::EndsWith("3:b=2")); });
}

TEST_F(Cleaning, NeitherCompactionNorDeletionStarvesWhileTheLogStartMoves) {
  for (int i = 0; i < 100; ++i) write(host(0), {"a=1"});
  config_.maxBytesPerSecond = 1000;  // a pass takes about 14 s
  startCleaner();
  for (int start = 1; start <= 30; ++start) {
    ASSERT_TRUE(manager_->deleteRecords(kOrders, start));
    loop_.advance(Millis(500));
    logs_->housekeep();
  }
  EXPECT_EQ(contentOf(host(0)), "99:a=1");
  ASSERT_TRUE(manager_->deleteRecords(kOrders, 100));
  loop_.advance(Millis(5000));
  EXPECT_EQ(host(0).firstSegmentOffset(), 100);
}

TEST_F(Cleaning, DeletingEverythingEndsASlowPass) {
  for (int i = 0; i < 100; ++i) write(host(0), {"a=1"});
  config_.maxBytesPerSecond = 100;
  startCleaner();
  loop_.advance(Millis(1000));
  ASSERT_TRUE(manager_->deleteRecords(kOrders, 100));
  loop_.advance(Millis(5000));
  EXPECT_EQ(host(0).firstSegmentOffset(), 100);
}

TEST_F(Cleaning, DropsHiddenSegmentsFirstBecauseACrashWouldBringThemBackWithoutTheirTombstones) {
  write(host(0), {"a=1", "a=~"});
  ASSERT_TRUE(manager_->deleteRecords(kOrders, 1));
  thread_.hold = true;
  startCleaner();
  loop_.advance(config_.backoff);
  EXPECT_EQ(host(0).firstSegmentOffset(), 1);
}

TEST_F(Cleaning, SavesThatATombstoneIsGoneBeforeItGoes) {
  write(host(0), {"a=1", "a=~"});
  startCleaner();
  loop_.advance(Millis(2000));
  EXPECT_EQ(host(0).compactionHistory().deletionsGoneBelow, 0);
  write(host(0), {"b=1"});
  thread_.hold = true;
  loop_.advance(config_.backoff);
  for (int jobs = 0; jobs < 100 && !host(0).isSwapping(); ++jobs) {
    thread_.release();
    loop_.advance({});
  }
  EXPECT_EQ(disk_.text("/data/.klamm_deletions"), "0\n1\norders 0 2\n");
}

TEST_F(Cleaning, AnyGapMayHideADeletionIfAnotherProgramHasCleanedTheLog) {
  write(host(0), {"a=1", "a=2"});
  startCleaner();
  loop_.advance(Millis(1000));
  cleaner_.reset();
  write(host(0), {"a=3"});
  start();
  EXPECT_EQ(host(0).compactionHistory().deletionsGoneBelow, 0);
  ASSERT_TRUE(disk_.write("/data/cleaner-offset-checkpoint", asBytes("0\n1\norders 0 3\n")));
  start();
  EXPECT_EQ(host(0).compactionHistory().deletionsGoneBelow, 3);
}

TEST_F(Cleaning, ALogWithoutItsCheckpointStillKnowsThatRecordsWereReplaced) {
  write(host(0), {"a=1", "a=2"});
  startCleaner();
  loop_.advance(Millis(1000));
  cleaner_.reset();
  start();
  ASSERT_TRUE(disk_.remove("/data/replication-offset-checkpoint"));
  start();
  EXPECT_EQ(host(0).compactionHistory().replacedBelow, 2);
}

TEST_F(Cleaning, SyncsTheMarkerThatLetsARecordReplaceAnother) {
  write(host(0), {"a=1"});
  log::test::store(host(0), keyed("a=2", log::test::inTransaction(7)));
  ASSERT_TRUE(host(0).roll(kNow));
  ASSERT_TRUE(host(0).flush());
  log::test::store(host(0), log::test::marker(7, /*isCommit=*/true));
  startCleaner();
  loop_.advance(Millis(1000));
  ASSERT_EQ(contentOf(host(0)), "1:a=2 2:commit");
  EXPECT_EQ(host(0).recoveryPoint(), 3);
}

TEST_F(Cleaning, IdleCompactedLog) {
  startCleaner();
  loop_.advance(Millis(1000));
  EXPECT_EQ(threads_, 0U);
  write(host(0), {"a=1", "a=~"});
  loop_.advance(Millis(60'000));
  EXPECT_EQ(contentOf(host(0)), "1:a=~!") << "as in Apache Kafka, only new records start a pass";
  write(host(0), {"b=1"});
  loop_.advance(Millis(100));
  EXPECT_EQ(contentOf(host(0)), "2:b=1");
  EXPECT_EQ(disk_.text("/data/cleaner-offset-checkpoint"), "0\n1\norders 0 3\n");
  cleaner_.reset();
  start();
  EXPECT_EQ(host(0).firstDirtyOffset(), 3);
}

TEST_F(Cleaning, DamagedBatch) {
  write(host(0), {"a=1", "b=1", "a=2"});
  write(host(1), {"a=1", "a=2"});
  const std::string path = "/data/orders-0/00000000000000000001.log";
  disk_.flipBit(path, (disk_.bytes(path).size() - 2) * 8);
  const auto damaged = disk_.bytes(path);
  startCleaner();
  loop_.advance(Millis(60'000));
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("uncleanable until the broker restarts: " + path + " is damaged")));
  EXPECT_EQ(disk_.bytes(path), damaged);
  EXPECT_EQ(host(0).segmentCount(), 4U);
  EXPECT_EQ(contentOf(host(1)), "1:a=2");
}

TEST_F(Cleaning, AFullDiskLeavesTheOldSegments) {
  write(host(0), {"a=1", "a=2"});
  ASSERT_TRUE(host(0).flush());
  disk_.setSpace(70);
  startCleaner();
  loop_.advance(Millis(14'000));
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("No space left"), HasSubstr("No space left"))) << "the delay doubles";
  EXPECT_EQ(contentOf(host(0)), "0:a=1 1:a=2");
  EXPECT_THAT(unfinishedFiles(), IsEmpty());
  disk_.setSpace(std::nullopt);
  loop_.advance(Millis(5000));
  EXPECT_EQ(contentOf(host(0)), "1:a=2");
}

TEST_F(Cleaning, WaitsUntilTheCheckpointsAreSaved) {
  write(host(0), {"a=1", "a=2"});
  ASSERT_TRUE(host(0).flush());
  disk_.setSpace(0);
  thread_.hold = true;
  startCleaner();
  loop_.advance(config_.backoff);
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("/data/.klamm_deletions")));
}

TEST_F(Cleaning, ObeysTheNumberOfThreadsAndTheRate) {
  for (const std::int32_t partition : {0, 1, 2}) write(host(partition), {"a=1", "a=2"});
  config_.threads = 0;
  startCleaner();
  loop_.advance(Millis(1000));
  EXPECT_EQ(threads_, 0U);
  config_.threads = 2;
  config_.maxBytesPerSecond = 100;  // each log takes about 400 bytes
  cleaner_->configure(config_);
  loop_.advance(Millis(10'000));
  EXPECT_EQ(threads_, 2U);
  EXPECT_EQ(host(2).firstDirtyOffset(), 0);
  config_.maxBytesPerSecond = 0;
  cleaner_->configure(config_);
  loop_.advance({});
  EXPECT_EQ(contentOf(host(2)), "1:a=2");
}

}  // namespace
}  // namespace klamm::broker
