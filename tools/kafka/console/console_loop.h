#pragma once
// What console-consumer and console-share-consumer have in common.

#include <functional>
#include <memory>
#include <set>

#include "common/close_consumer.h"
#include "common/join_options.h"
#include "kafka/console/formatters.h"

namespace klamm::tools {

inline constexpr Option kConsoleLoopOptions[] = {
    kBootstrapServer,
    {"topic", Takes::Value, "TOPIC", "The topic to read."},
    {"max-messages", Takes::Value, "N", "Exit after N records; -1 means no limit."},
    {"timeout-ms", Takes::Value, "MS", "Exit when no record has arrived for MS milliseconds."},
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
    {"formatter", Takes::Value, "CLASS",
     "DefaultMessageFormatter, LoggingMessageFormatter (prints and logs), NoOpMessageFormatter, or for internal topics "
     "OffsetsMessageFormatter, GroupMetadataMessageFormatter, ShareGroupMessageFormatter, "
     "TransactionLogMessageFormatter, ShareGroupStateMessageFormatter. AvroMessageFormatter, "
     "ProtobufMessageFormatter and JsonSchemaMessageFormatter accept only records with a schema."},
    {"enable-systest-events", Takes::Nothing, "", ""},
    {"property", Takes::Value, "", ""},
    {"consumer-property", Takes::Value, "", ""},
};

/// Returns the group from --group or the properties. If both set one, they must agree.
[[nodiscard]] std::optional<std::string> consoleGroupOf(const Arguments& arguments, const PropertyMap& properties);

/// The loop that reads and prints. Threading: one thread.
class ConsoleLoop {
 public:
  using Records = ConsumerRecords<BytesView, BytesView>;

  /// What became of the records of one poll. If any was not handled, there is no further poll.
  struct Outcome {
    std::size_t handled = 0;                 ///< this many records, from the first, were printed or are unprintable
    std::set<std::size_t> unprintable = {};  ///< their positions
  };

  /// A consumer of either kind.
  struct Source {
    std::function<Records(Millis)> poll = {};
    std::function<void()> wakeup = {};  ///< runs in a signal handler
    std::function<bool(const StopSignal&)> close = {};
    std::function<bool()> start = {};  ///< returns false after it has reported an error
    std::function<void(const Records&, const Outcome&)> onPrinted = {};
    bool commits = true;                ///< the output is flushed before each onPrinted()
    std::string_view errorAction = {};  ///< "skipping" or "rejecting"; if empty, an unprintable record ends the loop
  };
  /// Leaves `start` and `onPrinted` to the caller.
  template <class Consumer>
  [[nodiscard]] static Source sourceOf(Consumer& consumer) {
    return {.poll = [&consumer](Millis timeout) { return consumer.poll(timeout); },
            .wakeup = [&consumer] { consumer.wakeup(); },
            .close = [&consumer](const StopSignal& stop) { return closeConsumer(consumer, stop); }};
  }

  /// Throws UsageError.
  explicit ConsoleLoop(const Arguments& arguments);
  /// Prints records until a limit, an error or a signal, and closes the source. Returns the exit code.
  [[nodiscard]] int run(Source source);

 private:
  void read(const StopSignal& stop);
  void printRecords(const Records& records, Progress& progress);
  static void wake(void* context) noexcept;

  Source source_;
  std::unique_ptr<schemas::Decoder> decoder_;
  Formatter formatter_;
  bool reportsShutdown_;
  std::int64_t left_;  ///< records left to print; negative means no limit
  std::int64_t timeout_;
  std::uint64_t count_ = 0;
  std::vector<std::uint64_t> ends_;  ///< output position after each record from the last poll()
  Output out_;
};

}  // namespace klamm::tools
