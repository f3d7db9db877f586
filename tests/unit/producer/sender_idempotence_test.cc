// The sender with enable.idempotence: producer ids, sequences, epochs.

#include "unit/producer/sender_harness.h"

namespace klamm::producer {
namespace {

using Strings = std::vector<std::string>;

class IdempotentSender : public SenderHarness {
 protected:
  void startIdempotent(const std::vector<client::NodeId>& leaders = {1}) {
    start(leaders);
    send("warm");
    respondToProducerId();
    respondWithSuccess(takeProduceRequest(), 0);
    results.clear();
  }
};

TEST_F(IdempotentSender, SendsNothingBeforeItHasAProducerId) {
  start();
  send("a");
  EXPECT_EQ(pendingRequestCount(), 1U);
  respondToProducerId(7000, 3);
  const SentBatch batch = nextSentBatch();
  EXPECT_EQ(batch.producerId, 7000);
  EXPECT_EQ(batch.epoch, 3);
  EXPECT_EQ(batch.sequence, 0);
}

TEST_F(IdempotentSender, RetriesInitProducerIdOnTransientErrorAndFailsRecordsOtherwise) {
  start();
  send("a");
  network.find<InitProducerIdRequest>().fail(ErrorCode::CoordinatorNotAvailable);
  EXPECT_EQ(pendingRequestCount(), 0U);
  advance(150ms);
  network.find<InitProducerIdRequest>().fail(ErrorCode::ClusterAuthorizationFailed);
  EXPECT_EQ(results, Strings{"a!CLUSTER_AUTHORIZATION_FAILED"});
  advance(10s);
  EXPECT_EQ(pendingRequestCount(), 0U) << "only a record should make it ask again";
  send("b");
  network.find<InitProducerIdRequest>().fail(ErrorCode::UnsupportedVersion);
  send("c");
  advance(0ms);
  EXPECT_EQ(results.size(), 3U);
}

TEST_F(IdempotentSender, AssignsSequencesInRecordOrder) {
  startIdempotent();
  for (const char* value : {"a", "b", "c"}) send(value);
  EXPECT_EQ(nextSentBatch().sequence, 1);
  EXPECT_EQ(nextSentBatch().sequence, 2);
  EXPECT_EQ(nextSentBatch().sequence, 3);
}

TEST_F(IdempotentSender, KeepsOrderWhenTheFirstOfTwoBatchesIsRetried) {
  startIdempotent();
  send("a");
  send("b");
  auto a = takeProduceRequest();
  auto b = takeProduceRequest();
  respondWithError(std::move(a), ErrorCode::NotEnoughReplicas);
  respondWithError(std::move(b), ErrorCode::OutOfOrderSequenceNumber);
  send("c");
  EXPECT_EQ(pendingRequestCount(), 0U);
  advance(300ms);
  auto again = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(again).values, Strings{"a"});
  EXPECT_EQ(onlyBatchOf(again).sequence, 1);
  EXPECT_EQ(pendingRequestCount(), 0U) << "'b' should wait for 'a'";
  respondWithSuccess(std::move(again), 1);
  auto second = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(second).values, Strings{"b"});
  EXPECT_EQ(onlyBatchOf(second).sequence, 2);
  respondWithSuccess(std::move(second), 2);
  auto third = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(third).sequence, 3);
  respondWithSuccess(std::move(third), 3);
  EXPECT_EQ(results, (Strings{"a@1", "b@2", "c@3"}));
}

TEST_F(IdempotentSender, SendsTheFirstBatchOfAPartitionAlone) {
  startIdempotent({1, 1});
  send("a", 1);
  send("b", 1);
  auto a = takeProduceRequest();
  EXPECT_EQ(pendingRequestCount(), 0U) << "a broker with no sequence state could accept 'b' before 'a'";
  respondWithError(std::move(a), ErrorCode::NotEnoughReplicas);
  advance(300ms);
  a = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(a).values, Strings{"a"});
  EXPECT_EQ(pendingRequestCount(), 0U);
  respondWithSuccess(std::move(a), 0);
  send("c", 1);
  EXPECT_EQ(nextSentBatch().sequence, 1);
  EXPECT_EQ(nextSentBatch().sequence, 2);
}

