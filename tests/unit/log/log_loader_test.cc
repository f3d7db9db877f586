// Tests reopening a log after a clean stop, after a kill at any point, and with any file damaged.

#include <gmock/gmock.h>

#include "base/random.h"
#include "support/fakes/faulty_disk.h"
#include "support/fixtures/hex.h"
#include "support/fixtures/kafka_batches.h"
#include "support/fixtures/log_fixture.h"

namespace klamm::broker::log {
namespace {

using namespace test;  // NOLINT(google-build-using-namespace)
using klamm::test::MemoryDisk;
using testing::ElementsAre;
using testing::IsEmpty;
using testing::SizeIs;

constexpr const char* kIndex0 = "00000000000000000000.index";
constexpr const char* kTimeIndex0 = "00000000000000000000.timeindex";

std::vector<std::string> describe(const LogUnderTest& log) {
  std::vector<std::string> all = log.records();
  for (const EpochEntry& entry : log->leaderEpochs().entries())
    all.push_back("epoch " + std::to_string(entry.epoch) + " from " + std::to_string(entry.startOffset));
  all.push_back("end " + std::to_string(log->logEndOffset()));
  return all;
}

TEST(Restart, RestoresTheSameLogAfterACleanStop) {
  MemoryDisk disk;
  std::vector<std::string> before;
  {
    const LogUnderTest log(disk, smallSegments());
    fill(log);
    before = describe(log);
    ASSERT_TRUE(log->close());
  }
  const auto files = disk.contents();
  const LogUnderTest again(disk, smallSegments(), /*clean=*/true);
  EXPECT_EQ(describe(again), before);
  EXPECT_EQ(again->recoveryPoint(), 100);
  EXPECT_EQ(disk.contents(), files) << "opening a clean log should not change any file";
}

TEST(Restart, RestoresTheSameLogAndIndexesAfterAKill) {
  MemoryDisk disk;
  const LogUnderTest log(disk, smallSegments());
  fill(log);
  MemoryDisk killed(disk);
  const LogUnderTest again(killed, smallSegments());
  EXPECT_EQ(describe(again), describe(log));
  ASSERT_TRUE(again->close());
  ASSERT_TRUE(log->close());
  auto expected = disk.contents();
  EXPECT_EQ(killed.contents(), expected);
}

TEST(Restart, IndexFilesHoldOnlyWholeEntriesAfterACleanStop) {
  MemoryDisk disk;
  const LogUnderTest log(disk, smallSegments());
  fill(log);
  ASSERT_TRUE(log->close());
  std::size_t entries = 0;
  for (const std::string& path : disk.paths()) {
    if (path.ends_with(".index")) {
      EXPECT_EQ(disk.bytes(path).size() % 8, 0U);
      entries += disk.bytes(path).size() / 8;
    }
    if (path.ends_with(".timeindex")) {
      EXPECT_EQ(disk.bytes(path).size() % 12, 0U);
      EXPECT_FALSE(disk.bytes(path).empty()) << "every non-empty segment should store its largest timestamp";
    }
  }
  EXPECT_GT(entries, 5U);
}

TEST(Recovery, DoesNotReuseOffsetsAfterAllSegmentsWereDeleted) {
  MemoryDisk disk;
  const LogUnderTest log(disk, {}, /*clean=*/false, 40);
  EXPECT_EQ(log->logStartOffset(), 40);
  EXPECT_EQ(log.append(batchOf({.records = 1})).baseOffset, 40);
}

TEST(Recovery, TruncatesALastBatchTornAtAnyByte) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
  ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
  const std::size_t whole = disk.bytes(inDirectory(kLog0)).size();
  const Buffer last = batchOf({.records = 3, .valueBytes = 10});
  ASSERT_FALSE(log.append(last).error);
  for (std::size_t kept = 0; kept < last.size(); ++kept) {
    MemoryDisk torn(disk);
    torn.bytes(inDirectory(kLog0)).resize(whole + kept);
    const LogUnderTest again(torn);
    ASSERT_EQ(again->logEndOffset(), 10) << "torn after " << kept << " bytes";
    ASSERT_EQ(torn.bytes(inDirectory(kLog0)).size(), whole);
    ASSERT_EQ(again.append(last).baseOffset, 10);
  }
}

TEST(Recovery, TruncatesTrailingZerosAndGarbage) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
  const auto random = seededRandom(1);
  for (const bool zeros : {true, false}) {
    for (const std::size_t extra : {1U, 11U, 60U, 61U, 4096U, 100'000U}) {
      MemoryDisk torn(disk);
      for (std::size_t i = 0; i < extra; ++i)
        torn.bytes(inDirectory(kLog0)).push_back(zeros ? std::byte{0} : static_cast<std::byte>(random->next()));
      const LogUnderTest again(torn);
      EXPECT_EQ(again->logEndOffset(), 5);
      EXPECT_THAT(again.records(), SizeIs(5));
    }
  }
}

TEST(Recovery, KeepsMessagesInAnOldFormatAndNamesIt) {
  MemoryDisk disk;
  ASSERT_FALSE(LogUnderTest(disk).append(batchOf({.records = 5})).error);
  for (const auto hex : {record::golden::kV0None, record::golden::kV1Gzip}) {
    for (const bool isClean : {false, true}) {
      MemoryDisk old(disk);
      const Buffer buffer = fromHex(hex);
      const BytesView messages = buffer;
      auto& segment = old.bytes(inDirectory(kLog0));
      segment.insert(segment.end(), messages.begin(), messages.end());
      const auto before = old.contents();
      const auto log = PartitionLog::open(
          {.disk = &old, .directory = kDirectory, .topicId = kTopicId, .cleanShutdown = isClean, .powerLost = true});
      ASSERT_FALSE(log);
      EXPECT_THAT(log.error().context(), testing::HasSubstr("has a message in format v"));
      EXPECT_EQ(old.contents(), before);
    }
  }
}

TEST(Recovery, NeverServesABatchWithAFlippedBit) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  for (int i = 0; i < 4; ++i) ASSERT_FALSE(log.append(batchOf({.records = 2, .valueBytes = 8})).error);
  const std::vector<std::string> good = log.records();
  const std::size_t bits = disk.bytes(inDirectory(kLog0)).size() * 8;
  for (std::size_t bit = 0; bit < bits; ++bit) {
    MemoryDisk damaged(disk);
    damaged.flipBit(inDirectory(kLog0), bit);
    const LogUnderTest again(damaged);
    ASSERT_NE(again.log, nullptr);
    const std::vector<std::string> served = again.records();
    const std::size_t inBatch = bit / 8 % (bits / 8 / 4);
    if (inBatch < 16) continue;  // offset, length and epoch are outside the CRC and only cross-checked
    ASSERT_LE(served.size(), good.size());
    for (std::size_t i = 0; i < served.size(); ++i) ASSERT_EQ(served[i], good[i]) << "bit " << bit;
  }
}

