// The settings for flushing, compression and preallocation, on a complete node.

#include <sys/stat.h>

#include <filesystem>

#include "base/platform/files.h"
#include "unit/node/running_node.h"

namespace klamm::broker {
namespace {

const TopicPartition kFirstOrders{"orders", 0};

void alter(RunningNode& node, image::ConfigResourceType type, const char* name, const char* key, const char* value) {
  node.node->context().controller.incrementalAlterConfigs(
      {{{static_cast<std::int8_t>(type), name, {{key, 0, value}}}}},
      [](const auto& response) { EXPECT_EQ(response.responses.at(0).errorCode, ErrorCode::None); });
  node.advance();
}

/// Starts an append to "orders". Its outcome appears once the broker responds.
std::shared_ptr<std::optional<ErrorCode>> startAppend(RunningNode& node, std::int16_t acks) {
  auto outcome = std::make_shared<std::optional<ErrorCode>>();
  node.node->context().replicas.append(kFirstOrders, batchOf({.valueBytes = 5000}), {.requiredAcks = acks},
                                       [outcome](const log::AppendResult& result) { *outcome = result.error.code(); });
  return outcome;
}

/// Cuts the power right after three acknowledged appends to a new topic. Returns the number of records that survive.
std::int64_t survivors(std::uint64_t seed, const char* flushMessages) {
  const char* const indexBytes = seed % 4 < 2 ? "12" : "1000";  // 12: each append starts a segment
  const config::BrokerConfig::Entries settings{
      {"log.dirs", "/data"}, {"log.flush.interval.messages", flushMessages}, {"log.index.size.max.bytes", indexBytes}};
  FaultyDisk disk(seed);
  {
    RunningNode node(disk, settings);
    EXPECT_EQ(node.create("orders"), ErrorCode::None);
    for (int i = 0; i < 3; ++i) {
      const auto outcome = startAppend(node, seed % 2 == 0 ? 1 : -1);
      node.worker.hold = true;  // no flush that starts later may help
      node.advance();
      EXPECT_EQ(*outcome, ErrorCode::None);
      if (i < 2) node.worker.release();
    }
    disk.endProcessAfter(0);
  }
  disk.losePower();
  RunningNode again(disk, settings, "two");
  again.advance();
  return again.end("orders");
}

TEST(NodeFlush, AcknowledgedRecordsSurviveAPowerLoss) {
  bool losesWithout = false;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    EXPECT_EQ(survivors(seed, "1"), 3) << "seed " << seed;
    losesWithout = losesWithout || survivors(seed, "4") < 3;
  }
  EXPECT_TRUE(losesWithout);
}

TEST(NodeFlush, AFailedSyncFailsTheRequestAndIsNeverRetried) {
  FaultyDisk disk(1);
  RunningNode node(disk);
  ASSERT_EQ(node.create("orders"), ErrorCode::None);
  alter(node, image::ConfigResourceType::Topic, "orders", "flush.messages", "1");
  disk.failCall(klamm::test::DiskCall::Sync, "/data/orders-0", 0);
  const auto failed = startAppend(node, 1);
  node.advance(std::chrono::seconds(2));
  EXPECT_EQ(*failed, ErrorCode::KafkaStorageError);
  EXPECT_EQ(*startAppend(node, 1), ErrorCode::KafkaStorageError);
}

TEST(NodeFlush, TheSchedulerIntervalIsTheDefaultDelayAndCheckpointsKeepTheirIntervals) {
  for (const char* key : {"log.flush.offset.checkpoint.interval.ms", "log.flush.start.offset.checkpoint.interval.ms"}) {
    MemoryDisk disk;
    RunningNode node(disk, {{"log.dirs", "/data"}, {"log.flush.scheduler.interval.ms", "300"}, {key, "100"}});
    ASSERT_EQ(node.create("orders"), ErrorCode::None);
    ASSERT_FALSE(node.produce("orders").error);
    ASSERT_TRUE(node.node->context().replicas.deleteRecords(kFirstOrders, 4));
    node.advance(Millis(100));
    EXPECT_THAT(disk.text("/data/log-start-offset-checkpoint"), HasSubstr("orders 0 4"));
    EXPECT_THAT(disk.text("/data/recovery-point-offset-checkpoint"), HasSubstr("orders 0 0"));
    node.advance(Millis(300));
    EXPECT_THAT(disk.text("/data/recovery-point-offset-checkpoint"), HasSubstr("orders 0 10"));
  }
}

TEST(NodeCompression, FollowsTheBrokerDefaultAndTheTopicAtRunTime) {
  MemoryDisk disk;
  RunningNode node(disk, {{"log.dirs", "/data"}, {"compression.gzip.level", "2"}, {"compression.lz4.level", "5"}});
  ASSERT_EQ(node.create("orders"), ErrorCode::None);
  const auto& compression = node.node->context().replicas.find(kFirstOrders)->log().config().compression;
  const auto describe = [&] {
    return compression
               ? formatted("{} {}", compress::compressionName(compression->type), compression->level.value_or(0))
               : "producer";
  };
  EXPECT_EQ(describe(), "producer");
  alter(node, image::ConfigResourceType::Broker, "", "compression.type", "gzip");
  EXPECT_EQ(describe(), "gzip 2");
  alter(node, image::ConfigResourceType::Topic, "orders", "compression.zstd.level", "-7");
  for (const auto& [type, expected] : {std::pair{"lz4", "lz4 5"},
                                       {"zstd", "zstd -7"},
                                       {"snappy", "snappy 0"},
                                       {"uncompressed", "none 0"},
                                       {"producer", "producer"}}) {
    alter(node, image::ConfigResourceType::Topic, "orders", "compression.type", type);
    EXPECT_EQ(describe(), expected);
  }
}

/// Uses the real file system.
class NodePreallocation : public testing::Test {
 protected:
  static constexpr std::uint64_t kSegmentBytes = 4 << 20;

