#include "log/log_manager.h"

#include <gmock/gmock.h>
#include <sys/stat.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/syscall.h>
#endif

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>

#include "log/directory_names.h"
#include "support/fakes/faulty_disk.h"
#include "support/fakes/inline_executor.h"
#include "support/fakes/manual_clock.h"
#include "support/fakes/virtual_loop.h"
#include "support/fixtures/log_fixture.h"

namespace klamm::broker::log {
namespace {

using namespace test;  // NOLINT(google-build-using-namespace)
using klamm::test::InlineExecutor;
using klamm::test::ManualClock;
using klamm::test::MemoryDisk;
using testing::ElementsAre;

class LogManagerTest : public testing::Test {
 protected:
  Result<std::unique_ptr<LogManager>> open(MemoryDisk& disk, std::vector<std::string> directories = {"/data"}) {
    auto opened = LogManager::open({.disk = &disk,
                                    .directories = std::move(directories),
                                    .clock = &clock_,
                                    .random = random_.get(),
                                    .workerAt = workerAt_,
                                    .bootId = "boot"});
    if (opened) {
      EXPECT_TRUE((*opened)->beginUse());
    }
    return opened;
  }
  static AppendResult append(PartitionLog& log, int records = 5) {
    return log.appendAsLeader(batchOf({.records = records}), {.nowMillis = kNow});
  }
  ManualClock clock_;
  std::unique_ptr<Random> random_ = seededRandom(1);
  InlineExecutor worker_;
  std::function<Executor&(std::size_t)> workerAt_ = sharedWorker(worker_);
};

TEST(CleanMark, HasKafkasFormat) {
  EXPECT_EQ(cleanMark(7), R"({"version":0,"brokerEpoch":7})");
  EXPECT_EQ(cleanMarkEpoch(cleanMark(INT64_MAX)), INT64_MAX);
  for (const char* mark : {"", "{}", "7", R"({"version":0,"brokerEpoch":7)"})
    EXPECT_EQ(cleanMarkEpoch(mark), -1) << mark;
}

TEST_F(LogManagerTest, RejectsASecondManagerOnTheSameDirectory) {
  MemoryDisk disk;
  auto first = open(disk);
  ASSERT_TRUE(first);
  const auto second = open(disk);
  ASSERT_FALSE(second);
  EXPECT_THAT(second.error().message(), testing::HasSubstr("another broker is using this directory"));
  first->reset();
  EXPECT_TRUE(open(disk));
}

TEST_F(LogManagerTest, ACleanStopWritesCheckpointsAndTheCleanShutdownMarker) {
  MemoryDisk disk;
  {
    auto manager = *open(disk);
    PartitionLog* log = *manager->openLog({"orders", 3}, kTopicId, {});
    ASSERT_FALSE(append(*log).error);
    (void)log->setHighWatermark(4);
    ASSERT_TRUE(manager->close());
  }
  EXPECT_EQ(disk.text("/data/recovery-point-offset-checkpoint"), "0\n1\norders 3 5\n");
  EXPECT_EQ(disk.text("/data/replication-offset-checkpoint"), "0\n1\norders 3 4\n");
  EXPECT_EQ(disk.text("/data/log-start-offset-checkpoint"), "0\n0\n");
  EXPECT_TRUE(disk.has("/data/.kafka_cleanshutdown"));
  auto again = *open(disk);
  EXPECT_FALSE(disk.has("/data/.kafka_cleanshutdown")) << "from now on, a kill must trigger recovery";
  PartitionLog* log = *again->openLog({"orders", 3}, kTopicId, {});
  EXPECT_EQ(log->logEndOffset(), 5);
  EXPECT_EQ(log->highWatermark(), 4);
}

TEST_F(LogManagerTest, ALateFlushDoesNotWriteIntoTheDirectoryOfARecreatedPartition) {
  MemoryDisk disk;
  auto manager = *open(disk);
  PartitionLog* log = *manager->openLog({"orders", 0}, kTopicId, {});
  ASSERT_FALSE(log->appendAsLeader(batchOf({}), {.leaderEpoch = 7, .nowMillis = kNow}).error);
  const FlushJob late = log->prepareFlush().value();
  ASSERT_TRUE(late.epochs);
  ASSERT_TRUE(manager->remove({"orders", 0}));
  ASSERT_TRUE(manager->saveCheckpointsNow());
  ASSERT_TRUE(manager->openLog({"orders", 0}, kTopicId, {}));
  EXPECT_TRUE(late.run());
  EXPECT_FALSE(disk.has("/data/orders-0/leader-epoch-checkpoint"));
}

TEST_F(LogManagerTest, AfterAPowerLossAcceptsAnOffsetGapOnlyBelowTheCleanerCheckpoint) {
  for (const int cleaned : {5, 10}) {
    MemoryDisk disk;
    LogConfig compacted;
    compacted.compact = true;
    auto manager = *open(disk);
    PartitionLog* log = *manager->openLog({"orders", 0}, kTopicId, {});
    for (int i = 0; i < 3; ++i) ASSERT_TRUE(log->roll(kNow) && !append(*log).error);
    manager.reset();
    ASSERT_TRUE(disk.remove("/data/orders-0/" + segmentFileName(5, ".log")));
    ASSERT_TRUE(disk.write("/data/.klamm_boot", asBytes("earlier")));
    ASSERT_TRUE(disk.write("/data/cleaner-offset-checkpoint",
                           asBytes(std::string_view(formatted("0\n1\norders 0 {}\n", cleaned)))));
    manager = *open(disk);
    EXPECT_EQ(manager->openLog({"orders", 0}, kTopicId, compacted).value()->logEndOffset(), cleaned == 10 ? 15 : 5);
  }
}

TEST_F(LogManagerTest, KeepsTheCheckpointsOfUnopenedLogs) {
  MemoryDisk disk;
  {
    auto manager = *open(disk);
    for (const int partition : {0, 1})
      ASSERT_FALSE(append(**manager->openLog({"orders", partition}, kTopicId, {})).error);
    ASSERT_TRUE(manager->close());
  }
  {
    auto manager = *open(disk);
    ASSERT_TRUE(manager->openLog({"orders", 0}, kTopicId, {}));
    ASSERT_TRUE(manager->close());
  }
  EXPECT_EQ(disk.text("/data/recovery-point-offset-checkpoint"), "0\n2\norders 0 5\norders 1 5\n");
  EXPECT_TRUE(disk.has("/data/.kafka_cleanshutdown"));
}

TEST_F(LogManagerTest, ShutdownIsNotCleanWhileALogStillNeedsRecovery) {
  MemoryDisk disk;
  {
    auto manager = *open(disk);
    for (const int partition : {0, 1})
      ASSERT_FALSE(append(**manager->openLog({"orders", partition}, kTopicId, {})).error);
  }
  {
    auto manager = *open(disk);
    ASSERT_TRUE(manager->openLog({"orders", 0}, kTopicId, {}));
    ASSERT_TRUE(manager->close());
  }
  EXPECT_FALSE(disk.has("/data/.kafka_cleanshutdown"));
}

TEST_F(LogManagerTest, RenamesADeletedPartitionsDirectoryBeforeRemovingIt) {
  MemoryDisk disk;
  auto manager = *open(disk);
  PartitionLog* log = *manager->openLog({"orders", 0}, kTopicId, {});
  ASSERT_FALSE(append(*log).error);
  worker_.hold = true;
  ASSERT_TRUE(manager->remove({"orders", 0}));
  EXPECT_EQ(manager->find({"orders", 0}), nullptr);
  EXPECT_FALSE(*disk.exists("/data/orders-0"));
  const auto left = *disk.list("/data");
  EXPECT_TRUE(std::any_of(left.begin(), left.end(), [](const auto& entry) {
    return entry.name.starts_with("orders-0.") && entry.name.ends_with("-delete");
  }));
  EXPECT_FALSE(manager->openLog({"orders", 0}, Uuid{5, 6}, {}))
      << "the checkpoints may still refer to the deleted partition";
  worker_.release();
  manager->saveCheckpoints({});
  worker_.release();
  PartitionLog* successor = *manager->openLog({"orders", 0}, Uuid{5, 6}, {});
  EXPECT_EQ(successor->logEndOffset(), 0);
  const auto after = *disk.list("/data");
  for (const auto& entry : after) EXPECT_FALSE(entry.name.ends_with("-delete"));
}

TEST_F(LogManagerTest, RemovesDirectoriesThatAKillLeftHalfDeleted) {
  MemoryDisk disk;
  ASSERT_TRUE(disk.createDirectory("/data/orders-0.0123456789abcdef0123456789abcdef-delete"));
  auto manager = *open(disk);
  manager->housekeep();
  EXPECT_FALSE(*disk.exists("/data/orders-0.0123456789abcdef0123456789abcdef-delete"));
}

TEST_F(LogManagerTest, RetriesAFailedDirectoryRemoval) {
  klamm::test::FaultyDisk disk(1);
  auto manager = *LogManager::open(
      {.disk = &disk, .directories = {"/data"}, .clock = &clock_, .random = random_.get(), .workerAt = workerAt_});
  ASSERT_TRUE(manager->beginUse());
  ASSERT_TRUE(manager->openLog({"orders", 0}, kTopicId, {}));
  disk.refuseToOpen(/*refuse=*/true);  // too many files are open
  (void)manager->remove({"orders", 0});
  const auto isLeft = [&] {
    const auto names = disk.names("/data");
    return std::any_of(names.begin(), names.end(), [](const std::string& name) { return name.ends_with("-delete"); });
  };
  disk.refuseToOpen(/*refuse=*/false);
  manager->housekeep();
  EXPECT_FALSE(isLeft());
}

TEST_F(LogManagerTest, KeepsUnrelatedDirectoriesWhoseNamesEndInDelete) {
  MemoryDisk disk;
  for (const char* name : {"backup-do-not-delete", "orders-0.old-delete", "orders-0-delete"}) {
    ASSERT_TRUE(disk.createDirectory(std::string("/data/") + name));
    disk.put(std::string("/data/") + name + "/file", "precious");
  }
  auto manager = *open(disk);
  manager->housekeep();
  EXPECT_TRUE(disk.has("/data/backup-do-not-delete/file"));
  EXPECT_TRUE(disk.has("/data/orders-0.old-delete/file"));
  EXPECT_TRUE(disk.has("/data/orders-0-delete/file"));
}

TEST_F(LogManagerTest, SpreadsNewPartitionsOverTheDirectories) {
  MemoryDisk disk;
  auto manager = *open(disk, {"/one", "/two"});
  for (int partition = 0; partition < 4; ++partition)
    ASSERT_TRUE(manager->openLog({"orders", partition}, kTopicId, {}));
  EXPECT_EQ(manager->directories()[0].partitions.size(), 2U);
  EXPECT_EQ(manager->directories()[1].partitions.size(), 2U);
  EXPECT_EQ(manager->directoryOf({"orders", 1})->path, "/two");
}

TEST_F(LogManagerTest, SyncsRolledSegmentsInTheBackground) {
  MemoryDisk disk;
  auto manager = *open(disk);
  LogConfig config;
  config.segmentBytes = 400;
  PartitionLog* log = *manager->openLog({"orders", 0}, kTopicId, config);
  for (int i = 0; i < 10; ++i) ASSERT_FALSE(append(*log).error);
  ASSERT_GT(log->segmentCount(), 2U);
  const int before = disk.syncs();
  manager->housekeep();
  EXPECT_GT(disk.syncs(), before);
  EXPECT_GT(log->recoveryPoint(), 0);
  EXPECT_LT(log->recoveryPoint(), 50);
}

TEST_F(LogManagerTest, ARecreatedTopicDoesNotInheritCheckpoints) {
  MemoryDisk disk;
  {
    auto manager = *open(disk);
    PartitionLog* log = *manager->openLog({"orders", 0}, kTopicId, {});
    for (int i = 0; i < 4; ++i) ASSERT_FALSE(append(*log).error);
    (void)log->setHighWatermark(20);
    ASSERT_TRUE(log->advanceLogStartOffset(15));
    manager->housekeep();
    EXPECT_EQ(disk.text("/data/log-start-offset-checkpoint"), "0\n1\norders 0 15\n");
    ASSERT_TRUE(manager->remove({"orders", 0}));
    manager->saveCheckpoints({});
    ASSERT_TRUE(manager->openLog({"orders", 0}, Uuid{5, 6}, {}));
  }  // a crash
  auto manager = *open(disk);
  PartitionLog* log = *manager->openLog({"orders", 0}, Uuid{5, 6}, {});
  EXPECT_EQ(log->logStartOffset(), 0);
  EXPECT_EQ(log->logEndOffset(), 0);
}

TEST_F(LogManagerTest, APartitionRecreatedDuringACheckpointWriteDoesNotInheritCheckpoints) {
  MemoryDisk disk;
  klamm::test::VirtualLoop loop;
  klamm::test::LoopExecutor worker(loop);
  workerAt_ = sharedWorker(worker);
  const auto make = [&](LogManager& manager, const Uuid& id) {
    PartitionLog* log = *manager.openLog({"orders", 0}, id, {});
    for (int i = 0; i < 4; ++i) EXPECT_FALSE(append(*log).error);
    (void)log->setHighWatermark(20);
    EXPECT_TRUE(log->advanceLogStartOffset(15));
  };
  {
    auto manager = *open(disk);
    make(*manager, kTopicId);
    ASSERT_TRUE(manager->saveCheckpointsNow());
    ASSERT_TRUE(manager->remove({"orders", 0}));
    loop.runPosted();
    manager->saveCheckpoints({});
    manager->saveCheckpoints({});
    ASSERT_TRUE(loop.runOne()) << "the first completion frees the name";
    make(*manager, Uuid{5, 6});
    manager->saveCheckpoints({});
    ASSERT_TRUE(manager->remove({"orders", 0}));
    ASSERT_TRUE(loop.runOne()) << "the second completion refers to the deleted partition";
    EXPECT_TRUE(manager->hasStaleCheckpoint({"orders", 0}));
    ASSERT_TRUE(manager->saveCheckpointsNow());
    ASSERT_TRUE(manager->openLog({"orders", 0}, Uuid{7, 8}, {}));
  }  // a crash
  auto manager = *open(disk);
  EXPECT_EQ((*manager->openLog({"orders", 0}, Uuid{7, 8}, {}))->logStartOffset(), 0);
}

TEST_F(LogManagerTest, DeletesSegmentsOnlyAfterTheLogStartOffsetIsCheckpointed) {
  MemoryDisk disk;
  auto manager = *open(disk);
  LogConfig config;
  config.segmentBytes = 400;
  PartitionLog* log = *manager->openLog({"orders", 0}, kTopicId, config);
  for (int i = 0; i < 10; ++i) ASSERT_FALSE(append(*log).error);
  (void)log->setHighWatermark(50);
  ASSERT_TRUE(log->advanceLogStartOffset(25));
  worker_.hold = true;
  manager->housekeep();
  EXPECT_EQ(log->firstSegmentOffset(), 0);
  worker_.release();
  EXPECT_GT(log->firstSegmentOffset(), 0);
  EXPECT_EQ(disk.text("/data/log-start-offset-checkpoint"), "0\n1\norders 0 25\n");
}

TEST_F(LogManagerTest, APowerLossLeavesNoGapAmongTheSegmentsDroppedOnAFullDisk) {
  for (std::uint64_t seed = 0; seed < 10; ++seed) {
    klamm::test::FaultyDisk disk(seed);
    const LogManager::Options options{
        .disk = &disk, .directories = {"/data"}, .clock = &clock_, .random = random_.get(), .workerAt = workerAt_};
    auto manager = *LogManager::open(options);
    ASSERT_TRUE(manager->beginUse());
    PartitionLog* log = *manager->openLog({"orders", 0}, kTopicId, {.segmentBytes = 400});
    for (int i = 0; i < 10; ++i) ASSERT_FALSE(append(*log).error);
    ASSERT_TRUE(log->flush());
    ASSERT_TRUE(manager->saveCheckpointsNow());
    ASSERT_TRUE(disk.sync(std::vector<std::string>{"/"}));
    ASSERT_TRUE(log->advanceLogStartOffset(log->setHighWatermark(45)));
    disk.fillUp(0);
    manager->saveCheckpoints({});
    ASSERT_GT(log->firstSegmentOffset(), 30);
    manager.reset();
    disk.heal();
    disk.losePower();
    manager = *LogManager::open(options);
    log = *manager->openLog({"orders", 0}, kTopicId, {});
    std::int64_t next = log->logStartOffset();
    ASSERT_TRUE(log->forEachBatch(next, [&](const record::RecordBatchView& batch) {
      EXPECT_EQ(batch.header().baseOffset, std::exchange(next, batch.header().nextOffset())) << "seed " << seed;
      return Status();
    }));
    EXPECT_LE(log->logStartOffset(), 45);
    EXPECT_EQ(next, 50);
  }
}

TEST_F(LogManagerTest, ADirectoryThatCannotBeWrittenDoesNotHoldBackTheCheckpointsOfTheOthers) {
  klamm::test::FaultyDisk disk(1);
  auto manager = *LogManager::open({.disk = &disk,
                                    .directories = {"/one", "/two"},
                                    .clock = &clock_,
                                    .random = random_.get(),
                                    .workerAt = workerAt_});
  disk.failCall(klamm::test::DiskCall::Write, "/one", 0);
  manager->saveCheckpoints({});
  EXPECT_TRUE(manager->directories()[0].checkpointFailure);
  EXPECT_FALSE(manager->directories()[1].checkpointFailure);
  EXPECT_TRUE(disk.peek("/two/log-start-offset-checkpoint"));
}

TEST_F(LogManagerTest, DoesNotOpenWithoutTheLogStartsThatItCannotRead) {
  MemoryDisk disk;
  ASSERT_TRUE((*open(disk))->close());
  disk.failReads("log-start-offset-checkpoint");
  EXPECT_FALSE(open(disk));
  disk.failReads("");
  EXPECT_TRUE(open(disk));
}

TEST_F(LogManagerTest, ManyLogStartsShareTwoSaves) {
  MemoryDisk disk;
  const auto manager = *open(disk);
  std::vector<TopicPartition> partitions;
  for (int i = 0; i < 20; ++i) {
    PartitionLog* log =
        *manager->openLog(partitions.emplace_back(TopicPartition{i % 2 == 0 ? "a" : "a-b", i}), kTopicId, {});
    ASSERT_FALSE(append(*log, 30).error);
    log->setHighWatermark(30);
  }
  worker_.hold = true;
  const int syncs = disk.syncs();
  int saved = 0;
  for (const TopicPartition& partition : partitions) {
    ASSERT_TRUE(manager->find(partition)->advanceLogStartOffset(partition.partition + 1));
    manager->saveLogStart(partition, [&] { saved += manager->savedLogStart(partition) == partition.partition + 1; });
    EXPECT_EQ(manager->savedLogStart(partition), 0);
  }
  worker_.hold = false;
  worker_.release();
  EXPECT_EQ(saved, 20);
  EXPECT_LE(disk.syncs() - syncs, 2 * 3) << "a save writes up to three files";
}

TEST_F(LogManagerTest, ASyncThatHangsHoldsUpNoOtherDirectory) {
  MemoryDisk disk;
  InlineExecutor hanging;
  hanging.hold = true;
  workerAt_ = [&](std::size_t index) -> Executor& { return index == 0 ? hanging : worker_; };
  auto manager = *open(disk, {"/one", "/two"});
  PartitionLog* stuck = *manager->openLog({"orders", 0}, kTopicId, {.segmentBytes = 400});
  PartitionLog* healthy = *manager->openLog({"orders", 1}, kTopicId, {.segmentBytes = 400});
  for (int i = 0; i < 10; ++i) {
    ASSERT_FALSE(append(*stuck).error || append(*healthy).error);
    manager->housekeep();
  }
  EXPECT_EQ(stuck->recoveryPoint(), 0);
  EXPECT_GT(healthy->recoveryPoint(), 30);

  ASSERT_TRUE(manager->remove({"orders", 1}));
  bool isCreatedAgain = false;
  manager->saveStaleCheckpoints([&] { isCreatedAgain = manager->openLog({"orders", 1}, Uuid{5, 6}, {}).has_value(); });
  EXPECT_TRUE(isCreatedAgain);
}

TEST_F(LogManagerTest, RenamesTheDirectoryOfAnUnknownTopicAsStray) {
  MemoryDisk disk;
  const std::string longName(249, 'l');
  {
    auto manager = *open(disk);
    ASSERT_FALSE(append(**manager->openLog({longName, 0}, kTopicId, {})).error);
    ASSERT_FALSE(append(**manager->openLog({"gone", 0}, Uuid{7, 7}, {})).error);
    ASSERT_TRUE(manager->close());
  }
  auto manager = *open(disk);
  manager->setDeletedTopics({Uuid{7, 7}});
  for (const TopicPartition& partition : manager->partitionsOnDisk()) ASSERT_TRUE(manager->discard(partition));
  std::vector<std::string> directories;
  const auto entries = *disk.list("/data");
  for (const auto& entry : entries)
    if (entry.isDirectory) directories.push_back(entry.name);
  ASSERT_EQ(directories.size(), 1U) << "the deleted topic's directory should be removed";
  EXPECT_TRUE(directories[0].ends_with("-stray"));
  EXPECT_LE(directories[0].size(), 255U);
  EXPECT_TRUE(disk.has("/data/" + directories[0] + "/00000000000000000000.log"));
}

TEST_F(LogManagerTest, OnlyTheFailedDirectoryGoesOffline) {
  MemoryDisk disk;
  auto manager = *open(disk, {"/one", "/two"});
  for (const int partition : {0, 1}) ASSERT_TRUE(manager->openLog({"orders", partition}, kTopicId, {}));
  const Error broken(ErrorCode::KafkaStorageError, "Input/output error");
  EXPECT_THAT(manager->takeOffline("/one/orders-0/00000000000000000000.log", broken),
              ElementsAre(TopicPartition{"orders", 0}));
  EXPECT_TRUE(append(*manager->find({"orders", 0})).error);
  EXPECT_FALSE(append(*manager->find({"orders", 1})).error);
  EXPECT_FALSE(manager->openLog({"orders", 0}, kTopicId, {}))
      << "the partition should not be recreated in the other directory";
  EXPECT_FALSE(manager->canServe()) << "the first directory holds the metadata";
  EXPECT_TRUE(manager->close());
  EXPECT_FALSE(disk.has("/one/.kafka_cleanshutdown"));
  EXPECT_TRUE(disk.has("/two/.kafka_cleanshutdown"));
}

TEST_F(LogManagerTest, NeverCreatesAPartitionInTwoDirectories) {
  for (int after = 0; after < 6; ++after) {
    klamm::test::FaultyDisk disk(1);
    const auto manager = LogManager::open(
        {.disk = &disk, .directories = {"/a", "/b"}, .clock = &clock_, .random = random_.get(), .workerAt = workerAt_});
    ASSERT_TRUE(manager);
    disk.refuseToOpen(/*refuse=*/true);
    disk.failCall(klamm::test::DiskCall::Read, "/a/orders-0", after);
    ASSERT_FALSE((*manager)->openLog({"orders", 0}, kTopicId, {}));
    disk.heal();
    (void)(*manager)->takeOffline("/a", Error(ErrorCode::KafkaStorageError, "a read has failed"));
    (void)(*manager)->openLog({"orders", 0}, kTopicId, {});
    const auto holds = [&disk](const std::string& directory) {
      const auto names = disk.names(directory);
      return std::find(names.begin(), names.end(), "orders-0") != names.end();
    };
    EXPECT_FALSE(holds("/a") && holds("/b")) << "read " << after << " fails";
  }
}

/// A partition's directory is set aside and its directory fails. Then the partition is recreated and the power fails.
TEST_F(LogManagerTest, APowerLossAfterRecreatingAPartitionLeavesNoDuplicateDirectory) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    klamm::test::FaultyDisk disk(seed);
    const LogManager::Options options{
        .disk = &disk, .directories = {"/a", "/b"}, .clock = &clock_, .random = random_.get(), .workerAt = workerAt_};
    auto manager = *LogManager::open(options);
    ASSERT_TRUE(manager->openLog({"orders", 0}, kTopicId, {}));
    ASSERT_TRUE(manager->saveCheckpointsNow());
    const std::string directories[] = {"/", "/a"};
    ASSERT_TRUE(disk.sync(directories));
    worker_.hold = true;
    ASSERT_TRUE(manager->discard({"orders", 0}));
    (void)manager->takeOffline("/a", Error(ErrorCode::KafkaStorageError, "a read has failed"));
    (void)manager->saveCheckpointsNow();
    (void)manager->openLog({"orders", 0}, Uuid{5, 6}, {});
    (void)manager->saveCheckpointsNow();
    manager.reset();
    disk.losePower();
    const auto again = LogManager::open(options);
    EXPECT_TRUE(again) << "seed " << seed << ": " << again.error().message();
  }
}

