#include "client/network/lanes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <tuple>
#include <vector>

namespace klamm::client {
namespace {

using namespace std::chrono_literals;
using ::testing::Each;
using ::testing::ElementsAre;

constexpr double kWindowRate = 5e6;

/// A link on which each lane ends a transfer every 100 ms.
class LanesOnALink : public ::testing::Test {
 protected:
  void run(Duration time) {
    for (const TimePoint end = now_ + time; now_ < end;) {
      now_ += 100ms;
      const std::size_t count = lanes_.count();
      const double rate = std::min(laneRate_, totalRate_ / static_cast<double>(count));
      for (std::size_t lane = 0; lane < count && rate > 0; ++lane) {
        lanes_.onTransfer({.lane = lane,
                           .bytes = static_cast<std::size_t>(rate / 10),
                           .began = now_ - busy_,
                           .ended = now_,
                           .silence = silence_,
                           .roundTrip = roundTrip_,
                           .backlogs = backlogs_});
      }
      std::ignore = lanes_.review(now_);
      applyChanges();
    }
  }
  void applyChanges() {
    std::vector<LaneChange> changes;
    lanes_.takeChanges(changes, [this](std::size_t) { return isBusy_; });
    for (const LaneChange& change : changes) {
      open_ = change.opens ? open_ + 1 : open_ - 1;
      if (!change.opens) continue;
      ++attempts_;
      lanes_.onAttemptEnded(change.lane < accepted_, now_);
    }
    if (counts_.back() != lanes_.count()) counts_.push_back(lanes_.count());
  }

