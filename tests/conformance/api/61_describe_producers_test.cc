// DescribeProducers, key 61.

#include "conformance/api/transactions.h"

namespace klamm::conformance {
namespace {

class DescribeProducers : public Transactions {};

TEST_F(DescribeProducers, FollowsAProducerThroughATransaction) {
  append();
  EXPECT_EQ(describeProducers(topic_).activeProducers.size(), 0U);
  const std::int64_t start = nowMillis();
  EXPECT_EQ(produceTransactional(producer_, 0), ErrorCode::None);
  EXPECT_EQ(produceTransactional(producer_, 1), ErrorCode::None);
  const auto open = describeProducers(topic_).activeProducers.at(0);
  EXPECT_EQ(open.producerId, producer_.id);
  EXPECT_EQ(open.producerEpoch, 0);
  EXPECT_EQ(open.lastSequence, 1);
  EXPECT_GE(open.lastTimestamp, start);
  EXPECT_EQ(open.coordinatorEpoch, -1);
  EXPECT_EQ(open.currentTxnStartOffset, 1);
  completeTransaction(producer_, kCommit);
  const auto ended = describeProducers(topic_).activeProducers.at(0);
  EXPECT_EQ(ended.producerEpoch, 1);
  EXPECT_EQ(ended.lastSequence, -1);
  EXPECT_GE(ended.coordinatorEpoch, 0);
  EXPECT_EQ(ended.currentTxnStartOffset, -1);
}

TEST_F(DescribeProducers, RejectsUnknownPartitionsAndInvalidNames) {
  EXPECT_EQ(describeProducers(topic_, 2).errorCode, ErrorCode::UnknownTopicOrPartition);
  EXPECT_EQ(describeProducers(uniqueName("unknown")).errorCode, ErrorCode::UnknownTopicOrPartition);
  EXPECT_EQ(describeProducers("not a topic").errorCode, ErrorCode::InvalidTopicException);
}

}  // namespace
}  // namespace klamm::conformance
