#include "client/logging/stall_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace klamm::client {
namespace {

/// Threading: the test's thread.
class StallLogTest : public ::testing::Test {
 protected:
  static TimePoint at(int seconds) { return TimePoint(std::chrono::seconds(1000 + seconds)); }
  void failAt(int seconds, std::int32_t partition = 0, ErrorCode code = ErrorCode::RequestTimedOut) {
    stalls_.fail(StallLog::Subject("t", partition), {code, "why\nnot"}, at(seconds), {.node = 2});
  }

  std::vector<std::string> lines_;
  StallLog stalls_{Log([this](LogLevel, std::string_view line) { lines_.emplace_back(line); }),
                   {.activity = "fetch", .advice = "wait"}};
};

TEST_F(StallLogTest, WarnsAfterFiveSecondsThenEveryMinuteAndReportsTheRecovery) {
  for (int second = 0; second < 70; ++second) failAt(second);
  stalls_.succeed(StallLog::Subject("t", 0), at(70));
  EXPECT_THAT(lines_, ::testing::ElementsAre("cannot fetch t-0 for 5 s: broker 2: why not (REQUEST_TIMED_OUT); wait",
                                             ::testing::StartsWith("cannot fetch t-0 for 65 s"),
                                             "can fetch t-0 again after 70 s"));
  EXPECT_TRUE(stalls_.isEmpty());
}

TEST_F(StallLogTest, KeepsQuietAboutUnrelatedFailuresAndAClose) {
  failAt(0);
  failAt(4);
  stalls_.succeed(StallLog::Subject("t", 0), at(4));
  failAt(6);
  failAt(100);
  failAt(106, 0, ErrorCode::Closed);
  EXPECT_THAT(lines_, ::testing::IsEmpty());
}

TEST_F(StallLogTest, DoesNotHideOneErrorBehindAnother) {
  for (const int second : {0, 5, 6}) {
    failAt(second, 0);
    failAt(second, 1, ErrorCode::NotEnoughReplicas);
  }
  EXPECT_THAT(lines_, ::testing::ElementsAre(::testing::StartsWith("cannot fetch t-0 for"),
                                             ::testing::StartsWith("cannot fetch t-1 for")));
}

TEST_F(StallLogTest, ANewErrorHasItsOwnAge) {
  for (int second = 0; second < 40; ++second) failAt(second, 0, ErrorCode::NetworkException);
  failAt(40, 0, ErrorCode::NotLeaderOrFollower);
  for (int second = 41; second < 50; ++second) failAt(second, 0, ErrorCode::NotEnoughReplicas);
  stalls_.succeed(StallLog::Subject("t", 0), at(50));
  EXPECT_THAT(lines_, ::testing::ElementsAre("cannot fetch t-0 for 5 s: broker 2: why not (NETWORK_EXCEPTION); wait",
                                             "cannot fetch t-0 for 5 s: broker 2: why not (NOT_ENOUGH_REPLICAS); wait",
                                             "can fetch t-0 again after 50 s"));
}

TEST_F(StallLogTest, WarnsEveryMinuteAboutErrorsThatTakeTurns) {
  for (int second = 0; second < 70; ++second)
    failAt(second, 0, second % 2 == 0 ? ErrorCode::NetworkException : ErrorCode::NotLeaderOrFollower);
  EXPECT_THAT(lines_, ::testing::ElementsAre(::testing::StartsWith("cannot fetch t-0 for 5 s"),
                                             ::testing::StartsWith("cannot fetch t-0 for 65 s")));
}

TEST_F(StallLogTest, LimitsItsSubjectsAndMakesRoomWhenTheyAreOld) {
  constexpr auto kCount = static_cast<std::int32_t>(StallLog::kMaxSubjects) + 5;
  for (const int second : {0, 4, 5}) {
    for (std::int32_t partition = 0; partition < kCount; ++partition) failAt(second, partition);
  }
  for (const int second : {200, 205}) failAt(second, kCount);
  EXPECT_THAT(lines_, ::testing::ElementsAre(::testing::StartsWith("cannot fetch t-0, t-1, t-2 and 9997 more for"),
                                             ::testing::StartsWith("cannot fetch t-10005 for")));
}

}  // namespace
}  // namespace klamm::client
