// Tests which data in a log survives a power loss.

#include <gmock/gmock.h>

#include "support/fakes/faulty_disk.h"
#include "support/fixtures/log_fixture.h"

namespace klamm::broker::log {
namespace {

using namespace test;  // NOLINT(google-build-using-namespace)
using klamm::test::MemoryDisk;
using testing::SizeIs;

TEST(Recovery, TruncatesAtASegmentMissingAfterAPowerLoss) {
  MemoryDisk disk;
  const LogUnderTest log(disk, smallSegments());
  fill(log);
  std::vector<std::string> segments;
  for (const std::string& path : disk.paths())
    if (path.ends_with(".log")) segments.push_back(path);
  ASSERT_GE(segments.size(), 3U);
  ASSERT_TRUE(disk.remove(segments[1]));
  const LogUnderTest again(disk, smallSegments());
  const auto lost = offsetOfFileName(segments[1].substr(segments[1].rfind('/') + 1), ".log");
  EXPECT_EQ(again->logEndOffset(), lost);
  EXPECT_EQ(again.records().size(), static_cast<std::size_t>(*lost));
  EXPECT_EQ(again.append(batchOf({.records = 5})).baseOffset, lost);
}

TEST(Recovery, ASegmentRolledAfterACleanRestartSurvivesAPowerLossOnceFlushed) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    klamm::test::FaultyDisk disk(seed);
    const auto open = [&](bool clean) {
      return PartitionLog::open({.disk = &disk, .directory = kDirectory, .name = "orders-0", .cleanShutdown = clean})
          .value();
    };
    auto log = open(false);
    ASSERT_FALSE(log->appendAsLeader(batchOf({}), {.leaderEpoch = 0, .nowMillis = kNow}).error);
    ASSERT_TRUE(log->close());
    const std::string above[] = {"/data", "/"};
    ASSERT_TRUE(disk.sync(above));

    // The old segment is already durable, so the new file is the only reason to sync the directory.
    log = open(true);
    ASSERT_TRUE(log->roll(kNow));
    ASSERT_FALSE(log->appendAsLeader(batchOf({}), {.leaderEpoch = 0, .nowMillis = kNow}).error);
    ASSERT_TRUE(log->flush());
    log.reset();
    disk.losePower();
    EXPECT_EQ(open(false)->logEndOffset(), 2) << "seed " << seed;
  }
}

/// Truncates a flushed log, appends and flushes one record, and cuts the power.
void expectRewriteSurvives(std::int64_t cut, bool isFull, std::uint64_t seed) {
  SCOPED_TRACE(::testing::Message() << "cut at " << cut << ", full " << isFull << ", seed " << seed);
  klamm::test::FaultyDisk disk(seed);
  const auto open = [&] {
    return PartitionLog::open({.disk = &disk, .directory = kDirectory, .name = "orders-0"}).value();
  };
  auto log = open();
  for (int offset = 0; offset < 6; ++offset) {
    ASSERT_TRUE(offset != 3 || log->roll(kNow));
    ASSERT_FALSE(log->appendAsLeader(batchOf({}), {.leaderEpoch = 0, .nowMillis = kNow}).error);
  }
  ASSERT_TRUE(log->flush());
  const std::string above[] = {"/data", "/"};
  ASSERT_TRUE(disk.sync(above));

  ASSERT_TRUE(isFull ? log->truncateFullyAndStartAt(cut) : log->truncateTo(cut));
  ASSERT_TRUE(log->syncTruncation()());
  ASSERT_FALSE(log->appendAsLeader(batchOf({}), {.leaderEpoch = 1, .nowMillis = kNow}).error);
  ASSERT_TRUE(log->flush());
  log.reset();
  disk.losePower();
  log = open();
  ASSERT_EQ(log->logEndOffset(), cut + 1);
  EXPECT_EQ(log->leaderEpochs().epochOf(cut), 1);
}

TEST(Recovery, RecordsFlushedAfterAnyTruncationSurviveAPowerLoss) {
  for (std::int64_t cut = 0; cut < 6; ++cut) {
    for (const bool isFull : {false, true})
      for (std::uint64_t seed = 1; seed <= 5; ++seed) expectRewriteSurvives(cut, isFull, seed);
  }
}

TEST(Recovery, KeepsRecordsAppendedAfterAFailedSegmentRoll) {
  MemoryDisk disk;
  LogConfig config;
  config.segmentBytes = 600;
  const LogUnderTest log(disk, config);
  ASSERT_FALSE(log.append(batchOf({.records = 5})).error);
  disk.failTruncates(/*fail=*/true);
  ASSERT_TRUE(log.append(batchOf({.records = 2, .valueBytes = 200})).error) << "this batch needs a new segment";
  disk.failTruncates(/*fail=*/false);
  ASSERT_EQ(log.append(batchOf({.records = 1})).baseOffset, 5) << "this batch should fit in the old segment";
  MemoryDisk killed(disk);
  const LogUnderTest again(killed, config);
  EXPECT_EQ(again->logEndOffset(), 6);
}

