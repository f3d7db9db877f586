// Transactions in virtual time: core, driver and sender together. max.block.ms is 0, so a call that would block times
// out, and the test repeats it to get the result.

#include <gmock/gmock.h>
#include <klamm/exceptions.h>

#include "protocol/18_api_versions.h"
#include "protocol/24_add_partitions_to_txn.h"
#include "protocol/25_add_offsets_to_txn.h"
#include "protocol/26_end_txn.h"
#include "protocol/28_txn_offset_commit.h"
#include "support/fixtures/state_chart.h"
#include "unit/producer/sender_harness.h"

namespace klamm::producer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class Transactions : public SenderHarness {
 protected:
  using Call = TransactionCall;
  static constexpr ErrorCode kOk = ErrorCode::None, kPending = ErrorCode::RequestTimedOut;

  void create() {
    settings.transactionalId = "id";
    settings.maxBlock = 0ms;
    start({1, 1});
  }
  /// Opens a transaction with producer id 7 and epoch 5.
  void open(std::int16_t level, std::int16_t initVersion = 5) {
    create();
    EXPECT_EQ(call(Call::Init), kPending);
    respondToFeatures(level, initVersion);
    respondToProducerId(7, 5);
    EXPECT_EQ(call(Call::Init), kOk);
    EXPECT_EQ(call(Call::Begin), kOk);
  }
  ErrorCode call(Call which) { return errorCodeOf(transactions->call(which)); }
  ErrorCode sendOffsets(std::int64_t offset = 3) {
    const GroupOffsets offsets{
        {{{"in", 0}, {.offset = offset}}},
        {.groupId = "g", .generationId = 4, .memberId = "member", .groupInstanceId = "instance"}};
    return errorCodeOf(transactions->call(Call::SendOffsets, std::make_shared<GroupOffsets>(offsets)));
  }
  void respondToFeatures(std::int16_t level, std::int16_t initVersion = 5) {
    protocol::ApiVersionsResponse response;
    response.apiKeys.push_back({.apiKey = 22, .maxVersion = initVersion});
    if (level > 0) response.finalizedFeatures.push_back({.name = "transaction.version", .maxVersionLevel = level});
    network.take<protocol::ApiVersionsRequest>().respond(response);
  }
  std::vector<std::int32_t> respondToAdd(ErrorCode code = kOk) {
    auto add = network.take<protocol::AddPartitionsToTxnRequest>();
    protocol::AddPartitionsToTxnResponse response;
    auto& topic = response.resultsByTopicV3AndBelow.emplace_back();
    const auto partitions = add.request.v3AndBelowTopics.at(0).partitions;
    for (const auto index : partitions)
      topic.resultsByPartition.push_back({.partitionIndex = index, .partitionErrorCode = code});
    add.respond(response);
    return partitions;
  }
  /// Returns a summary of the request.
  std::string respondToOffsets(ErrorCode code = kOk) {
    auto commit = network.take<protocol::TxnOffsetCommitRequest>();
    if (!commit) return "none";
    const auto summary = formatted("v{} to {}: {} {} {}", commit.options().maxVersion, commit.node,
                                   commit.request.generationIdOrMemberEpoch, commit.request.memberId,
                                   commit.request.groupInstanceId.value_or(""));
    protocol::TxnOffsetCommitResponse response;
    response.topics.emplace_back().partitions.emplace_back().errorCode = code;
    commit.respond(response);
    return summary;
  }
  /// Returns a summary of the request.
  std::string respondToEnd(ErrorCode code = kOk, ProducerIdentity nextIdentity = {7, 6}) {
    auto end = network.take<protocol::EndTxnRequest>();
    if (!end) return "none";
    const auto summary = formatted("v{} to {}: {} epoch {}", end.options().maxVersion, end.node,
                                   end.request.committed ? "commit" : "abort", end.request.producerEpoch);
    end.respond({.errorCode = code, .producerId = nextIdentity.id, .producerEpoch = nextIdentity.epoch});
    return summary;
  }
  /// Returns "id/epoch/sequence".
  std::string respondToProduce() {
    TakenRequest taken = takeProduceRequest();
    const SentBatch batch = onlyBatchOf(taken);
    respondWithSuccess(std::move(taken));
    return formatted("{}/{}/{}", batch.producerId, batch.epoch, batch.sequence);
  }
  std::string produce(bool addsPartition = false) {
    send("a");
    if (addsPartition) respondToAdd();
    return respondToProduce();
  }
  void endAndBegin(Call how) {
    EXPECT_EQ(call(how), kPending);
    respondToEnd();
    EXPECT_EQ(call(how), kOk);
    EXPECT_EQ(call(Call::Begin), kOk);
  }
};

