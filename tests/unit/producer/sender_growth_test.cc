// Batches that grow because batch.size is not set.

#include <gmock/gmock.h>

#include <algorithm>

#include "unit/producer/sender_harness.h"

namespace klamm::producer {
namespace {

/// Records have 1,000 bytes, so that 16 fit in batch.size.
class Growth : public SenderHarness {
 protected:
  Growth() {
    settings.adaptsBatchSize = true;
    settings.reservesIncrementally = true;
    settings.linger = 5ms;
  }

  /// Starts the producer and has one record acknowledged.
  void open(std::size_t partitions = 1) {
    start(std::vector<client::NodeId>(partitions, 1));
    send("first");
    if (settings.idempotent) respondToProducerId();
    advance(5ms);
    respondWithSuccess(takeProduceRequest());
    results.clear();
  }
  /// Appends records while the sender does not run.
  void fill(int records, std::int32_t partition = 0) {
    for (int i = 0; i < records; ++i) {
      ASSERT_TRUE(append(valueOf(sent), partition));
      ++sent;
    }
  }
  TakenRequest sendAll(int records) {
    fill(records);
    sender->drive();
    return takeProduceRequest();
  }
  [[nodiscard]] static std::string valueOf(int number) {
    std::string value = std::to_string(number);
    value.resize(1000, '.');
    return value;
  }
  /// Plays a broker with max.message.bytes of `limit` until all is sent. Returns the size of each batch in records,
  /// negated if it was rejected.
  std::vector<int> serve(int limit = 2000) {
    std::vector<int> sizes;
    for (advance(200ms); pendingRequestCount() > 0; advance(200ms)) {
      TakenRequest taken = takeProduceRequest();
      const std::vector<std::string> values = onlyBatchOf(taken).values;
      const int count = static_cast<int>(values.size());
      sizes.push_back(count > limit ? -count : count);
      if (count > limit) {
        respondWithError(std::move(taken), ErrorCode::MessageTooLarge);
        continue;
      }
      for (const std::string& value : values) {
        EXPECT_EQ(value, valueOf(stored));
        ++stored;
      }
      respondWithSuccess(std::move(taken), 1 + stored - count);
    }
    return sizes;
  }
  [[nodiscard]] std::ptrdiff_t resultsEndingIn(std::string_view end) const {
    return std::count_if(results.begin(), results.end(),
                         [end](const std::string& result) { return result.ends_with(end); });
  }
  /// Returns the number of records in each pending request, and acknowledges them all.
  std::vector<int> acknowledgePending() {
    std::vector<TakenRequest> pending;
    while (pendingRequestCount() > 0) pending.push_back(takeProduceRequest());
    std::vector<int> sizes;
    for (TakenRequest& taken : pending) {
      sizes.push_back(static_cast<int>(onlyBatchOf(taken).values.size()));
      respondWithSuccess(std::move(taken));
    }
    return sizes;
  }
  /// Sends each of these batches while the earlier ones have no response.
  void sendApart(std::initializer_list<int> sizes, std::int32_t partition = 0) {
    for (const int records : sizes) {
      fill(records, partition);
      sender->drive();
      advance(5ms);
    }
  }
  /// Ends the next attempts without a response.
  void lose(int attempts, ErrorCode error) {
    for (int i = 0; i < attempts; ++i) {
      takeProduceRequest().fail(error);
      advance(2s);
    }
  }
  /// Expects that the next request has only the record with this number, under sequence 1.
  TakenRequest takeProbe(int number) {
    TakenRequest taken = takeProduceRequest();
    EXPECT_EQ(onlyBatchOf(taken).values, std::vector{valueOf(number)});
    EXPECT_EQ(onlyBatchOf(taken).sequence, 1);
    return taken;
  }
  /// Returns the largest batch of a new backlog, once every size that failed is forgotten.
  int largestBatchLater() {
    advance(std::chrono::minutes(11));
    stored = sent;
    fill(8000);
    sender->drive();
    return std::ranges::max(serve());
  }
  void turnOffIdempotence() {
    settings.idempotent = false;
    settings.acks = Acks::Leader;
  }

