// Regression tests for client bugs on multi-broker clusters. Each replays the triggering events in virtual time.

#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/consumer.h>
#include <klamm/parallel_consumer.h>
#include <klamm/producer.h>

#include <functional>
#include <map>
#include <memory>
#include <new>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "protocol/01_fetch.h"
#include "sim/clients/fake_broker/cluster.h"
#include "sim/core/world.h"
#include "support/fixtures/context_probe.h"

namespace klamm::sim {
namespace {

using namespace std::chrono_literals;
using Offsets = std::vector<std::int64_t>;
using Strings = std::vector<std::string>;
using TextConsumer = Consumer<std::string, std::string>;
using TextProducer = Producer<std::string, std::string>;
using Settings = std::map<std::string, std::string>;

/// One simulated cluster. Threading: use only on the simulation's thread.
class ClientCases : public ::testing::Test {
 protected:
  void start(Cluster::Settings settings = {}) { cluster_.emplace(world_, settings); }
  /// Runs an application to completion.
  void play(std::function<void()> app) {
    world_.start("application", std::move(app));
    EXPECT_EQ(world_.run(2h), World::StopReason::AllDone) << world_.waitingThreadNames();
  }
  Config config(const Settings& more = {}) {
    Config config{{"bootstrap.servers", cluster_->bootstrap()}};
    config.setLogger({}, LogLevel::Error);
    for (const auto& [key, value] : more) config.set(key, value);
    return config;
  }
  Config readerConfig(const Settings& more = {}) { return config(more).set("auto.offset.reset", "earliest"); }
  /// Writes one record to each partition.
  void fill(const std::string& topic) {
    TextProducer producer(config());
    const auto partitions = static_cast<std::int32_t>(cluster_->image().topic(topic)->partitions.size());
    for (std::int32_t i = 0; i < partitions; ++i)
      producer.send({.topic = topic, .partition = i, .value = std::to_string(i)}, nullptr);
    producer.flush();
  }
  [[nodiscard]] int leaderOf(const std::string& topic) {
    return cluster_->image().topic(topic)->partitions.front().leader;
  }
  /// Sends a record and returns the seconds until its result arrives. Stores any error in `error`.
  double deliver(TextProducer& producer, const std::string& topic, Error& error) {
    const TimePoint sent = world_.now();
    producer.send({.topic = topic, .value = "x"}, [&](const RecordMetadata&, const Error& result) { error = result; });
    producer.flush();
    return std::chrono::duration<double>(world_.now() - sent).count();
  }
  [[nodiscard]] std::uint64_t requests() {
    std::uint64_t sum = 0;
    for (const auto& broker : cluster_->brokers()) sum += broker->requests();
    return sum;
  }
  /// Polls for this long, and returns the offsets. Counts the exceptions in `errors_`.
  std::vector<std::int64_t> readFor(TextConsumer& consumer, Duration time) {
    std::vector<std::int64_t> offsets;
    for (const TimePoint end = world_.now() + time; world_.now() < end;) {
      try {
        for (const auto& record : consumer.poll(100ms)) offsets.push_back(record.offset);
      } catch (const KafkaException&) {
        ++errors_;
      }
    }
    return offsets;
  }