TEST(Recovery, ChecksOnlyTheDataPastTheRecoveryPoint) {
  MemoryDisk disk;
  const LogUnderTest log(disk, smallSegments());
  fill(log);
  ASSERT_GT(log->segmentCount(), 2U);
  MemoryDisk killed(disk);
  killed.flipBit(inDirectory(kLog0), 8 * 100);
  const LogUnderTest trusting(killed, smallSegments(), /*clean=*/false, 90);
  EXPECT_EQ(trusting->logEndOffset(), 100);
  MemoryDisk killedToo(disk);
  killedToo.flipBit(inDirectory(kLog0), 8 * 100);
  const LogUnderTest checking(killedToo, smallSegments(), /*clean=*/false, 0);
  EXPECT_EQ(checking->logEndOffset(), 0) << "damage in the first batch should truncate the whole log";
  EXPECT_EQ(checking->segmentCount(), 1U);
  EXPECT_THAT(checking->leaderEpochs().entries(), IsEmpty());
}

/// Returns the file that holds a batch, and the batch's position in it.
std::pair<std::string, std::size_t> placeOf(MemoryDisk& disk, std::int64_t offset) {
  std::string file;
  for (const std::string& path : disk.paths())
    if (const auto base = offsetOfFileName(path.substr(path.rfind('/') + 1), ".log"); base && *base <= offset)
      file = path;  // paths are sorted by name
  const auto& bytes = disk.bytes(file);
  std::size_t at = 0;
  for (; loadBigEndian<std::int64_t>(&bytes[at]) != offset; at += 12 + loadBigEndian<std::uint32_t>(&bytes[at + 8])) {
  }
  return {file, at};
}

