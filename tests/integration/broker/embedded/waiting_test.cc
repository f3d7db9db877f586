// Tests how calls wait: with a negative timeout, with a timeout of zero, and on a cancelled thread.

#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/broker/embedded.h>
#include <klamm/parallel_consumer.h>
#include <klamm/share_consumer.h>
#include <klamm/transform.h>
#include <pthread.h>
#include <sys/resource.h>

#include <functional>
#include <future>
#include <string>
#include <thread>

#include "base/mutex.h"

namespace klamm::broker::waiting {
namespace {

using namespace std::chrono_literals;
using Text = std::string;

class Waiting : public testing::Test {
 protected:
  Waiting() {
    cluster_.createTopic("t", {.partitions = 1});
    cluster_.produce("t", {"tea"});
  }
  /// The logger is a cancellation point, as one that writes to a file is.
  Config config() const {
    return cluster_.clientConfig().setLogger([](LogLevel, std::string_view) { ::pthread_testcancel(); },
                                             LogLevel::Debug);
  }
  Config member() const {
    return config()
        .set("group.id", "g")
        .set("auto.offset.reset", "earliest")
        .set("enable.auto.commit", "false")
        .set("isolation.level", "read_committed");
  }
  /// Returns a share consumer that holds a record.
  ShareConsumer<Text, Text> shareConsumer() const {
    cluster_.createShareGroup("s", {"t"});
    ShareConsumer<Text, Text> consumer(config().set("group.id", "s"));
    consumer.subscribe({"t"});
    EXPECT_EQ(consumer.poll(60s).count(), 1U);
    return consumer;
  }

  const TopicPartition partition_{"t", 0};
  Embedded cluster_ = Embedded::start();
};

TEST_F(Waiting, ANegativeTimeoutIsRefusedAndChangesNothing) {
  Consumer<Text, Text> consumer(member());
  Producer<Text, Text> producer(config());
  consumer.assign({partition_});
  ASSERT_EQ(consumer.poll(Millis::max()).count(), 1U);
  const std::function<void()> calls[] = {
      [&] { consumer.commitSync(-1ms); },
      [&] { consumer.commitWithRetries({}, {}, -1ms); },
      [&] { (void)consumer.position(partition_, -1ms); },
      [&] { (void)consumer.committed({partition_}, -1ms); },
      [&] { consumer.endOffsetsAsync({partition_}, {}, -1ms); },
      [&] { (void)consumer.partitionsFor("t", -1ms); },
      [&] { consumer.close(-1ms); },
      [&] { consumeTransformProduce(consumer, producer, [](const auto&) {}, {.retryBackoff = -1ms}); },
      [&] { ParallelConsumer<Text, Text>(member(), {}).stop(-1ms); },
      [&] { cluster_.createTopic("u", {.timeout = -1ms}); },
  };
  for (const auto& call : calls) EXPECT_THROW(call(), IllegalArgumentException) << "call " << &call - calls;
  EXPECT_TRUE(consumer.committed({partition_}, Millis::max()).empty());
}

TEST_F(Waiting, APassedDeadlineMeansNoWait) {
  Consumer<Text, Text> consumer(member());
  consumer.assign({partition_});
  ASSERT_EQ(consumer.poll(std::chrono::hours::max()).count(), 1U);
  EXPECT_TRUE(consumer.poll(-1ns).empty());
  EXPECT_EQ(consumer.position(partition_, -1ns), 1);
  EXPECT_THROW((void)consumer.committed({partition_}, -1.5us), TimeoutException);
  EXPECT_THROW((void)cluster_.awaitCommitted("g", "t", 0, 1, -1ns), TimeoutException);
  EXPECT_TRUE(consumer.committed({partition_}, std::chrono::nanoseconds::max()).empty());
  EXPECT_TRUE(shareConsumer().poll(-1ns).empty());
  EXPECT_EQ(cluster_.leader("t", 0, 1.5min), cluster_.leader("t", 0, -1ns));
}

#ifdef RUSAGE_THREAD
TEST(ExpiredDeadline, DoesNotPutTheThreadToSleep) {
  const auto sleeps = [] {
    rusage usage = {};
    ::getrusage(RUSAGE_THREAD, &usage);
    return usage.ru_nvcsw;
  };
  Mutex mutex;
  CondVar never;
  const MutexLock lock(mutex);
  const auto before = sleeps();
  for (int i = 0; i < 1000; ++i) never.waitUntil(mutex, systemClock().now(), [] { return false; });
  EXPECT_LT(sleeps() - before, 100);
}
#endif

/// Blocks an I/O thread in a callback until it is destroyed. Threading: one thread.
class BlockedThread {
 public:
  auto callback() {
    return [this, released = released_.get_future().share()](const auto&...) {
      entered_.set_value();
      released.wait();
    };
  }
  void await() { entered_.get_future().wait(); }

