#include "log/cleaner.h"

#include <gmock/gmock.h>

#include "support/fakes/faulty_disk.h"
#include "support/fixtures/keyed_log.h"

namespace klamm::broker::log::test {
namespace {

using klamm::test::FaultyDisk;
using testing::ElementsAre;
using testing::IsEmpty;
using testing::SizeIs;

/// Runs one pass on this thread, whether or not it is due.
Status runPass(PartitionLog& log, std::int64_t nowMillis = kNow, const Cleaner::Options& options = {}) {
  KLAMM_TRY(log.flush());
  Cleaner cleaner(log.planCleaning(log.dirtySection(nowMillis).endOffset, /*isFullyReplicated=*/true, nowMillis),
                  options);
  while (!cleaner.isFinished()) {
    KLAMM_TRY(cleaner.step());
    if (auto group = cleaner.takeGroup()) KLAMM_TRY(log.beginSwap(*std::move(group)));
    while (log.isSwapping()) {
      KLAMM_TRY(log.advanceSwap());
      KLAMM_TRY(cleaner.plan().disk->sync({&log.directory(), 1}));
    }
  }
  log.setCleanedUpTo(cleaner.cleanedUpTo());
  return {};
}

class Compaction : public testing::Test {
 protected:
  void write(const std::string& text, const record::BatchFields& fields = {}) { store(log(), keyed(text, fields)); }
  void roll() { ASSERT_TRUE(log().roll(kNow)); }
  /// Appends a record, because an idle log is not cleaned. Then cleans everything, `after` milliseconds from the start.
  std::string cleanAfter(std::int64_t after, const Cleaner::Options& options = {}) {
    write("z=z");
    roll();
    const Status passed = runPass(log(), kNow + after, options);
    EXPECT_TRUE(passed) << passed.error().message();
    return contentOf(log());
  }
  /// Puts each segment in a group of its own.
  void keepSegmentsApart() {
    LogConfig config = compacted();
    config.segmentIndexBytes = 36;
    config.indexIntervalBytes = 1;
    log().setConfig(config);
  }
  std::vector<AbortedTransaction> aborted() { return log().abortedTransactions(0, log().logEndOffset()); }
  void copyToReplica() {
    while (replica_->logEndOffset() < log().logEndOffset()) {
      const auto bytes = leader_.read(replica_->logEndOffset(), 1U << 20);
      ASSERT_THAT(bytes, testing::Not(IsEmpty())) << "at offset " << replica_->logEndOffset();
      ASSERT_FALSE(replica_->appendAsFollower(Buffer::copyOf(bytes), kNow).error);
    }
    replica_->setHighWatermark(log().logEndOffset());
  }
  PartitionLog& log() { return *leader_.log; }

