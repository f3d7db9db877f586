#include "consumer/share/quota_pacer.h"

#include <gtest/gtest.h>

#include <chrono>
#include <set>

namespace klamm::consumer {
namespace {

using std::chrono_literals::operator""min;
using std::chrono_literals::operator""s;

TEST(QuotaPacer, WorkersReturnAtDifferentTimesAfterTheLocksHaveExpired) {
  const auto random = seededRandom(1);
  std::set<Duration> pauses;
  for (int worker = 0; worker < 30; ++worker) pauses.insert(QuotaPacer().onWithheld(TimePoint(), *random));
  EXPECT_GE(*pauses.begin(), 45s);
  EXPECT_LT(*pauses.rbegin(), 105s);
  EXPECT_GT(*pauses.rbegin() - *pauses.begin(), 40s);
}

TEST(QuotaPacer, EachThrottleLowersTheRateForTenMinutes) {
  const auto random = seededRandom(1);
  QuotaPacer pacer;
  const TimePoint now = TimePoint() + 60min;
  EXPECT_EQ(pacer.onFetched(9'900'000, now, *random), 0s);  // 900 kB/s
  static_cast<void>(pacer.onWithheld(now, *random));
  EXPECT_EQ(pacer.onFetched(1'200'000, now + 1min, *random), 2s);
  static_cast<void>(pacer.onWithheld(now + 1min, *random));
  EXPECT_EQ(pacer.onFetched(1'200'000, now + 10min, *random), 3s);
  EXPECT_EQ(pacer.onFetched(1'200'000, now + 11min, *random), 0s);
  EXPECT_FALSE(pacer.isPacing());
}

TEST(QuotaPacer, AWorkerThatWasIdleKeepsAMinimalRate) {
  const auto random = seededRandom(1);
  QuotaPacer pacer;
  static_cast<void>(pacer.onWithheld(TimePoint(), *random));
  EXPECT_EQ(pacer.onFetched(90'000, TimePoint() + 1min, *random), 1s);
  const Duration afterNothing = pacer.onFetched(0, TimePoint() + 1min, *random);
  EXPECT_GT(afterNothing, 0s);
  EXPECT_LT(afterNothing, 11s);
}

TEST(QuotaPacer, NoPauseOutlastsThePacing) {
  const auto random = seededRandom(1);
  QuotaPacer pacer;
  static_cast<void>(pacer.onWithheld(TimePoint(), *random));
  EXPECT_EQ(pacer.onFetched(50'000'000, TimePoint() + 9min, *random), 1min);
}

}  // namespace
}  // namespace klamm::consumer
