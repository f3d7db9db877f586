// The test runs the jobs itself, in place of the workers.

#include "unit/producer/compression_harness.h"

namespace klamm::producer {
namespace {

using Strings = std::vector<std::string>;

class CompressionJobs : public CompressionHarness {
 protected:
  void startHeavy() {
    start();
    makeHeavy(compressor(), clock);
  }
  /// Returns how many batches were compressed.
  int runJobs() {
    int compressed = 0;
    while (const auto job = compressor().takeJob()) compressed += compressor().run(*job) > 0 ? 1 : 0;
    return compressed;
  }
  [[nodiscard]] std::size_t usedMemory() {
    return settings.bufferMemory - static_cast<std::size_t>(accumulator->pool().available());
  }
};

TEST_F(CompressionJobs, OnlyClosedBatchesHaveJobsAndThenNeedLessMemory) {
  start();
  ASSERT_TRUE(append(value('a')));
  EXPECT_FALSE(lastAppended.addedJob);
  ASSERT_TRUE(append(value('b')) && append(value('c')));
  EXPECT_TRUE(lastAppended.addedJob);
  EXPECT_EQ(usedMemory(), 3 * settings.batchSize);
  EXPECT_EQ(runJobs(), 2);
  EXPECT_EQ(compressor().waitingBytes(), 0U);
  EXPECT_LT(usedMemory(), 2 * settings.batchSize);
  sender->drive();
  for (const char letter : {'a', 'b', 'c'}) EXPECT_EQ(nextSentBatch().values, Strings{value(letter)});
}

TEST_F(CompressionJobs, UnderLightLoadTheSenderDoesNotWaitForAJob) {
  start();
  ASSERT_TRUE(append(value('a')) && append(value('b')));
  sender->drive();
  ASSERT_EQ(pendingRequestCount(), 2U);
  respondWithError(takeProduceRequest(), ErrorCode::NotEnoughReplicas);
  EXPECT_EQ(runJobs(), 0) << "the batch is in its queue again, but was encoded";
}

TEST_F(CompressionJobs, UnderHeavyLoadAnOpenBatchGrowsUntilItsJobRuns) {
  startHeavy();
  send("a");
  send("b");
  sender->drive();
  EXPECT_EQ(pendingRequestCount(), 0U);
  EXPECT_EQ(runJobs(), 1);
  send("c");
  EXPECT_EQ(nextSentBatch().values, (Strings{"a", "b"}));
  EXPECT_EQ(pendingRequestCount(), 0U);
}

TEST_F(CompressionJobs, ABatchThatIsCompressedFirstDoesNotOvertake) {
  startHeavy();
  for (const char letter : {'a', 'b', 'c'}) ASSERT_TRUE(append(value(letter)));
  const auto first = compressor().takeJob();
  ASSERT_EQ(runJobs(), 1);
  sender->drive();
  EXPECT_EQ(pendingRequestCount(), 0U);
  ASSERT_GT(compressor().run(*first), 0U);
  sender->drive();
  EXPECT_EQ(nextSentBatch().values, Strings{value('a')});
  EXPECT_EQ(nextSentBatch().values, Strings{value('b')});
}

TEST_F(CompressionJobs, ACompressedBatchDoesNotLinger) {
  settings.linger = 10s;
  startHeavy();
  send("a");
  {
    const RecordAccumulator::LingerSuspension flush(*accumulator);
    sender->drive();
  }
  ASSERT_EQ(runJobs(), 1);
  sender->drive();
  EXPECT_EQ(nextSentBatch().values, Strings{"a"});
}

TEST_F(CompressionJobs, LingeringBatchesStillShareARequest) {
  settings.linger = 5ms;
  start({1, 1});
  send("a", 0);
  clock.advance(4ms);
  send("b", 1);
  clock.advance(1ms);
  const TimePoint now = clock.now();
  makeHeavy(compressor(), clock);
  clock.advance(now - clock.now());
  sender->drive();
  ASSERT_EQ(runJobs(), 2);
  sender->drive();
  auto request = takeProduceRequest();
  EXPECT_EQ(batchesOf(request).size(), 2U);
  respondWithSuccess(std::move(request));
}

TEST_F(CompressionJobs, TheSenderCompressesAgainWhenTheLoadHasEnded) {
  startHeavy();
  advance(CompressionLoad::kMaxBalance);
  send("a");
  EXPECT_EQ(nextSentBatch().values, Strings{"a"});
}

TEST_F(CompressionJobs, WithoutThreadsTheSenderLeavesNothingToJobs) {
  settings.compressionThreads = 0;
  startHeavy();
  send("a");
  EXPECT_EQ(nextSentBatch().values, Strings{"a"});
}

TEST_F(CompressionJobs, ARetryNeedsNoJob) {
  startHeavy();
  send("a");
  ASSERT_EQ(runJobs(), 1);
  sender->drive();
  respondWithError(takeProduceRequest(), ErrorCode::NotEnoughReplicas);
  clock.advance(1s);
  makeHeavy(compressor(), clock);
  sender->drive();
  EXPECT_EQ(nextSentBatch().values, Strings{"a"});
  EXPECT_EQ(compressor().waitingBytes(), 0U);
}

TEST_F(CompressionJobs, ThePartsOfARejectedBatchKeepTheirSequences) {
  settings.idempotent = true;
  startHeavy();
  respondToProducerId();
  for (const char* text : {"a", "b"}) send(text);
  ASSERT_EQ(runJobs(), 1);
  sender->drive();
  respondWithError(takeProduceRequest(), ErrorCode::MessageTooLarge);
  for (const int sequence : {0, 1}) {
    ASSERT_EQ(runJobs(), 1);
    sender->drive();
    auto request = takeProduceRequest();
    EXPECT_EQ(onlyBatchOf(request).sequence, sequence);
    respondWithSuccess(std::move(request), sequence);
  }
  EXPECT_EQ(results, (Strings{"a@0", "b@1"}));
}

TEST_F(CompressionJobs, ABatchThatIsSplitLosesItsJob) {
  settings.adaptsBatchSize = true;
  startHeavy();
  constexpr std::size_t kRecords = 100;  // more than a topic's first batch may have
  send(value('a'));
  ASSERT_GT(compressor().waitingBytes(), 0U);
  for (std::size_t i = 1; i < kRecords; ++i) ASSERT_TRUE(append(value('a')));
  for (int turn = 0; turn < 100 && results.size() < kRecords; ++turn) {
    sender->drive();
    while (pendingRequestCount() > 0) respondWithSuccess(takeProduceRequest());
    EXPECT_LE(runJobs(), 1) << "the first part has the order of the original, and must be compressed only once";
  }
  EXPECT_EQ(results.size(), kRecords);
}

TEST_F(CompressionJobs, ACompressedBatchIsNotSplitIfItsRealSizeFitsTheLink) {
  settings.adaptsBatchSize = true;
  startHeavy();
  std::string noise(5000, 'x');
  for (char& c : noise) c = static_cast<char>(random->next());
  send(noise);
  ASSERT_EQ(runJobs(), 1);
  sender->drive();
  respondWithSuccess(takeProduceRequest());  // the link may now carry 20 kB
  accumulator->topics().find("t")->limit.onAccepted(1'000'000, clock.now());
  constexpr std::size_t kRecords = 500;
  send(value('a'));
  for (std::size_t i = 1; i < kRecords; ++i) ASSERT_TRUE(append(value('a')));
  ASSERT_EQ(runJobs(), 1);
  sender->drive();
  EXPECT_EQ(nextSentBatch().values.size(), kRecords);
}

TEST_F(CompressionJobs, AJobOutlivesItsBatch) {
  startHeavy();
  for (const char letter : {'a', 'b'}) send(value(letter));
  sender->abort({ErrorCode::Closed});
  EXPECT_EQ(results.size(), 2U);
  EXPECT_EQ(runJobs(), 0);
  EXPECT_EQ(usedMemory(), 0U);
}

TEST_F(CompressionJobs, AfterAFailedJobTheSenderReportsTheError) {
  startHeavy();
  settings.compression.type = static_cast<compress::CompressionType>(7);
  send("a");
  ASSERT_EQ(runJobs(), 1);
  sender->drive();
  sender->tick();
  EXPECT_EQ(results, Strings{"a!UNSUPPORTED_COMPRESSION_TYPE"});
}

TEST_F(CompressionJobs, ALargeBacklogCausesBackpressureUntilItIsTaken) {
  start();
  const std::string large(500'000, 'x');
  for (int i = 0; i < 8; ++i) ASSERT_TRUE(append(large));
  EXPECT_FALSE(compressor().backpressure().isFull());
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(append(large));
  EXPECT_TRUE(compressor().backpressure().isFull());
  EXPECT_EQ(runJobs(), 9);
  EXPECT_FALSE(compressor().backpressure().isFull());
}

}  // namespace
}  // namespace klamm::producer
