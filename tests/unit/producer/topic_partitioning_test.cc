#include <gtest/gtest.h>
#include <klamm/partitioner.h>

#include <map>
#include <numeric>

#include "base/murmur2.h"
#include "producer/accumulator/record_accumulator.h"
#include "producer/accumulator/topic.h"
#include "support/fakes/manual_clock.h"

namespace klamm::producer {
namespace {

class Partitioning : public ::testing::Test {
 protected:
  ProducerSettings settings = [] {
    ProducerSettings s;
    s.batchSize = 1000;
    return s;
  }();
  klamm::test::ManualClock clock;
  std::unique_ptr<Random> random = seededRandom(7);
  RecordAccumulator accumulator{settings, clock, *random};
  Topic& topic = accumulator.topics().findOrAdd("t");

  void setLeaders(const std::vector<client::NodeId>& leaders) {
    client::TopicMetadata metadata;
    metadata.name = "t";
    for (std::size_t i = 0; i < leaders.size(); ++i) {
      metadata.partitions.push_back({.partition = static_cast<std::int32_t>(i), .leader = leaders[i]});
    }
    ++version_;
    topic.apply(metadata, version_);
  }
  std::int32_t appendSticky(std::size_t bytes) {
    const std::vector<std::byte> value(bytes);
    SendCallback none;
    TimePoint deadline = clock.now();
    const auto appended = accumulator.append(topic, -1, {.topic = "t", .value = BytesView(value)}, none, deadline);
    EXPECT_TRUE(appended);
    return appended->queue->partition;
  }
  /// Empties the queues, as the sender would.
  void drain() {
    for (const auto& queue : topic.queues) {
      const SpinGuard guard(queue->lock);
      queue->batches.clear();
      queue->updateReady(settings);
    }
  }

