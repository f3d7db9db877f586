// Fetch, key 1.

#include "conformance/api/transactions.h"

namespace klamm::conformance {
namespace {

class Fetch : public Topics {};
class TransactionalFetch : public Transactions {};

TEST_F(Fetch, ReadsInEveryVersion) {
  append();
  append();
  for (std::int16_t version = 4; version <= 18; ++version) {
    SCOPED_TRACE(version);
    const auto fetched = fetch(fetchRequest(1), version);
    EXPECT_EQ(fetched.highWatermark, 2);
    EXPECT_EQ(fetched.lastStableOffset, 2);
    EXPECT_EQ(batchesOf(fetched).at(0).header().baseOffset, 1);
  }
}

TEST_F(Fetch, ReturnsTheFirstBatchEvenIfItExceedsTheLimit) {
  append();
  append();
  auto request = fetchRequest(0);
  request.maxBytes = 1;
  EXPECT_EQ(batchesOf(fetch(request)).size(), 1U);
}

TEST_F(Fetch, RejectsInvalidRequests) {
  EXPECT_EQ(fetch(fetchRequest(1)).errorCode, ErrorCode::OffsetOutOfRange);
  auto request = fetchRequest(0);
  request.topics[0].partitions[0].currentLeaderEpoch = 9;
  EXPECT_EQ(fetch(request).errorCode, ErrorCode::UnknownLeaderEpoch);
  request.topics[0].topicId = kUnknownId;
  EXPECT_EQ(fetch(request, /*version=*/13).errorCode, ErrorCode::UnknownTopicId);
  request.sessionId = 7;
  request.sessionEpoch = 7;
  EXPECT_EQ(client_.call(request, /*version=*/12).errorCode, ErrorCode::FetchSessionIdNotFound);
}

TEST_F(TransactionalFetch, StopsAtTheLastStableOffsetAndListsAbortedTransactionsInEveryVersion) {
  append();
  EXPECT_EQ(produceTransactional(producer_), ErrorCode::None);
  completeTransaction(producer_, kAbort);
  EXPECT_EQ(produceTransactional(producer_), ErrorCode::None);
  for (std::int16_t version = 4; version <= 18; ++version) {
    SCOPED_TRACE(version);
    const auto committed = fetch(fetchRequest(0, kReadCommitted), version);
    EXPECT_EQ(committed.highWatermark, 4);
    EXPECT_EQ(committed.lastStableOffset, 3);
    EXPECT_EQ(batchesOf(committed).size(), 3U);
    ASSERT_EQ(committed.abortedTransactions.value().size(), 1U);
    EXPECT_EQ(committed.abortedTransactions->at(0).producerId, producer_.id);
    EXPECT_EQ(committed.abortedTransactions->at(0).firstOffset, 1);
    const auto all = fetch(fetchRequest(0), version);
    EXPECT_EQ(all.lastStableOffset, 3);
    EXPECT_EQ(batchesOf(all).size(), 4U);
    EXPECT_FALSE(all.abortedTransactions.has_value());
  }
  const auto unstable = fetch(fetchRequest(4, kReadCommitted));
  EXPECT_EQ(unstable.errorCode, ErrorCode::None);
  EXPECT_EQ(batchesOf(unstable).size(), 0U);
}

TEST_F(TransactionalFetch, OmitsTransactionsAbortedBeforeTheFetchOffset) {
  EXPECT_EQ(produceTransactional(producer_), ErrorCode::None);
  completeTransaction(producer_, kAbort);
  append();
  EXPECT_EQ(fetch(fetchRequest(1, kReadCommitted)).abortedTransactions.value().size(), 1U);
  EXPECT_EQ(fetch(fetchRequest(2, kReadCommitted)).abortedTransactions.value().size(), 0U);
}

TEST_F(TransactionalFetch, AMarkerSmallerThanMinBytesStillWakesAWaitingFetch) {
  for (int sequence = 0; sequence < 5; ++sequence)
    EXPECT_EQ(produceTransactional(producer_, sequence), ErrorCode::None);
  auto request = fetchRequest(0, kReadCommitted);
  request.minBytes = 300;
  request.maxWaitMs = 60'000;
  RawClient consumer;
  consumer.send(request, /*version=*/12);
  EXPECT_TRUE(consumer.isSilentFor(50));
  completeTransaction(producer_, kCommit);
  EXPECT_EQ(batchesOf(consumer.receive<protocol::FetchRequest>(/*version=*/12).responses.at(0).partitions.at(0)).size(),
            6U);
}

TEST_F(TransactionalFetch, TheOldestTransactionHoldsTheLastStableOffsetButNotBelowTheLogStart) {
  ProducerIdentity second = newProducer();
  append();
  EXPECT_EQ(produceTransactional(producer_), ErrorCode::None);
  append();
  EXPECT_EQ(produceTransactional(second), ErrorCode::None);
  completeTransaction(second, kCommit);
  EXPECT_EQ(lastStableOffset(), 1);
  EXPECT_EQ(deleteBefore(2).lowWatermark, 2);
  EXPECT_EQ(lastStableOffset(), 2);
  EXPECT_EQ(batchesOf(fetch(fetchRequest(2, kReadCommitted))).size(), 0U);
  completeTransaction(producer_, kAbort);
  EXPECT_EQ(lastStableOffset(), 6);
  EXPECT_EQ(fetch(fetchRequest(2, kReadCommitted)).abortedTransactions.value().at(0).firstOffset, 1);
}

}  // namespace
}  // namespace klamm::conformance
