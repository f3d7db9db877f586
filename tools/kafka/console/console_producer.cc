// klamm console-producer: sends each line of standard input to a topic as a record.

#include <klamm/producer.h>

#include <atomic>
#include <mutex>
#include <thread>

#include "base/format.h"
#include "base/read_text.h"
#include "common/client_config.h"
#include "common/line_reader.h"
#include "common/producer_keys.h"
#include "common/terminal.h"
#include "kafka/console/schema_properties.h"

namespace klamm::tools {
namespace {

constexpr Option kConsoleProducerOptions[] = {
    kBootstrapServer,
    {"topic", Takes::Value, "TOPIC", "The topic to send to. Required."},
    {"compression-codec", Takes::OptionalValue, "CODEC",
     "none, gzip, snappy, lz4 or zstd; gzip when no codec is named."},
    {"reader-property", Takes::Value, "KEY=VALUE",
     "How lines are read: parse.key, key.separator (tab), parse.headers, headers.delimiter (tab), headers.separator "
     "(a regular expression, default ,), headers.key.separator (:), null.marker, ignore.error. To encode JSON with a "
     "schema: "
     "schema.registry.url; value.schema, value.schema.file or value.schema.id; value.refs; value.schema.full.name; the "
     "same with key; and the keys of the registry client and the serializers."},
    {"reader-config", Takes::Value, "FILE", "A .properties file with reader properties."},
    {"command-property", Takes::Value, "KEY=VALUE", "A producer setting."},
    {"command-config", Takes::Value, "FILE", "A .properties file with producer settings."},
    {"sync", Takes::Nothing, "", "Send one record at a time and wait until it is stored."},
    {"request-required-acks", Takes::Value, "ACKS", "0, 1, all or -1 (default -1)."},
    {"batch-size", Takes::Value, "BYTES", "Maximum batch size per partition (default 16384)."},
    {"timeout", Takes::Value, "MS", "How long a batch may wait to fill up (linger.ms, default 1000)."},
    {"max-block-ms", Takes::Value, "MS",
     "How long to wait for metadata or free memory before a record fails (default 60000)."},
    {"max-memory-bytes", Takes::Value, "BYTES", "Memory for unsent records (default 33554432)."},
    {"message-send-max-retries", Takes::Value, "N", "How many times a failed batch is retried (default 3)."},
    {"retry-backoff-ms", Takes::Value, "MS", "Pause before each retry (default 100)."},
    {"request-timeout-ms", Takes::Value, "MS", "How long to wait for a response (default 1500)."},
    {"metadata-expiry-ms", Takes::Value, "MS", "Age at which metadata is refreshed (default 300000)."},
    {"socket-buffer-size", Takes::Value, "BYTES", "send.buffer.bytes (default 102400)."},
    {"max-partition-memory-bytes", Takes::Value, "", ""},
    {"property", Takes::Value, "", ""},
    {"producer-property", Takes::Value, "", ""},
    {"producer.config", Takes::Value, "", ""},
    {"line-reader", Takes::Value, "CLASS",
     "LineMessageReader, or for a schema's type AvroMessageReader, ProtobufMessageReader or JsonSchemaMessageReader."},
};

constexpr RetiredOption kConsoleProducerRetired[] = {
    {"broker-list", "--broker-list was replaced: use --bootstrap-server HOST:PORT"},
    {"zookeeper", "--zookeeper was removed together with ZooKeeper: use --bootstrap-server HOST:PORT"},
    {"new-producer", "--new-producer was removed: there is only one producer"},
    {"key-serializer", "--key-serializer was removed: keys and values are sent as the bytes of the line"},
    {"value-serializer", "--value-serializer was removed: keys and values are sent as the bytes of the line"},
    {"queue-size", "--queue-size was removed: use --max-memory-bytes"},
};

PropertyMap consoleProducerProperties(const Arguments& arguments) {
  PropertyMap properties = readProperties(arguments, {.file = "command-config",
                                                      .deprecatedFile = "producer.config",
                                                      .properties = "command-property",
                                                      .deprecatedProperties = "producer-property"});
  renameProducerKeys(properties);
  mergeBootstrap(properties, arguments);
  properties.try_emplace("client.id", "console-producer");
  if (arguments.has("compression-codec")) {
    const std::string codec = arguments.required("compression-codec");
    properties["compression.type"] = codec.empty() ? "gzip" : codec;
  }
  mergeOption(properties, arguments, "timeout", "linger.ms", "1000");
  mergeOption(properties, arguments, "request-required-acks", "acks", "-1");
  mergeOption(properties, arguments, "request-timeout-ms", "request.timeout.ms", "1500");
  mergeOption(properties, arguments, "message-send-max-retries", "retries", "3");
  mergeOption(properties, arguments, "retry-backoff-ms", "retry.backoff.ms", "100");
  mergeOption(properties, arguments, "socket-buffer-size", "send.buffer.bytes", "102400");
  mergeOption(properties, arguments, "max-memory-bytes", "buffer.memory", "33554432");
  mergeOption(properties, arguments, "batch-size", "batch.size", "16384");
  mergeOption(properties, arguments, "max-partition-memory-bytes", "batch.size", "");
  mergeOption(properties, arguments, "metadata-expiry-ms", "metadata.max.age.ms", "300000");
  mergeOption(properties, arguments, "max-block-ms", "max.block.ms", "60000");
  if (arguments.has("max-partition-memory-bytes"))
    say("Warning: --max-partition-memory-bytes is deprecated and will be removed in Apache Kafka 5.0. Use --batch-size "
        "instead.");
  return properties;
}

/// Tracks delivery results. Threading: the sending thread creates it; the producer's I/O thread also reports to it.
class DeliveryTracker {
 public:
  void onDelivered() noexcept { delivered_.store(true, std::memory_order_relaxed); }
  void onFailed(std::string_view topic, const Error& error) {
    const std::lock_guard lock(mutex_);
    ++failures_;
    // An error from send() itself means that max.block.ms passed without metadata or memory, unless the record is at
    // fault.
    if (std::this_thread::get_id() == sender_ && error.code() != ErrorCode::MessageTooLarge) blocked_.store(true);
    if (error.code() == ErrorCode::Closed || error.message() == lastMessage_) return;
    lastMessage_ = error.message();
    ++shown_;
    if (shown_ <= kMaxErrorsShown) reportError(formatted("cannot send to topic {}: {}", topic, lastMessage_));
  }
  /// True if nothing was delivered and send() has timed out. Each further line would wait for max.block.ms.
  [[nodiscard]] bool shouldGiveUp() const noexcept { return blocked_.load() && !delivered_.load(); }
  [[nodiscard]] std::uint64_t failures() {
    const std::lock_guard lock(mutex_);
    return failures_;
  }

