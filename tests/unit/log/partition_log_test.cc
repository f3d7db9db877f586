#include "log/partition_log.h"

#include <gmock/gmock.h>

#include "support/fixtures/log_fixture.h"

namespace klamm::broker::log {
namespace {

using namespace test;  // NOLINT(google-build-using-namespace)
using klamm::test::MemoryDisk;
using testing::ElementsAre;

/// Returns the base offset of the first batch in these bytes.
std::int64_t firstOffset(const std::vector<std::byte>& bytes) {
  const auto header = record::BatchHeader::parse(bytes);
  EXPECT_TRUE(header);
  return header ? header->baseOffset : -1;
}

TEST(PartitionLog, AssignsConsecutiveOffsetsAndTheLeaderEpoch) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  const Buffer first = batchOf({.records = 3});
  const std::vector<std::byte> asSent(first.data(), first.data() + first.size());
  const AppendResult firstResult = log.append(first, 7);
  const AppendResult two = log.append(batchOf({.records = 2}), 7);
  EXPECT_FALSE(firstResult.error);
  EXPECT_EQ(firstResult.baseOffset, 0);
  EXPECT_EQ(firstResult.lastOffset, 2);
  EXPECT_EQ(two.baseOffset, 3);
  EXPECT_EQ(log->logEndOffset(), 5);
  EXPECT_THAT(log.records(), testing::SizeIs(5));

  const auto stored = record::BatchHeader::parse(log.read(3, 1));
  ASSERT_TRUE(stored);
  EXPECT_EQ(stored->baseOffset, 3);
  EXPECT_EQ(stored->partitionLeaderEpoch, 7);
  EXPECT_TRUE(std::equal(asSent.begin(), asSent.end(), first.data())) << "the produced bytes must not be changed";
}

TEST(PartitionLog, StoresRecordBytesUnchanged) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  const Buffer batch = batchOf({.records = 40, .compression = {record::CompressionType::Lz4, {}}});
  ASSERT_FALSE(log.append(batch).error);
  const auto stored = log.read(0, 1 << 20);
  ASSERT_EQ(stored.size(), batch.size());
  constexpr std::size_t kFirstCoveredByCrc = 16;
  EXPECT_TRUE(std::equal(stored.begin() + kFirstCoveredByCrc, stored.end(), batch.data() + kFirstCoveredByCrc));
}

TEST(PartitionLog, ReadsFromTheBatchThatHoldsTheOffset) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  for (int i = 0; i < 10; ++i) ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
  EXPECT_EQ(firstOffset(log.read(0, 1)), 0);
  EXPECT_EQ(firstOffset(log.read(4, 1)), 0);
  EXPECT_EQ(firstOffset(log.read(5, 1)), 5);
  EXPECT_EQ(firstOffset(log.read(49, 1)), 45);
  EXPECT_TRUE(log.read(50, 1 << 20).empty());
  EXPECT_EQ(log->read(51, 1, 50, /*minOneMessage=*/true).error().code(), ErrorCode::OffsetOutOfRange);
  EXPECT_EQ(log->read(-1, 1, 50, /*minOneMessage=*/true).error().code(), ErrorCode::OffsetOutOfRange);
}

TEST(PartitionLog, ReturnsTheFirstBatchEvenIfItExceedsTheLimit) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  const Buffer batch = batchOf({.records = 100});
  ASSERT_FALSE(log.append(batch).error);
  ASSERT_FALSE(log.append(batch).error);
  EXPECT_EQ(log.read(0, 10, /*minOne=*/true).size(), batch.size());
  EXPECT_TRUE(log.read(0, 10, /*minOne=*/false).empty());
  EXPECT_TRUE(log->read(0, 10, log->logEndOffset(), /*minOneMessage=*/false)->isLimited);
  EXPECT_FALSE(log->read(0, 2 * batch.size(), log->logEndOffset(), /*minOneMessage=*/false)->isLimited);
  EXPECT_EQ(log.read(0, batch.size() + 10, /*minOne=*/true).size(), batch.size());
  EXPECT_TRUE(log.read(0, 0, /*minOne=*/false).empty());
}

