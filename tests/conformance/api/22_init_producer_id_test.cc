// InitProducerId, key 22.

#include "conformance/api/transactions.h"

namespace klamm::conformance {
namespace {

class InitProducerId : public Transactions {};

TEST_F(InitProducerId, KeepsTheIdAndBumpsTheEpochInEveryVersion) {
  EXPECT_EQ(producer_.epoch, 0);
  for (std::int16_t version = 0; version <= 5; ++version) {
    SCOPED_TRACE(version);
    const auto response = initProducerId({producer_.name}, version, 1000 + version);
    EXPECT_EQ(response.producerId, producer_.id);
    EXPECT_EQ(response.producerEpoch, version + 1);
    EXPECT_EQ(describeTransaction(producer_.name).transactionTimeoutMs, 1000 + version);
  }
}

TEST_F(InitProducerId, GivesAnIdempotentProducerANewId) {
  protocol::InitProducerIdRequest request;
  request.transactionalId.reset();
  request.producerId = producer_.id;
  request.producerEpoch = 3;
  const auto response = client_.call(request, /*version=*/5);
  EXPECT_GT(response.producerId, producer_.id);
  EXPECT_EQ(response.producerEpoch, 0);
}

TEST_F(InitProducerId, RejectsInvalidRequests) {
  const auto unnamed = initProducerId({""});
  EXPECT_EQ(unnamed.errorCode, ErrorCode::InvalidRequest);
  EXPECT_EQ(unnamed.producerId, -1);
  EXPECT_EQ(unnamed.producerEpoch, -1);
  EXPECT_EQ(initProducerId(producer_.withEpoch(-1)).errorCode, ErrorCode::InvalidRequest);
  EXPECT_EQ(initProducerId({producer_.name, -1, 0}).errorCode, ErrorCode::InvalidRequest);
  for (const int timeout : {-1, 0, 900'001})
    EXPECT_EQ(initProducerId({producer_.name}, /*version=*/5, timeout).errorCode, ErrorCode::InvalidTransactionTimeout)
        << timeout;
  EXPECT_EQ(initProducerId({producer_.name}, /*version=*/5, 900'000).errorCode, ErrorCode::None);
}

TEST_F(InitProducerId, RecognizesARetriedEpochBump) {
  EXPECT_EQ(initProducerId(producer_).producerEpoch, 1);
  EXPECT_EQ(initProducerId(producer_).producerEpoch, 1);
  EXPECT_EQ(initProducerId(producer_.withEpoch(1)).producerEpoch, 2);
  EXPECT_EQ(initProducerId(producer_).errorCode, ErrorCode::ProducerFenced);
}

TEST_F(InitProducerId, IgnoresTheIdentityIfTheTransactionalIdIsUnknown) {
  const auto response = initProducerId({uniqueName("expired"), producer_.id, 7});
  EXPECT_GT(response.producerId, producer_.id);
  EXPECT_EQ(response.producerEpoch, 0);
}

TEST_F(InitProducerId, ReportsFencingFromVersion4) {
  EXPECT_EQ(initProducerId({producer_.name}).producerEpoch, 1);
  for (std::int16_t version = 3; version <= 5; ++version) {
    SCOPED_TRACE(version);
    for (const auto& wrong : {producer_, producer_.withEpoch(2), producer_.withEpoch(1).withWrongId()})
      EXPECT_EQ(initProducerId(wrong, version).errorCode,
                version < 4 ? ErrorCode::InvalidProducerEpoch : ErrorCode::ProducerFenced);
  }
}

TEST_F(InitProducerId, AbortsTheTransactionOfAnOlderInstance) {
  for (std::int16_t version = 11; version <= 12; ++version) {
    SCOPED_TRACE(version);
    const ProducerIdentity old = newProducer();
    if (version == kProduceV1) {
      EXPECT_EQ(addPartition(old), ErrorCode::None);
    }
    EXPECT_EQ(produceTransactional(old, 0, version), ErrorCode::None);
    EXPECT_EQ(initProducerId({old.name}).errorCode, ErrorCode::ConcurrentTransactions);
    awaitState(old, "CompleteAbort");
    EXPECT_EQ(describeTransaction(old.name).producerEpoch, 1);
    EXPECT_EQ(initProducerId({old.name}).producerEpoch, 2);
    EXPECT_EQ(describeTransaction(old.name).transactionState, "Empty");
    EXPECT_EQ(produceTransactional(old, 1, version), ErrorCode::InvalidProducerEpoch);
    EXPECT_EQ(endTxn(old, kAbort).errorCode, ErrorCode::ProducerFenced);
    EXPECT_EQ(initProducerId(old).errorCode, ErrorCode::ProducerFenced);
  }
  EXPECT_EQ(batchTypesAndEpochs(), "data@0 ABORT@1 data@0 ABORT@1");
}

TEST_F(InitProducerId, AbortsTheCallersOwnTransaction) {
  EXPECT_EQ(addPartition(producer_), ErrorCode::None);
  EXPECT_EQ(initProducerId(producer_).errorCode, ErrorCode::ConcurrentTransactions);
  awaitState(producer_, "CompleteAbort");
  const auto retried = initProducerId(producer_);
  EXPECT_EQ(retried.errorCode, ErrorCode::None);
  EXPECT_EQ(retried.producerEpoch, 1);
}

}  // namespace
}  // namespace klamm::conformance