  int sent = 0;
  int stored = 0;
};

TEST_F(Growth, ABacklogLeavesInBatchesThatQuadrupleUpToTheRequestSize) {
  open();
  fill(5000);
  sender->drive();
  const std::vector<int> sizes = serve();
  EXPECT_EQ(sizes.front(), 64);
  EXPECT_EQ(*std::max_element(sizes.begin(), sizes.end()), 990);
  EXPECT_LT(sizes.size(), 30U);
  EXPECT_EQ(stored, 5000);
  EXPECT_EQ(accumulator->pool().available(), static_cast<std::int64_t>(settings.bufferMemory));
}

TEST_F(Growth, ABatchIsSentAtBatchSizeUnlessARequestHasJustLeft) {
  open();
  const auto sendBatchSize = [this] {
    for (int i = 0; i < 17; ++i) {
      send(valueOf(sent));
      ++sent;
    }
  };
  sendBatchSize();
  respondWithSuccess(takeProduceRequest());
  sendBatchSize();
  EXPECT_EQ(nextSentBatch().values.size(), 17U) << "nothing was in flight";
  sendBatchSize();
  sendBatchSize();
  EXPECT_EQ(pendingRequestCount(), 0U);
  advance(1ms);
  EXPECT_EQ(nextSentBatch().values.size(), 34U);
}

TEST_F(Growth, NothingGrowsWithAFixedBatchSizeOrWithoutResponsesOrRetries) {
  EXPECT_EQ(settings.maxBatchSize(), 1'000'000U);
  EXPECT_EQ(producerSettings(Config().set("batch.size", "16384"), {})->maxBatchSize(), 16384U);
  EXPECT_EQ(producerSettings(Config().set("acks", "0"), {})->maxBatchSize(), 16384U);
  EXPECT_EQ(producerSettings(Config().set("acks", "1"), {})->maxBatchSize(), 1'000'000U);
  EXPECT_EQ(producerSettings(Config().set("retries", "1"), {})->maxBatchSize(), 16384U);
  EXPECT_EQ(producerSettings(Config().set("max.request.size", "100000"), {})->maxBatchSize(), 99'488U);
}

TEST_F(Growth, ARequestGrowsPastAMillionBytesOnlyIfMaxRequestSizeIsSet) {
  for (const bool isSet : {false, true}) {
    TearDown();
    settings = *producerSettings(isSet ? Config().set("max.request.size", "1048576") : Config(), {});
    open(2);
    fill(5000);
    sender->drive();
    serve();
    fill(505, 0);
    fill(505, 1);
    sender->drive();
    TakenRequest taken = takeProduceRequest();
    EXPECT_EQ(batchesOf(taken).size(), isSet ? 2U : 1U);
    stored = sent;
    respondWithSuccess(std::move(taken));
  }
}

TEST_F(Growth, TheAllocationStrategyDecidesHowMuchANewBatchReserves) {
  const auto reserved = [this](const Config& config) {
    settings = *producerSettings(config, {});
    RecordAccumulator other(settings, clock, *random);
    Topic& topic = other.topics().findOrAdd("t");
    sender->applyTopic(topic, *metadata.snapshot());
    SendCallback none;
    TimePoint deadline = clock.now();
    EXPECT_TRUE(other.append(topic, 0, {.topic = "t"}, none, deadline));
    return static_cast<std::int64_t>(settings.bufferMemory) - other.pool().available();
  };
  start();
  const std::string strategy = "buffer.memory.allocation.strategy";
  EXPECT_EQ(reserved(Config()), 256);
  EXPECT_EQ(reserved(Config().set(strategy, "full")), 16384);
  EXPECT_EQ(reserved(Config().set("batch.size", "50000")), 50000);
  EXPECT_EQ(reserved(Config().set("batch.size", "50000").set(strategy, "INCREMENTAL")), 256);
}

TEST_F(Growth, ASmallTopicLimitCostsOneRejection) {
  open();
  fill(5000);
  sender->drive();
  const std::vector<int> sizes = serve(100);
  EXPECT_EQ(std::count_if(sizes.begin(), sizes.end(), [](int size) { return size < 0; }), 1);
  EXPECT_EQ(stored, 5000);
  EXPECT_EQ(results.size(), 5000U);
  EXPECT_TRUE(warnings.empty());
}

TEST_F(Growth, WithCompressionOpenBatchesLeaveMostOfTheMemoryFree) {
  settings.compression.type = compress::CompressionType::Lz4;
  open(100);
  fill(100);
  const SpinGuard guard(lastAppended.queue->lock);
  EXPECT_EQ(lastAppended.queue->batches.size(), 2U) << "100 such batches would take more than a quarter";
}

TEST_F(Growth, AfterAnIdleTimeNothingOvertakesAGrownBatch) {
  open();
  respondWithSuccess(sendAll(60));
  for (const Duration idle : {Duration(1s), Duration(60s)}) {
    advance(idle);
    TakenRequest grown = sendAll(50);
    send("small");
    advance(100ms);
    EXPECT_EQ(pendingRequestCount(), idle == 1s ? 1U : 0U);
    respondWithSuccess(std::move(grown));
    respondWithSuccess(takeProduceRequest());
  }
}

/// Apache Kafka forgets a producer by the timestamp of its last batch.
TEST_F(Growth, AfterAnOldRecordNothingOvertakesAGrownBatch) {
  open();
  respondWithSuccess(sendAll(60));
  for (const bool isAcknowledged : {true, false}) {
    SendCallback callback;
    TimePoint deadline = clock.now();
    ASSERT_TRUE(
        accumulator->append(*accumulator->topics().find("t"), 0, {.topic = "t", .timestamp = 1}, callback, deadline));
    sender->drive();
    advance(5ms);
    if (isAcknowledged) respondWithSuccess(takeProduceRequest());
    fill(50);
    sender->drive();
    advance(100ms);
    send("small");
    advance(100ms);
    EXPECT_EQ(pendingRequestCount(), isAcknowledged ? 1U : 2U);
    while (pendingRequestCount() > 0) respondWithSuccess(takeProduceRequest());
  }
}

/// A broker that has forgotten the producer accepts any sequence.
TEST_F(Growth, ALaterAcknowledgementDoesNotProveThatABatchIsStored) {
  open();
  respondWithSuccess(sendAll(60), 1);
  TakenRequest grown = sendAll(40);
  send("later");
  advance(5ms);
  TakenRequest later = takeProduceRequest();
  respondWithError(std::move(grown), ErrorCode::NotLeaderOrFollower);
  respondWithSuccess(std::move(later), 61);
  advance(200ms);
  takeProduceRequest().fail(ErrorCode::RequestTimedOut);
  advance(1s);
  respondWithError(takeProduceRequest(), ErrorCode::OutOfOrderSequenceNumber);  // its probe
  respondWithError(takeProduceRequest(), ErrorCode::OutOfOrderSequenceNumber);
  EXPECT_EQ(resultsEndingIn("!OUT_OF_ORDER_SEQUENCE_NUMBER"), 40);
}

TEST_F(Growth, ABatchThatItsProbeFindsStoredIsRetriedUnchangedAndGetsItsOffsets) {
  open();
  sendApart({40});
  lose(2, ErrorCode::RequestTimedOut);
  lose(3, ErrorCode::NetworkException);
  respondWithError(takeProbe(0), ErrorCode::OutOfOrderSequenceNumber);
  TakenRequest again = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(again).values.size(), 40U);
  EXPECT_EQ(onlyBatchOf(again).sequence, 1);
  respondWithSuccess(std::move(again), 1);
  ASSERT_EQ(results.size(), 40U);
  EXPECT_EQ(results.back(), valueOf(39) + "@40");
}

TEST_F(Growth, LaterBatchesReturnToBatchSizeAfterATimeoutOrTwoDisconnects) {
  const auto nextBatchAfter = [this](int attempts, ErrorCode error) {
    open(2);
    sendApart({40});
    lose(attempts - 1, error);
    takeProduceRequest().fail(error);
    sendApart({40}, 1);
    const std::size_t records = nextSentBatch().values.size();
    TearDown();
    return records;
  };
  EXPECT_EQ(nextBatchAfter(1, ErrorCode::RequestTimedOut), 16U);
  EXPECT_EQ(nextBatchAfter(2, ErrorCode::NetworkException), 16U);
}

TEST_F(Growth, OneDisconnectChangesNoBatch) {
  open();
  sendApart({40});
  lose(1, ErrorCode::NetworkException);
  EXPECT_EQ(serve(), std::vector{40});
}

TEST_F(Growth, ABatchWhoseProbeIsStoredFollowsInPartsUnderItsSequences) {
  settings.compression.type = compress::CompressionType::Lz4;
  open();
  sendApart({60});
  respondWithError(takeProduceRequest(), ErrorCode::NotLeaderOrFollower);
  advance(200ms);
  respondWithError(takeProduceRequest(), ErrorCode::MessageTooLarge);
  respondWithSuccess(takeProbe(0), 1);
  EXPECT_EQ(results, std::vector{valueOf(0) + "@1"});
  TakenRequest part = takeProduceRequest();
  const SentBatch batch = onlyBatchOf(part);
  EXPECT_EQ(batch.sequence, 2);
  EXPECT_EQ(batch.epoch, 0);
  respondWithSuccess(std::move(part), 2);
  stored = 1 + static_cast<int>(batch.values.size());
  serve();
  ASSERT_EQ(results.size(), 60U);
  EXPECT_EQ(results.back(), valueOf(59) + "@60");
}

TEST_F(Growth, AStoredBatchThatNoLongerFitsItsTopicFailsInsteadOfBeingStoredTwice) {
  open();
  sendApart({40});
  lose(1, ErrorCode::NetworkException);
  respondWithError(takeProduceRequest(), ErrorCode::MessageTooLarge);
  respondWithError(takeProbe(0), ErrorCode::OutOfOrderSequenceNumber);
  respondWithError(takeProduceRequest(), ErrorCode::MessageTooLarge);
  EXPECT_EQ(resultsEndingIn("!MESSAGE_TOO_LARGE"), 40);
  EXPECT_TRUE(serve().empty());
}

/// The next leader may lack the batch.
TEST_F(Growth, ABatchThatWasFoundStoredIsProbedAgainIfItGetsNoResponse) {
  open();
  sendApart({40});
  lose(1, ErrorCode::RequestTimedOut);
  respondWithError(takeProbe(0), ErrorCode::OutOfOrderSequenceNumber);
  lose(1, ErrorCode::RequestTimedOut);
  EXPECT_EQ(serve(), (std::vector{1, 16, 16, 7}));
}

/// The broker remembers five batches, and a slow link may still deliver the four that have timed out.
TEST_F(Growth, PartsLeaveRoomInTheBrokersMemoryForLateBatches) {
  open();
  respondWithSuccess(sendAll(60));
  sendApart({60, 20, 20, 20, 20});
  std::vector<TakenRequest> lost;
  while (pendingRequestCount() > 0) lost.push_back(takeProduceRequest());
  ASSERT_EQ(lost.size(), 5U);
  for (TakenRequest& request : lost) request.fail(ErrorCode::RequestTimedOut);
  advance(2s);
  respondWithSuccess(takeProduceRequest());
  EXPECT_EQ(pendingRequestCount(), 1U);
}

TEST_F(Growth, ABadRecordInTheFirstPartFailsNoOtherPart) {
  open();
  EXPECT_TRUE(append(std::string(31'000, 'x')));
  respondWithError(sendAll(25), ErrorCode::NotLeaderOrFollower);
  advance(200ms);
  respondWithError(takeProduceRequest(), ErrorCode::MessageTooLarge);
  respondWithError(takeProduceRequest(), ErrorCode::MessageTooLarge);
  respondWithSuccess(takeProbe(0), 1);
  stored = 1;
  serve();
  EXPECT_EQ(resultsEndingIn("!MESSAGE_TOO_LARGE"), 1);
  EXPECT_EQ(stored, 25);
  EXPECT_EQ(results.size(), 26U);
}

TEST_F(Growth, WithoutIdempotenceABatchThatTimedOutIsSplitAtOnce) {
  turnOffIdempotence();
  open();
  sendApart({40});
  lose(1, ErrorCode::RequestTimedOut);
  EXPECT_EQ(serve(), (std::vector{16, 16, 8}));
}

TEST_F(Growth, BatchesGrowAgainAfterTheBrokerHasClosedTheirConnection) {
  open();
  sendApart({40});
  lose(2, ErrorCode::NetworkException);
  EXPECT_EQ(serve(), (std::vector{1, 16, 16, 7}));
  EXPECT_EQ(largestBatchLater(), 990);
}

TEST_F(Growth, ATimeoutSplitsAllGrownBatchesOfItsConnectionAndLaterOnesGrowAgain) {
  turnOffIdempotence();
  open(2);
  respondWithSuccess(sendAll(60));
  sendApart({30}, 0);
  sendApart({30}, 1);
  TakenRequest first = takeProduceRequest();
  TakenRequest second = takeProduceRequest();
  first.fail(ErrorCode::RequestTimedOut);
  clock.advance(500ms);  // the retries must not share a request
  second.fail(ErrorCode::NetworkException);
  advance(2s);
  EXPECT_EQ(acknowledgePending(), std::vector(4, 15));
  EXPECT_EQ(results.size(), 120U);
  EXPECT_EQ(largestBatchLater(), 990);
}

TEST_F(Growth, WithoutIdempotenceANewSizeGoesAloneAndAnAcceptedOneFillsAllSlots) {
  turnOffIdempotence();
  open();
  sendApart({60, 50});
  EXPECT_EQ(acknowledgePending(), std::vector{60});
  sendApart({50, 50, 50, 50});
  EXPECT_EQ(acknowledgePending(), std::vector(5, 50));
}

TEST_F(Growth, WithoutIdempotenceASizeGoesAloneUntilItsOwnLinkHasCarriedIt) {
  turnOffIdempotence();
  open(2);
  respondWithSuccess(sendAll(60));
  metadata.setTopic("t", {1, 2}, 1);
  sendApart({50, 40}, 1);
  EXPECT_EQ(acknowledgePending(), std::vector{50});
}

TEST_F(Growth, WithoutIdempotenceATopicLimitBelowBatchSizeReordersNothing) {
  turnOffIdempotence();
  open();
  sendApart({10, 2});
  serve(4);
  EXPECT_EQ(stored, 12);
}

TEST_F(Growth, ABatchAfterAnExpiredOneIsRetriedUnsplitSoThatItCanGetANewSequence) {
  open();
  respondWithSuccess(sendAll(60));
  TakenRequest old = sendAll(17);
  advance(100s);
  TakenRequest grown = sendAll(40);
  advance(19950ms);
  old.fail(ErrorCode::RequestTimedOut);
  grown.fail(ErrorCode::NetworkException);
  advance(200ms);
  respondWithError(takeProduceRequest(), ErrorCode::OutOfOrderSequenceNumber);  // its probe
  respondWithError(takeProduceRequest(), ErrorCode::OutOfOrderSequenceNumber);
  stored = 77;
  advance(1s);
  serve();
  EXPECT_EQ(stored, sent);
}

TEST_F(Growth, AnInvalidRecordFailsNoMoreRecordsThanBatchSizeHolds) {
  open();
  respondWithError(sendAll(60), ErrorCode::InvalidRecord);
  respondWithError(takeProduceRequest(), ErrorCode::InvalidRecord);
  stored = 16;
  serve();
  EXPECT_EQ(resultsEndingIn("!INVALID_RECORD"), 16);
  EXPECT_EQ(stored, 60);
}

TEST_F(Growth, AnOldBatchStopsGrowingSoThatNewRecordsDoNotExpireWithIt) {
  start();
  fill(17);
  sender->tick();
  advance(100s);
  fill(100);
  advance(21s);
  EXPECT_GE(results.size(), 17U);
  EXPECT_LE(results.size(), 17U + 16U);
}

TEST_F(Growth, TenThousandPartitionsFitInTheDefaultMemoryAndTakeTurns) {
  constexpr std::size_t partitions = 10'000;
  settings.maxInFlight = 1;
  open(partitions);
  for (std::size_t partition = 0; partition < partitions; ++partition) fill(1, static_cast<std::int32_t>(partition));
  sender->drive();
  advance(5ms);
  std::set<std::int32_t> served;
  while (served.size() < partitions) {
    TakenRequest taken = takeProduceRequest();
    const bool isLast = partitions - served.size() < 1000;
    for (const SentBatch& batch : batchesOf(taken)) {
      ASSERT_TRUE(served.insert(batch.partition).second || isLast) << batch.partition << " had a second turn";
      fill(1, batch.partition);
    }
    clock.advance(5ms);
    respondWithSuccess(std::move(taken));
  }
}

}  // namespace
}  // namespace klamm::producer