TEST(PartitionLog, OmitsABatchThatWouldBeCutOff) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  const Buffer large = batchOf({.records = 10, .valueBytes = 1000});
  const Buffer small = batchOf({.records = 1});
  for (const Buffer* batch : {&large, &large, &large, &small, &small, &large}) ASSERT_FALSE(log.append(*batch).error);
  const std::size_t three = 3 * large.size();
  EXPECT_EQ(log.read(0, 2 * large.size() - 1).size(), large.size());
  EXPECT_EQ(log.read(0, 2 * large.size()).size(), 2 * large.size());
  EXPECT_EQ(log.read(0, three + small.size() + 1).size(), three + small.size());
  EXPECT_EQ(log.read(0, three + 2 * small.size() + large.size() - 1).size(), three + 2 * small.size())
      << "must also find batches that have no index entry";
  EXPECT_TRUE(log.read(0, large.size() - 1, /*minOne=*/false).empty()) << "no complete batch fits in the limit";
}

TEST(PartitionLog, ReadsOnlyBelowTheGivenMaximumOffset) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  const Buffer batch = batchOf({.records = 10});
  for (int i = 0; i < 3; ++i) ASSERT_FALSE(log.append(batch).error);
  const auto upTo = [&](std::int64_t offset) {
    return log->read(0, 1 << 20, offset, /*minOneMessage=*/true)->records.size();
  };
  EXPECT_EQ(upTo(30), 3 * batch.size());
  EXPECT_EQ(upTo(20), 2 * batch.size());
  EXPECT_EQ(upTo(10), batch.size());
  EXPECT_EQ(upTo(5), 0U) << "a partly committed batch should be hidden";
  EXPECT_EQ(upTo(0), 0U);
}

TEST(PartitionLog, RollsBySizeAndReadsAcrossSegments) {
  MemoryDisk disk;
  const Buffer batch = batchOf({.records = 10, .valueBytes = 100});
  LogConfig config;
  config.segmentBytes = static_cast<std::int32_t>(batch.size() * 3);
  const LogUnderTest log(disk, config);
  for (int i = 0; i < 10; ++i) ASSERT_FALSE(log.append(batch).error);
  EXPECT_EQ(log->segmentCount(), 4U);
  EXPECT_TRUE(disk.has(inDirectory("00000000000000000030.log")));
  EXPECT_TRUE(disk.has(inDirectory("00000000000000000090.log")));
  EXPECT_EQ(log.records().size(), 100U);
  EXPECT_EQ(firstOffset(log.read(29, 1)), 20);
  EXPECT_EQ(firstOffset(log.read(30, 1)), 30);
  EXPECT_EQ(log.read(25, 1 << 20).size(), batch.size()) << "a read should stop at the end of its segment";
}

TEST(PartitionLog, RollsByTheTimestampsOfItsRecords) {
  MemoryDisk disk;
  LogConfig config;
  config.segmentMs = 1000;
  config.messageTimestampAfterMaxMs = INT64_MAX;
  const LogUnderTest log(disk, config);
  ASSERT_FALSE(log.append(batchOf({.timestamp = kNow})).error);
  ASSERT_FALSE(log.append(batchOf({.timestamp = kNow + 1000})).error);
  EXPECT_EQ(log->segmentCount(), 1U);
  ASSERT_FALSE(log.append(batchOf({.timestamp = kNow + 1001})).error);
  EXPECT_EQ(log->segmentCount(), 2U);
}

