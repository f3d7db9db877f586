// klamm console-consumer: prints the records of topics to standard output.

#include <klamm/consumer.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <thread>

#include "base/format.h"
#include "base/text.h"
#include "common/client_config.h"
#include "common/terminal.h"
#include "kafka/console/console_loop.h"

namespace klamm::tools {
namespace {

constexpr Option kConsoleConsumerOwnOptions[] = {
    {"include", Takes::Value, "REGEX", "Read all topics whose whole name matches."},
    {"from-beginning", Takes::Nothing, "", "Start at the earliest record if no offset is committed."},
    {"group", Takes::Value, "GROUP", "The consumer group; without one nothing is committed."},
    {"partition", Takes::Value, "N", "Read only this partition, without group management."},
    {"offset", Takes::Value, "OFFSET",
     "Where to start in the partition: a number, earliest or latest (default latest)."},
    {"isolation-level", Takes::Value, "LEVEL", "read_committed or read_uncommitted (default read_uncommitted)."},
    {"skip-message-on-error", Takes::Nothing, "", "Skip records that cannot be printed."},
    {"consumer.config", Takes::Value, "", ""},
};
constexpr auto kConsoleConsumerOptions = joinOptions(kConsoleLoopOptions, kConsoleConsumerOwnOptions);

constexpr RetiredOption kConsoleConsumerRetired[] = {
    {"zookeeper", "--zookeeper was removed together with ZooKeeper: use --bootstrap-server HOST:PORT"},
    {"broker-list", "--broker-list was replaced: use --bootstrap-server HOST:PORT"},
    {"new-consumer", "--new-consumer was removed: there is only one consumer"},
    {"whitelist", "--whitelist was replaced: use --include REGEX"},
    {"blacklist", "--blacklist was removed: use --include with a regular expression"},
    {"delete-consumer-offsets", "--delete-consumer-offsets was removed: use klamm consumer-groups --delete-offsets"},
    {"csv-reporter-enabled", "--csv-reporter-enabled was removed"},
};

using ByteConsumer = Consumer<BytesView, BytesView>;

/// Where --partition starts reading: at an offset or at either end of the log.
struct StartPosition {
  enum class At { Earliest, Latest, Offset } at = At::Latest;
  std::int64_t offset = 0;
};

StartPosition startOf(const Arguments& arguments) {
  const auto text = arguments.text("offset");
  if (arguments.has("from-beginning") && text)
    throw UsageError("Options from-beginning and offset cannot be specified together.");
  if (text && !arguments.has("partition")) throw UsageError("The partition is required when offset is specified.");
  if (!text) return {arguments.has("from-beginning") ? StartPosition::At::Earliest : StartPosition::At::Latest};
  if (lowerCase(*text) == "earliest") return {StartPosition::At::Earliest};
  if (lowerCase(*text) == "latest") return {StartPosition::At::Latest};
  const StartPosition start{StartPosition::At::Offset, parseDecimal<std::int64_t>(*text).value_or(-1)};
  if (start.offset < 0) {
    throw UsageError(formatted(
        "The provided offset value '{}' is incorrect. Valid values are 'earliest', 'latest', or a non-negative long.",
        *text));
  }
  return start;
}

PropertyMap consoleConsumerProperties(const Arguments& arguments) {
  PropertyMap properties = readProperties(arguments, {.file = "command-config",
                                                      .deprecatedFile = "consumer.config",
                                                      .properties = "command-property",
                                                      .deprecatedProperties = "consumer-property"});
  mergeBootstrap(properties, arguments);
  properties.try_emplace("client.id", "console-consumer");
  mergeOption(properties, arguments, "isolation-level", "isolation.level", "read_uncommitted");
  const auto reset = properties.find("auto.offset.reset");
  if (reset != properties.end() && arguments.has("from-beginning") && reset->second != "earliest") {
    throw UsageError("Can't simultaneously specify --from-beginning and 'auto.offset.reset=" + reset->second +
                     "', please remove one option");
  }
  properties.try_emplace("auto.offset.reset", arguments.has("from-beginning") ? "earliest" : "latest");
  if (const auto group = consoleGroupOf(arguments, properties)) {
    properties["group.id"] = *group;
  } else {
    // Use a throwaway group, which needs no commits.
    const auto number = std::chrono::steady_clock::now().time_since_epoch().count() / 1000 + ::getpid() * 7919L;
    properties["group.id"] = formatted("console-consumer-{}", number % 100000);
    properties.try_emplace("enable.auto.commit", "false");
  }
  return properties;
}

/// Returns a topic's partitions. Waits briefly in case the broker is auto-creating the topic.
std::vector<PartitionInfo> awaitPartitions(ByteConsumer& consumer, const std::string& topic) {
  constexpr int attempts = 20;
  constexpr Millis pause{100};
  std::vector<PartitionInfo> partitions = consumer.partitionsFor(topic);
  for (int attempt = 1; partitions.empty() && attempt < attempts; ++attempt) {
    std::this_thread::sleep_for(pause);
    partitions = consumer.partitionsFor(topic);
  }
  return partitions;
}

/// Waits for a broker to respond, so that a wrong address results in an error. Prints a message and returns false for a
/// missing topic. Like Kafka's tool, the consumer waits for a missing partition.
[[nodiscard]] bool reachCluster(ByteConsumer& consumer, const Arguments& arguments) {
  const auto topic = arguments.text("topic");
  if (!topic) {
    static_cast<void>(consumer.listTopics());
    return true;
  }
  const auto partitions = awaitPartitions(consumer, *topic);
  if (partitions.empty()) {
    reportError(formatted("topic '{}' does not exist", *topic));
    return false;
  }
  const auto wanted = arguments.int32("partition");
  const auto isWanted = [&](const PartitionInfo& info) { return info.partition == wanted; };
  if (wanted && std::none_of(partitions.begin(), partitions.end(), isWanted)) {
    say(formatted("Topic '{}' has no partition {} (it has {}); waiting for it.", *topic, *wanted, partitions.size()));
  }
  return true;
}

void startReading(ByteConsumer& consumer, const Arguments& arguments, const StartPosition& start) {
  const auto partition = arguments.int32("partition");
  if (!partition) {
    if (const auto topic = arguments.text("topic"))
      consumer.subscribe({*topic});
    else
      consumer.subscribePattern(arguments.required("include"));
    return;
  }
  const TopicPartition only{arguments.required("topic"), *partition};
  consumer.assign({only});
  if (start.at == StartPosition::At::Earliest)
    consumer.seekToBeginning({only});
  else if (start.at == StartPosition::At::Latest)
    consumer.seekToEnd({only});
  else
    consumer.seek(only, start.offset);
}

/// Seeks each partition back to its first unprinted record, so that no commit covers it. As in Kafka's tool, an
/// unprintable record counts as printed.
void rewindUnprinted(ByteConsumer& consumer, const ConsoleLoop::Records& records, std::size_t printed) {
  if (printed == records.count()) return;
  std::set<std::pair<std::string_view, std::int32_t>> rewound;
  std::size_t index = 0;
  for (const auto& record : records) {
    if (index >= printed) {
      const bool isFirstUnprinted = rewound.emplace(record.topic, record.partition).second;
      if (isFirstUnprinted) consumer.seek({std::string(record.topic), record.partition}, record.offset);
    }
    ++index;
  }
}

int runConsoleConsumer(const Arguments& arguments) {
  if (arguments.has("topic") == arguments.has("include"))
    throw UsageError("Exactly one of the following arguments is required: [topic], [include]");
  if (arguments.has("partition") && !arguments.has("topic"))
    throw UsageError("The topic is required when partition is specified.");
  if (arguments.has("partition") && arguments.has("group"))
    throw UsageError("Options group and partition cannot be specified together.");
  const StartPosition start = startOf(arguments);
  ConsoleLoop loop(arguments);
  const Config settings = clientConfig(consoleConsumerProperties(arguments), ClientKind::Consumer);
  ByteConsumer consumer(settings);
  ConsoleLoop::Source source = ConsoleLoop::sourceOf(consumer);
  source.start = [&] {
    if (!reachCluster(consumer, arguments)) return false;
    startReading(consumer, arguments, start);
    return true;
  };
  source.onPrinted = [&](const auto& records, const auto& outcome) {
    rewindUnprinted(consumer, records, outcome.handled);
  };
  source.commits = settings.get(klamm::config::enableAutoCommit, ClientKind::Consumer);
  if (arguments.has("skip-message-on-error")) source.errorAction = "skipping";
  return loop.run(source);
}

}  // namespace

extern const Command kConsoleConsumerCommand = {
    .summary = "Prints the records of topics.",
    .usage = "--bootstrap-server HOST:PORT (--topic TOPIC | --include REGEX) [options]",
    .examples =
        "  klamm console-consumer --bootstrap-server localhost:9092 --topic orders --from-beginning\n"
        "  klamm console-consumer --bootstrap-server localhost:9092 --topic orders --group audit --max-messages 10 \\\n"
        "      --formatter-property print.key=true --formatter-property print.offset=true\n"
        "  klamm console-consumer --bootstrap-server localhost:9092 --topic orders --partition 0 --offset 42\n"
        "  klamm console-consumer --bootstrap-server localhost:9092 --topic orders \\\n"
        "      --formatter-property schema.registry.url=http://localhost:8081\n",
    .options = kConsoleConsumerOptions,
    .retired = kConsoleConsumerRetired,
    .run = runConsoleConsumer};

}  // namespace klamm::tools
