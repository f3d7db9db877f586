// What one poll takes from the buffer, and whose turn comes next.

#include "base/format.h"
#include "consumer_fixture.h"

namespace klamm::consumer {
namespace {

using namespace std::chrono_literals;
using compress::CompressionType;

/// Reads t-0 to t-2 without a group. The test adds records to its buffer.
struct BufferedReader : ConsumerFixture {
  explicit BufferedReader(std::size_t maxPollRecords) : ConsumerFixture(settingsWith(maxPollRecords), /*group=*/false) {
    EXPECT_TRUE(backend->assign({kT0, kT1, {"t", 2}}));
    prefetch();
  }
  static ConsumerSettings settingsWith(std::size_t maxPollRecords) {
    ConsumerSettings settings = earliest();
    settings.maxPollRecords = maxPollRecords;
    return settings;
  }

  /// Delivers one response, with `batches` such batches.
  void arrive(std::int32_t index, TestBatch batch, int batches = 1) {
    const TopicPartition partition{"t", index};
    for (int i = 0; i < batches; ++i) {
      batch.baseOffset = std::exchange(broker.ends[partition], broker.ends[partition] + batch.count);
      broker.logs[partition].push_back(makeBatch(batch));
    }
    run();
  }
  /// Polls, and returns each partition's offsets, as in "t-0 3-5, t-1 0-0".
  std::string take(const detail::PollOptions& options = {}) {
    detail::FetchedRecords out;
    if (const Status polled = backend->poll(0ms, out, options); !polled)
      return std::string(errorName(polled.error().code()));
    std::vector<std::string> runs;
    for (const detail::PartitionRun& run : out.partitions) {
      EXPECT_EQ(run.count, static_cast<std::size_t>(run.next.offset - run.from));
      runs.push_back(formatted("{} {}-{}", run.partition->toString(), run.from, run.next.offset - 1));
    }
    return joinedWith(runs, ", ");
  }
};

TEST(PollOfATrickle, ReturnsAllThatHasArrivedWithEachPartitionOnce) {
  BufferedReader reader(500);
  for (int i = 0; i < 30; ++i) reader.arrive(i % 3, {});
  EXPECT_EQ(reader.take(), "t-0 0-9, t-1 0-9, t-2 0-9");
}

TEST(PollOfATrickle, ReturnsAllThatWasPutBackButNothingNewer) {
  BufferedReader reader(500);
  for (int i = 0; i < 6; ++i) reader.arrive(i % 2, {});
  EXPECT_EQ(reader.take({.onlyTakes = true}), "t-0 0-2, t-1 0-2");
  reader.arrive(2, {});
  ASSERT_TRUE(reader.backend->putBack(kT1, {.offset = 0}));
  ASSERT_TRUE(reader.backend->putBack(kT0, {.offset = 1}));
  EXPECT_EQ(reader.take({.onlyTakes = true}), "t-0 1-2, t-1 0-2");
  EXPECT_EQ(reader.take({.onlyTakes = true}), "t-2 0-0");
}

TEST(Turns, NoRecordWaitsForAnotherPartitionsWholeBacklog) {
  BufferedReader reader(10);
  reader.arrive(0, {.count = 100});
  reader.arrive(1, {.count = 5}, 20);
  reader.arrive(2, {});
  EXPECT_EQ(reader.take(), "t-0 0-9");
  EXPECT_EQ(reader.take(), "t-1 0-9");
  EXPECT_EQ(reader.take(), "t-2 0-0, t-0 10-18");
}

TEST(Turns, APartitionThatHasCaughtUpDoesNotStarveABacklog) {
  BufferedReader reader(10);
  reader.arrive(0, {.count = 9});
  reader.arrive(1, {.count = 100});
  EXPECT_EQ(reader.take(), "t-0 0-8, t-1 0-0");
  reader.arrive(0, {.count = 9});
  EXPECT_EQ(reader.take(), "t-1 1-10");
}

TEST(Turns, ThePollAfterARejectedRecordFails) {
  struct RejectsTheThirdOfT0 final : detail::RecordDecoder {
    std::int32_t decode(const TopicPartition& partition, const detail::RecordRun& run,
                        const std::shared_ptr<const void>&, std::size_t) override {
      const auto first = static_cast<std::int32_t>(detail::decodeRecord(run, run.first).offset);
      return partition == kT0 ? 2 - first : run.count;
    }
  } decoder;
  BufferedReader reader(10);
  reader.arrive(0, {.count = 5});
  reader.arrive(1, {.count = 5});
  EXPECT_EQ(reader.take({.decoder = &decoder}), "t-0 0-1");
  EXPECT_EQ(reader.take({.decoder = &decoder}), errorName(ErrorCode::SerializationFailed));
}

TEST(Turns, ALargeDecompressedBatchIsFinishedFirst) {
  BufferedReader reader(2);
  reader.arrive(0, {.count = 3, .codec = CompressionType::Lz4, .valueSize = 6'000'000}, 2);
  reader.arrive(1, {.count = 10});
  EXPECT_EQ(reader.take(), "t-0 0-1");
  EXPECT_EQ(reader.take(), "t-0 2-2, t-1 0-0");
}

TEST(Turns, LastLongerButNotLongWhileTheIoThreadDecompresses) {
  BufferedReader reader(1);
  std::string noise(30'000, ' ');
  for (char& byte : noise) byte = static_cast<char>(reader.random->next());
  reader.arrive(0, {.codec = CompressionType::Zstd, .header = noise}, 10);
  reader.arrive(1, {});
  EXPECT_EQ(reader.take(), "t-0 0-0");
  reader.advance(1s);
  EXPECT_EQ(reader.take(), "t-0 1-1");
  EXPECT_EQ(reader.take(), "t-1 0-0");
}

}  // namespace
}  // namespace klamm::consumer