TEST(Recovery, ALaterProducerSnapshotStaysRemovedWhenThePowerFailsAgain) {
  const std::string snapshot = inDirectory("00000000000000000050.snapshot");
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    klamm::test::FaultyDisk disk(seed);
    ASSERT_TRUE(disk.createDirectory(kDirectory));
    ASSERT_TRUE(disk.replace(snapshot, {}));
    const std::string above[] = {"/data", "/"};
    ASSERT_TRUE(disk.sync(above));
    ASSERT_TRUE(PartitionLog::open({.disk = &disk, .directory = kDirectory, .name = "orders-0", .topicId = kTopicId}));
    disk.losePower();
    EXPECT_FALSE(disk.peek(snapshot)) << "seed " << seed;
  }
}

TEST(Recovery, ATruncatedTailAndLaterSegmentsStayRemovedWhenThePowerFailsAgain) {
  const Buffer batch = batchOf({.records = 5});
  const std::string whole(asText(batch.view()));
  const std::string torn = whole + whole.substr(0, 30);
  const std::string later = inDirectory("00000000000000000010.log");
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    klamm::test::FaultyDisk disk(seed);
    ASSERT_TRUE(disk.createDirectory(kDirectory));
    ASSERT_TRUE(disk.replace(inDirectory(kLog0), asBytes(torn)));
    ASSERT_TRUE(disk.replace(later, {}));
    const std::string above[] = {"/data", "/"};
    ASSERT_TRUE(disk.sync(above));
    ASSERT_TRUE(PartitionLog::open({.disk = &disk, .directory = kDirectory, .name = "orders-0"}));
    disk.losePower();
    EXPECT_EQ(disk.peek(inDirectory(kLog0)), whole) << "seed " << seed;
    EXPECT_FALSE(disk.peek(later)) << "seed " << seed;
  }
}

/// Runs a clean stop, a crash that rebuilds the indexes, a segment roll and a power loss. Returns whether a timestamp
/// lookup then finds the newest record of the first segment.
bool findsNewestAfter(std::uint64_t seed, klamm::test::DiskFault fault) {
  constexpr int kBatches = 60;
  klamm::test::FaultyDisk disk(seed, fault);
  PartitionLog::OpenOptions how{.disk = &disk, .directory = kDirectory, .name = "orders-0", .topicId = kTopicId};
  how.config.indexIntervalBytes = 200;
  const auto append = [](PartitionLog& log, int batch) {
    return log.appendAsLeader(batchOf({.timestamp = kNow + 10 * batch}), {.leaderEpoch = 0, .nowMillis = kNow}).error;
  };
  {
    const auto log = PartitionLog::open(how);
    for (int i = 0; i < kBatches; ++i) {
      if (i % 7 == 6) {
        EXPECT_TRUE((*log)->close()) << "each close adds an entry that a rebuilt index lacks";
      }
      EXPECT_FALSE(append(**log, i));
    }
    EXPECT_TRUE((*log)->close());
  }
  const std::string above[] = {"/data", "/"};
  EXPECT_TRUE(disk.sync(above));
  how.recoveryPoint = kBatches;
  {
    const auto log = PartitionLog::open(how);
    EXPECT_TRUE((*log)->roll(kNow));
    EXPECT_FALSE(append(**log, kBatches));
  }
  disk.losePower();
  const auto log = PartitionLog::open(how);
  const auto found = (*log)->offsetForTimestamp(kNow + 10 * (kBatches - 1));
  return found && *found && (*found)->offset == kBatches - 1;
}

TEST(Recovery, TimestampLookupsSurviveAPowerLossDuringAnIndexRebuild) {
  int missed = 0;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    EXPECT_TRUE(findsNewestAfter(seed, klamm::test::DiskFault::None)) << "seed " << seed;
    missed += findsNewestAfter(seed, klamm::test::DiskFault::IndexesAreOverwritten) ? 0 : 1;
  }
  EXPECT_GT(missed, 0) << "the test should detect an index that is rebuilt in place";
}

TEST(Recovery, APowerLossDuringSegmentDeletionKeepsRecordsFromTheLogStartOffset) {
  MemoryDisk disk;
  LogConfig config;
  config.segmentBytes = 600;
  const LogUnderTest log(disk, config);
  fill(log);
  std::vector<std::string> segments;
  for (const std::string& path : disk.paths())
    if (path.ends_with(".log")) segments.push_back(path);
  ASSERT_GE(segments.size(), 6U);
  ASSERT_TRUE(disk.remove(segments[2]));  // only this segment's deletion survived the power loss
  disk.flipBit(segments[1], 800);
  const LogUnderTest again(disk, config, /*clean=*/false, 0, 60);
  EXPECT_EQ(again->logEndOffset(), 100);
  EXPECT_THAT(again.records(60), SizeIs(40));
}

}  // namespace
}  // namespace klamm::broker::log
