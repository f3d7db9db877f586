// The share consumer against a real broker. tests/unit/consumer has the cases that need a scripted one.

#include <klamm/share_consumer.h>

#include "integration/clients/client_test.h"

namespace klamm::test {
namespace {

using TextShareConsumer = ShareConsumer<std::string, std::string>;

class ShareGroups : public ClientTest {
 protected:
  using Record = ConsumerRecord<std::string, std::string>;
  using Lines = std::vector<std::string>;

  void SetUp() override {
    if (isBefore("4.2")) GTEST_SKIP() << "share groups are off by default before Kafka 4.2";
    configure("share.auto.offset.reset", "earliest");
  }
  void configure(const std::string& name, const std::string& value) {
    const ConfigResource group{ConfigResource::Type::Group, group_};
    admin().incrementalAlterConfigs({{group, {{.name = name, .value = value}}}}).all.get();
  }
  TextShareConsumer member(const std::string& topic,
                           std::initializer_list<std::pair<std::string_view, std::string_view>> values = {
                               {"share.acknowledgement.mode", "explicit"}}) {
    TextShareConsumer consumer(config(values).set("group.id", group_).set("fetch.max.wait.ms", "50"));
    consumer.subscribe({topic});
    return consumer;
  }
  /// Returns a topic with one batch.
  std::string queueOf(int records) {
    const std::string topic = makeTopic("queue");
    produceNumbers(topic, records, 0, 0, config({{"linger.ms", "10000"}}));
    return topic;
  }
  /// Returns the records of the next poll that has any.
  static std::vector<Record> next(TextShareConsumer& consumer) {
    const auto records = consumer.poll(kTestTimeout);
    return {records.begin(), records.end()};
  }
  /// Returns "VALUE#DELIVERY" for each record.
  static Lines deliveries(const std::vector<Record>& records) {
    Lines lines;
    for (const Record& record : records)
      lines.push_back(*record.value + "#" + std::to_string(record.deliveryCount.value_or(0)));
    return lines;
  }
  static ErrorCode commit(TextShareConsumer& consumer, const std::string& topic) {
    return consumer.commitSync().at({topic, 0}).code();
  }

  const std::string group_ = uniqueName("workers");
};

TEST_F(ShareGroups, OnlyRenewedAndReleasedRecordsComeAgain) {
  const std::string topic = queueOf(4);
  auto consumer = member(topic);
  std::vector<std::int64_t> confirmed;
  consumer.setAcknowledgementCommitCallback([&](const AcknowledgedOffsets& offsets, const Error& error) {
    EXPECT_FALSE(error) << error;
    for (const std::int64_t offset : offsets.at({topic, 0})) confirmed.push_back(offset);
  });
  auto records = next(consumer);
  ASSERT_EQ(deliveries(records), (Lines{"0#1", "1#1", "2#1", "3#1"}));
  EXPECT_EQ(consumer.acquisitionLockTimeoutMs(), 30s);
  consumer.acknowledge(records[0]);
  consumer.acknowledge(records[1], AcknowledgeType::Release);
  consumer.acknowledge(records[2], AcknowledgeType::Reject);
  consumer.acknowledge(records[3], AcknowledgeType::Renew);
  for (const char* expected : {"3#1", "1#2"}) {
    records = next(consumer);
    ASSERT_EQ(deliveries(records), Lines{expected});
    consumer.acknowledge(records[0]);
  }
  consumer.close();
  EXPECT_THAT(confirmed, ::testing::ElementsAre(0, 1, 2, 3, 3, 1));
}

TEST_F(ShareGroups, MembersShareAPartitionAndClosingReleasesTheLastPoll) {
  const std::string topic = queueOf(4);
  auto first = member(topic, {{"share.acquire.mode", "record_limit"}, {"max.poll.records", "2"}});
  EXPECT_EQ(deliveries(next(first)), (Lines{"0#1", "1#1"}));
  auto second = member(topic, {});
  EXPECT_EQ(deliveries(next(second)), (Lines{"2#1", "3#1"}));
  EXPECT_EQ(commit(second, topic), ErrorCode::None);
  first.close();
  EXPECT_EQ(pollValues(second, 2), numbers(0, 2));
}

TEST_F(ShareGroups, AnAcknowledgementFailsOnceTheLockHasExpired) {
  configure("share.record.lock.duration.ms", "1000");
  const std::string topic = queueOf(1);
  auto slow = member(topic);
  const auto records = next(slow);
  auto other = member(topic);
  ASSERT_EQ(next(other).size(), 1U);
  slow.acknowledge(records.at(0));
  EXPECT_EQ(commit(slow, topic), ErrorCode::InvalidRecordState);
}

TEST_F(ShareGroups, ReadsCommittedRecordsOfAllLeadersPastTheirMarkers) {
  configure("share.isolation.level", "read_committed");
  const std::string topic = makeTopic("transactions", 3);
  TextProducer producer(config({{"transactional.id", group_}, {"compression.type", "lz4"}}));
  producer.initTransactions();
  for (const std::string value : {"kept", "aborted", "kept"}) {
    producer.beginTransaction();
    for (int partition = 0; partition < 3; ++partition)
      producer.send({.topic = topic, .partition = partition, .value = value}, nullptr);
    producer.flush();
    if (value == "kept")
      producer.commitTransaction();
    else
      producer.abortTransaction();
  }
  auto consumer = member(topic, {});
  consumer.setAcknowledgementCommitCallback([](const auto&, const Error& error) { EXPECT_FALSE(error) << error; });
  EXPECT_EQ(pollValues(consumer, 6), Lines(6, "kept"));
  eventually("the group has no lag", [&] {
    EXPECT_TRUE(consumer.poll(50ms).empty());
    const auto offsets = admin().listShareGroupOffsets({{group_, std::nullopt}}).values.at(group_).get();
    return std::ranges::count_if(offsets, [](const auto& entry) { return entry.second.lag == 0; }) == 3;
  });
}

using ShareGroupsMissing = ClientTest;

TEST_F(ShareGroupsMissing, TheFirstPollNamesTheRelease) {
  TextShareConsumer consumer(config({{"group.id", uniqueName("workers")}}));
  consumer.subscribe({"jobs"});
  if (!isRefusedBefore("4.1", [&] { (void)consumer.poll(kTestTimeout); })) GTEST_SKIP() << "needs an older broker";
}

}  // namespace
}  // namespace klamm::test