TEST(Recovery, ChecksAllOfTheDataPastTheRecoveryPoint) {
  MemoryDisk disk;
  const LogUnderTest log(disk, smallSegments());
  fill(log);
  ASSERT_GT(log->segmentCount(), 2U);
  for (std::int64_t offset = 0; offset < 100; offset += 5) {
    MemoryDisk killed(disk);
    const auto [file, at] = placeOf(killed, offset);
    killed.flipBit(file, 8 * (at + 100));
    const auto opened = PartitionLog::open({.disk = &killed,
                                            .directory = kDirectory,
                                            .name = "orders-0",
                                            .topicId = kTopicId,
                                            .config = smallSegments(),
                                            .recoveryPoint = offset});
    EXPECT_FALSE(opened && (*opened)->logEndOffset() > offset) << "the damage at " << offset << " was not detected";
  }
}

TEST(Recovery, RebuildsMissingIndexes) {
  MemoryDisk disk;
  {
    const LogUnderTest log(disk, smallSegments());
    fill(log);
    ASSERT_TRUE(log->close());
  }
  const auto expected = disk.contents();
  MemoryDisk without(disk);
  for (const std::string& path : disk.paths()) {
    if (!path.ends_with("index")) continue;
    ASSERT_TRUE(without.remove(path).has_value());
  }
  const LogUnderTest again(without, smallSegments(), /*clean=*/true);
  EXPECT_EQ((*again->offsetForTimestamp(kNow + 52))->offset, 27);
  for (int offset = 0; offset < 100; ++offset) ASSERT_FALSE(again.read(offset, 1).empty());
  ASSERT_TRUE(again->close());
  EXPECT_EQ(without.contents(), expected);
}

TEST(Recovery, ADamagedIndexNeverLeadsToWrongRecords) {
  MemoryDisk disk;
  {
    const LogUnderTest log(disk, smallSegments());
    fill(log);
    ASSERT_TRUE(log->close());
  }
  for (const char* name : {kIndex0, kTimeIndex0}) {
    const std::size_t bits = disk.bytes(inDirectory(name)).size() * 8;
    for (std::size_t bit = 0; bit < bits; ++bit) {
      MemoryDisk damaged(disk);
      damaged.flipBit(inDirectory(name), bit);
      const LogUnderTest again(damaged, smallSegments(), /*clean=*/true);
      for (int offset = 0; offset < 100; offset += 3) {
        const auto header = record::BatchHeader::parse(again.read(offset, 1));
        ASSERT_TRUE(header) << name << " bit " << bit << " offset " << offset;
        ASSERT_LE(header->baseOffset, offset);
        ASSERT_GE(header->lastOffset(), offset);
      }
    }
    for (std::size_t size = 0; size < disk.bytes(inDirectory(name)).size(); ++size) {
      MemoryDisk cut(disk);
      cut.bytes(inDirectory(name)).resize(size);
      const LogUnderTest again(cut, smallSegments(), /*clean=*/true);
      ASSERT_EQ(again.records(), again.records(0));
      ASSERT_THAT(again.records(), SizeIs(100));
    }
  }
}

TEST(Restart, AFlushCheckpointsAnEpochOnlyOnceItHasRecords) {
  MemoryDisk disk;
  const Buffer batch = batchOf({.records = 1, .timestamp = kNow});
  {
    const LogUnderTest log(disk, {});
    ASSERT_TRUE(log->startLeaderEpoch(3));
    ASSERT_TRUE(log->flush());
    EXPECT_FALSE(disk.has(inDirectory("leader-epoch-checkpoint"))) << "an epoch without records should not be written";
    ASSERT_FALSE(log.append(batch, 3).error);
    ASSERT_TRUE(log->flush());
  }
  EXPECT_EQ(disk.text(inDirectory("leader-epoch-checkpoint")), "0\n1\n3 0\n");
}

