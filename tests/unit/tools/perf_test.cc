// The perf tools' measurement and formatting helpers.

#include <gtest/gtest.h>

#include <cstdlib>
#include <ctime>

#include "common/arguments.h"
#include "kafka/perf/date_format.h"
#include "kafka/perf/latency_histogram.h"
#include "kafka/perf/throughput_throttler.h"

namespace klamm::tools {
namespace {

TEST(LatencyHistogram, PercentilesMatchThoseOfASortedList) {
  LatencyHistogram histogram;
  for (int micros = 1000; micros >= 1; --micros) histogram.add(Micros(micros));
  EXPECT_EQ(histogram.count(), 1000U);
  EXPECT_EQ(histogram.percentile(0.5), Micros(501));
  EXPECT_EQ(histogram.percentile(0.99), Micros(991));
  EXPECT_EQ(histogram.percentile(1.0), Micros(1000));
  EXPECT_DOUBLE_EQ(histogram.averageMillis(), 0.5005);
}

TEST(LatencyHistogram, RelativeErrorIsAtMostTwoInAThousand) {
  for (std::int64_t micros = 1; micros < 3'600'000'000; micros = micros * 5 / 4 + 1) {
    LatencyHistogram histogram;
    histogram.add(Micros(micros));
    histogram.add(Micros(micros * 2));  // so that the maximum does not cap the result
    const auto reported = static_cast<double>(histogram.percentile(0.0).count());
    EXPECT_LE(reported, static_cast<double>(micros));
    EXPECT_GE(reported, static_cast<double>(micros) * 0.998 - 1) << micros;
  }
}

TEST(LatencyHistogram, HandlesHugeAndNegativeDurations) {
  LatencyHistogram histogram;
  histogram.add(Micros(-5));
  histogram.add(std::chrono::hours(100));
  EXPECT_EQ(histogram.percentile(0.0), Micros(0));
  EXPECT_EQ(histogram.max(), Micros(std::chrono::hours(100)));
  EXPECT_LE(histogram.percentile(1.0), histogram.max());
  histogram.clear();
  EXPECT_EQ(histogram.count(), 0U);
  EXPECT_EQ(histogram.percentile(0.5), Micros(0));
}

TEST(DateFormat, MatchesJavasSimpleDateFormat) {
  ::setenv("TZ", "UTC", 1);
  ::tzset();
  const std::chrono::system_clock::time_point time(
      std::chrono::milliseconds(1'700'000'000'042));  // 14 November 2023, 22:13:20.042
  EXPECT_EQ(DateFormat("yyyy-MM-dd HH:mm:ss:SSS").format(time), "2023-11-14 22:13:20:042");
  EXPECT_EQ(DateFormat("d.M.yy 'at' H 'o''clock'").format(time), "14.11.23 at 22 o'clock");
  EXPECT_THROW(DateFormat("EEE"), UsageError);
}

TEST(Pace, WaitsUntilARoundIsDueOrUntilStopped) {
  const auto past = ThroughputThrottler::Clock::now() - std::chrono::hours(1);
  const auto never = [] { return false; };
  ThroughputThrottler(-1, past).await(1'000'000'000, never);
  ThroughputThrottler(1000, past).await(1000, never);  // long overdue
  int calls = 0;
  // This round is far in the future, so only a stop ends the wait.
  ThroughputThrottler(1, past).await(1'000'000, [&calls] {
    ++calls;
    return true;
  });
  ThroughputThrottler(0, past).await(0, [&calls] {
    ++calls;
    return calls > 1;
  });
  EXPECT_EQ(calls, 2);
}

}  // namespace
}  // namespace klamm::tools
