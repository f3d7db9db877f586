// klamm verifiable-consumer: reads a topic as a group member and reports its assignments, records and commits.

#include <klamm/consumer.h>

#include <chrono>

#include "base/clock.h"
#include "base/text.h"
#include "common/client_config.h"
#include "common/terminal.h"
#include "kafka/verifiable/run_reporting.h"

namespace klamm::tools {
namespace {

constexpr Option kVerifiableConsumerOptions[] = {
    kBootstrapServer,
    {"topic", Takes::Value, "TOPIC", "The topic to read. Required."},
    {"group-id", Takes::Value, "GROUP", "The consumer group. Required."},
    {"group-protocol", Takes::Value, "PROTOCOL", "classic (default) or consumer."},
    {"group-remote-assignor", Takes::Value, "NAME", "The broker's assignor, with --group-protocol consumer."},
    {"group-instance-id", Takes::Value, "NAME", "The name of a static member."},
    {"max-messages", Takes::Value, "N", "Exit after N records; -1: run until interrupted (default -1)."},
    {"session-timeout", Takes::Value, "MS", "A classic group removes a member that sends no heartbeat for this long."},
    {"close-timeout", Takes::Value, "MS", "Maximum time to commit and leave the group at the end."},
    {"verbose", Takes::Nothing, "", "Print a line for each record."},
    {"enable-autocommit", Takes::Nothing, "", "Commit periodically instead of after each poll."},
    {"reset-policy", Takes::Value, "POLICY",
     "earliest, latest or none: where to start without a commit (default earliest)."},
    {"assignment-strategy", Takes::Value, "CLASS,...",
     "A classic group's assignors, as Java class names or short names (default range)."},
    {"command-config", Takes::Value, "FILE", "A .properties file with consumer settings. Options take precedence."},
    {"consumer.config", Takes::Value, "", ""},
    {"broker-list", Takes::Value, "", ""},
};

using TextConsumer = Consumer<std::string_view, std::string_view>;
using TextRecords = ConsumerRecords<std::string_view, std::string_view>;

/// Each protocol has its own option for the assignor. Kafka's system tests may pass both.
void mergeProtocol(PropertyMap& properties, const Arguments& arguments) {
  const std::string protocol = lowerCase(arguments.textOr("group-protocol", "classic"));
  properties["group.protocol"] = protocol;
  if (protocol == "consumer")
    mergeOption(properties, arguments, "group-remote-assignor", "group.remote.assignor", "");
  else
    properties["partition.assignment.strategy"] =
        arguments.textOr("assignment-strategy", "org.apache.kafka.clients.consumer.RangeAssignor");
  const std::string unused = protocol == "consumer" ? "assignment-strategy" : "group-remote-assignor";
  if (arguments.has(unused)) say("Warning: --" + unused + " has no effect with --group-protocol " + protocol + ".");
}

std::optional<Millis> closeTimeoutOf(const Arguments& arguments) {
  const auto timeout = arguments.int32("close-timeout");
  if (timeout && *timeout < 0) throw UsageError("--close-timeout must be 0 or more");
  return timeout ? std::optional(Millis(*timeout)) : std::nullopt;
}

PropertyMap verifiableConsumerProperties(const Arguments& arguments) {
  PropertyMap properties = readProperties(
      arguments,
      {.file = "command-config", .deprecatedFile = "consumer.config", .properties = "", .deprecatedProperties = ""});
  mergeBrokerList(properties, arguments);
  properties["group.id"] = arguments.required("group-id");
  mergeProtocol(properties, arguments);
  if (const auto timeout = arguments.int32("session-timeout"))
    properties["session.timeout.ms"] = std::to_string(*timeout);
  if (const auto name = arguments.text("group-instance-id")) properties["group.instance.id"] = *name;
  properties["enable.auto.commit"] = arguments.has("enable-autocommit") ? "true" : "false";
  properties["auto.offset.reset"] = arguments.textOr("reset-policy", "earliest");
  properties.try_emplace("isolation.level", "read_uncommitted");  // Kafka's default
  return properties;
}

/// Threading: see RebalanceListener.
class PrintingListener final : public RebalanceListener {
 public:
  explicit PrintingListener(VerifiableEvents& events) : events_(events) {}
  void onPartitionsRevoked(const TopicPartitions& partitions) override { events_.printPartitionsRevoked(partitions); }
  void onPartitionsAssigned(const TopicPartitions& partitions) override { events_.printPartitionsAssigned(partitions); }

