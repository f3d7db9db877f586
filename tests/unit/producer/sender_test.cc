#include <gmock/gmock.h>

#include "unit/producer/sender_harness.h"

namespace klamm::producer {
namespace {

using Strings = std::vector<std::string>;

class Sender : public SenderHarness {
 protected:
  void startPlain(const std::vector<client::NodeId>& leaders = {1}) {
    settings.idempotent = false;
    start(leaders);
  }
};

TEST_F(Sender, SendsImmediatelyWithZeroLinger) {
  startPlain();
  send("a");
  auto request = takeProduceRequest();
  EXPECT_EQ(request.node, 1);
  EXPECT_EQ(request.request.acks, -1);
  EXPECT_EQ(onlyBatchOf(request).values, Strings{"a"});
  respondWithSuccess(std::move(request), 41);
  EXPECT_EQ(results, Strings{"a@41"});
}

TEST_F(Sender, BatchesRecordsThatArriveDuringLinger) {
  settings.linger = 5ms;
  startPlain();
  send("a");
  advance(4ms);
  send("b");
  EXPECT_EQ(pendingRequestCount(), 0U);
  advance(1ms);
  auto request = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(request).values, (Strings{"a", "b"}));
  respondWithSuccess(std::move(request), 10);
  EXPECT_EQ(results, (Strings{"a@10", "b@11"}));
}

TEST_F(Sender, SendsAFullBatchWithoutLingering) {
  settings.linger = 1s;
  settings.batchSize = 300;
  startPlain();
  send(std::string(150, 'x'));
  EXPECT_EQ(pendingRequestCount(), 0U);
  send(std::string(150, 'y'));
  EXPECT_EQ(nextSentBatch().values, Strings{std::string(150, 'x')});
}

TEST_F(Sender, AFlushSendsWithoutLingering) {
  settings.linger = 1s;
  startPlain();
  send("a");
  accumulator->suspendLinger();
  sender->drive();
  accumulator->resumeLinger();
  EXPECT_EQ(nextSentBatch().values, Strings{"a"});
}

TEST_F(Sender, ABatchThatIsOpenedDuringAFlushDoesNotLinger) {
  settings.linger = 1s;
  startPlain();
  accumulator->suspendLinger();
  send("a");
  EXPECT_EQ(nextSentBatch().values, Strings{"a"});
  accumulator->resumeLinger();
}

TEST_F(Sender, BatchesLingerAgainAfterAWaitForMemoryHasThrown) {
  settings.batchSize = 256;
  settings.bufferMemory = 300;
  startPlain();
  send(std::string(150, 'x'));
  accumulator->onExhausted([] { throw std::bad_alloc(); });
  EXPECT_THROW(send(std::string(150, 'y')), std::bad_alloc);
  EXPECT_FALSE(accumulator->skipsLinger());
}

TEST_F(Sender, StopsWaitingForOldLeadersResponseAfterLeaderChange) {
  settings.maxInFlight = 1;
  startPlain({1, 1});
  send("a", 0);
  EXPECT_EQ(nextSentBatch().values, Strings{"a"});
  send("b", 1);
  EXPECT_EQ(pendingRequestCount(), 0U) << "the batch should wait for the first response";
  const BatchQueue& queue = *lastAppended.queue;
  EXPECT_TRUE(queue.awaitsResponse());
  metadata.setTopic("t", {1, 2});
  EXPECT_EQ(nextSentBatch().values, Strings{"b"});
  metadata.setTopic("t", {1, 3});
  EXPECT_FALSE(queue.awaitsResponse());
}

TEST_F(Sender, KeepsAtMostMaxInFlightRequestsPerBroker) {
  settings.maxInFlight = 2;
  startPlain({1, 2});
  for (const char* value : {"a", "b", "c", "d"}) send(value, 0);
  EXPECT_EQ(pendingRequestCount(), 2U);
  send("other broker", 1);
  EXPECT_EQ(pendingRequestCount(), 3U);
  respondWithSuccess(takeProduceRequest());
  EXPECT_EQ(pendingRequestCount(), 3U) << "after a response, the waiting records should go out in one batch";
  static_cast<void>(nextSentBatch());
  static_cast<void>(nextSentBatch());
  EXPECT_EQ(nextSentBatch().values, (Strings{"c", "d"}));
}

TEST_F(Sender, LetsSmallBatchesGrowWhileRequestsQueueAtTheBroker) {
  settings.batchSize = 1000;
  startPlain({1, 1});
  send("alone");
  advance(1ms);
  respondWithSuccess(takeProduceRequest());
  for (int i = 0; i < 200 || pendingRequestCount() != 0;
       ++i) {  // response time is proportional to the requests in flight
    if (i < 200) send("a");
    if (i < 200 && i % 5 != 4) continue;
    while (pendingRequestCount() != 0) {
      advance(1ms);
      respondWithSuccess(takeProduceRequest());
    }
  }
  send("b");
  ASSERT_EQ(pendingRequestCount(), 1U);
  std::size_t more = 0;
  while (pendingRequestCount() == 1 + more && more < 3) {
    send("c" + std::to_string(more));
    ++more;
  }
  ASSERT_LE(pendingRequestCount(), 2U) << "should have one request in flight, occasionally two";
  const std::size_t inFlight = pendingRequestCount();
  send(std::string(900, 'x'), 1);
  send(std::string(900, 'y'), 1);
  EXPECT_EQ(pendingRequestCount(), inFlight + 1)
      << "a full batch should be sent immediately, along with the small ones";
  while (pendingRequestCount() != 0) respondWithSuccess(takeProduceRequest());
  EXPECT_EQ(results.back().substr(0, 1), "y");
}

TEST_F(Sender, PutsBatchesOfSeveralPartitionsIntoOneRequest) {
  settings.linger = 5ms;
  startPlain({1, 1, 2});
  for (std::int32_t partition : {0, 1, 2}) send("v" + std::to_string(partition), partition);
  advance(5ms);
  EXPECT_EQ(pendingRequestCount(), 2U);
  auto first = takeProduceRequest();
  auto second = takeProduceRequest();
  EXPECT_EQ(batchesOf(first).size() + batchesOf(second).size(), 3U);
  respondWithSuccess(std::move(first));
  respondWithSuccess(std::move(second));
}

TEST_F(Sender, SendsOneBatchPerRequestIfTwoExceedMaxRequestSize) {
  settings.linger = 5ms;
  settings.batchSize = 2000;
  settings.maxRequestSize = 2600;
  startPlain({1, 1, 1});
  for (std::int32_t partition : {0, 1, 2}) send(std::string(1200, 'x'), partition);
  advance(5ms);
  EXPECT_EQ(pendingRequestCount(), 3U);
}

TEST_F(Sender, MaxRequestSizeLimitsTheSumOfAllBatches) {
  settings.linger = 5ms;
  settings.batchSize = 2000;
  settings.maxRequestSize = 4000;
  startPlain({1, 1, 1, 1, 1, 1, 1});
  for (std::int32_t partition = 0; partition < 7; ++partition) send(std::string(1000, 'x'), partition);
  advance(5ms);
  std::vector<std::size_t> batchCounts;
  while (pendingRequestCount() > 0) {
    auto request = takeProduceRequest();
    batchCounts.push_back(batchesOf(request).size());
    respondWithSuccess(std::move(request));
  }
  EXPECT_EQ(batchCounts, (std::vector<std::size_t>{3, 3, 1}));
}

TEST_F(Sender, ABatchFollowsANewLeaderWhileTheOldOneIsConnecting) {
  startPlain();
  network.setReady(1, /*ready=*/false);
  send("a");
  send("b");
  metadata.setTopic("t", {2}, 1);
  ASSERT_EQ(pendingRequestCount(), 2U);
  network.disconnect(1, client::Channel::General, ErrorCode::NetworkException);
  EXPECT_EQ(nextSentBatch().values, (Strings{"a", "b"}));
}

TEST_F(Sender, WaitsForTheReconnectBackoffAndForThrottling) {
  startPlain();
  network.setStatus(1, client::Channel::General, {.retryAt = clock.now() + 50ms});
  send("a");
  EXPECT_EQ(pendingRequestCount(), 0U);
  network.setStatus(1, client::Channel::General, {.ready = true, .throttledUntil = clock.now() + 80ms});
  advance(50ms);
  EXPECT_EQ(pendingRequestCount(), 0U);
  advance(30ms);
  EXPECT_EQ(nextSentBatch().values, Strings{"a"});
}

TEST_F(Sender, ReportsUnknownOffsetWithAcksZero) {
  settings.acks = Acks::None;
  startPlain();
  send("a");
  auto request = takeProduceRequest();
  EXPECT_FALSE(request.options().expectsResponse);
  request.respond({});
  EXPECT_EQ(results, Strings{"a@-1"});
}

TEST_F(Sender, RetriesWithBackoffAndReportsOnce) {
  startPlain();
  send("a");
  respondWithError(takeProduceRequest(), ErrorCode::NotEnoughReplicas);
  EXPECT_EQ(pendingRequestCount(), 0U);
  advance(79ms);
  EXPECT_EQ(pendingRequestCount(), 0U) << "should wait at least 100 ms minus 20 % jitter";
  advance(41ms);
  respondWithSuccess(takeProduceRequest(), 3);
  EXPECT_EQ(results, Strings{"a@3"});
}

/// Otherwise a full broker disk would go unnoticed until delivery.timeout.ms.
TEST_F(Sender, WarnsOnceAboutRejectionsThatLastFiveSeconds) {
  startPlain();
  send("a");
  for (int attempt = 0; attempt < 8; ++attempt) {
    respondWithError(takeProduceRequest(), ErrorCode::KafkaStorageError);
    EXPECT_EQ(warnings.size(), attempt < 5 ? 0U : 1U);
    metadata.setTopic("t", {1}, 1);
    advance(1200ms);
  }
  EXPECT_THAT(warnings.front(), ::testing::StartsWith("cannot send to t-0 for 6 s: broker 1: "));
  respondWithSuccess(takeProduceRequest());
}

/// As in Kafka, retry.backoff.max.ms also limits the first wait.
TEST_F(Sender, CapsFirstBackoffAtRetryBackoffMax) {
  settings.retryBackoff = 5000ms;
  settings.retryBackoffMax = 1000ms;
  startPlain();
  send("a");
  takeProduceRequest().fail(ErrorCode::NetworkException);
  advance(1200ms);
  respondWithSuccess(takeProduceRequest());
}

/// A topic's metadata expires metadata.max.idle.ms after the last send(), but a batch may wait longer.
TEST_F(Sender, RetryKeepsTopicMetadataFromExpiring) {
  startPlain({1});
  send("a");
  metadata.touched.clear();
  takeProduceRequest().fail(ErrorCode::NetworkException);
  EXPECT_EQ(metadata.touched, Strings{"t"});
  metadata.touched.clear();
  metadata.setTopic("t", {-1}, 1);
  advance(200ms);
  EXPECT_FALSE(metadata.touched.empty()) << "should keep the topic in use while the partition has no leader";
  metadata.setTopic("t", {2}, 2);
  respondWithSuccess(takeProduceRequest());
}

TEST_F(Sender, GivesUpAfterTheLastRetry) {
  settings.retries = 1;
  startPlain();
  send("a");
  takeProduceRequest().fail(ErrorCode::NetworkException);
  advance(200ms);
  takeProduceRequest().fail(ErrorCode::NetworkException);
  EXPECT_EQ(results, Strings{"a!NETWORK_EXCEPTION"});
}

TEST_F(Sender, CountsRecordsWithAndWithoutCallbacks) {
  settings.retries = 1;
  settings.linger = 5ms;
  startPlain();
  const auto sendTwo = [this](const std::string& value) {
    send(value);
    SendCallback none;
    TimePoint deadline = clock.now();
    ASSERT_TRUE(accumulator->append(*accumulator->topics().find("t"), 0, {.topic = "t", .value = asBytes(value)}, none,
                                    deadline));
    advance(5ms);
  };
  sendTwo("a");
  respondWithSuccess(takeProduceRequest());
  EXPECT_EQ(sender->metrics().total.sent, 2U);
  EXPECT_EQ(sender->metrics().total.errors, 0U);
  sendTwo("b");
  respondWithError(takeProduceRequest(), ErrorCode::NotLeaderOrFollower);
  advance(200ms);
  respondWithError(takeProduceRequest(), ErrorCode::NotLeaderOrFollower);
  const SendReport report = sender->metrics();
  EXPECT_EQ(report.total.retries, 2U);
  EXPECT_EQ(report.total.errors, 2U) << "should also count the record without a callback";
  EXPECT_EQ(report.total.sent, 6U) << "each attempt counts, as in Kafka";
  EXPECT_EQ(report.metrics.requestRecords.summary(clock.now()).average(), 2.0);
  EXPECT_GT(report.metrics.queueTime.summary(clock.now()).max, 80.0) << "should include the retry's backoff";
}

TEST_F(Sender, CountsRecordsThatExpireUnsentAsErrors) {
  startPlain({-1});
  send("a");
  send("b");
  advance(settings.deliveryTimeout);
  EXPECT_EQ(results.size(), 2U);
  EXPECT_EQ(sender->metrics().total.errors, 2U);
  EXPECT_EQ(sender->metrics().total.sent, 0U);
}

TEST_F(Sender, EachBatchExpiresAtItsOwnTime) {
  settings.batchSize = 200;
  startPlain({-1});
  for (int i = 0; i < 3; ++i) {
    send(std::string(150, '.'));  // each record gets its own batch
    advance(1s);
  }
  advance(settings.deliveryTimeout - 3s);
  for (std::size_t expired = 1; expired <= 3; ++expired) {
    EXPECT_EQ(results.size(), expired);
    advance(1s);
  }
}

TEST_F(Sender, DoesNotRetryPermanentErrors) {
  startPlain();
  send("a");
  respondWithError(takeProduceRequest(), ErrorCode::TopicAuthorizationFailed);
  EXPECT_EQ(results, Strings{"a!TOPIC_AUTHORIZATION_FAILED"});
}

TEST_F(Sender, TimeoutRefreshesMetadataAndRetriesOnNewLeader) {
  startPlain({1});
  send("a");
  const int before = metadata.updatesRequested;
  auto request = takeProduceRequest();
  request.fail(Error(ErrorCode::RequestTimedOut, "no response in time"));
  EXPECT_GT(metadata.updatesRequested, before) << "the broker may be frozen and no longer the leader";
  metadata.setTopic("t", {2}, 1);
  advance(200ms);
  auto second = takeProduceRequest();
  EXPECT_EQ(second.node, 2);
  respondWithSuccess(std::move(second));
  EXPECT_EQ(results, Strings{"a@0"});
}

TEST_F(Sender, TimeoutRefreshesMetadataEvenIfEveryBatchHasExpired) {
  startPlain();
  send("a");
  auto request = takeProduceRequest();
  advance(settings.deliveryTimeout);
  ASSERT_EQ(results, Strings{"a!REQUEST_TIMED_OUT"});
  const int before = metadata.updatesRequested;
  request.fail(Error(ErrorCode::RequestTimedOut, "no response in time"));
  EXPECT_GT(metadata.updatesRequested, before);
}

TEST_F(Sender, RefreshesMetadataAndRetriesOnNewLeaderWithoutBackoff) {
  startPlain({1});
  send("a");
  auto request = takeProduceRequest();
  metadata.setTopic("t", {2}, 1);
  respondWithError(std::move(request), ErrorCode::NotLeaderOrFollower);
  EXPECT_GE(metadata.updatesRequested, 1);
  auto second = takeProduceRequest();
  EXPECT_EQ(second.node, 2);
  respondWithSuccess(std::move(second));
  EXPECT_EQ(results, Strings{"a@0"});
}

TEST_F(Sender, ForwardsLeaderHintFromResponse) {
  startPlain({1});
  send("a");
  auto request = takeProduceRequest();
  auto response = responseFor(request, ErrorCode::NotLeaderOrFollower);
  response.responses[0].partitionResponses[0].currentLeader.leaderId = 5;
  response.responses[0].partitionResponses[0].currentLeader.leaderEpoch = 9;
  request.respond(response);
  ASSERT_EQ(metadata.hints.size(), 1U);
  EXPECT_EQ(metadata.hints[0].topic, "t");
  EXPECT_EQ(metadata.hints[0].leader, 5);
  EXPECT_EQ(metadata.hints[0].leaderEpoch, 9);
}

TEST_F(Sender, MaxInFlightOfOnePreservesOrderAcrossLeaderChange) {
  settings.maxInFlight = 1;
  startPlain({1});
  send("a");
  send("b");
  auto first = takeProduceRequest();
  metadata.setTopic("t", {2}, 1);
  sender->drive();
  EXPECT_EQ(pendingRequestCount(), 0U) << "the partition is muted while its batch is in flight";
  respondWithError(std::move(first), ErrorCode::NotLeaderOrFollower);
  auto again = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(again).values, Strings{"a"});
  respondWithSuccess(std::move(again));
  EXPECT_EQ(nextSentBatch().values, Strings{"b"});
}

