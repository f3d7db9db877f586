// BrokerHeartbeat, key 63.

#include "protocol/63_broker_heartbeat.h"

#include "conformance/api/controller.h"

namespace klamm::conformance {
namespace {

class BrokerHeartbeat : public Controller {};

TEST_F(BrokerHeartbeat, ABrokerThatLagsStaysFencedInEveryVersion) {
  const std::int64_t epoch = registerBroker();
  for (std::int16_t version = 0; version <= 2; ++version) {
    SCOPED_TRACE(version);
    const auto response = client_.call(protocol::BrokerHeartbeatRequest{kAbsentBroker, epoch}, version);
    EXPECT_EQ(response.errorCode, ErrorCode::None);
    EXPECT_FALSE(response.isCaughtUp);
    EXPECT_TRUE(response.isFenced);
    EXPECT_EQ(client_.call(protocol::BrokerHeartbeatRequest{kAbsentBroker, epoch - 1}, version).errorCode,
              ErrorCode::StaleBrokerEpoch);
  }
}

TEST_F(BrokerHeartbeat, AFencedBrokerMayShutDownImmediately) {
  const protocol::BrokerHeartbeatRequest request{
      .brokerId = kAbsentBroker, .brokerEpoch = registerBroker(), .wantShutDown = true};
  EXPECT_TRUE(client_.call(request, /*version=*/2).shouldShutDown);
}

}  // namespace
}  // namespace klamm::conformance
