// The public API with the standard library's types: std::format, durations, time points, maps and move-only callables.

#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/broker/embedded.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>
#include <klamm/share_consumer.h>
#include <klamm/transform.h>

#include <atomic>
#include <chrono>
#include <expected>
#include <format>
#include <future>
#include <limits>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

namespace klamm::broker::standard_types {
namespace {

using namespace std::chrono_literals;
using std::chrono::steady_clock;
using std::chrono::system_clock;
using Text = std::string;
using Texts = std::vector<Text>;

TEST(Formatting, PrintsTheValueTypes) {
  EXPECT_EQ(std::format("{}", ErrorCode::LeaderNotAvailable), "LEADER_NOT_AVAILABLE (5)");
  EXPECT_EQ(std::format("{:>8}", RecordMetadata{.topic = "t", .partition = 3, .offset = 42}), "  t-3@42");
  EXPECT_EQ(std::format("{}", OffsetAndMetadata{42, 1, "mine"}), "42 (epoch 1) 'mine'");
  EXPECT_EQ(std::format("{}", OffsetAndTimestamp{42, 1000}), "42 at 1000 ms");
  EXPECT_EQ(std::format("{:<7}|", TopicName("orders")), "orders |");
  EXPECT_EQ(std::format("{} {}", OptionalText<Text>("tea"), OptionalText<std::string_view>()), "\"tea\" null");
  const Node node{.id = 1, .host = "kafka", .port = 9092};
  EXPECT_EQ(std::format("{}", node), "kafka:9092 (id 1)");
  EXPECT_EQ(std::format("{}", PartitionInfo{"t", 0, node, {node, {.id = 2}}, {node}}),
            "t-0 (leader 1, replicas [1, 2], in sync [1])");
}

TEST(Formatting, PrintsContainersOfThemWithoutQuotes) {
  EXPECT_EQ(std::format("{}", TopicPartitions{{"t", 0}, {"t", 1}}), "[t-0, t-1]");
  EXPECT_EQ(std::format("{}", OffsetMap{{{"t", 0}, {42}}, {{"t", 1}, {7}}}), "{t-0: 42, t-1: 7}");
  EXPECT_EQ(std::format("{}", HeaderList{{"trace", "a\n\xFF"}, {"retry", std::nullopt}}),
            R"([trace="a\n\x{ff}", retry=null])");
}

TEST(AnyDuration, IsRoundedUpAndNeverOverflows) {
  EXPECT_EQ(Timeout(1ns).count(), 1);
  EXPECT_EQ(Timeout(1001us).count(), 2);
  EXPECT_EQ(Timeout(1.5s).count(), 1500);
  EXPECT_EQ(Timeout(-1ns).count(), 0);
  EXPECT_EQ(Timeout(std::chrono::nanoseconds::min()).count(), 0);
  EXPECT_THROW(static_cast<void>(Timeout(-1s)), IllegalArgumentException);
  EXPECT_EQ(Timeout(std::numeric_limits<double>::quiet_NaN() * 1s).count(), 0);
  EXPECT_EQ(Timeout(std::chrono::hours::max()).count(), Millis::max().count());
  EXPECT_EQ(Timeout(std::chrono::nanoseconds::max()).count(), Millis::max().count());
  EXPECT_EQ(Timeout(std::chrono::duration<double>::max()).count(), Millis::max().count());
}

TEST(RecordTimestamp, ReadsAsAnOptionalInteger) {
  ProducerRecord<Text, Text> record{.timestamp = system_clock::time_point(1'999'999us)};
  EXPECT_EQ(record.timestamp, 1999);
  EXPECT_EQ(record.timestamp, std::optional<std::int64_t>(1999));
  record.timestamp = std::optional<std::int64_t>(5);
  const std::optional<std::int64_t> plain = record.timestamp;
  EXPECT_EQ(plain, record.timestamp);
  record.timestamp = 6;
  EXPECT_LT(plain, record.timestamp);
  record.timestamp = {};
  EXPECT_EQ(record.timestamp, std::nullopt);
  EXPECT_EQ(record.timestamp, OptionalTimestamp());
}

TEST(MoveOnlyCallback, IsSharedByItsCopies) {
  const Callback<int()> first = [count = std::make_unique<int>()] mutable { return ++*count; };
  EXPECT_EQ(first(), 1);
  EXPECT_EQ(Callback<int()>(first)(), 2);
  EXPECT_FALSE(DoneCallback(std::function<void(const Error&)>()));
}

class StandardTypes : public testing::Test {
 protected:
  StandardTypes() { cluster_.createTopic("t", {.partitions = 2}); }