TEST_F(IdempotentSender, RetriesAllBatchesInOrderAfterLostConnection) {
  startIdempotent();
  for (const char* value : {"a", "b", "c", "d", "e"}) send(value);
  send("f");
  EXPECT_EQ(pendingRequestCount(), 5U);
  network.disconnect(1, client::Channel::General, ErrorCode::NetworkException);
  advance(2s);
  std::int64_t offset = 1;
  Strings order;
  while (pendingRequestCount() > 0) {
    auto request = takeProduceRequest();
    const SentBatch batch = onlyBatchOf(request);
    EXPECT_EQ(batch.sequence, offset);
    order.push_back(batch.values[0]);
    respondWithSuccess(std::move(request), offset);
    ++offset;
    advance(2s);
  }
  EXPECT_EQ(order, (Strings{"a", "b", "c", "d", "e", "f"}));
  EXPECT_EQ(results, (Strings{"a@1", "b@2", "c@3", "d@4", "e@5", "f@6"}));
}

TEST_F(IdempotentSender, DrainedButUnsentBatchWaitsForRetryOfEarlierBatch) {
  startIdempotent({1, 1});
  send("warm", 1);
  respondWithSuccess(takeProduceRequest(), 0);
  results.clear();
  send("a");
  append("b");
  append("other", 1);
  sender->drive();
  auto a = takeProduceRequest();  // the broker receives and stores this batch
  a.fail(ErrorCode::NetworkException);
  auto next = takeProduceRequest();  // drained before the connection was lost, and written on the next connection
  const auto batches = batchesOf(next);
  ASSERT_EQ(batches.size(), 1U) << "the broker would accept 'b' and acknowledge it before 'a'";
  EXPECT_EQ(batches[0].values, Strings{"other"});
  respondWithSuccess(std::move(next), 1);
  for (std::int64_t offset = 1; offset <= 2; ++offset) {
    advance(2s);
    auto again = takeProduceRequest();
    EXPECT_EQ(onlyBatchOf(again).sequence, offset);
    respondWithSuccess(std::move(again), offset);
  }
  EXPECT_EQ(results, (Strings{"other@1", "a@1", "b@2"}));
}

TEST_F(IdempotentSender, SendsNoNewerBatchToNewLeaderUntilOldLeaderResponds) {
  startIdempotent();
  send("a");
  send("b");
  auto a = takeProduceRequest();
  auto b = takeProduceRequest();
  metadata.setTopic("t", {2});
  respondWithError(std::move(a), ErrorCode::NotLeaderOrFollower);  // the new leader has already replicated both
  append("c");
  advance(2s);
  auto again = takeProduceRequest();
  EXPECT_EQ(again.node, 2);
  EXPECT_EQ(onlyBatchOf(again).values, Strings{"a"});
  EXPECT_EQ(pendingRequestCount(), 0U) << "the new leader would accept 'c' and acknowledge it before 'b'";
  respondWithError(std::move(again), ErrorCode::DuplicateSequenceNumber);
  EXPECT_EQ(pendingRequestCount(), 0U);
  respondWithSuccess(std::move(b), 2);
  auto c = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(c).values, Strings{"c"});
  respondWithSuccess(std::move(c), 3);
  EXPECT_EQ(results, (Strings{"a@-1", "b@2", "c@3"}));
}

