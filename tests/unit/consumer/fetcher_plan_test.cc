#include <gtest/gtest.h>

#include <memory>

#include "consumer_fixture.h"
#include "fetcher_fixture.h"

namespace klamm::consumer {
namespace {

/// Node 1 has a session with two idle partitions, and has just answered.
class IdlePartitions : public FetcherTest {
 protected:
  IdlePartitions() {
    assign({{"t", 0}, {"t", 2}});
    (void)plan();
    respond(1, {atEnd(0), atEnd(2)});
    (void)plan();
    respond(1, {});
  }
  static protocol::FetchResponse::PartitionData atEnd(std::int32_t partition, std::int64_t end = 0) {
    auto result = data(partition, end > 0 ? batch(0, static_cast<int>(end)) : Buffer());
    result.highWatermark = end;
    return result;
  }
  std::size_t marked() { return subscriptions_.partitions().marked().size(); }
};

TEST_F(IdlePartitions, OnlyPartitionsWithRecordsAreVisited) {
  EXPECT_EQ(marked(), 0U);
  EXPECT_TRUE(plan().at(0).body.topics.empty());
  respond(1, {atEnd(2, 2)});
  EXPECT_EQ(plan().at(0).body.topics.at(0).partitions.size(), 1U);
  EXPECT_EQ(marked(), 1U);
  consumeOldestBuffered();
  EXPECT_TRUE(plan().empty());
  EXPECT_EQ(marked(), 0U);
}

TEST_F(IdlePartitions, PausedPartitionIsIdleToo) {
  state(0).paused = true;
  EXPECT_EQ(plan().at(0).body.forgottenTopicsData.size(), 1U);
  EXPECT_EQ(marked(), 0U);
}

TEST_F(IdlePartitions, DoNotProlongTheBackoffOfAnotherPartition) {
  state(0).retryAt = now_ + settings_.retryBackoff;  // the error may have come from a catch-up fetch
  EXPECT_EQ(Millis(plan().at(0).body.maxWaitMs), settings_.retryBackoff);
  now_ += settings_.retryBackoff;
  respond(1, {});
  EXPECT_EQ(Millis(plan().at(0).body.maxWaitMs), settings_.maxWait);
}

TEST_F(IdlePartitions, NewSessionListsThem) {
  (void)plan();
  (void)fetcher().validateResponse(1, klamm::fail(ErrorCode::NetworkException), now_);
  now_ += settings_.retryBackoff;
  EXPECT_EQ(plan().at(0).body.topics.at(0).partitions.size(), 2U);
}

TEST_F(IdlePartitions, FollowTheMetadata) {
  ASSERT_EQ(plan().size(), 1U);
  auto topic = std::make_shared<client::TopicMetadata>(*cluster_.topics["t"]);
  topic->partitions[2].leader = 3;
  cluster_.topics["t"] = topic;
  ++cluster_.version;
  EXPECT_EQ(plan().at(0).node, 3);
  respond(1, {});
  EXPECT_EQ(plan().at(0).body.forgottenTopicsData.size(), 1U);
}

TEST_F(IdlePartitions, ReturnToTheLeaderWhenThePreferredReplicaExpires) {
  state(0).preferredReplica = 3;
  state(0).preferredUntil = now_ + Millis(1);
  ASSERT_EQ(plan().size(), 2U);
  respond(1, {});
  respond(3, {atEnd(0)});
  ASSERT_EQ(plan().size(), 2U);
  ASSERT_EQ(marked(), 0U);
  respond(1, {});
  now_ += Millis(1);
  EXPECT_EQ(plan().at(0).body.topics.size(), 1U);
}

TEST_F(IdlePartitions, FullLookFindsAChangeWithoutAMark) {
  const_cast<PartitionState*>(subscriptions_.partitions().find({"t", 2}))->nextFetch = 7;
  ASSERT_TRUE(plan().at(0).body.topics.empty());
  respond(1, {});
  EXPECT_EQ(fetcher().nextFullScan(), now_ + Fetcher::kFullScanInterval);
  now_ = fetcher().nextFullScan();
  const auto partitions = plan().at(0).body.topics.at(0).partitions;
  ASSERT_EQ(partitions.size(), 1U);
  EXPECT_EQ(partitions[0].fetchOffset, 7);
}

TEST(IdleConsumer, TimerFindsAChangeWithoutAMarkWhileNoFetchIsInFlight) {
  ConsumerFixture fixture{ConsumerSettings(), /*group=*/false};
  fixture.broker.append(kT0, 2);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  ASSERT_TRUE(fixture.backend->seek(kT0, {.offset = 0}));
  ASSERT_TRUE(fixture.backend->pause({kT0}));
  ASSERT_TRUE(fixture.poll().empty());
  {
    const MutexLock lock(fixture.shared->mutex);
    const_cast<PartitionState*>(fixture.shared->subscriptions.partitions().find(kT0))->paused = false;
  }
  fixture.run();
  ASSERT_TRUE(fixture.poll().empty());
  ASSERT_EQ(fixture.wakeAt, fixture.clock.now() + Fetcher::kFullScanInterval);
  fixture.advance(std::chrono::duration_cast<Millis>(Fetcher::kFullScanInterval));
  EXPECT_EQ(fixture.poll().size(), 2U);
}

}  // namespace
}  // namespace klamm::consumer
