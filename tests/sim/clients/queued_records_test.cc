// Records that wait in the producer for metadata or memory, in virtual time.

#include <gmock/gmock.h>
#include <klamm/producer.h>

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "sim/clients/fake_broker/cluster.h"
#include "sim/core/world.h"

namespace klamm::sim {
namespace {

using namespace std::chrono_literals;
using ::testing::Each;
using TextProducer = Producer<std::string, std::string>;

/// A producer with 100,000 bytes of memory and a max.block.ms of 6 s. Threading: only the simulation's thread.
class QueuedRecords : public ::testing::Test {
 protected:
  static constexpr int kMemory = 100'000;

  void play(const std::function<void(TextProducer&)>& app, int batchSize = 16384) {
    for (const char* topic : {"t", "u"}) cluster_.createTopic(topic, 1);
    world_.start("application", [&] {
      world_.sleep(1s);
      Config config{{"bootstrap.servers", cluster_.bootstrap()}, {"max.block.ms", "6000"}};
      config.setLogger({}, LogLevel::Error);
      TextProducer producer(config.set("buffer.memory", kMemory).set("batch.size", batchSize));
      app(producer);
    });
    EXPECT_EQ(world_.run(1h), World::StopReason::AllDone) << world_.waitingThreadNames();
  }
  static TextProducer::Record recordFor(const char* topic, std::size_t size = 3000) {
    return {.topic = topic, .value = std::string(size, 'x')};
  }
  /// Returns a callback that notes the result, in the order of the calls to this function.
  SendCallback noting(const std::string& topic) {
    const std::size_t index = offsets_[topic].size();
    offsets_[topic].push_back(kPending);
    return [this, topic, index](const RecordMetadata& sent, const Error& error) {
      offsets_[topic][index] = sent.offset;
      if (error) errors_.push_back(error.code());
    };
  }
  /// Returns false if the record is refused.
  bool queue(TextProducer& producer, const TextProducer::Record& record) {
    const std::string topic(record.topic);
    try {
      producer.sendOrQueue(record, noting(topic));
      return true;
    } catch (const WouldBlockException&) {
      offsets_[topic].pop_back();
      return false;
    }
  }
  void sendWhenRoom(TextProducer& producer, const TextProducer::Record& record) {
    detail::SendAccess::sendWhenRoom(producer, record, noting(std::string(record.topic)));
  }
  void expectStoredInOrder(const std::string& topic) {
    const std::vector<std::int64_t>& offsets = offsets_[topic];
    for (std::size_t i = 0; i < offsets.size(); ++i) ASSERT_EQ(offsets[i], static_cast<std::int64_t>(i)) << topic;
  }
  static double usedBytes(const TextProducer& producer) {
    const Metrics metrics = producer.metrics();
    return kMemory - std::ranges::find(metrics, "buffer-available-bytes", &Metric::name)->value;
  }

