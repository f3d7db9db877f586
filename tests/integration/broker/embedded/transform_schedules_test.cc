// Runs consumeTransformProduce() through the schedules in transform_loop.json, as test_transform.py does in Python.
//
// The loop copies the records "0" to "3", two in each poll. It "finishes" at the record "end", which cannot be
// deserialized. A second run without faults must then leave each record in the output once.
//
//     in, at, times        the function, the values, and how often the event happens for each value
//     faults, raise, do    the event: fault commands, an error, or an action
//     consumer, producer   further settings
//     assigned             whether the consumer assigns its partition instead of subscribing
//     end_after            the offset that the group must commit before "end" is written
//     outcome, committed   how the first run ends, and the group's offset after it
//     restart              whether the second run needs new clients; with python_closes_consumer, Python enforces that

#include <gtest/gtest.h>
#include <klamm/broker/embedded.h>
#include <klamm/transform.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>

#include "support/fixtures/table.h"

namespace klamm::transform_schedules_test {
namespace {

using test::cellText;
using Text = std::string;

struct ObservedText final : Serializer<Text>, Deserializer<Text> {
  void serialize(const SerializationContext&, const Text& value, Bytes& out) override {
    visit("serializer", value);
    out.assign(asBytes(value).begin(), asBytes(value).end());
  }
  Text deserialize(const DeserializationContext&, BytesView bytes) override {
    Text value(asText(bytes));
    if (value == "end") throw std::out_of_range("the input has ended");
    visit("deserializer", value);
    return value;
  }
  std::function<void(const Text&, const Text&)> visit;
};

void repeatOnTimeout(const std::function<void()>& call) {
  for (int attempt = 1;; ++attempt) {
    try {
      call();
      return;
    } catch (const TimeoutException&) {
      if (attempt == 100) throw;
    }
  }
}

void throwNamed(const Text& name) {
  for (const ErrorCode code : {ErrorCode::RegistryUnavailable, ErrorCode::RegistryAccessFailed, ErrorCode::Wakeup}) {
    if (errorName(code) == name) throwError(code);
  }
  throw std::range_error(name);
}

/// With the default 100 internal partitions, stopping the cluster would take longer than a schedule.
broker::Embedded startCluster() {
  return broker::Embedded::start(
      {.config = {{"offsets.topic.num.partitions", "1"}, {"transaction.state.log.num.partitions", "1"}}});
}

class Schedule {
 public:
  explicit Schedule(const JsonTree& row) : row_(row) {
    cluster_.createTopic("in");
    cluster_.createTopic("out");
    cluster_.produce("in", {"0", "1", "2", "3"});
    open();
  }

  void check() {
    const std::jthread ending(&Schedule::endInput, this, number("end_after", 0));
    EXPECT_EQ(run(), cellText(row_, "outcome"));
    if (const int committed = number("committed", -1); committed >= 0) {
      EXPECT_EQ(cluster_.awaitCommitted("g", "in", 0, committed), committed);
    }

    cluster_.heal();
    const bool restarts = cellText(row_, "restart") == "true";
    row_ = {};
    if (restarts) open();
    EXPECT_EQ(run(), "finishes");
    cluster_.advance(Millis(0));
    EXPECT_EQ(cluster_.values("out"), (broker::Values{"0", "1", "2", "3"}));
  }

 private:
  int number(const char* column, int fallback) const {
    const JsonTree* cell = row_.find(column);
    return cell ? static_cast<int>(cell->number) : fallback;
  }

  Config configOf(const char* client) const {
    Config config = cluster_.clientConfig().set("retry.backoff.ms", 5);
    if (const JsonTree* settings = row_.find(client)) {
      for (const JsonTree& setting : settings->items) config.set(setting.key, setting.text);
    }
    return config;
  }

  void open() {
    const auto observed = std::make_shared<ObservedText>();
    observed->visit = std::bind_front(&Schedule::visit, this);
    Config reading = configOf("consumer");
    reading.set("enable.auto.commit", false).set("isolation.level", "read_committed");
    reading.set("group.id", "g").set("auto.offset.reset", "earliest").set("max.poll.records", 2);
    reading.set("fetch.max.wait.ms", 10).set("heartbeat.interval.ms", 50);
    consumer_.emplace(reading, ConsumerOptions<Text, Text>{.valueDeserializer = observed});
    if (cellText(row_, "assigned") == "true")
      consumer_->assign({{"in", 0}});
    else
      consumer_->subscribe({"in"});
    const Config writing = configOf("producer").set("transactional.id", "x");
    producer_.emplace(writing, ProducerOptions<Text, Text>{.valueSerializer = observed});
    repeatOnTimeout([&] { producer_->initTransactions(); });
    repeatOnTimeout([&] { (void)producer_->partitionsFor("out"); });
  }

  Text run() {
    const auto copy = [&](const auto& record) {
      producer_->send({.topic = "out", .value = record.value}, nullptr);
      visit("transform", *record.value);
    };
    const TransformOptions options{.maxAttempts = number("max_attempts", 100), .retryBackoff = Millis(1)};
    try {
      consumeTransformProduce(*consumer_, *producer_, copy, options);
    } catch (const RecordDeserializationException& bad) {
      return asText(*bad.record().value) == "end" ? "finishes" : Text(errorName(bad.error().code()));
    } catch (const KafkaException& thrown) {
      return thrown.error().abortable() ? "abortable" : Text(errorName(thrown.error().code()));
    } catch (const std::range_error&) {
      return "exception";
    }
    return "returns";
  }

  void visit(const Text& place, const Text& value) {
    if (place != cellText(row_, "in")) return;
    if (std::ranges::count(row_.find("at")->items, value, &JsonTree::text) == 0) return;
    ++visits_[value];
    if (visits_[value] > number("times", 1)) return;
    if (const JsonTree* faults = row_.find("faults")) cluster_.runScenario(faults->text);
    if (const JsonTree* action = row_.find("do")) act(action->text);
    if (const JsonTree* error = row_.find("raise")) throwNamed(error->text);
  }

  void act(const Text& action) {
    if (action == "wake up")
      consumer_->wakeup();
    else if (action == "seek to the end")
      consumer_->seekToEnd({{"in", 0}});
    else if (action == "assign another topic")
      consumer_->assign({{"out", 0}});
    else if (action == "send too much")
      producer_->send({.topic = "out", .value = Text(2'000'000, 'x')}, nullptr);
    else if (action == "send to a missing partition")
      producer_->send({.topic = "out", .partition = 7, .value = "x"}, nullptr);
    else if (action == "append an aborted record")
      appendAborted();
    else
      ADD_FAILURE() << "unknown action: " << action;
  }

  void appendAborted() {
    Producer<Text, Text> other(cluster_.clientConfig().set("transactional.id", "other"));
    other.initTransactions();
    other.beginTransaction();
    (void)other.send({.topic = "in", .value = "aborted"}).get();
    other.abortTransaction();
  }

  void endInput(int committed) {
    EXPECT_NO_THROW(cluster_.awaitCommitted("g", "in", 0, committed));
    cluster_.produce("in", {"end"});
  }

  JsonTree row_;
  std::map<Text, int> visits_;
  broker::Embedded cluster_ = startCluster();
  std::optional<Consumer<Text, Text>> consumer_;
  std::optional<Producer<Text, Text>> producer_;
};

TEST(TransformSchedules, EachCopiesEveryRecordOnce) {
  for (const JsonTree& row : test::readTable("transform_loop")) {
    SCOPED_TRACE(cellText(row, "name"));
    Schedule(row).check();
  }
}

}  // namespace
}  // namespace klamm::transform_schedules_test
