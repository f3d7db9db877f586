// klamm console-consumer: prints the records of topics to standard output.

#include <fmt/format.h>
#include <klamm/consumer.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <thread>

#include "base/clock.h"
#include "base/text.h"
#include "common/client_config.h"
#include "common/close_consumer.h"
#include "common/terminal.h"
#include "kafka/console/formatters.h"
#include "kafka/console/schema_properties.h"

namespace klamm::tools {
namespace {

constexpr Option kConsoleConsumerOptions[] = {
    kBootstrapServer,
    {"topic", Takes::Value, "TOPIC", "The topic to read."},
    {"include", Takes::Value, "REGEX", "Read all topics whose whole name matches."},
    {"from-beginning", Takes::Nothing, "", "Start at the earliest record if no offset is committed."},
    {"group", Takes::Value, "GROUP", "The consumer group; without one nothing is committed."},
    {"max-messages", Takes::Value, "N", "Exit after N records; -1 means no limit."},
    {"timeout-ms", Takes::Value, "MS", "Exit when no record has arrived for MS milliseconds."},
    {"partition", Takes::Value, "N", "Read only this partition, without group management."},
    {"offset", Takes::Value, "OFFSET",
     "Where to start in the partition: a number, earliest or latest (default latest)."},
    {"isolation-level", Takes::Value, "LEVEL", "read_committed or read_uncommitted (default read_uncommitted)."},
    {"formatter-property", Takes::Value, "KEY=VALUE",
     "How records are printed: print.key, print.value, print.partition, print.offset, print.timestamp, print.headers, "
     "print.epoch, print.delivery, key.separator (tab), line.separator, headers.separator (,), null.literal, "
     "key.deserializer, "
     "value.deserializer, headers.deserializer. To print records with a schema as JSON: schema.registry.url, "
     "print.schema.ids, schema.id.separator (tab), and the keys of the registry client."},
    {"formatter-config", Takes::Value, "FILE", "A .properties file with formatter properties."},
    {"key-deserializer", Takes::Value, "CLASS", "A built-in Kafka deserializer, e.g. LongDeserializer."},
    {"value-deserializer", Takes::Value, "CLASS", "A built-in Kafka deserializer, e.g. LongDeserializer."},
    {"command-property", Takes::Value, "KEY=VALUE", "A consumer setting."},
    {"command-config", Takes::Value, "FILE", "A .properties file with consumer settings."},
    {"skip-message-on-error", Takes::Nothing, "", "Skip records that cannot be printed."},
    {"formatter", Takes::Value, "CLASS",
     "DefaultMessageFormatter, LoggingMessageFormatter (prints and logs), NoOpMessageFormatter, or for internal topics "
     "OffsetsMessageFormatter, GroupMetadataMessageFormatter, ShareGroupMessageFormatter, "
     "TransactionLogMessageFormatter, ShareGroupStateMessageFormatter. AvroMessageFormatter, "
     "ProtobufMessageFormatter and JsonSchemaMessageFormatter accept only records with a schema."},
    {"enable-systest-events", Takes::Nothing, "", ""},
    {"property", Takes::Value, "", ""},
    {"consumer-property", Takes::Value, "", ""},
    {"consumer.config", Takes::Value, "", ""},
};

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
struct Start {
  enum class At { Earliest, Latest, Offset } at = At::Latest;
  std::int64_t offset = 0;
};

Start startOf(const Arguments& arguments) {
  const auto text = arguments.text("offset");
  if (arguments.has("from-beginning") && text)
    throw UsageError("Options from-beginning and offset cannot be specified together.");
  if (text && !arguments.has("partition")) throw UsageError("The partition is required when offset is specified.");
  if (!text) return {arguments.has("from-beginning") ? Start::At::Earliest : Start::At::Latest};
  if (lowerCase(*text) == "earliest") return {Start::At::Earliest};
  if (lowerCase(*text) == "latest") return {Start::At::Latest};
  const Start start{Start::At::Offset, parseDecimal<std::int64_t>(*text).value_or(-1)};
  if (start.offset < 0) {
    throw UsageError(fmt::format(
        "The provided offset value '{}' is incorrect. Valid values are 'earliest', 'latest', or a non-negative long.",
        *text));
  }
  return start;
}

/// Returns the group from --group or the properties. If both set one, they must agree.
std::optional<std::string> groupOf(const Arguments& arguments, const PropertyMap& properties) {
  auto group = arguments.text("group");
  const auto set = properties.find("group.id");
  if (set == properties.end() || set->second.empty()) return group;
  if (group && *group != set->second) {
    throw UsageError(fmt::format(
        "The group ids provided in different places (directly using '--group', via '--command-property', or via "
        "'--command-config') do not match. Detected group ids: '{}', '{}'",
        *group, set->second));
  }
  return set->second;
}

PropertyMap consoleConsumerProperties(const Arguments& arguments) {
  PropertyMap properties =
      readProperties(arguments, {"command-config", "consumer.config", "command-property", "consumer-property"});
  mergeBootstrap(properties, arguments);
  properties.try_emplace("client.id", "console-consumer");
  mergeOption(properties, arguments, "isolation-level", "isolation.level", "read_uncommitted");
  const auto reset = properties.find("auto.offset.reset");
  if (reset != properties.end() && arguments.has("from-beginning") && reset->second != "earliest") {
    throw UsageError("Can't simultaneously specify --from-beginning and 'auto.offset.reset=" + reset->second +
                     "', please remove one option");
  }
  properties.try_emplace("auto.offset.reset", arguments.has("from-beginning") ? "earliest" : "latest");
  if (const auto group = groupOf(arguments, properties)) {
    properties["group.id"] = *group;
  } else {
    // Use a throwaway group, which needs no commits.
    const auto number = std::chrono::steady_clock::now().time_since_epoch().count() / 1000 + ::getpid() * 7919L;
    properties["group.id"] = fmt::format("console-consumer-{}", number % 100000);
    properties.try_emplace("enable.auto.commit", "false");
  }
  return properties;
}

PropertyMap formatterProperties(const Arguments& arguments) {
  PropertyMap properties = readProperties(arguments, {"formatter-config", "", "formatter-property", ""});
  if (arguments.has("property")) {
    say("Option --property is deprecated and will be removed in a future version. Use --formatter-property instead.");
    for (auto& [key, value] : parsePairs(arguments.all("property"))) properties[key] = std::move(value);
  }
  mergeOption(properties, arguments, "key-deserializer", "key.deserializer", "");
  mergeOption(properties, arguments, "value-deserializer", "value.deserializer", "");
  return properties;
}

/// -1 stands for "no limit"; other negative numbers read nothing, as in Kafka's tool.
std::int64_t recordsToRead(const Arguments& arguments) {
  const std::int64_t limit = arguments.int64("max-messages").value_or(-1);
  return limit < -1 ? 0 : limit;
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
    reportError(fmt::format("topic '{}' does not exist", *topic));
    return false;
  }
  const auto wanted = arguments.int32("partition");
  const auto isWanted = [&](const PartitionInfo& one) { return one.partition == wanted; };
  if (wanted && std::none_of(partitions.begin(), partitions.end(), isWanted)) {
    say(fmt::format("Topic '{}' has no partition {} (it has {}); waiting for it.", *topic, *wanted, partitions.size()));
  }
  return true;
}

void startReading(ByteConsumer& consumer, const Arguments& arguments, const Start& start) {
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
  if (start.at == Start::At::Earliest)
    consumer.seekToBeginning({only});
  else if (start.at == Start::At::Latest)
    consumer.seekToEnd({only});
  else
    consumer.seek(only, start.offset);
}

/// What the reading thread may be blocked in when a signal arrives.
struct Blockers {
  ByteConsumer& consumer;
  schemas::Decoder* decoder;

