// EndTxn, key 26.

#include "conformance/api/transactions.h"
#include "protocol/records/transaction_log_key.h"
#include "protocol/records/transaction_log_value.h"
#include "protocol/stored_record.h"

namespace klamm::conformance {
namespace {

class EndTxn : public Transactions {
 protected:
  /// Summarizes the producer's records in __transaction_state.
  std::vector<std::string> storedStates() {
    std::vector<std::string> states;
    auto request = fetchRequest(0);
    request.topics[0].topic = "__transaction_state";
    for (const auto& partition : metadataOf("__transaction_state").partitions) {
      request.topics[0].partitions[0].partition = partition.partitionIndex;
      for (const auto& stored : batchesOf(fetch(request))) {
        auto reader = stored.records(1 << 20).value();
        for (record::RecordView view; reader.next(view);) {
          const auto key = protocol::decodeKey<protocol::TransactionLogKey>(Buffer::copyOf(view.key.value())).value();
          if (key.transactionalId == producer_.name)
            states.push_back(
                summarize(Buffer::copyOf(view.value.value()), protocol::storedPrefix(*view.value).value()));
        }
      }
    }
    return states;
  }
  static std::string summarize(const Buffer& bytes, int version) {
    const auto value = protocol::decodeVersioned<protocol::TransactionLogValue>(bytes).value();
    ::testing::Message text;
    text << "v" << version << " status=" << int{value.transactionStatus} << " epoch=" << value.producerEpoch
         << " client=" << value.clientTransactionVersion;
    if (value.transactionPartitions) text << " topics=" << value.transactionPartitions->size();
    if (value.transactionStartTimestampMs != -1) text << " started";
    if (value.previousProducerId != -1 && value.previousProducerId != value.producerId) text << " previous";
    if (value.nextProducerId != -1 || value.nextProducerEpoch != -1) text << " next";
    return text.GetString();
  }
};

TEST_F(EndTxn, WritesAMarkerInEveryVersion) {
  for (std::int16_t version = 0; version <= 5; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(addPartition(producer_), ErrorCode::None);
    completeTransaction(producer_, version % 2 == 0, version);
  }
  EXPECT_EQ(batchTypesAndEpochs(), "COMMIT@0 ABORT@0 COMMIT@0 ABORT@0 COMMIT@0 ABORT@1");
  const auto header = batchesOf(fetch(fetchRequest(0))).at(0).header();
  EXPECT_TRUE(header.isTransactional());
  EXPECT_EQ(header.producerId, producer_.id);
  EXPECT_EQ(header.baseSequence, -1);
}

TEST_F(EndTxn, StoresEachState) {
  EXPECT_EQ(addPartition(producer_), ErrorCode::None);
  completeTransaction(producer_, kAbort, kEndTxnV1);
  EXPECT_EQ(produceTransactional(producer_), ErrorCode::None);
  completeTransaction(producer_, kCommit);
  completeTransaction(producer_, kAbort);
  EXPECT_EQ(initProducerId({producer_.name}).errorCode, ErrorCode::None);
  EXPECT_THAT(
      storedStates(),
      ElementsAre("v1 status=0 epoch=0 client=0", "v1 status=1 epoch=0 client=0 topics=1 started",
                  "v1 status=3 epoch=0 client=0 topics=1 started", "v1 status=5 epoch=0 client=0 topics=0 started",
                  "v1 status=1 epoch=0 client=2 topics=1 started", "v1 status=2 epoch=1 client=2 topics=1 started",
                  "v1 status=4 epoch=1 client=2 topics=0 started", "v1 status=3 epoch=2 client=2 topics=0 started",
                  "v1 status=5 epoch=2 client=2 topics=0 started", "v1 status=0 epoch=3 client=2"));
}

TEST_F(EndTxn, RejectsAWrongIdentityAndReportsFencingFromVersion2) {
  EXPECT_EQ(addPartition(producer_), ErrorCode::None);
  for (std::int16_t version = 0; version <= 5; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(endTxn(producer_.withName(""), kCommit, version).errorCode, ErrorCode::InvalidRequest);
    EXPECT_EQ(endTxn(producer_.withName(uniqueName("unknown")), kCommit, version).errorCode,
              ErrorCode::InvalidProducerIdMapping);
    EXPECT_EQ(endTxn(producer_.withWrongId(), kCommit, version).errorCode, ErrorCode::InvalidProducerIdMapping);
    const auto fenced = endTxn(producer_.withEpoch(1), kCommit, version);
    EXPECT_EQ(fenced.errorCode, version < 2 ? ErrorCode::InvalidProducerEpoch : ErrorCode::ProducerFenced);
    EXPECT_EQ(fenced.producerId, -1);
    EXPECT_EQ(fenced.producerEpoch, -1);
  }
}

TEST_F(EndTxn, ARetrySucceedsOnlyWithTheSameDecision) {
  for (std::int16_t version = 4; version <= 5; ++version) {
    SCOPED_TRACE(version);
    for (const bool decision : {kCommit, kAbort}) {
      SCOPED_TRACE(decision);
      const ProducerIdentity sent = producer_;
      EXPECT_EQ(addPartition(producer_), ErrorCode::None);
      completeTransaction(producer_, decision, version);
      const auto retried = endTxn(sent, decision, version);
      EXPECT_EQ(retried.errorCode, ErrorCode::None);
      EXPECT_EQ(retried.producerEpoch, version == kEndTxnV2 ? sent.epoch + 1 : -1);
      EXPECT_EQ(endTxn(sent, !decision, version).errorCode, ErrorCode::InvalidTxnState);
    }
  }
  EXPECT_EQ(batchTypesAndEpochs(), "COMMIT@0 ABORT@0 COMMIT@1 ABORT@2");
}

TEST_F(EndTxn, OnlyAV2AbortMayEndAnEmptyTransactionAndItBumpsTheEpoch) {
  EXPECT_EQ(endTxn(producer_, kCommit, kEndTxnV1).errorCode, ErrorCode::InvalidTxnState);
  EXPECT_EQ(endTxn(producer_, kAbort, kEndTxnV1).errorCode, ErrorCode::InvalidTxnState);
  for (const int epoch : {1, 2}) {
    EXPECT_EQ(endTxn(producer_, kCommit).errorCode, ErrorCode::InvalidTxnState);
    completeTransaction(producer_, kAbort);
    EXPECT_EQ(producer_.epoch, epoch);
  }
  EXPECT_EQ(produceTransactional(producer_), ErrorCode::None);
  completeTransaction(producer_, kCommit);
  EXPECT_EQ(endTxn(producer_, kCommit).errorCode, ErrorCode::InvalidTxnState);
  completeTransaction(producer_, kAbort);
  EXPECT_EQ(producer_.epoch, 4);
}

TEST_F(EndTxn, AFencedInstanceIsNotMistakenForARetry) {
  EXPECT_EQ(initProducerId({producer_.name}).producerEpoch, 1);
  EXPECT_EQ(endTxn(producer_, kAbort).errorCode, ErrorCode::ProducerFenced);
  EXPECT_EQ(endTxn(producer_, kCommit).errorCode, ErrorCode::ProducerFenced);
}

TEST_F(EndTxn, AfterATimeoutV2AbortsAndContinuesButV1IsFenced) {
  const ProducerIdentity v1 = newProducer(1);
  const ProducerIdentity v2 = newProducer(1);
  EXPECT_EQ(addPartition(v1, /*version=*/3), ErrorCode::None);
  EXPECT_EQ(addPartition(v2, /*version=*/5), ErrorCode::None);
  awaitState(v1, "CompleteAbort");
  awaitState(v2, "CompleteAbort");
  EXPECT_EQ(batchTypesAndEpochs(), "ABORT@1 ABORT@1");

  EXPECT_EQ(produceTransactional(v1, 0, kProduceV1), ErrorCode::InvalidProducerEpoch);
  EXPECT_EQ(addPartition(v1), ErrorCode::ProducerFenced);
  EXPECT_EQ(endTxn(v1, kCommit, kEndTxnV1).errorCode, ErrorCode::ProducerFenced);
  EXPECT_EQ(endTxn(v1, kAbort, kEndTxnV1).errorCode, ErrorCode::ProducerFenced);
  EXPECT_EQ(initProducerId(v1).producerEpoch, 1);

  EXPECT_EQ(produceTransactional(v2), ErrorCode::InvalidProducerEpoch);
  EXPECT_EQ(endTxn(v2, kCommit).errorCode, ErrorCode::InvalidTxnState);
  EXPECT_EQ(endTxn(v2, kAbort).producerEpoch, 1);
  EXPECT_EQ(addPartition(v2.withEpoch(1), /*version=*/5), ErrorCode::None);
}

}  // namespace
}  // namespace klamm::conformance
