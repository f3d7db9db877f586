#include "client/metrics/windowed_stat.h"

#include <gtest/gtest.h>
#include <klamm/config.h>

#include <cmath>

#include "client/config/client_config.h"

namespace klamm::client {
namespace {

using std::chrono_literals::operator""s;

TEST(WindowedStat, ASampleExpiresAfterItsLastMeasurement) {
  WindowedStat stat({.sampleLength = 30s, .samples = 2});
  stat.add(9, TimePoint(100s));
  stat.add(1, TimePoint(129s));
  stat.add(2, TimePoint(130s));
  stat.add(4, TimePoint(160s));
  EXPECT_EQ(stat.summary(TimePoint(188s)).max, 9);
  EXPECT_EQ(stat.summary(TimePoint(188s)).average(), 4);
  EXPECT_EQ(stat.summary(TimePoint(189s)).average(), 3);
  EXPECT_EQ(stat.summary(TimePoint(190s)).average(), 4);
  EXPECT_TRUE(std::isnan(stat.summary(TimePoint(220s)).average()));
  EXPECT_TRUE(std::isnan(stat.summary(TimePoint(220s)).max));
}

TEST(WindowedStat, ManySamplesCoverTheirWholeTime) {
  WindowedStat stat({.sampleLength = 1s, .samples = 80});
  for (int second = 1; second <= 1000; ++second) {
    const TimePoint now{std::chrono::seconds(second)};
    stat.add(1, now);
    ASSERT_GE(stat.summary(now).count, std::min(second, 80));
    ASSERT_LE(stat.summary(now).count, 90);
  }
}

TEST(WindowedStat, TheLargestSettingsDoNotOverflow) {
  const Config config{{"metrics.sample.window.ms", "9223372036854775807"}, {"metrics.num.samples", "2147483647"}};
  WindowedStat stat(metricsWindow(config, ClientKind::Consumer));
  stat.add(-1, TimePoint(1s));
  EXPECT_EQ(stat.summary(TimePoint(100'000'000s)).max, -1);
}

}  // namespace
}  // namespace klamm::client