TEST(PartitionLog, JitterRollsSegmentsEarlierButNotOnEveryBatch) {
  MemoryDisk disk;
  LogConfig config;
  config.segmentMs = 1000;
  config.segmentJitterMs = 5000;
  const LogUnderTest log(disk, config);
  for (int i = 0; i < 100; ++i) ASSERT_FALSE(log.append(batchOf({.timestamp = kNow + 100 * i})).error);
  EXPECT_GE(log->segmentCount(), 10U);
  EXPECT_LE(log->segmentCount(), 50U) << "must not roll on every batch";
}

TEST(PartitionLog, RollsWhenTheIndexIsFull) {
  MemoryDisk disk;
  LogConfig config;
  config.indexIntervalBytes = 0;
  config.segmentIndexBytes = 5 * 8;
  const LogUnderTest log(disk, config);
  for (int i = 0; i < 30; ++i) ASSERT_FALSE(log.append(batchOf({})).error);
  EXPECT_GT(log->segmentCount(), 3U);
  EXPECT_EQ(log.records().size(), 30U);
}

TEST(PartitionLog, RejectsAnAppendLargerThanASegment) {
  MemoryDisk disk;
  LogConfig config;
  config.segmentBytes = 100;
  const LogUnderTest log(disk, config);
  EXPECT_EQ(log.append(batchOf({.records = 10})).error.code(), ErrorCode::RecordListTooLarge);
  EXPECT_EQ(log->logEndOffset(), 0);
}

TEST(PartitionLog, SetsLogAppendTimeWhenConfigured) {
  MemoryDisk disk;
  LogConfig config;
  config.messageTimestampType = record::TimestampType::LogAppendTime;
  const LogUnderTest log(disk, config);
  const AppendResult result = log.append(batchOf({.records = 3, .timestamp = 5}));
  ASSERT_FALSE(result.error) << result.error.message();
  EXPECT_EQ(result.logAppendTime, kNow);
  EXPECT_THAT(log.records(), ElementsAre("0:1700000000000:20", "1:1700000000000:20", "2:1700000000000:20"));
}

TEST(PartitionLog, CorrectsAWrongMaxTimestamp) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  const Buffer batch = batchOf({.records = 3});
  std::vector<std::byte> lying(batch.data(), batch.data() + batch.size());
  storeBigEndian<std::int64_t>(lying.data() + 35, kNow + 500'000);
  record::updateCrc(lying);
  ASSERT_FALSE(log.append(Buffer::adopt(lying)).error);
  const auto header = record::BatchHeader::parse(log.read(0, 1));
  EXPECT_EQ(header->maxTimestamp, kNow + 2);
  EXPECT_EQ(log.records().size(), 3U) << "the CRC should have been recomputed";
}

TEST(PartitionLog, RecordsBefore1970CountAsHavingNoTimestamp) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  ASSERT_FALSE(log.append(batchOf({.records = 2, .timestamp = -500})).error);
  EXPECT_EQ(record::BatchHeader::parse(log.read(0, 1))->maxTimestamp, -1);
  EXPECT_THAT(log.records(), ElementsAre("0:-500:20", "1:-499:20"));
}

TEST(PartitionLog, FindsTheFirstRecordAtOrAfterATimestamp) {
  MemoryDisk disk;
  const Buffer sample = batchOf({.records = 10});
  LogConfig config;
  config.segmentBytes = static_cast<std::int32_t>(sample.size() * 4);
  config.indexIntervalBytes = static_cast<std::int32_t>(sample.size());
  const LogUnderTest log(disk, config);
  for (int i = 0; i < 20; ++i) ASSERT_FALSE(log.append(batchOf({.records = 10, .timestamp = kNow + 100 * i})).error);
  const auto at = [&](std::int64_t timestamp) {
    const auto found = log->offsetForTimestamp(timestamp);
    EXPECT_TRUE(found);
    return *found ? (*found)->offset : -1;
  };
  EXPECT_EQ(at(0), 0);
  EXPECT_EQ(at(kNow), 0);
  EXPECT_EQ(at(kNow + 5), 5);
  EXPECT_EQ(at(kNow + 10), 10) << "a timestamp between two batches resolves to the later batch";
  EXPECT_EQ(at(kNow + 1900), 190);
  EXPECT_EQ(at(kNow + 1909), 199);
  EXPECT_EQ(at(kNow + 1910), -1);
  for (int i = 0; i < 200; ++i) EXPECT_EQ(at(kNow + 100 * (i / 10) + i % 10), i);
}