  Lanes lanes_{1, 16};
  TimePoint now_ = TimePoint() + 1h;
  Duration roundTrip_ = 20ms;
  Duration busy_ = 100ms;
  Duration silence_ = 20ms;
  double laneRate_ = kWindowRate;
  double totalRate_ = 1e9;
  std::size_t backlogs_ = 12;
  std::size_t accepted_ = 100;
  bool isBusy_ = false;
  std::size_t open_ = 1;
  std::size_t attempts_ = 0;
  std::vector<std::size_t> counts_ = {1};
};

TEST_F(LanesOnALink, OpenInStepsUpToTheNumberOfBacklogs) {
  run(2s);
  EXPECT_THAT(counts_, ElementsAre(1, 4, 12));
  run(10min);
  EXPECT_THAT(counts_, ElementsAre(1, 4, 12));
}

TEST_F(LanesOnALink, StayWithinTheirLimit) {
  lanes_ = Lanes(1, 3);
  run(1min);
  EXPECT_THAT(counts_, ElementsAre(1, 3));
  EXPECT_FALSE(Lanes(1, 1).watches(1'000'000));
}

TEST_F(LanesOnALink, DoNotOpenForANearBroker) {
  roundTrip_ = 1ms;
  silence_ = 1ms;
  run(1min);
  EXPECT_EQ(attempts_, 0U);
}

TEST_F(LanesOnALink, DoNotOpenForASlowBroker) {
  roundTrip_ = 10ms;
  silence_ = 90ms;
  run(1min);
  EXPECT_EQ(attempts_, 0U);
}

TEST_F(LanesOnALink, DoNotOpenForASlowApplication) {
  busy_ = 80ms;
  run(1min);
  EXPECT_EQ(attempts_, 0U);
}

TEST_F(LanesOnALink, DoNotOpenForOnePartitionOrWithoutABacklog) {
  for (const std::size_t backlogs : {0U, 1U}) {
    backlogs_ = backlogs;
    run(1min);
  }
  EXPECT_EQ(attempts_, 0U);
}

TEST_F(LanesOnALink, DoNotOpenIfTheirRequestsCouldTimeOut) {
  laneRate_ = 100'000;
  run(1min);
  EXPECT_EQ(attempts_, 0U);
}

TEST_F(LanesOnALink, OpenOnlyAfterTheThrottlesHaveEnded) {
  for (int i = 0; i < 10; ++i) {
    lanes_.onThrottled(now_);
    run(10s);
  }
  EXPECT_EQ(attempts_, 0U);
  run(30s);
  EXPECT_EQ(lanes_.count(), 12U);
}

TEST_F(LanesOnALink, ThatDoNotHelpCloseAndAreTriedEverLessOften) {
  totalRate_ = 1.2 * kWindowRate;
  run(10s);
  EXPECT_THAT(counts_, ElementsAre(1, 4, 1));
  EXPECT_EQ(open_, 1U);
  run(10min);
  EXPECT_LE(attempts_, 3U * 6);

  totalRate_ = 1e9;
  run(5min);
  EXPECT_EQ(lanes_.count(), 12U);
}

TEST_F(LanesOnALink, KeepTheLastStepThatHelped) {
  totalRate_ = 3 * kWindowRate;
  run(10s);
  EXPECT_THAT(counts_, ElementsAre(1, 4, 12, 4));
  EXPECT_EQ(open_, 4U);
}

TEST_F(LanesOnALink, StayForALoadThatIsALittleTooHighForOne) {
  totalRate_ = 1.1 * kWindowRate;
  while (lanes_.count() == 1) run(100ms);
  backlogs_ = 0;
  run(10min);
  EXPECT_THAT(counts_, ElementsAre(1, 4));
}

TEST_F(LanesOnALink, CloseIfTheyPassedTheirTrialByChance) {
  totalRate_ = 1.05 * kWindowRate;
  while (lanes_.count() == 1) run(100ms);
  backlogs_ = 0;
  run(2s);
  ASSERT_EQ(lanes_.count(), 4U);
  backlogs_ = 12;
  run(10s);
  EXPECT_THAT(counts_, ElementsAre(1, 4, 12, 4, 1));
}

TEST_F(LanesOnALink, CloseAsTheLoadFallsButNotWithARequestInFlight) {
  run(2s);
  backlogs_ = 0;
  totalRate_ = 2 * kWindowRate;
  run(11s);
  EXPECT_EQ(open_, 4U);

  totalRate_ = 0;
  isBusy_ = true;
  run(11s);
  EXPECT_EQ(lanes_.count(), 1U);
  EXPECT_EQ(open_, 4U);
  isBusy_ = false;
  applyChanges();
  EXPECT_EQ(open_, 1U);
  EXPECT_FALSE(lanes_.hasExtra());
  EXPECT_EQ(lanes_.review(now_), TimePoint::max());
}

TEST_F(LanesOnALink, OneRefusalEndsItsStepForTenMinutes) {
  accepted_ = 6;
  run(9min);
  EXPECT_THAT(counts_, ElementsAre(1, 4));
  EXPECT_EQ(open_, 4U);
  EXPECT_EQ(attempts_, 11U);

  accepted_ = 100;
  run(2min);
  EXPECT_EQ(lanes_.count(), 12U);
}

TEST_F(LanesOnALink, ALossClosesThemAllForAWhile) {
  run(2s);
  lanes_.onLost(0, now_);
  EXPECT_EQ(lanes_.count(), 12U);
  for (std::size_t lane = 1; lane < 12; ++lane) lanes_.onLost(lane, now_);
  run(14s);
  EXPECT_EQ(open_, 1U);
  run(4s);
  EXPECT_EQ(lanes_.count(), 12U);
}

TEST_F(LanesOnALink, GetEqualSharesOfTheBacklogsWithFewMoves) {
  std::vector<LanePlace> places(12);
  std::vector<std::size_t> lanes(12, 0);
  const auto spread = [&] {
    std::vector<std::size_t> shares(lanes_.count(), 0);
    int moves = 0;
    for (std::size_t i = 0; i < places.size(); ++i) {
      const std::size_t lane = lanes_.laneOf(places[i], /*hasBacklog=*/true);
      if (lane != lanes[i]) ++moves;
      lanes[i] = lane;
      ++shares.at(lane);
    }
    EXPECT_THAT(shares, Each(places.size() / shares.size()));
    return moves;
  };
  while (lanes_.count() < 4) run(100ms);
  EXPECT_EQ(spread(), 9);
  EXPECT_EQ(spread(), 0);
  while (lanes_.count() < 12) run(100ms);
  EXPECT_EQ(spread(), 8);

  LanePlace quiet;
  EXPECT_EQ(lanes_.laneOf(quiet, /*hasBacklog=*/false), 0U);
}

}  // namespace
}  // namespace klamm::client