TEST_F(Transactions, TheChartsMatchTheTables) {
  EXPECT_TRUE(test::chartMatches(kBatchStates, "libclient/src/producer/accumulator/batch.h"));
  EXPECT_TRUE(test::chartMatches(kTransactionStates, "libclient/src/producer/transaction/transaction_core.h"));
}

TEST_F(Transactions, V2CommitsWithTwoRequestsAndDoesNotLinger) {
  settings.linger = 10s;
  open(2);
  send("a");
  EXPECT_EQ(call(Call::Commit), kPending);
  EXPECT_FALSE(append("late"));
  TakenRequest taken = takeProduceRequest();
  ASSERT_TRUE(taken);
  EXPECT_EQ(taken.options().minVersion, 12);
  EXPECT_EQ(taken.request.transactionalId, "id");
  EXPECT_EQ(pendingRequestCount(), 0U) << "EndTxn must wait for the records";
  respondWithSuccess(std::move(taken));
  EXPECT_EQ(respondToEnd(), "v5 to 10: commit epoch 5");
  EXPECT_EQ(call(Call::Commit), kOk);
  EXPECT_EQ(pendingRequestCount(), 0U);
}

TEST_F(Transactions, V2PausesAfterACommitOnceTheBrokerHasHeldTwoTransactions) {
  open(2);
  produce();
  for (int i = 0; i < 2; ++i) {
    endAndBegin(Call::Commit);
    send("held");
    ASSERT_EQ(pendingRequestCount(), 1U);
    advance(20ms);
    respondToProduce();
  }
  endAndBegin(Call::Commit);
  send("early");
  EXPECT_EQ(call(Call::Commit), kPending);
  EXPECT_EQ(pendingRequestCount(), 0U);
  advance(MarkerPause::kStep);
  EXPECT_THAT(respondToProduce(), ::testing::StartsWith("7/6/"));
  EXPECT_EQ(respondToEnd(), "v5 to 10: commit epoch 6");
}

TEST_F(Transactions, ANewClusterEndsTheProducer) {
  settings.linger = 10s;
  open(2);
  send("a");
  metadata.setClusterId("new");
  advance(0ms);
  EXPECT_THAT(results, ElementsAre("a!INVALID_PRODUCER_ID_MAPPING"));
  EXPECT_TRUE(transactions->call(Call::Commit).error_or({}).fatal());
  EXPECT_EQ(pendingRequestCount(), 0U);
}

TEST_F(Transactions, ANewClusterIsHarmlessBeforeTheProducerHasAnId) {
  create();
  metadata.setClusterId("new");
  EXPECT_EQ(call(Call::Init), kPending);
}

TEST_F(Transactions, V1AddsEachPartitionOncePerTransactionAndKeepsItsSequences) {
  open(1);
  append("a", 0);
  send("b", 1);
  EXPECT_EQ(pendingRequestCount(), 1U);
  EXPECT_THAT(respondToAdd(), ElementsAre(0, 1));
  ASSERT_EQ(pendingRequestCount(), 1U);
  EXPECT_EQ(network.pending().front().call->maxVersion(), 11);
  respondWithSuccess(takeProduceRequest());
  EXPECT_EQ(produce(), "7/5/1");
  endAndBegin(Call::Commit);
  EXPECT_EQ(produce(/*addsPartition=*/true), "7/5/2");
}

