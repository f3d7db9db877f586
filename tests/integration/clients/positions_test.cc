// A consumer without a group: positions, seeks, resets, pauses, offsets by time, wake-ups.

#include <cmath>

#include "integration/clients/client_test.h"

namespace klamm::test {
namespace {

class PositionsList : public ClientTest {
 protected:
  /// Deletes the records before an offset. Returns the new start offset.
  std::int64_t deleteRecords(const TopicPartition& partition, std::int64_t before) {
    return admin()
        .deleteRecords({{partition, RecordsToDelete::beforeOffset(before)}})
        .values.at(partition)
        .get()
        .lowWatermark;
  }
};

TEST_F(PositionsList, PositionTracksSeeksAndConsumedRecords) {
  const std::string topic = makeTopic("seek");
  produceNumbers(topic, 100);
  const TopicPartition tp{topic, 0};
  TextConsumer consumer(consumerConfig("", {{"max.poll.records", "10"}}));
  consumer.assign({tp});
  EXPECT_EQ(consumer.position(tp), 0);
  EXPECT_EQ(pollValues(consumer, 10), numbers(0, 10));
  EXPECT_EQ(consumer.position(tp), 10);
  consumer.seek(tp, 95);
  EXPECT_EQ(consumer.position(tp), 95);
  EXPECT_EQ(pollValues(consumer, 5), numbers(95, 100));
  consumer.seekToBeginning({tp});
  EXPECT_EQ(pollValues(consumer, 10), numbers(0, 10));
  consumer.seekToEnd();
  EXPECT_EQ(consumer.position(tp), 100);
  EXPECT_TRUE(consumer.poll(50ms).isEmpty());
  consumer.seek(tp, OffsetAndMetadata{.offset = 50, .metadata = "half"});
  EXPECT_EQ(pollFirstValue(consumer), "50");
  EXPECT_THROW(consumer.seek(tp, -1), IllegalArgumentException);
  EXPECT_THROW(consumer.seek({topic, 1}, 0), IllegalStateException);
  EXPECT_THROW(consumer.seekToEnd({{topic, 1}}), IllegalStateException);
  EXPECT_THROW((void)consumer.position({topic, 1}), IllegalStateException);
}

TEST_F(PositionsList, APausedPartitionKeepsItsPosition) {
  const std::string topic = makeTopic("pause", 2);
  produceNumbers(topic, 50, 0);
  produceNumbers(topic, 50, 1);
  TextConsumer consumer(consumerConfig("", {{"max.poll.records", "10"}}));
  consumer.assign({{topic, 0}, {topic, 1}});
  consumer.pause({{topic, 1}});
  EXPECT_EQ(consumer.paused(), (TopicPartitions{{topic, 1}}));
  EXPECT_EQ(pollValues(consumer, 50), numbers(0, 50));
  EXPECT_TRUE(consumer.poll(100ms).isEmpty());
  consumer.resume({{topic, 1}});
  EXPECT_TRUE(consumer.paused().empty());
  EXPECT_EQ(pollValues(consumer, 10), numbers(0, 10));
  consumer.pause({{topic, 1}});
  EXPECT_TRUE(consumer.poll(100ms).isEmpty()) << "records that were already fetched should be held back too";
  const std::int64_t at = consumer.position({topic, 1});
  consumer.resume({{topic, 1}});
  EXPECT_EQ(pollFirstValue(consumer), std::to_string(at));
  EXPECT_THROW(consumer.pause({{topic, 7}}), IllegalStateException);
  EXPECT_THROW(consumer.resume({{topic, 7}}), IllegalStateException);
}

TEST_F(PositionsList, WithoutACommitTheResetPolicyDecides) {
  const std::string topic = makeTopic("reset");
  produceNumbers(topic, 20);
  const TopicPartition tp{topic, 0};
  {
    TextConsumer consumer(consumerConfig("", {{"auto.offset.reset", "latest"}}));
    consumer.assign({tp});
    EXPECT_EQ(consumer.position(tp), 20);
    produceNumbers(topic, 1, 0, 20);
    EXPECT_EQ(pollFirstValue(consumer), "20");
  }
  {
    TextConsumer consumer(consumerConfig("", {{"auto.offset.reset", "earliest"}}));
    consumer.assign({tp});
    EXPECT_EQ(consumer.position(tp), 0);
  }
  {
    TextConsumer consumer(consumerConfig("", {{"auto.offset.reset", "none"}}));
    consumer.assign({tp});
    EXPECT_THROW((void)consumer.position(tp), NoOffsetForPartitionException);
    EXPECT_THROW((void)pollValues(consumer, 1), NoOffsetForPartitionException);
  }
  {
    TextConsumer consumer(consumerConfig("", {{"auto.offset.reset", "by_duration:PT30M"}}));
    consumer.assign({tp});
    EXPECT_EQ(consumer.position(tp), 21) << "all records are an hour old";
  }
  {
    TextConsumer consumer(consumerConfig("", {{"auto.offset.reset", "by_duration:PT2H"}}));
    consumer.assign({tp});
    EXPECT_EQ(consumer.position(tp), 0);
  }
  EXPECT_THROW(TextConsumer(consumerConfig("", {{"auto.offset.reset", "sometime"}})), ConfigException);
}

TEST_F(PositionsList, AnOffsetOutOfRangeIsResetOrReported) {
  const std::string topic = makeTopic("range");
  produceNumbers(topic, 20);
  const TopicPartition tp{topic, 0};
  {
    TextConsumer consumer(consumerConfig("", {{"auto.offset.reset", "latest"}}));
    consumer.assign({tp});
    consumer.seek(tp, 1'000);
    eventually("the position is at the end", [&] {
      EXPECT_TRUE(consumer.poll(50ms).isEmpty());
      return consumer.position(tp) == 20;
    });
  }
  {
    TextConsumer consumer(consumerConfig(""));
    consumer.assign({tp});
    consumer.seek(tp, 1'000);
    EXPECT_EQ(pollValues(consumer, 20), numbers(0, 20));
  }
  TextConsumer consumer(consumerConfig("", {{"auto.offset.reset", "none"}}));
  consumer.assign({tp});
  consumer.seek(tp, 1'000);
  EXPECT_THROW((void)pollValues(consumer, 1), OffsetOutOfRangeException);
  consumer.seek(tp, 19);
  EXPECT_EQ(pollFirstValue(consumer), "19");
}

TEST_F(PositionsList, RecordsThatWereDeletedAreSkippedByTheReset) {
  const std::string topic = makeTopic("deleted");
  produceNumbers(topic, 50);
  const TopicPartition tp{topic, 0};
  EXPECT_EQ(deleteRecords(tp, 30), 30);
  TextConsumer consumer(consumerConfig(""));
  consumer.assign({tp});
  EXPECT_EQ(consumer.beginningOffsets({tp}).at(tp), 30);
  consumer.seek(tp, 3);
  EXPECT_EQ(pollValues(consumer, 20), numbers(30, 50));
  EXPECT_EQ(admin().listOffsets({{tp, OffsetSpec::earliest()}}).values.at(tp).get().offset, 30);
  EXPECT_EQ(deleteRecords(tp, -1), 50) << "offset -1 should delete all records";
  EXPECT_EQ(consumer.beginningOffsets({tp}).at(tp), 50);
}

TEST_F(PositionsList, OffsetsAreFoundByTime) {
  const std::string topic = makeTopic("times", 2);
  produceNumbers(topic, 30);
  const TopicPartition tp{topic, 0};
  const TopicPartition empty{topic, 1};
  TextConsumer consumer(consumerConfig(""));
  const auto found = consumer.offsetsForTimes({{tp, firstTimestamp() + 10}, {empty, firstTimestamp()}});
  ASSERT_TRUE(found.at(tp));
  EXPECT_EQ(found.at(tp)->offset, 10);
  EXPECT_EQ(found.at(tp)->timestamp, firstTimestamp() + 10);
  EXPECT_FALSE(found.at(empty));
  EXPECT_EQ(consumer.offsetsForTimes({{tp, 0}}).at(tp)->offset, 0);
  EXPECT_FALSE(consumer.offsetsForTimes({{tp, firstTimestamp() + 30}}).at(tp));
  EXPECT_THROW((void)consumer.offsetsForTimes({{tp, -1}}), IllegalArgumentException);
  EXPECT_EQ(consumer.endOffsets({tp, empty}), (TextConsumer::Offsets{{tp, 30}, {empty, 0}}));
  EXPECT_EQ(consumer.beginningOffsets({tp, empty}), (TextConsumer::Offsets{{tp, 0}, {empty, 0}}));
  EXPECT_TRUE(consumer.endOffsets({}).empty());
  EXPECT_THROW((void)consumer.endOffsets({{topic, 9}}, 400ms), TimeoutException);
}

TEST_F(PositionsList, LagIsTheDistanceFromPositionToEndOffset) {
  const std::string topic = makeTopic("lag");
  produceNumbers(topic, 30);
  const TopicPartition tp{topic, 0};
  TextConsumer consumer(consumerConfig("", {{"max.poll.records", "10"}}));
  consumer.assign({tp});
  EXPECT_EQ(pollValues(consumer, 10).size(), 10U);
  EXPECT_EQ(consumer.currentLag(tp), 20);
  consumer.seek(tp, 25);
  EXPECT_EQ(consumer.currentLag(tp), 5);
  EXPECT_THROW((void)consumer.currentLag({topic, 4}), IllegalStateException);
}

TEST_F(PositionsList, PartitionsForReportsMissingAndInvalidTopicsToAPatternSubscriber) {
  const std::string topic = makeTopic("matched", 1);
  TextConsumer consumer(consumerConfig(topic, {{"allow.auto.create.topics", "false"}}));
  consumer.subscribePattern(topic);
  eventually("the pattern matches", [&] { return consumer.poll(10ms).isEmpty() && !consumer.assignment().empty(); });
  EXPECT_TRUE(consumer.partitionsFor(uniqueName("nowhere"), 10s).empty());
  if (isBefore("2.8")) return;  // it reports an invalid name as unknown
  EXPECT_THROW((void)consumer.partitionsFor("in/valid", 10s), InvalidTopicException);
}

TEST_F(PositionsList, TopicsAndTheirPartitionsAreReported) {
  const std::string topic = makeTopic("told", 3);
  TextConsumer consumer(consumerConfig("", {{"allow.auto.create.topics", "false"}}));
  const auto partitions = consumer.partitionsFor(topic);
  ASSERT_EQ(partitions.size(), 3U);
  EXPECT_EQ(partitions[0].topic, topic);
  ASSERT_TRUE(partitions[0].leader);
  EXPECT_EQ(partitions[0].replicas.size(), static_cast<std::size_t>(std::min(3, TestCluster::get().nodes())));
  EXPECT_TRUE(consumer.partitionsFor(uniqueName("nowhere")).empty());
  if (!isBefore("2.8")) {
    EXPECT_THROW((void)consumer.partitionsFor("in/valid"), InvalidTopicException);
  }
  const auto all = consumer.listTopics();
  ASSERT_TRUE(all.contains(topic));
  EXPECT_EQ(all.at(topic).size(), 3U);
}

TEST_F(PositionsList, RejectsCallsThatAreInvalidInTheCurrentState) {
  const std::string topic = makeTopic("refused");
  TextConsumer consumer(consumerConfig(""));
  EXPECT_THROW((void)consumer.poll(10ms), IllegalStateException) << "nothing is subscribed or assigned";
  EXPECT_THROW(consumer.subscribe({topic}), InvalidGroupIdException);
  TextConsumer grouped(consumerConfig(uniqueName("group")));
  grouped.subscribe({topic});
  EXPECT_THROW(grouped.assign({{topic, 0}}), IllegalStateException);
  EXPECT_THROW(grouped.subscribePattern("x.*"), IllegalStateException);
  grouped.unsubscribe();
  grouped.assign({{topic, 0}});
  EXPECT_THROW(grouped.subscribe({topic}), IllegalStateException);
  consumer.assign({{topic, 0}});
  EXPECT_THROW(consumer.commitSync(), InvalidGroupIdException);
  EXPECT_THROW((void)consumer.committed({{topic, 0}}), InvalidGroupIdException);
  EXPECT_THROW((void)consumer.groupMetadata(), InvalidGroupIdException);
  EXPECT_THROW(consumer.assign({{"", 0}}), IllegalArgumentException);
  consumer.assign({});
  EXPECT_TRUE(consumer.assignment().empty());
  consumer.close();
  EXPECT_THROW((void)consumer.poll(10ms), IllegalStateException);
  EXPECT_THROW((void)consumer.assignment(), IllegalStateException);
  consumer.close();
}

TEST_F(PositionsList, WakeupInterruptsTheCurrentOrNextBlockingCall) {
  const std::string topic = makeTopic("wakeup");
  TextConsumer consumer(consumerConfig(""));
  consumer.assign({{topic, 0}});
  consumer.wakeup();
  EXPECT_THROW((void)consumer.poll(10s), WakeupException);
  const auto begin = std::chrono::steady_clock::now();
  std::thread waker([&] {
    std::this_thread::sleep_for(100ms);
    consumer.wakeup();
  });
  EXPECT_THROW((void)consumer.poll(30s), WakeupException);
  waker.join();
  EXPECT_LT(std::chrono::steady_clock::now() - begin, 10s);
  produceNumbers(topic, 1);
  EXPECT_EQ(pollFirstValue(consumer), "0") << "the consumer should still work";
}

TEST_F(PositionsList, AnEmptyPollReturnsAfterItsTimeout) {
  const std::string topic = makeTopic("quiet");
  TextConsumer consumer(consumerConfig(""));
  consumer.assign({{topic, 0}});
  for (const auto timeout : {0ms, 1ms, 250ms}) {
    const auto begin = std::chrono::steady_clock::now();
    EXPECT_TRUE(consumer.poll(timeout).isEmpty());
    const auto took = std::chrono::steady_clock::now() - begin;
    EXPECT_LT(took, timeout + 5s);
    EXPECT_GE(took + 1ms, timeout);
  }
}

TEST_F(PositionsList, CallsToAnUnreachableBrokerTimeOut) {
  const Config nobody{{"bootstrap.servers", "127.0.0.1:1"},
                      {"group.id", "g"},
                      {"default.api.timeout.ms", "300"},
                      {"request.timeout.ms", "300"}};
  TextConsumer consumer(nobody);
  EXPECT_THROW((void)consumer.listTopics(), TimeoutException);
  EXPECT_THROW((void)consumer.partitionsFor("topic"), TimeoutException);
  EXPECT_THROW((void)consumer.endOffsets({{"topic", 0}}), TimeoutException);
  consumer.assign({{"topic", 0}});
  EXPECT_THROW((void)consumer.committed({{"topic", 0}}), TimeoutException);
  EXPECT_THROW(consumer.commitSync({{{"topic", 0}, {.offset = 1}}}), TimeoutException);
  EXPECT_THROW((void)consumer.position({"topic", 0}), TimeoutException);
  EXPECT_TRUE(consumer.poll(100ms).isEmpty());
}

}  // namespace
}  // namespace klamm::test
