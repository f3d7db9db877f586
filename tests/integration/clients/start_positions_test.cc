// Where a consumer without auto.offset.reset starts: at the end only if its group is new.

#include <klamm/transform.h>

#include <set>
#include <stop_token>
#include <thread>

#include "base/format.h"
#include "base/murmur2.h"
#include "integration/clients/client_test.h"

namespace klamm::test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Pair;
using Positions = std::map<std::int32_t, std::int64_t>;

class StartPositions : public ClientTest {
 protected:
  Config member(std::initializer_list<std::pair<std::string_view, std::string_view>> values = {}) {
    return config(values).set("group.id", group_);
  }
  Config manualMember() { return member({{"enable.auto.commit", "false"}}); }

  /// Creates a topic with five records in each partition.
  std::string makeFilledTopic(std::int32_t partitions) {
    const std::string topic = makeTopic("starts", partitions);
    for (std::int32_t i = 0; i < partitions; ++i) produceNumbers(topic, 5, i);
    return topic;
  }
  /// Adds partition number `partition`, with five records.
  void addFilledPartition(const std::string& topic, std::int32_t partition) {
    admin().createPartitions({{topic, {.totalCount = partition + 1}}}).all.get();
    awaitLeaders(topic, partition + 1);
    produceNumbers(topic, 5, partition);
  }
  /// Writes the numbers from 10 on with the current time, whereas produceNumbers() dates its records before the group.
  void produceNow(const std::string& topic, int count, std::int32_t partition) {
    std::this_thread::sleep_for(2ms);  // timestamps have milliseconds
    TextProducer producer(config());
    for (const std::string& value : numbers(10, 10 + count))
      producer.send({.topic = topic, .partition = partition, .value = value}).get();
  }
  void commit(const OffsetMap& offsets) { admin().alterConsumerGroupOffsets(group_, offsets).all.get(); }
  OffsetMap stored() { return admin().listConsumerGroupOffsets({{group_, std::nullopt}}).values.at(group_).get(); }

  /// Returns where the consumer would start in these partitions.
  static Positions startsOf(const Config& config, const std::string& topic, const std::set<std::int32_t>& partitions) {
    TextConsumer consumer(Config(config).set("enable.auto.commit", false));
    TopicPartitions assigned;
    for (const std::int32_t partition : partitions) assigned.push_back({topic, partition});
    consumer.assign(assigned);
    Positions positions;
    for (const TopicPartition& partition : assigned) positions[partition.partition] = consumer.position(partition);
    return positions;
  }
  /// Polls until the group has this many commits. No record may arrive.
  void awaitCommits(TextConsumer& consumer, std::size_t count) {
    eventually("the group has committed", [&] {
      EXPECT_TRUE(consumer.poll(20ms).empty());
      return stored().size() == count;
    });
  }

  void readsAPartitionAddedWhileStopped(const Config& config) {
    const std::string topic = makeFilledTopic(1);
    {
      TextConsumer consumer(config);
      consumer.subscribe({topic});
      awaitCommits(consumer, 1);
    }
    addFilledPartition(topic, 1);
    produceNumbers(topic, 2, 0, 5);
    TextConsumer consumer(config);
    consumer.subscribe({topic});
    EXPECT_THAT(pollValues(consumer, 7), ::testing::UnorderedElementsAreArray(numbers(0, 7)));
  }

  /// The topic has its records before the consumer polls again, and so before it can look up a position there.
  void readsATopicThatAppears(const Config& config, const std::function<void(TextConsumer&, std::string)>& subscribe) {
    const std::string old = makeFilledTopic(1);
    TextConsumer consumer(Config(config).set("metadata.max.age.ms", 200));
    subscribe(consumer, old + ".*");
    awaitCommits(consumer, 1);
    admin().createTopics({newTopic(old + "-new", 1)}).all.get();
    awaitLeaders(old + "-new", 1);
    produceNumbers(old + "-new", 3, 0, 10);
    EXPECT_EQ(pollValues(consumer, 3), numbers(10, 13));
  }

