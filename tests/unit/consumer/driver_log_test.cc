#include "consumer/driver/driver_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

namespace klamm::consumer {
namespace {

/// Threading: the test's thread.
class EngineLogTest : public ::testing::Test {
 protected:
  EngineLogTest() {
    EXPECT_TRUE(subscriptions_.assignByUser({{"t", 0}}));
    subscriptions_.startAt(state(), {7}, /*validate=*/false);
    subscriptions_.permit(FetchPermission::Records);
  }
  PartitionState& state() { return *subscriptions_.partitions().edit(TopicPartition{"t", 0}); }
  static TimePoint at(int seconds) { return TimePoint(std::chrono::seconds(1000 + seconds)); }

  SubscriptionState subscriptions_{ResetPolicy()};
  std::vector<std::string> lines_;
  DriverLog log_{Log([this](LogLevel, std::string_view line) { lines_.emplace_back(line); }, LogLevel::Warn), "g"};
};

TEST_F(EngineLogTest, NamesATransactionThatStaysOpenButNotASeriesOfShortOnes) {
  state().highWatermark = 1000;
  for (int second = 0; second < 200; ++second) {
    state().nextFetch = std::min(second, 100);
    state().lastStableOffset = state().nextFetch;
    log_.checkTransactions(subscriptions_.partitions(), at(second));
  }
  EXPECT_THAT(lines_, ::testing::ElementsAre(::testing::StartsWith(
                          "cannot read t-0 at offset 100 for 60 s: isolation.level=read_committed waits")));
}

TEST_F(EngineLogTest, NamesAPartitionWithoutALeader) {
  client::ClusterSnapshot cluster;
  cluster.topics["t"] = std::make_shared<const client::TopicMetadata>(client::TopicMetadata{.partitions = {{}}});
  for (const int second : {0, 5}) log_.checkLeaders(subscriptions_.partitions(), cluster, at(second));
  EXPECT_THAT(lines_,
              ::testing::ElementsAre(::testing::StartsWith("cannot fetch t-0 for 5 s: the partition has no leader")));
}

}  // namespace
}  // namespace klamm::consumer
