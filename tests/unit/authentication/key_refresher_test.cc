#include "authentication/key_refresher.h"

#include <gtest/gtest.h>

#include <future>
#include <thread>

#include "support/features.h"

namespace klamm::broker::authentication {
namespace {

using namespace std::chrono_literals;

TEST(KeySchedule, UnknownKeysFetchOncePerIntervalAndFailuresBackOff) {
  const TimePoint start(1h);
  KeySchedule schedule(60min, {100ms, 300ms}, start);
  const auto fetch = [&](TimePoint now, bool succeeds) {
    schedule.onFetchStarted(now);
    schedule.onFetchEnded(now, succeeds);
    return schedule.due() - now;
  };
  EXPECT_EQ(schedule.due(), start + 60min);
  schedule.onUnknownKey();
  EXPECT_EQ(schedule.due(), start);
  EXPECT_EQ(fetch(start + 1s, true), 60min);
  schedule.onUnknownKey();
  EXPECT_EQ(schedule.due(), start + 11s);
  EXPECT_EQ(fetch(start + 11s, false), 100ms);
  EXPECT_EQ(fetch(start + 12s, false), 200ms);
  EXPECT_EQ(fetch(start + 13s, false), 300ms);
  EXPECT_EQ(fetch(start + 14s, true), 60min);
}

TEST(KeyRefresher, KeepsTheKeysWhileFetchesFailAndCancelsOneThatHangs) {
  KLAMM_NEEDS_CJOSE;
  std::promise<void> hanging;
  int fetches = 0;
  const auto fetch = [&](const std::atomic<bool>& cancelled) -> Result<std::string> {
    ++fetches;
    if (fetches == 1) return R"({"keys": []})";
    if (fetches == 2) return "<html>";
    hanging.set_value();
    while (!cancelled) std::this_thread::sleep_for(1ms);
    return fail(ErrorCode::NetworkException);
  };
  const auto refresher = KeyRefresher::start({.name = "idp", .fetch = fetch, .period = 1h, .retry = {1ms, 1ms}}, {});
  ASSERT_TRUE(refresher) << refresher.error().context();
  const auto keys = (*refresher)->keys();
  (*refresher)->onUnknownKey();
  ASSERT_EQ(hanging.get_future().wait_for(30s), std::future_status::ready);
  EXPECT_EQ((*refresher)->keys(), keys);
}

}  // namespace
}  // namespace klamm::broker::authentication
