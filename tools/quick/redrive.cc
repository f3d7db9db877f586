// klamm redrive: sends dead letters back to the topics that they came from.

#include <fmt/format.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>

#include <future>
#include <limits>
#include <set>
#include <utility>

#include "common/client_config.h"
#include "common/java_text.h"
#include "common/terminal.h"
#include "processing/error_headers.h"

namespace klamm::tools {
namespace {

constexpr Option kRedriveOptions[] = {
    kBootstrapServer,
    {"command-config", Takes::Value, "FILE", "A .properties file with consumer and producer settings."},
    {"topic", Takes::Value, "NAME", "The dead-letter topic. Required."},
    {"to", Takes::Value, "NAME",
     "Send all records to this topic, such as one group's retry topic. Default: the topic that each came from."},
    {"group", Takes::Value, "NAME", "The group that stores the progress; not a filter. Default: klamm-redrive."},
    {"max-messages", Takes::Value, "N", "Stop after this many records. Default: all that exist at the start."},
    {"dry-run", Takes::Nothing, "", "Only list the records, each with its origin, its group and why it failed."},
};

/// The command line. Threading: value type.
struct RedriveSettings {
  std::string topic;
  std::optional<std::string> to;
  std::string group;
  std::int64_t maxRecords;
  bool isDryRun;
  PropertyMap properties;
};

RedriveSettings redriveSettings(const Arguments& arguments) {
  RedriveSettings settings{
      .topic = arguments.required("topic"),
      .to = arguments.text("to"),
      .group = arguments.textOr("group", "klamm-redrive"),
      .maxRecords = arguments.int64("max-messages").value_or(std::numeric_limits<std::int64_t>::max()),
      .isDryRun = arguments.has("dry-run"),
      .properties = readProperties(
          arguments, {.file = "command-config", .deprecatedFile = "", .properties = "", .deprecatedProperties = ""})};
  if (settings.maxRecords < 1) throw UsageError("Value for --max-messages must be an integer, 1 or more");
  if (settings.to == settings.topic) throw UsageError("--to and --topic must name different topics");
  PropertyMap& properties = settings.properties;
  mergeBootstrap(properties, arguments);
  properties.try_emplace("client.id", "klamm-redrive");
  properties.try_emplace("max.request.size", std::to_string(processing::kMaxForwardedBytes));
  // The file may be an application's. Do not take its identities, or settings that could lose a record.
  properties.erase("message.max.bytes");
  properties.erase("transactional.id");
  properties.erase("group.instance.id");
  properties["group.id"] = settings.group;
  properties["enable.auto.commit"] = "false";
  properties["auto.offset.reset"] = "earliest";
  properties["isolation.level"] = "read_committed";
  properties["allow.auto.create.topics"] = "false";
  properties["acks"] = "all";
  return settings;
}

/// Returns a line of --dry-run. Any producer can write these headers, so they must not control the terminal.
std::string describeDeadLetter(const processing::BytesRecord& record) {
  const processing::ErrorHeaders origin = processing::readDeadLetterHeaders(record.headers);
  const auto text = [](std::optional<std::string_view> field) { return escapedBytes(field.value_or("?")); };
  const auto number = [](auto field) { return field ? std::to_string(*field) : "?"; };
  return fmt::format("{}-{}@{}\t{}-{}@{}\t{}\t{}\n", std::string_view(record.topic), record.partition, record.offset,
                     text(origin.topic), number(origin.partition), number(origin.offset), text(origin.group),
                     text(origin.message));
}

/// Sends the records of one poll, waits for their acknowledgements, commits them, and repeats.
/// Threading: one thread, except for interrupt().
class Redriver {
 public:
  explicit Redriver(const RedriveSettings& settings)
      : settings_(settings),
        consumer_(clientConfig(settings.properties, ClientKind::Consumer)),
        producer_(clientConfig(settings.properties, ClientKind::Producer)) {}

  void run(const StopSignal& stop) {
    Progress progress(settings_.isDryRun ? "listed" : "sent", /*usesOutput=*/settings_.isDryRun);
    attempt(stop, [&] { open(); });
    while (!ends_.empty() && wantsMore() && stop.stopped() == 0) {
      attempt(stop, [&] { takeRecords(progress); });
      commitAcknowledged(stop);
    }
  }

  void interrupt() {
    consumer_.wakeup();
    producer_.close(kTimeoutAfterSignal);
  }

  /// Returns the number of records that were acknowledged, or listed in a dry run.
  [[nodiscard]] std::int64_t count() const noexcept { return count_; }
  [[nodiscard]] const std::vector<std::string>& failures() const noexcept { return failures_; }

 private:
  using Record = ProducerRecord<BytesView, BytesView>;
  struct Delivery {
    std::int32_t partition;
    std::int64_t offset;
    SendFuture result;
    std::exception_ptr failure = {};