TEST(PartitionLog, FindsTheRecordWithTheLargestTimestamp) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  EXPECT_FALSE(*log->maxTimestampOffset());
  ASSERT_FALSE(log.append(batchOf({.records = 3, .timestamp = kNow})).error);
  ASSERT_FALSE(log.append(batchOf({.records = 3, .timestamp = kNow + 1000})).error);
  ASSERT_FALSE(log.append(batchOf({.records = 3, .timestamp = kNow})).error);
  const auto found = log->maxTimestampOffset();
  ASSERT_TRUE(found && *found);
  EXPECT_EQ((*found)->offset, 5);
  EXPECT_EQ((*found)->timestamp, kNow + 1002);
}

TEST(PartitionLog, ATimeLookupFailsInsteadOfSkippingASegmentThatItCannotRead) {
  constexpr std::int64_t kLater = kNow + 1'000'000;  // than the files' modification time
  MemoryDisk disk;
  {
    const LogUnderTest log(disk, smallSegments());
    for (int i = 0; i < 20; ++i)
      ASSERT_FALSE(log.append(batchOf({.records = 5, .timestamp = i == 1 ? kLater : kNow})).error);
    ASSERT_TRUE(log->hasSegmentsBelow(100));
  }
  ASSERT_TRUE(disk.remove(inDirectory("00000000000000000000.timeindex")));
  const LogUnderTest log(disk, smallSegments(), /*clean=*/true);
  log->closeFiles();
  disk.failReads(kLog0);
  EXPECT_FALSE(log->offsetForTimestamp(kLater));
  EXPECT_FALSE(log->maxTimestampOffset());
  disk.failReads("");
  EXPECT_EQ(log->offsetForTimestamp(kLater).value().value().offset, 5);
  EXPECT_EQ(log->maxTimestampOffset().value().value().offset, 9);
}

TEST(PartitionLog, FindsTimestampsPastDeletedRecords) {
  MemoryDisk disk;
  LogConfig config;
  config.segmentBytes = static_cast<std::int32_t>(2 * batchOf({.records = 10, .timestamp = kNow}).size());
  const LogUnderTest log(disk, config);
  for (const std::int64_t timestamp : {kNow + 1000, kNow, kNow + 500})
    ASSERT_FALSE(log.append(batchOf({.records = 10, .timestamp = timestamp})).error);
  ASSERT_EQ(log->segmentCount(), 2U);
  (void)log->setHighWatermark(30);
  ASSERT_TRUE(log->advanceLogStartOffset(15));
  const auto found = log->offsetForTimestamp(kNow + 500);
  ASSERT_TRUE(found && *found);
  EXPECT_EQ((*found)->offset, 20) << "Kafka finds nothing here, because it searches only the first segment";
  const auto largest = log->maxTimestampOffset();
  ASSERT_TRUE(largest && *largest);
  EXPECT_EQ((*largest)->timestamp, kNow + 1009) << "as in Kafka, deleted records count until their segment is gone";
}

TEST(PartitionLog, TruncatesWholeBatches) {
  MemoryDisk disk;
  const Buffer batch = batchOf({.records = 10});
  LogConfig config;
  config.segmentBytes = static_cast<std::int32_t>(batch.size() * 3);
  const LogUnderTest log(disk, config);
  for (int i = 0; i < 10; ++i) ASSERT_FALSE(log.append(batch, i / 4).error);
  ASSERT_TRUE(log->truncateTo(45));
  EXPECT_EQ(log->logEndOffset(), 40);
  EXPECT_EQ(log.records().size(), 40U);
  EXPECT_EQ(log->leaderEpochs().latest()->epoch, 0) << "epoch 1 began at 40";
  ASSERT_FALSE(log.append(batch, 3).error);
  EXPECT_EQ(log->logEndOffset(), 50);
  ASSERT_TRUE(log->truncateTo(0));
  EXPECT_EQ(log->logEndOffset(), 0);
  EXPECT_TRUE(log.records().empty());
}

