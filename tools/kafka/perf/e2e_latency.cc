// klamm e2e-latency: Kafka's EndToEndLatency.

#include <klamm/admin.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>

#include <chrono>
#include <iterator>
#include <random>

#include "base/format.h"
#include "common/client_config.h"
#include "common/line_reader.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "kafka/perf/latency_histogram.h"

namespace klamm::tools {
namespace {

constexpr Option kE2eLatencyOptions[] = {
    kBootstrapServer,
    {"command-config", Takes::Value, "FILE", "A .properties file with producer, consumer and admin client settings."},
    {"topic", Takes::Value, "NAME",
     "The topic, which is created if it is missing. Nothing else may write to it. Required."},
    {"num-records", Takes::Value, "N", "How many records to send. Required."},
    {"producer-acks", Takes::Value, "ACKS", "1 or all. Required."},
    {"record-size", Takes::Value, "BYTES", "The size of each value. Required."},
    {"record-key-size", Takes::Value, "BYTES", "The size of each key. Default: 0."},
    {"num-headers", Takes::Value, "N", "The number of headers in each record. Default: 0."},
    {"record-header-key-size", Takes::Value, "BYTES", "The size of each header's key. Default: 0."},
    {"record-header-size", Takes::Value, "BYTES", "The size of each header's value; -1 for null. Default: 0."},
};

using LatencyRecord = ProducerRecord<std::string, std::string>;
using LatencyConsumer = Consumer<std::string_view, std::string_view>;

constexpr Millis kReceiveTimeout{60'000};
constexpr std::int32_t kRecordsPerLine = 1000;

/// Converts the deprecated positional form to options.
Arguments withNamedArguments(const Arguments& arguments) {
  constexpr std::string_view kPositions[] = {"bootstrap-server", "topic",       "num-records",
                                             "producer-acks",    "record-size", "command-config"};
  const auto& words = arguments.words();
  if (words.empty()) return arguments;
  if (!arguments.order().empty()) throw UsageError("'" + words.front() + "' does not belong to an option");
  if (words.size() < std::size(kPositions) - 1 || words.size() > std::size(kPositions))
    throw UsageError(
        formatted("Invalid number of arguments. Expected 5 or 6 positional arguments, but got {}.", words.size()));
  say("Warning: positional arguments are deprecated and will be removed in a future version. Use options instead.");
  std::vector<std::string> named;
  for (std::size_t i = 0; i < words.size(); ++i) named.push_back(formatted("--{}={}", kPositions[i], words[i]));
  return parseArguments({.options = kE2eLatencyOptions}, named);
}

std::int32_t numberAtLeast(const Arguments& arguments, std::string_view option, std::int32_t minimum) {
  const std::int32_t number = arguments.int32(option).value_or(0);
  if (number < minimum) throw UsageError(formatted("Value for --{} must be an integer, {} or more", option, minimum));
  return number;
}

/// Makes records of random capital letters. Threading: one thread.
class RandomRecords {
 public:
  explicit RandomRecords(const Arguments& arguments)
      : topic_(arguments.required("topic")),
        keySize_(numberAtLeast(arguments, "record-key-size", 0)),
        valueSize_(numberAtLeast(arguments, "record-size", 0)),
        headers_(numberAtLeast(arguments, "num-headers", 0)),
        headerKeySize_(numberAtLeast(arguments, "record-header-key-size", 0)),
        headerValueSize_(numberAtLeast(arguments, "record-header-size", -1)) {
    const double header = 1.0 * headerKeySize_ + headerValueSize_ + sizeof(Header);
    if (headers_ * header + keySize_ + valueSize_ > kMaxLineBytes)
      throw UsageError(formatted("a record's key, value and headers must have at most {} bytes", kMaxLineBytes));
  }

  LatencyRecord next() {
    LatencyRecord record{.topic = topic_, .key = letters(keySize_), .value = letters(valueSize_)};
    for (std::int32_t i = 0; i < headers_; ++i)
      record.headers.add(letters(headerKeySize_),
                         headerValueSize_ < 0 ? std::nullopt : std::optional(letters(headerValueSize_)));
    return record;
  }

 private:
  /// Repeats one letter, as Kafka's tool does, so that compression has the same effect.
  std::string letters(std::int32_t size) {
    return std::string(static_cast<std::size_t>(size), static_cast<char>('A' + random_() % 26));
  }

  std::string topic_;
  std::int32_t keySize_;
  std::int32_t valueSize_;
  std::int32_t headers_;
  std::int32_t headerKeySize_;
  std::int32_t headerValueSize_;
  std::minstd_rand random_;
};

PropertyMap latencyProperties(const Arguments& arguments) {
  PropertyMap properties = readProperties(
      arguments, {.file = "command-config", .deprecatedFile = "", .properties = "", .deprecatedProperties = ""});
  mergeBootstrap(properties, arguments);
  const std::string acks = arguments.required("producer-acks");
  if (acks != "1" && acks != "all") throw UsageError("Invalid value for --producer-acks: use 1 or all");
  properties["acks"] = acks;
  properties["enable.auto.commit"] = "false";  // the file may name an application's group
  if (!properties.contains("queue.buffering.max.ms")) properties.emplace("linger.ms", "0");
  properties.emplace("fetch.max.wait.ms", "0");
  properties.emplace("isolation.level", "read_uncommitted");  // Kafka's default
  return properties;
}

/// Returns the topic's partitions. Creates the topic if it is missing.
TopicPartitions prepareTopic(const PropertyMap& properties, const std::string& topic) {
  Admin admin(clientConfig(properties, ClientKind::Admin));
  try {
    TopicPartitions partitions;
    const TopicDescription description = admin.describeTopics({topic}).values.at(topic).get();
    for (const auto& info : description.partitions) partitions.push_back({topic, info.partition});
    return partitions;
  } catch (const UnknownTopicOrPartitionException&) {
    print(formatted("Topic \"{}\" does not exist. Will create topic with 1 partition(s) and replication factor = 1\n",
                    topic));
    admin.createTopics({{.name = topic, .partitions = 1, .replicationFactor = 1}}).all.get();
    return {{topic, 0}};
  }
}

/// Waits for the record that was just sent. Throws if any other record arrives.
void receive(LatencyConsumer& consumer, const RecordMetadata& sent) {
  const auto records = consumer.poll(kReceiveTimeout);
  if (records.isEmpty()) throw ToolError(formatted("The record did not arrive within {} ms", kReceiveTimeout.count()));
  for (const auto& record : records) {
    if (record.partition != sent.partition || record.offset != sent.offset)
      throw ToolError("Received a record that this test did not send. Use a topic that nothing else writes to");
  }
}

void printLatencies(const LatencyHistogram& latencies) {
  const auto millis = [&](double share) {
    return std::chrono::duration_cast<Millis>(latencies.percentile(share)).count();
  };
  print(formatted("Avg latency: {:.4f} ms\nPercentiles: 50th = {}, 99th = {}, 99.9th = {}\n", latencies.averageMillis(),
                  millis(0.5), millis(0.99), millis(0.999)));
}

int runE2eLatency(const Arguments& given) {
  const Arguments arguments = withNamedArguments(given);
  for (const std::string_view option : {"num-records", "record-size"}) static_cast<void>(arguments.required(option));
  const std::int32_t count = numberAtLeast(arguments, "num-records", 1);
  RandomRecords records(arguments);
  const PropertyMap properties = latencyProperties(arguments);
  const TopicPartitions partitions = prepareTopic(properties, arguments.required("topic"));
  Producer<std::string, std::string> producer(clientConfig(properties, ClientKind::Producer));
  LatencyConsumer consumer(clientConfig(properties, ClientKind::Consumer));
  consumer.assign(partitions);
  for (const auto& [partition, end] : consumer.endOffsets(partitions)) consumer.seek(partition, end);
  LatencyHistogram latencies;
  for (std::int32_t i = 0; i < count; ++i) {
    const LatencyRecord record = records.next();
    const auto begin = std::chrono::steady_clock::now();
    receive(consumer, producer.send(record).get());
    const auto latency = std::chrono::steady_clock::now() - begin;
    latencies.add(std::chrono::round<Micros>(latency));
    if (i % kRecordsPerLine == 0)
      print(formatted("{}\t{:.6f}\n", i, std::chrono::duration<double, std::milli>(latency).count()));
  }
  printLatencies(latencies);
  return 0;
}

}  // namespace

extern const Command kE2eLatencyCommand = {
    .summary = "Measures the time from sending a record to consuming it, one record at a time.",
    .usage =
        "--bootstrap-server HOST:PORT --topic NAME --num-records N --producer-acks ACKS --record-size BYTES [options]",
    .examples =
        "  klamm e2e-latency --bootstrap-server localhost:9092 --topic latency --num-records 10000 --producer-acks all "
        "--record-size 100\n",
    .options = kE2eLatencyOptions,
    .takesWords = true,
    .run = runE2eLatency};

}  // namespace klamm::tools