 private:
  std::promise<void> entered_;
  std::promise<void> released_;
};

TEST_F(Waiting, AConsumerWithNoTimeUsesItsCacheAndStillSendsItsCommit) {
  Consumer<Text, Text> consumer(member());
  consumer.assign({partition_});
  ASSERT_EQ(consumer.poll(60s).count(), 1U);
  {
    BlockedThread io;
    consumer.committedAsync({partition_}, io.callback());
    io.await();
    EXPECT_EQ(consumer.partitionsFor("t", 0ms).size(), 1U);
    EXPECT_THROW(consumer.commitSync(0ms), TimeoutException);
  }
  EXPECT_EQ(cluster_.awaitCommitted("g", "t", 0, 1), 1);
}

TEST_F(Waiting, ASendWithNoTimeDoesNotWaitForTheIoThread) {
  Producer<Text, Text> producer(config().set("max.block.ms", "0"));
  BlockedThread io;
  producer.whenWritable(io.callback());
  io.await();
  EXPECT_THROW(producer.send({.topic = "t"}).get(), TimeoutException);
}

TEST_F(Waiting, AShareConsumerWithNoTimeStillSendsItsCommit) {
  auto consumer = shareConsumer();
  EXPECT_EQ(consumer.commitSync(0ms).at(partition_).code(), ErrorCode::RequestTimedOut);
  cluster_.awaitAcknowledged("s", "t");
}

void cancelThisThread() {
  ::pthread_cancel(::pthread_self());
  ::pthread_testcancel();
}

/// Runs `work` on a thread with a pending cancellation, which the first cancellation point would act on.
void expectUninterrupted(const std::function<void()>& work) {
  bool hasFinished = false;
  std::thread([&] {
    ::pthread_cancel(::pthread_self());
    work();
    int state = 0;
    ::pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &state);
    hasFinished = state == PTHREAD_CANCEL_ENABLE;
  }).join();
  EXPECT_TRUE(hasFinished);
}

TEST_F(Waiting, CancellationInterruptsNoCallOfAProducerOrAdminClient) {
  struct Interceptor : ProducerInterceptor<Text, Text> {
    void close() override { cancelThisThread(); }
  };
  expectUninterrupted([&] {
    const auto callback = [](const auto&...) { cancelThisThread(); };
    Producer<Text, Text> producer(config().set("transactional.id", "x").set("linger.ms", "0"));
    producer.initTransactions();
    producer.beginTransaction();
    producer.send({.topic = "t"}, callback);
    producer.send({.topic = "t"}).get();
    producer.commitTransaction();
    producer.beginTransaction();
    producer.send({.topic = ""}, callback);  // fails on this thread
    producer.commitTransactionAsync(callback);
    Producer<Text, Text>(config(), {.interceptors = {std::make_shared<Interceptor>()}}).close();
    (void)Admin(config()).listTopics();
    Embedded::start().restart();
  });
}

TEST_F(Waiting, CancellationInterruptsNoOtherCallOfAConsumerThanPoll) {
  auto share = shareConsumer();
  expectUninterrupted([&] {
    const auto callback = [](const auto&...) { cancelThisThread(); };
    auto owned = std::move(share);
    owned.setAcknowledgementCommitCallback(callback);
    owned.commitSync();
    Consumer<Text, Text> consumer(member());
    (void)consumer.readyDescriptor();
    consumer.commitAsync({{partition_, {0}}}, callback);
    consumer.wakeup();
    consumer.close();
    ParallelConsumer<Text, Text> parallel(member(), {});
    parallel.run({"t"}, [&](const auto&) {
      cancelThisThread();
      parallel.stop();
    });
  });
}

TEST_F(Waiting, APollThatIsCancelledWhileItWaitsTakesNoRecord) {
  cluster_.createTopic("quiet", {.partitions = 1});
  Consumer<Text, Text> consumer(member());
  std::promise<void> assigned;
  consumer.subscribe({"quiet"}, {.onPartitionsAssigned = [&](const auto&) {
                       cancelThisThread();
                       assigned.set_value();
                     }});
  std::thread worker([&] { ADD_FAILURE() << consumer.poll(60s).count() << " records would not be processed"; });
  assigned.get_future().wait();
  cluster_.produce("quiet", {"tea"});
  worker.join();
  EXPECT_EQ(consumer.poll(60s).count(), 1U);
}

TEST_F(Waiting, ACancelledTransformLoopCommitsItsTransactionFirst) {
  Consumer<Text, Text> consumer(member());
  Producer<Text, Text> producer(config().set("transactional.id", "x"));
  producer.initTransactions();
  consumer.assign({partition_});
  std::thread([&] { consumeTransformProduce(consumer, producer, [](const auto&) { cancelThisThread(); }); }).join();
  EXPECT_EQ(consumer.committed({partition_}).at(partition_).offset, 1);
}

}  // namespace
}  // namespace klamm::broker::waiting
