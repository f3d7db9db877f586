#include <klamm/consumer.h>

#include <algorithm>
#include <ranges>
#include <stop_token>
#include <thread>
#include <vector>

#include "reading_fixture.h"

namespace klamm::reading_test {
namespace {

using namespace std::chrono_literals;
using Texts = std::vector<std::string>;

static_assert(std::ranges::input_range<RecordRange<std::string, std::string>>);
static_assert(std::ranges::input_range<RecordRange<std::string_view, std::string_view>>);

std::chrono::sys_time<Millis> atMillis(std::int64_t millis) { return std::chrono::sys_time<Millis>(Millis(millis)); }

template <class Range>
Texts valuesOf(Range&& range) {
  Texts values;
  for (const auto& record : range) values.emplace_back(record.value.value_or("null"));
  return values;
}

class RangeRead : public ReadingFixture {
 protected:
  const TopicPartition first{"t", 0};
  Consumer<std::string, std::string> consumer{Config(config).set("isolation.level", "read_committed")};
};

TEST_F(RangeRead, ReturnsTheOffsetsOfEachPartitionAndEndsOnEmptyOnes) {
  createTopic(3);
  EXPECT_EQ(valuesOf(consumer.read("t")), Texts());
  cluster.produce("t", {"a0", "a1", "a2", "a3"}, {.partition = 0});
  cluster.produce("t", {"c0", "c1"}, {.partition = 2});
  EXPECT_THAT(valuesOf(consumer.read("t", {.from = 1, .to = 3})), testing::UnorderedElementsAre("a1", "a2", "c1"));
  EXPECT_EQ(valuesOf(consumer.read("t", {.to = 100, .partition = 2})), (Texts{"c0", "c1"}));
  EXPECT_EQ(valuesOf(consumer.read("t", {.from = 100})), Texts());
  EXPECT_EQ(valuesOf(consumer.read("t", {.from = 3, .to = 1})), Texts());

  admin.deleteRecords({{first, RecordsToDelete::beforeOffset(3)}}).all.get();
  Consumer<std::string_view, std::string_view> views(Config(config).set("auto.offset.reset", "latest"));
  EXPECT_EQ(valuesOf(views.read("t", {.from = 1, .partition = 0})), Texts{"a3"});
}

TEST_F(RangeRead, SelectsByEachRecordsOwnTimestamp) {
  createTopic(1);
  for (const int time : {10, 20, 90, 5, 25, 30, 29, 99}) put("k", std::to_string(time), 0, time);
  EXPECT_EQ(valuesOf(consumer.read("t", {.from = atMillis(20), .to = atMillis(30)})), (Texts{"20", "25", "29"}));
  EXPECT_EQ(valuesOf(consumer.poll(30s)).at(0), "90");  // the first record past the range
  EXPECT_EQ(valuesOf(consumer.read("t", {.from = atMillis(20), .to = 5})), (Texts{"20", "90", "25"}));
  EXPECT_EQ(valuesOf(consumer.read("t", {.from = atMillis(100)})), Texts());
}

TEST_F(RangeRead, LeavesLaterRecordsToTheNextPollAndCommit) {
  createTopic(1);
  cluster.produce("t", {"0", "1", "2", "3"});
  Consumer<std::string, std::string> manual(Config(config).set("group.id", "g").set("enable.auto.commit", false));
  for (const auto& record : manual.read("t", {.to = 2})) {
    EXPECT_LT(record.offset, 2);
    EXPECT_THAT([&] { manual.commitSync(); }, throwsWith<IllegalStateException>("commit a record"));
    EXPECT_THROW(static_cast<void>(manual.position(first)), IllegalStateException);
    manual.commitSync(record);
    EXPECT_EQ(manual.committed({first}).at(first).offset, record.offset + 1);
  }
  manual.commitSync();
  EXPECT_EQ(manual.committed({first}).at(first).offset, 2);
  EXPECT_EQ(valuesOf(manual.poll(30s)), (Texts{"2", "3"}));
}

TEST_F(RangeRead, EndsAlthoughRecordsKeepArrivingAndContinuesAfterABreak) {
  createTopic(1);
  cluster.produce("t", {"0", "1", "2"});
  auto range = consumer.read("t");
  EXPECT_EQ((*range.begin()).value, "0");
  put("k", "late");
  EXPECT_EQ(valuesOf(range), (Texts{"1", "2"}));
  EXPECT_EQ(valuesOf(range), Texts());
}

TEST_F(RangeRead, ANewAssignmentGivesUpAnIncompleteRange) {
  createTopic(2);
  cluster.produce("t", {"0", "1"}, {.partition = 1});
  auto older = consumer.read("t");
  EXPECT_EQ((*older.begin()).value, "0");
  EXPECT_THAT([&] { return consumer.poll(0ms); }, throwsWith<IllegalStateException>("in the middle of a range"));

  consumer.assign({first, {"t", 1}});
  EXPECT_EQ(consumer.paused(), TopicPartitions());
  EXPECT_EQ(valuesOf(consumer.read("t", {.from = 1})), Texts{"1"});
  EXPECT_THAT([&] { valuesOf(older); }, throwsWith<IllegalStateException>("new assignment"));
}

TEST_F(RangeRead, GoesOnWithTheOldestRecordIfRetentionOvertakesIt) {
  createTopic(1);
  cluster.produce("t", {"0", "1", "2"});
  Consumer<std::string, std::string> latest(Config(config).set("auto.offset.reset", "latest"));
  cluster.holdRequests("Fetch");
  const std::jthread retention([&] {
    cluster.awaitHeld("Fetch");
    admin.deleteRecords({{first, RecordsToDelete::beforeOffset(2)}}).all.get();
    cluster.release("Fetch");
  });
  EXPECT_EQ(valuesOf(latest.read("t")), Texts{"2"});
  latest.seek(first, 0);
  for (int polls = 0; polls < 300 && latest.position(first) == 0; ++polls) EXPECT_TRUE(latest.poll(100ms).empty());
  EXPECT_EQ(latest.position(first), 3);  // the consumer's own policy applies again
}

TEST_F(RangeRead, NoticesAnInterruptionAtTheNextRecord) {
  createTopic(1);
  cluster.produce("t", {"0", "1", "2", "3"});
  std::stop_source stop;
  auto range = consumer.read("t", {}, stop.get_token());
  auto record = range.begin();
  consumer.wakeup();
  EXPECT_THROW(++record, WakeupException);
  EXPECT_EQ((*range.begin()).value, "1");
  stop.request_stop();
  EXPECT_THROW(++record, WakeupException);
}

TEST_F(RangeRead, WaitsBehindAnOpenTransactionAndNamesIt) {
  createTopic(1);
  put("k", "before", 0, 10);
  TextProducer slow = beginTransaction("k", "aborted", 20);
  put("k", "behind", 0, 30);
  EXPECT_EQ(valuesOf(consumer.read("t", {.to = 1})), Texts{"before"});
  EXPECT_TRUE(consumer.poll(100ms).empty());  // from now on, the fetch session has nothing new to say about t-0

  // The broker's lookup by time finds nothing here, because it stops at the transaction.
  auto range = consumer.read("t", {.from = atMillis(15), .timeout = 300ms});
  const auto loop = [&] { return valuesOf(range); };
  std::string cause;
  for (int attempt = 0; attempt < 100 && !cause.contains("an open transaction holds t-0 at offset 1"); ++attempt) {
    try {
      FAIL() << "ended with " << loop().size() << " records";
    } catch (const TimeoutException& timeout) {
      cause = timeout.what();
    }
  }
  EXPECT_THAT(cause, testing::HasSubstr("an open transaction holds t-0 at offset 1"));

  slow.abortTransaction();
  awaitMarkers();
  EXPECT_EQ(valuesOf(consumer.read("t", {.from = atMillis(15)})), Texts{"behind"});  // the log ends in a marker
}

TEST_F(RangeRead, ReturnsTheRecordsBehindATransactionOnceItEnds) {
  createTopic(1);
  TextProducer slow = beginTransaction("k", "pending", 20);
  put("k", "behind", 0, 30);
  const std::jthread committer([&] {
    std::this_thread::sleep_for(300ms);
    slow.commitTransaction();
  });
  EXPECT_EQ(valuesOf(consumer.read("t", {.from = atMillis(15)})), (Texts{"pending", "behind"}));
}

TEST_F(RangeRead, EndsInACompactedGap) {
  createTopic(1, /*isCompacted=*/true);
  put("milk", "1");
  put("tea", "2");
  compactTeaAway();
  EXPECT_EQ(valuesOf(consumer.read("t", {.to = 2})), Texts{"1"});
  EXPECT_EQ(valuesOf(consumer.read("t", {.from = 1, .to = 3})), Texts());
}

TEST_F(RangeRead, ThrowsOnlyForBadRecordsInsideTheRange) {
  createTopic(1);
  const std::vector<std::pair<int, const char*>> records{{20, "a"},   {5, "bad"}, {21, "b"},
                                                         {22, "bad"}, {23, "c"},  {24, "bad"}};
  TextProducer batching(Config(config).set("linger.ms", 60s));
  for (const auto& [time, value] : records) batching.send({.topic = "t", .timestamp = time, .value = value}, nullptr);
  batching.flush();

  Consumer<std::string, char> letters(config);
  auto range = letters.read("t", {.from = atMillis(20), .to = 5});
  std::string seen;
  const auto loop = [&] {
    for (const auto& record : range) seen += record.value.value_or('?');
  };
  EXPECT_THAT(loop, throwsWith<RecordDeserializationException>("at offset 3"));
  EXPECT_EQ(seen, "ab");
  letters.seek(first, 4);
  loop();
  EXPECT_EQ(seen, "abc");
}

TEST_F(RangeRead, NeitherCreatesNorReadsAMissingTopic) {
  createTopic(1);
  EXPECT_THAT([&] { valuesOf(consumer.read("tt")); }, throwsWith<UnknownTopicOrPartitionException>("'tt' does not"));
  EXPECT_THAT([&] { valuesOf(consumer.read("t", {.partition = 1})); },
              throwsWith<UnknownTopicOrPartitionException>("no partition 1"));
  EXPECT_FALSE(consumer.listTopics().contains("tt"));
  EXPECT_THROW(static_cast<void>(consumer.read("")), InvalidTopicException);
  EXPECT_THROW(static_cast<void>(consumer.read("t", {.to = -1})), IllegalArgumentException);
}

TEST_F(RangeRead, RefusesAConsumerThatWouldMoveItsGroup) {
  Consumer<std::string, std::string> automatic(Config(config).set("group.id", "g"));
  EXPECT_THAT([&] { return automatic.read("t"); }, throwsWith<IllegalStateException>("enable.auto.commit=false"));
  Consumer<std::string, std::string> member(Config(config).set("group.id", "g").set("enable.auto.commit", false));
  member.subscribe({"t"});
  EXPECT_THAT([&] { return member.read("t"); }, throwsWith<IllegalStateException>("subscribed"));
}

TEST_F(RangeRead, AnInterruptionNeverLooksLikeTheEnd) {
  createTopic(1);
  put("k", "v");
  cluster.holdRequests("Fetch");
  std::stop_source stop;
  {
    const std::jthread stopper([&] {
      cluster.awaitHeld("Fetch");
      stop.request_stop();
    });
    EXPECT_THROW(valuesOf(consumer.read("t", {}, stop.get_token())), WakeupException);
  }
  auto range = consumer.read("t");
  consumer.wakeup();
  EXPECT_THROW(valuesOf(range), WakeupException);
  cluster.release("Fetch");
  EXPECT_EQ(valuesOf(range), Texts{"v"});

  auto late = consumer.read("t");
  consumer.close();
  EXPECT_THROW(valuesOf(late), IllegalStateException);
}

}  // namespace
}  // namespace klamm::reading_test
