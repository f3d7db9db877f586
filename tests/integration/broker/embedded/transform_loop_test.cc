// consumeTransformProduce() in a group, with faults. tests/integration/clients has the tests that need none.

#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/broker/embedded.h>
#include <klamm/transform.h>

#include <thread>

namespace klamm::transform_test {
namespace {

using namespace std::chrono_literals;

class TransformInGroup : public testing::Test {
 protected:
  TransformInGroup() {
    cluster.createTopic("in", {.partitions = 2});
    cluster.produce("in", {"old"}, {.partition = 1});
    producer.initTransactions();
  }
  /// Runs the loop in a new member, until `options` end it or it has copied `count` records.
  void copy(std::size_t count, TransformOptions options) {
    Consumer<std::string, std::string> consumer(config);
    consumer.subscribe({"in"});
    options.retryBackoff = 1ms;
    options.onCommit = [&](std::size_t copied) {
      count -= copied;
      if (count == 0) consumer.wakeup();
    };
    const auto forward = [&](const auto& record) { producer.send({.topic = "out", .value = record.value}, nullptr); };
    consumeTransformProduce(consumer, producer, forward, options);
  }

  broker::Embedded cluster = broker::Embedded::start();
  Config config = cluster.clientConfig()
                      .set("group.id", "g")
                      .set("enable.auto.commit", false)
                      .set("isolation.level", "read_committed");
  Producer<std::string, std::string> producer{cluster.clientConfig().set("transactional.id", "t")};
};

TEST_F(TransformInGroup, ARestartSkipsNothingInAPartitionThatWasQuiet) {
  {
    const std::jthread first([&](std::stop_token stop) { copy(1, {.stop = stop}); });
    EXPECT_EQ(cluster.awaitCommitted("g", "in", 1, 1), 1);
  }
  cluster.produce("in", {"new"}, {.partition = 1});
  copy(1, {});
  EXPECT_EQ(cluster.values("out", {.atLeast = 1}), broker::Values{"new"});
}

TEST_F(TransformInGroup, ARewindSkipsNothingOfATopicThatWasCreatedAgain) {
  cluster.produce("in", {"aborted"}, {.partition = 1});
  config.set("auto.offset.reset", "earliest").set("max.poll.records", 1).set("allow.auto.create.topics", false);
  Consumer<std::string, std::string> consumer(config);
  consumer.assign({{"in", 1}});
  const auto forward = [&](const auto& record) {
    if (record.value == "aborted") {
      Admin(cluster.clientConfig()).deleteTopics({"in"}).all.get();
      cluster.createTopic("in", {.partitions = 2});
      cluster.produce("in", {"first", "last"}, {.partition = 1});
      cluster.failRequests("TxnOffsetCommit", ErrorCode::IllegalGeneration);
    }
    producer.send({.topic = "out", .value = record.value}, nullptr);
    if (record.value == "last") consumer.wakeup();
  };
  consumeTransformProduce(consumer, producer, forward, {.retryBackoff = 1ms});
  EXPECT_EQ(cluster.values("out", {.atLeast = 2}), (broker::Values{"old", "first", "last"}));
}

}  // namespace
}  // namespace klamm::transform_test