 private:
  static constexpr int kMaxErrorsShown = 10;
  const std::thread::id sender_ = std::this_thread::get_id();
  std::atomic<bool> delivered_{false};
  std::atomic<bool> blocked_{false};
  std::mutex mutex_;
  std::uint64_t failures_ = 0;
  int shown_ = 0;
  std::string lastMessage_;
};

using LineProducer = Producer<std::string_view, std::string_view>;

void encodeLine(schemas::Encoder& encoder, LineProducer::Record& record, std::uint64_t number) {
  try {
    encoder.encode(record);
  } catch (const std::invalid_argument& error) {
    throw LineError(formatted("line {}: {}", number, error.what()));
  }
}

/// Sends lines until EOF or a signal. Throws for a line that is not a record and for input that cannot
/// be read.
void sendLines(LineProducer& producer, LineReader& lines, LineParser& parser, schemas::Encoder* encoder,
               const std::string& topic, bool sync, const StopSignal& stop, DeliveryTracker& deliveries) {
  Progress progress("sent");
  while (const auto line = lines.next()) {
    if (deliveries.shouldGiveUp() || stop.stopped() != 0) break;
    const std::string_view text = parser.lineNumber() == 0 ? withoutByteOrderMark(*line) : *line;
    // A blank line is an empty record only where it can be one.
    if (text.empty() && (encoder != nullptr || parser.needsSeparator())) {
      parser.skipLine();
      continue;
    }
    const LineRecord parsed = parser.parse(text);
    LineProducer::Record record{.topic = topic, .key = parsed.key, .value = parsed.value, .headers = parsed.headers};
    if (encoder != nullptr) encodeLine(*encoder, record, parser.lineNumber());
    if (sync) {
      static_cast<void>(producer.send(record).get());
      deliveries.onDelivered();
    } else {
      producer.send(record, [&deliveries](const RecordMetadata& sent, const Error& error) {
        if (error)
          deliveries.onFailed(sent.topic, error);
        else
          deliveries.onDelivered();
      });
    }
    progress.add(line->size());
  }
}

/// Sends all lines and waits for their acknowledgements. Returns the exit code.
int produce(LineProducer& producer, LineParser& parser, schemas::Encoder* encoder, const Arguments& arguments,
            const StopSignal& stop) {
  const std::string topic = arguments.required("topic");
  DeliveryTracker deliveries;
  LineReader lines(standardInput(stop, isTerminal(0) && isTerminal(1)));
  int code = 0;
  try {
    sendLines(producer, lines, parser, encoder, topic, arguments.has("sync"), stop, deliveries);
  } catch (const std::exception& error) {
    if (stop.stopped() == 0) {  // after a signal the producer is closed while this thread may still send
      reportError(error.what());
      code = 1;
    }
  }
  producer.close();
  if (const std::uint64_t failures = deliveries.failures(); failures > 0) {
    reportError(formatted("{} record{} could not be sent", failures, failures == 1 ? "" : "s"));
    code = 1;
  }
  return stop.stopped() != 0 ? stop.exitCode() : code;
}

int runConsoleProducer(const Arguments& arguments) {
  const std::string topic = arguments.required("topic");
  const std::string reader = arguments.textOr("line-reader", "LineMessageReader");
  if (!reader.ends_with("LineMessageReader") && !schemaTypeOfClass(reader, "Reader"))
    throw UsageError("--line-reader: Java classes cannot be loaded; only the built-in readers are supported");
  PropertyMap readerProperties = readProperties(arguments, {.file = "reader-config",
                                                            .deprecatedFile = "",
                                                            .properties = "reader-property",
                                                            .deprecatedProperties = "property"});
  const PropertyMap properties = consoleProducerProperties(arguments);
  const auto encoder = takeEncoder(reader, readerProperties, topic);
  LineParser parser(readerProperties);

  LineProducer producer(clientConfig(properties, ClientKind::Producer));
  const StopSignal stop;
  int code = 0;
  runUntilStopped(
      stop, [&] { code = produce(producer, parser, encoder.get(), arguments, stop); },
      [&] {
        if (encoder) encoder->cancel();
        producer.close(kTimeoutAfterSignal);
      });
  return code;
}

}  // namespace

extern const Command kConsoleProducerCommand = {
    .summary = "Sends the lines of standard input to a topic, one record per line.",
    .usage = "--bootstrap-server HOST:PORT --topic TOPIC [options]",
    .examples =
        "  klamm console-producer --bootstrap-server localhost:9092 --topic orders < orders.txt\n"
        "  klamm console-producer --bootstrap-server localhost:9092 --topic orders --reader-property parse.key=true "
        "\\\n"
        "      --reader-property key.separator=: --compression-codec zstd\n"
        "  klamm console-producer --bootstrap-server localhost:9092 --topic orders \\\n"
        "      --reader-property schema.registry.url=http://localhost:8081 --reader-property "
        "value.schema.file=order.avsc\n",
    .options = kConsoleProducerOptions,
    .retired = kConsoleProducerRetired,
    .run = runConsoleProducer};

}  // namespace klamm::tools