  Config member() const { return cluster_.clientConfig().set("group.id", "g").set("auto.offset.reset", "earliest"); }
  /// Sends one batch, so that one poll returns it all.
  void send(const Texts& values) {
    Producer<Text, Text> producer(cluster_.clientConfig().set("linger.ms", 60s));
    for (const Text& value : values) producer.send({.topic = "t", .partition = 0, .value = value}, nullptr);
  }
  template <class Records>
  static Texts valuesOf(const Records& records) {
    Texts values;
    for (const auto& record : records) values.emplace_back(*record.value);
    return values;
  }
  /// Returns a callable that cannot be copied, and counts its calls.
  static auto counting(std::atomic<int>& calls) {
    return [to = std::make_unique<std::atomic<int>*>(&calls)](const auto&...) { ++**to; };
  }

  const TopicPartition first_{"t", 0};
  const TopicPartition second_{"t", 1};
  Embedded cluster_ = Embedded::start();
  Producer<Text, Text> producer_{cluster_.clientConfig()};
};

TEST_F(StandardTypes, APollLastsUntilItsDeadline) {
  Consumer<Text, Text> consumer(member());
  consumer.assign(consumer.partitionsFor("t"));
  EXPECT_EQ(consumer.assignment(), (TopicPartitions{first_, second_}));
  const auto deadline = steady_clock::now() + 20'500us;
  EXPECT_TRUE(consumer.poll(deadline - steady_clock::now()).empty());
  EXPECT_GE(steady_clock::now(), deadline);
  EXPECT_EQ(Admin(cluster_.clientConfig()).listTopics({.timeout = 60.5s}).get().count("t"), 1U);
  consumer.close({.timeout = std::chrono::nanoseconds(30s)});
}

TEST_F(StandardTypes, ASendTakesATimePointAndAMapAndGivesAnExpected) {
  const auto time = system_clock::now() - 1h;
  const std::map<Text, Text> headers = {{"a", "1"}, {"b", "2"}};
  const std::expected<RecordMetadata, Error> sent =
      producer_.send({.topic = "t", .partition = 0, .timestamp = time, .headers = headers}).result();
  ASSERT_TRUE(sent);
  EXPECT_EQ(sent->timestamp, std::chrono::floor<Millis>(time.time_since_epoch()).count());

  Consumer<Text, Text> consumer(member());
  consumer.assign({first_});
  const auto records = consumer.poll(60s);
  EXPECT_EQ(std::format("{}", records[0].headers), R"([a="1", b="2"])");

  SendFuture tooLarge = producer_.send({.topic = "t", .value = Text(2'000'000, 'x')});
  EXPECT_EQ(tooLarge.result().error_or({}).code(), ErrorCode::MessageTooLarge);
  EXPECT_FALSE(tooLarge.valid());
}

TEST_F(StandardTypes, ASeekGoesToTheRecordOfATimeOrToTheEnd) {
  const auto now = system_clock::now();
  producer_.send({.topic = "t", .partition = 0, .timestamp = now - 2h, .value = "old"}).get();
  producer_.send({.topic = "t", .partition = 0, .timestamp = now, .value = "new"}).get();
  producer_.send({.topic = "t", .partition = 1, .timestamp = now - 2h, .value = "old"}).get();
  Consumer<Text, Text> consumer(member());
  consumer.assign({first_, second_});
  const auto found = consumer.offsetsForTimes({{first_, now - 1h}, {second_, now - 1h}});
  consumer.seek(found);
  EXPECT_EQ(valuesOf(consumer.poll(60s)), Texts{"new"});
  EXPECT_EQ(consumer.position(second_), 1);

  consumer.seek(first_, found.at(first_));
  EXPECT_EQ(valuesOf(consumer.poll(60s)), Texts{"new"});
  consumer.seek(first_, *found.at(first_));
  EXPECT_EQ(consumer.position(first_), 1);
}

TEST_F(StandardTypes, EveryKindOfCallbackMayBeMoveOnly) {
  send({"a"});
  std::atomic<int> logged = 0, flushed = 0, assigned = 0, committed = 0, acknowledged = 0, handled = 0;
  Consumer<Text, Text> consumer(member().setLogger(counting(logged), LogLevel::Debug));
  consumer.subscribe({"t"}, {.onPartitionsAssigned = counting(assigned)});
  EXPECT_EQ(valuesOf(consumer.poll(60s)), Texts{"a"});
  consumer.commitAsync(counting(committed));
  std::promise<std::int64_t> end;
  std::future<std::int64_t> found = end.get_future();
  consumer.endOffsetsAsync({first_}, [end = std::move(end)](auto ends, const Error&) mutable {
    end.set_value(ends.empty() ? -1 : ends.begin()->second);
  });
  EXPECT_EQ(found.get(), 1);
  consumer.close();
  producer_.flushAsync(counting(flushed));
  producer_.close();

  cluster_.createShareGroup("s", {"t"});
  ShareConsumer<Text, Text> worker(cluster_.clientConfig().set("group.id", "s"));
  worker.setAcknowledgementCommitCallback(counting(acknowledged));
  worker.subscribe({"t"});
  EXPECT_EQ(valuesOf(worker.poll(60s)), Texts{"a"});
  worker.commitSync(60.0s);
  TransformOptions{.onCommit = counting(handled)}.onCommit(1);

  EXPECT_GT(logged, 0);
  for (const auto* calls : {&flushed, &assigned, &committed, &acknowledged, &handled}) EXPECT_EQ(*calls, 1);
}

template <class Value>
class Subscript : public StandardTypes {};
using TextAndView = testing::Types<Text, std::string_view>;
TYPED_TEST_SUITE(Subscript, TextAndView);

TYPED_TEST(Subscript, TheNextPollReturnsAllFromTheFirstRecordThatWasNotShown) {
  this->send({"a", "b", "c", "d"});
  Consumer<TypeParam, TypeParam> consumer(this->member());
  consumer.assign({this->first_});
  auto records = consumer.poll(60s);
  EXPECT_EQ(*records[3].value, "d");
  EXPECT_THROW((void)records[4], IllegalArgumentException);

  records = consumer.poll(60s);
  ASSERT_EQ(records.size(), 4U);
  EXPECT_EQ(*records[0].value, "a");
  EXPECT_EQ(*records.records(this->first_)[2].value, "c");

  records = consumer.poll(60s);
  Texts reversed;
  for (std::size_t i = records.size(); i > 0; --i) reversed.emplace_back(*records[i - 1].value);
  EXPECT_EQ(reversed, (Texts{"d", "c", "b"}));
  EXPECT_TRUE(consumer.poll(0s).empty());
}

TYPED_TEST(Subscript, AGlanceFinishesNothingThatALoopOrAnExceptionHasLeft) {
  this->send({"a", "b", "c"});
  Consumer<TypeParam, TypeParam> consumer(this->member());
  consumer.assign({this->first_});
  const auto glanceAndFail = [&] {
    const auto records = consumer.poll(60s);
    throw std::runtime_error(Text(*records[0].value));
  };
  EXPECT_THROW(glanceAndFail(), std::runtime_error);
  {
    const auto records = consumer.poll(60s);
    ASSERT_EQ(records.size(), 3U);
    for (std::size_t i = 0; i < records.size(); ++i) EXPECT_TRUE(records[i].value);
    for (const auto& record : records) {
      if (*record.value == "a") break;
    }
  }
  EXPECT_EQ(this->valuesOf(consumer.poll(60s)), (Texts{"b", "c"}));
}

TYPED_TEST(Subscript, ACloseCommitsNoRecordThatWasOnlyIndexed) {
  this->send({"a", "b"});
  Consumer<TypeParam, TypeParam> consumer(this->member());
  consumer.assign({this->first_});
  const auto records = consumer.poll(60s);
  EXPECT_EQ(*records[0].value, "a");
  EXPECT_EQ(*records[1].value, "b");
  consumer.close();

  Consumer<Text, Text> next(this->member());
  next.assign({this->first_});
  EXPECT_EQ(this->valuesOf(next.poll(60s)), (Texts{"a", "b"}));
}

TEST_F(StandardTypes, ASubscriptLetsADeserializedValueBeMovedOut) {
  Producer<Text, std::int32_t>(cluster_.clientConfig()).send({.topic = "t", .partition = 1, .value = 7}).get();
  Consumer<Text, std::int32_t> consumer(member());
  consumer.assign({second_});
  auto records = consumer.poll(60s);
  EXPECT_EQ(std::exchange(records[0].value, std::nullopt), 7);
  EXPECT_EQ(std::as_const(records)[0].value, std::nullopt);
}

}  // namespace
}  // namespace klamm::broker::standard_types
