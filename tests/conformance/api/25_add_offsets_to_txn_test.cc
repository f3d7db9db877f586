// AddOffsetsToTxn, key 25.

#include "conformance/api/transactions.h"

namespace klamm::conformance {
namespace {

class AddOffsetsToTxn : public Transactions {};

TEST_F(AddOffsetsToTxn, AddsTheGroupsPartitionInEveryVersion) {
  for (std::int16_t version = 0; version <= 4; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(addOffsets(producer_, version), ErrorCode::None);
    const auto described = describeTransaction(producer_.name);
    EXPECT_EQ(described.transactionState, "Ongoing");
    EXPECT_EQ(described.topics.at(0).topic, "__consumer_offsets");
    completeTransaction(producer_, kCommit, kEndTxnV1);
  }
}

TEST_F(AddOffsetsToTxn, RejectsAWrongIdentityAndReportsFencingFromVersion2) {
  for (std::int16_t version = 0; version <= 4; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(addOffsets(producer_.withName(""), version), ErrorCode::InvalidRequest);
    EXPECT_EQ(addOffsets(producer_.withName(uniqueName("unknown")), version), ErrorCode::InvalidProducerIdMapping);
    EXPECT_EQ(addOffsets(producer_.withWrongId(), version), ErrorCode::InvalidProducerIdMapping);
    EXPECT_EQ(addOffsets(producer_.withEpoch(1), version),
              version < 2 ? ErrorCode::InvalidProducerEpoch : ErrorCode::ProducerFenced);
  }
}

}  // namespace
}  // namespace klamm::conformance
