// Tests which damaged records startup truncates and which it leaves untouched.

#include <gmock/gmock.h>

#include "support/fixtures/log_fixture.h"

namespace klamm::broker::log {
namespace {

using namespace test;  // NOLINT(google-build-using-namespace)
using klamm::test::MemoryDisk;
using testing::ElementsAre;

TEST(Damage, DamageInTheMiddleOfTheLogIsTruncatedOnlyAfterAPowerLoss) {
  MemoryDisk disk;
  const LogUnderTest log(disk, smallSegments());
  fill(log);
  for (const bool inLastSegment : {false, true}) {
    MemoryDisk killed(disk);
    std::string last;
    for (const std::string& path : killed.paths())
      if (path.ends_with(".log")) last = path;
    killed.flipBit(inLastSegment ? last : inDirectory(kLog0), 8 * 100);
    const auto before = killed.contents();
    const auto refused = openAfterKill(killed);
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().context(), testing::HasSubstr("is damaged at position 0"));
    EXPECT_EQ(killed.contents(), before) << "no file should be changed";
    const LogUnderTest afterPowerLoss(killed, smallSegments());
    EXPECT_LT(afterPowerLoss->logEndOffset(), 100);
    EXPECT_EQ(afterPowerLoss.records().size(), static_cast<std::size_t>(afterPowerLoss->logEndOffset()));
  }
}

TEST(Damage, DamageToSyncedDataIsNotTreatedAsPowerLoss) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  for (int i = 0; i < 4; ++i) ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
  disk.flipBit(inDirectory(kLog0), 8 * 100);
  const auto before = disk.contents();
  PartitionLog::OpenOptions how{.disk = &disk, .directory = kDirectory, .name = "orders-0", .topicId = kTopicId};
  how.recoveryPoint = 10;
  EXPECT_FALSE(PartitionLog::open(how));
  EXPECT_EQ(disk.contents(), before) << "no file should be changed";
  how.recoveryPoint = 0;
  EXPECT_EQ((*PartitionLog::open(how))->logEndOffset(), 0);
}

TEST(Damage, RecordsAppendedAfterADamagedLastBatchAreReadable) {
  MemoryDisk disk;
  {
    const LogUnderTest log(disk);
    for (int i = 0; i < 4; ++i) ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
    ASSERT_TRUE(log->close());
  }
  const std::size_t last = disk.bytes(inDirectory(kLog0)).size() / 4 * 3;
  for (std::size_t bit = 8 * last; bit < 8 * (last + 61); ++bit) {
    MemoryDisk damaged(disk);
    damaged.flipBit(inDirectory(kLog0), bit);
    std::int64_t end = 0;
    {
      const LogUnderTest again(damaged, {}, /*clean=*/true, 20);
      ASSERT_FALSE(again.append(batchOf({.records = 5})).error);
      end = again->logEndOffset();
      const auto read = again->read(end - 5, 1U << 20, end, /*minOneMessage=*/true);
      ASSERT_TRUE(read) << bit;
      EXPECT_EQ(record::BatchHeader::parse(read->records.buffer().view())->baseOffset, end - 5) << bit;
    }
  }
}

TEST(Damage, RecordsAfterADamagedHeaderDoNotExpireWithThoseBeforeIt) {
  LogConfig config;
  config.retentionMs = 1000;
  config.indexIntervalBytes = 1;
  MemoryDisk disk;
  disk.setTime(kNow);
  {
    const LogUnderTest log(disk, config);
    for (const int age : {5000, 4000, 3000, 0}) ASSERT_FALSE(log.append(batchOf({.timestamp = kNow - age})).error);
    ASSERT_TRUE(log->roll(kNow));
    ASSERT_FALSE(log.append(batchOf({})).error);
    ASSERT_TRUE(log->close());
  }
  const std::size_t last = disk.bytes(inDirectory(kLog0)).size() / 4 * 3;
  constexpr std::size_t kLengthAt = 9, kMagicAt = 16;
  for (const std::size_t field : {kLengthAt, kMagicAt}) {
    MemoryDisk damaged(disk);
    damaged.bytes(inDirectory(kLog0))[last + field] = std::byte{7};
    const LogUnderTest again(damaged, config, /*clean=*/true);
    again->setHighWatermark(again->logEndOffset());
    (void)again->read(3, 1U << 20, again->logEndOffset(), /*minOneMessage=*/true);  // rebuilds the indexes
    EXPECT_EQ(again->firstRetainedOffset(kNow), 0) << field;
    EXPECT_GT(again->firstRetainedOffset(kNow + 2000), 0) << field;
  }
}

/// No checksum covers a batch's base offset.
TEST(Damage, ALastBatchWithAnOffsetBelowItsSegmentIsTruncated) {
  MemoryDisk disk;
  {
    const LogUnderTest log(disk);
    ASSERT_FALSE(log.append(batchOf({.records = 16})).error);
    ASSERT_TRUE(log->roll(0));
    ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
    ASSERT_TRUE(log->close());
  }
  disk.bytes(inDirectory(segmentFileName(16, ".log")))[7] = {};  // offset 16 becomes 0
  const LogUnderTest again(disk, {}, /*clean=*/true, 21);
  EXPECT_EQ(again.append(batchOf({.records = 5})).baseOffset, 16) << "the intact records should keep their offsets";
  EXPECT_EQ(again.records().size(), 21U);
}

TEST(Damage, ATornWriteIsTruncatedEvenWithoutAPowerLoss) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
  const std::size_t whole = disk.bytes(inDirectory(kLog0)).size();
  ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
  for (const bool isMetadata : {false, true}) {
    for (std::size_t kept = 1; kept < whole; ++kept) {
      MemoryDisk torn(disk);
      torn.bytes(inDirectory(kLog0)).resize(whole + kept);
      const auto again = openAfterKill(torn, isMetadata);
      ASSERT_TRUE(again) << kept;
      ASSERT_EQ((*again)->logEndOffset(), 5);
    }
  }
}

TEST(Damage, ACompleteButDamagedMetadataBatchIsNeverTruncated) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  for (int i = 0; i < 2; ++i) ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
  disk.flipBit(inDirectory(kLog0), disk.bytes(inDirectory(kLog0)).size() * 8 - 3);
  const auto before = disk.contents();
  EXPECT_FALSE(openAfterKill(disk, /*isMetadata=*/true));
  EXPECT_EQ(disk.contents(), before);
  EXPECT_EQ((*openAfterKill(disk, /*isMetadata=*/false))->logEndOffset(), 5)
      << "an ordinary log should drop its damaged tail";
}

TEST(Damage, AReadErrorIsNotDamage) {
  MemoryDisk disk;
  const LogUnderTest log(disk, smallSegments());
  fill(log);
  std::vector<std::string> failures;
  disk.watch([&](const std::string& path, const Error&) { failures.push_back(path); });
  const auto before = disk.contents();
  disk.failReads(kLog0);
  EXPECT_FALSE(openAfterKill(disk));
  EXPECT_THAT(failures, ElementsAre(inDirectory(kLog0)));
  disk.failReads("");
  EXPECT_EQ(disk.contents(), before);
  EXPECT_EQ((*openAfterKill(disk))->logEndOffset(), 100);
}

}  // namespace
}  // namespace klamm::broker::log
