// Tests which batches a request takes along.

#include "unit/producer/sender_harness.h"

namespace klamm::producer {
namespace {

using Partitions = std::vector<std::int32_t>;

class LingeringBatches : public SenderHarness {
 protected:
  void SetUp() override {
    settings.idempotent = false;
    settings.linger = 50ms;
    settings.batchSize = 300;
    start({1, 1, 1, 2});
  }
  /// Fills a batch, and leaves one record in the next.
  void fill(std::int32_t partition) {
    send(std::string(150, 'x'), partition);
    send(std::string(150, 'y'), partition);
  }
  /// Answers the only request, and returns its partitions.
  Partitions respondToNext(ErrorCode error = ErrorCode::None) {
    EXPECT_EQ(pendingRequestCount(), 1U);
    TakenRequest request = takeProduceRequest();
    Partitions partitions;
    for (const SentBatch& batch : batchesOf(request)) partitions.push_back(batch.partition);
    respondWithError(std::move(request), error);
    return partitions;
  }
};

TEST_F(LingeringBatches, JoinARequestToTheirBroker) {
  send("a", 0);
  advance(30ms);
  send("b", 1);
  send("c", 3);
  advance(10ms);
  send("d", 2);
  advance(10ms);
  EXPECT_EQ(respondToNext(), (Partitions{0, 1, 2}));
  advance(29ms);
  EXPECT_EQ(pendingRequestCount(), 0U) << "the other broker's batch should linger on";
  advance(1ms);
  EXPECT_EQ(respondToNext(), Partitions{3});
}

TEST_F(LingeringBatches, LeaveNoTimerBehind) {
  send("a", 0);
  advance(30ms);
  send("b", 1);
  advance(20ms);
  EXPECT_EQ(respondToNext(), (Partitions{0, 1}));
  EXPECT_GT(wakeAt, clock.now() + 1s);
}

TEST_F(LingeringBatches, JoinAFullBatchUnlessItIsPartOfABurst) {
  send("a", 1);
  fill(0);
  EXPECT_EQ(respondToNext(), (Partitions{0, 1}));
  send("b", 1);
  send("c", 2);
  for (int millis = 1; millis < 50; ++millis) {
    advance(1ms);
    send(std::string(150, 'z'), 0);
    EXPECT_EQ(respondToNext(), Partitions{0});
  }
  advance(1ms);
  EXPECT_EQ(respondToNext().size(), 3U) << "the end of a linger should take the youngest batch along too";
}

TEST_F(LingeringBatches, DoNotIncludeARetryDuringItsBackoff) {
  send("a", 0);
  advance(50ms);
  EXPECT_EQ(respondToNext(ErrorCode::NotEnoughReplicas), Partitions{0});
  send("b", 1);
  advance(50ms);
  EXPECT_EQ(respondToNext(), Partitions{1});
}

TEST_F(LingeringBatches, AreFoundWithTheNextMetadataIfTheirMarkWasMissed) {
  send("a", 0);
  std::vector<BatchQueue*> lost;
  accumulator->takeInbox(lost);
  for (BatchQueue* queue : lost) {
    const SpinGuard guard(queue->lock);
    queue->listed = false;
  }
  advance(1s);
  ASSERT_EQ(pendingRequestCount(), 0U);
  metadata.setTopic("t", {1, 1, 1, 2});
  EXPECT_EQ(respondToNext(), Partitions{0});
}

TEST_F(LingeringBatches, LeaveOnTimeBehindAnUnansweredFullBatch) {
  fill(0);
  EXPECT_EQ(nextSentBatch().values.size(), 1U);
  advance(50ms);
  EXPECT_EQ(respondToNext(), Partitions{0});
}

using SlowBrokers = SenderHarness;

TEST_F(SlowBrokers, APartitionIsUsableAgainOnceItsBatchWasTakenAlong) {
  settings.idempotent = false;
  settings.linger = 50ms;
  settings.maxInFlight = 1;
  settings.availabilityTimeout = 10ms;
  start({1, 1, 1});
  send("a", 0);
  advance(50ms);
  TakenRequest first = takeProduceRequest();
  send("b", 1);
  advance(20ms);
  send("c", 2);
  const LeaderHints& hints = lastAppended.queue->hints;
  {
    const RecordAccumulator::LingerSuspension flush(*accumulator);
    sender->drive();
  }
  EXPECT_TRUE(hints.slow);
  respondWithError(std::move(first), ErrorCode::None);
  advance(30ms);
  TakenRequest second = takeProduceRequest();
  EXPECT_EQ(batchesOf(second).size(), 2U);
  respondWithError(std::move(second), ErrorCode::None);
  EXPECT_FALSE(hints.slow);
}

}  // namespace
}  // namespace klamm::producer
