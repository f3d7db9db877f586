// Checks that poll() and iteration allocate per call, never per record.

#include <gtest/gtest.h>
#include <klamm/consumer_records.h>

#include <new>

#include "client/errors/cause.h"
#include "consumer_fixture.h"
#include "support/process/allocations.h"

namespace klamm::consumer {
namespace {

using klamm::test::allocationCount;
using klamm::test::failAllocations;
using klamm::test::stopFailingAllocations;

using ByteRecords = ConsumerRecords<BytesView, BytesView>;

/// Returns the number of allocations needed to poll and iterate over `perPoll` records.
std::size_t allocationsOfOnePoll(std::size_t perPoll, compress::CompressionType codec) {
  ConsumerSettings settings;
  settings.reset.kind = ResetPolicy::Kind::Earliest;
  settings.maxPollRecords = perPoll;
  ConsumerFixture fixture(settings, /*group=*/false);
  const TopicPartition partition{"t", 0};
  fixture.broker.logs[partition].push_back(makeBatch({.count = 5000, .codec = codec}));
  fixture.broker.ends[partition] = 5000;
  EXPECT_TRUE(fixture.backend->assign({partition}));
  for (int warm = 0; warm < 3; ++warm) EXPECT_EQ(fixture.poll().size(), perPoll);
  const std::size_t before = allocationCount();
  std::size_t bytes = 0;
  {
    detail::SharedResult out;
    EXPECT_TRUE(fixture.backend->poll(Millis(0), out));
    const ByteRecords records(std::move(out));
    EXPECT_EQ(records.count(), perPoll);
    for (const auto& record : records) {
      bytes += record.key->size() + record.value->size();
      for (const Header& header : record.headers) bytes += header.key.size();
    }
  }
  EXPECT_GT(bytes, perPoll * 10);
  return allocationCount() - before;
}

TEST(ConsumerAllocations, DoNotDependOnRecordCount) {
  for (const auto codec : {compress::CompressionType::None, compress::CompressionType::Lz4}) {
    const std::size_t forOneRecord = allocationsOfOnePoll(1, codec);
    EXPECT_EQ(allocationsOfOnePoll(1000, codec), forOneRecord);
    EXPECT_LE(forOneRecord, 5U) << "should allocate only for the records' partitions, runs and owners";
  }
}

/// Returns the number of allocations that the I/O thread needs to fetch again after a poll() has freed the buffer.
std::size_t allocationsOfHeldFetch(int pausedTopics) {
  ConsumerSettings settings;
  settings.reset.kind = ResetPolicy::Kind::Earliest;
  settings.fetch.partitionMaxBytes = 1;
  ConsumerFixture fixture(settings, /*group=*/false);
  fixture.broker.append({"t", 0}, 2);
  TopicPartitions partitions;
  for (int i = 0; i < pausedTopics; ++i) {
    partitions.push_back({"idle" + std::to_string(i), 0});
    fixture.metadata.setTopic(partitions.back().topic, 1);
  }
  const TopicPartitions paused = partitions;
  partitions.push_back({"t", 0});
  EXPECT_TRUE(fixture.backend->assign(partitions));
  EXPECT_TRUE(fixture.backend->pause(paused));
  fixture.prefetch();
  fixture.isBusy = true;
  EXPECT_EQ(fixture.poll().size(), 2U);
  EXPECT_EQ(fixture.waiting.size(), 1U);
  const std::size_t before = allocationCount();
  for (net::Task& task : std::exchange(fixture.waiting, {})) task();
  const std::size_t count = allocationCount() - before;
  fixture.broker.append({"t", 0}, 3);
  fixture.broker.respondToPending(fixture.network);
  EXPECT_EQ(fixture.poll().size(), 3U);
  fixture.runPostedTasks();
  return count;
}

TEST(ConsumerAllocations, HeldFetchDoesNotDependOnIdleTopics) {
  EXPECT_EQ(allocationsOfHeldFetch(50), allocationsOfHeldFetch(1));
}

TEST(ConsumerAllocations, AFailedIoThreadStopsWatchingTheMetadata) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  fixture.poll();
  auto waiters = std::exchange(fixture.metadata.waiters_, {});
  ASSERT_EQ(waiters.size(), 1U);
  fixture.shared->fail(client::outOfMemory());
  waiters.front()(klamm::fail(client::outOfMemory()));
  EXPECT_TRUE(fixture.metadata.waiters_.empty()) << "a real client would call it at once, until the stack overflows";
  EXPECT_EQ(fixture.pollError().code(), ErrorCode::Cancelled);
}

/// A group's only member, which reads two partitions of eight records each.
struct SoleMember {
  SoleMember() : fixture(settings()) {
    fixture.broker.assignment = partitions;
    for (const TopicPartition& partition : partitions) {
      fixture.broker.append(partition, 4);
      fixture.broker.logs[partition].push_back(
          makeBatch({.baseOffset = 4, .count = 4, .codec = compress::CompressionType::Lz4}));
      fixture.broker.ends[partition] = 8;
    }
  }
  static ConsumerSettings settings() {
    ConsumerSettings settings;
    settings.reset.kind = ResetPolicy::Kind::Earliest;
    settings.autoCommitInterval = Duration::zero();
    settings.maxPollRecords = 5;
    return settings;
  }
  /// Checks that each partition's records are consecutive.
  void expectConsecutive(const ConsumerRecords<Bytes, Bytes>& records, const std::string& when) {
    for (const auto& record : records) {
      std::int64_t& wanted = next[{std::string(record.topic), record.partition}];
      EXPECT_EQ(record.offset, wanted) << when;
      wanted = record.offset + 1;
    }
  }
  void expectEverythingRead(const std::string& when) {
    for (const TopicPartition& partition : partitions) EXPECT_EQ(next[partition], 8) << when;
    const MutexLock lock(fixture.shared->mutex);
    EXPECT_EQ(fixture.shared->commitsInFlight, 0U) << "close() would wait for these commits; " << when;
  }

