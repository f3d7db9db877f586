// Batches that grow because batch.size is not set.

#include <algorithm>
#include <numeric>

#include "unit/producer/sender_harness.h"

namespace klamm::producer {
namespace {

using protocol::ListOffsetsRequest;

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
  /// A batch of 40 records loses its response and is then too large. Its first part is out of order.
  void loseResponseAndLowerLimit() {
    open();
    sendAll(40).fail(ErrorCode::NetworkException);
    advance(200ms);
    respondWithError(takeProduceRequest(), ErrorCode::MessageTooLarge);
    respondWithError(takeProduceRequest(), ErrorCode::OutOfOrderSequenceNumber);
    answerSequence(40);
  }
  /// Plays a broker that has the whole batch. No part may come back with a new sequence.
  void refuseAllParts() {
    for (advance(200ms); pendingRequestCount() > 0; advance(200ms)) {
      TakenRequest part = takeProduceRequest();
      ASSERT_EQ(onlyBatchOf(part).epoch, 0);
      respondWithError(std::move(part), ErrorCode::OutOfOrderSequenceNumber);
    }
  }
  void answerLookup(std::int32_t replicaId, std::int64_t offset, ErrorCode error = ErrorCode::None) {
    auto lookup = network.take<ListOffsetsRequest>();
    EXPECT_EQ(lookup.request.replicaId, replicaId);
    protocol::ListOffsetsResponse response;
    response.topics.push_back({.name = "t", .partitions = {{.errorCode = error, .offset = offset}}});
    lookup.respond(response);
  }