TEST(Recovery, DropsLeaderEpochsOutsideTheLog) {
  MemoryDisk disk;
  {
    const LogUnderTest log(disk);
    for (const int epoch : {1, 2}) ASSERT_FALSE(log.append(batchOf({.records = 5}), epoch).error);
  }
  // The checkpoint reached the disk, but the records of epochs 3 and 4 did not.
  ASSERT_TRUE(disk.replace(inDirectory("leader-epoch-checkpoint"), asBytes("0\n4\n1 0\n2 5\n3 10\n4 15\n")));
  constexpr std::int64_t kLogStartOffset = 7;
  const LogUnderTest again(disk, {}, /*clean=*/false, 0, kLogStartOffset);
  EXPECT_EQ(again->leaderEpochs().text(), "0\n1\n2 7\n");
}

TEST(Recovery, ForgetsTheLeaderEpochsOfALogThatStartedOver) {
  MemoryDisk disk;
  {
    const LogUnderTest log(disk);
    ASSERT_FALSE(log.append(batchOf({}), 3).error);
    ASSERT_TRUE(log->flush());
    ASSERT_TRUE(log->truncateFullyAndStartAt(8));
    ASSERT_FALSE(log.append(batchOf({}), 2).error);
  }
  EXPECT_EQ(LogUnderTest(disk)->leaderEpochs().text(), "0\n1\n2 8\n");
}

TEST(Recovery, ADamagedCheckpointOrSnapshotIsRebuiltFromTheRecords) {
  MemoryDisk disk;
  std::vector<std::string> before;
  {
    const LogUnderTest log(disk, smallSegments());
    fill(log);
    before = describe(log);
    ASSERT_TRUE(log->close());
  }
  for (const char* text : {"", "1\n", "0\n2\n0 0\n", "0\n1\n0 x\n", "0\n2\n5 3\n4 9\n", "\xff\xfe garbage"}) {
    MemoryDisk damaged(disk);
    damaged.put(inDirectory("leader-epoch-checkpoint"), text);
    const LogUnderTest again(damaged, smallSegments(), /*clean=*/true);
    EXPECT_EQ(describe(again), before) << text;
  }
  for (const std::string& path : disk.paths()) {
    if (!path.ends_with(".snapshot")) continue;
    MemoryDisk damaged(disk);
    damaged.flipBit(path, 8 * (disk.bytes(path).size() - 1));
    const LogUnderTest again(damaged, smallSegments(), /*clean=*/true);
    EXPECT_TRUE(again.append(idempotent(77, 0, 95, 5)).duplicate) << path;
  }
}

TEST(Recovery, RestoresProducerStateAfterAKill) {
  MemoryDisk disk;
  const LogUnderTest log(disk, smallSegments());
  fill(log);
  MemoryDisk killed(disk);
  const LogUnderTest again(killed, smallSegments());
  const AppendResult retry = again.append(idempotent(77, 0, 95, 5));
  EXPECT_FALSE(retry.error);
  EXPECT_TRUE(retry.duplicate);
  EXPECT_EQ(retry.baseOffset, 95);
  EXPECT_EQ(retry.lastOffset, 99);
  EXPECT_EQ(again.append(idempotent(77, 0, 105, 5)).error.code(), ErrorCode::OutOfOrderSequenceNumber);
  EXPECT_EQ(again.append(idempotent(77, 0, 100, 5)).baseOffset, 100);
}

TEST(Recovery, DetectsRetriesOfInFlightBatchesAfterACleanStop) {
  for (const int records : {8, 200}) {
    MemoryDisk disk;
    {
      const LogUnderTest log(disk, smallSegments());  // 8 batches fit in one segment; 200 span several
      for (int i = 0; i < records; ++i) ASSERT_FALSE(log.append(idempotent(5 + i % 2, 0, 3 * (i / 2), 3)).error);
      ASSERT_TRUE(log->close());
    }
    const LogUnderTest again(disk, smallSegments(), /*clean=*/true);
    for (int i = records - 8; i < records; ++i) {
      const AppendResult retry = again.append(idempotent(5 + i % 2, 0, 3 * (i / 2), 3));
      EXPECT_TRUE(retry.duplicate) << i;
      EXPECT_EQ(retry.baseOffset, 3 * i);
    }
    EXPECT_EQ(again.append(idempotent(5, 0, 3 * records / 2, 3)).baseOffset, 3 * records);
  }
}