  static void wake(void* context) noexcept {
    const auto& blockers = *static_cast<Blockers*>(context);
    blockers.consumer.wakeup();
    if (blockers.decoder != nullptr) blockers.decoder->cancel();
  }
};

/// The loop that reads and prints. Threading: one thread.
class ConsoleReading {
 public:
  /// `commits` is true if auto-commit is enabled.
  ConsoleReading(ByteConsumer& consumer, const Arguments& arguments, const Formatter& formatter,
                 schemas::Decoder* decoder, bool commits)
      : consumer_(consumer),
        formatter_(formatter),
        decoder_(decoder),
        commits_(commits),
        skipErrors_(arguments.has("skip-message-on-error")),
        left_(recordsToRead(arguments)),
        timeout_(arguments.int64("timeout-ms").value_or(-1)) {}

  void run(const StopSignal& stop) {
    TimePoint last = std::chrono::steady_clock::now();
    bool printed = false;
    while (stop.stopped() == 0 && left_ != 0 && !out_.failed()) {
      // Print the available records before waiting for more.
      auto records = consumer_.poll(Millis(0));
      if (records.isEmpty()) {
        out_.flush();
        const TimePoint now = std::chrono::steady_clock::now();
        if (std::exchange(printed, false)) last = now;  // the timeout excludes time blocked on stdout
        const auto quiet = std::chrono::duration_cast<Millis>(now - last).count();
        if (timeout_ >= 0 && quiet >= timeout_) break;
        records = consumer_.poll(Millis(timeout_ < 0 ? kMaxPollWait : std::min(kMaxPollWait, timeout_ - quiet)));
      }
      if (records.isEmpty()) continue;
      print(records);
      printed = true;
    }
    out_.flush();
    if (out_.failed()) say("Unable to write to standard out, closing consumer.");
  }
  [[nodiscard]] std::uint64_t count() const noexcept { return count_; }