TEST_F(LogManagerTest, APartitionInTwoDirectoriesIsRejected) {
  MemoryDisk disk;
  ASSERT_TRUE(disk.createDirectory("/one/orders-0"));
  ASSERT_TRUE(disk.createDirectory("/two/orders-0"));
  {
    const auto manager = *open(disk, {"/one", "/two"});  // a power loss may bring back a removed directory
    EXPECT_TRUE(manager->openLog({"orders", 0}, kTopicId, {}));
  }
  for (const char* directory : {"/one", "/two"})
    disk.put(std::string(directory) + "/orders-0/partition.metadata", "version: 0\ntopic_id: " + kTopicId.toString());
  EXPECT_FALSE(open(disk, {"/one", "/two"}));
}

TEST_F(LogManagerTest, ARecreatedTopicDoesNotMatchTheOldTopicsDirectory) {
  MemoryDisk disk;
  const std::string file = "/one/orders-0/partition.metadata";
  ASSERT_TRUE(disk.createDirectory("/one/orders-0"));
  disk.put(file, "version: 0\ntopic_id: " + kTopicId.toString());
  const auto manager = *open(disk, {"/one", "/two"});
  manager->setDirectoryId("/one", {9, 1});
  EXPECT_EQ(manager->findDirectory({"orders", 0}, kTopicId, {}), (Uuid{9, 1}));
  EXPECT_EQ(manager->findDirectory({"orders", 0}, Uuid{5, 6}, {}), std::nullopt)
      << "the new topic's directory may be in a missing directory";
  std::string damaged = kTopicId.toString();
  damaged[3] = damaged[3] == 'x' ? 'y' : 'x';
  disk.put(file, "version: 0\ntopic_id: " + damaged);
  EXPECT_EQ(manager->findDirectory({"orders", 0}, kTopicId, {}), (Uuid{9, 1}));
}