TEST(Recovery, OpensACleanlyClosedLogDespiteADamagedBatchHeader) {
  MemoryDisk disk;
  {
    const LogUnderTest log(disk, smallSegments());
    for (int i = 0; i < 100; ++i) ASSERT_FALSE(log.append(idempotent(5, 0, 3 * i, 3)).error);
    ASSERT_GT(log->segmentCount(), 2U);
    ASSERT_TRUE(log->close());
  }
  constexpr std::size_t kMagic = 16;
  disk.flipBit(inDirectory(kLog0), 8 * kMagic);
  const LogUnderTest again(disk, smallSegments(), /*clean=*/true);
  ASSERT_NE(again.log, nullptr);
  EXPECT_EQ(again->logEndOffset(), 300);
  EXPECT_TRUE(again.append(idempotent(5, 0, 297, 3)).duplicate)
      << "the snapshot should identify the batch as a duplicate";
  EXPECT_FALSE(again.append(idempotent(5, 0, 300, 3)).error);
}

TEST(Recovery, AProducerSnapshotTakesPrecedenceOverEarlierBatches) {
  MemoryDisk disk;
  {
    const LogUnderTest log(disk);
    for (int i = 0; i < 3; ++i) ASSERT_FALSE(log.append(idempotent(5, 0, 3 * i, 3)).error);
    ASSERT_FALSE(log.append(idempotent(5, 1, 0, 3)).error);
    ASSERT_TRUE(log->close());
  }
  const LogUnderTest again(disk, {}, /*clean=*/true);
  EXPECT_EQ(again.append(idempotent(5, 0, 6, 3)).error.code(), ErrorCode::InvalidProducerEpoch);
  EXPECT_TRUE(again.append(idempotent(5, 1, 0, 3)).duplicate);
}

TEST(Recovery, DetectsRetriesOfTheLastFiveBatchesAfterAKill) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  for (int i = 0; i < 8; ++i) ASSERT_FALSE(log.append(idempotent(5, 0, 3 * i, 3)).error);
  MemoryDisk killed(disk);
  const LogUnderTest again(killed);
  for (int i = 3; i < 8; ++i) {
    const AppendResult retry = again.append(idempotent(5, 0, 3 * i, 3));
    EXPECT_TRUE(retry.duplicate) << i;
    EXPECT_EQ(retry.baseOffset, 3 * i);
  }
  EXPECT_EQ(again.append(idempotent(5, 0, 6, 3)).error.code(), ErrorCode::OutOfOrderSequenceNumber)
      << "only the last five batches should be remembered";
}

TEST(Recovery, RemovesLeftoverFilesAndOrphanedIndexes) {
  MemoryDisk disk;
  {
    const LogUnderTest log(disk);
    ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
    ASSERT_TRUE(log->close());
  }
  disk.put(inDirectory("00000000000000000099.index"), "12345678");
  disk.put(inDirectory("00000000000000000000.log.deleted"), "x");
  disk.put(inDirectory("00000000000000000000.log.cleaned"), "x");
  disk.put(inDirectory("notes.txt"), "somebody's");
  const LogUnderTest again(disk, {}, /*clean=*/true);
  EXPECT_FALSE(disk.has(inDirectory("00000000000000000099.index")));
  EXPECT_FALSE(disk.has(inDirectory("00000000000000000000.log.deleted")));
  EXPECT_TRUE(disk.has(inDirectory("notes.txt"))) << "unrelated files should be kept";
  EXPECT_THAT(again.records(), SizeIs(5));
}

TEST(Recovery, ASwapFileIsKeptWhenItIsTheOnlyCopy) {
  MemoryDisk disk;
  {
    const LogUnderTest log(disk);
    ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
    ASSERT_TRUE(log->close());
  }
  MemoryDisk only(disk);
  ASSERT_TRUE(only.rename(inDirectory(kLog0), inDirectory(std::string(kLog0) + ".swap")));
  const LogUnderTest kept(only, {}, /*clean=*/true);
  EXPECT_THAT(kept.records(), SizeIs(5));
  disk.put(inDirectory(std::string(kLog0) + ".swap"), "half a segment");
  const auto before = disk.contents();
  EXPECT_THAT(openAfterKill(disk).error().context(), testing::HasSubstr(".log.swap is damaged"));
  EXPECT_EQ(disk.contents(), before) << "some of the old segments may be gone already";
}

