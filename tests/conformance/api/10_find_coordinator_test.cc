// FindCoordinator, key 10.

#include "conformance/api/groups.h"
#include "conformance/api/transactions.h"

namespace klamm::conformance {
namespace {

class FindCoordinator : public Groups {};

TEST_F(FindCoordinator, ReportsTheNodeInEveryVersion) {
  for (std::int16_t version = 0; version <= 6; ++version) {
    protocol::FindCoordinatorRequest request;
    if (version < 4)
      request.key = group_;
    else
      request.coordinatorKeys = {group_, "another"};
    const auto response = client_.call(request, version);
    if (version < 4) {
      EXPECT_EQ(response.errorCode, ErrorCode::None);
      EXPECT_GT(response.port, 0);
    } else {
      ASSERT_EQ(response.coordinators.size(), 2U);
      EXPECT_EQ(response.coordinators[1].key, "another");
      EXPECT_EQ(response.coordinators[1].errorCode, ErrorCode::None);
      EXPECT_GT(response.coordinators[1].port, 0);
    }
  }
}

TEST_F(FindCoordinator, RejectsUnknownKeyTypes) {
  protocol::FindCoordinatorRequest request;
  request.key = "x";
  request.keyType = 7;
  const auto response = client_.call(request, /*version=*/3);
  EXPECT_EQ(response.errorCode, ErrorCode::InvalidRequest);
  EXPECT_EQ(response.nodeId, -1);
  EXPECT_EQ(response.port, -1);
}

class FindTransactionCoordinator : public Transactions {};

TEST_F(FindTransactionCoordinator, ReturnsTheNodeInEveryVersion) {
  for (std::int16_t version = 1; version <= 6; ++version) {
    SCOPED_TRACE(version);
    protocol::FindCoordinatorRequest request;
    request.keyType = 1;
    (version < 4 ? request.key : request.coordinatorKeys.emplace_back()) = producer_.name;
    const auto response = client_.call(request, version);
    EXPECT_EQ(version < 4 ? response.nodeId : response.coordinators.at(0).nodeId, 1);
  }
}

TEST_F(FindTransactionCoordinator, CreatesAnInternalCompactedTopic) {
  EXPECT_TRUE(metadataOf("__transaction_state").isInternal);
  EXPECT_THAT(overridesOf("__transaction_state"),
              ElementsAre("cleanup.policy=compact", "compression.type=uncompressed", "min.insync.replicas=1",
                          "segment.bytes=104857600", "unclean.leader.election.enable=false"));
  auto request = produceRequest(batch());
  request.topicData[0].name = "__transaction_state";
  EXPECT_EQ(produce(request).errorCode, ErrorCode::InvalidTopicException);
}

}  // namespace
}  // namespace klamm::conformance
