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
    EXPECT_EQ(listOffset(listRequest(-2), version).offset, 0);
    EXPECT_EQ(listOffset(listRequest(-1), version).offset, 3);
    EXPECT_EQ(listOffset(listRequest(now + 5), version).timestamp, now + 20);
    EXPECT_EQ(listOffset(listRequest(now + 21), version).offset, -1);
    const auto newest = listOffset(listRequest(-3), version);
    EXPECT_EQ(newest.errorCode, version < 7 ? ErrorCode::UnsupportedVersion : ErrorCode::None);
    EXPECT_EQ(newest.offset, version < 7 ? -1 : 1);
  }
}

TEST_F(ListOffsets, RejectsUnknownAndDuplicatePartitions) {
  auto request = listRequest(-1);
  request.topics[0].partitions[0].partitionIndex = 2;
  EXPECT_EQ(listOffset(request).errorCode, ErrorCode::UnknownTopicOrPartition);
  request.topics[0].partitions.assign(2, {});
  EXPECT_EQ(listOffset(request).errorCode, ErrorCode::InvalidRequest);
}

TEST_F(TransactionalListOffsets, ReadCommittedHidesUnstableRecords) {
  const std::int64_t now = nowMillis();
  append(now - 2000);
  EXPECT_EQ(write(producer_), ErrorCode::None);
  for (std::int16_t version = 2; version <= 11; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(listOffset(listRequest(-1), version).offset, 2);
    EXPECT_EQ(listOffset(listRequest(-1, kReadCommitted), version).offset, 1);
    EXPECT_EQ(listOffset(listRequest(now - 1000), version).offset, 1);
    EXPECT_EQ(listOffset(listRequest(now - 1000, kReadCommitted), version).offset, -1);
  }
  EXPECT_EQ(listOffset(listRequest(-3, kReadCommitted)).offset, -1);
  finish(producer_, kAbort);
  EXPECT_EQ(listOffset(listRequest(now - 1000, kReadCommitted)).offset, 1);
}

}  // namespace
}  // namespace klamm::conformance