  /// Sends a batch of 17 records, and one of 40 after `pause`. Both are in flight.
  std::pair<TakenRequest, TakenRequest> sendTwoApart(Duration pause) {
    open();
    respondWithSuccess(sendAll(60));
    TakenRequest old = sendAll(17);
    advance(pause);
    return {std::move(old), sendAll(40)};
  }
  /// A batch of 40 records times out, and its first part is sent.
  TakenRequest timeOutAndSplit() {
    TakenRequest whole = sendAll(40);
    advance(30s);
    whole.fail(ErrorCode::RequestTimedOut);
    advance(200ms);
    TakenRequest part = takeProduceRequest();
    EXPECT_EQ(onlyBatchOf(part).values.size(), 16U);
    return part;
  }
  /// After a timeout and an election, the new leader rejects the first part as out of order. It has the records of
  /// `epoch` up to `end`.
  void splitAndElect(std::int32_t epoch, std::int64_t end) {
    TakenRequest part = timeOutAndSplit();
    metadata.setTopic("t", {2}, 5);
    part.fail(ErrorCode::NetworkException);
    advance(200ms);
    respondWithError(takeProduceRequest(), ErrorCode::OutOfOrderSequenceNumber);
    auto lookup = network.take<protocol::OffsetForLeaderEpochRequest>();
    EXPECT_EQ(lookup.request.topics.at(0).partitions.at(0).leaderEpoch, 3);
    protocol::OffsetForLeaderEpochResponse response;
    response.topics.push_back({.topic = "t", .partitions = {{.leaderEpoch = epoch, .endOffset = end}}});
    lookup.respond(response);
  }
  void answerSequence(std::int32_t last) {
    protocol::DescribeProducersResponse response;
    response.topics.push_back(
        {.name = "t", .partitions = {{.activeProducers = {{.producerId = 7000, .lastSequence = last}}}}});
    network.take<protocol::DescribeProducersRequest>().respond(response);
  }
  /// Has one record acknowledged at offset 10 in leader epoch 3.
  void openInEpoch3() {
    open();
    metadata.setTopic("t", {1}, 3);
    send("second");
    advance(5ms);
    respondWithSuccess(takeProduceRequest(), 10);
    results.clear();
  }
  /// A batch whose first record is too large may be stored. Returns the part after that record.
  TakenRequest rejectFirstPart() {
    open();
    EXPECT_TRUE(append(std::string(31'000, 'x')));
    respondWithError(sendAll(25), ErrorCode::NotLeaderOrFollower);
    advance(200ms);
    respondWithError(takeProduceRequest(), ErrorCode::MessageTooLarge);
    respondWithError(takeProduceRequest(), ErrorCode::MessageTooLarge);
    EXPECT_EQ(resultsEndingIn("!MESSAGE_TOO_LARGE"), 1);
    return takeProduceRequest();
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

TEST_F(Growth, NothingGrowsWithAFixedBatchSizeOrWithoutIdempotence) {
  EXPECT_EQ(settings.maxBatchSize(), 1'000'000U);
  EXPECT_EQ(producerSettings(Config().set("batch.size", "16384"), {})->maxBatchSize(), 16384U);
  EXPECT_EQ(producerSettings(Config().set("acks", "0"), {})->maxBatchSize(), 16384U);
  EXPECT_EQ(producerSettings(Config().set("acks", "1"), {})->maxBatchSize(), 16384U);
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
  refuseAllParts();
  EXPECT_EQ(resultsEndingIn("!OUT_OF_ORDER_SEQUENCE_NUMBER"), 40);
}

TEST_F(Growth, AStoredBatchThatIsThenTooLargeSucceedsOnceItIsReplicated) {
  loseResponseAndLowerLimit();
  answerLookup(-2, 41);
  answerLookup(-1, 1);
  EXPECT_TRUE(results.empty()) << "the followers do not have it yet";
  advance(200ms);
  answerLookup(-1, 41);
  EXPECT_EQ(resultsEndingIn("@-1"), 40);
  send("next");
  advance(5ms);
  const SentBatch batch = nextSentBatch();
  EXPECT_EQ(batch.sequence, 41);
  EXPECT_EQ(batch.epoch, 0);
}

TEST_F(Growth, PartsThatMayBeStoredAreNotWrittenAgainUnderANewTopicId) {
  loseResponseAndLowerLimit();
  metadata.setTopic("t", {1}, 0, Uuid{2, 2});
  answerLookup(-2, 41);
  advance(1s);
  refuseAllParts();
  EXPECT_EQ(resultsEndingIn("!OUT_OF_ORDER_SEQUENCE_NUMBER"), 40);
}

TEST_F(Growth, AStoredBatchThatIsLostWithItsLeaderIsSentAgain) {
  loseResponseAndLowerLimit();
  answerLookup(-2, 41);
  answerLookup(-1, -1, ErrorCode::FencedLeaderEpoch);
  serve(16);
  EXPECT_EQ(stored, 40);
  EXPECT_EQ(resultsEndingIn("@-1"), 0);
}

TEST_F(Growth, ALeaderWhoseHighWatermarkNeverMovesIsAskedToStoreTheBatchAgain) {
  loseResponseAndLowerLimit();
  answerLookup(-2, 41);
  answerLookup(-1, 1);
  advance(30s);
  answerLookup(-1, 1);
  serve(16);
  EXPECT_EQ(stored, 40);
}

TEST_F(Growth, PartsThatMayBeStoredBehindAnExpiredBatchAreNotWrittenAgain) {
  auto [old, grown] = sendTwoApart(5s);
  advance(116s);
  old.fail(ErrorCode::NetworkException);
  grown.fail(ErrorCode::NetworkException);
  advance(200ms);
  respondWithError(takeProduceRequest(), ErrorCode::MessageTooLarge);
  refuseAllParts();
  EXPECT_EQ(results.size(), 60U + 17U + 40U);
}

TEST_F(Growth, PartsThatMayBeStoredBehindAFailedPartAreNotWrittenAgain) {
  TakenRequest second = rejectFirstPart();
  respondWithError(std::move(second), ErrorCode::OutOfOrderSequenceNumber);
  answerSequence(26);
  answerLookup(-2, 27);
  answerLookup(-1, 27);
  EXPECT_EQ(resultsEndingIn("@-1"), 25);
  EXPECT_EQ(pendingRequestCount(), 0U);
}

TEST_F(Growth, ABadRecordInTheFirstPartFailsNoOtherPart) {
  TakenRequest second = rejectFirstPart();
  EXPECT_EQ(onlyBatchOf(second).sequence, 1) << "only this sequence tells whether the whole was stored";
  respondWithSuccess(std::move(second), 1);
  const SentBatch third = nextSentBatch();
  EXPECT_EQ(third.values.front(), valueOf(16));
  EXPECT_EQ(third.epoch, 1);
  EXPECT_EQ(third.sequence, 0);
}

TEST_F(Growth, APartNeverGetsTheSequencesOfAnotherThatMayBeStored) {
  open();
  timeOutAndSplit().fail(ErrorCode::NetworkException);
  advance(200ms);
  respondWithError(takeProduceRequest(), ErrorCode::InvalidTimestamp);
  TakenRequest second = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(second).sequence, 17);
  respondWithError(std::move(second), ErrorCode::OutOfOrderSequenceNumber);
  EXPECT_EQ(results.size(), 40U);
  EXPECT_EQ(pendingRequestCount(), 0U);
}

TEST_F(Growth, PartsAreNotWrittenAgainAfterARejectedRetryThatMayBeStored) {
  open();
  respondWithSuccess(sendAll(60));
  TakenRequest small = sendAll(17);
  advance(5ms);
  TakenRequest grown = sendAll(40);
  small.fail(ErrorCode::NetworkException);
  grown.fail(ErrorCode::NetworkException);
  advance(200ms);
  respondWithError(takeProduceRequest(), ErrorCode::TopicAuthorizationFailed);
  respondWithError(takeProduceRequest(), ErrorCode::MessageTooLarge);
  refuseAllParts();
  EXPECT_EQ(results.size(), 60U + 17U + 40U);
}

TEST_F(Growth, AStoredBatchSucceedsAlthoughALaterOneHasFailed) {
  open();
  respondWithSuccess(sendAll(60), 1);
  TakenRequest grown = sendAll(40);
  send("too large");
  advance(5ms);
  TakenRequest later = takeProduceRequest();
  respondWithError(std::move(grown), ErrorCode::RequestTimedOut);
  respondWithError(std::move(later), ErrorCode::MessageTooLarge);
  advance(200ms);
  respondWithError(takeProduceRequest(), ErrorCode::MessageTooLarge);
  respondWithError(takeProduceRequest(), ErrorCode::OutOfOrderSequenceNumber);
  answerSequence(100);
  answerLookup(-2, 101);
  answerLookup(-1, 101);
  EXPECT_EQ(resultsEndingIn("@-1"), 40);
}

/// A broker that has forgotten the producer learns it again from a marker, or from an old batch that it copies.
TEST_F(Growth, PartsFailIfTheLeaderExpectsAnEarlierSequence) {
  openInEpoch3();
  respondWithError(timeOutAndSplit(), ErrorCode::OutOfOrderSequenceNumber);
  answerSequence(0);
  EXPECT_EQ(resultsEndingIn("!OUT_OF_ORDER_SEQUENCE_NUMBER"), 40);
}

TEST_F(Growth, AStoredBatchSucceedsWithoutThePermissionToRead) {
  open();
  respondWithError(timeOutAndSplit(), ErrorCode::OutOfOrderSequenceNumber);
  network.take<protocol::DescribeProducersRequest>().fail(ErrorCode::TopicAuthorizationFailed);
  answerLookup(-2, 41);
  answerLookup(-1, 41);
  EXPECT_EQ(resultsEndingIn("@-1"), 40);
}

TEST_F(Growth, AfterAQuietDayPartsFailUnlessTheLeaderConfirmsThem) {
  open();
  advance(std::chrono::hours(24));
  respondWithError(timeOutAndSplit(), ErrorCode::OutOfOrderSequenceNumber);
  network.take<protocol::DescribeProducersRequest>().fail(ErrorCode::TopicAuthorizationFailed);
  EXPECT_EQ(resultsEndingIn("!OUT_OF_ORDER_SEQUENCE_NUMBER"), 40);
}

TEST_F(Growth, AStoredBatchSucceedsAfterACleanElection) {
  openInEpoch3();
  splitAndElect(3, 51);
  answerSequence(41);
  answerLookup(-2, 51);
  answerLookup(-1, 51);
  EXPECT_EQ(resultsEndingIn("@-1"), 40);
}

TEST_F(Growth, AStoredBatchSucceedsAfterACleanElectionThatWentUnnoticed) {
  openInEpoch3();
  splitAndElect(3, 10);  // the record at offset 10 is from epoch 4
  answerSequence(41);
  answerLookup(-2, 60);
  answerLookup(-1, 60);
  EXPECT_EQ(resultsEndingIn("@-1"), 40);
}

TEST_F(Growth, ALaterSequenceProvesABatchIfAnOlderRecordHasSurvived) {
  openInEpoch3();
  respondWithSuccess(sendAll(17), 11);
  splitAndElect(3, 11);
  answerSequence(70);
  answerLookup(-2, 80);
  answerLookup(-1, 80);
  EXPECT_EQ(resultsEndingIn("@-1"), 40);
}

TEST_F(Growth, PartsFailIfAnUncleanElectionHasLostEarlierRecords) {
  openInEpoch3();
  splitAndElect(3, 10);
  answerSequence(0);
  EXPECT_EQ(resultsEndingIn("!OUT_OF_ORDER_SEQUENCE_NUMBER"), 40);
  send("next");
  advance(5ms);
  EXPECT_EQ(nextSentBatch().epoch, 1);
}

TEST_F(Growth, PartsFailIfTheNewLeaderHasOtherRecordsInPlaceOfTheEarlierOnes) {
  openInEpoch3();
  splitAndElect(2, 1000);
  answerSequence(50);  // a leader without any of its records accepts a batch that overtakes
  EXPECT_EQ(resultsEndingIn("!OUT_OF_ORDER_SEQUENCE_NUMBER"), 40);
}

TEST_F(Growth, OneDisconnectRetriesABatchUnchangedAndTheSecondSplitsIt) {
  open();
  sendAll(40).fail(ErrorCode::NetworkException);
  for (int refused = 0; refused < 2; ++refused) {  // these attempts are never written
    advance(1s);
    network.disconnect(1, client::Channel::General, ErrorCode::NetworkException);
  }
  advance(1s);
  TakenRequest again = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(again).values.size(), 40U);
  again.fail(ErrorCode::NetworkException);
  advance(1s);
  EXPECT_EQ(serve(), (std::vector{16, 16, 8}));
}

TEST_F(Growth, OneTimeoutSplitsEveryBatchInFlightAndThePartsFillTheWindow) {
  open();
  respondWithSuccess(sendAll(64));
  respondWithSuccess(sendAll(200));
  stored = sent;
  TakenRequest first = sendAll(160);
  advance(5ms);
  TakenRequest second = sendAll(32);
  first.fail(ErrorCode::RequestTimedOut);
  second.fail(ErrorCode::NetworkException);
  advance(200ms);
  ASSERT_EQ(pendingRequestCount(), 1U) << "the whole may be stored";
  TakenRequest part = takeProduceRequest();
  clock.advance(2s);
  respondWithSuccess(std::move(part));
  stored += 16;
  EXPECT_EQ(pendingRequestCount(), 5U);
  while (pendingRequestCount() > 0) {
    TakenRequest taken = takeProduceRequest();
    ASSERT_EQ(onlyBatchOf(taken).values.size(), 16U);
    EXPECT_EQ(onlyBatchOf(taken).sequence, 1 + stored);
    stored += 16;
    clock.advance(2s);
    respondWithSuccess(std::move(taken));
  }
  EXPECT_EQ(stored, sent);
}

TEST_F(Growth, ANewLeaderGetsTheWholeBatchAfterATimeout) {
  open();
  TakenRequest whole = sendAll(40);
  advance(30s);
  whole.fail(ErrorCode::RequestTimedOut);
  metadata.setTopic("t", {2}, 1);
  EXPECT_EQ(serve(), std::vector{40});
}

TEST_F(Growth, ABatchAfterAnExpiredOneIsRetriedWholeSoThatItCanGetANewSequence) {
  auto [old, grown] = sendTwoApart(100s);
  advance(19950ms);
  old.fail(ErrorCode::RequestTimedOut);
  grown.fail(ErrorCode::NetworkException);
  advance(200ms);
  respondWithError(takeProduceRequest(), ErrorCode::OutOfOrderSequenceNumber);
  stored = 77;
  advance(1s);
  serve();
  EXPECT_EQ(stored, sent);
}

TEST_F(Growth, ABatchIsRetriedWholeIfAnEarlierOneExpiredBeforeItsRequestTimedOut) {
  auto [old, grown] = sendTwoApart(100s);
  advance(21s);
  old.fail(ErrorCode::RequestTimedOut);
  grown.fail(ErrorCode::RequestTimedOut);
  advance(200ms);
  EXPECT_EQ(nextSentBatch().values.size(), 40U) << "parts would fail, whether the broker has both batches or neither";
}

TEST_F(Growth, AStoredBatchSucceedsOnceAnAcknowledgementHasClosedTheGapBeforeIt) {
  open();
  respondWithSuccess(sendAll(60), 1);
  TakenRequest old = sendAll(17);
  advance(100s);
  send("small");
  advance(10ms);
  TakenRequest small = takeProduceRequest();
  TakenRequest grown = sendAll(40);
  advance(21s);
  for (TakenRequest* lost : {&old, &small, &grown}) lost->fail(ErrorCode::RequestTimedOut);
  advance(31s);
  takeProduceRequest().fail(ErrorCode::RequestTimedOut);
  advance(1s);
  respondWithSuccess(takeProduceRequest(), 78);
  respondWithError(takeProduceRequest(), ErrorCode::OutOfOrderSequenceNumber);
  ASSERT_EQ(resultsEndingIn("!OUT_OF_ORDER_SEQUENCE_NUMBER"), 0);
  answerSequence(118);
  answerLookup(-2, 119);
  answerLookup(-1, 119);
  EXPECT_EQ(resultsEndingIn("@-1"), 40);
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