TEST_F(Transactions, IllegalCallsAreRejectedAndEmptyTransactionsSendNothing) {
  open(2);
  EXPECT_THAT(transactions->call(Call::Begin).error_or({}).message(), HasSubstr("already open"));
  EXPECT_EQ(call(Call::Commit), kOk);
  for (const Call illegal : {Call::Init, Call::Commit, Call::Abort}) EXPECT_EQ(call(illegal), ErrorCode::IllegalState);
  EXPECT_EQ(sendOffsets(), ErrorCode::IllegalState);
  EXPECT_FALSE(append("a"));
  EXPECT_EQ(call(Call::Begin), kOk);
  EXPECT_EQ(call(Call::Abort), kOk);
  EXPECT_EQ(pendingRequestCount(), 0U);
}

TEST_F(Transactions, InitCanBeRepeatedAfterAnAuthorizationFailure) {
  create();
  EXPECT_EQ(call(Call::Init), kPending);
  respondToFeatures(2);
  network.take<InitProducerIdRequest>().respond({.errorCode = ErrorCode::TransactionalIdAuthorizationFailed});
  EXPECT_EQ(call(Call::Init), ErrorCode::TransactionalIdAuthorizationFailed);
  EXPECT_EQ(call(Call::Begin), ErrorCode::IllegalState);
  EXPECT_EQ(call(Call::Init), kPending);
  respondToProducerId();
  EXPECT_EQ(call(Call::Init), kOk);
}

TEST_F(Transactions, ADeniedEpochBumpFailsOneTransactionAndIsRepeated) {
  open(1);
  send("a");
  respondToAdd();
  respondWithError(takeProduceRequest(), ErrorCode::InvalidRecord);
  endAndBegin(Call::Abort);
  send("b");
  network.take<InitProducerIdRequest>().respond({.errorCode = ErrorCode::TransactionalIdAuthorizationFailed});
  advance(1s);
  EXPECT_EQ(results.back(), "b!TRANSACTION_ABORTABLE");
  respondToProducerId(7, 6);
  EXPECT_EQ(call(Call::Abort), kOk);
  EXPECT_EQ(call(Call::Begin), kOk);
  EXPECT_EQ(produce(/*addsPartition=*/true), "7/6/0");
}

TEST_F(Transactions, EveryErrorOfAProducerThatFailedToInitializeIsFatal) {
  create();
  EXPECT_EQ(call(Call::Init), kPending);
  respondToFeatures(2);
  network.take<InitProducerIdRequest>().respond({.errorCode = ErrorCode::InvalidTransactionTimeout});
  for (const Error& error : {transactions->call(Call::Init).error_or({}), transactions->call(Call::Begin).error_or({}),
                             transactions->sendError()}) {
    EXPECT_EQ(error.code(), ErrorCode::InvalidTransactionTimeout);
    EXPECT_TRUE(error.fatal());
  }
}

TEST_F(Transactions, TheRecordThatEndsTheProducerGetsAFatalError) {
  open(2);
  Error result;
  SendCallback callback = [&](const RecordMetadata&, const Error& error) { result = error; };
  TimePoint deadline = clock.now();
  ASSERT_TRUE(accumulator->append(*accumulator->topics().find("t"), 0, {.topic = "t"}, callback, deadline));
  sender->drive();
  respondWithError(takeProduceRequest(), ErrorCode::ClusterAuthorizationFailed);
  EXPECT_TRUE(result.fatal());
}

/// v1 names the topic, so the broker may already have stored batches in the new log.
TEST_F(Transactions, TheFirstBatchToARecreatedTopicGoesAloneAndKeepsItsSequence) {
  open(1);
  EXPECT_EQ(produce(/*addsPartition=*/true), "7/5/0");
  send("late");
  TakenRequest late = takeProduceRequest();
  metadata.setTopic("t", {1, 1}, 0, Uuid{1, 2});
  respondWithSuccess(std::move(late));
  send("b");
  send("c");
  EXPECT_EQ(pendingRequestCount(), 1U);
  EXPECT_EQ(respondToProduce(), "7/5/2");
  EXPECT_EQ(respondToProduce(), "7/5/3");
}

