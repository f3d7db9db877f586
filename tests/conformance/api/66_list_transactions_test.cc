// ListTransactions, key 66.

#include "protocol/66_list_transactions.h"

#include "conformance/api/transactions.h"

namespace klamm::conformance {
namespace {

class ListTransactions : public Transactions {
 protected:
  /// Returns the state that the request lists for the producer, or an empty string.
  std::string listed(std::int16_t version = 2) {
    const auto response = client_.call(request_, version);
    EXPECT_EQ(response.errorCode, ErrorCode::None);
    for (const auto& entry : response.transactionStates) {
      if (entry.transactionalId == producer_.name && entry.producerId == producer_.id) return entry.transactionState;
    }
    return "";
  }

  protocol::ListTransactionsRequest request_;
};

TEST_F(ListTransactions, FiltersByProducerIdInEveryVersion) {
  for (std::int16_t version = 0; version <= 2; ++version) {
    SCOPED_TRACE(version);
    request_.producerIdFilters.clear();
    EXPECT_EQ(listed(version), "Empty");
    request_.producerIdFilters.push_back(producer_.id + 1);
    EXPECT_EQ(listed(version), "");
    request_.producerIdFilters.push_back(producer_.id);
    EXPECT_EQ(listed(version), "Empty");
  }
}

TEST_F(ListTransactions, FiltersByStateAndReportsUnknownStates) {
  request_.stateFilters = {"empty"};
  EXPECT_EQ(listed(), "");
  request_.stateFilters = {"empty", "Ongoing", "Dead", "PrepareEpochFence"};
  EXPECT_THAT(client_.call(request_, /*version=*/0).unknownStateFilters, ElementsAre("empty"));
  EXPECT_EQ(listed(), "");
  EXPECT_EQ(addPartition(producer_), ErrorCode::None);
  EXPECT_EQ(listed(), "Ongoing");
}

TEST_F(ListTransactions, FiltersByDuration) {
  request_.durationFilter = 3'600'000;
  EXPECT_EQ(listed(/*version=*/1), "Empty") << "a start time of -1 counts as long ago";
  EXPECT_EQ(addPartition(producer_), ErrorCode::None);
  EXPECT_EQ(listed(/*version=*/1), "");
  request_.durationFilter = 0;
  EXPECT_TRUE(eventually([&] { return listed(/*version=*/1) == "Ongoing"; }));
}

TEST_F(ListTransactions, MatchesThePatternAgainstTheWholeId) {
  request_.transactionalIdPattern = "conf[a-z]+-.*";
  EXPECT_EQ(listed(), "Empty");
  request_.transactionalIdPattern = "conformance";
  EXPECT_EQ(listed(), "");
  request_.transactionalIdPattern = "";
  EXPECT_EQ(listed(), "Empty");
  request_.transactionalIdPattern = "(";
  EXPECT_EQ(client_.call(request_, /*version=*/2).errorCode, ErrorCode::InvalidRegularExpression);
}

}  // namespace
}  // namespace klamm::conformance
