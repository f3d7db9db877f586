#include "consumer/fetch/decompression_helper.h"

#include <gtest/gtest.h>
#include <klamm/consumer_records.h>

#include <thread>

#include "consumer_fixture.h"

namespace klamm::consumer {
namespace {

using compress::CompressionType;

/// Batches of one record each, which compress to a little more than 20 kB. Threading: the test's thread.
struct Backlog {
  explicit Backlog(int count, CompressionType codec = CompressionType::Zstd, std::size_t valueSize = 10) {
    const auto random = seededRandom(1);
    std::string noise(20'000, '\0');
    for (char& byte : noise) byte = static_cast<char>(random->next());
    for (int offset = 0; offset < count; ++offset) {
      const Buffer batch = makeBatch({.baseOffset = offset, .codec = codec, .valueSize = valueSize, .header = noise});
      starts.push_back(bytes.size());
      bytes.insert(bytes.end(), batch.view().begin(), batch.view().end());
    }
  }
  [[nodiscard]] std::unique_ptr<FetchedPartition> fetch(std::int64_t offset = 0) const {
    return FetchedPartition::fromRecords(
        {.partition = std::make_shared<const TopicPartition>(kT0), .fetchOffset = offset, .checkCrcs = false},
        Buffer::unowned(bytes));
  }
  /// Afterwards, only the batches that have already been decompressed can be read.
  void damage(std::size_t first, std::size_t end) {
    for (; first < end; ++first) bytes[starts[first] + record::BatchHeader::kSize] = std::byte{0};
  }
  std::vector<std::byte> bytes;
  std::vector<std::size_t> starts;
};

struct DecompressingAhead : ::testing::Test {
  /// Takes up to `limit` records, checks them, and returns their number.
  std::size_t take(FetchedPartition& fetched, std::size_t limit = 1000) {
    std::int64_t offset = fetched.position();
    detail::FetchedRecords out;
    status = fetched.take(limit, out, nullptr, SIZE_MAX, &helper);
    for (const auto& record : recordsOf(out)) {
      EXPECT_EQ(record.offset, offset++);
      EXPECT_EQ(*record.value, valueAt(record.offset, record.value->size()));
    }
    return out.count;
  }
  void runTasks() {
    for (net::Task& task : std::exchange(tasks, {})) task();
  }