  /// `subscribe` gets the name of a topic that exists, and must also cover that name with "-new".
  void readsATopicCreatedWhileStopped(const std::function<void(TextConsumer&, std::string)>& subscribe) {
    const Config config = member({{"allow.auto.create.topics", "false"}});
    const std::string old = makeFilledTopic(1);
    {
      TextConsumer consumer(config);
      subscribe(consumer, old);
      awaitCommits(consumer, 1);
    }
    admin().createTopics({newTopic(old + "-new", 2)}).all.get();
    awaitLeaders(old + "-new", 2);
    produceNow(old + "-new", 4, 0);
    admin().deleteRecords({{{old + "-new", 0}, RecordsToDelete::beforeOffset(1)}}).all.get();
    TextConsumer consumer(config);
    subscribe(consumer, old);
    EXPECT_EQ(pollValues(consumer, 3), numbers(11, 14));
    EXPECT_EQ(consumer.position({old + "-new", 1}), 0);
  }

  const std::string group_ = uniqueName("starts");
};

TEST_F(StartPositions, AGroupThatRetentionHasOvertakenContinuesAtTheOldestRecord) {
  const std::string topic = makeFilledTopic(1);
  commit({{{topic, 0}, {.offset = 1}}});
  admin().deleteRecords({{{topic, 0}, RecordsToDelete::beforeOffset(2)}}).all.get();
  TextConsumer consumer(member());
  consumer.subscribe({topic});
  EXPECT_EQ(pollValues(consumer, 3), numbers(2, 5));
}

TEST_F(StartPositions, AnOffsetPastTheEndReplaysNothing) {
  const std::string topic = makeFilledTopic(1);
  commit({{{topic, 0}, {.offset = 1000}}});
  TextConsumer consumer(member());
  consumer.assign({{topic, 0}});
  eventually("the position is reset", [&] {
    EXPECT_TRUE(consumer.poll(20ms).empty());
    return consumer.position({topic, 0}) == 5;
  });
}

TEST_F(StartPositions, AnExplicitLatestKeepsJavasMeaning) {
  const std::string topic = makeFilledTopic(1);
  {
    TextConsumer consumer(member());
    consumer.assign({{topic, 0}});
    awaitCommits(consumer, 1);
  }
  addFilledPartition(topic, 1);
  produceNumbers(topic, 5, 0, 5);
  admin().deleteRecords({{{topic, 0}, RecordsToDelete::beforeOffset(6)}}).all.get();

  TextConsumer consumer(member({{"auto.offset.reset", "latest"}, {"auto.commit.interval.ms", "600000"}}));
  consumer.assign({{topic, 0}, {topic, 1}});
  eventually("both partitions are at their end", [&] {
    EXPECT_TRUE(consumer.poll(20ms).empty());
    return consumer.position({topic, 0}) == 10 && consumer.position({topic, 1}) == 5;
  });
  EXPECT_THAT(consumer.committed({{topic, 1}}), IsEmpty());
}

TEST_F(StartPositions, AGroupReadsAPartitionAddedWhileItWasStopped) { readsAPartitionAddedWhileStopped(member()); }

TEST_F(StartPositions, AKip848GroupReadsAPartitionAddedWhileItWasStopped) {
  if (isBefore("4.0")) GTEST_SKIP();
  readsAPartitionAddedWhileStopped(member({{"group.protocol", "consumer"}}));
}

TEST_F(StartPositions, AConsumerWithoutAGroupReadsAPartitionAddedWhileItRuns) {
  const std::string topic = makeFilledTopic(1);
  TextConsumer consumer(config());
  consumer.assign({{topic, 0}});
  EXPECT_EQ(consumer.position({topic, 0}), 5);
  addFilledPartition(topic, 1);
  consumer.assign({{topic, 0}, {topic, 1}});
  EXPECT_EQ(pollValues(consumer, 5), numbers(0, 5));
}

TEST_F(StartPositions, ATopicThatWasMissingIsReadFromItsBeginning) {
  const std::string topic = uniqueName("late");
  TextConsumer consumer(member({{"allow.auto.create.topics", "false"}}));
  consumer.subscribe({topic});
  eventually("the member has joined", [&] {
    (void)consumer.poll(20ms);
    return consumer.groupMetadata().generationId > 0;
  });
  admin().createTopics({newTopic(topic, 1)}).all.get();
  awaitLeaders(topic, 1);
  produceNumbers(topic, 3);
  EXPECT_EQ(pollValues(consumer, 3), numbers(0, 3));
}