  const TopicPartitions partitions{{"t", 0}, {"t", 1}};
  ConsumerFixture fixture;
  std::map<TopicPartition, std::int64_t> next;
};

/// Fails one allocation of one poll(). Returns false if that allocation is never reached.
bool readsEverythingDespiteFailure(int poll, int allocation) {
  const std::string when = "allocation " + std::to_string(allocation) + " of poll " + std::to_string(poll);
  SoleMember member;
  ConsumerFixture& fixture = member.fixture;
  EXPECT_TRUE(fixture.backend->subscribe({"t"}, {}));
  bool failed = false;
  for (int n = 0; n < poll + 10; ++n) {
    ConsumerRecords<Bytes, Bytes> records;
    fixture.isBusy = true;  // keeps the I/O thread's allocations out of the count
    if (n == poll) failAllocations(allocation);
    try {
      detail::SharedResult out;
      (void)fixture.backend->poll(Millis(0), out);
      records = ConsumerRecords<Bytes, Bytes>(std::move(out));
    } catch (const std::bad_alloc&) {
    }
    failed = stopFailingAllocations() || failed;
    fixture.runPostedTasks();
    fixture.expireFetches();
    member.expectConsecutive(records, when);
  }
  member.expectEverythingRead(when);
  return failed;
}

TEST(ConsumerAllocations, FailureInPollNeitherSkipsNorRepeatsRecords) {
  for (int poll = 0; poll < 5; ++poll) {
    int allocation = 0;
    while (readsEverythingDespiteFailure(poll, allocation) && !::testing::Test::HasFailure())
      ASSERT_LT(++allocation, 200);
  }
}

TEST(DecompressionHelper, ALackOfMemoryDoesNotFailTheIoThread) {
  const Buffer batch = makeBatch({.codec = compress::CompressionType::Zstd});
  const Buffer following = joined(std::vector(DecompressionHelper::kMinWindow / batch.size() + 1, batch));
  net::Task task;
  DecompressionHelper helper([&](net::Task posted) { task = std::move(posted); });
  const auto window = helper.start(*record::BatchHeader::parse(batch), following);
  ASSERT_TRUE(window);
  failAllocations(0);
  EXPECT_NO_THROW(task());
  EXPECT_TRUE(stopFailingAllocations());
}

}  // namespace
}  // namespace klamm::consumer
