#include "producer/application/alarm.h"

#include <gtest/gtest.h>

#include <vector>

#include "support/fakes/virtual_loop.h"

namespace klamm::producer {
namespace {

using std::chrono_literals::operator""ms;

class LoopAlarm : public ::testing::Test {
 protected:
  klamm::test::VirtualLoop loop{klamm::test::VirtualLoop::Realistic};
  const TimePoint start = loop.now();
  std::vector<Duration> rung;
  Alarm alarm{loop, [this] { rung.push_back(loop.now() - start); }};

  void ringAtFromElsewhere(Duration when) {
    loop.playAnotherThread(/*elsewhere=*/true);
    alarm.ringAt(start + when);
    loop.playAnotherThread(/*elsewhere=*/false);
  }
};

TEST_F(LoopAlarm, RingsOnceAtTheEarliestRequestedTime) {
  alarm.ringAt(start + 20ms);
  alarm.ringAt(start + 10ms);
  alarm.ringAt(start + 30ms);
  loop.advance(100ms);
  EXPECT_EQ(rung, std::vector<Duration>{10ms});
  alarm.ringAt(start + 120ms);
  loop.advance(100ms);
  EXPECT_EQ(rung, (std::vector<Duration>{10ms, 120ms}));
}

TEST_F(LoopAlarm, KeepsDeadlineSetOnLoopWhenLaterOneArrivesFromAnotherThread) {
  ringAtFromElsewhere(60'000ms);
  alarm.ringAt(start + 10ms);
  loop.advance(20ms);
  EXPECT_EQ(rung, std::vector<Duration>{10ms});
}

TEST_F(LoopAlarm, IgnoresARequestThatArrivesAfterItHasRung) {
  alarm.ringAt(start + 10ms);
  ringAtFromElsewhere(5ms);
  alarm.ringAt(start);
  loop.advance(100ms);
  EXPECT_EQ(rung, std::vector<Duration>{0ms});
}

}  // namespace
}  // namespace klamm::producer
