// DescribeTransactions, key 65.

#include "conformance/api/transactions.h"

namespace klamm::conformance {
namespace {

class DescribeTransactions : public Transactions {};

TEST_F(DescribeTransactions, FollowsATransaction) {
  const auto empty = describeTransaction(producer_.name);
  EXPECT_EQ(empty.transactionalId, producer_.name);
  EXPECT_EQ(empty.transactionState, "Empty");
  EXPECT_EQ(empty.producerId, producer_.id);
  EXPECT_EQ(empty.transactionTimeoutMs, 60'000);
  EXPECT_EQ(empty.transactionStartTimeMs, -1);
  const std::int64_t start = nowMillis();
  EXPECT_EQ(produceTransactional(producer_), ErrorCode::None);
  const auto open = describeTransaction(producer_.name);
  EXPECT_GE(open.transactionStartTimeMs, start - 1000);
  EXPECT_EQ(open.topics.at(0).topic, topic_);
  EXPECT_THAT(open.topics.at(0).partitions, ElementsAre(0));
  completeTransaction(producer_, kCommit);
  const auto ended = describeTransaction(producer_.name);
  EXPECT_EQ(ended.producerEpoch, 1);
  EXPECT_EQ(ended.transactionStartTimeMs, open.transactionStartTimeMs);
  EXPECT_EQ(ended.topics.size(), 0U);
}

TEST_F(DescribeTransactions, ReturnsAResultPerIdInRequestOrder) {
  protocol::DescribeTransactionsRequest request;
  request.transactionalIds = {uniqueName("unknown"), producer_.name, ""};
  std::vector<ErrorCode> errors;
  for (const auto& described : client_.call(request, /*version=*/0).transactionStates)
    errors.push_back(described.errorCode);
  EXPECT_THAT(errors, ElementsAre(ErrorCode::TransactionalIdNotFound, ErrorCode::None, ErrorCode::InvalidRequest));
}

}  // namespace
}  // namespace klamm::conformance
