// consumeTransformProduce(), and the progress that a consumer makes without records.

#include <klamm/transform.h>

#include "client_test.h"

namespace klamm::test {
namespace {

using ::testing::ElementsAre;

struct Number final : Deserializer<int> {
  int deserialize(const DeserializationContext&, BytesView bytes) override {
    return std::stoi(std::string(asText(bytes)));
  }
};

Consumer<std::string, int> numberConsumer(const Config& config) {
  return Consumer<std::string, int>(config, {.valueDeserializer = std::make_shared<Number>()});
}

struct Transform : ClientTest {
  Transform() {
    producer.initTransactions();
    consumer.assign({{input, 0}});
  }
  void write(const std::vector<std::string>& values) {
    TextProducer writer(config({{"linger.ms", "60000"}}));
    for (const auto& value : values) writer.send({.topic = input, .value = value, .headers = {{"h", value}}}, nullptr);
  }
  /// Writes an aborted record and its marker.
  void writeAborted() {
    producer.beginTransaction();
    producer.send({.topic = input, .value = "7"}).get();
    producer.abortTransaction();
  }
  std::vector<std::string> readOutput(std::size_t count) {
    TextConsumer reader(consumerConfig("", {{"isolation.level", "read_committed"}}));
    reader.assign({{output, 0}});
    return pollValues(reader, count);
  }
  /// Returns options that end the loop once it has committed the input up to `end`.
  TransformOptions until(std::int64_t end) {
    return {.stop = stop.get_token(), .retryBackoff = 1ms, .onCommit = [this, end](std::size_t) {
              if (consumer.position({input, 0}) >= end) stop.request_stop();
            }};
  }
  void copy(int value) { producer.send({.topic = output, .value = std::to_string(value)}, nullptr); }

  const std::string input = makeTopic("input");
  const std::string output = makeTopic("output");
  TextProducer producer{config({{"transactional.id", uniqueName("id")}, {"max.request.size", "1000"}})};
  Consumer<std::string, int> consumer =
      numberConsumer(consumerConfig(uniqueName("g"), {{"isolation.level", "read_committed"}}));
  std::stop_source stop;
};

TEST_F(Transform, PollReportsAbortedRecordsAndMarkersAtOnce) {
  writeAborted();
  const auto records = consumer.poll(kTestTimeout);
  EXPECT_TRUE(records.empty());
  EXPECT_TRUE(records.partitions().empty());
  ASSERT_EQ(records.nextOffsets().size(), 1U);
  EXPECT_EQ(records.nextOffsets().at({input, 0}).offset, 2);
}

TEST_F(Transform, AStopRequestEndsAPollWithoutAnException) {
  const std::jthread stopper([&] {
    std::this_thread::sleep_for(50ms);  // the outcome is the same if poll() starts later
    stop.request_stop();
  });
  EXPECT_TRUE(consumer.poll(stop.get_token()).empty());
  write({"1"});
  EXPECT_EQ(consumer.poll(kTestTimeout).count(), 1U);
}

TEST_F(Transform, PassesABadRecordInOrderAndCommitsPastTheLastMarker) {
  write({"0", "1", "bad", "3"});
  writeAborted();
  TransformOptions options = until(6);
  options.onBadRecord = [&](const auto& bad) { producer.forward(bad.record(), output, nullptr); };
  consumeTransformProduce(consumer, producer, [&](const auto& record) { copy(*record.value); }, options);
  EXPECT_THAT(readOutput(4), ElementsAre("0", "1", "bad", "3"));
  EXPECT_EQ(consumer.committed({{input, 0}}).at({input, 0}).offset, 6);
}

TEST_F(Transform, AbortsAndRewindsAfterAFailedRecordAndAfterAnException) {
  write({"0", "1", "2"});
  int attempt = 0;
  const auto transform = [&](const auto& record) {
    copy(*record.value);
    if (record.offset != 1) return;
    ++attempt;
    if (attempt == 1) producer.send({.topic = output, .value = std::string(2000, 'x')}, nullptr);
    if (attempt == 2) throw std::range_error("the database is down");
  };
  int aborts = 0;
  TransformOptions options = until(3);
  options.onAbort = [&](const Error&) { ++aborts; };
  EXPECT_THROW(consumeTransformProduce(consumer, producer, transform, options), std::range_error);
  EXPECT_EQ(aborts, 1);
  consumeTransformProduce(consumer, producer, transform, options);
  EXPECT_THAT(readOutput(3), ElementsAre("0", "1", "2"));
}

TEST_F(Transform, GivesUpAfterMaxAttemptsAndEndsAtAWakeup) {
  write({"0"});
  int attempts = 0;
  const auto tooLarge = [&](const auto&) {
    ++attempts;
    producer.send({.topic = output, .value = std::string(2000, 'x')}, nullptr);
  };
  EXPECT_THROW(consumeTransformProduce(consumer, producer, tooLarge, {.maxAttempts = 3, .retryBackoff = 1ms}),
               TransactionAbortableException);
  consumer.wakeup();
  consumeTransformProduce(consumer, producer, tooLarge);
  EXPECT_EQ(attempts, 3);
  EXPECT_EQ(consumer.committed({{input, 0}}).at({input, 0}).offset, 0);  // where the reset has put it

  TextConsumer automatic(config({{"group.id", "g"}, {"isolation.level", "read_committed"}}));
  EXPECT_THROW(consumeTransformProduce(automatic, producer, [](const auto&) {}), ConfigException);
  TextConsumer uncommitted(consumerConfig("g", {{"isolation.level", "read_uncommitted"}}));
  EXPECT_THROW(consumeTransformProduce(uncommitted, producer, [](const auto&) {}), ConfigException);
}

}  // namespace
}  // namespace klamm::test