TEST_F(Sender, ExpiresABatchThatWaitedForALeader) {
  startPlain({-1});
  send("a");
  advance(settings.deliveryTimeout - 1ms);
  EXPECT_TRUE(results.empty());
  advance(1ms);
  EXPECT_EQ(results, Strings{"a!REQUEST_TIMED_OUT"});
  EXPECT_TRUE(accumulator->outstanding().empty());
}

TEST_F(Sender, BatchThatExpiresInFlightKeepsItsMemoryUntilRequestCompletes) {
  settings.batchSize = 1000;
  settings.bufferMemory = 1000;
  startPlain();
  send("a");
  auto request = takeProduceRequest();
  const Buffer onTheWire = request.request.topicData[0].partitionData[0].records->buffer();
  const std::vector<std::byte> before(onTheWire.view().begin(), onTheWire.view().end());
  advance(settings.deliveryTimeout);
  EXPECT_EQ(results, Strings{"a!REQUEST_TIMED_OUT"});
  EXPECT_EQ(accumulator->pool().available(), 0) << "the memory should still count as used";
  EXPECT_FALSE(append("b")) << "no other batch should get the memory";
  EXPECT_EQ(std::vector<std::byte>(onTheWire.view().begin(), onTheWire.view().end()), before);
  respondWithSuccess(std::move(request), 5);
  EXPECT_EQ(results, (Strings{"a!REQUEST_TIMED_OUT", "b!BUFFER_EXHAUSTED"}))
      << "the late response should not report a second result";
}