TEST_F(Transactions, LateRequestsOfAnEarlierEpochDoNotAffectTheNextTransaction) {
  open(2);
  send("a");
  TakenRequest late = takeProduceRequest();
  advance(settings.deliveryTimeout);
  EXPECT_EQ(call(Call::Commit), ErrorCode::TransactionAbortable) << "a timeout would tell the application to retry";
  endAndBegin(Call::Abort);
  respondWithError(std::move(late), ErrorCode::InvalidProducerEpoch);
  EXPECT_EQ(produce(), "7/6/0");
  endAndBegin(Call::Commit);
}

TEST_F(Transactions, V1BumpsTheEpochWhenALostEndTxnMayStillArrive) {
  open(0);
  produce(/*addsPartition=*/true);
  EXPECT_EQ(call(Call::Commit), kPending);
  respondToEnd(ErrorCode::NetworkException);
  advance(1s);
  endAndBegin(Call::Commit);
  send("b");
  auto bump = network.take<InitProducerIdRequest>();
  EXPECT_EQ(bump.request.producerEpoch, 5);
  EXPECT_EQ(pendingRequestCount(), 0U);
  bump.respond({.producerId = 7, .producerEpoch = 6});
  respondToAdd();
  EXPECT_EQ(respondToProduce(), "7/6/0");
}

TEST_F(Transactions, V1RetriesQuicklyWhileTheOldMarkersAreWritten) {
  open(1);
  send("a");
  respondToAdd(ErrorCode::ConcurrentTransactions);
  EXPECT_EQ(pendingRequestCount(), 0U);
  advance(1ms);
  respondToAdd();
  EXPECT_EQ(respondToProduce(), "7/5/0");
}

TEST_F(Transactions, V2PipelinesANewEpochAndRetriesQuicklyWhileTheOldMarkersAreWritten) {
  settings.batchSize = 1;
  open(2);
  produce();
  endAndBegin(Call::Commit);
  send("b");
  send("c");
  respondWithError(takeProduceRequest(), ErrorCode::ConcurrentTransactions);
  network.take<ProduceRequest>().fail(ErrorCode::OutOfOrderSequenceNumber);
  advance(1ms);
  EXPECT_EQ(respondToProduce(), "7/6/0");
  EXPECT_EQ(respondToProduce(), "7/6/1");
}

TEST_F(Transactions, EndTxnIsRepeatedUnchangedAfterTheCoordinatorMoves) {
  open(2);
  produce();
  EXPECT_EQ(call(Call::Commit), kPending);
  respondToEnd(ErrorCode::NetworkException);
  EXPECT_THAT(transactions->call(Call::Abort).error_or({}).message(), HasSubstr("commit the transaction timed out"));
  advance(1s);
  EXPECT_EQ(respondToEnd(ErrorCode::ConcurrentTransactions), "v5 to 11: commit epoch 5");
  advance(2ms);
  EXPECT_EQ(respondToEnd(kOk, {8, 0}), "v5 to 11: commit epoch 5");
  EXPECT_EQ(call(Call::Begin), ErrorCode::IllegalState) << "the application has not seen the result";
  EXPECT_EQ(call(Call::Commit), kOk);
  EXPECT_EQ(call(Call::Begin), kOk);
  EXPECT_EQ(produce(), "8/0/0");
}

TEST_F(Transactions, AResponseWithoutAnEpochIsRetried) {
  open(2);
  produce();
  EXPECT_EQ(call(Call::Commit), kPending);
  respondToEnd(kOk, {});
  advance(1s);
  endAndBegin(Call::Commit);
}

