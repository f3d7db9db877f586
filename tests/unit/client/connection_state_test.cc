#include "client/network/connection_state.h"

#include <gtest/gtest.h>

#include "base/random.h"
#include "support/fixtures/state_chart.h"

namespace klamm::client {
namespace {

TEST(ConnectionState, BackoffGrowsWithEachFailureAndResetsWhenReady) {
  const auto random = seededRandom(1);
  ConnectionState state({{Millis(50), Millis(1000)}, {Millis(10'000), Millis(30'000)}});
  TimePoint now = TimePoint(std::chrono::hours(1));
  EXPECT_TRUE(state.mayConnect(now));
  for (const int expected : {50, 100, 200}) {
    (void)state.startConnecting(*random);
    EXPECT_FALSE(state.mayConnect(now));
    state.onDisconnected(now, *random);
    EXPECT_GE(state.retryAt() - now, Millis(expected * 8 / 10));
    EXPECT_LE(state.retryAt() - now, Millis(expected * 12 / 10));
    EXPECT_FALSE(state.mayConnect(now));
    now = state.retryAt();
    EXPECT_TRUE(state.mayConnect(now));
  }
  EXPECT_GE(state.startConnecting(*random), Millis(24'000));  // the setup timeout also grows after failures
  state.onOpened();
  state.onReady();
  EXPECT_EQ(state.failures(), 0U);
  state.onDisconnected(now, *random);
  EXPECT_LE(state.retryAt() - now, Millis(60));
}

TEST(ConnectionStates, MatchTheChart) {
  EXPECT_TRUE(klamm::test::chartMatches(ConnectionState::kStates, "libclient/src/client/network/connection_state.h"));
}

}  // namespace
}  // namespace klamm::client