TEST(Recovery, ADirectoryOfAnotherTopicIdIsRejected) {
  MemoryDisk disk;
  {
    const LogUnderTest log(disk);
  }
  const auto other = PartitionLog::open(
      {.disk = &disk, .directory = kDirectory, .name = "orders-0", .topicId = Uuid{1, 2}, .powerLost = true});
  ASSERT_FALSE(other);
  EXPECT_EQ(other.error().code(), ErrorCode::InconsistentTopicId);
  EXPECT_EQ(disk.text(inDirectory("partition.metadata")), "version: 0\ntopic_id: " + kTopicId.toString());
}

TEST(Recovery, ANonEmptyLogWithoutATopicIdIsRejected) {
  MemoryDisk disk;
  {
    const LogUnderTest log(disk);
    ASSERT_TRUE(disk.remove(inDirectory("partition.metadata")));
    const LogUnderTest stillEmpty(disk);
    ASSERT_FALSE(stillEmpty.append(batchOf({.records = 5})).error);
  }
  disk.put(inDirectory("partition.metadata"), "");
  const auto other = PartitionLog::open(
      {.disk = &disk, .directory = kDirectory, .name = "orders-0", .topicId = Uuid{1, 2}, .powerLost = true});
  ASSERT_FALSE(other);
  EXPECT_EQ(other.error().code(), ErrorCode::InconsistentTopicId);
  EXPECT_GT(disk.bytes(inDirectory(kLog0)).size(), 0U);
}

TEST(Recovery, AFlippedBitInTheTopicIdIsNotMistakenForAnotherTopic) {
  MemoryDisk disk;
  {
    const LogUnderTest log(disk);
    ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
  }
  const std::string right = disk.text(inDirectory("partition.metadata"));
  for (std::size_t bit = 0; bit < 8 * right.size(); ++bit) {
    MemoryDisk damaged(disk);
    damaged.flipBit(inDirectory("partition.metadata"), bit);
    const LogUnderTest again(damaged, {}, /*clean=*/false, 5);
    ASSERT_NE(again.log, nullptr) << bit;
    ASSERT_EQ(again->logEndOffset(), 5);
  }
}

TEST(Recovery, ALogEndingBelowItsStartOffsetResumesAtTheStartOffsetAndKeepsItsRecords) {
  MemoryDisk disk;
  {
    const LogUnderTest log(disk);
    ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
  }
  const auto records = disk.bytes(inDirectory(kLog0));
  const LogUnderTest again(disk, {}, /*clean=*/false, 0, 50);
  EXPECT_EQ(again->logStartOffset(), 50);
  EXPECT_EQ(again->logEndOffset(), 50);
  EXPECT_EQ(again.append(batchOf({})).baseOffset, 50);
  EXPECT_EQ(disk.bytes(inDirectory(kLog0)), records) << "the records should be kept, as the checkpoint may be wrong";
}

TEST(Recovery, IgnoresDamageInSegmentsBelowTheLogStartOffset) {
  MemoryDisk disk;
  {
    const LogUnderTest log(disk, smallSegments());
    fill(log);
  }
  auto& deleted = disk.bytes(inDirectory(kLog0));
  std::fill(deleted.begin() + static_cast<std::ptrdiff_t>(deleted.size() / 2), deleted.end(), std::byte{0});
  for (const char* lost : {kIndex0, kTimeIndex0}) ASSERT_TRUE(disk.remove(inDirectory(lost)));
  ASSERT_TRUE(disk.remove(inDirectory("leader-epoch-checkpoint")));
  const LogUnderTest log(disk, smallSegments(), /*clean=*/false, 0, 60);
  ASSERT_TRUE(log->hasSegmentsBelow(60));
  for (const std::int64_t timestamp : {std::int64_t{0}, kNow + 20, kNow + 130}) {
    const auto found = log->offsetForTimestamp(timestamp);
    ASSERT_TRUE(found) << found.error().message();
    EXPECT_EQ(found->value().offset, timestamp == kNow + 130 ? 65 : 60);
  }
  EXPECT_TRUE(log->maxTimestampOffset());
}