TEST_F(IdempotentSender, KeepsUnacknowledgedBatchWithinBrokerDeduplicationWindow) {
  startIdempotent();
  for (const char* value : {"a", "b", "c"}) send(value);
  auto a = takeProduceRequest();
  auto b = takeProduceRequest();
  auto c = takeProduceRequest();
  respondWithError(std::move(a), ErrorCode::NotEnoughReplicasAfterAppend);  // the batch is stored despite the error
  respondWithSuccess(std::move(b), 2);
  respondWithSuccess(std::move(c), 3);
  advance(300ms);
  a = takeProduceRequest();
  for (const char* value : {"d", "e", "f"}) send(value);
  respondWithSuccess(takeProduceRequest(), 4);
  respondWithSuccess(takeProduceRequest(), 5);
  EXPECT_EQ(pendingRequestCount(), 0U) << "storing 'f' would make the broker forget 'a'";
  respondWithError(std::move(a), ErrorCode::NotEnoughReplicas);
  advance(1s);
  a = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(a).values, Strings{"a"});
  EXPECT_EQ(pendingRequestCount(), 0U);
  respondWithSuccess(std::move(a), 1);
  respondWithSuccess(takeProduceRequest(), 6);
  EXPECT_EQ(results, (Strings{"a@1", "b@2", "c@3", "d@4", "e@5", "f@6"}));
}

class OvertakenBatch : public IdempotentSender {
 protected:
  /// Sends "a" to the old leader and returns that request. The new leader has replicated "a" and acknowledges "b".
  TakenRequest overtake() {
    startIdempotent();
    send("a");
    auto a = takeProduceRequest();
    metadata.setTopic("t", {2});
    send("b");
    respondWithSuccess(takeProduceRequest(), 2);
    EXPECT_EQ(results, Strings{});
    return a;
  }
};

TEST_F(OvertakenBatch, IsAcknowledgedFirst) {
  respondWithError(overtake(), ErrorCode::NotLeaderOrFollower);
  advance(1s);
  respondWithSuccess(takeProduceRequest(), 1);
  EXPECT_EQ(results, (Strings{"a@1", "b@2"}));
}

TEST_F(OvertakenBatch, ReleasesLaterAcknowledgementsWhenItExpires) {
  auto a = overtake();
  advance(settings.deliveryTimeout);
  EXPECT_EQ(results, (Strings{"a!REQUEST_TIMED_OUT", "b@2"}));
  a.fail(ErrorCode::Closed);
}

TEST_F(OvertakenBatch, ReleasesLaterAcknowledgementsWhenTheProducerCloses) {
  auto a = overtake();
  sender->abort(ErrorCode::Closed);
  EXPECT_EQ(results, (Strings{"a!CLOSED", "b@2"}));
  a.fail(ErrorCode::Closed);
}

TEST_F(IdempotentSender, TreatsDuplicateSequenceAsSuccessWithoutOffset) {
  startIdempotent();
  send("a");
  respondWithError(takeProduceRequest(), ErrorCode::DuplicateSequenceNumber);
  EXPECT_EQ(results, Strings{"a@-1"});
  send("b");
  EXPECT_EQ(nextSentBatch().sequence, 2);
}

TEST_F(IdempotentSender, BumpsTheEpochWhenAnEarlierBatchFailsPermanently) {
  startIdempotent();
  send("a");
  send("b");
  auto a = takeProduceRequest();
  auto b = takeProduceRequest();
  respondWithError(std::move(a), ErrorCode::InvalidRecord);
  EXPECT_EQ(results, Strings{"a!INVALID_RECORD"});
  respondWithError(std::move(b), ErrorCode::OutOfOrderSequenceNumber);
  advance(300ms);
  auto again = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(again).epoch, 1);
  EXPECT_EQ(onlyBatchOf(again).sequence, 0);
  EXPECT_EQ(onlyBatchOf(again).values, Strings{"b"});
  respondWithSuccess(std::move(again), 1);
  EXPECT_EQ(results.back(), "b@1");
}