TEST_F(Sender, DoesNotSendBatchThatExpiredWhileConnecting) {
  startPlain();
  network.setReady(1, /*ready=*/false);
  send("a");
  advance(settings.deliveryTimeout);
  EXPECT_EQ(results, Strings{"a!REQUEST_TIMED_OUT"});
  network.setReady(1, /*ready=*/true);
  network.disconnect(1, client::Channel::General, ErrorCode::NetworkException);
  EXPECT_EQ(pendingRequestCount(), 0U);
}

TEST_F(Sender, SplitsBatchRejectedAsTooLarge) {
  settings.linger = 5ms;
  startPlain();
  for (const char* value : {"a", "b", "c", "d"}) send(value + std::string(100, '.'));
  advance(5ms);
  respondWithError(takeProduceRequest(), ErrorCode::MessageTooLarge);
  advance(5ms);
  std::size_t records = 0;
  std::int64_t offset = 0;
  while (pendingRequestCount() > 0) {
    auto request = takeProduceRequest();
    const std::size_t count = onlyBatchOf(request).values.size();
    EXPECT_LE(count, 2U);
    records += count;
    respondWithSuccess(std::move(request), offset);
    offset += static_cast<std::int64_t>(count);
  }
  EXPECT_EQ(records, 4U);
  ASSERT_EQ(results.size(), 4U);
  for (int i = 0; i < 4; ++i) EXPECT_TRUE(results[static_cast<std::size_t>(i)].ends_with("@" + std::to_string(i)));
  EXPECT_TRUE(accumulator->outstanding().empty());
}