 private:
  std::uint64_t version_ = 0;
};

TEST_F(Partitioning, SwitchesPartitionAfterBatchSizeBytes) {
  setLeaders({1, 1, 1, 1});
  std::vector<std::int32_t> runs;
  std::int32_t last = -1;
  std::size_t length = 0;
  for (int i = 0; i < 4000; ++i) {
    const std::int32_t partition = appendSticky(100);
    if (partition != last && last >= 0) {
      runs.push_back(static_cast<std::int32_t>(length));
      length = 0;
    }
    last = partition;
    ++length;
    if (i % 50 == 0) drain();
  }
  for (const std::int32_t run : runs) EXPECT_GE(run, 1000 / 136);
  EXPECT_GT(runs.size(), 100U);
}

TEST_F(Partitioning, FailsIfPartitionDisappearsWhileWaitingForMemory) {
  settings.bufferMemory = settings.batchSize;
  RecordAccumulator small(settings, clock, *random);
  Topic& shrinking = small.topics().findOrAdd("t");
  const auto withPartitions = [](std::int32_t count) {
    client::TopicMetadata metadata;
    metadata.name = "t";
    for (std::int32_t i = 0; i < count; ++i) metadata.partitions.push_back({.partition = i, .leader = 1});
    return metadata;
  };
  shrinking.apply(withPartitions(8), /*version=*/1);
  SendCallback none;
  TimePoint deadline = clock.now();
  ASSERT_TRUE(small.append(shrinking, 0, {.topic = "t"}, none, deadline)) << "the first batch should fit exactly";
  small.onExhausted([&] {
    shrinking.apply(withPartitions(3), /*version=*/2);
    const SpinGuard guard(shrinking.queues[0]->lock);
    shrinking.queues[0]->batches.clear();
  });
  const auto appended = small.append(shrinking, 7, {.topic = "t"}, none, deadline);
  ASSERT_FALSE(appended);
  EXPECT_EQ(appended.error().code(), ErrorCode::UnknownTopicOrPartition);
  EXPECT_EQ(small.appendToOpen(shrinking, 7, {.topic = "t"}, none).queue, nullptr);
}

TEST_F(Partitioning, DoesNotWaitForMemoryPastDeadline) {
  settings.bufferMemory = settings.batchSize;
  RecordAccumulator small(settings, clock, *random);
  Topic& topic = small.topics().findOrAdd("t");
  client::TopicMetadata metadata;
  for (const std::int32_t i : {0, 1}) metadata.partitions.push_back({.partition = i, .leader = 1});
  topic.apply(metadata, /*version=*/1);
  SendCallback none;
  const TimePoint begun = clock.now();
  TimePoint deadline = begun;  // no time is left, as on the I/O thread or after waiting max.block.ms for metadata
  ASSERT_TRUE(small.append(topic, 0, {.topic = "t"}, none, deadline)) << "the first batch should fit exactly";
  const auto appended = small.append(topic, 1, {.topic = "t"}, none, deadline);
  ASSERT_FALSE(appended);
  EXPECT_EQ(appended.error().code(), ErrorCode::BufferExhausted);
  EXPECT_EQ(deadline, begun);
}

TEST_F(Partitioning, SpreadsEvenlyOverPartitions) {
  setLeaders({1, 2, 3, 1, 2});
  std::map<std::int32_t, int> counts;
  for (int i = 0; i < 20000; ++i) {
    ++counts[appendSticky(100)];
    drain();
  }
  for (const auto& [partition, count] : counts) EXPECT_NEAR(count, 4000, 800) << partition;
  EXPECT_EQ(counts.size(), 5U);
}

TEST_F(Partitioning, OmitsPartitionsWithoutALeader) {
  setLeaders({1, -1, 1});
  for (int i = 0; i < 500; ++i) {
    EXPECT_NE(appendSticky(500), 1);
    drain();
  }
}

TEST_F(Partitioning, LeavesItsPartitionAsSoonAsThatLosesItsLeader) {
  std::vector<client::NodeId> leaders{1, 2, 3};
  setLeaders(leaders);
  const std::int32_t first = appendSticky(10);
  setLeaders(leaders);
  EXPECT_EQ(appendSticky(10), first);
  leaders[static_cast<std::size_t>(first)] = -1;
  setLeaders(leaders);
  EXPECT_NE(appendSticky(10), first);
}

TEST_F(Partitioning, TakesAnyPartitionWhenNoneHasALeader) {
  setLeaders({-1, -1});
  EXPECT_GE(appendSticky(10), 0);
}

TEST_F(Partitioning, LongQueuesGetFewerRecords) {
  setLeaders({1, 1});
  topic.queues[0]->length = 9;
  topic.queues[1]->length = 0;
  std::map<std::int32_t, int> counts;
  for (int i = 0; i < 11000; ++i) ++counts[nextStickyPartition(*topic.table.load(), /*adaptive=*/true, *random)];
  EXPECT_NEAR(counts[0], 1000, 200) << "should get 1/11 of the records";
  EXPECT_NEAR(counts[1], 10000, 200) << "should get 10/11 of the records";
  counts.clear();
  for (int i = 0; i < 10000; ++i) ++counts[nextStickyPartition(*topic.table.load(), /*adaptive=*/false, *random)];
  EXPECT_NEAR(counts[0], 5000, 400) << "should split evenly without adaptive partitioning";
}

TEST_F(Partitioning, PrefersAvailablePartitionsWithLeaderInProducersRack) {
  client::TopicMetadata metadata;
  metadata.name = "t";
  for (std::int32_t i = 0; i < 4; ++i) metadata.partitions.push_back({.partition = i, .leader = i});
  topic.apply(metadata, /*version=*/1, {1, 3});
  topic.queues[3]->length = 9;
  std::map<std::int32_t, int> counts;
  for (int i = 0; i < 11000; ++i) ++counts[nextStickyPartition(*topic.table.load(), /*adaptive=*/true, *random)];
  EXPECT_EQ(counts.size(), 2U);
  EXPECT_NEAR(counts[3], 1000, 200) << "queue length should also matter within the rack";
  topic.queues[1]->hints.slow = true;
  topic.queues[3]->hints.slow = true;
  for (int i = 0; i < 100; ++i) EXPECT_EQ(nextStickyPartition(*topic.table.load(), /*adaptive=*/true, *random) % 2, 0);
}

TEST_F(Partitioning, OmitsSlowBrokers) {
  setLeaders({1, 2});
  topic.queues[0]->hints.slow = true;
  for (int i = 0; i < 100; ++i) EXPECT_EQ(nextStickyPartition(*topic.table.load(), /*adaptive=*/true, *random), 1);
}

TEST_F(Partitioning, ALargeTopicIsSampledEvenlyAndItsOnlyUsablePartitionIsFound) {
  setLeaders(std::vector<client::NodeId>(1000, 1));
  for (std::size_t i = 0; i < 500; ++i) topic.queues[i]->length = 9;
  std::map<std::int32_t, int> hundreds;
  for (int i = 0; i < 5500; ++i) ++hundreds[nextStickyPartition(*topic.table.load(), /*adaptive=*/true, *random) / 100];
  for (std::int32_t i = 0; i < 10; ++i) EXPECT_NEAR(hundreds[i], i < 5 ? 100 : 1000, i < 5 ? 50 : 150) << i;
  for (const auto& queue : topic.queues) queue->hints.slow = queue->partition != 777;
  for (int i = 0; i < 20; ++i) EXPECT_EQ(nextStickyPartition(*topic.table.load(), /*adaptive=*/true, *random), 777);
}

TEST(RoundRobinPartitioner, CyclesThroughPartitionsThatHaveALeader) {
  RoundRobinPartitioner partitioner;
  const std::int32_t available[] = {0, 2};
  const PartitionContext context{.topic = "t", .partitionCount = 3, .available = available};
  EXPECT_EQ(partitioner.partition(context), 0);
  EXPECT_EQ(partitioner.partition({.topic = "u", .partitionCount = 3}), 0) << "each topic has its own turns";
  EXPECT_EQ(partitioner.partition(context), 2);
  EXPECT_EQ(partitioner.partition(context), 0);
}

/// From org.apache.kafka.common.utils.Utils of kafka-clients 4.3.1: murmur2, and toPositive(murmur2) % 12.
struct Vector {
  std::string_view key;
  std::int32_t hash;
  std::int32_t of12;
};
constexpr Vector kVectors[] = {
#include "unit/producer/murmur2_vectors.inc"
};

TEST(KeyHash, MatchesJavaPartitioner) {
  for (const Vector& vector : kVectors) {
    const std::int32_t hash = murmur2(asBytes(vector.key));
    EXPECT_EQ(hash, vector.hash) << vector.key;
    EXPECT_EQ(toPositive(hash) % 12, vector.of12) << vector.key;
  }
}

TEST(TopicTable, FindsTopicsByNameEvenWhenTheyShareASlot) {
  TopicTable table;
  EXPECT_EQ(table.find("missing"), nullptr);
  std::vector<Topic*> topics;
  for (int i = 0; i < 500; ++i) topics.push_back(&table.findOrAdd("topic-" + std::to_string(i)));
  for (int round = 0; round < 2; ++round) {
    for (int i = 0; i < 500; ++i)
      EXPECT_EQ(table.find("topic-" + std::to_string(i)), topics[static_cast<std::size_t>(i)]);
  }
  EXPECT_EQ(table.find("topic-500"), nullptr);
  EXPECT_EQ(table.find(""), nullptr);
  EXPECT_EQ(&table.findOrAdd("topic-7"), topics[7]);
  EXPECT_EQ(table.newest(), topics[499]);
  EXPECT_EQ(topics[499]->older, topics[498]);
}

}  // namespace
}  // namespace klamm::producer
