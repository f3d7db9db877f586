// Produce, key 0.

#include "conformance/api/transactions.h"

namespace klamm::conformance {
namespace {

class Produce : public Topics {};
class TransactionalProduce : public Transactions {};

TEST_F(Produce, AppendsInEveryVersion) {
  for (std::int16_t version = 3; version <= 13; ++version) {
    SCOPED_TRACE(version);
    const auto produced = produce(produceRequest(batch()), version);
    EXPECT_EQ(produced.errorCode, ErrorCode::None);
    EXPECT_EQ(produced.baseOffset, version - 3);
    EXPECT_EQ(produced.logAppendTimeMs, -1);
    EXPECT_EQ(produced.logStartOffset, version < 5 ? -1 : 0);
  }
}

TEST_F(Produce, RejectsInvalidRequests) {
  EXPECT_EQ(produce(produceRequest(batch(), 2)).errorCode, ErrorCode::UnknownTopicOrPartition);
  EXPECT_EQ(produce(produceRequest(batch({.control = true}))).errorCode, ErrorCode::InvalidRecord);
  auto request = produceRequest(batch());
  request.acks = 5;
  EXPECT_EQ(produce(request).errorCode, ErrorCode::InvalidRequiredAcks);
  request.acks = 1;
  request.topicData[0].topicId = kUnknownId;
  EXPECT_EQ(produce(request, /*version=*/13).errorCode, ErrorCode::UnknownTopicId);
  EXPECT_EQ(listOffset(listOffsetsRequest(protocol::kLatestTimestamp)).offset, 0);
}

TEST_F(TransactionalProduce, V1RequiresThePartitionToBeAddedFirst) {
  for (std::int16_t version = 3; version <= 11; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(produceTransactional(producer_, 0, version),
              version < 11 ? ErrorCode::InvalidTxnState : ErrorCode::TransactionAbortable);
  }
  EXPECT_EQ(transactionState(), "Empty");
  EXPECT_EQ(addPartition(producer_), ErrorCode::None);
  for (std::int16_t version = 3; version <= 11; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(produceTransactional(producer_, version - 3, version), ErrorCode::None);
  }
}

TEST_F(TransactionalProduce, V2AddsThePartition) {
  for (std::int16_t version = 12; version <= 13; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(produceTransactional(producer_, 0, version), ErrorCode::None);
    EXPECT_EQ(transactionState(), "Ongoing");
    completeTransaction(producer_, kCommit);
  }
  EXPECT_EQ(batchTypesAndEpochs(), "data@0 COMMIT@1 data@1 COMMIT@2");
}

TEST_F(TransactionalProduce, RejectsAWrongIdentity) {
  for (std::int16_t version = 10; version <= 12; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(produceTransactional(producer_.withWrongId(), 0, version), ErrorCode::InvalidProducerIdMapping);
    EXPECT_EQ(produceTransactional(producer_.withName(uniqueName("unknown")), 0, version),
              ErrorCode::InvalidProducerIdMapping);
    EXPECT_EQ(produceTransactional(producer_.withEpoch(1), 0, version), ErrorCode::InvalidProducerEpoch);
    auto anonymous = transactionalProduceRequest(producer_, 0);
    anonymous.transactionalId.reset();
    EXPECT_EQ(produce(anonymous, version).errorCode, ErrorCode::TransactionalIdAuthorizationFailed);
  }
  EXPECT_EQ(batchTypesAndEpochs(), "");
}

TEST_F(TransactionalProduce, DetectsDuplicatesAndGaps) {
  EXPECT_EQ(produceTransactional(producer_, 0), ErrorCode::None);
  EXPECT_EQ(produceTransactional(producer_, 0), ErrorCode::None);
  EXPECT_EQ(produceTransactional(producer_, 2), ErrorCode::OutOfOrderSequenceNumber);
  EXPECT_EQ(batchTypesAndEpochs(), "data@0");
}

TEST_F(TransactionalProduce, RejectsAPlainBatchDuringATransaction) {
  EXPECT_EQ(produceTransactional(producer_), ErrorCode::None);
  const auto plain = batch({.producerId = producer_.id, .producerEpoch = 0, .baseSequence = 1});
  EXPECT_EQ(produce(produceRequest(plain)).errorCode, ErrorCode::InvalidTxnState);
}

TEST_F(TransactionalProduce, LateRequestsCannotJoinTheNextTransaction) {
  const ProducerIdentity late = producer_;
  EXPECT_EQ(produceTransactional(producer_), ErrorCode::None);
  completeTransaction(producer_, kCommit);
  EXPECT_EQ(produceTransactional(late, 1), ErrorCode::InvalidProducerEpoch);
  EXPECT_EQ(produceTransactional(producer_), ErrorCode::None);
  EXPECT_EQ(produceTransactional(late, 0), ErrorCode::InvalidProducerEpoch);
  EXPECT_EQ(produceTransactional(late, 1), ErrorCode::InvalidProducerEpoch);
  EXPECT_EQ(endTxn(late, kCommit).errorCode, ErrorCode::ProducerFenced);
  EXPECT_EQ(transactionState(), "Ongoing");
  EXPECT_EQ(batchTypesAndEpochs(), "data@0 COMMIT@1 data@1");
}

TEST_F(TransactionalProduce, V2StartsEachEpochAtSequenceZero) {
  EXPECT_EQ(produceTransactional(producer_, 3), ErrorCode::OutOfOrderSequenceNumber);
  EXPECT_EQ(produceTransactional(producer_, 0), ErrorCode::None);
  completeTransaction(producer_, kCommit);
  EXPECT_EQ(produceTransactional(producer_, 1), ErrorCode::OutOfOrderSequenceNumber);
  EXPECT_EQ(produceTransactional(producer_, 0), ErrorCode::None);
}

TEST_F(TransactionalProduce, V1RejectsALateBatchAfterTheMarker) {
  append();
  EXPECT_EQ(addPartition(producer_), ErrorCode::None);
  EXPECT_EQ(produceTransactional(producer_, 3, kProduceV1), ErrorCode::None) << "V1 may start at any sequence";
  completeTransaction(producer_, kAbort, kEndTxnV1);
  EXPECT_EQ(produceTransactional(producer_, 4, kProduceV1), ErrorCode::TransactionAbortable);
  EXPECT_EQ(lastStableOffset(), 3);
  EXPECT_EQ(addPartition(producer_), ErrorCode::None);
  EXPECT_EQ(produceTransactional(producer_, 4, kProduceV1), ErrorCode::None)
      << "sequences continue across V1 transactions";
}

TEST_F(TransactionalProduce, V1DoesNotLetABatchOvertakeOneThatFailedVerification) {
  append();
  EXPECT_EQ(produceTransactional(producer_, 0, kProduceV1), ErrorCode::TransactionAbortable);
  EXPECT_EQ(addPartition(producer_), ErrorCode::None);
  EXPECT_EQ(produceTransactional(producer_, 1, kProduceV1), ErrorCode::OutOfOrderSequenceNumber);
  EXPECT_EQ(produceTransactional(producer_, 0, kProduceV1), ErrorCode::None);
}

}  // namespace
}  // namespace klamm::conformance