    /// Blocks until the record is acknowledged, or throws its error. May be called again.
    void await() {
      try {
        if (result.valid()) result.get();
      } catch (const KafkaException&) {
        failure = std::current_exception();
      }
      if (failure) std::rethrow_exception(failure);
    }
  };

  /// Notes a failure instead of throwing it, so that earlier records are still committed.
  void attempt(const StopSignal& stop, const std::function<void()>& step) {
    try {
      step();
    } catch (const std::exception& error) {
      if (stop.stopped() == 0) failures_.emplace_back(error.what());  // interrupt() makes the clients throw
    }
  }

  [[nodiscard]] bool wantsMore() const {
    return failures_.empty() && !output_.failed() && count_ + std::ssize(deliveries_) < settings_.maxRecords;
  }

  /// Asks the consumer, because the producer would create a missing topic. Returns 0 if there is no such topic.
  std::int32_t partitionCount(const std::string& topic) {
    if (const auto known = partitionCounts_.find(topic); known != partitionCounts_.end()) return known->second;
    try {
      const auto partitions = static_cast<std::int32_t>(consumer_.partitionsFor(topic).size());
      partitionCounts_[topic] = partitions;
      return partitions;
    } catch (const InvalidTopicException&) {
      return 0;
    }
  }

  void open() {
    for (const std::string& topic : {settings_.topic, settings_.to.value_or(settings_.topic)})
      if (partitionCount(topic) == 0) throw std::runtime_error(fmt::format("topic '{}' does not exist", topic));
    TopicPartitions partitions;
    for (std::int32_t n = 0; n < partitionCount(settings_.topic); ++n) partitions.push_back({settings_.topic, n});
    consumer_.assign(partitions);
    ends_ = consumer_.endOffsets(partitions);
    OffsetMap starts = consumer_.committed(partitions);
    for (const auto& [partition, first] : consumer_.beginningOffsets(partitions)) {
      OffsetAndMetadata& start = starts.try_emplace(partition, OffsetAndMetadata{first}).first->second;
      if (start.offset < first) {
        say(fmt::format("Warning: offsets {} to {} of {}-{} were deleted before they were sent back.", start.offset,
                        first - 1, settings_.topic, partition.partition));
        start = {first};
      }
      consumer_.seek(partition, start);
    }
    if (!settings_.isDryRun) commit(starts);  // if the group refuses commits, fail before sending anything
    dropFinishedPartitions();
  }

  void dropFinishedPartitions() {
    TopicPartitions finished;
    for (const auto& [partition, end] : ends_)
      if (consumer_.position(partition) >= end) finished.push_back(partition);
    consumer_.pause(finished);
    for (const TopicPartition& partition : finished) ends_.erase(partition);
  }

  void takeRecords(Progress& progress) {
    const auto records = consumer_.poll(std::chrono::seconds(1));
    for (const auto& record : records) {
      if (!wantsMore()) break;
      const auto end = ends_.find({settings_.topic, record.partition});
      if (end == ends_.end() || record.offset >= end->second) continue;
      if (settings_.isDryRun) {
        output_.write(describeDeadLetter(record));
        ++count_;
      } else {
        SendFuture result = producer_.send(restore(record));
        deliveries_.push_back({.partition = record.partition, .offset = record.offset, .result = std::move(result)});
        // If the producer has refused the record, throw now. The next run would repeat any record sent after it.
        if (deliveries_.back().result.wait_for(Millis(0)) == std::future_status::ready) deliveries_.back().await();
      }
      progress.add(record.value ? record.value->size() : 0);
    }
    output_.flush();
    // Polling would wait forever for a lost broker or a deleted topic. This call times out.
    if (records.isEmpty()) static_cast<void>(consumer_.endOffsets(consumer_.assignment()));
    dropFinishedPartitions();
  }

  /// Returns the record as it was before it failed. Throws if it cannot be sent back.
  Record restore(const processing::BytesRecord& record) {
    const auto refusal = [&](std::string_view reason) {
      return std::runtime_error(cannotSend(record.partition, record.offset, reason) +
                                skipHint(record.partition, record.offset));
    };
    const processing::ErrorHeaders origin = processing::readDeadLetterHeaders(record.headers);
    if (!settings_.to && (!origin.topic || origin.topic == settings_.topic))
      throw refusal("its headers name no topic to return it to; choose one with --to");
    const std::string topic(settings_.to ? std::string_view(*settings_.to) : *origin.topic);
    const std::int32_t partitions = partitionCount(topic);
    if (partitions == 0)
      throw refusal(fmt::format("topic '{}' does not exist; create it, or use --to", escapedBytes(topic)));
    Record restored{.topic = topic,
                    .key = record.key,
                    .value = record.value,
                    .headers = processing::withoutErrorHeaders(record.headers)};
    // By default, the dead letters of Kafka's share groups only refer to their records.
    if (!restored.key && !restored.value && restored.headers.empty())
      throw refusal("it has no key, value or headers of the original record");
    if (origin.topic == topic && origin.partition >= 0 && origin.partition < partitions)
      restored.partition = origin.partition;
    if (origin.topic && origin.topic != topic && topic.find(".retry-") != std::string::npos) {
      if (!topic.starts_with(std::string(*origin.topic) + "."))
        throw refusal(
            fmt::format("it came from '{}', and --to names another topic's retry topic", escapedBytes(*origin.topic)));
      processing::addRetryOrigin(restored.headers, origin);
    }
    return restored;
  }