TEST_F(Sender, ABatchThatIsSplitManyTimesStaysInOrder) {
  constexpr int kRecords = 32;
  settings.linger = 5ms;
  settings.batchSize = 16'000'000;
  settings.maxRequestSize = 16'000'000;
  settings.maxInFlight = 1;
  startPlain();
  std::size_t size = 8;
  for (int i = 0; i < kRecords; ++i) {
    send(std::to_string(i) + std::string(size, '.'));
    size += size / 2;  // so each split takes off only two records
  }
  for (int i = 0; i < kRecords; ++i) {
    advance(5ms);
    auto request = takeProduceRequest();
    while (onlyBatchOf(request).values.size() > 1) {
      respondWithError(std::move(request), ErrorCode::MessageTooLarge);
      advance(5ms);
      request = takeProduceRequest();
    }
    respondWithError(std::move(request), ErrorCode::NotEnoughReplicas);
    advance(2s);
    auto retry = takeProduceRequest();
    ASSERT_EQ(std::stoi(onlyBatchOf(retry).values.at(0)), i);
    respondWithSuccess(std::move(retry), i);
  }
}

TEST_F(Sender, AnOffsetThatWouldOverflowIsReportedAsUnknown) {
  settings.linger = 5ms;
  startPlain();
  send("a");
  send("b");
  advance(5ms);
  respondWithSuccess(takeProduceRequest(), INT64_MAX);
  ASSERT_EQ(results.size(), 2U);
  EXPECT_TRUE(results[1].ends_with("@-1")) << results[1];
}