TEST(PartitionLog, DeletesWholeSegmentsBelowItsStartAndHidesTheRest) {
  MemoryDisk disk;
  const Buffer batch = batchOf({.records = 10});
  LogConfig config;
  config.segmentBytes = static_cast<std::int32_t>(batch.size() * 3);
  const LogUnderTest log(disk, config);
  for (int i = 0; i < 10; ++i) ASSERT_FALSE(log.append(batch).error);
  EXPECT_EQ(log->advanceLogStartOffset(35).error().code(), ErrorCode::OffsetOutOfRange)
      << "should reject an offset above the high watermark";
  (void)log->setHighWatermark(100);
  ASSERT_TRUE(log->advanceLogStartOffset(35));
  EXPECT_EQ(log->logStartOffset(), 35);
  EXPECT_EQ(log->segmentCount(), 4U) << "segments stay until the new log start is checkpointed";
  ASSERT_TRUE(log->dropSegmentsBelow(35));
  EXPECT_EQ(log->segmentCount(), 3U);
  EXPECT_EQ(log->read(34, 100, 100, /*minOneMessage=*/true).error().code(), ErrorCode::OffsetOutOfRange);
  EXPECT_EQ(firstOffset(log.read(35, 1)), 30);
  EXPECT_EQ((*log->offsetForTimestamp(0))->offset, 35);
  const auto deleted = log->takeDeletedFiles();
  EXPECT_THAT(deleted, testing::Contains(inDirectory("00000000000000000000.log.deleted")));
}

TEST(PartitionLog, NeverDeletesRecordsAtOrAboveTheLogStartOffset) {
  const Buffer batch = batchOf({.records = 10});
  LogConfig config;
  config.segmentBytes = static_cast<std::int32_t>(batch.size() * 3);
  for (std::int64_t start = 1; start < 100; ++start) {
    MemoryDisk disk;
    const LogUnderTest log(disk, config);
    for (int i = 0; i < 10; ++i) ASSERT_FALSE(log.append(batch).error);
    (void)log->setHighWatermark(100);
    ASSERT_TRUE(log->advanceLogStartOffset(start));
    ASSERT_TRUE(log->dropSegmentsBelow(start));
    EXPECT_EQ((*log->offsetForTimestamp(0))->offset, start);
  }
}

TEST(PartitionLog, AnAppendToAFullDiskFailsAndLeavesTheLogUnchanged) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  const Buffer batch = batchOf({.records = 10});
  ASSERT_FALSE(log.append(batch).error);
  for (std::size_t space = 0; space < batch.size(); space += 7) {
    disk.setSpace(space);
    EXPECT_EQ(log.append(batch).error.code(), ErrorCode::KafkaStorageError);
    EXPECT_EQ(log->logEndOffset(), 10);
  }
  disk.setSpace(std::nullopt);
  EXPECT_EQ(log.append(batch).baseOffset, 10);
  EXPECT_EQ(log.records().size(), 20U);
}

