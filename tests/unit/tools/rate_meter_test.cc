#include "inspect/rate_meter.h"

#include <gtest/gtest.h>

namespace klamm::tools::inspect {
namespace {

/// Samples once a second, and returns the last rate.
double rateAtSecond(int last, auto recordsAt) {
  RateMeter meter({}, {});
  double rate = 0;
  for (int second = 1; second <= last; ++second) rate = meter.add(recordsAt(second), TimePoint(Millis(1000 * second)));
  return rate;
}

TEST(RateMeter, ForgetsThePauseOfAFlowThatResumes) {
  const auto commits = [](int second) { return second % 5 == 0 && (second <= 30 || second >= 90) ? 500 : 0; };
  for (const int second : {30, 90, 97}) EXPECT_DOUBLE_EQ(rateAtSecond(second, commits), 100) << second;
}

TEST(RateMeter, CountsABurstThatEndsJustAfterASample) {
  const auto burst = [](int second) {
    if (second == 10) return 599'990;
    return second == 11 ? 10 : 0;
  };
  EXPECT_DOUBLE_EQ(rateAtSecond(11, burst), 100'000);
}

}  // namespace
}  // namespace klamm::tools::inspect