  Status status;
  std::vector<net::Task> tasks;
  DecompressionHelper helper{[this](net::Task task) { tasks.push_back(std::move(task)); }};
};

TEST_F(DecompressingAhead, DecompressesAllButTheBatchThatTheApplicationOpensNext) {
  for (const auto codec : {CompressionType::Zstd, CompressionType::Gzip}) {
    Backlog backlog(10, codec);
    const auto fetched = backlog.fetch();
    EXPECT_EQ(take(*fetched, 3), 3U);
    runTasks();
    backlog.damage(4, 10);
    EXPECT_EQ(take(*fetched), 7U);
    EXPECT_TRUE(fetched->drained());
  }
  Backlog backlog(10);
  const auto fetched = backlog.fetch();
  EXPECT_EQ(take(*fetched, 3), 3U);
  runTasks();
  backlog.damage(3, 4);
  EXPECT_EQ(take(*fetched), 0U);
}

TEST_F(DecompressingAhead, TheApplicationDoesNotWaitForABusyThread) {
  const Backlog backlog(120);
  auto fetched = backlog.fetch();
  EXPECT_EQ(take(*fetched), 120U);
  EXPECT_EQ(tasks.size(), 3U) << "one task for each window";
  fetched.reset();
  runTasks();
}

TEST_F(DecompressingAhead, ReportsADamagedBatchAtItsOffset) {
  Backlog backlog(10);
  backlog.damage(6, 7);
  const auto fetched = backlog.fetch();
  EXPECT_EQ(take(*fetched, 1), 1U);
  runTasks();
  EXPECT_EQ(take(*fetched), 5U);
  EXPECT_EQ(take(*fetched), 0U);
  ASSERT_FALSE(status);
  EXPECT_EQ(status.error().code(), ErrorCode::CorruptMessage);
  EXPECT_EQ(fetched->position(), 6);
}

TEST_F(DecompressingAhead, StopsAtTheLimitOfDecompressedBytes) {
  Backlog backlog(6, CompressionType::Zstd, BatchWindow::kMaxDecompressed * 2 / 5);
  const auto fetched = backlog.fetch();
  EXPECT_EQ(take(*fetched, 1), 1U);
  runTasks();
  backlog.damage(3, 6);
  EXPECT_EQ(take(*fetched), 2U) << "only the last two batches fit";
}

TEST_F(DecompressingAhead, KeepsOneWindowAndNeverRestartsAnAbandonedOne) {
  Backlog backlog(10);
  const auto paused = backlog.fetch();
  EXPECT_EQ(take(*paused, 1), 1U);
  runTasks();
  const auto other = backlog.fetch();
  EXPECT_EQ(take(*other, 1), 1U);
  EXPECT_TRUE(tasks.empty());

  paused->abandonWindow();
  EXPECT_EQ(take(*other, 1), 1U);
  runTasks();
  backlog.damage(5, 10);
  EXPECT_EQ(take(*paused), 4U) << "its decompressed batches should have been freed";
  EXPECT_TRUE(tasks.empty());
  EXPECT_EQ(take(*other), 8U);
}

TEST_F(DecompressingAhead, WakesNoThreadForFewBytesOrAFastCodec) {
  for (const Backlog& backlog : {Backlog(4), Backlog(10, CompressionType::None), Backlog(10, CompressionType::Lz4)})
    EXPECT_EQ(take(*backlog.fetch()), backlog.starts.size());
  EXPECT_TRUE(tasks.empty());
}

TEST_F(DecompressingAhead, ReturnsEachRecordOnceWhileAnotherThreadDecompresses) {
  const Backlog backlog(50, CompressionType::Zstd, 100'000);
  for (int round = 0; round < 10; ++round) {
    const auto fetched = backlog.fetch(round);
    EXPECT_EQ(take(*fetched, 1), 1U);
    std::thread thread([task = std::move(std::exchange(tasks, {}).at(0))]() mutable { task(); });
    EXPECT_EQ(take(*fetched), static_cast<std::size_t>(49 - round));
    thread.join();
  }
}

TEST(BatchWindow, KeepsALimitedNumberOfTinyBatches) {
  const Buffer batches = joined(std::vector(2000, makeBatch({.codec = CompressionType::Zstd})));
  BatchWindow window(batches);
  window.decompress();
  int ready = 0;
  for (record::BatchReader reader(batches); !reader.rest().empty();) ready += window.take(**reader.next()) ? 1 : 0;
  EXPECT_EQ(ready, 1024);
}

TEST(PollOfACompressedBacklog, UsesTheIoThreadUnlessItsMemoryIsRationed) {
  const Backlog backlog(10);
  for (const bool isRationed : {false, true}) {
    ConsumerSettings settings;
    settings.reset.kind = ResetPolicy::Kind::Earliest;
    settings.maxPollRecords = 1;
    ConsumerFixture fixture(settings, /*group=*/false);
    for (record::BatchReader reader(Buffer::unowned(backlog.bytes)); !reader.rest().empty();)
      fixture.broker.logs[kT0].push_back((*reader.next())->bytes());
    fixture.broker.ends[kT0] = 10;
    if (isRationed) ParallelAccess(*fixture.backend).limitFetches({.sumOfShares = 1'000'000'000});
    ASSERT_TRUE(fixture.backend->assign({kT0}));
    fixture.prefetch();
    fixture.isBusy = true;
    EXPECT_EQ(fixture.poll().size(), 1U);
    EXPECT_EQ(fixture.waiting.size(), isRationed ? 0U : 1U);
    fixture.runPostedTasks();
  }
}

}  // namespace
}  // namespace klamm::consumer
