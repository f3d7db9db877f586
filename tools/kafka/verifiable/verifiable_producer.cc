// klamm verifiable-producer: sends consecutive numbers to a topic and reports the result of each.

#include <klamm/producer.h>

#include <atomic>
#include <condition_variable>
#include <limits>
#include <mutex>

#include "base/clock.h"
#include "common/client_config.h"
#include "common/producer_keys.h"
#include "common/terminal.h"
#include "kafka/verifiable/events.h"
#include "kafka/verifiable/numbered_records.h"

namespace klamm::tools {
namespace {

constexpr Option kVerifiableProducerOptions[] = {
    kBootstrapServer,
    {"topic", Takes::Value, "TOPIC", "The topic to send to. Required."},
    {"max-messages", Takes::Value, "N", "Send N records; -1: run until interrupted (default -1)."},
    {"throughput", Takes::Value, "N", "Records per second, approximately; -1: no limit (default -1)."},
    {"acks", Takes::Value, "N", "0, 1 or -1 (default -1)."},
    {"message-create-time", Takes::Value, "MS", "Create time of the first record, in milliseconds since 1970."},
    {"value-prefix", Takes::Value, "N", "Values are N.0, N.1, ... instead of 0, 1, ..."},
    {"repeating-keys", Takes::Value, "N", "Keys are 0 to N-1, repeated (default: no keys)."},
    {"command-config", Takes::Value, "FILE",
     "A .properties file with producer settings. They take precedence over options."},
    {"producer.config", Takes::Value, "", ""},
    {"broker-list", Takes::Value, "", ""},
};

using TextProducer = Producer<std::string_view, std::string_view>;

PropertyMap verifiableProducerProperties(const Arguments& arguments) {
  PropertyMap properties = readProperties(
      arguments,
      {.file = "command-config", .deprecatedFile = "producer.config", .properties = "", .deprecatedProperties = ""});
  renameProducerKeys(properties);
  // Here the file overrides the options, as in Kafka's tool.
  if (!properties.contains("bootstrap.servers")) mergeBrokerList(properties, arguments);
  properties.try_emplace("acks", std::to_string(arguments.int32("acks").value_or(-1)));
  properties.try_emplace("retries", "0");  // so that nothing is sent twice
  return properties;
}

/// Sends the records and reports on each. Threading: interrupt() from any thread, the other methods from the thread
/// that calls run().
class VerifiableProducerLoop {
 public:
  struct Settings {
    std::string topic;
    NumberedRecords records;
    std::int64_t count = 0;
    std::int32_t throughput = -1;
    std::optional<std::int64_t> createTime;
  };

  VerifiableProducerLoop(TextProducer& producer, VerifiableEvents& events, Settings settings)
      : producer_(producer), events_(events), settings_(std::move(settings)) {}

  /// Sends all records and waits for their acknowledgements.
  void run() {
    sendAll();
    producer_.close();
  }
  /// Makes run() return: sends no further records, and waits a limited time for those in flight.
  void interrupt() {
    {
      const std::lock_guard lock(mutex_);
      stop_ = true;
    }
    stopped_.notify_all();
    producer_.close(kTimeoutAfterSignal);
  }
  [[nodiscard]] std::int64_t sent() const noexcept { return sent_; }
  [[nodiscard]] std::int64_t acked() const noexcept { return acked_.load(); }

 private:
  using Clock = std::chrono::steady_clock;

  void sendAll() {
    const Clock::time_point started = Clock::now();
    for (std::int64_t number = 0; number < settings_.count && waitFor(number, started) && !events_.failed(); ++number)
      send(number);
  }
  /// Returns false if the producer should stop.
  bool waitFor(std::int64_t number, Clock::time_point started) {
    const auto due = dueAfter(number, settings_.throughput);
    std::unique_lock lock(mutex_);
    const auto stopped = [this] { return stop_; };
    if (!due)
      stopped_.wait(lock, stopped);
    else
      stopped_.wait_until(lock, started + *due, stopped);
    return !stop_;
  }
  void send(std::int64_t number) {
    const auto key = settings_.records.key(number);
    const std::string value = settings_.records.value(number);
    TextProducer::Record record{.topic = settings_.topic, .timestamp = settings_.createTime, .value = value};
    if (key) record.key = *key;
    if (settings_.createTime) *settings_.createTime += systemClock().wallMillis() - startedMs_;
    ++sent_;
    try {
      producer_.send(
          record, [this, number](const RecordMetadata& sent, const Error& error) { printResult(number, sent, error); });
    } catch (const KafkaException& error) {
      events_.sendFailed(settings_.topic, record.key, value, error.error());
    }
  }
  void printResult(std::int64_t number, const RecordMetadata& sent, const Error& error) {
    const auto key = settings_.records.key(number);
    const auto keyText = key ? VerifiableEvents::Text(*key) : std::nullopt;
    if (error) {
      events_.sendFailed(settings_.topic, keyText, settings_.records.value(number), error);
    } else {
      ++acked_;
      events_.sendSucceeded(keyText, settings_.records.value(number), sent);
    }
  }

  TextProducer& producer_;
  VerifiableEvents& events_;
  Settings settings_;
  const std::int64_t startedMs_ = systemClock().wallMillis();
  std::int64_t sent_ = 0;
  std::atomic<std::int64_t> acked_{0};
  std::mutex mutex_;
  std::condition_variable stopped_;
  bool stop_ = false;
};

int runVerifiableProducer(const Arguments& arguments) {
  VerifiableProducerLoop::Settings settings{
      .topic = arguments.required("topic"),
      .records = {arguments.int32("value-prefix"), arguments.int32("repeating-keys")},
      .count = arguments.int32("max-messages").value_or(-1),
      .throughput = arguments.int32("throughput").value_or(-1),
      .createTime = arguments.int64("message-create-time")};
  if (settings.count < 0) settings.count = std::numeric_limits<std::int64_t>::max();
  if (settings.createTime == -1) settings.createTime.reset();
  const std::int32_t throughput = settings.throughput;

  TextProducer producer(clientConfig(verifiableProducerProperties(arguments), ClientKind::Producer));
  VerifiableEvents events(1, [] { return systemClock().wallMillis(); });
  VerifiableProducerLoop loop(producer, events, std::move(settings));
  const StopSignal stop;
  const auto started = std::chrono::steady_clock::now();
  events.printStartupComplete();
  runUntilStopped(stop, [&loop] { loop.run(); }, [&loop] { loop.interrupt(); });
  events.printShutdownComplete();
  const double seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - started).count();
  events.toolData(loop.sent(), loop.acked(), throughput, static_cast<double>(loop.acked()) / seconds);
  return stop.stopped() != 0 ? stop.exitCode() : 0;
}

}  // namespace

extern const Command kVerifiableProducerCommand = {
    .summary = "Sends consecutive numbers to a topic and prints a line of JSON per record: acknowledged or failed.",
    .usage = "--bootstrap-server HOST:PORT --topic TOPIC [options]",
    .examples =
        "  klamm verifiable-producer --bootstrap-server localhost:9092 --topic orders --max-messages 1000 --throughput "
        "100\n",
    .options = kVerifiableProducerOptions,
    .helpsIfEmpty = true,
    .run = runVerifiableProducer};

}  // namespace klamm::tools