  static constexpr std::int64_t kPending = -2;
  World world_{1};
  Cluster cluster_{world_, {.brokers = 1}};
  std::map<std::string, std::vector<std::int64_t>> offsets_;
  std::vector<ErrorCode> errors_;
};

TEST_F(QueuedRecords, AMissingTopicTakesAQuarterOfTheMemoryAndHoldsUpNoOther) {
  const auto app = [&](TextProducer& producer) {
    const TimePoint start = world_.now();
    std::size_t queued = 0;
    while (queued < 100 && queue(producer, recordFor("typo"))) ++queued;
    EXPECT_GT(usedBytes(producer), kMemory / 5);
    EXPECT_LE(usedBytes(producer), kMemory / 4);
    EXPECT_FALSE(queue(producer, recordFor("t")));
    for (int i = 0; i < 100; ++i) sendWhenRoom(producer, recordFor("t"));
    world_.sleep(1s);
    EXPECT_TRUE(queue(producer, recordFor("t")));
    world_.sleep(1s);
    expectStoredInOrder("t");
    EXPECT_THAT(offsets_["typo"], Each(kPending));
    producer.flush();
    EXPECT_EQ(errors_, std::vector(queued, ErrorCode::RequestTimedOut));
    EXPECT_LT(world_.now() - start, 6100ms);
    EXPECT_EQ(usedBytes(producer), 0);
  };
  play(app, /*batchSize=*/kMemory);  // a whole batch does not fit beside the missing topic
}

TEST_F(QueuedRecords, ASingleRecordMayTakeMoreThanAQuarter) {
  play([&](TextProducer& producer) {
    EXPECT_TRUE(queue(producer, recordFor("t", 90'000)));
    EXPECT_FALSE(queue(producer, recordFor("u", 1)));
    EXPECT_TRUE(queue(producer, recordFor("u", kMemory)));
    EXPECT_EQ(errors_, std::vector{ErrorCode::MessageTooLarge}) << "it would never find room";
    producer.flush();
    expectStoredInOrder("t");
  });
}

TEST_F(QueuedRecords, AMissingPartitionHoldsUpNoOtherAndKeepsItsOrder) {
  play([&](TextProducer& producer) {
    TextProducer::Record early = recordFor("t");
    early.partition = 1;
    producer.sendOrQueue(early, noting("added"));
    EXPECT_TRUE(queue(producer, recordFor("t")));
    world_.sleep(1s);
    EXPECT_FALSE(producer.trySend(recordFor("t"), noting("t")));
    world_.sleep(1s);
    expectStoredInOrder("t");
    EXPECT_LT(cluster_.broker(1).requests(), 50U);
    cluster_.addPartitions("t", 1);
    producer.send(early, noting("added"));
    producer.flush();
    expectStoredInOrder("added");
  });
}

TEST_F(QueuedRecords, TheyOutlastARefusedHandshakeExceptAtTheStart) {
  play([&](TextProducer& producer) {
    const auto queueWhileRefused = [&](const char* topic, ErrorCode refusal, Duration lasts) {
      cluster_.failHandshakes(refusal);
      EXPECT_TRUE(queue(producer, recordFor(topic)));
      world_.sleep(lasts);
      cluster_.failHandshakes(ErrorCode::None);
      producer.flush();
      return std::exchange(errors_, {});
    };
    EXPECT_EQ(queueWhileRefused("first", ErrorCode::TlsFailed, 500ms), std::vector{ErrorCode::TlsFailed});
    world_.sleep(2s);
    producer.send(recordFor("t")).get();
    EXPECT_THAT(queueWhileRefused("u", ErrorCode::TlsFailed, 3s), ::testing::IsEmpty());
    expectStoredInOrder("u");
    EXPECT_EQ(queueWhileRefused("late", ErrorCode::SaslAuthenticationFailed, 7s),
              std::vector{ErrorCode::RequestTimedOut});
  });
}

TEST_F(QueuedRecords, ARepeatedTrySendHearsOfADenialAndAsksAgainLater) {
  cluster_.denials[protocol::ApiKey::Metadata] = ErrorCode::TopicAuthorizationFailed;
  play([&](TextProducer& producer) {
    const auto repeat = [&] {
      for (int i = 0; i < 10 && producer.trySend(recordFor("t"), noting("t")); ++i) world_.sleep(50ms);
      producer.flush();
    };
    repeat();
    EXPECT_EQ(std::exchange(errors_, {}), std::vector{ErrorCode::TopicAuthorizationFailed});
    world_.sleep(1s);
    cluster_.denials.clear();
    repeat();
    EXPECT_EQ(offsets_["t"].back(), 0);
  });
}

TEST_F(QueuedRecords, NoKindOfSendOvertakesThem) {
  play([&](TextProducer& producer) {
    producer.send(recordFor("t"), noting("t"));
    for (int round = 0; round < 3; ++round) {
      for (int i = 0; i < 50; ++i) sendWhenRoom(producer, recordFor("t"));
      // These would fit into the open batch.
      EXPECT_EQ(producer.trySend(recordFor("t", 1), nullptr).code(), ErrorCode::WouldBlock);
      EXPECT_FALSE(queue(producer, recordFor("t", 1)));
      producer.send(recordFor("t", 1), noting("t"));
    }
    producer.flush();
    expectStoredInOrder("t");
  });
}

TEST_F(QueuedRecords, ASendInACallbackJoinsTheQueue) {
  play([&](TextProducer& producer) {
    producer.send(recordFor("t"), noting("t"));
    producer.flush();
    producer.send(recordFor("u"), [&](const RecordMetadata&, const Error&) {
      while (!producer.trySend(recordFor("t", 16'100), noting("t"))) {
      }
      offsets_["t"].pop_back();
      // The memory that is left is enough for two queued records, but not for a batch.
      EXPECT_TRUE(queue(producer, recordFor("t", 300)));
      producer.send(recordFor("t", 1), noting("t"));
    });
    world_.sleep(1s);
    expectStoredInOrder("t");
  });
}

TEST_F(QueuedRecords, TopicsTakeTurnsAtTheMemory) {
  play([&](TextProducer& producer) {
    for (int i = 0; i < 300; ++i) sendWhenRoom(producer, recordFor("t"));
    const auto check = [&](const RecordMetadata&, const Error& error) {
      EXPECT_FALSE(error);
      EXPECT_GT(std::ranges::count(offsets_["t"], kPending), 150);
    };
    detail::SendAccess::sendWhenRoom(producer, recordFor("u", 80'000), check);
    producer.flush();
    expectStoredInOrder("t");
  });
}

}  // namespace
}  // namespace klamm::sim
