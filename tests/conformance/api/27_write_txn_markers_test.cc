// WriteTxnMarkers, key 27.

#include "conformance/api/transactions.h"

namespace klamm::conformance {
namespace {

class WriteTxnMarkers : public Transactions {
 protected:
  struct Marker {
    std::int16_t epoch = 0;
    std::int32_t coordinatorEpoch = 0;
    std::int8_t transactionVersion = 0;
    std::int32_t partition = 0;
    bool commit = false;
  };
  ErrorCode mark(const Marker& fields, std::int16_t version = 2) {
    protocol::WriteTxnMarkersRequest request;
    auto& marker = request.markers.emplace_back();
    marker.producerId = producer_.id;
    marker.producerEpoch = fields.epoch;
    marker.transactionResult = fields.commit;
    marker.coordinatorEpoch = fields.coordinatorEpoch;
    marker.transactionVersion = fields.transactionVersion;
    marker.topics.emplace_back().name = topic_;
    marker.topics[0].partitionIndexes = {fields.partition};
    const auto result = client_.call(request, version).markers.at(0);
    EXPECT_EQ(result.producerId, producer_.id);
    return result.topics.at(0).partitions.at(0).errorCode;
  }
};

TEST_F(WriteTxnMarkers, EndsATransactionInEveryVersion) {
  for (std::int16_t version = 1; version <= 2; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(produceTransactional(producer_, version - 1), ErrorCode::None);
    EXPECT_EQ(mark({.commit = version == 1}, version), ErrorCode::None);
    EXPECT_EQ(lastStableOffset(), 2 * version);
  }
  EXPECT_EQ(batchTypesAndEpochs(), "data@0 COMMIT@0 data@0 ABORT@0");
}

TEST_F(WriteTxnMarkers, HandlesUnknownPartitionsAndEmptyRequests) {
  EXPECT_EQ(mark({.partition = 2}), ErrorCode::UnknownTopicOrPartition);
  EXPECT_EQ(client_.call(protocol::WriteTxnMarkersRequest(), /*version=*/1).markers.size(), 0U);
}

TEST_F(WriteTxnMarkers, FencesOlderCoordinatorsAndProducers) {
  EXPECT_EQ(mark({.epoch = 3, .coordinatorEpoch = 5}), ErrorCode::None);
  EXPECT_EQ(mark({.epoch = 3, .coordinatorEpoch = 4}), ErrorCode::TransactionCoordinatorFenced);
  EXPECT_EQ(mark({.epoch = 4, .coordinatorEpoch = 4}), ErrorCode::TransactionCoordinatorFenced);
  EXPECT_EQ(mark({.epoch = 3, .coordinatorEpoch = -1}), ErrorCode::TransactionCoordinatorFenced);
  EXPECT_EQ(mark({.epoch = 2, .coordinatorEpoch = 4}), ErrorCode::InvalidProducerEpoch);
  EXPECT_EQ(mark({.epoch = 3, .coordinatorEpoch = 5}), ErrorCode::None);
  EXPECT_EQ(batchTypesAndEpochs(), "ABORT@3 ABORT@3");
}

TEST_F(WriteTxnMarkers, AV2MarkerNeedsANewEpochUnlessNothingIsOpen) {
  EXPECT_EQ(produceTransactional(producer_), ErrorCode::None);
  EXPECT_EQ(mark({.epoch = 0, .transactionVersion = 2}), ErrorCode::InvalidProducerEpoch);
  EXPECT_EQ(mark({.epoch = 1, .transactionVersion = 2}), ErrorCode::None);
  EXPECT_EQ(mark({.epoch = 1, .transactionVersion = 2}), ErrorCode::None);
  EXPECT_EQ(batchTypesAndEpochs(), "data@0 ABORT@1 ABORT@1");
}

}  // namespace
}  // namespace klamm::conformance