  /// Commits each partition up to its first record that failed.
  void commitAcknowledged(const StopSignal& stop) {
    OffsetMap offsets;
    std::set<std::int32_t> failed;
    for (Delivery& delivery : std::exchange(deliveries_, {})) {
      const std::int32_t partition = delivery.partition;
      const std::int64_t offset = delivery.offset;
      try {
        delivery.await();
        ++count_;
        if (!failed.contains(partition)) offsets[{settings_.topic, partition}] = {offset + 1};
      } catch (const KafkaException& error) {
        if (failed.empty()) failures_.clear();  // those concern this record or a later one
        if (!failed.insert(partition).second) continue;
        const bool isTooLarge = error.error().code() == ErrorCode::MessageTooLarge;
        failures_.push_back(cannotSend(partition, offset, error.what()) +
                            (isTooLarge ? skipHint(partition, offset) : ""));
      }
    }
    while (!offsets.empty()) {
      try {
        commit(offsets, stop.stopped() != 0);
        return;
      } catch (const WakeupException&) {  // interrupt() ends only one call
      }
    }
  }

  void commit(const OffsetMap& offsets, bool isStopping = false) {
    const auto fail = [&](std::string_view reason) {
      failures_.push_back(fmt::format("cannot save the progress in group '{}': {}", settings_.group, reason));
    };
    try {
      if (isStopping)
        consumer_.commitSync(offsets, kTimeoutAfterSignal);
      else
        consumer_.commitSync(offsets);
    } catch (const WakeupException&) {
      throw;
    } catch (const CommitFailedException&) {
      fail("it has active members; choose another with --group");
    } catch (const KafkaException& error) {
      fail(error.what());
    }
  }

  [[nodiscard]] std::string cannotSend(std::int32_t partition, std::int64_t offset, std::string_view reason) const {
    return fmt::format("cannot send {}-{}@{}: {}", settings_.topic, partition, offset, reason);
  }

  [[nodiscard]] std::string skipHint(std::int32_t partition, std::int64_t offset) const {
    return fmt::format(
        "\nTo skip it: klamm consumer-groups -b {} --group {} --topic {}:{} --reset-offsets --to-offset {} --execute",
        settings_.properties.at("bootstrap.servers"), settings_.group, settings_.topic, partition, offset + 1);
  }

  const RedriveSettings& settings_;
  Consumer<BytesView, BytesView> consumer_;
  Producer<BytesView, BytesView> producer_;
  Output output_;
  std::map<std::string, std::int32_t> partitionCounts_;
  /// The unfinished partitions and their end offsets at the start. A record that fails again arrives after these.
  std::map<TopicPartition, std::int64_t> ends_;
  std::vector<Delivery> deliveries_;
  std::vector<std::string> failures_;
  std::int64_t count_ = 0;
};

int runRedrive(const Arguments& arguments) {
  const RedriveSettings settings = redriveSettings(arguments);
  Redriver redriver(settings);
  const StopSignal stop;
  runUntilStopped(stop, [&] { redriver.run(stop); }, [&] { redriver.interrupt(); });
  const std::int64_t count = redriver.count();
  if (count > 0 || redriver.failures().empty())
    say(fmt::format("{} {} record{}.", settings.isDryRun ? "Listed" : "Sent", count, count == 1 ? "" : "s"));
  for (const std::string& failure : redriver.failures()) reportError(failure);
  if (stop.stopped() != 0) return stop.exitCode();
  return redriver.failures().empty() ? 0 : 1;
}

}  // namespace

extern const Command kRedriveCommand = {
    .summary = "Sends dead letters back to the topics that their Kafka or Spring error headers name.",
    .usage = "--bootstrap-server HOST:PORT --topic NAME [options]",
    .examples =
        "  klamm redrive --bootstrap-server localhost:9092 --topic orders.dlq --dry-run\n"
        "  klamm redrive --bootstrap-server localhost:9092 --topic orders.dlq\n"
        "  klamm redrive --bootstrap-server localhost:9092 --topic orders.dlq --to orders.billing.retry-60000\n",
    .options = kRedriveOptions,
    .run = runRedrive};

}  // namespace klamm::tools