TEST_F(IdempotentSender, BatchWithLostResponseKeepsItsSequenceWhenLaterBatchFails) {
  startIdempotent();
  for (const char* value : {"b", "x", "c"}) send(value);
  auto b = takeProduceRequest();
  auto x = takeProduceRequest();
  auto c = takeProduceRequest();
  respondWithError(std::move(x), ErrorCode::InvalidRecord);
  b.fail(ErrorCode::NetworkException);
  respondWithError(std::move(c), ErrorCode::OutOfOrderSequenceNumber);
  advance(2s);
  auto again = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(again).values, Strings{"b"});
  EXPECT_EQ(onlyBatchOf(again).epoch, 0) << "the batch may be stored, so a new sequence could duplicate it";
  EXPECT_EQ(onlyBatchOf(again).sequence, 1);
  EXPECT_EQ(pendingRequestCount(), 0U);
  respondWithSuccess(std::move(again), 1);
  advance(2s);
  auto last = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(last).values, Strings{"c"});
  EXPECT_EQ(onlyBatchOf(last).epoch, 1);
  EXPECT_EQ(onlyBatchOf(last).sequence, 0);
  respondWithSuccess(std::move(last), 2);
  EXPECT_EQ(results, (Strings{"x!INVALID_RECORD", "b@1", "c@2"}));
}

TEST_F(IdempotentSender, BumpsTheEpochWhenTheBrokerForgotTheProducer) {
  startIdempotent();
  send("a");
  auto request = takeProduceRequest();
  auto response = responseFor(request, ErrorCode::UnknownProducerId);
  response.responses[0].partitionResponses[0].logStartOffset = 100;
  request.respond(response);
  advance(300ms);
  auto again = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(again).epoch, 1);
  EXPECT_EQ(onlyBatchOf(again).sequence, 0);
  respondWithSuccess(std::move(again), 100);
  EXPECT_EQ(results, Strings{"a@100"});
}

/// A log that is new, or has forgotten the producer, accepts any first sequence number.
TEST_F(IdempotentSender, AnOvertakenBatchFailsInsteadOfBeingStoredOutOfOrder) {
  startIdempotent();
  send("a");
  respondWithSuccess(takeProduceRequest(), 0);
  send("b");
  auto b = takeProduceRequest();
  send("c");
  auto c = takeProduceRequest();
  respondWithSuccess(std::move(c), 0);
  respondWithError(std::move(b), ErrorCode::OutOfOrderSequenceNumber);
  advance(300ms);
  ASSERT_EQ(pendingRequestCount(), 0U);
  send("d");
  respondWithSuccess(takeProduceRequest(), 1);
  EXPECT_EQ(results, (Strings{"a@0", "b!OUT_OF_ORDER_SEQUENCE_NUMBER", "c@0", "d@1"}));
}

TEST_F(IdempotentSender, NoOvertakenBatchGetsANewSequenceWhenAnotherFails) {
  startIdempotent();
  for (const char* value : {"a", "b", "c"}) send(value);
  auto a = takeProduceRequest();
  auto b = takeProduceRequest();
  auto c = takeProduceRequest();
  respondWithError(std::move(a), ErrorCode::NotEnoughReplicas);
  respondWithError(std::move(b), ErrorCode::NotEnoughReplicas);
  respondWithSuccess(std::move(c), 1);
  for (advance(300ms); pendingRequestCount() > 0; advance(300ms)) {
    auto again = takeProduceRequest();
    ASSERT_EQ(onlyBatchOf(again).epoch, 0);
    respondWithError(std::move(again), ErrorCode::OutOfOrderSequenceNumber);
  }
  EXPECT_EQ(results, (Strings{"a!OUT_OF_ORDER_SEQUENCE_NUMBER", "b!OUT_OF_ORDER_SEQUENCE_NUMBER", "c@1"}));
}

TEST_F(IdempotentSender, NoBatchOvertakesARetryInARecreatedTopic) {
  startIdempotent();
  metadata.setTopic("t", {1}, 0, Uuid{1, 1});
  send("a");
  respondWithSuccess(takeProduceRequest(), 0);
  send("b");
  respondWithError(takeProduceRequest(), ErrorCode::UnknownTopicId);
  metadata.setTopic("t", {1}, 0, Uuid{2, 2});
  send("c");
  advance(300ms);
  ASSERT_EQ(pendingRequestCount(), 1U) << "the new log would accept c as its first batch";
  respondWithError(takeProduceRequest(), ErrorCode::NotLeaderOrFollower);
  advance(1s);
  auto b = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(b).sequence, 1) << "it may have been written, so it keeps its sequence";
  const std::int16_t epoch = onlyBatchOf(b).epoch;
  respondWithSuccess(std::move(b), 0);
  send("d");
  ASSERT_EQ(pendingRequestCount(), 1U);
  auto c = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(c).epoch, epoch + 1);
  EXPECT_EQ(onlyBatchOf(c).sequence, 0);
  respondWithSuccess(std::move(c), 1);
  respondWithSuccess(takeProduceRequest(), 2);
  EXPECT_EQ(results, (Strings{"a@0", "b@0", "c@1", "d@2"}));
}