TEST(PartitionLog, ASegmentRolledOnAFullDiskStaysReadableAndIsFlushedLater) {
  const Buffer batch = batchOf({.records = 10, .valueBytes = 100});
  LogConfig config;
  config.segmentBytes = static_cast<std::int32_t>(batch.size() * 4);
  config.indexIntervalBytes = 100;
  for (std::uint64_t space = batch.size(); space < batch.size() + 200;
       ++space) {  // enough space for the records, but not for all indexes
    MemoryDisk disk;
    const LogUnderTest log(disk, config);
    for (int i = 0; i < 4; ++i) ASSERT_FALSE(log.append(batch).error);
    disk.setSpace(space);
    (void)log.append(batch);
    const std::int64_t end = log->logEndOffset();
    for (std::int64_t offset = 0; offset < end; ++offset) ASSERT_FALSE(log.read(offset, 1).empty()) << space;
    EXPECT_EQ(log->recoveryPoint(), 0);
    disk.setSpace(std::nullopt);
    ASSERT_FALSE(log.append(batch).error);
    ASSERT_TRUE(log->flush());
    EXPECT_EQ(log->recoveryPoint(), end + 10);
    EXPECT_FALSE(disk.bytes(inDirectory("00000000000000000000.index")).empty());
  }
}

TEST(PartitionLog, GoesOfflineWhenAFailedWriteCannotBeUndone) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  const Buffer batch = batchOf({.records = 10});
  ASSERT_FALSE(log.append(batch).error);
  disk.setSpace(30);
  disk.failTruncates(/*fail=*/true);
  EXPECT_EQ(log.append(batch).error.code(), ErrorCode::KafkaStorageError);
  disk.setSpace(std::nullopt);
  disk.failTruncates(/*fail=*/false);
  EXPECT_EQ(log.append(batch).error.code(), ErrorCode::KafkaStorageError)
      << "nothing may be appended after a partial batch";
  EXPECT_FALSE(log->close());
  MemoryDisk after(disk);
  const LogUnderTest again(after);
  EXPECT_EQ(again->logEndOffset(), 10) << "the next start should truncate the partial batch";
}

TEST(PartitionLog, KeepsItsHighWatermarkWithinTheLog) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  ASSERT_FALSE(log.append(batchOf({.records = 10})).error);
  EXPECT_EQ(log->setHighWatermark(100), 10);
  EXPECT_EQ(log->setHighWatermark(-5), 0);
  EXPECT_EQ(log->lastStableOffset(), 0);
}

TEST(PartitionLog, ABatchFromALeaderKeepsItsOffsetsAndEpoch) {
  MemoryDisk disk;
  const LogUnderTest leader(disk);
  MemoryDisk other;
  const LogUnderTest follower(other);
  for (int i = 0; i < 5; ++i) ASSERT_FALSE(leader.append(batchOf({.records = 3}), i).error);
  const auto fetched = leader.read(0, 1 << 20);
  ASSERT_FALSE(follower->appendAsFollower(Buffer::adopt(fetched), kNow).error);
  EXPECT_EQ(follower.records(), leader.records());
  EXPECT_EQ(follower->leaderEpochs().entries(), leader->leaderEpochs().entries());
  EXPECT_EQ(follower->appendAsFollower(Buffer::adopt(fetched), kNow).error.code(), ErrorCode::CorruptMessage)
      << "offsets must only increase";
}

TEST(PartitionLog, AFlushMakesEverythingDurableAndMovesTheRecoveryPoint) {
  MemoryDisk disk;
  const Buffer batch = batchOf({.records = 10});
  LogConfig config;
  config.segmentBytes = static_cast<std::int32_t>(batch.size() * 2);
  const LogUnderTest log(disk, config);
  for (int i = 0; i < 5; ++i) ASSERT_FALSE(log.append(batch).error);
  const auto rolled = log->prepareFlush(FlushScope::RolledSegments);
  ASSERT_TRUE(rolled);
  EXPECT_EQ(rolled->held.size(), 2U);
  EXPECT_EQ(rolled->upTo, 40);
  ASSERT_TRUE(rolled->run());
  log->onFlushed(*rolled);
  EXPECT_EQ(log->recoveryPoint(), 40);
  EXPECT_FALSE(log->prepareFlush(FlushScope::RolledSegments));
  ASSERT_TRUE(log->flush());
  EXPECT_EQ(log->recoveryPoint(), 50);
  EXPECT_FALSE(log->prepareFlush());
}

}  // namespace
}  // namespace klamm::broker::log
