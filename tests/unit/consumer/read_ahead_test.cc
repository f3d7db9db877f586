#include "consumer/fetch/read_ahead.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <set>

namespace klamm::consumer {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;

constexpr std::size_t kMiB = std::size_t{1024} * 1024;

class ReadAheadTest : public ::testing::Test {
 protected:
  /// The application reads this many MiB a second, in steps of a millisecond, from a buffer that stays at 1 MiB.
  void read(std::size_t mibPerSecond, Duration roundTrip, Duration time) {
    for (const TimePoint end = now_ + time; now_ < end;) {
      now_ += 1ms;
      readAhead_.onFetched(mibPerSecond * kMiB / 1000);
      readAhead_.update({.readable = kMiB}, roundTrip, now_);
    }
  }
  /// Fills the buffer, which the application then takes at once.
  void takeAllAfter(Duration absence) {
    const std::size_t full = readAhead_.limit() + 1;
    readAhead_.onFetched(full);
    now_ += 1ms;
    readAhead_.update({.readable = full}, 100us, now_);
    now_ += absence;
    readAhead_.update({.readable = 0}, 100us, now_);
  }

  ReadAhead readAhead_;
  TimePoint now_ = TimePoint() + 1h;
};

TEST_F(ReadAheadTest, IsSmallForANearBrokerAtAHighRate) {
  read(1000, 100us, 1s);
  EXPECT_EQ(readAhead_.limit(), 2 * kMiB);
  EXPECT_EQ(readAhead_.nextRequestSize(1, 1, 1), kMiB);
  EXPECT_EQ(readAhead_.nextRequestSize(1, 8, 1), kMiB);
  EXPECT_EQ(readAhead_.nextRequestSize(1, 8, 8), kMiB / 8);
  EXPECT_EQ(readAhead_.nextRequestSize(1, 1, 8), kMiB / 8);
}

TEST_F(ReadAheadTest, CoversEightRoundTripsAndFallsWithTheRate) {
  read(105, 25ms, 3s);
  EXPECT_EQ(readAhead_.limit() / kMiB, 41U);
  EXPECT_EQ(readAhead_.nextRequestSize(1, 1, 1), 20 * kMiB);
  EXPECT_EQ(readAhead_.nextRequestSize(1, 4, 4), 5 * kMiB);
  read(1, 25ms, 3s);
  EXPECT_EQ(readAhead_.limit(), 2 * kMiB);
}

TEST_F(ReadAheadTest, DoesNotGrowForRecordsThatNobodyReads) {
  for (std::size_t buffered = kMiB; buffered < 20 * kMiB; buffered += kMiB) {
    now_ += 1ms;
    readAhead_.onFetched(kMiB);
    readAhead_.update({.readable = buffered}, 100ms, now_);
  }
  EXPECT_EQ(readAhead_.limit(), 2 * kMiB);
}

TEST_F(ReadAheadTest, DoublesForAnApplicationThatTakesTheWholeBufferAndStaysAway) {
  takeAllAfter(1ms);
  EXPECT_EQ(readAhead_.limit() / kMiB, 2U);
  takeAllAfter(100ms);
  EXPECT_EQ(readAhead_.limit() / kMiB, 4U);
  takeAllAfter(100ms);
  EXPECT_EQ(readAhead_.limit() / kMiB, 8U);
  read(1, 100us, 20s);
  EXPECT_EQ(readAhead_.limit(), 2 * kMiB);
}

TEST_F(ReadAheadTest, DoesNotTakeAPauseForALargePoll) {
  readAhead_.onFetched(3 * kMiB);
  readAhead_.update({.readable = 3 * kMiB}, 20ms, now_);
  readAhead_.update({.paused = 3 * kMiB}, 20ms, now_ + 100ms);
  EXPECT_EQ(readAhead_.limit(), 2 * kMiB);
}

TEST_F(ReadAheadTest, RequestsGrowWithTheirPartitionsAndVary) {
  std::set<std::size_t> sizes;
  for (int i = 0; i < 20; ++i) sizes.insert(readAhead_.nextRequestSize(640, 1, 1) / kMiB);
  EXPECT_THAT(sizes, ElementsAre(10, 11));
}

TEST_F(ReadAheadTest, LeavesTheApplicationOneResponseWhileTheNextArrives) {
  readAhead_.setPartitions(640);
  EXPECT_EQ(readAhead_.limit(), 10 * kMiB);
  readAhead_.setPartitions(12);
  EXPECT_EQ(readAhead_.limit(), 2 * kMiB);
}

}  // namespace
}  // namespace klamm::consumer