  int errors_ = 0;
  World world_{1};
  std::optional<Cluster> cluster_;
};

TEST_F(ClientCases, IdleProducerFreesSpareBuffers) {
  start();
  cluster_->createTopic("t", 1);
  play([&] {
    TextProducer producer(config({{"metadata.max.age.ms", "1000"}}));
    const test::ContextProbe probe;
    for (int i = 0; i < 2; ++i) {
      producer.send({.topic = "t", .value = "x"}, nullptr);
      world_.sleep(9s);
    }
    EXPECT_FALSE(probe.isFreed());
    world_.sleep(2s);
    EXPECT_TRUE(probe.isFreed());
  });
}

TEST_F(ClientCases, IdleConsumerFreesSpareBuffersAlthoughItPolls) {
  start();
  cluster_->createTopic("t", 1);
  play([&] {
    TextConsumer consumer(readerConfig({{"group.id", "g"}}));
    consumer.subscribe({"t"});
    readFor(consumer, 5s);
    for (const Duration unreadFor : {0s, 15s}) {
      fill("t");
      world_.sleep(unreadFor);
      const test::ContextProbe probe;
      EXPECT_EQ(readFor(consumer, 9s).size(), 1U);
      EXPECT_FALSE(probe.isFreed());
      readFor(consumer, 3s);
      EXPECT_TRUE(probe.isFreed());
    }
  });
}

TEST_F(ClientCases, ReadsEveryPartitionRegardlessOfFetchLimits) {
  start();
  const std::vector<std::pair<int, Settings>> cases = {
      {90, {}}, {9, {{"fetch.max.bytes", "1048576"}}}, {12, {{"max.partition.fetch.bytes", "26214400"}}}};
  play([&] {
    for (const auto& [partitions, settings] : cases) {
      const std::string topic = "t" + std::to_string(partitions);
      cluster_->createTopic(topic, partitions);
      world_.sleep(1s);
      fill(topic);
      TextConsumer consumer(readerConfig(settings));
      TopicPartitions all;
      for (std::int32_t i = 0; i < partitions; ++i) all.push_back({topic, i});
      consumer.assign(all);
      std::set<std::int32_t> read;
      for (int polls = 0; polls < 100 && read.size() < all.size(); ++polls) {
        for (const auto& record : consumer.poll(100ms)) read.insert(record.partition);
      }
      EXPECT_EQ(read.size(), all.size()) << topic;
    }
  });
}

TEST_F(ClientCases, KeepsReadingAfterTopicIsRecreated) {
  start({.brokers = 1});
  cluster_->createTopic("t", 1);
  play([&] {
    TextConsumer consumer(readerConfig());
    consumer.assign({{"t", 0}});
    Strings read;
    const auto readUntil = [&](const std::string& last) {
      for (int polls = 0; polls < 100 && (read.empty() || read.back() != last); ++polls) {
        for (const auto& record : consumer.poll(100ms)) read.push_back(*record.value);
      }
      EXPECT_FALSE(read.empty());
      if (!read.empty()) {
        EXPECT_EQ(read.back(), last);
      }
    };
    const auto write = [&](const std::string& name, int count) {
      TextProducer producer(config());
      for (int i = 0; i < count; ++i) producer.send({.topic = "t", .value = name + std::to_string(i)}, nullptr);
      producer.flush();
    };
    for (int i = 0; i < 3; ++i) {  // a restart raises the leader's epoch
      cluster_->crash(1);
      world_.sleep(1s);
      cluster_->restart(1);
      world_.sleep(1s);
    }
    write("old", 3);
    readUntil("old2");
    cluster_->deleteTopic("t");
    world_.sleep(1s);
    cluster_->createTopic("t", 1);
    EXPECT_EQ(cluster_->image().topic("t")->partitions.front().epoch, 0);
    world_.sleep(1s);
    write("new", 30);
    readUntil("new29");
    EXPECT_EQ(read.size(), 33U) << "should read the new topic from its start";
  });
}

TEST_F(ClientCases, LateLeaderHintForDeletedTopicDoesNotAffectRecreatedTopic) {
  start();
  cluster_->createTopic("t", 1);
  play([&] {
    TextConsumer consumer(readerConfig({{"metadata.max.age.ms", "1000"}}));
    consumer.assign({{"t", 0}});
    EXPECT_TRUE(consumer.poll(1250ms).empty());
    BrokerCondition& condition = cluster_->broker(leaderOf("t")).condition;
    condition.lateOnceIn = 1;
    condition.lateBy = 5s;
    cluster_->moveLeader("t", 0);  // the pending Fetch fails with a hint: new leader, epoch 1
    world_.sleep(100ms);
    condition = {};
    cluster_->deleteTopic("t");
    cluster_->createTopic("t", 1);
    EXPECT_TRUE(consumer.poll(10s).empty());
    fill("t");
    EXPECT_EQ(consumer.poll(10s).count(), 1U);
  });
}

TEST_F(ClientCases, ARecordIsDeliveredWhenItsLeaderFreezes) {
  start();
  cluster_->createTopic("t", 1);
  play([&] {
    TextProducer producer(
        config({{"delivery.timeout.ms", "8000"}, {"request.timeout.ms", "2000"}, {"linger.ms", "0"}}));
    Error error;
    (void)deliver(producer, "t", error);
    EXPECT_FALSE(error) << error.message();
    cluster_->freeze(leaderOf("t"));
    EXPECT_LT(deliver(producer, "t", error), 4) << "should switch to the new leader after request.timeout.ms";
    EXPECT_FALSE(error) << error.message();
  });
}

/// With acks=0, a broker can report an error only by closing the connection.
TEST_F(ClientCases, AcksZeroProducerFindsRecreatedTopic) {
  start();
  cluster_->createTopic("t", 1);
  play([&] {
    TextProducer producer(config({{"acks", "0"}, {"linger.ms", "0"}}));
    const auto send = [&](int count) {
      for (int i = 0; i < count; ++i) {
        producer.send({.topic = "t", .value = "x"}, nullptr);
        world_.sleep(100ms);
      }
    };
    send(3);
    cluster_->deleteTopic("t");
    world_.sleep(1s);
    cluster_->createTopic("t", 1);
    world_.sleep(1s);
    send(10);
    EXPECT_GT(cluster_->image().topic("t")->partitions.front().log->end(), 5);
  });
}

/// metadata.max.idle.ms expires for the topic before the new leader is elected.
TEST_F(ClientCases, IdleProducerFindsLeaderAfterSlowElection) {
  start({.noticesWithin = 20s});
  cluster_->createTopic("t", 1);
  play([&] {
    TextProducer producer(
        config({{"metadata.max.idle.ms", "5000"}, {"delivery.timeout.ms", "600000"}, {"linger.ms", "0"}}));
    Error error;
    (void)deliver(producer, "t", error);
    cluster_->crash(leaderOf("t"));
    EXPECT_LT(deliver(producer, "t", error), 25);
    EXPECT_FALSE(error) << error.message();
  });
}

TEST_F(ClientCases, ProducerFindsTopicCreatedWithinMaxBlock) {
  start();
  play([&] {
    TextProducer producer(config({{"metadata.max.idle.ms", "5000"}, {"max.block.ms", "60000"}}));
    world_.in(15s, [&] { cluster_->createTopic("late", 1); });
    Error error;
    EXPECT_LT(deliver(producer, "late", error), 20);
    EXPECT_FALSE(error) << error.message();
  });
}

TEST_F(ClientCases, FollowerFetchingContinuesAfterPreferredReplicaExpires) {
  start({.hasRacks = true});
  cluster_->createTopic("t", 1);
  std::int64_t written = 0;
  world_.start("writer", [&] {
    TextProducer producer(config());
    for (; world_.sinceStart() < 330s; ++written) {
      producer.send({.topic = "t", .value = "x"}, nullptr);
      world_.sleep(100ms);
    }
    producer.flush();
  });
  play([&] {
    const int follower = leaderOf("t") % 3 + 1;
    TextConsumer consumer(readerConfig({{"client.rack", std::to_string(follower)}}));
    consumer.assign({{"t", 0}});
    std::int64_t read = 0;
    while (world_.sinceStart() < 332s) read += static_cast<std::int64_t>(consumer.poll(100ms).count());
    EXPECT_EQ(read, written);
  });
  EXPECT_LT(requests(), 15'000U) << "should not send requests in a busy loop";
}

TEST_F(ClientCases, AConsumerKeepsReadingAfterEachRestartOfItsBroker) {
  start({.brokers = 1});
  cluster_->createTopic("t", 1);
  play([&] {
    TextConsumer consumer(readerConfig());
    consumer.assign({{"t", 0}});
    TextProducer producer(config({{"linger.ms", "0"}}));
    for (int restart = 0; restart < 12; ++restart) {
      cluster_->crash(1);
      world_.sleep(30ms);
      cluster_->restart(1);
      Error error;
      (void)deliver(producer, "t", error);
      EXPECT_FALSE(error) << error.message();
      std::size_t read = 0;
      for (int polls = 0; polls < 30 && read == 0; ++polls) read = consumer.poll(100ms).count();
      EXPECT_EQ(read, 1U) << "restart " << restart;
    }
  });
}

TEST_F(ClientCases, AMemberKeepsItsPartitionsWhenALoadBalancerForgetsItsConnections) {
  start({.brokers = 1});
  cluster_->createTopic("t", 3);
  play([&] {
    TextConsumer consumer(readerConfig({{"group.id", "g"}}));
    int losses = 0;
    consumer.subscribe({"t"}, {.onPartitionsLost = [&](const auto&) { ++losses; }});
    readFor(consumer, 5s);

    cluster_->broker(1).link().forgetAll(/*staysSilent=*/true);
    fill("t");
    EXPECT_EQ(readFor(consumer, 35s).size(), 3U);
    readFor(consumer, 1min);
    EXPECT_EQ(losses, 0);
    consumer.close();
  });
}

TEST_F(ClientCases, AFailoverDoesNotWaitOnIdleConnectionsThatANatHasForgotten) {
  start();
  cluster_->createTopic("t", 1);
  play([&] {
    TextConsumer consumer(readerConfig());
    consumer.assign({{"t", 0}});
    for (int moves = 0; moves < 6; ++moves) {  // leaves connections to the other brokers
      cluster_->moveLeader("t", 0);
      readFor(consumer, 2s);
    }
    readFor(consumer, 4min);

    const int leader = leaderOf("t");
    for (int id = 1; id <= 3; ++id) {
      if (id != leader) cluster_->broker(id).link().forgetAll(/*staysSilent=*/true);
    }
    cluster_->crash(leader);
    fill("t");
    EXPECT_EQ(readFor(consumer, 5s).size(), 1U);
  });
}

TEST_F(ClientCases, ProducerReconnectsAfterAnyAllocationFailure) {
  start();
  cluster_->createTopic("t", 1);
  play([&] {
    TextProducer producer(config({{"linger.ms", "0"}, {"connections.max.idle.ms", "1000"}}));
    Error error;
    deliver(producer, "t", error);
    for (std::uint32_t allocation = 0; allocation < 40 && !error; ++allocation) {
      world_.sleep(2s);
      Memory::failAfter(allocation);
      try {
        producer.send({.topic = "t", .value = "x"}, nullptr);
      } catch (const std::bad_alloc&) {
      }
      Memory::disarm();
      EXPECT_LT(deliver(producer, "t", error), 1.0) << "allocation " << allocation;
    }
    EXPECT_FALSE(error);
  });
}

TEST_F(ClientCases, EveryRecordGetsOneResultAfterAnAllocationFailsOnTheIoThread) {
  start();
  cluster_->createTopic("t", 3);
  play([&] {
    int failedProducers = 0;
    for (std::uint32_t allocation = 0; allocation < 150; ++allocation) {
      TextProducer producer(config({{"batch.size", "0"}, {"linger.ms", "0"}}));
      std::vector<int> results(12, 0);
      producer.send({.topic = "t"}, [=](const RecordMetadata&, const Error&) { Memory::failAfter(allocation); });
      for (int& count : results) {
        producer.send({.topic = "t"}, [&count](const RecordMetadata&, const Error& error) {
          ++count;
          EXPECT_TRUE(!error || error.fatal());
        });
      }
      try {
        producer.flush();
      } catch (const KafkaException& thrown) {
        failedProducers += thrown.error().fatal() ? 1 : 0;
      }
      EXPECT_EQ(results, std::vector<int>(12, 1)) << "allocation " << allocation;
      producer.close();
      Memory::disarm();
    }
    EXPECT_GT(failedProducers, 0);
  });
}

TEST_F(ClientCases, MemberPastMaxPollIntervalReturnsNothingWhileIoThreadIsStalled) {
  start({.brokers = 1});
  cluster_->createTopic("t", 2);
  play([&] {
    fill("t");
    Duration stall{};
    Config settings = readerConfig({{"group.id", "g"},
                                    {"max.poll.records", "1"},
                                    {"max.poll.interval.ms", "3000"},
                                    {"request.timeout.ms", "1000"}});
    settings.setLogger([&](LogLevel, std::string_view) { world_.sleep(std::exchange(stall, {})); });
    TextConsumer consumer(settings);
    consumer.subscribe({"t"});
    ASSERT_FALSE(consumer.poll(5s).empty());
    world_.sleep(1s);  // the second record is buffered
    stall = 10s;
    cluster_->broker(1).link().resetAll("Connection reset by peer");  // the I/O thread logs it
    world_.sleep(4s);
    EXPECT_TRUE(consumer.poll(0s).empty());
    EXPECT_TRUE(consumer.poll(0s).empty());
    world_.sleep(10s);
    EXPECT_FALSE(consumer.poll(60s).empty());  // the consumer has rejoined
  });
}

TEST_F(ClientCases, PrefersUntriedBrokerOverFrozenOne) {
  start({.brokers = 2});
  cluster_->createTopic("t", 1);
  play([&] {
    cluster_->freeze(2);
    world_.sleep(1s);
    for (int attempt = 0; attempt < 30; ++attempt) {
      TextProducer producer(config({{"request.timeout.ms", "1000"}}));
      Error error;
      EXPECT_LT(deliver(producer, "t", error), 2.0) << "attempt " << attempt;
    }
  });
}

TEST_F(ClientCases, MaximumDurationMeansNoLimit) {
  start({.brokers = 1});
  cluster_->createTopic("t", 1);
  for (const char* key : {"max.block.ms", "metadata.max.age.ms", "metadata.max.idle.ms", "linger.ms"}) {
    const std::uint64_t before = requests();
    play([&] {
      TextProducer producer(config({{key, "9223372036854775807"}, {"delivery.timeout.ms", "2147483647"}}));
      for (int i = 0; i < 3; ++i) {
        Error error;
        EXPECT_LT(deliver(producer, "t", error), 1) << key;
        EXPECT_FALSE(error) << key << ": " << error.message();
        world_.sleep(500ms);
      }
    });
    EXPECT_LT(requests() - before, 20U) << key;
  }
}

TEST_F(ClientCases, LogsUnknownTopicAssignmentAndUnreachableBrokerPromptly) {
  start({.brokers = 1});
  cluster_->createTopic("t", 2);
  std::string lines;
  const auto logged = [&] {
    return readerConfig({{"group.id", "g"}}).setLogger([&](LogLevel, std::string_view line) {
      lines.append(line).append("\n");
    });
  };
  play([&] {
    {
      TextConsumer consumer(logged());
      consumer.assign({{"nosuch", 0}});
      EXPECT_TRUE(consumer.poll(7s).empty());
      EXPECT_NE(lines.find("cannot find topic nosuch"), std::string::npos) << lines;
    }
    {
      TextConsumer consumer(logged());
      consumer.subscribe({"t"});
      for (int polls = 0; polls < 100 && consumer.assignment().empty(); ++polls) (void)consumer.poll(100ms);
      EXPECT_NE(lines.find("assigned in generation 1: t-0 t-1"), std::string::npos) << lines;
    }
    cluster_->broker(1).link().cut();
    TextConsumer consumer(logged());
    consumer.assign({{"t", 0}});
    EXPECT_TRUE(consumer.poll(1s).empty());
    EXPECT_NE(lines.find("cannot reach broker-1:9092"), std::string::npos) << lines;
    cluster_->broker(1).link().heal();
  });
}

struct CallbackListener final : RebalanceListener {
  void onPartitionsAssigned(const TopicPartitions&) override {}
  void onPartitionsRevoked(const TopicPartitions&) override {
    ++revocations;
    if (revocations < 5) revoked();  // limits the recursion
  }
  std::function<void()> revoked = [] {};
  int revocations = 0;
};

/// Listeners and callbacks that call their own consumer. Threading: use only on the simulation's thread.
class ListenerCases : public ClientCases {
 protected:
  void SetUp() override {
    start({.brokers = 1});
    cluster_->createTopic("t", 1);
  }
  /// Returns the only member of a new group, after it has read the topic.
  TextConsumer member() {
    fill("t");
    ++groups_;
    TextConsumer consumer(readerConfig({{"group.id", std::to_string(groups_)}, {"enable.auto.commit", "false"}}));
    listener_ = std::make_shared<CallbackListener>();
    consumer.subscribe({"t"}, listener_);
    EXPECT_FALSE(consumer.poll(30s).empty());
    return consumer;
  }
  std::shared_ptr<CallbackListener> listener_;
  int groups_ = 0;
};

TEST_F(ListenerCases, ACommitInsideUnsubscribeIsStored) {
  play([&] {
    TextConsumer consumer = member();
    listener_->revoked = [&] { consumer.commitSync(); };
    consumer.unsubscribe();
    OffsetMap committed = consumer.committed({{"t", 0}});
    EXPECT_EQ((committed[{"t", 0}].offset), 1);
  });
}

TEST_F(ListenerCases, UnsubscribeTakesEffectEvenIfListenerThrows) {
  play([&] {
    TextConsumer consumer = member();
    listener_->revoked = [] { throw std::logic_error("of the listener"); };
    EXPECT_THROW(consumer.unsubscribe(), std::logic_error);
    EXPECT_TRUE(consumer.subscription().empty());
  });
}

TEST_F(ListenerCases, AListenerThatUnsubscribesOrClosesIsCalledOnce) {
  using Step = void (*)(TextConsumer&);
  const Step unsubscribe = [](TextConsumer& consumer) { consumer.unsubscribe(); };
  const Step close = [](TextConsumer& consumer) { consumer.close(); };
  const Step rebalance = [](TextConsumer& consumer) {
    consumer.enforceRebalance();
    EXPECT_TRUE(consumer.poll(1s).empty());
  };
  play([&] {
    for (const Step outer : {rebalance, unsubscribe, close}) {
      for (const Step inner : {unsubscribe, close}) {
        TextConsumer consumer = member();
        listener_->revoked = [&] { inner(consumer); };
        const TimePoint began = world_.now();
        outer(consumer);
        consumer.close();
        EXPECT_EQ(listener_->revocations, 1) << "case " << groups_;
        EXPECT_LT(world_.now() - began, 5s) << "case " << groups_;
      }
    }
  });
}

TEST_F(ListenerCases, ACallEndsWhenItsCallbackClosesTheConsumer) {
  using Step = void (*)(TextConsumer&);
  const Step poll = [](TextConsumer& consumer) { EXPECT_TRUE(consumer.poll(1min).empty()); };
  const Step commit = [](TextConsumer& consumer) { EXPECT_THROW(consumer.commitSync(), IllegalStateException); };
  const Step close = [](TextConsumer& consumer) { consumer.close(); };
  play([&] {
    for (const Step call : {poll, commit, close}) {
      TextConsumer consumer = member();
      consumer.commitAsync([&](const OffsetMap&, const Error&) { consumer.close(); });
      world_.sleep(1s);
      const TimePoint began = world_.now();
      call(consumer);
      EXPECT_LT(world_.now() - began, 5s) << "case " << groups_;
    }
  });
}

TEST_F(ClientCases, AConsumerThatHasNotPolledDoesNotHoldUpItsGroup) {
  start({.brokers = 1});
  cluster_->createTopic("t", 1);
  play([&] {
    fill("t");
    TextConsumer idle(readerConfig({{"group.id", "g"}}));
    TextConsumer busy(readerConfig({{"group.id", "g"}}));
    idle.subscribe({"t"});
    world_.sleep(10s);
    busy.subscribe({"t"});
    EXPECT_FALSE(busy.poll(8s).empty());
  });
}

TEST_F(ClientCases, PartitionsForUsesCurrentMetadata) {
  start({.brokers = 1});
  play([&] {
    TextConsumer consumer(readerConfig());
    const TimePoint began = world_.now();
    for (int i = 0; i < 20; ++i) EXPECT_TRUE(consumer.partitionsFor("t").empty());
    EXPECT_LT(world_.now() - began, 3s);
    cluster_->createTopic("t", 3);
    world_.sleep(30ms);
    EXPECT_EQ(consumer.partitionsFor("t").size(), 3U);

    TextProducer producer(config());
    EXPECT_EQ(producer.partitionsFor("t").size(), 3U);
    world_.sleep(11min);  // past metadata.max.idle.ms and the refresh after it
    EXPECT_EQ(producer.partitionsFor("t").size(), 3U);
  });
}

TEST_F(ClientCases, ConsumerTimeoutsNameTheUnreachableBroker) {
  start({.brokers = 1});
  cluster_->broker(1).link().cut();
  play([&] {
    const TopicPartition partition{"t", 0};
    TextConsumer consumer(readerConfig({{"group.id", "g"}, {"default.api.timeout.ms", "15000"}}));
    consumer.assign({partition});
    const std::function<void()> calls[] = {
        [&] { (void)consumer.partitionsFor("t"); },     [&] { (void)consumer.listTopics(); },
        [&] { (void)consumer.position(partition); },    [&] { (void)consumer.endOffsets({partition}); },
        [&] { (void)consumer.committed({partition}); }, [&] { consumer.commitSync({{partition, {.offset = 1}}}); }};
    for (const auto& call : calls) {
      try {
        call();
        ADD_FAILURE() << "the call should have timed out";
      } catch (const TimeoutException& timeout) {
        EXPECT_NE(std::string(timeout.what()).find("broker-1:9092"), std::string::npos) << timeout.what();
      }
    }
  });
}

TEST_F(ClientCases, CloseWithoutAcksWaitsUntilAPausedBrokerHasReadEverything) {
  start({.brokers = 1, .noticesWithin = 10s});
  cluster_->createTopic("t", 1);
  play([&] {
    TextProducer producer(config({{"acks", "0"}, {"send.buffer.bytes", "65536"}}));
    (void)producer.send({.topic = "t", .value = "x"}).get();
    cluster_->freeze(1);
    world_.in(2s, [&] { cluster_->thaw(1); });
    for (int i = 0; i < 500; ++i) producer.send({.topic = "t", .value = std::string(1000, 'x')}, nullptr);
    producer.close();
    EXPECT_EQ(cluster_->image().topic("t")->partitions.front().log->end(), 501);
  });
}

TEST_F(ClientCases, AProducerWithoutAcksLeavesAFrozenLeader) {
  start();
  cluster_->createTopic("t", 1);
  play([&] {
    TextProducer producer(config({{"acks", "0"}, {"send.buffer.bytes", "65536"}, {"request.timeout.ms", "2000"}}));
    (void)producer.send({.topic = "t", .value = "x"}).get();
    world_.sleep(2s);
    cluster_->freeze(leaderOf("t"));
    for (int i = 0; i < 500; ++i) producer.send({.topic = "t", .value = std::string(1000, 'x')}, nullptr);
    world_.sleep(10s);
    EXPECT_GT(cluster_->image().topic("t")->partitions.front().log->end(), 400);
  });
}

TEST_F(ClientCases, AFailedConnectionAttemptUsesNoRetry) {
  start({.brokers = 1});
  cluster_->createTopic("t", 1);
  play([&] {
    TextProducer producer(config({{"acks", "1"}, {"retries", "0"}}));
    (void)producer.partitionsFor("t");
    world_.sleep(1s);
    cluster_->broker(1).link().refuse();
    world_.sleep(1s);
    world_.in(3s, [&] { cluster_->broker(1).link().listen(); });
    Error error;
    deliver(producer, "t", error);
    EXPECT_FALSE(error) << error.message();
  });
}

TEST_F(ClientCases, ABatchLeavesAnUnreachableLeaderInTimeAndInOrder) {
  start();
  cluster_->createTopic("t", 1);
  play([&] {
    const int old = leaderOf("t");
    TextProducer producer(config({{"acks", "1"},
                                  {"retries", "0"},
                                  {"request.timeout.ms", "2000"},
                                  {"delivery.timeout.ms", "6000"},
                                  {"metadata.max.age.ms", "200"}}));
    (void)producer.partitionsFor("t");
    cluster_->broker(old).link().refuse();
    world_.sleep(3s);
    cluster_->broker(old).link().cut();
    Offsets offsets(2, -1);
    producer.send({.topic = "t"}, [&](const RecordMetadata& where, const Error&) { offsets[0] = where.offset; });
    world_.sleep(100ms);
    cluster_->moveLeader("t", 0);
    world_.sleep(1s);
    producer.send({.topic = "t"}, [&](const RecordMetadata& where, const Error&) { offsets[1] = where.offset; });
    producer.flush();
    EXPECT_EQ(offsets, (Offsets{0, 1}));
  });
}

TEST_F(ClientCases, AKeyGoesToOnePartitionAfterItsIdleTopicHasGrown) {
  start();
  for (const char* topic : {"t", "u"}) cluster_->createTopic(topic, 1);
  play([&] {
    TextProducer producer(config({{"metadata.max.idle.ms", "5000"}, {"metadata.max.age.ms", "1000"}}));
    for (const char* topic : {"t", "u"}) (void)producer.partitionsFor(topic);
    world_.sleep(9s);
    for (const char* topic : {"t", "u"}) cluster_->addPartitions(topic, 7);
    world_.sleep(4s);
    const std::int32_t right = TextProducer(config()).send({.topic = "t", .key = "order-1"}).get().partition;
    EXPECT_NE(right, 0);
    std::vector<std::int32_t> partitions;
    producer.send({.topic = "t", .key = "order-1"}, [&](const RecordMetadata& first, const Error&) {
      partitions.push_back(first.partition);
      // A callback cannot wait for the metadata.
      producer.send({.topic = "u", .key = "order-1"},
                    [&](const RecordMetadata& second, const Error&) { partitions.push_back(second.partition); });
    });
    world_.sleep(1s);
    EXPECT_EQ(partitions, (std::vector{right, right}));
  });
}

TEST_F(ClientCases, ALingeringBatchKeepsItsTopicInUse) {
  start();
  cluster_->createTopic("t", 1);
  play([&] {
    TextProducer producer(
        config({{"metadata.max.idle.ms", "5000"}, {"metadata.max.age.ms", "1000"}, {"linger.ms", "10000"}}));
    std::int64_t offset = -1;
    producer.send({.topic = "t"}, [&](const RecordMetadata& where, const Error&) { offset = where.offset; });
    world_.sleep(8s);
    EXPECT_FALSE(producer.trySend({.topic = "t"}, nullptr));
    cluster_->moveLeader("t", 0);
    world_.sleep(4s);
    EXPECT_EQ(offset, 0);
  });
}

/// Topic t has three records. The group g starts at the second.
class NewerEpoch : public ClientCases {
 protected:
  NewerEpoch() {
    start();
    cluster_->createTopic("t", 1);
  }
  void write() {
    world_.sleep(1s);
    for (int i = 0; i < 3; ++i) fill("t");
  }
  void commit(std::int32_t epoch) { TextConsumer(member()).commitSync({{{"t", 0}, {1, epoch}}}); }
  /// Elects a new leader in secret from the old one, and returns the settings of a client that starts at the old one.
  Config deposeLeader() {
    const int old = leaderOf("t");
    if (cluster_->image().coordinator == old) cluster_->moveCoordinator();
    world_.sleep(1s);
    cluster_->broker(old).condition.missesUpdates = true;
    cluster_->moveLeader("t", 0);
    world_.sleep(1s);
    return member().set("bootstrap.servers", cluster_->hostOf(old) + ":9092");
  }
  /// A replica that cannot be asked might know the epoch.
  void crashAFollower() {
    cluster_->crash(leaderOf("t") % 3 + 1);
    world_.sleep(1s);
  }
  Config member() { return config({{"group.id", "g"}, {"enable.auto.commit", "false"}}); }
};

TEST_F(NewerEpoch, ADeposedLeaderResetsNoCommittedOffset) {
  play([&] {
    write();
    TextConsumer consumer(deposeLeader());
    commit(1);
    consumer.assign({{"t", 0}});
    EXPECT_EQ(readFor(consumer, 2s), (Offsets{1, 2}));
  });
}

TEST_F(NewerEpoch, ASeekToTheCommittedOffsetKeepsItsEpochInMind) {
  play([&] {
    write();
    TextConsumer consumer(deposeLeader());
    commit(1);
    const std::int64_t offset = consumer.committed({{"t", 0}}).at({"t", 0}).offset;
    consumer.assign({{"t", 0}});
    consumer.seek({"t", 0}, offset);
    int staleFetches = 0;
    cluster_->onFetch = [&](const Request& request, const FetchSession&) {
      const auto fetch = request.body<protocol::FetchRequest>();
      if (!fetch->topics.empty() && fetch->topics.at(0).partitions.at(0).currentLeaderEpoch < 1) ++staleFetches;
    };
    EXPECT_EQ(readFor(consumer, 2s), (Offsets{1, 2}));
    EXPECT_EQ(staleFetches, 0);
    cluster_->onFetch = [](const Request&, const FetchSession&) {};
  });
}

TEST_F(NewerEpoch, TimeAloneDoesNotMakeADeposedLeaderCurrent) {
  play([&] {
    write();
    const int old = leaderOf("t");
    TextConsumer consumer(deposeLeader());
    for (const auto& broker : cluster_->brokers()) {
      if (broker->id() != old) broker->link().refuse();
    }
    consumer.assign({{"t", 0}});
    consumer.seek({"t", 0}, OffsetAndMetadata{1, 1});
    EXPECT_EQ(readFor(consumer, 3min), Offsets());
    for (const auto& broker : cluster_->brokers()) broker->link().listen();
    EXPECT_EQ(readFor(consumer, 5s), (Offsets{1, 2}));
  });
}

TEST_F(NewerEpoch, AMirrorContinuesAtTheCommittedOffsetOnceAllBrokersAgree) {
  play([&] {
    write();
    commit(7);
    TextConsumer consumer(member());
    consumer.assign({{"t", 0}});
    EXPECT_EQ(readFor(consumer, 1s), (Offsets{1, 2}));
  });
}

TEST_F(NewerEpoch, AMirrorWithoutAReplicaContinuesLaterEvenIfItsCoordinatorDies) {
  play([&] {
    crashAFollower();
    write();
    commit(7);
    TextConsumer consumer(member());
    consumer.assign({{"t", 0}});
    EXPECT_EQ(readFor(consumer, 20s), Offsets());
    cluster_->crash(cluster_->image().coordinator);
    EXPECT_EQ(readFor(consumer, 15s), (Offsets{1, 2}));
  });
}

TEST_F(NewerEpoch, AnOffsetStaysOutOfRangeIfTheLogGrowsDuringTheWait) {
  play([&] {
    crashAFollower();
    commit(7);
    std::map<std::string, TextConsumer> consumers;
    for (const char* policy : {"earliest", "latest", "none"}) {
      TextConsumer& consumer = consumers.try_emplace(policy, member().set("auto.offset.reset", policy)).first->second;
      consumer.assign({{"t", 0}});
      readFor(consumer, 1s);
    }
    write();
    EXPECT_EQ(readFor(consumers.at("earliest"), 35s), (Offsets{0, 1, 2}));
    EXPECT_EQ(readFor(consumers.at("latest"), 1s), (Offsets{0, 1, 2}));
    EXPECT_THROW((void)consumers.at("none").poll(1s), OffsetOutOfRangeException);
  });
}

TEST_F(NewerEpoch, ARecreatedTopicDoesNotHangAConsumerThatKeepsSeeking) {
  play([&] {
    cluster_->moveLeader("t", 0);
    cluster_->deleteTopic("t");
    cluster_->createTopic("t", 1);
    write();
    crashAFollower();
    TextConsumer consumer(config());
    consumer.assign({{"t", 0}});
    Offsets offsets;
    for (int seeks = 0; seeks < 4; ++seeks) {
      consumer.seek({"t", 0}, OffsetAndMetadata{1, 1});
      offsets = readFor(consumer, 10s);
    }
    EXPECT_EQ(offsets, (Offsets{1, 2}));
  });
}

TEST_F(ClientCases, AMemberKeepsItsIdAndPartitionsAfterAnUnexpectedError) {
  using enum protocol::ApiKey;
  start();
  cluster_->createTopic("t", 1);
  play([&] {
    TextConsumer consumer(readerConfig({{"group.id", "g"}, {"partition.assignment.strategy", "cooperative-sticky"}}));
    consumer.subscribe({"t"});
    readFor(consumer, 5s);
    const std::string id = consumer.groupMetadata().memberId;
    for (const protocol::ApiKey api : {Heartbeat, JoinGroup, SyncGroup, FindCoordinator}) {
      SCOPED_TRACE(protocol::apiInfo(api).name);
      errors_ = 0;
      cluster_->denials[api] = api == JoinGroup ? ErrorCode::IllegalGeneration : ErrorCode::UnknownServerError;
      if (api == JoinGroup || api == SyncGroup) consumer.enforceRebalance();
      if (api == FindCoordinator) cluster_->moveCoordinator();
      const std::uint64_t before = requests();
      readFor(consumer, 5s);
      EXPECT_LT(requests() - before, 200U);
      EXPECT_EQ(errors_ > 0, api != Heartbeat);
      EXPECT_EQ(consumer.assignment().size(), 1U);
      cluster_->denials.clear();
      fill("t");
      EXPECT_EQ(readFor(consumer, 5s).size(), 1U);
      EXPECT_EQ(consumer.groupMetadata().memberId, id);
    }
  });
}

TEST_F(ClientCases, TheLagFollowsTheLatestEndAndIsUnknownPastIt) {
  start();
  cluster_->createTopic("t", 1);
  play([&] {
    const TopicPartition partition{"t", 0};
    for (const char* level : {"read_uncommitted", "read_committed"}) {
      TextConsumer consumer(config({{"isolation.level", level}}));
      consumer.assign({partition});
      readFor(consumer, 2s);
      EXPECT_EQ(consumer.currentLag(partition), 0);
      consumer.pause({partition});
      readFor(consumer, 2s);
      for (int i = 0; i < 3; ++i) fill("t");
      consumer.seek(partition, consumer.position(partition) + 1);
      EXPECT_EQ(consumer.currentLag(partition), std::nullopt);
      world_.sleep(1s);
      EXPECT_EQ(consumer.currentLag(partition), 2);
      fill("t");
      (void)consumer.endOffsets({partition});
      (void)consumer.beginningOffsets({partition});
      EXPECT_EQ(consumer.currentLag(partition), 3);
    }
  });
}

TEST_F(ClientCases, NoHandlerStartsAfterTheMachineHasSleptUntilAHeartbeatSucceeds) {
  start({.brokers = 1});
  cluster_->createTopic("t", 1);
  play([&] {
    for (int i = 0; i < 2; ++i) fill("t");
    ParallelConsumer<std::string, std::string> consumer(readerConfig({{"group.id", "g"}}),
                                                        {.ordering = Ordering::Partition});
    std::vector<TimePoint> starts;
    consumer.run({"t"}, [&](const ConsumerRecord<std::string, std::string>& record) {
      starts.push_back(world_.now());
      if (record.offset == 1) {
        consumer.stop();
        return;
      }
      world_.wakeAfter(2min);
      cluster_->broker(1).link().cut();
      world_.in(4s, [&] { cluster_->broker(1).link().heal(); });
    });
    EXPECT_GE(starts.at(1) - starts.at(0), 4s);
  });
}

TEST_F(ClientCases, NoHandlerStartsWhileARebalanceMayHaveTimedOut) {
  start({.brokers = 1});
  cluster_->createTopic("t", 1);
  play([&] {
    for (int i = 0; i < 2; ++i) fill("t");
    ParallelConsumer<std::string, std::string> consumer(
        readerConfig({{"group.id", "g"}, {"max.poll.interval.ms", "5000"}, {"session.timeout.ms", "45000"}}),
        {.ordering = Ordering::Partition});
    std::vector<TimePoint> starts;
    consumer.run({"t"}, [&](const ConsumerRecord<std::string, std::string>& record) {
      starts.push_back(world_.now());
      if (record.offset == 1) {
        consumer.stop();
        return;
      }
      cluster_->broker(1).link().cut();
      world_.in(10s, [&] { cluster_->broker(1).link().heal(); });
      world_.sleep(6s);
    });
    EXPECT_GE(starts.at(1) - starts.at(0), 10s);
  });
}

TEST_F(ClientCases, AParallelConsumerNeedsFewRoundTripsForABacklog) {
  constexpr int kRecords = 1600;  // 16 MB
  start({.brokers = 1});
  int fetches = 0;
  cluster_->onFetch = [&](const Request&, const FetchSession&) { ++fetches; };
  play([&] {
    for (const auto& [partitions, mostFetches] : {std::pair(1, 20), std::pair(8, 8)}) {
      const std::string topic = "t" + std::to_string(partitions);
      cluster_->createTopic(topic, partitions);
      TextProducer producer(config({{"batch.size", "16384"}}));
      for (int i = 0; i < kRecords; ++i)
        producer.send({.topic = topic, .partition = i % partitions, .value = std::string(10'000, 'x')}, nullptr);
      producer.flush();

      fetches = 0;
      int handled = 0;
      ParallelConsumer<std::string, std::string> consumer(readerConfig({{"group.id", topic}}));
      consumer.run({topic}, [&](const ConsumerRecord<std::string, std::string>&) {
        if (++handled == kRecords) consumer.stop();
      });
      EXPECT_LE(fetches, mostFetches) << topic;
    }
  });
}

TEST_F(ClientCases, AParallelConsumerRenewsAnIdleOffsetEveryHour) {
  start({.brokers = 1});
  cluster_->createTopic("t", 1);
  int renewals = 0;
  cluster_->onCommit = [&](const ObservedCommit&) { renewals += world_.sinceStart() > 1min ? 1 : 0; };
  play([&] {
    fill("t");
    ParallelConsumer<std::string, std::string> consumer(
        readerConfig({{"group.id", "g"}, {"fetch.max.wait.ms", "20000"}}));
    consumer.run({"t"}, [&](const ConsumerRecord<std::string, std::string>&) {
      world_.sleep(61min);
      EXPECT_EQ(renewals, 1);
      consumer.stop();
    });
  });
}

TEST_F(ClientCases, ABurstOfCommitsSlowsTheCallerDownAndNoneFails) {
  start({.brokers = 1});
  cluster_->createTopic("t", 1);
  play([&] {
    constexpr int kCommits = 12'000;
    int stored = 0;
    TextConsumer consumer(config({{"group.id", "g"}}));
    consumer.commitSync({{{"t", 0}, {0}}});
    for (int i = 0; i < kCommits; ++i)
      consumer.commitAsync({{{"t", 0}, {0}}}, [&](const auto&, const Error& error) { stored += error ? 0 : 1; });
    EXPECT_GT(stored, 0);
    consumer.commitSync(OffsetMap());
    EXPECT_EQ(stored, kCommits);
  });
}

TEST_F(ClientCases, ABacklogOfThrottledCommitsDoesNotHoldBackTheHeartbeats) {
  start({.brokers = 1});
  cluster_->createTopic("t", 1);
  play([&] {
    fill("t");
    TextConsumer consumer(readerConfig({{"group.id", "g"}}));
    consumer.subscribe({"t"});
    ASSERT_FALSE(consumer.poll(30s).empty());
    cluster_->broker(1).condition = {.throttleOnceIn = 1, .throttleFor = 1s};
    for (int i = 0; i < 300; ++i) consumer.commitAsync();
    EXPECT_TRUE(consumer.poll(60s).empty());
    EXPECT_NO_THROW(consumer.commitSync(10s));
  });
}

TEST_F(ClientCases, ASendOutlastsAnUnexpectedErrorInItsTopicsMetadata) {
  start();
  cluster_->createTopic("t", 1);
  play([&] {
    cluster_->denials[protocol::ApiKey::Metadata] = ErrorCode::InvalidReplicationFactor;
    world_.in(1s, [&] { cluster_->denials.clear(); });
    TextProducer producer(config());
    Error error;
    EXPECT_LT(deliver(producer, "t", error), 3);
    EXPECT_FALSE(error) << error;
  });
}

TEST_F(ClientCases, CloseFailsASendThatWaitsForMemory) {
  start({.brokers = 1});
  cluster_->createTopic("t", 1);
  play([&] {
    TextProducer producer(config({{"buffer.memory", "1000"}, {"batch.size", "1000"}}));
    Error error;
    deliver(producer, "t", error);
    cluster_->freeze(1);
    world_.in(10s, [&] { cluster_->thaw(1); });
    world_.start("closer", [&] {
      world_.sleep(1s);
      producer.close();
    });
    const TimePoint began = world_.now();
    producer.send({.topic = "t", .value = std::string(700, 'x')}, nullptr);
    producer.send({.topic = "t", .value = std::string(700, 'x')}, [&](const auto&, const Error& why) { error = why; });
    EXPECT_LT(world_.now() - began, 2s);
    EXPECT_EQ(error.code(), ErrorCode::Closed);
    world_.sleep(20s);
  });
}

TEST_F(ClientCases, CloseWaitsForACommitThatOutlastsTheRequestTimeout) {
  start({.brokers = 1});
  cluster_->createTopic("t", 1);
  play([&] {
    TextProducer producer(
        config({{"transactional.id", "x"}, {"request.timeout.ms", "1000"}, {"max.block.ms", "2000"}}));
    producer.initTransactions();
    producer.beginTransaction();
    Error error;
    deliver(producer, "t", error);
    cluster_->freeze(1);
    world_.in(10s, [&] { cluster_->thaw(1); });
    const TimePoint began = world_.now();
    EXPECT_THROW(producer.commitTransaction(), TimeoutException);
    producer.close();
    EXPECT_TRUE(world_.now() - began >= 10s && world_.now() - began < 15s);
  });
}

TEST_F(ClientCases, AnOffsetLookupReportsADeniedTopicOrAFailedHandshakeAtOnce) {
  start();
  play([&] {
    cluster_->denials[protocol::ApiKey::Metadata] = ErrorCode::TopicAuthorizationFailed;
    try {
      ADD_FAILURE() << TextConsumer(config()).endOffsets({{"a", 0}, {"b", 0}}).size();
    } catch (const KafkaException& e) {
      EXPECT_EQ(TopicAuthorizationException(e.error()).unauthorizedTopics(), (std::set<std::string>{"a", "b"}));
    }
    cluster_->failHandshakes(ErrorCode::TlsFailed);
    EXPECT_THROW((void)TextConsumer(config()).endOffsets({{"a", 0}}), SslAuthenticationException);
  });
}

TEST_F(ClientCases, APatternJoinsWithoutAMatchAndUsesNoOldMetadata) {
  start();
  cluster_->createTopic("other", 1);
  play([&] {
    TextConsumer consumer(readerConfig({{"group.id", "g"}}));
    consumer.subscribePattern("t.*");
    readFor(consumer, 10s);
    EXPECT_NE(consumer.groupMetadata().memberId, "");
    cluster_->addPartitions("other", 2);
    cluster_->createTopic("u", 1);
    fill("u");
    EXPECT_EQ(consumer.partitionsFor("other").size(), 3U);
    consumer.subscribePattern("u.*");
    EXPECT_EQ(readFor(consumer, 10s).size(), 1U);
  });
}

TEST_F(ClientCases, EveryCommitRunsTheCallbacksOfEarlierOnes) {
  start();
  cluster_->createTopic("t", 1);
  play([&] {
    int callbacks = 0;
    TextConsumer consumer(config({{"group.id", "g"}}));
    const OffsetMap offsets{{{"t", 0}, {0}}};
    const auto commit = [&] { consumer.commitAsync(offsets, [&](const auto&, const Error&) { ++callbacks; }); };
    commit();
    consumer.commitSync(OffsetMap());
    EXPECT_EQ(callbacks, 1);
    commit();
    world_.sleep(1s);
    commit();
    EXPECT_EQ(callbacks, 2);
    cluster_->denials[protocol::ApiKey::OffsetCommit] = ErrorCode::GroupAuthorizationFailed;
    EXPECT_THROW(consumer.commitSync(offsets), GroupAuthorizationException);
    EXPECT_EQ(callbacks, 3);
  });
}

TEST_F(ClientCases, LookupsAndTheLastCommitBackOffAndCloseEndsAfterTheRequestTimeout) {
  start();
  cluster_->createTopic("t", 1);
  play([&] {
    TextConsumer consumer(config({{"group.id", "g"}, {"request.timeout.ms", "5000"}}));
    cluster_->denials[protocol::ApiKey::Metadata] = ErrorCode::LeaderNotAvailable;
    EXPECT_THROW((void)consumer.partitionsFor("t", 5s), TimeoutException);
    EXPECT_LT(requests(), 20U);
    cluster_->denials = {{protocol::ApiKey::OffsetCommit, ErrorCode::CoordinatorLoadInProgress}};
    consumer.assign({{"t", 0}});
    (void)consumer.position({"t", 0});
    const std::uint64_t before = requests();
    const TimePoint began = world_.now();
    consumer.close(1min);
    EXPECT_LT(world_.now() - began, 6s);
    EXPECT_LT(requests() - before, 15U);
  });
}

TEST_F(ClientCases, CloseWaitsForTheListenersCommitAndEndsASessionWhoseFetchIsHeld) {
  struct Committer final : RebalanceListener {
    void onPartitionsAssigned(const TopicPartitions&) override {}
    void onPartitionsRevoked(const TopicPartitions&) override {
      consumer->commitAsync([this](const auto&, const Error& error) { result = error; });
    }
    TextConsumer* consumer = nullptr;
    Error result = ErrorCode::IllegalState;
  };
  start({.brokers = 1});
  cluster_->createTopic("t", 1);
  int closedSessions = 0;
  play([&] {
    TextConsumer consumer(config({{"group.id", "g"}, {"enable.auto.commit", "false"}}));
    const auto listener = std::make_shared<Committer>();
    listener->consumer = &consumer;
    consumer.subscribe({"t"}, listener);
    readFor(consumer, 10s);
    cluster_->onRequest = [&](const Request& request) {
      if (request.api() == protocol::ApiKey::Fetch && request.body<protocol::FetchRequest>()->sessionEpoch == -1)
        ++closedSessions;
    };
    cluster_->broker(1).link().cut();
    world_.in(2s, [&] { cluster_->broker(1).link().heal(); });
    consumer.close({.groupMembershipOperation = GroupMembershipOperation::RemainInGroup});
    EXPECT_FALSE(listener->result) << listener->result;
    EXPECT_EQ(closedSessions, 1);
  });
}

TEST_F(ClientCases, AListenersCommitLeavesTimeToLeaveWithinTheTimeoutOfClose) {
  start();
  cluster_->createTopic("t", 1);
  play([&] {
    TextConsumer consumer(readerConfig({{"group.id", "g"}, {"enable.auto.commit", "false"}}));
    consumer.subscribe({"t"}, {.onPartitionsRevoked = [&](const auto&) { consumer.commitSync(); }});
    readFor(consumer, 5s);
    int leaves = 0;
    cluster_->onRequest = [&](const Request& request) { leaves += request.api() == protocol::ApiKey::LeaveGroup; };
    cluster_->denials[protocol::ApiKey::OffsetCommit] = ErrorCode::CoordinatorLoadInProgress;

    const TimePoint begun = world_.now();
    EXPECT_THROW(consumer.close(6s), TimeoutException);
    EXPECT_LT(world_.now() - begun, 6s);
    EXPECT_EQ(leaves, 1);
    cluster_->onRequest = [](const Request&) {};
  });
}

TEST_F(ClientCases, AConsumerThatDoesNotSubscribeNeedsNoValidGroupSettings) {
  start();
  play([&] {
    EXPECT_NO_THROW(TextConsumer(config({{"session.timeout.ms", "1000"}})));
    std::optional<TextConsumer> consumer;
    ASSERT_NO_THROW(consumer.emplace(config({{"group.id", "g"}, {"partition.assignment.strategy", ""}})));
    EXPECT_THROW(consumer->subscribe({"t"}), IllegalStateException);
  });
}

TEST_F(ClientCases, AnAdminOutlivesItsBootstrapBrokerAndHasAnIdOfItsOwn) {
  start();
  play([&] {
    const std::string all = cluster_->bootstrap();
    Admin admin(config({{"bootstrap.servers", all.substr(0, all.find(','))}}));
    EXPECT_NE(admin.metrics().front().tags, Admin(config()).metrics().front().tags);
    world_.sleep(1s);
    cluster_->crash(1);
    auto topics = admin.listTopics();
    world_.sleep(2min);
    EXPECT_NO_THROW(topics.get());
  });
}

TEST_F(ClientCases, WithAcksZeroACloseInACallbackLeavesTheLastRequestToTheNextClose) {
  start({.brokers = 1});
  cluster_->createTopic("t", 1);
  play([&] {
    TextProducer producer(config({{"acks", "0"}}));
    producer.send({.topic = "t"}, [&](const auto&, const Error&) { producer.close(); });
    world_.sleep(1s);
    const std::uint64_t before = requests();
    producer.close();
    EXPECT_EQ(requests(), before + 1);
  });
}

}  // namespace
}  // namespace klamm::sim
