// ListOffsets, key 2.

#include "conformance/api/transactions.h"

namespace klamm::conformance {
namespace {

class ListOffsets : public Topics {};
class TransactionalListOffsets : public Transactions {};

TEST_F(ListOffsets, FindsOffsetsInEveryVersion) {
  const std::int64_t now = nowMillis();
  for (const int delay : {0, 20, 10}) append(now + delay);
  for (std::int16_t version = 1; version <= 11; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(listOffset(listOffsetsRequest(protocol::kEarliestTimestamp), version).offset, 0);
    EXPECT_EQ(listOffset(listOffsetsRequest(protocol::kLatestTimestamp), version).offset, 3);
    EXPECT_EQ(listOffset(listOffsetsRequest(now + 5), version).timestamp, now + 20);
    EXPECT_EQ(listOffset(listOffsetsRequest(now + 21), version).offset, -1);
    const auto newest = listOffset(listOffsetsRequest(protocol::kMaxTimestamp), version);
    EXPECT_EQ(newest.errorCode, version < 7 ? ErrorCode::UnsupportedVersion : ErrorCode::None);
    EXPECT_EQ(newest.offset, version < 7 ? -1 : 1);
  }
}

TEST_F(ListOffsets, RejectsUnknownAndDuplicatePartitions) {
  auto request = listOffsetsRequest(protocol::kLatestTimestamp);
  request.topics[0].partitions[0].partitionIndex = 2;
  EXPECT_EQ(listOffset(request).errorCode, ErrorCode::UnknownTopicOrPartition);
  request.topics[0].partitions.assign(2, {});
  EXPECT_EQ(listOffset(request).errorCode, ErrorCode::InvalidRequest);
}

TEST_F(TransactionalListOffsets, ReadCommittedHidesUnstableRecords) {
  const std::int64_t now = nowMillis();
  append(now - 2000);
  EXPECT_EQ(produceTransactional(producer_), ErrorCode::None);
  for (std::int16_t version = 2; version <= 11; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(listOffset(listOffsetsRequest(protocol::kLatestTimestamp), version).offset, 2);
    EXPECT_EQ(listOffset(listOffsetsRequest(protocol::kLatestTimestamp, kReadCommitted), version).offset, 1);
    EXPECT_EQ(listOffset(listOffsetsRequest(now - 1000), version).offset, 1);
    EXPECT_EQ(listOffset(listOffsetsRequest(now - 1000, kReadCommitted), version).offset, -1);
  }
  EXPECT_EQ(listOffset(listOffsetsRequest(protocol::kMaxTimestamp, kReadCommitted)).offset, -1);
  completeTransaction(producer_, kAbort);
  EXPECT_EQ(listOffset(listOffsetsRequest(now - 1000, kReadCommitted)).offset, 1);
}

}  // namespace
}  // namespace klamm::conformance
