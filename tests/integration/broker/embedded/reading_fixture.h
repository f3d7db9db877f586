#pragma once
// A cluster with topic t, for the tests of ranges and tables.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/broker/embedded.h>
#include <klamm/producer.h>

#include <chrono>
#include <optional>
#include <string>

namespace klamm::reading_test {

using TextProducer = Producer<std::string, std::string>;

/// Matches a function that throws `Exception` with `text` in its message.
template <class Exception>
auto throwsWith(const std::string& text) {
  return testing::ThrowsMessage<Exception>(testing::HasSubstr(text));
}

/// Threading: the test's thread.
class ReadingFixture : public testing::Test {
 protected:
  void createTopic(int partitions, bool isCompacted = false) {
    broker::TopicOptions options{.partitions = partitions};
    if (isCompacted) options.configs = {{"cleanup.policy", "compact"}, {"min.cleanable.dirty.ratio", "0.01"}};
    cluster.createTopic("t", options);
  }
  /// A missing value is a tombstone.
  void put(const std::string& key, const std::optional<std::string>& value, int partition = 0,
           OptionalTimestamp timestamp = {}) {
    producer.send({.topic = "t", .partition = partition, .timestamp = timestamp, .key = key, .value = value}).get();
  }
  /// Writes one record to partition 0, and leaves its transaction open.
  TextProducer beginTransaction(const std::string& key, const std::string& value, OptionalTimestamp timestamp = {}) {
    TextProducer writer(cluster.clientConfig().set("transactional.id", "slow"));
    writer.initTransactions();
    writer.beginTransaction();
    writer.send({.topic = "t", .partition = 0, .timestamp = timestamp, .key = key, .value = value}).get();
    return writer;
  }
  void awaitMarkers() { cluster.advance(Millis(0)); }
  /// Leaves partition 0 with the keys milk and last. The offsets of tea and its tombstone, 1 and 2, become a gap.
  void compactTeaAway() {
    put("tea", std::nullopt);
    for (const char* value : {"1", "2"}) {
      cluster.advance(std::chrono::days(8));
      put("last", value);
    }
    cluster.advance(std::chrono::days(8));
    for (const broker::StoredRecord& record : cluster.records("t")) ASSERT_NE(record.key, "tea");
  }

  broker::Embedded cluster = broker::Embedded::start({.config = {{"log.retention.ms", "-1"}}, .faultPort = 0});
  Config config = cluster.clientConfig();
  Admin admin{config};
  TextProducer producer{Config(config).set("linger.ms", 0)};
};

}  // namespace klamm::reading_test
