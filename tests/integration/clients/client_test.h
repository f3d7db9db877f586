#pragma once
// Helpers for the client tests: unique names, topics, and writing and reading records.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/random.h"
#include "base/uuid.h"
#include "support/fixtures/await_metadata.h"
#include "support/fixtures/test_cluster.h"

namespace klamm::test {

using namespace std::chrono_literals;
using TextProducer = Producer<std::string, std::string>;
using TextConsumer = Consumer<std::string, std::string>;

/// The timestamp of produceNumbers()'s first record. It is only an hour ago, so that no broker expires the records.
inline std::int64_t firstTimestamp() {
  static const std::int64_t at = systemClock().wallMillis() - 3'600'000;
  return at;
}

/// How long to wait for an expected event.
inline constexpr auto kTestTimeout = 60s;

/// Returns the message of the exception that a call throws, or "nothing". Use EXPECT_THROW to check its type.
template <class Call>
std::string thrownBy(Call call) {
  try {
    call();
  } catch (const KafkaException& error) {
    return error.what();
  }
  return "nothing";
}

/// Returns true if the broker is an Apache Kafka from before this release, such as "2.4".
inline bool isBefore(const std::string& release) { return TestCluster::get().isBefore(release); }

/// Like isBefore(). On such a broker it also checks that `call` fails, and that its error names the release.
inline bool isRefusedBefore(const std::string& release, const std::function<void()>& call) {
  if (!isBefore(release)) return false;
  EXPECT_THAT(thrownBy(call), ::testing::AllOf(::testing::HasSubstr("needs Kafka " + release + " or later"),
                                               ::testing::HasSubstr("UNSUPPORTED_VERSION")));
  return true;
}

/// Fixture for a test on this run's cluster. Its topics and groups have unique names. Threading: one thread.
class ClientTest : public ::testing::Test {
 protected:
  /// Returns the settings for connecting to the cluster, plus `values`.
  static Config config(std::initializer_list<std::pair<std::string_view, std::string_view>> values = {}) {
    Config result = TestCluster::get().clientConfig();
    for (const auto& [name, value] : values) result.set(name, value);
    return result;
  }
  /// Like config(), for a consumer that reads from the beginning. An empty `group` means no group.
  static Config consumerConfig(const std::string& group,
                               std::initializer_list<std::pair<std::string_view, std::string_view>> values = {}) {
    Config result = config({{"auto.offset.reset", "earliest"}, {"enable.auto.commit", "false"}});
    if (!group.empty()) result.set("group.id", group);
    for (const auto& [name, value] : values) result.set(name, value);
    return result;
  }
  /// Returns `what`, a dash and 22 unique characters.
  static std::string uniqueName(const std::string& what) {
    return what + "-" + Uuid::random(systemRandom()).toString();
  }

  Admin& admin() {
    if (!admin_) admin_ = std::make_unique<Admin>(config());
    return *admin_;
  }
  /// Describes a topic with the broker's default replication factor, which is unavailable before Kafka 2.4.
  static NewTopic newTopic(const std::string& name, std::int32_t partitions,
                           std::map<std::string, std::string> configs = {}) {
    NewTopic topic{.name = name, .partitions = partitions, .configs = std::move(configs)};
    if (isBefore("2.4")) topic.replicationFactor = static_cast<std::int16_t>(TestCluster::get().nodes());
    return topic;
  }
  /// Creates a topic and waits until clients see a leader for every partition.
  std::string makeTopic(const std::string& what, std::int32_t partitions = 1,
                        std::map<std::string, std::string> configs = {}) {
    const std::string name = uniqueName(what);
    admin().createTopics({newTopic(name, partitions, std::move(configs))}).all.get();
    awaitLeaders(name, partitions);
    return name;
  }
  /// Waits until every broker has caught up with the current metadata.
  static void awaitAllBrokers() { awaitMetadata(config(), TestCluster::get().nodes()); }
  /// Waits for every broker, because a client may ask any of them.
  void awaitLeaders(const std::string& topic, std::int32_t partitions) {
    awaitLeaders(admin(), topic, partitions);
    awaitAllBrokers();
  }
  static void awaitLeaders(Admin& client, const std::string& topic, std::int32_t partitions) {
    eventually("topic " + topic + " has leaders", [&] {
      try {
        const auto described = client.describeTopics({topic}).values.at(topic).get();
        return described.partitions.size() == static_cast<std::size_t>(partitions) &&
               std::all_of(described.partitions.begin(), described.partitions.end(),
                           [](const auto& info) { return info.leader.has_value(); });
      } catch (const UnknownTopicOrPartitionException&) {
        return false;  // not every broker knows the topic yet
      }
    });
  }
  /// Writes `count` records "0", "1", ... to one partition, with timestamps firstTimestamp() + 0, 1, ...
  static void produceNumbers(const std::string& topic, int count, std::int32_t partition = 0, int from = 0,
                             Config with = config()) {
    TextProducer producer(with);
    std::vector<SendFuture> sent;
    for (int i = from; i < from + count; ++i) {
      sent.push_back(producer.send({.topic = topic,
                                    .partition = partition,
                                    .timestamp = firstTimestamp() + i,
                                    .key = "k" + std::to_string(i),
                                    .value = std::to_string(i)}));
    }
    producer.flush();
    for (auto& future : sent) future.get();
  }
  /// Polls until the condition holds. Fails the test after kTestTimeout.
  static void eventually(const std::string& what, const std::function<bool()>& holds) {
    const auto end = std::chrono::steady_clock::now() + kTestTimeout;
    while (!holds()) {
      if (std::chrono::steady_clock::now() > end) {
        FAIL() << "condition not met within " << kTestTimeout.count() << " s: " << what;
      }
      std::this_thread::sleep_for(10ms);
    }
  }
  /// Polls for exactly `count` records, and returns their values in order of arrival.
  template <class AnyConsumer>
  static std::vector<std::string> pollValues(AnyConsumer& consumer, std::size_t count) {
    std::vector<std::string> values;
    const auto end = std::chrono::steady_clock::now() + kTestTimeout;
    while (values.size() < count && std::chrono::steady_clock::now() < end) {
      for (const auto& record : consumer.poll(100ms)) values.push_back(record.value.value_or("(null)"));
    }
    EXPECT_EQ(values.size(), count);
    return values;
  }
  /// Returns the value of the first record, and discards the rest of that poll.
  template <class AnyConsumer>
  static std::string pollFirstValue(AnyConsumer& consumer) {
    const auto end = std::chrono::steady_clock::now() + kTestTimeout;
    while (std::chrono::steady_clock::now() < end) {
      for (const auto& record : consumer.poll(100ms)) return record.value.value_or("(null)");
    }
    return "(nothing)";
  }
  /// Polls until the group has given this consumer `partitions` partitions.
  template <class AnyConsumer>
  static void awaitAssignment(AnyConsumer& consumer, std::size_t partitions) {
    eventually("an assignment of " + std::to_string(partitions) + " partitions", [&] {
      (void)consumer.poll(50ms);
      return consumer.assignment().size() == partitions;
    });
  }
  /// Returns "0", "1", ... as produceNumbers() writes them.
  static std::vector<std::string> numbers(int from, int to) {
    std::vector<std::string> result;
    for (int i = from; i < to; ++i) result.push_back(std::to_string(i));
    return result;
  }

 private:
  std::unique_ptr<Admin> admin_;
};

}  // namespace klamm::test