TEST_F(StartPositions, APatternReadsATopicThatAppears) {
  readsATopicThatAppears(member(),
                         [](TextConsumer& consumer, const std::string& regex) { consumer.subscribePattern(regex); });
}

TEST_F(StartPositions, TheBrokersPatternReadsATopicThatAppears) {
  if (isBefore("4.0")) GTEST_SKIP();
  readsATopicThatAppears(
      member({{"group.protocol", "consumer"}}),
      [](TextConsumer& consumer, const std::string& regex) { consumer.subscribe(SubscriptionPattern{regex}); });
}

TEST_F(StartPositions, APatternReadsATopicCreatedWhileItWasStopped) {
  readsATopicCreatedWhileStopped(
      [](TextConsumer& consumer, const std::string& old) { consumer.subscribePattern(old + ".*"); });
}

TEST_F(StartPositions, AGroupReadsAListedTopicCreatedWhileItWasStopped) {
  readsATopicCreatedWhileStopped(
      [](TextConsumer& consumer, const std::string& old) { consumer.subscribe({old, old + "-new"}); });
}

TEST_F(StartPositions, ATopicThatIsAddedToTheSubscriptionIsNotReplayed) {
  const std::string first = makeFilledTopic(1);
  {
    TextConsumer consumer(member());
    consumer.subscribe({first});
    awaitCommits(consumer, 1);
  }
  const std::string second = makeFilledTopic(1);
  TextConsumer consumer(member());
  consumer.subscribe({first, second});
  awaitCommits(consumer, 2);
  EXPECT_EQ(stored().at({second, 0}).offset, 5);
}

TEST_F(StartPositions, APartitionThatWasNeverCommittedContinuesWhereTheGroupBegan) {
  const std::string topic = makeFilledTopic(2);
  {
    TextConsumer consumer(manualMember());
    consumer.subscribe({topic});
    awaitAssignment(consumer, 2);
    consumer.commitSync({{{topic, 0}, {.offset = consumer.position({topic, 0})}}});
  }
  produceNow(topic, 2, 1);
  TextConsumer consumer(manualMember());
  consumer.subscribe({topic});
  EXPECT_EQ(pollValues(consumer, 2), numbers(10, 12));
}

TEST_F(StartPositions, AnOldGroupDoesNotReplayWhatAnExpiredCommitHasCovered) {
  const std::string topic = makeTopic("starts", 2, {{"retention.ms", "-1"}});
  const std::int64_t now = firstTimestamp();
  const std::int64_t day = Millis(24h).count();
  TextProducer producer(config());
  producer.send({.topic = topic, .partition = 1, .timestamp = now - 8 * day, .value = "handled"}).get();
  producer.send({.topic = topic, .partition = 1, .timestamp = now, .value = "waiting"}).get();
  const std::string subscription = topic + ',';
  const std::string note = formatted("klamm:2,{},{}", toPositive(murmur2(asBytes(subscription))), now - 30 * day);
  commit({{{topic, 0}, {.offset = 0, .metadata = note}}});

  TextConsumer consumer(manualMember());
  consumer.subscribe({topic});
  EXPECT_EQ(pollFirstValue(consumer), "waiting");
}

TEST_F(StartPositions, ANewGroupCommitsItsStartBeforeItReturnsARecord) {
  const std::string topic = makeFilledTopic(1);
  TextConsumer consumer(member({{"auto.commit.interval.ms", "600000"}}));
  consumer.assign({{topic, 0}});
  EXPECT_EQ(consumer.position({topic, 0}), 5);
  produceNumbers(topic, 1, 0, 5);
  EXPECT_EQ(pollFirstValue(consumer), "5");
  EXPECT_THAT(startsOf(member(), topic, {0}), ElementsAre(Pair(0, 5)));
}