  klamm::test::MemoryDisk disk_;
  LogUnderTest leader_{disk_, compacted()};
  klamm::test::MemoryDisk replicaDisk_;
  LogUnderTest replica_{replicaDisk_, compacted()};
};

TEST_F(Compaction, KeepsTheNewestValueOfEachKeyWithEveryCodec) {
  for (int codec = 0; codec <= 4; ++codec) {
    write(formatted("a={0} k{0}=v b={0}", codec), {.compression = {*compress::compressionFromId(codec)}});
    roll();
  }
  EXPECT_EQ(cleanAfter(0), "1:k0=v 4:k1=v 7:k2=v 10:k3=v 12:a=4 13:k4=v 14:b=4 15:z=z");
  EXPECT_EQ(log().segmentCount(), 2U) << "small segments are merged";
  EXPECT_EQ(log().firstDirtyOffset(), 16);
  EXPECT_EQ(log().offsetForTimestamp(kNow + 2).value()->offset, 14) << "a batch's largest timestamp may be gone";
}

TEST_F(Compaction, AbortedValueHidesNothing) {
  write("k=1");
  write("k=2", inTransaction(7));
  store(log(), marker(7, /*isCommit=*/false));
  roll();
  write("k=3", inTransaction(8));
  EXPECT_EQ(cleanAfter(0), "0:k=1 2:abort 3:k=3 4:z=z");
  EXPECT_EQ(log().firstDirtyOffset(), 3) << "the open transaction stays dirty";
}

TEST_F(Compaction, AnUncommittedMarkerDecidesNothingAfterARestart) {
  write("k=1");
  write("k=2", inTransaction(7));
  roll();
  store(log(), marker(7, /*isCommit=*/true));
  ASSERT_TRUE(log().close());
  LogUnderTest restarted(disk_, compacted(), /*clean=*/true);
  restarted->setHighWatermark(2);
  EXPECT_FALSE(restarted->dirtySection(kNow).isDue);
  restarted->setHighWatermark(3);
  EXPECT_TRUE(restarted->dirtySection(kNow).isDue);
  ASSERT_FALSE(restarted.append(keyed("k=3")).error);
  ASSERT_TRUE(restarted->roll(kNow));
  EXPECT_TRUE(restarted->dirtySection(kNow).isDue) << "a lagging follower must not stop compaction";
}

TEST_F(Compaction, MarkerOutlivesData) {
  keepSegmentsApart();
  write("a=1", inTransaction(7));
  write("b=1", inTransaction(8));
  roll();
  store(log(), marker(7, /*isCommit=*/false));
  store(log(), marker(8, /*isCommit=*/true));
  roll();
  log().expireProducers(0);
  log().expireProducers(INT32_MAX);
  EXPECT_EQ(cleanAfter(0), "1:b=1 2:abort 3:commit 4:z=z");
  ASSERT_GT(log().segmentCount(), 2U);
  EXPECT_THAT(aborted(), SizeIs(1));
  EXPECT_EQ(cleanAfter(0), "1:b=1 2:abort! 3:commit 5:z=z");
  EXPECT_THAT(aborted(), IsEmpty()) << "without its marker, the entry would hide the producer's later commits";
  EXPECT_EQ(cleanAfter(5000), "1:b=1 3:commit 6:z=z");
}

TEST_F(Compaction, AnEmptyBatchKeepsItsMarker) {
  write("a=1", inTransaction(7));
  store(log(), marker(7, /*isCommit=*/false, 0));
  cleanAfter(0);
  cleanAfter(5000);
  EXPECT_EQ(cleanAfter(10'000), "0:empty 1:abort 4:z=z");
  copyToReplica();
  EXPECT_EQ(replica_->lastStableOffset(), 5);
}

TEST_F(Compaction, ARebuiltProducerStateHasNoTransactionWhoseMarkerIsGone) {
  keepSegmentsApart();
  write("a=1", inTransaction(7));
  ASSERT_TRUE(log().producers().takeSnapshot());  // as at a clean shutdown; it lists the transaction as open
  write("b=1");
  roll();  // so does this one
  store(log(), marker(7, /*isCommit=*/false));
  for (const std::int64_t after : {0, 5000, 10'000}) cleanAfter(after);
  ASSERT_TRUE(log().truncateTo(3));
  EXPECT_EQ(log().lastStableOffset(), log().logEndOffset());
}

TEST_F(Compaction, MapFillsMidSegment) {
  write("a=1 a=2");
  write("a=3 b=~");
  store(log(), keyed("b=1", inTransaction(7)), 0, 1000);
  store(log(), marker(7, /*isCommit=*/false));
  const Cleaner::Options oneKey{.mapBytes = 0};
  EXPECT_EQ(cleanAfter(0, oneKey), "2:a=3 3:b=~ 1004:b=1 1005:abort 1006:z=z");
  EXPECT_THAT(aborted(), SizeIs(1));
  EXPECT_EQ(log().firstDirtyOffset(), 3);
  EXPECT_EQ(cleanAfter(0, oneKey), "2:a=3 3:b=~! 1005:abort 1006:z=z 1007:z=z");
  EXPECT_EQ(log().firstDirtyOffset(), 1006);
}

TEST_F(Compaction, LastBatchOfProducer) {
  const Buffer last = keyed("a=2 b=2", {.producerId = 7, .producerEpoch = 3, .baseSequence = 1});
  write("a=1", {.producerId = 7, .producerEpoch = 3, .baseSequence = 0});
  store(log(), last);
  write("c=1", inTransaction(8));  // a coordinator always writes sequence 0
  write("c=2", inTransaction(8));
  store(log(), marker(8, /*isCommit=*/true, 0));
  store(log(), marker(9, /*isCommit=*/false, 5));
  write("a=3 b=3 c=3");
  cleanAfter(0);
  EXPECT_EQ(cleanAfter(5000), "1:empty 4:empty 5:commit 6:empty 7:a=3 8:b=3 9:c=3 11:z=z");
  copyToReplica();
  const AppendResult retried = replica_.append(last);
  EXPECT_TRUE(retried.duplicate);
  EXPECT_EQ(retried.baseOffset, 1);
  EXPECT_EQ(replica_->producers().all().at(9).epoch, 5);
}

TEST_F(Compaction, LastBatchOfLog) {
  write("a=1");
  store(log(), keyed("b=1", inTransaction(7)), 1);
  store(log(), keyed("a=2"), 1);
  store(log(), marker(7, /*isCommit=*/false), 1);
  roll();
  log().expireProducers(0);
  log().expireProducers(INT32_MAX);
  for (const std::int64_t after : {0, 5000, 10'000}) {
    CleaningPlan plan = log().planCleaning(4, /*isFullyReplicated=*/true, kNow + after);
    plan.firstDirtyOffset = after == 0 ? 0 : 4;
    Cleaner cleaner(std::move(plan), {});
    while (!cleaner.isFinished()) ASSERT_TRUE(cleaner.step());
    ASSERT_TRUE(log().beginSwap(*cleaner.takeGroup()));
    while (log().isSwapping()) ASSERT_TRUE(log().advanceSwap());
  }
  EXPECT_EQ(contentOf(log()), "2:a=2");
  copyToReplica();
  EXPECT_EQ(replica_->leaderEpochs().entries(), log().leaderEpochs().entries());
}

TEST_F(Compaction, DeleteHorizon) {
  write("a=1");
  write("b=1 a=~ c=1", {.compression = {record::CompressionType::Gzip}});
  EXPECT_EQ(cleanAfter(50'000), "1:b=1 2:a=~! 3:c=1 4:z=z") << "an old tombstone survives its first pass";
  const auto batch = record::RecordBatchView::parse(Buffer::copyOf(leader_.read(1, 1))).value();
  EXPECT_EQ(batch.header().baseTimestamp, kNow + 51'000);
  auto records = batch.records(1000).value();
  for (record::RecordView view; records.next(view);) EXPECT_EQ(view.timestamp, kNow + view.offset - 1);
  EXPECT_EQ(cleanAfter(50'999), "1:b=1 2:a=~! 3:c=1 5:z=z");
  EXPECT_EQ(cleanAfter(51'000), "1:b=1 3:c=1 6:z=z");
}

TEST_F(Compaction, RefusesABatchThatExpandsTooFar) {
  store(log(), batchOf({.records = 129, .valueBytes = 1U << 20, .compression = {record::CompressionType::Lz4}}));
  roll();
  const Status passed = runPass(log());
  ASSERT_FALSE(passed);
  EXPECT_EQ(passed.error().code(), ErrorCode::MessageTooLarge);
}

TEST_F(Compaction, OffsetJump) {
  write("a=1 b=1");
  store(log(), keyed("a=2"), 0, std::int64_t{1} << 32);
  EXPECT_EQ(cleanAfter(0), "1:b=1 4294967298:a=2 4294967299:z=z");
  EXPECT_EQ(log().segmentCount(), 3U) << "one index cannot span the jump";
  copyToReplica();
  EXPECT_EQ(replica_.read(2, 1), leader_.read(4294967298, 1));
}

TEST_F(Compaction, NoTimestamp) {
  disk_.setTime(kNow);
  store(log(), keyed("a=1 a=2", {}, -1));
  roll();
  disk_.setTime(kNow + 900);
  ASSERT_TRUE(runPass(log()));
  LogConfig config = compacted();
  config.retentionMs = 1000;
  log().setConfig(config);
  EXPECT_EQ(log().firstRetainedOffset(kNow + 5000), 0) << "the policy does not include delete";
  config.deletes = true;
  log().setConfig(config);
  EXPECT_EQ(log().firstRetainedOffset(kNow + 1000), 0);
  EXPECT_EQ(log().firstRetainedOffset(kNow + 1001), 2);
}

TEST_F(Compaction, WaitsForTheRatioAndTheLags) {
  LogConfig config = compacted();
  const auto sectionWith = [&](auto LogConfig::* setting, auto value, std::int64_t after) {
    config.*setting = value;
    log().setConfig(config);
    return log().dirtySection(kNow + after);
  };
  for (const std::int64_t after : {0, 0, 100, 200}) {
    store(log(), keyed("a=1", {}, kNow + after));
    roll();
  }
  log().setCleanedUpTo(2);
  EXPECT_TRUE(sectionWith(&LogConfig::minCleanableDirtyRatio, 0.49, 200).isDue);
  EXPECT_FALSE(sectionWith(&LogConfig::minCleanableDirtyRatio, 0.5, 200).isDue);
  EXPECT_FALSE(sectionWith(&LogConfig::maxCompactionLagMs, 500, 600).isDue);
  EXPECT_TRUE(sectionWith(&LogConfig::maxCompactionLagMs, 500, 601).isDue);
  EXPECT_EQ(sectionWith(&LogConfig::minCompactionLagMs, 450, 649).endOffset, 3);
  EXPECT_EQ(sectionWith(&LogConfig::minCompactionLagMs, 450, 650).endOffset, 4);
}

/// Writes two segments whose cleaned form is larger than segment.bytes, because each batch gets a delete horizon.
void writeGrowingSegments(PartitionLog& log) {
  LogConfig config = compacted();
  config.segmentBytes = 1200;
  log.setConfig(config);
  store(log, keyed("old=1", inTransaction(7)));
  store(log, marker(7, /*isCommit=*/false));
  for (int i = 0; i < 4; ++i) {
    std::string text;
    for (int key = 0; key < 18; ++key) text += formatted("{}.{}=~ ", i, key);
    store(log, keyed(text, {}, 1000));
    if (i % 2 == 1) {
      ASSERT_TRUE(log.roll(kNow));
    }
  }
}

TEST_F(Compaction, CleanedSegmentGrows) {
  writeGrowingSegments(log());
  ASSERT_LE(log().sizeInBytes(), 1200U);
  std::string expected = contentOf(log()).substr(std::string("0:old=1 ").size());
  ASSERT_TRUE(runPass(log()));
  ASSERT_GT(log().sizeInBytes(), 1200U);
  EXPECT_LE(disk_.bytes(inDirectory(kLog0)).size(), 1200U);
  std::string content = contentOf(log());
  std::erase(content, '!');
  EXPECT_EQ(content, expected);
  EXPECT_THAT(aborted(), SizeIs(1));
}

/// Checks that the segments neither overlap nor leave gaps, and that each index leads to the right batch.
void expectConsistent(PartitionLog& log, FaultyDisk& disk) {
  std::int64_t next = 0;
  for (const std::string& name : disk.names(kDirectory)) {
    EXPECT_FALSE(name.ends_with(".swap") || name.ends_with(".cleaned")) << name;
    const auto base = offsetOfFileName(name, ".log");
    if (!base) continue;
    EXPECT_EQ(*base, next);
    record::BatchReader reader(Buffer::copyOf(*disk.peek(inDirectory(name))));
    while (const auto batch = reader.next().value()) {
      EXPECT_EQ(log.read(batch->header().lastOffset(), 1, INT64_MAX, /*minOneMessage=*/true).value().records.buffer(),
                batch->bytes());
      next = batch->header().nextOffset();
    }
  }
}

TEST(CompactionRecovery, CrashInSwap) {
  const auto open = [](FaultyDisk& disk, std::int64_t recoveryPoint) {
    return PartitionLog::open({.disk = &disk,
                               .directory = kDirectory,
                               .topicId = kTopicId,
                               .config = compacted(),
                               .recoveryPoint = recoveryPoint});
  };
  for (std::uint64_t seed = 0; seed < 4; ++seed) {
    bool isFinished = false;
    for (int calls = 1; !isFinished; ++calls) {
      SCOPED_TRACE(formatted("seed {}, {} calls", seed, calls));
      FaultyDisk disk(seed * 1000 + static_cast<std::uint64_t>(calls));
      auto log = open(disk, 0).value();
      ASSERT_TRUE(disk.sync(std::vector<std::string>{"/", "/data"}));
      writeGrowingSegments(*log);
      store(*log, keyed("last=1", {.producerId = 8, .producerEpoch = 0, .baseSequence = 0}));
      ASSERT_TRUE(log->flush());
      const std::string before = contentOf(*log);
      const std::int64_t end = log->logEndOffset();
      disk.endProcessAfter(calls);
      isFinished = runPass(*log).has_value();
      log.reset();
      const std::string swap = inDirectory(kLog0) + ".swap";
      EXPECT_FALSE(disk.peek(swap) && !disk.peek(inDirectory(kLog0)) &&
                   disk.peek(inDirectory(segmentFileName(0, ".txnindex"))))
          << "Apache Kafka's recovery would delete this index";
      if (seed == 0)
        disk.restartProcess();
      else
        disk.losePower();
      disk.endProcessAfter(1 + calls % 24);  // recovery is interrupted too
      (void)open(disk, end);
      if (seed == 0)
        disk.restartProcess();
      else
        disk.losePower();
      auto reopened = open(disk, end);
      ASSERT_TRUE(reopened) << reopened.error().message();
      std::string content = contentOf(**reopened);
      const bool isCleaned = std::erase(content, '!') > 0;
      ASSERT_EQ((isCleaned ? "0:old=1 " : "") + content, before);
      ASSERT_TRUE(isCleaned || !isFinished);
      expectConsistent(**reopened, disk);
      EXPECT_THAT(
          (*reopened)->abortedTransactions(0, end),
          ElementsAre(AbortedTransaction{.producerId = 7, .firstOffset = 0, .lastOffset = 1, .lastStableOffset = 2}));
      EXPECT_THAT((*reopened)->producers().snapshotOffsets(), testing::Contains(end - 1));
    }
  }
}

TEST_F(Compaction, SwapDuringSendfile) {
  write("a=1 a=2");
  const auto stalled = disk_.open(inDirectory(kLog0), OpenMode::Read).value();
  const auto before = leader_.read(0, 1);
  cleanAfter(0);
  ASSERT_TRUE(log().advanceLogStartOffset(3));
  ASSERT_TRUE(log().dropSegmentsBelow(3));
  for (const std::string& file : log().takeDeletedFiles()) ASSERT_TRUE(disk_.remove(file));
  std::vector<std::byte> sent(before.size());
  EXPECT_EQ(stalled->readAt(0, sent).value(), sent.size());
  EXPECT_EQ(sent, before);
}

}  // namespace
}  // namespace klamm::broker::log::test