TEST_F(IdempotentSender, NoBatchCarriesTheOldProducerIdIntoANewCluster) {
  startIdempotent();
  send("a");
  send("b");
  takeProduceRequest().fail(ErrorCode::NetworkException);
  TakenRequest onTheWire = takeProduceRequest();
  metadata.setClusterId("new");
  respondToProducerId(8000);
  advance(1s);
  EXPECT_EQ(pendingRequestCount(), 0U) << "the new cluster may have given the old id to another producer";
  onTheWire.fail(ErrorCode::NetworkException);
  advance(1s);
  for (const std::int32_t sequence : {0, 1}) {
    TakenRequest retry = takeProduceRequest();
    EXPECT_EQ(onlyBatchOf(retry).producerId, 8000);
    EXPECT_EQ(onlyBatchOf(retry).sequence, sequence);
    respondWithSuccess(std::move(retry), sequence);
  }
  EXPECT_EQ(results, (Strings{"a@0", "b@1"}));
}

TEST_F(IdempotentSender, OtherPartitionSwitchesEpochOnceItsInFlightBatchesComplete) {
  startIdempotent({1, 1});
  send("x", 1);
  auto x = takeProduceRequest();
  send("a", 0);
  respondWithError(takeProduceRequest(), ErrorCode::InvalidRecord);
  send("y", 1);
  EXPECT_EQ(pendingRequestCount(), 0U) << "x is still in flight under the old epoch";
  respondWithSuccess(std::move(x), 0);
  auto y = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(y).epoch, 1);
  EXPECT_EQ(onlyBatchOf(y).sequence, 0);
}

TEST_F(IdempotentSender, SequenceErrorsOnTwoPartitionsShareOneEpochBump) {
  startIdempotent({1, 1});
  send("x", 1);
  auto x = takeProduceRequest();
  send("a", 0);
  auto a = takeProduceRequest();
  respondWithError(std::move(a), ErrorCode::OutOfOrderSequenceNumber);
  respondWithError(std::move(x), ErrorCode::OutOfOrderSequenceNumber);
  advance(300ms);
  std::set<std::int32_t> partitions;
  while (pendingRequestCount() > 0) {
    auto request = takeProduceRequest();
    for (const SentBatch& batch : batchesOf(request)) {
      partitions.insert(batch.partition);
      EXPECT_EQ(batch.epoch, 1) << "partition " << batch.partition;
      EXPECT_EQ(batch.sequence, 0) << "partition " << batch.partition;
    }
    respondWithSuccess(std::move(request), 0);
  }
  EXPECT_EQ(partitions, (std::set<std::int32_t>{0, 1}));
  EXPECT_EQ(results.size(), 2U);
}

TEST_F(IdempotentSender, BumpsTheEpochAfterInFlightBatchExpires) {
  settings.deliveryTimeout = 10s;
  startIdempotent();
  send("a");
  takeProduceRequest().fail(ErrorCode::NetworkException);
  advance(200ms);
  auto again = takeProduceRequest();
  advance(10s);
  EXPECT_EQ(results, Strings{"a!REQUEST_TIMED_OUT"});
  send("b");
  auto b = takeProduceRequest();
  EXPECT_EQ(onlyBatchOf(b).epoch, 1) << "should start a new epoch, as sequence 1 may or may not have been written";
  EXPECT_EQ(onlyBatchOf(b).sequence, 0);
  again.fail(ErrorCode::NetworkException);
  respondWithSuccess(std::move(b), 9);
  EXPECT_EQ(results, (Strings{"a!REQUEST_TIMED_OUT", "b@9"}));
}

