// A stop request ends every wait for a frozen broker, and only its timeout ends close().

#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/broker/embedded.h>
#include <klamm/share_consumer.h>
#include <klamm/transform.h>

#include <chrono>
#include <functional>
#include <stop_token>
#include <string>
#include <thread>

namespace klamm::broker::stop_test {
namespace {

using namespace std::chrono_literals;
using Text = std::string;

/// A wait that ignores its stop ends with a timeout instead, or not at all.
class Stop : public testing::Test {
 protected:
  Stop() {
    cluster_.createTopic("t", {.partitions = 1});
    cluster_.produce("t", {"tea"});
  }
  [[nodiscard]] Config config() const { return cluster_.clientConfig().setLogger(nullptr); }
  [[nodiscard]] Config member() const {
    return config().set("group.id", "g").set("auto.offset.reset", "earliest").set("enable.auto.commit", false);
  }
  /// Returns a member that has polled the record.
  [[nodiscard]] Consumer<Text, Text> consumerWithRecord(RebalanceCallbacks listener = {}) const {
    Consumer<Text, Text> consumer(member());
    consumer.subscribe({"t"}, std::move(listener));
    EXPECT_EQ(consumer.poll(60s).count(), 1U);
    return consumer;
  }
  /// Requests a stop while the call waits, and expects that to end it.
  static void expectStopEnds(const std::function<void(const std::stop_token&)>& call) {
    std::stop_source source;
    const std::jthread stopper([&] {
      std::this_thread::sleep_for(20ms);
      source.request_stop();
    });
    EXPECT_THROW(call(source.get_token()), WakeupException);
  }
  static std::stop_token stopped() {
    std::stop_source source;
    source.request_stop();
    return source.get_token();
  }
  /// Runs the exactly-once loop, whose function calls `interrupt` while the broker is frozen.
  void expectTransformGivesUp(const std::function<void(Consumer<Text, Text>&)>& interrupt, std::stop_token stop) {
    Consumer<Text, Text> consumer(member());
    Producer<Text, Text> producer(config().set("transactional.id", "x").set("max.block.ms", 3'600'000));
    producer.initTransactions();
    consumer.subscribe({"t"});
    const auto freeze = [&](const auto&) {
      cluster_.pause(1);
      interrupt(consumer);
    };
    EXPECT_THROW(consumeTransformProduce(consumer, producer, freeze, {.stop = std::move(stop), .drainTimeout = 50ms}),
                 TimeoutException);
    producer.close(0s);
    consumer.close(0s);
  }