TEST_F(Sender, ARecordWithoutATimestampGetsTheTimeOfItsSend) {
  startPlain();
  const std::int64_t now = clock.wallMillis();
  std::vector<std::int64_t> timestamps;
  for (const auto timestamp : {std::optional(now + 60'000), std::optional<std::int64_t>()}) {
    SendCallback callback = [&](const RecordMetadata& sent, const Error&) { timestamps.push_back(sent.timestamp); };
    TimePoint deadline = clock.now();
    ASSERT_TRUE(accumulator->append(*accumulator->topics().find("t"), 0, {.topic = "t", .timestamp = timestamp},
                                    callback, deadline));
  }
  sender->drive();
  advance(5ms);
  respondWithSuccess(takeProduceRequest());
  EXPECT_EQ(timestamps, (std::vector{now + 60'000, now}));
}

TEST_F(Sender, ASplitKeepsEveryFieldOfEveryRecord) {
  startPlain();
  const Header headers[] = {{"trace", asBytes("17")}, {"null", std::nullopt}, {"empty", asBytes("")}};
  const std::string value(100, '.');
  for (std::size_t i = 0; i < 4; ++i) {
    detail::BytesRecord record{.topic = "t", .timestamp = 9000 - static_cast<std::int64_t>(i), .headers = {headers, i}};
    if (i != 1) record.key = asBytes("key");
    if (i != 2) record.value = asBytes(value);
    SendCallback callback = recordingCallback("record");
    TimePoint deadline = clock.now();
    ASSERT_TRUE(accumulator->append(*accumulator->topics().find("t"), 0, record, callback, deadline));
  }
  const auto describe = [](const TakenRequest& taken, Strings& lines) {
    const auto text = [](std::optional<BytesView> bytes) { return std::string(bytes ? asText(*bytes) : "(null)"); };
    const auto batch =
        record::RecordBatchView::parse(taken.request.topicData.at(0).partitionData.at(0).records->buffer());
    auto reader = batch->records(1 << 20);
    for (record::RecordView record; reader->next(record);) {
      lines.push_back(std::to_string(record.timestamp) + " " + text(record.key) + " " + text(record.value));
      for (const auto& header : record.headers)
        lines.back() += " " + std::string(header.key) + "=" + text(header.value);
    }
  };
  sender->drive();
  Strings before;
  auto original = takeProduceRequest();
  describe(original, before);
  respondWithError(std::move(original), ErrorCode::MessageTooLarge);
  Strings after;
  while (pendingRequestCount() > 0) {
    auto part = takeProduceRequest();
    describe(part, after);
    respondWithSuccess(std::move(part));
  }
  EXPECT_EQ(before.size(), 4U);
  EXPECT_EQ(after, before);
}

TEST_F(Sender, FailsSingleRecordThatIsTooLarge) {
  startPlain();
  send("a");
  respondWithError(takeProduceRequest(), ErrorCode::MessageTooLarge);
  EXPECT_EQ(results, Strings{"a!MESSAGE_TOO_LARGE"});
}

TEST_F(Sender, InvalidRecordFailsEveryRecordInItsBatch) {
  settings.linger = 5ms;
  startPlain();
  send("good");
  send("bad");
  advance(5ms);
  auto request = takeProduceRequest();
  auto response = responseFor(request, ErrorCode::InvalidRecord);
  response.responses[0].partitionResponses[0].recordErrors = {{.batchIndex = 1, .batchIndexErrorMessage = "no key"}};
  request.respond(response);
  EXPECT_EQ(results, (Strings{"good!BATCH_REJECTED", "bad!INVALID_RECORD"}));
}

TEST_F(Sender, SingleInvalidRecordGetsTheBatchErrorCode) {
  startPlain();
  send("old");
  auto request = takeProduceRequest();
  auto response = responseFor(request, ErrorCode::InvalidTimestamp);
  response.responses[0].partitionResponses[0].recordErrors = {{.batchIndex = 0, .batchIndexErrorMessage = "too old"}};
  request.respond(response);
  EXPECT_EQ(results, Strings{"old!INVALID_TIMESTAMP"});
}

TEST_F(Sender, CompressibleBatchStopsGrowingWhenMemoryIsExhausted) {
  settings.compression = {compress::CompressionType::Gzip, {}};
  settings.batchSize = 1000;
  settings.bufferMemory = 4000;
  settings.linger = 10s;
  startPlain();
  accumulator->topics().find("t")->ratio.store(0.01F);
  std::size_t taken = 0;
  while (taken < 100 && append(std::string(300, 'a'))) ++taken;
  EXPECT_GT(taken, 9U);
  EXPECT_LT(taken, 14U);
  EXPECT_EQ(accumulator->pool().available(), 0);
  accumulator->suspendLinger();
  sender->drive();
  accumulator->resumeLinger();
  EXPECT_EQ(nextSentBatch().values.size(), taken);
}

TEST_F(Sender, AbortFailsEverythingInOrder) {
  settings.maxInFlight = 1;
  startPlain();
  for (const char* value : {"a", "b", "c"}) send(value);
  sender->abort({ErrorCode::Closed});
  EXPECT_EQ(results, (Strings{"a!CLOSED", "b!CLOSED", "c!CLOSED"}));
  EXPECT_TRUE(accumulator->outstanding().empty());
}

TEST_F(Sender, CallbackMaySendAndThrow) {
  startPlain();
  SendCallback callback = [this](const RecordMetadata&, const Error&) {
    send("from the callback");
    throw std::runtime_error("oops");
  };
  TimePoint deadline = clock.now();
  ASSERT_TRUE(accumulator->append(*accumulator->topics().find("t"), 0, {.topic = "t"}, callback, deadline));
  sender->drive();
  auto request = network.take<ProduceRequest>();
  auto response = responseFor(request, ErrorCode::None);
  request.respond(response);
  EXPECT_EQ(nextSentBatch().values, Strings{"from the callback"});
}

TEST_F(Sender, ABrokerThatRefusesConnectionsIsAvoidedOnlyWithAdaptivePartitioning) {
  settings.availabilityTimeout = 1s;
  for (const bool isAdaptive : {true, false}) {
    settings.adaptivePartitioning = isAdaptive;
    TearDown();
    sender.reset();
    startPlain();
    network.setReady(1, /*ready=*/false);
    send("a");
    for (int i = 0; i < 8; ++i) {
      network.disconnect(1, client::Channel::General, ErrorCode::NetworkException);
      advance(200ms);
    }
    EXPECT_EQ(lastAppended.queue->hints.slow, isAdaptive);
  }
}

TEST_F(Sender, RecordsWithoutAKeyLeaveABrokerAfterTheAvailabilityTimeout) {
  settings.availabilityTimeout = 1s;
  startPlain({1, 2});
  append("a", /*partition=*/-1);
  const std::int32_t first = lastAppended.queue->partition;
  network.setReady(first + 1, /*ready=*/false);
  sender->drive();
  advance(2s);
  network.disconnect(first + 1, client::Channel::General, ErrorCode::NetworkException);
  append("b", /*partition=*/-1);
  EXPECT_NE(lastAppended.queue->partition, first);
}

TEST_F(Sender, ANewLeaderEndsABackoffThatHasBegun) {
  startPlain({1});
  send("a");
  respondWithError(takeProduceRequest(), ErrorCode::NotLeaderOrFollower);
  metadata.setTopic("t", {2}, 1);
  EXPECT_EQ(pendingRequestCount(), 1U);
}

TEST_F(Sender, ABatchUsesNoRetriesWhileItsTopicIsUnknown) {
  startPlain();
  send("a");
  respondWithError(takeProduceRequest(), ErrorCode::UnknownTopicOrPartition);
  metadata.setError("t", ErrorCode::UnknownTopicOrPartition);
  advance(5s);
  EXPECT_EQ(pendingRequestCount(), 0U);
  metadata.setTopic("t", {1});
  EXPECT_EQ(nextSentBatch().values, Strings{"a"});
}

TEST_F(Sender, WithOneRequestInFlightNothingIsSentBeforeTheCallbacksOfAFailure) {
  settings.maxInFlight = 1;
  startPlain();
  SendCallback callback = [&](const RecordMetadata&, const Error&) {
    send("b");  // as another thread could
    EXPECT_EQ(pendingRequestCount(), 0U);
  };
  TimePoint deadline = clock.now();
  ASSERT_TRUE(accumulator->append(*accumulator->topics().find("t"), 0, {.topic = "t"}, callback, deadline));
  sender->drive();
  respondWithError(takeProduceRequest(), ErrorCode::InvalidRecord);
  EXPECT_EQ(nextSentBatch().values, Strings{"b"});
}

}  // namespace
}  // namespace klamm::producer