TEST(Recovery, EmptyAndZeroedIndexesAreRebuilt) {
  MemoryDisk disk;
  {
    const LogUnderTest log(disk, smallSegments());
    fill(log);
    ASSERT_TRUE(log->close());
  }
  for (const char* name : {kIndex0, kTimeIndex0}) {
    for (const bool zeroed : {false, true}) {
      MemoryDisk damaged(disk);
      auto& bytes = damaged.bytes(inDirectory(name));
      if (zeroed)
        std::fill(bytes.begin(), bytes.end(), std::byte{0});
      else
        bytes.clear();
      const LogUnderTest again(damaged, smallSegments(), /*clean=*/true);
      EXPECT_EQ((*again->offsetForTimestamp(kNow + 12))->offset, 7) << name << zeroed;
      ASSERT_TRUE(again->close());
      EXPECT_EQ(damaged.bytes(inDirectory(name)), disk.bytes(inDirectory(name))) << name << zeroed;
    }
  }
}

TEST(Recovery, TheRecoveryPointAdvancesOnlyAfterRecoveredSegmentsAreFlushed) {
  MemoryDisk disk;
  const LogUnderTest log(disk, smallSegments());
  fill(log);
  MemoryDisk killed(disk);
  const auto again = *openAfterKill(killed);
  EXPECT_EQ(again->recoveryPoint(), 0);
  const auto job = again->prepareFlush(FlushScope::RolledSegments);
  ASSERT_TRUE(job);
  // The segments may not have been synced before the crash.
  EXPECT_THAT(job->heldPaths, testing::Contains(inDirectory(kLog0)));
  for (const char* name : {kIndex0, kTimeIndex0}) EXPECT_THAT(job->paths, testing::Contains(inDirectory(name)));
  EXPECT_EQ(again->recoveryPoint(), 0);
  again->onFlushed(*job);
  EXPECT_GT(again->recoveryPoint(), 50);
}

TEST(Recovery, AFlushOvertakenByATruncationDoesNotAdvanceTheRecoveryPoint) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  for (int i = 0; i < 4; ++i) ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
  const auto job = log->prepareFlush();
  ASSERT_TRUE(log->truncateTo(5));
  for (int i = 0; i < 4; ++i) ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
  log->onFlushed(*job);
  EXPECT_EQ(log->recoveryPoint(), 0);
}

TEST(Recovery, AFlushDoesNotCoverSegmentsRolledAfterItStarted) {
  MemoryDisk disk;
  const LogUnderTest log(disk, smallSegments());
  fill(log);
  const auto job = log->prepareFlush(FlushScope::RolledSegments);
  ASSERT_TRUE(job);
  const std::size_t segments = log->segmentCount();
  while (log->segmentCount() < segments + 2) ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
  log->onFlushed(*job);
  EXPECT_EQ(log->recoveryPoint(), job->upTo);
}

TEST(Recovery, ManyKillsInARowLoseNothing) {
  auto disk = std::make_unique<MemoryDisk>();
  const auto random = seededRandom(42);
  std::int64_t written = 0;
  for (int round = 0; round < 40; ++round) {
    const LogUnderTest log(*disk, smallSegments());
    ASSERT_EQ(log->logEndOffset(), written);
    for (std::uint64_t i = 0, batches = random->below(8); i < batches; ++i) {
      const int records = static_cast<int>(1 + random->below(6));
      ASSERT_FALSE(log.append(batchOf({.records = records, .timestamp = kNow + written}), round).error);
      written += records;
    }
    auto next = std::make_unique<MemoryDisk>(*disk);
    // A torn write after the acknowledged data.
    for (const std::string& path : next->paths())
      if (path.ends_with(segmentFileName(log->firstSegmentOffset(), ".log")) && log->segmentCount() == 1)
        next->bytes(path).resize(next->bytes(path).size() + random->below(100));
    disk = std::move(next);
  }
  const LogUnderTest last(*disk, smallSegments());
  EXPECT_THAT(last.records(), SizeIs(static_cast<std::size_t>(written)));
}

}  // namespace
}  // namespace klamm::broker::log