  const TopicPartition partition_{"t", 0};
  Embedded cluster_ = Embedded::start({.faultPort = 0});
};

TEST_F(Stop, EndsEachWaitOfAConsumer) {
  auto consumer = consumerWithRecord();
  cluster_.pause(1);
  expectStopEnds([&](const auto& stop) { consumer.commitSync(stop); });
  expectStopEnds([&](const auto& stop) { consumer.commitSync({{partition_, {1}}}, {1h, stop}); });
  expectStopEnds([&](const auto& stop) { consumer.commitSync(OffsetMap(), stop); });  // waits for the two above
  expectStopEnds([&](const auto& stop) { (void)consumer.committed({partition_}, stop); });
  expectStopEnds([&](const auto& stop) { (void)consumer.beginningOffsets({partition_}, stop); });
  expectStopEnds([&](const auto& stop) { (void)consumer.endOffsets({partition_}, stop); });
  expectStopEnds([&](const auto& stop) { (void)consumer.offsetsForTimes({{partition_, 0}}, stop); });
  expectStopEnds([&](const auto& stop) { (void)consumer.partitionsFor("other", stop); });
  expectStopEnds([&](const auto& stop) { (void)consumer.listTopics(stop); });
  consumer.seekToEnd();
  expectStopEnds([&](const auto& stop) { (void)consumer.position(partition_, stop); });
  EXPECT_THROW(consumer.commitSync({{partition_, {1}}}, {10ms, std::stop_source().get_token()}), TimeoutException);
  consumer.close(10ms);
}

TEST_F(Stop, AnInterruptedCommitIsSentOnceAndCloseWaitsForIt) {
  auto consumer = consumerWithRecord();
  cluster_.holdRequests("OffsetCommit");
  EXPECT_THROW(consumer.commitSync(stopped()), WakeupException);
  const std::jthread releaser([&] {
    cluster_.awaitHeld("OffsetCommit");
    cluster_.release("OffsetCommit");
  });
  consumer.close();
  EXPECT_EQ(cluster_.awaitCommitted("g", "t", 0, 1), 1);
  EXPECT_EQ(cluster_.requests("OffsetCommit").size(), 1U);
}

TEST_F(Stop, DoesNotInterruptTheCommitOfAListenerInClose) {
  Consumer<Text, Text>* closing = nullptr;
  auto consumer = consumerWithRecord({.onPartitionsRevoked = [&](const auto&) { closing->commitSync(stopped()); }});
  closing = &consumer;
  consumer.wakeup();
  consumer.close();
  EXPECT_EQ(cluster_.awaitCommitted("g", "t", 0, 1), 1);
}

TEST_F(Stop, AListenersLongTimeoutDoesNotProlongClose) {
  Consumer<Text, Text>* closing = nullptr;
  auto consumer = consumerWithRecord({.onPartitionsRevoked = [&](const auto&) { closing->commitSync(1h); }});
  closing = &consumer;
  cluster_.pause(1);
  EXPECT_THROW(consumer.close(10ms), TimeoutException);
}

TEST_F(Stop, EndsAShareConsumersCommitWhichIsStillSent) {
  cluster_.createShareGroup("s", {"t"});
  ShareConsumer<Text, Text> consumer(config().set("group.id", "s"));
  consumer.subscribe({"t"});
  for (const auto& record : consumer.poll(60s)) EXPECT_EQ(record.value, "tea");
  cluster_.pause(1);
  expectStopEnds([&](const auto& stop) { consumer.commitSync(stop); });
  cluster_.resume(1);
  consumer.close();
  cluster_.awaitAcknowledged("s", "t");
}

TEST_F(Stop, EndsEachWaitOfAProducerAndDropsOnlyTheRecordsThatWereNotQueued) {
  Producer<Text, Text> producer(config().set("buffer.memory", 100'000));
  producer.send({.topic = "t", .value = "first"}).get();
  cluster_.pause(1);

  const Text large(60'000, 'x');
  SendFuture queued = producer.send({.topic = "t", .value = large}, stopped());  // it need not wait
  expectStopEnds([&](const auto& stop) { queued.wait(stop); });
  expectStopEnds([&](const auto& stop) { queued.get(stop); });
  expectStopEnds([&](const auto& stop) { producer.flush(stop); });
  expectStopEnds([&](const auto& stop) { (void)producer.partitionsFor("other", stop); });
  expectStopEnds([&](const auto& stop) { producer.send({.topic = "other", .value = "no metadata"}, nullptr, stop); });
  expectStopEnds([&](const auto& stop) { (void)producer.send({.topic = "t", .value = large}, stop); });
  expectStopEnds([&](const auto& stop) {
    producer.send({.topic = "t", .value = large}, [](const auto&, const Error&) { ADD_FAILURE(); }, stop);
  });

  cluster_.resume(1);
  EXPECT_EQ(queued.get().offset, 2);
  producer.close();
  EXPECT_EQ(cluster_.values("t"), (Values{"tea", "first", large}));
}

TEST_F(Stop, EndsAForward) {
  Consumer<Text, Text> consumer(member());
  consumer.assign({partition_});
  const auto records = consumer.poll(60s);
  Producer<Text, Text> producer(config());
  cluster_.pause(1);
  expectStopEnds([&](const auto& stop) { (void)producer.forward(records[0], "other", {}, stop); });
  consumer.close(0s);
}

TEST_F(Stop, EndsATransactionCallWhichCanBeRepeated) {
  const auto consumer = consumerWithRecord();
  Producer<Text, Text> producer(config().set("transactional.id", "x"));
  const auto interruptAndRepeat = [&](const std::function<void(const std::stop_token&)>& call) {
    cluster_.pause(1);
    expectStopEnds(call);
    cluster_.resume(1);
    call({});
  };
  interruptAndRepeat([&](const auto& stop) { producer.initTransactions(stop); });
  producer.beginTransaction();
  producer.send({.topic = "t", .value = "aborted"}).get();
  interruptAndRepeat([&](const auto& stop) { producer.abortTransaction(stop); });
  producer.beginTransaction();
  producer.send({.topic = "t", .value = "committed"}).get();
  interruptAndRepeat([&](const auto& stop) {
    producer.sendOffsetsToTransaction({{partition_, {1}}}, consumer.groupMetadata(), stop);
  });
  interruptAndRepeat([&](const auto& stop) { producer.commitTransaction(stop); });
  EXPECT_EQ(cluster_.values("t", {.atLeast = 2}), (Values{"tea", "committed"}));
}

TEST_F(Stop, ATransactionDoesNotCommitWithoutARecordWhoseSendWasStopped) {
  Producer<Text, Text> producer(config().set("transactional.id", "x"));
  producer.initTransactions();
  producer.beginTransaction();
  cluster_.pause(1);
  EXPECT_THROW(producer.send({.topic = "other", .value = "no metadata"}, nullptr, stopped()), WakeupException);
  cluster_.resume(1);
  EXPECT_THROW(producer.commitTransaction(), TransactionAbortableException);
}

TEST_F(Stop, EndsTheExactlyOnceLoopAfterItsDrainTimeout) {
  std::stop_source source;
  expectTransformGivesUp([&](auto&) { source.request_stop(); }, source.get_token());
}

TEST_F(Stop, AWakeupEndsTheExactlyOnceLoopAfterItsDrainTimeout) {
  expectTransformGivesUp([](auto& consumer) { consumer.wakeup(); }, {});
}

TEST_F(Stop, EndsAnAdminCallByClosingTheClient) {
  Admin admin(config());
  cluster_.pause(1);
  auto topics = admin.listTopics({.timeout = 1h});
  const std::stop_callback onStop(stopped(), [&] { admin.close(0ms); });
  EXPECT_THROW(topics.get(), TimeoutException);
}

}  // namespace
}  // namespace klamm::broker::stop_test