 private:
  static constexpr std::int64_t kMaxPollWait = 1000;

  using Records = ConsumerRecords<BytesView, BytesView>;

  /// Prints the records until --max-messages, a failed write or an unprintable record. Then seeks each partition back
  /// to its first unprinted record, so that no commit covers it. As in Kafka's tool, the unprintable record counts as
  /// printed, unless the schema registry is at fault.
  void print(const Records& records) {
    ends_.clear();
    if (decoder_ != nullptr) decoder_->expectNewRecords();
    std::exception_ptr unprintable;
    for (const auto& record : records) {
      if (left_ == 0 || out_.failed() || unprintable) break;
      ++count_;
      if (left_ > 0) --left_;
      progress_.add(record.value ? record.value->size() : 0);
      try {
        formatter_(record, out_);
      } catch (const KafkaException& error) {
        if (schemas::isRegistryFailure(error.error())) {
          unprintable = std::current_exception();
          --count_;
          break;
        }
        if (skipErrors_)
          say(fmt::format("Error processing message, skipping this message: {}", error.what()));
        else
          unprintable = std::current_exception();
      }
      ends_.push_back(out_.position());
    }
    if (commits_) out_.flush();  // the next poll() may commit these records
    std::size_t printed = ends_.size();
    while (out_.failed() && printed > 0 && ends_[printed - 1] > out_.written()) --printed;
    rewind(records, printed);
    if (unprintable) std::rethrow_exception(unprintable);
  }

  /// Seeks back so that all but the first `printed` records count as unread.
  void rewind(const Records& records, std::size_t printed) {
    if (printed == records.count()) return;
    std::set<std::pair<std::string_view, std::int32_t>> rewound;
    std::size_t index = 0;
    for (const auto& record : records) {
      if (index++ >= printed && rewound.emplace(record.topic, record.partition).second)
        consumer_.seek({std::string(record.topic), record.partition}, record.offset);
    }
  }

  ByteConsumer& consumer_;
  const Formatter& formatter_;
  schemas::Decoder* decoder_;
  bool commits_;
  bool skipErrors_;
  std::int64_t left_;  ///< records left to print; negative means no limit
  std::int64_t timeout_;
  std::uint64_t count_ = 0;
  std::vector<std::uint64_t> ends_;  ///< output position after each record from the last poll()
  Output out_;
  Progress progress_{"received"};
};

int runConsoleConsumer(const Arguments& arguments) {
  if (arguments.has("topic") == arguments.has("include"))
    throw UsageError("Exactly one of the following arguments is required: [topic], [include]");
  if (arguments.has("partition") && !arguments.has("topic"))
    throw UsageError("The topic is required when partition is specified.");
  if (arguments.has("partition") && arguments.has("group"))
    throw UsageError("Options group and partition cannot be specified together.");
  const Start start = startOf(arguments);
  const std::string formatterClass = arguments.textOr("formatter", "DefaultMessageFormatter");
  PropertyMap properties = formatterProperties(arguments);
  const auto decoder = takeDecoder(formatterClass, properties);
  const Formatter formatter = formatterOf(formatterClass, properties, decoder.get());
  const Config settings = clientConfig(consoleConsumerProperties(arguments), ClientKind::Consumer);
  ByteConsumer consumer(settings);
  Blockers blockers{consumer, decoder.get()};
  const StopSignal stop(Blockers::wake, &blockers);
  std::uint64_t count = 0;
  int code = 0;
  {
    ConsoleReading reading(consumer, arguments, formatter, decoder.get(),
                           settings.get(klamm::config::enableAutoCommit, ClientKind::Consumer));
    try {
      if (reachCluster(consumer, arguments)) {
        startReading(consumer, arguments, start);
        reading.run(stop);
      } else {
        code = 1;
      }
    } catch (const WakeupException&) {
    } catch (const KafkaException& error) {
      if (stop.stopped() == 0 || error.error().code() != ErrorCode::Cancelled) reportError(error.what());
      code = 1;
    }
    count = reading.count();
  }
  if (!closeConsumer(consumer, stop)) code = 1;
  if (arguments.has("enable-systest-events")) print("shutdown_complete\n");
  say(fmt::format("Processed a total of {} messages", count));
  return stop.stopped() != 0 ? stop.exitCode() : code;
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
