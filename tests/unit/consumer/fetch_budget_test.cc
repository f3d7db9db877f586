#include "consumer/subscription/fetch_budget.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "consumer/application/parallel_access.h"
#include "consumer_fixture.h"
#include "fetcher_fixture.h"

namespace klamm::consumer {
namespace {

using Partitions = std::vector<std::int32_t>;

/// Node 1 has a session with partitions 0 and 2. Each has a share of ten records.
class BudgetedFetches : public FetcherTest {
 protected:
  BudgetedFetches() {
    subscriptions_.limitFetches({.sumOfShares = 2000, .roundBytes = 1'000'000, .partitionMaxBytes = 500});
    assign({{"t", 0}, {"t", 2}});
    for (const std::int32_t partition : {0, 2}) budget().onRead(state(partition), {.fetched = 100, .perRecord = 100});
    static_cast<void>(plan());
  }
  FetchBudget& budget() { return *subscriptions_.fetchBudget(); }
  static protocol::FetchResponse::PartitionData endingAt(std::int32_t partition, std::int64_t end) {
    auto result = data(partition);
    result.highWatermark = end;
    return result;
  }
  Partitions inSession() {
    Partitions partitions;
    for (const auto& [name, known] : subscriptions_.partitions()) {
      if (known.sessionNode >= 0) partitions.push_back(name.partition);
    }
    return partitions;
  }
};

TEST_F(BudgetedFetches, GoToOneBacklogAfterAnother) {
  respond(1, {data(0), data(2)});
  ASSERT_EQ(plan().size(), 1U);
  EXPECT_EQ(inSession(), Partitions{0});
  respond(1, {data(0, batch(0))});
  EXPECT_TRUE(plan().empty());
  EXPECT_TRUE(fetcher().held());
  consumeOldestBuffered();
  ASSERT_EQ(plan().size(), 1U);
  EXPECT_EQ(inSession(), Partitions{2});
}

TEST_F(BudgetedFetches, GoToTheShortestBacklogFirstButOnlyOnceInARound) {
  respond(1, {data(0), endingAt(2, 50)});
  ASSERT_EQ(plan().size(), 1U);
  EXPECT_EQ(inSession(), Partitions{2});
  auto records = data(2, batch(0));
  records.highWatermark = 50;
  respond(1, {records});
  consumeOldestBuffered();
  ASSERT_EQ(plan().size(), 1U);
  EXPECT_EQ(inSession(), Partitions{0});
}

TEST_F(BudgetedFetches, NeedNoRoomForRecordsThatFitInTheShare) {
  respond(1, {data(0), endingAt(2, 11)});
  ASSERT_EQ(plan().size(), 1U);
  EXPECT_EQ(inSession(), (Partitions{0, 2}));
  respond(1, {endingAt(2, 12)});
  ASSERT_EQ(plan().size(), 1U);
  EXPECT_EQ(inSession(), Partitions{0});
}

TEST_F(BudgetedFetches, AskForWholeBatchesWithinTheGrant) {
  const auto size = static_cast<std::int32_t>(batch(0).size());
  respond(1, {data(0, batch(0))});
  consumeOldestBuffered();
  EXPECT_EQ(plan().at(0).body.topics.at(0).partitions.at(0).partitionMaxBytes, 500 / size * size + size / 8);
}

TEST_F(BudgetedFetches, ReserveTheDecompressedBatchToo) {
  budget().setRoom(20'000);
  budget().onRead(state(0), {.fetched = 100, .decompressed = 9200, .perRecord = 100});
  respond(1, {data(0), data(2)});
  ASSERT_EQ(plan().size(), 1U);
  EXPECT_EQ(inSession(), Partitions{0});
  budget().setRoom(21'000);
  EXPECT_TRUE(budget().canGrant());
}

TEST_F(BudgetedFetches, LeaveNoMarkOnPartitionsThatWaitOrArePaused) {
  respond(1, {data(0, batch(0)), data(2)});
  state(0).paused = true;
  EXPECT_TRUE(plan().empty());
  EXPECT_TRUE(budget().hasWaiters());
  EXPECT_TRUE(subscriptions_.partitions().marked().empty());
}

TEST_F(BudgetedFetches, GetTheRoomOfAPartitionThatIsNoLongerAssigned) {
  respond(1, {data(0, batch(0)), data(2)});
  state(0).paused = true;
  EXPECT_TRUE(plan().empty());
  static_cast<void>(budget().takeHasStale());
  ASSERT_TRUE(subscriptions_.assignByUser({{"t", 2}}));
  EXPECT_EQ(plan().size(), 1U);
  EXPECT_TRUE(budget().takeHasStale());
}

TEST_F(BudgetedFetches, StayInAParkedQueueThatTakesNoTurns) {
  respond(1, {data(0, batch(0)), data(2, batch(0))});
  buffer_.park(buffer_.begin());
  static_cast<void>(plan());
  respond(1, {data(0, batch(2))});
  EXPECT_EQ(bufferedPositions(), (std::vector<std::int64_t>{0}));
  buffer_.unpark(state(0).name.get());
  EXPECT_EQ(buffer_.queueCount(), 2U);
  buffer_.park(buffer_.begin());
  buffer_.erase(state(2).name.get());
  buffer_.erase(state(0).name.get());
  EXPECT_TRUE(buffer_.empty());
}

TEST(BudgetedConsumer, FetchesAgainOnceItHasDiscardedTheRecordsThatFilledItsBuffer) {
  ConsumerSettings settings;
  settings.reset.kind = ResetPolicy::Kind::Earliest;
  settings.fetch.maxBytes = 1;
  ConsumerFixture fixture(settings, /*group=*/false);
  ParallelAccess access(*fixture.backend);
  access.limitFetches({.sumOfShares = 1'000'000});
  fixture.broker.append(kT0, 100);
  ASSERT_TRUE(fixture.backend->assign({kT0, kT1}));
  fixture.prefetch();
  fixture.broker.append(kT1, 1);
  access.pause(kT0);
  EXPECT_GT(access.discardFetched(kT0), 0);
  EXPECT_EQ(fixture.poll(), std::vector<std::int64_t>{0});
}

}  // namespace
}  // namespace klamm::consumer
