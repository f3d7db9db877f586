#include "producer/sender/request_window.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace klamm::producer {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kMax = 5;

/// Simulates a broker that handles one request at a time, taking `serving` for each, over a link with latency `line`.
/// Returns the largest window during the last 1,000 responses.
std::size_t windowFor(Duration line, Duration serving, RequestWindow& window) {
  std::size_t largest = 0;
  for (int i = 0; i < 4000; ++i) {
    const std::size_t inFlight = window.size();
    window.onResponse(std::max<Duration>(line + serving, serving * static_cast<int>(inFlight)), inFlight);
    if (i >= 3000) largest = std::max(largest, window.size());
  }
  return largest;
}

std::size_t windowFor(Duration line, Duration serving) {
  RequestWindow window(kMax);
  window.onResponse(line + serving, 1);
  return windowFor(line, serving, window);
}

TEST(RequestWindow, StaysSmallOnLowLatencyLink) { EXPECT_LE(windowFor(0us, 150us), 2U); }

TEST(RequestWindow, GrowsToFillHighLatencyLink) {
  EXPECT_EQ(windowFor(10ms, 150us), kMax);
  EXPECT_EQ(windowFor(300us, 150us), 4U) << "the window should be three, occasionally four";
}

TEST(RequestWindow, AdaptsWhenLatencyIncreases) {
  RequestWindow window(kMax);
  window.onResponse(150us, 1);
  EXPECT_LE(windowFor(0us, 150us, window), 2U);
  EXPECT_EQ(windowFor(20ms, 150us, window), kMax);
}

TEST(RequestWindow, RecoversFromFirstResponseDelayedByConnect) {
  RequestWindow window(kMax);
  window.onResponse(20ms, 1);
  EXPECT_LE(windowFor(0us, 150us, window), 2U);
}

TEST(RequestWindow, IgnoresZeroLatencySamples) {
  RequestWindow window(kMax);
  for (int i = 0; i < 100; ++i) window.onResponse(Duration::zero(), kMax);
  EXPECT_EQ(window.size(), kMax);
}

TEST(RequestWindow, CountsARequestOfTinyBatchesAsSmall) {
  EXPECT_TRUE(RequestWindow::isSmall(10'000, 1));
  EXPECT_FALSE(RequestWindow::isSmall(100'000, 10));
  EXPECT_TRUE(RequestWindow::isSmall(100'000, 500));
}

}  // namespace
}  // namespace klamm::producer