  NodePreallocation() { EXPECT_NE(::mkdtemp(directory_.data()), nullptr); }
  ~NodePreallocation() override { std::filesystem::remove_all(directory_); }
  [[nodiscard]] std::string segment(std::int64_t base) const {
    return directory_ + "/data/orders-0/" + log::segmentFileName(base, ".log");
  }
  static bool isReserved(const std::string& path) {
    struct stat info{};
    EXPECT_EQ(::stat(path.c_str(), &info), 0) << path;
    EXPECT_LT(info.st_size, 10'000) << "the file should hold only its records";
    return static_cast<std::uint64_t>(info.st_blocks) * 512 >= kSegmentBytes;
  }

  std::string directory_ = testing::TempDir() + "klamm-preallocate-XXXXXX";
  std::unique_ptr<log::Disk> disk_ = log::makeSystemDisk(/*syncs=*/false);
};

TEST_F(NodePreallocation, ReservesSpaceUntilTheSegmentRollsOrCloses) {
  const auto probe = disk_->open(directory_ + "/probe", log::OpenMode::Create).value();
  if (platform::reserveSpace(probe->handle()->descriptor(), 1) != 0) GTEST_SKIP() << "cannot preallocate";
  RunningNode node(*disk_, {{"log.dirs", directory_ + "/data"}, {"log.segment.bytes", std::to_string(kSegmentBytes)}});
  ASSERT_EQ(node.refused, "");
  ASSERT_EQ(node.create("orders"), ErrorCode::None);
  ASSERT_FALSE(node.produce("orders").error);
  EXPECT_FALSE(isReserved(segment(0)));
  alter(node, image::ConfigResourceType::Topic, "orders", "preallocate", "true");
  ASSERT_FALSE(node.produce("orders").error);
  EXPECT_TRUE(isReserved(segment(0)));
  const auto written = std::filesystem::last_write_time(segment(0)) - std::chrono::hours(1);
  std::filesystem::last_write_time(segment(0), written);
  ASSERT_TRUE(node.node->context().replicas.find(kFirstOrders)->log().roll(0));
  EXPECT_FALSE(isReserved(segment(0)));
  EXPECT_TRUE(std::filesystem::last_write_time(segment(0)) == written);
  ASSERT_FALSE(node.produce("orders").error);
  EXPECT_TRUE(isReserved(segment(20)));
  node.stop();
  EXPECT_FALSE(isReserved(segment(20)));
}

TEST_F(NodePreallocation, NeverTakesMostOfTheFreeSpace) {
  const auto file = disk_->open(directory_ + "/file", log::OpenMode::Create).value();
  file->reserve(std::filesystem::space(directory_).available / 4);
  EXPECT_FALSE(isReserved(directory_ + "/file"));
}

}  // namespace
}  // namespace klamm::broker
