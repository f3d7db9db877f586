// klamm consumer-perf-test: measures consumer throughput.

#include <klamm/consumer.h>

#include <algorithm>
#include <chrono>

#include "base/format.h"
#include "common/client_config.h"
#include "common/close_consumer.h"
#include "common/terminal.h"
#include "kafka/perf/print_metrics.h"
#include "kafka/perf/reading.h"

namespace klamm::tools {
namespace {

constexpr Option kConsumerPerfOwnOptions[] = {
    {"include", Takes::Value, "REGEX", "Read all topics whose whole name matches."},
    {"group", Takes::Value, "GROUP", "The consumer group (default perf-consumer- and a number)."},
    {"from-latest", Takes::Nothing, "", "If no offset is committed, start at the latest record, not at the earliest."},
    {"fetch-size", Takes::Value, "BYTES", "max.partition.fetch.bytes (default: grows from 1048576)."},
};
constexpr auto kConsumerPerfOptions = joinOptions(kReadingPerfOptions, kConsumerPerfOwnOptions);

constexpr RetiredOption kConsumerPerfRetired[] = {
    {"broker-list", "--broker-list was replaced: use --bootstrap-server HOST:PORT"},
    {"threads", "--threads was removed: start the tool several times with one --group"},
    {"num-fetch-threads", "--num-fetch-threads was removed: start the tool several times with one --group"},
};

using ByteConsumer = Consumer<BytesView, BytesView>;

/// Measures how long the group kept us waiting for partitions. Threading: the thread that polls.
class RebalanceClock final : public RebalanceListener {
 public:
  /// Starts timing the wait for partitions.
  void begin(SystemTime now) { since_ = now; }
  void onPartitionsRevoked(const TopicPartitions& partitions) override {
    owned_ -= std::min(owned_, partitions.size());
    since_ = std::chrono::system_clock::now();
  }
  /// A member that has kept some partitions was not waiting.
  void onPartitionsAssigned(const TopicPartitions& partitions) override {
    const SystemTime now = std::chrono::system_clock::now();
    if (owned_ == 0) waited_ += millisBetween(since_, now);
    owned_ += partitions.size();
    since_ = now;
  }
  /// Returns the total in milliseconds.
  [[nodiscard]] std::int64_t waited() const noexcept { return waited_; }

 private:
  SystemTime since_ = {};
  std::int64_t waited_ = 0;
  std::size_t owned_ = 0;
};

/// Formats the last eight columns. Rates cover the interval, and counts cover the whole run.
std::string columns(const ReadTotals& from, const ReadTotals& to) {
  const double seconds = secondsBetween(from.at, to.at);
  const double megabytes = to.megabytes() - from.megabytes();
  const auto records = static_cast<double>(to.records - from.records);
  const std::int64_t rebalance = to.rebalanceMillis - from.rebalanceMillis;
  const std::int64_t fetch = millisBetween(from.at, to.at) - rebalance;
  const double fetchSeconds = static_cast<double>(fetch) / 1000.0;
  return formatted("{:.4f}, {}, {}, {}, {}, {}, {}, {}", to.megabytes(), quotient(megabytes / seconds), to.records,
                   quotient(records / seconds), rebalance, fetch, quotient(megabytes / fetchSeconds),
                   quotient(records / fetchSeconds));
}

PropertyMap perfConsumerProperties(const Arguments& arguments) {
  PropertyMap properties = readingPerfProperties(arguments, "perf-consumer-client");
  const auto number = std::chrono::system_clock::now().time_since_epoch().count() / 1000 % 100000;
  // As in Kafka's tool, the settings do not choose the group. A service's file would make that service skip records.
  properties["group.id"] = arguments.text("group").value_or(formatted("perf-consumer-{}", number));
  mergeOption(properties, arguments, "fetch-size", "max.partition.fetch.bytes", "");
  properties["auto.offset.reset"] = arguments.has("from-latest") ? "latest" : "earliest";
  properties.try_emplace("isolation.level", "read_uncommitted");  // Kafka's default
  return properties;
}

/// The loop that reads and prints. Threading: one thread.
class ConsumerPerfTest {
 public:
  ConsumerPerfTest(ByteConsumer& consumer, const Arguments& arguments) : consumer_(consumer), settings_(arguments) {}

