#include "client/logging/stderr_log.h"

#include <gtest/gtest.h>

namespace klamm::client {
namespace {

using namespace std::chrono_literals;

TEST(RepeatFilter, PrintsALineOnceAMinuteAndCountsTheRest) {
  RepeatFilter filter;
  const TimePoint now = TimePoint(1h);
  EXPECT_EQ(filter.pass("a", now), "a");
  EXPECT_EQ(filter.pass("a", now + 1s), "");
  EXPECT_EQ(filter.pass("b", now + 1s), "b");
  EXPECT_EQ(filter.pass("a", now + 59s), "");
  EXPECT_EQ(filter.pass("a", now + 1min), "a (repeated 2 more times)");
  EXPECT_EQ(filter.pass("a", now + 3min), "a");
}

TEST(LogVariable, NamesALevelInAnyCase) {
  EXPECT_EQ(parseLogLevel("DEBUG"), LogLevel::Debug);
  EXPECT_EQ(parseLogLevel("info"), LogLevel::Info);
  EXPECT_EQ(parseLogLevel("Warning"), LogLevel::Warn);
  EXPECT_EQ(parseLogLevel("error"), LogLevel::Error);
  EXPECT_EQ(parseLogLevel("1"), std::nullopt);
}

}  // namespace
}  // namespace klamm::client