TEST_F(Transactions, ATimedOutV2ProducerAbortsAndContinues) {
  open(2);
  send("a");
  EXPECT_EQ(call(Call::Commit), kPending);
  respondWithError(takeProduceRequest(), ErrorCode::InvalidProducerEpoch);
  const Error error = transactions->call(Call::Commit).error_or({});
  EXPECT_TRUE(error.abortable() && !error.fatal());
  EXPECT_THAT(error.message(), HasSubstr("INVALID_PRODUCER_EPOCH"));
  EXPECT_FALSE(append("b"));
  endAndBegin(Call::Abort);
  EXPECT_EQ(produce(), "7/6/0");

  EXPECT_EQ(call(Call::Commit), kPending);
  respondToEnd(ErrorCode::InvalidTxnState);
  EXPECT_EQ(call(Call::Commit), ErrorCode::TransactionAbortable);
  endAndBegin(Call::Abort);
}

TEST_F(Transactions, ATimedOutV1ProducerIsFenced) {
  open(1);
  send("a");
  respondToAdd();
  respondWithError(takeProduceRequest(), ErrorCode::InvalidProducerEpoch);
  EXPECT_EQ(call(Call::Abort), kPending);
  EXPECT_EQ(respondToEnd(ErrorCode::InvalidProducerEpoch), "v4 to 10: abort epoch 5");
  for (const Call any : {Call::Abort, Call::Begin, Call::Init}) EXPECT_EQ(call(any), ErrorCode::ProducerFenced);
  EXPECT_TRUE(transactions->sendError().fatal());
}

TEST_F(Transactions, V1GetsANewEpochFromTheCoordinatorAfterASequenceGap) {
  open(1);
  produce(/*addsPartition=*/true);
  send("b");
  respondWithError(takeProduceRequest(), ErrorCode::OutOfOrderSequenceNumber);
  endAndBegin(Call::Abort);
  respondToProducerId(7, 9);
  EXPECT_EQ(produce(/*addsPartition=*/true), "7/9/0");
}

TEST_F(Transactions, ASequenceGapIsFatalIfTheCoordinatorCannotBumpTheEpoch) {
  open(0, 2);
  send("a");
  respondToAdd();
  respondWithError(takeProduceRequest(), ErrorCode::InvalidRecord);
  EXPECT_EQ(call(Call::Abort), ErrorCode::UnsupportedVersion);
}

TEST_F(Transactions, AbortDropsQueuedRecordsAndWaitsForThoseInFlight) {
  open(2);
  send("a");
  TakenRequest inFlight = takeProduceRequest();
  append("b", 1);
  EXPECT_EQ(call(Call::Abort), kPending);
  advance(0ms);
  EXPECT_THAT(results, ElementsAre("b!" + std::string(errorName(kDroppedRecord))));
  EXPECT_EQ(pendingRequestCount(), 0U);
  respondWithSuccess(std::move(inFlight));
  EXPECT_EQ(respondToEnd(), "v5 to 10: abort epoch 5");
}

TEST_F(Transactions, V1AbortsTransactionWhileItsOnlyAddPartitionsIsInFlight) {
  open(1);
  send("a");
  EXPECT_EQ(call(Call::Abort), kPending);
  advance(0ms);
  respondToAdd();
  EXPECT_EQ(respondToEnd(), "v4 to 10: abort epoch 5");
}

TEST_F(Transactions, V1AddsAGroupOnceAndSendsItsMetadata) {
  open(1);
  EXPECT_EQ(sendOffsets(), kPending);
  network.take<protocol::AddOffsetsToTxnRequest>().respond({});
  EXPECT_EQ(sendOffsets(4), ErrorCode::IllegalState) << "a call with different offsets is under way";
  EXPECT_EQ(respondToOffsets(), "v4 to 20: 4 member instance");
  EXPECT_EQ(sendOffsets(4), kPending);
  respondToOffsets(ErrorCode::IllegalGeneration);
  EXPECT_EQ(sendOffsets(4), ErrorCode::CommitFailed);
  EXPECT_EQ(call(Call::Commit), ErrorCode::CommitFailed);
  endAndBegin(Call::Abort);
}