 private:
  VerifiableEvents& events_;
};

/// The loop that reads, reports and commits, in that order. Threading: one thread.
class VerifiableConsumerLoop {
 public:
  VerifiableConsumerLoop(TextConsumer& consumer, VerifiableEvents& events, const Arguments& arguments)
      : consumer_(consumer),
        events_(events),
        left_(arguments.int32("max-messages").value_or(-1)),
        limited_(left_ >= 0),
        verbose_(arguments.has("verbose")),
        autoCommit_(arguments.has("enable-autocommit")) {}

  void run() {
    while ((!limited_ || left_ > 0) && !events_.failed()) {
      const TextRecords records = consumer_.poll(kMaxPollWait);
      if (records.isEmpty()) continue;
      const OffsetMap offsets = printRecords(records);
      if (events_.failed())
        rewind(records);
      else if (!autoCommit_)
        commit(offsets);
    }
  }

 private:
  static constexpr Millis kMaxPollWait = std::chrono::hours(24);

  /// Reports the records and returns their next offsets. Only reported records may be committed.
  OffsetMap printRecords(const TextRecords& records) {
    OffsetMap offsets;
    std::vector<ConsumedRange> ranges;
    for (const TopicPartition& partition : records.partitions()) {
      ConsumedRange range{.partition = partition};
      for (const auto& record : records.records(partition)) {
        if (limited_ && left_ == 0) {
          consumer_.seek(partition, record.offset);  // not reported, so auto-commit must not cover it
          break;
        }
        if (range.count == 0) range.minOffset = record.offset;
        ++range.count;
        range.maxOffset = record.offset;
        if (limited_) --left_;
        if (verbose_) events_.recordData(record);
      }
      if (range.count == 0) continue;
      offsets[partition] = {.offset = range.maxOffset + 1};
      ranges.push_back(std::move(range));
    }
    events_.printRecordsConsumed(records.count(), ranges);
    return offsets;
  }

  /// The report of these records was lost, so no commit may cover them.
  void rewind(const TextRecords& records) {
    for (const TopicPartition& partition : records.partitions())
      consumer_.seek(partition, (*records.records(partition).begin()).offset);
  }

  void commit(const OffsetMap& offsets, std::optional<Millis> timeout = std::nullopt) {
    try {
      if (timeout)
        consumer_.commitSync(offsets, *timeout);
      else
        consumer_.commitSync(offsets);
    } catch (const WakeupException&) {  // happens once, at shutdown; commit the reported records first
      commit(offsets, kTimeoutAfterSignal);
      throw;
    } catch (const FencedInstanceIdException&) {
      throw;
    } catch (const KafkaException& error) {
      events_.printOffsetsCommitted(offsets, error.error());
      return;
    }
    events_.printOffsetsCommitted(offsets, {});
  }

  TextConsumer& consumer_;
  VerifiableEvents& events_;
  std::int64_t left_;
  const bool limited_;
  const bool verbose_;
  const bool autoCommit_;
};

int runVerifiableConsumer(const Arguments& arguments) {
  const std::string topic = arguments.required("topic");
  const auto closeTimeout = closeTimeoutOf(arguments);
  VerifiableEvents events(1, [] { return systemClock().wallMillis(); });
  TextConsumer consumer(clientConfig(verifiableConsumerProperties(arguments), ClientKind::Consumer));
  VerifiableConsumerLoop loop(consumer, events, arguments);
  return runReporting(consumer, events, closeTimeout, [&] {
    consumer.subscribe({topic}, std::make_shared<PrintingListener>(events));
    loop.run();
  });
}

}  // namespace

extern const Command kVerifiableConsumerCommand = {
    .summary =
        "Reads a topic as a member of a group and prints a line of JSON per event: assigned, consumed, committed, "
        "revoked.",
    .usage = "--bootstrap-server HOST:PORT --topic TOPIC --group-id GROUP [options]",
    .examples =
        "  klamm verifiable-consumer --bootstrap-server localhost:9092 --topic orders --group-id audit --verbose\n",
    .options = kVerifiableConsumerOptions,
    .helpsIfEmpty = true,
    .run = runVerifiableConsumer};

}  // namespace klamm::tools
