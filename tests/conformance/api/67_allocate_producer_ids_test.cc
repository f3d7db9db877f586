// AllocateProducerIds, key 67.

#include "protocol/67_allocate_producer_ids.h"

#include "conformance/api/controller.h"

namespace klamm::conformance {
namespace {

class AllocateProducerIds : public Controller {};

TEST_F(AllocateProducerIds, GivesDisjointBlocksToTheCurrentBrokerEpoch) {
  protocol::AllocateProducerIdsRequest request{kAbsentBroker, registerBroker()};
  const auto first = client_.call(request, /*version=*/0);
  EXPECT_EQ(first.producerIdLen, 1000);
  EXPECT_GE(client_.call(request, /*version=*/0).producerIdStart, first.producerIdStart + first.producerIdLen);
  --request.brokerEpoch;
  EXPECT_EQ(client_.call(request, /*version=*/0).errorCode, ErrorCode::StaleBrokerEpoch);
}

}  // namespace
}  // namespace klamm::conformance