TEST_F(Transactions, OffsetsOfADeletedTopicDoNotBlockAnAbort) {
  open(2);
  EXPECT_EQ(sendOffsets(), kPending);
  EXPECT_EQ(respondToOffsets(ErrorCode::UnknownTopicOrPartition), "v5 to 20: 4 member instance");
  EXPECT_EQ(call(Call::Commit), ErrorCode::IllegalState);
  EXPECT_EQ(call(Call::Abort), kPending);
  advance(1s);
  respondToOffsets(ErrorCode::UnknownTopicOrPartition);
  endAndBegin(Call::Abort);
}

TEST_F(Transactions, V2TimeoutDetectedByTxnOffsetCommitIsAbortable) {
  open(2);
  EXPECT_EQ(sendOffsets(), kPending);
  respondToOffsets(ErrorCode::InvalidProducerEpoch);
  EXPECT_EQ(sendOffsets(), ErrorCode::TransactionAbortable);
  endAndBegin(Call::Abort);
}

TEST_F(Transactions, ARecordThatWaitedForMemoryDoesNotJoinTheNextTransaction) {
  settings.bufferMemory = settings.batchSize;
  open(2);
  auto allMemory = accumulator->pool().take(settings.bufferMemory, MemoryPool::kNoWait);
  accumulator->onExhausted([&] {
    EXPECT_EQ(call(Call::Abort), kOk);
    EXPECT_EQ(call(Call::Begin), kOk);
    allMemory->bytes.reset();
  });
  SendCallback none;
  TimePoint deadline = clock.now();
  const auto appended = accumulator->append(*accumulator->topics().find("t"), 0, {.topic = "t"}, none, deadline,
                                            accumulator->transactionNumber());
  ASSERT_FALSE(appended);
  EXPECT_EQ(appended.error().code(), ErrorCode::IllegalState);
}

TEST_F(Transactions, CommitInterruptedByCloseReportsUnknownOutcome) {
  open(2);
  produce();
  EXPECT_EQ(call(Call::Commit), kPending);
  transactions->close(clock.now());
  EXPECT_EQ(call(Call::Commit), ErrorCode::Cancelled);
}

TEST_F(Transactions, V1AbortsPromptlyWhenItsFirstPartitionWasDeleted) {
  open(1);
  send("a");
  EXPECT_EQ(call(Call::Abort), kPending);
  advance(0ms);
  respondToAdd(ErrorCode::UnknownTopicOrPartition);
  respondToEnd(ErrorCode::InvalidTxnState);
  EXPECT_EQ(call(Call::Abort), kOk);
}

TEST_F(Transactions, V1AbortsBeforeBumpingEpochIfAddPartitionsGotNoResponse) {
  open(1);
  send("a");
  advance(settings.deliveryTimeout);
  respondToAdd(ErrorCode::NetworkException);
  endAndBegin(Call::Abort);
  respondToProducerId(7, 6);
}

TEST_F(Transactions, WaitingForMarkersDoesNotUseUpRetries) {
  settings.retries = 1;
  open(2);
  send("a");
  for (int i = 0; i < 4; ++i) {
    respondWithError(takeProduceRequest(), ErrorCode::ConcurrentTransactions);
    advance(10ms);
  }
  EXPECT_EQ(respondToProduce(), "7/5/0");
}

TEST_F(Transactions, CommitsAGrownBatchThatTimedOut) {
  settings.adaptsBatchSize = true;
  settings.reservesIncrementally = true;
  open(2);
  produce();
  for (int i = 0; i < 40; ++i) append(std::string(1000, 'x'));
  sender->drive();
  advance(30s);
  takeProduceRequest().fail(ErrorCode::RequestTimedOut);
  EXPECT_EQ(call(Call::Commit), kPending);
  advance(200ms);
  for (const char* part : {"7/5/1", "7/5/2", "7/5/18", "7/5/34"}) EXPECT_EQ(respondToProduce(), part);
  EXPECT_THAT(respondToEnd(), HasSubstr("commit"));
}

