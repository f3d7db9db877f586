// health() for the problems that begin at once. tests/sim/clients/logs_test.cc has the stalls, which take time.

#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/broker/embedded.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>
#include <klamm/share_consumer.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <string>
#include <thread>

namespace klamm::broker::health_test {
namespace {

using namespace std::chrono_literals;
using Text = std::string;

class ClientHealth : public testing::Test {
 protected:
  ClientHealth() {
    cluster_.createTopic("t", {.partitions = 1});
    cluster_.produce("t", {"tea"});
  }
  /// Without a logger, because health() must not depend on one.
  [[nodiscard]] Config config() const { return cluster_.clientConfig().setLogger(nullptr); }
  /// Repeats `work` until the client's problem begins with `start`, or until it has none if that is empty.
  static void awaitProblem(const auto& client, const Text& start, const std::function<void()>& work = [] {}) {
    const auto deadline = std::chrono::steady_clock::now() + 10s;  // less than a problem takes to expire
    for (;;) {
      const Health health = client.health();
      if (start.empty() ? health.isHealthy() : health.problem.starts_with(start)) return;
      ASSERT_LT(std::chrono::steady_clock::now(), deadline)
          << "'" << health.problem << "' instead of '" << start << "'";
      work();
      std::this_thread::sleep_for(5ms);
    }
  }

  Embedded cluster_ = Embedded::start();
};

TEST_F(ClientHealth, IsGoodWhileAClientIsIdleAndBadOnceItIsClosed) {
  const auto check = [](auto client, const Text& closed) {
    EXPECT_EQ(client.health().problem, "");
    client.close();
    EXPECT_EQ(client.health().problem, closed);
  };
  check(Producer<Text, Text>(config()), "the producer is closed");
  check(Consumer<Text, Text>(config()), "the consumer is closed");
  check(ShareConsumer<Text, Text>(config().set("group.id", "s")), "the share consumer is closed");
  check(Admin(config()), "the admin client is closed");
}

TEST_F(ClientHealth, NamesABootstrapAddressUntilItResponds) {
  const Config unreachable = config();
  cluster_.kill(1);
  const Admin admin(unreachable);
  awaitProblem(admin, "cannot reach ");
  cluster_.start(1);
  awaitProblem(admin, "");
}

TEST_F(ClientHealth, IsBadWhileAMemberDoesNotPoll) {
  for (const char* protocol : {"classic", "consumer"}) {
    Consumer<Text, Text> consumer(
        config().set("group.id", protocol).set("group.protocol", protocol).set("max.poll.interval.ms", 200));
    consumer.subscribe({"t"});
    const Text loss = "lost the membership of group '" + Text(protocol) + "': poll() was not called";
    while (consumer.assignment().empty()) (void)consumer.poll(10ms);
    awaitProblem(consumer, loss);
    awaitProblem(consumer, "", [&] { (void)consumer.poll(10ms); });
    awaitProblem(consumer, loss);
    consumer.unsubscribe();
    awaitProblem(consumer, "");
  }
}

TEST_F(ClientHealth, IsBadWhileAShareConsumerDoesNotPoll) {
  ShareConsumer<Text, Text> consumer(config().set("group.id", "s").set("max.poll.interval.ms", 200));
  consumer.subscribe({"t"});
  (void)consumer.poll(10ms);
  awaitProblem(consumer, "leaving share group 's': poll() was not called");
  awaitProblem(consumer, "", [&] { (void)consumer.poll(10ms); });
}

TEST_F(ClientHealth, StaysBadForAFencedProducer) {
  Producer<Text, Text> fenced(config().set("transactional.id", "x"));
  fenced.initTransactions();
  fenced.beginTransaction();
  fenced.send({.topic = "t", .value = "v"}).get();
  Producer<Text, Text>(config().set("transactional.id", "x")).initTransactions();
  EXPECT_THROW(fenced.commitTransaction(), KafkaException);
  awaitProblem(fenced, "the transactional producer has failed: ");
}

TEST_F(ClientHealth, IsBadForAMemberThatIsFencedInItsFirstJoin) {
  Consumer<Text, Text> consumer(config().set("group.id", "g").set("group.instance.id", "one"));
  cluster_.failRequests("JoinGroup", ErrorCode::FencedInstanceId);
  consumer.subscribe({"t"});
  EXPECT_THROW((void)consumer.poll(60s), FencedInstanceIdException);
  EXPECT_TRUE(consumer.health().problem.contains("FENCED_INSTANCE_ID"));
}

TEST_F(ClientHealth, DoesNotWaitForAPollOrForALogSink) {
  std::promise<void> entered;
  std::promise<void> released;
  std::atomic<bool> hasHung = false;
  const auto hang = [&](LogLevel, std::string_view line) {
    if (!line.contains("sent Fetch") || hasHung.exchange(true)) return;
    entered.set_value();
    released.get_future().wait();
  };
  Consumer<Text, Text> consumer(config().setLogger(hang, LogLevel::Debug));
  consumer.assign({{"t", 0}});
  const std::jthread polling([&](const std::stop_token& stop) { (void)consumer.poll(stop); });
  entered.get_future().wait();
  EXPECT_TRUE(consumer.health().isHealthy());
  released.set_value();
}

}  // namespace
}  // namespace klamm::broker::health_test