  void run(const Arguments& arguments, const StopSignal& stop) {
    if (!arguments.has("hide-header")) printHeader();
    const ReadTotals start{std::chrono::system_clock::now()};
    rebalances_->begin(start.at);
    if (const auto topic = arguments.text("topic"))
      consumer_.subscribe({*topic}, rebalances_);
    else
      consumer_.subscribePattern(arguments.required("include"), rebalances_);
    ReadTotals window = start;
    now_ = start;
    SystemTime last = start.at;
    while (now_.records < settings_.wanted && stop.stopped() == 0) {
      const auto records = consumer_.poll(Millis(100));
      now_.add(records);
      now_.at = std::chrono::system_clock::now();
      now_.rebalanceMillis = rebalances_->waited();
      if (!records.isEmpty())
        last = now_.at;
      else if (millisBetween(last, now_.at) > settings_.timeout)
        break;
      if (settings_.detailed && millisBetween(window.at, now_.at) >= settings_.interval)
        printWindow(std::exchange(window, now_));
    }
    if (now_.records < settings_.wanted && stop.stopped() == 0) settings_.warnOfTimeout();
    if (!settings_.detailed)
      print(formatted("{}, {}, {}\n", settings_.dates.format(start.at), settings_.dates.format(now_.at),
                      columns(start, now_)));
  }

 private:
  void printHeader() const {
    print(
        formatted("{}data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, "
                  "fetch.MB.sec, fetch.nMsg.sec\n",
                  settings_.detailed ? "time, threadId, " : "start.time, end.time, "));
  }
  void printWindow(const ReadTotals& window) const {
    print(formatted("{}, 0, {}\n", settings_.dates.format(now_.at), columns(window, now_)));
  }

  ByteConsumer& consumer_;
  const ConsumerPerfSettings settings_;
  ReadTotals now_;
  std::shared_ptr<RebalanceClock> rebalances_ = std::make_shared<RebalanceClock>();
};

int runConsumerPerfTest(const Arguments& arguments) {
  if (arguments.has("topic") == arguments.has("include"))
    throw UsageError("Exactly one of the following arguments is required: [topic], [include]");
  ByteConsumer consumer(clientConfig(perfConsumerProperties(arguments), ClientKind::Consumer));
  const StopSignal stop([](void* waiting) noexcept { static_cast<ByteConsumer*>(waiting)->wakeup(); }, &consumer);
  ConsumerPerfTest test(consumer, arguments);
  try {
    test.run(arguments, stop);
  } catch (const WakeupException&) {
  }
  const Metrics metrics = arguments.has("print-metrics") ? consumer.metrics() : Metrics();
  const bool closed = closeConsumer(consumer, stop);
  print(metricsTable(metrics));
  if (stop.stopped() != 0) return stop.exitCode();
  return closed ? 0 : 1;
}

}  // namespace

extern const Command kConsumerPerfTestCommand = {
    .summary = "Reads records and reports the throughput.",
    .usage = "--bootstrap-server HOST:PORT (--topic TOPIC | --include REGEX) --num-records N [options]",
    .examples =
        "  klamm consumer-perf-test --bootstrap-server localhost:9092 --topic speed --num-records 10000000\n"
        "  klamm consumer-perf-test --bootstrap-server localhost:9092 --topic speed --num-records 10000000 \\\n"
        "      --show-detailed-stats --reporting-interval 1000\n",
    .options = kConsumerPerfOptions,
    .retired = kConsumerPerfRetired,
    .run = runConsumerPerfTest};

}  // namespace klamm::tools
