#include "server/stage.h"

#include <gtest/gtest.h>

#include "support/fixtures/state_chart.h"

namespace klamm::broker::server {
namespace {

Duration idleLimit(const std::string& millis) {
  return ConnectionLimits::from(config::BrokerConfig::make({{"connections.max.idle.ms", millis}}).value()).idle;
}

TEST(ConnectionLimits, MinusOneAndLongMaxDisableTheIdleTimeout) {
  EXPECT_EQ(idleLimit("600000"), std::chrono::minutes(10));
  EXPECT_GT(idleLimit("-1"), std::chrono::hours(24 * 365));
  // Users commonly set Java's Long.MAX_VALUE to mean "never".
  EXPECT_GT(idleLimit("9223372036854775807"), std::chrono::hours(24 * 365));
}

TEST(ConnectionStages, MatchTheChart) {
  EXPECT_TRUE(klamm::test::chartMatches(kStages, "broker-ref/src/server/stage.h"));
}

}  // namespace
}  // namespace klamm::broker::server
