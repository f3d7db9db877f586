// AddPartitionsToTxn, key 24.

#include "conformance/api/transactions.h"

namespace klamm::conformance {
namespace {

class AddPartitionsToTxn : public Transactions {};

TEST_F(AddPartitionsToTxn, BeginsATransactionInEveryVersion) {
  for (std::int16_t version = 0; version <= 5; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(addPartition(producer_, version), ErrorCode::None);
    EXPECT_THAT(addPartitions(producer_, {0, 1}, version), ElementsAre(ErrorCode::None, ErrorCode::None));
    EXPECT_EQ(describeTransaction(producer_.name).topics.at(0).partitions.size(), 2U);
    completeTransaction(producer_, kCommit, kEndTxnV1);
  }
}

TEST_F(AddPartitionsToTxn, AddsNothingIfOnePartitionIsUnknown) {
  for (std::int16_t version = 3; version <= 5; ++version) {
    SCOPED_TRACE(version);
    EXPECT_THAT(addPartitions(producer_, {-1, 0, 2}, version),
                ElementsAre(ErrorCode::UnknownTopicOrPartition, ErrorCode::OperationNotAttempted,
                            ErrorCode::UnknownTopicOrPartition));
  }
  EXPECT_EQ(transactionState(), "Empty");
}

TEST_F(AddPartitionsToTxn, RejectsAWrongIdentityAndReportsFencingFromVersion2) {
  for (std::int16_t version = 0; version <= 5; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(addPartition(producer_.withName(""), version), ErrorCode::InvalidRequest);
    EXPECT_EQ(addPartition(producer_.withName(uniqueName("unknown")), version), ErrorCode::InvalidProducerIdMapping);
    EXPECT_EQ(addPartition(producer_.withWrongId(), version), ErrorCode::InvalidProducerIdMapping);
    EXPECT_EQ(addPartition(producer_.withEpoch(1), version),
              version < 2 ? ErrorCode::InvalidProducerEpoch : ErrorCode::ProducerFenced);
  }
}

TEST_F(AddPartitionsToTxn, VerifiesWithoutAdding) {
  EXPECT_EQ(addPartition(producer_), ErrorCode::None);
  for (std::int16_t version = 4; version <= 5; ++version) {
    SCOPED_TRACE(version);
    EXPECT_THAT(addPartitions(producer_, {0, 1}, version, /*verifyOnly=*/true),
                ElementsAre(ErrorCode::None, ErrorCode::TransactionAbortable));
    EXPECT_THAT(addPartitions(producer_.withEpoch(1), {0}, version, /*verifyOnly=*/true),
                ElementsAre(ErrorCode::ProducerFenced));
  }
}

TEST_F(AddPartitionsToTxn, ReturnsAResultPerTransactionInABatch) {
  protocol::AddPartitionsToTxnRequest request;
  for (const std::string& name : {producer_.name, newProducer().name}) {
    auto& transaction = request.transactions.emplace_back();
    transaction.transactionalId = name;
    transaction.producerId = producer_.id;
    transaction.topics.emplace_back().name = topic_;
    transaction.topics[0].partitions = {0};
  }
  const auto response = client_.call(request, /*version=*/5);
  EXPECT_EQ(response.resultsByTransaction.size(), 2U);
  for (const auto& result : response.resultsByTransaction)
    EXPECT_EQ(result.topicResults.at(0).resultsByPartition.at(0).partitionErrorCode,
              result.transactionalId == producer_.name ? ErrorCode::None : ErrorCode::InvalidProducerIdMapping);
}

TEST_F(AddPartitionsToTxn, ServesEachEntryOfARepeatedTransaction) {
  if (isKafka()) return;  // see docs/deviations.md
  protocol::AddPartitionsToTxnRequest request;
  for (const std::int32_t partition : {0, 99, 1}) {
    request.transactions.push_back({.transactionalId = producer_.name,
                                    .producerId = producer_.id,
                                    .producerEpoch = producer_.epoch,
                                    .topics = {{.name = topic_, .partitions = {partition}}}});
  }
  const auto response = client_.call(request, /*version=*/5);
  std::vector<ErrorCode> errors;
  for (const auto& result : response.resultsByTransaction)
    errors.push_back(result.topicResults.at(0).resultsByPartition.at(0).partitionErrorCode);
  EXPECT_THAT(errors, ElementsAre(ErrorCode::None, ErrorCode::UnknownTopicOrPartition, ErrorCode::None));
  EXPECT_THAT(describeTransaction(producer_.name).topics.at(0).partitions, ElementsAre(0, 1));
}

}  // namespace
}  // namespace klamm::conformance