TEST_F(StartPositions, AListenersSeekPrecedesTheFirstCommit) {
  const std::string topic = makeFilledTopic(1);
  TextConsumer consumer(member({{"auto.commit.interval.ms", "600000"}}));
  consumer.subscribe({topic}, {.onPartitionsAssigned = [&](const TopicPartitions&) {
                       consumer.seek({topic, 0}, consumer.position({topic, 0}) - 2);
                     }});
  EXPECT_EQ(pollFirstValue(consumer), "3");
  EXPECT_EQ(stored().at({topic, 0}).offset, 3);
}

TEST_F(StartPositions, ARefusedFirstCommitHoldsNoRecordBack) {
  const std::string topic = makeFilledTopic(1);
  TextConsumer owner(manualMember());
  owner.subscribe({topic});
  awaitAssignment(owner, 1);

  TextConsumer outsider(member().setLogger(nullptr));
  outsider.assign({{topic, 0}});
  EXPECT_EQ(outsider.position({topic, 0}), 5);
  produceNumbers(topic, 1, 0, 5);
  EXPECT_EQ(pollFirstValue(outsider), "5");
  EXPECT_THAT(stored(), IsEmpty());
}

TEST_F(StartPositions, ManualCommitsTellANewPartitionFromAnUncommittedOne) {
  const std::string topic = makeFilledTopic(2);
  const auto commitFirstPartition = [&] {
    TextConsumer consumer(manualMember());
    consumer.assign({{topic, 0}});
    consumer.commitSync({{{topic, 0}, {.offset = consumer.position({topic, 0})}}});
  };
  commitFirstPartition();
  addFilledPartition(topic, 2);
  commitFirstPartition();  // by a consumer that has never seen only two partitions
  EXPECT_THAT(startsOf(member(), topic, {1, 2}), ElementsAre(Pair(1, 5), Pair(2, 0)));
  EXPECT_EQ(stored().size(), 1U);
}

TEST_F(StartPositions, AGroupOfAnotherClientReplaysNothingAndLearnsOfLaterPartitions) {
  const std::string topic = makeFilledTopic(2);
  commit({{{topic, 0}, {.offset = 5}}});
  EXPECT_THAT(startsOf(member(), topic, {0, 1}), ElementsAre(Pair(0, 5), Pair(1, 5)));
  {
    TextConsumer consumer(member());
    consumer.assign({{topic, 0}});
    eventually("the consumer knows the end", [&] {
      (void)consumer.poll(20ms);
      return consumer.currentLag({topic, 0}).has_value();
    });
  }
  addFilledPartition(topic, 2);
  EXPECT_THAT(startsOf(member(), topic, {1, 2}), ElementsAre(Pair(1, 5), Pair(2, 0)));
}

TEST_F(StartPositions, TheApplicationGetsTheMetadataThatItCommitted) {
  const std::string topic = makeFilledTopic(2);
  const OffsetMap offsets{{{topic, 0}, {.offset = 1}}, {{topic, 1}, {.offset = 2, .metadata = "mine"}}};
  TextConsumer consumer(manualMember());
  consumer.assign({{topic, 0}, {topic, 1}});
  EXPECT_EQ(consumer.position({topic, 0}), 5);
  consumer.commitSync(offsets);
  EXPECT_EQ(consumer.committed({{topic, 0}, {topic, 1}}), offsets);
  EXPECT_EQ(stored(), offsets);
}

TEST_F(StartPositions, AGroupThatCommitsInTransactionsReadsANewPartition) {
  if (isBefore("2.5")) GTEST_SKIP();
  const std::string topic = makeFilledTopic(1);
  {
    TextConsumer consumer(manualMember());
    consumer.assign({{topic, 0}});
    EXPECT_EQ(consumer.position({topic, 0}), 5);
    produceNumbers(topic, 1, 0, 5);
    TextProducer producer(config().set("transactional.id", group_));
    producer.initTransactions();
    std::stop_source stop;
    consumeTransformProduce(consumer, producer, [&](const auto&) { stop.request_stop(); }, {.stop = stop.get_token()});
  }
  addFilledPartition(topic, 1);
  EXPECT_THAT(startsOf(member(), topic, {0, 1}), ElementsAre(Pair(0, 6), Pair(1, 0)));
}

}  // namespace
}  // namespace klamm::test