TEST_F(IdempotentSender, RequestsNewProducerIdWhenEpochsAreExhausted) {
  start();
  send("warm");
  respondToProducerId(7000, 32767);
  respondWithSuccess(takeProduceRequest(), 0);
  send("a");
  respondWithError(takeProduceRequest(), ErrorCode::InvalidRecord);
  send("b");
  respondToProducerId(8000, 0);
  const SentBatch batch = nextSentBatch();
  EXPECT_EQ(batch.producerId, 8000);
  EXPECT_EQ(batch.epoch, 0);
  EXPECT_EQ(batch.sequence, 0);
}

TEST_F(IdempotentSender, SplitBatchesKeepTheOriginalSequences) {
  settings.linger = 5ms;
  start();
  for (const char* value : {"a", "b", "c", "d"}) send(value + std::string(100, '.'));
  advance(5ms);
  respondToProducerId();
  respondWithError(takeProduceRequest(), ErrorCode::MessageTooLarge);
  std::int32_t next = 0;
  for (int guard = 0; guard < 10 && next < 4; ++guard) {
    advance(5ms);
    while (pendingRequestCount() > 0) {
      auto request = takeProduceRequest();
      const SentBatch batch = onlyBatchOf(request);
      EXPECT_EQ(batch.sequence, next);
      next += static_cast<std::int32_t>(batch.values.size());
      respondWithSuccess(std::move(request), batch.sequence);
    }
  }
  EXPECT_EQ(next, 4);
  EXPECT_EQ(results.size(), 4U);
}

// ---- Invalid responses ---------------------------------------------------------------------------------------------

TEST_F(IdempotentSender, RetriesPartitionMissingFromResponse) {
  startIdempotent({1, 1});
  send("a", 0);
  takeProduceRequest().respond({});
  EXPECT_TRUE(results.empty());
  advance(300ms);
  respondWithSuccess(takeProduceRequest(), 4);
  EXPECT_EQ(results, Strings{"a@4"});
}

TEST_F(IdempotentSender, IgnoresDuplicateAndUnrequestedPartitionsInResponse) {
  startIdempotent();
  send("a");
  auto request = takeProduceRequest();
  auto response = responseFor(request, ErrorCode::None, 8);
  auto twice = response.responses[0];
  response.responses.push_back(twice);
  twice.name = "someone else's";
  twice.partitionResponses[0].index = -5;
  response.responses.push_back(twice);
  request.respond(response);
  EXPECT_EQ(results, Strings{"a@8"});
}

TEST_F(IdempotentSender, RetriesAfterMalformedResponse) {
  startIdempotent();
  send("a");
  takeProduceRequest().fail({ErrorCode::MalformedResponse, "garbage"});
  advance(300ms);
  respondWithSuccess(takeProduceRequest(), 2);
  EXPECT_EQ(results, Strings{"a@2"});
}

TEST_F(IdempotentSender, RejectsNegativeProducerId) {
  start();
  send("a");
  respondToProducerId(-5, 0);
  EXPECT_EQ(pendingRequestCount(), 0U);
  advance(300ms);
  respondToProducerId(1, 0);
  EXPECT_EQ(nextSentBatch().producerId, 1);
}

TEST_F(IdempotentSender, ARenumberedBatchCanBumpTheEpochAgain) {
  startIdempotent();
  send("b");
  send("c");
  TakenRequest b = takeProduceRequest(), c = takeProduceRequest();
  respondWithError(std::move(b), ErrorCode::OutOfOrderSequenceNumber);
  respondWithError(std::move(c), ErrorCode::OutOfOrderSequenceNumber);
  advance(1s);
  respondWithSuccess(takeProduceRequest());
  respondWithError(takeProduceRequest(), ErrorCode::OutOfOrderSequenceNumber);
  advance(1s);
  const SentBatch again = nextSentBatch();
  EXPECT_EQ(again.epoch, 2);
  EXPECT_EQ(again.sequence, 0);
}

}  // namespace
}  // namespace klamm::producer