TEST_F(LogManagerTest, ForgetsALostPartitionOnceItsTopicIsDeleted) {
  MemoryDisk disk;
  auto manager = *open(disk, {"/one"});
  ASSERT_TRUE(manager->openLog({"orders", 0}, kTopicId, {}));
  ASSERT_TRUE(manager->close());
  ASSERT_TRUE(disk.removeAll("/one/orders-0"));
  manager = *open(disk, {"/one"});
  ASSERT_EQ(manager->lostPartitions().size(), 1U);
  ASSERT_TRUE(manager->remove({"orders", 0}));
  manager->housekeep();
  manager.reset();  // killed
  EXPECT_TRUE((*open(disk, {"/one"}))->lostPartitions().empty());
}

TEST_F(LogManagerTest, DoesNotApplyALostPartitionsLogStartToALaterTopic) {
  MemoryDisk disk;
  ASSERT_TRUE((*open(disk, {"/one"}))->close());
  disk.put("/one/log-start-offset-checkpoint", "0\n1\norders 0 3\n");
  ASSERT_TRUE((*open(disk, {"/one"}))->close());
  ASSERT_TRUE(disk.createDirectory("/one/orders-0"));  // such as a copy from another broker
  const auto manager = *open(disk, {"/one"});
  ASSERT_EQ(manager->lostPartitions().size(), 1U);
  EXPECT_EQ(manager->openLog({"orders", 0}, kTopicId, {}).value()->logStartOffset(), 0);
}

