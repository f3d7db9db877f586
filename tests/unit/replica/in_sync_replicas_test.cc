// Followers under steady writes: no fetch ever reaches the leader's log end offset.

#include "replica/in_sync_replicas.h"

#include <gtest/gtest.h>

#include "support/fixtures/state_chart.h"

namespace klamm::broker {
namespace {

constexpr Millis kRound{100};
constexpr int kMaxLagRounds = 10;

/// Broker 1 leads and broker 2 follows.
class BusyPartition : public testing::Test {
 protected:
  /// The leader appends, then the follower fetches from `missing` records before the previous round's log end offset.
  void round(std::int64_t missing) {
    const std::int64_t offset = end_ - missing;
    end_ += 10;
    now_ += kRound;
    (void)replicas_.onFetch({.broker = 2, .mayJoin = true, .offset = offset, .time = now_}, end_, end_);
    (void)replicas_.dropLagging(end_, now_, kRound * kMaxLagRounds, /*liveBrokers=*/{1, 2});
  }

  InSyncReplicas replicas_{1};
  TimePoint now_{std::chrono::hours(1)};
  std::int64_t end_ = 10;
};

TEST_F(BusyPartition, AFollowerThatKeepsUpStaysInSync) {
  replicas_.assign({1, 2}, {1, 2}, now_);
  for (int i = 0; i < 3 * kMaxLagRounds; ++i) round(0);
  EXPECT_FALSE(replicas_.proposal());
}

TEST_F(BusyPartition, AFollowerThatStaysOneRecordShortIsDroppedAfterTheMaximumLag) {
  replicas_.assign({1, 2}, {1, 2}, now_);
  for (int i = 0; i < kMaxLagRounds; ++i) round(1);
  EXPECT_FALSE(replicas_.proposal());
  round(1);
  ASSERT_TRUE(replicas_.proposal());
  EXPECT_EQ(replicas_.proposal()->size(), 1U);
}

TEST_F(BusyPartition, TheHighWatermarkWaitsForAFollowerOutsideTheIsrOnlyWhileItKeepsUp) {
  replicas_.assign({1, 2}, {1}, now_);
  for (int i = 0; i < kMaxLagRounds; ++i) round(0);
  EXPECT_EQ(replicas_.replicatedEnd(end_), end_ - 10);
  for (int i = 0; i < kMaxLagRounds; ++i) round(1);
  EXPECT_EQ(replicas_.replicatedEnd(end_), end_);
}

TEST_F(BusyPartition, TheHighWatermarkDoesNotWaitForAFollowerOutsideTheIsrThatCannotWrite) {
  replicas_.assign({1, 2}, {1}, now_);
  for (int i = 0; i < 2; ++i) round(0);
  ASSERT_EQ(replicas_.replicatedEnd(end_), end_ - 10);
  round(10);  // the same offset again
  EXPECT_EQ(replicas_.replicatedEnd(end_), end_);
}

TEST_F(BusyPartition, ADeletionWaitsOnlyBrieflyForAStalledFollowerOutsideTheIsr) {
  constexpr Millis kMaxLag{30'000};
  replicas_.assign({1, 2}, {1}, now_);
  replicas_.noteActive(2, now_);
  (void)replicas_.dropLagging(end_, now_ + Millis(2'500), kMaxLag, /*liveBrokers=*/{1, 2});
  EXPECT_EQ(replicas_.lowWatermark(/*leaderStart=*/5), 0);
  (void)replicas_.dropLagging(end_, now_ + Millis(3'500), kMaxLag, /*liveBrokers=*/{1, 2});
  EXPECT_EQ(replicas_.lowWatermark(/*leaderStart=*/5), 5);
}

TEST(FollowerStates, MatchTheChart) {
  EXPECT_TRUE(klamm::test::chartMatches(kFollowerStates, "broker-ref/src/replica/in_sync_replicas.h"));
}

}  // namespace
}  // namespace klamm::broker