TEST_F(Transactions, CommitsAGrownBatchThatWasStoredAlthoughItTimedOut) {
  settings.adaptsBatchSize = true;
  open(2);
  produce();
  for (int i = 0; i < 40; ++i) append(std::string(1000, 'x'));
  sender->drive();
  takeProduceRequest().fail(ErrorCode::RequestTimedOut);
  EXPECT_EQ(call(Call::Commit), kPending);
  advance(200ms);
  respondWithError(takeProduceRequest(), ErrorCode::OutOfOrderSequenceNumber);  // its probe
  EXPECT_EQ(respondToProduce(), "7/5/1");
  EXPECT_THAT(respondToEnd(), HasSubstr("commit"));
}

TEST_F(Transactions, UpgradesToV2BetweenTransactionsWithANewEpoch) {
  open(1);
  advance(600s);
  produce(/*addsPartition=*/true);
  endAndBegin(Call::Commit);
  send("b");
  respondToFeatures(2);
  respondToProducerId(7, 6);
  EXPECT_EQ(respondToProduce(), "7/6/0");
}

TEST_F(Transactions, RestartsItsSequencesOnlyIfTheBrokerDeletedItsRecords) {
  const auto forget = [this](TakenRequest taken, std::int64_t logStartOffset) {
    auto response = responseFor(taken, ErrorCode::UnknownProducerId);
    response.responses[0].partitionResponses[0].logStartOffset = logStartOffset;
    taken.respond(response);
    advance(300ms);
  };
  open(0, 1);
  EXPECT_EQ(produce(/*addsPartition=*/true), "7/5/0");  // at offset 0, like every batch here
  send("b");
  TakenRequest first = takeProduceRequest();
  send("c");
  TakenRequest second = takeProduceRequest();
  forget(std::move(first), 1);
  EXPECT_FALSE(network.find<protocol::ProduceRequest>()) << "a batch on the wire must keep its sequence";
  forget(std::move(second), 1);
  EXPECT_EQ(respondToProduce(), "7/5/0");
  EXPECT_EQ(respondToProduce(), "7/5/1");
  send("d");
  forget(takeProduceRequest(), 0);
  EXPECT_EQ(call(Call::Commit), ErrorCode::UnsupportedVersion);
}

TEST_F(Transactions, V1AbortsOnlyAfterTheRetryOfABatchThatMayStillArrive) {
  open(1);
  produce(/*addsPartition=*/true);
  send("late");
  takeProduceRequest().fail(ErrorCode::RequestTimedOut);
  append("unsent");
  EXPECT_EQ(call(Call::Abort), kPending);
  advance(1s);
  EXPECT_EQ(respondToProduce(), "7/5/1");
  EXPECT_EQ(respondToEnd(), "v4 to 10: abort epoch 5");
  EXPECT_THAT(results, ::testing::Contains("unsent!TRANSACTION_ABORTED"));
}

TEST_F(Transactions, TheBatchAfterARejectedOneIsAbortable) {
  open(2);
  produce();
  send("b");
  send("c");
  TakenRequest b = takeProduceRequest(), c = takeProduceRequest();
  respondWithError(std::move(b), ErrorCode::InvalidRecord);
  respondWithError(std::move(c), ErrorCode::OutOfOrderSequenceNumber);
  advance(0ms);
  EXPECT_EQ(results.back(), "c!TRANSACTION_ABORTABLE");
}

TEST_F(Transactions, SendingNoOffsetsNeedsNoTransaction) {
  create();
  EXPECT_TRUE(transactions->call(Call::SendOffsets, std::make_shared<GroupOffsets>()));
}

TEST_F(Transactions, OffsetsAreRetriedForMaxBlockAndAFailureNamesItsCause) {
  settings.deliveryTimeout = 1s;
  open(2);
  EXPECT_EQ(sendOffsets(), kPending);
  settings.maxBlock = 10s;
  advance(2s);
  respondToOffsets(ErrorCode::CoordinatorLoadInProgress);
  advance(1s);
  respondToOffsets(ErrorCode::GroupAuthorizationFailed);
  EXPECT_EQ(transactions->sendError().details().cause, ErrorCode::GroupAuthorizationFailed);
}

}  // namespace
}  // namespace klamm::producer