TEST(PartitionDirectory, ParsesTopicAndPartitionFromTheName) {
  EXPECT_EQ(partitionOfDirectory("orders-0"), (TopicPartition{"orders", 0}));
  EXPECT_EQ(partitionOfDirectory("my-topic.x_y-12"), (TopicPartition{"my-topic.x_y", 12}));
  for (const char* name :
       {"orders", "-1", "orders-", "orders-x", "orders-01", "orders-99999999999", "orders-0.abc-delete", "lost+found"})
    EXPECT_FALSE(partitionOfDirectory(name)) << name;
}

#ifdef __linux__  // these two tests override its system calls
/// Devices whose file systems were synced since this set was last cleared.
std::set<dev_t> syncedDevices;

TEST(SystemDisk, ABulkSyncCoversEveryFileSystemInvolved) {
  Disk& disk = systemDisk();
  std::vector<std::string> directories;
  std::set<dev_t> devices;
  for (const std::string& above : {testing::TempDir(), std::string("/dev/shm/")}) {
    directories.push_back(above + "klamm_sync_" + std::to_string(systemRandom().next()));
    if (!disk.createDirectory(directories.back())) GTEST_SKIP() << "needs two writable file systems";
    struct stat info{};
    ASSERT_EQ(::stat(directories.back().c_str(), &info), 0);
    devices.insert(info.st_dev);
  }
  std::vector<std::string> files;
  for (int i = 0; i < 100; ++i) {
    files.push_back(directories[i < 60 ? 0 : 1] + "/" + std::to_string(i));
    ASSERT_TRUE(disk.write(files.back(), asBytes("x")));
  }
  ASSERT_TRUE(disk.remove(files[0]));
  syncedDevices.clear();
  EXPECT_TRUE(disk.sync(files));
  EXPECT_EQ(syncedDevices, devices);
  for (const std::string& directory : directories) ASSERT_TRUE(disk.removeAll(directory));
}

