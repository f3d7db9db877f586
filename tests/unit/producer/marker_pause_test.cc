#include "producer/transaction/marker_pause.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace klamm::producer {
namespace {

using namespace std::chrono_literals;

/// Runs transactions against a model of the broker. Threading: the test's thread.
class MarkerPauseTest : public ::testing::Test {
 protected:
  struct Conditions {
    Duration markers = {};  ///< a Produce that is sent sooner after the EndTxn response is held
    Duration roundTrip = 1ms;
    Duration produce = 1ms;
    Duration application = {};
  };

  /// Returns the mean time that a transaction lost in pauses and holds.
  Duration run(int transactions, const Conditions& given) {
    Duration lost = {};
    for (int i = 0; i < transactions; ++i) {
      const TimePoint endedAt = now_ + given.roundTrip;
      pause_.onEnded(now_, endedAt);
      const TimePoint sentAt = std::max(endedAt + given.application, pause_.endsAt());
      now_ = sentAt + given.produce + (sentAt - endedAt < given.markers ? 20ms : 0ms);
      pause_.onProduced(sentAt, now_);
      lost += now_ - endedAt - given.application - given.produce;
    }
    return lost / transactions;
  }

  MarkerPause pause_;
  TimePoint now_ = TimePoint(1h);
};

TEST_F(MarkerPauseTest, SettlesNearTheTimeOfTheMarkersAndEndsWithTheHolds) {
  EXPECT_LT(run(1000, {.markers = 2ms}), 3200us);
  EXPECT_EQ(run(10, {.markers = 2ms, .application = 3ms}), 0ms);
  run(200, {});
  EXPECT_EQ(run(1, {}), 0ms);
}

TEST_F(MarkerPauseTest, IgnoresOneStallADistantBrokerAndASlowApplication) {
  run(1, {.produce = 50ms});
  EXPECT_EQ(run(1, {}), 0ms);
  EXPECT_EQ(run(10, {.roundTrip = 30ms, .produce = 60ms}), 0ms);
  run(10, {.produce = 50ms, .application = 100ms});
  EXPECT_EQ(run(1, {}), 0ms);
}

TEST_F(MarkerPauseTest, RestsIfPausingDoesNotHelp) {
  EXPECT_LT(run(1000, {.produce = 30ms}), 400us);
  now_ += MarkerPause::kDisabledTime;
  EXPECT_LT(run(1000, {.markers = 2ms}), 3400us);
}

}  // namespace
}  // namespace klamm::producer