bool directoriesCannotBeSynced = false;

TEST(SystemDisk, ToleratesFileSystemsThatCannotSyncDirectories) {
  const std::string directory = testing::TempDir() + "klamm_shared_" + std::to_string(systemRandom().next());
  Disk& disk = systemDisk();
  ASSERT_TRUE(disk.createDirectory(directory));
  directoriesCannotBeSynced = true;
  EXPECT_TRUE(disk.replace(directory + "/file", asBytes("x")));
  directoriesCannotBeSynced = false;
  ASSERT_TRUE(disk.removeAll(directory));
}
#endif

TEST(SystemDisk, LocksWritesMapsAndLists) {
  const std::string directory = testing::TempDir() + "klamm_disk_" + std::to_string(systemRandom().next());
  Disk& disk = systemDisk();
  ASSERT_TRUE(disk.createDirectory(directory + "/a/b"));
  auto held = disk.lock(directory + "/.lock");
  ASSERT_TRUE(held);
  EXPECT_FALSE(disk.lock(directory + "/.lock")) << "even this process should not get the lock twice";
  held->reset();
  EXPECT_TRUE(disk.lock(directory + "/.lock"));

  const std::string path = directory + "/a/file";
  EXPECT_FALSE(disk.open(path, OpenMode::Read));
  auto file = *disk.open(path, OpenMode::Create);
  std::vector<BytesView> pieces(200, asBytes("0123456789"));
  ASSERT_TRUE(file->writeAt(5, pieces));
  EXPECT_EQ(*file->size(), 2005U);
  std::vector<std::byte> into(3000);
  EXPECT_EQ(*file->readAt(1995, into), 10U);
  EXPECT_EQ(asText(BytesView(into).first(10)), "0123456789");
  ASSERT_TRUE(file->truncate(100'000));
  EXPECT_EQ(*file->size(), 100'000U);
  ASSERT_TRUE(file->sync());
  ASSERT_TRUE(disk.replace(directory + "/a/text", asBytes("hello")));
  EXPECT_EQ(*disk.readText(directory + "/a/text"), "hello");
  const auto entries = *disk.list(directory + "/a");
  ASSERT_EQ(entries.size(), 3U);
  EXPECT_TRUE(entries[0].isDirectory);
  EXPECT_EQ(entries[1].name, "file");
  EXPECT_EQ(entries[2].size, 5U);
  ASSERT_TRUE(disk.rename(path, directory + "/a/other"));
  ASSERT_TRUE(disk.remove(directory + "/a/other"));
  ASSERT_TRUE(disk.remove(directory + "/a/other")) << "removing a missing file should succeed";
  ASSERT_TRUE(disk.removeAll(directory));
  EXPECT_FALSE(*disk.exists(directory));
}

}  // namespace
}  // namespace klamm::broker::log

#ifdef __linux__
/// Overrides the system's function to imitate a file system that cannot sync directories.
extern "C" int fsync(int descriptor) {
  struct stat info{};
  if (klamm::broker::log::directoriesCannotBeSynced && ::fstat(descriptor, &info) == 0 && S_ISDIR(info.st_mode)) {
    errno = EINVAL;
    return -1;
  }
  return static_cast<int>(::syscall(SYS_fsync, descriptor));
}

/// Overrides the system's function, because its calls cannot be observed in any other way.
extern "C" int syncfs(int descriptor) noexcept {
  struct stat info{};
  if (::fstat(descriptor, &info) == 0) klamm::broker::log::syncedDevices.insert(info.st_dev);
  return static_cast<int>(::syscall(SYS_syncfs, descriptor));
}
#endif
