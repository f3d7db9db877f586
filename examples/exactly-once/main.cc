// Copies a topic in upper case, exactly once, even if the program or a broker is killed:
//
//     exactly-once SERVERS INPUT OUTPUT GROUP TRANSACTIONAL_ID [KEY=VALUE...]
//
// A setting applies to both clients, unless its key starts with "consumer." or "producer.". SIGINT and SIGTERM stop the
// program after the current transaction. docs/guide/transactions.md explains the error handling.

#include <klamm/transform.h>

#include <atomic>
#include <cctype>
#include <csignal>
#include <iostream>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace {

using Consumer = klamm::Consumer<std::string_view, std::string_view>;
using Producer = klamm::Producer<std::string_view, std::string>;

std::optional<std::string> upperCase(std::optional<std::string_view> value) {
  if (!value) return std::nullopt;
  std::string upper(*value);
  for (char& letter : upper) letter = static_cast<char>(std::toupper(static_cast<unsigned char>(letter)));
  return upper;
}

void copyTo(std::string_view output, Consumer& consumer, Producer& producer) {
  const auto transform = [&](const auto& record) {
    // No callback is needed: the commit fails if any record does.
    producer.send({.topic = output, .key = record.key, .value = upperCase(record.value), .headers = record.headers},
                  nullptr);
  };
  klamm::consumeTransformProduce(
      consumer, producer, transform,
      {.onCommit = [](std::size_t count) { std::cout << "committed " << count << " records" << std::endl; },
       .onAbort = [](const klamm::Error& error) { std::cerr << "aborted: " << error << '\n'; }});
}

/// Makes SIGINT and SIGTERM wake a consumer while this object exists.
class StopOnSignal {
 public:
  explicit StopOnSignal(Consumer& consumer) {
    consumer_ = &consumer;
    for (const int number : {SIGINT, SIGTERM}) std::signal(number, wake);
  }
  ~StopOnSignal() { consumer_ = nullptr; }

 private:
  static void wake(int) {
    if (Consumer* consumer = consumer_) consumer->wakeup();
  }
  static inline std::atomic<Consumer*> consumer_ = nullptr;
};

void applySettings(std::span<char*> settings, klamm::Config& consumer, klamm::Config& producer) {
  for (const std::string_view setting : settings) {
    const auto equals = setting.find('=');
    if (equals == std::string_view::npos)
      klamm::throwError({klamm::ErrorCode::InvalidClientConfig, "expected KEY=VALUE: " + std::string(setting)});
    std::string_view key = setting.substr(0, equals);
    const bool consumerOnly = key.starts_with("consumer.");
    const bool producerOnly = key.starts_with("producer.");
    if (consumerOnly || producerOnly) key.remove_prefix(key.find('.') + 1);
    if (!producerOnly) consumer.set(key, setting.substr(equals + 1));
    if (!consumerOnly) producer.set(key, setting.substr(equals + 1));
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 6) {
    std::cerr << "usage: exactly-once SERVERS INPUT OUTPUT GROUP TRANSACTIONAL_ID [KEY=VALUE...]\n";
    return 2;
  }
  try {
    klamm::Config reading{{"bootstrap.servers", argv[1]},
                          {"group.id", argv[4]},
                          {"enable.auto.commit", "false"},
                          {"auto.offset.reset", "earliest"}};
    // If this program dies and is not restarted, readers of the output wait for the transaction to time out.
    klamm::Config writing{
        {"bootstrap.servers", argv[1]}, {"transactional.id", argv[5]}, {"transaction.timeout.ms", "10000"}};
    applySettings({argv + 6, argv + argc}, reading, writing);

    Consumer consumer(reading);
    const StopOnSignal stop(consumer);
    Producer producer(writing);
    producer.initTransactions();  // ends any transaction that the previous run left open
    consumer.subscribe({argv[2]});
    copyTo(argv[3], consumer, producer);
    return 0;
  } catch (const klamm::KafkaException& e) {
    // Exiting is always safe, even after ProducerFencedException. The group resumes from the last committed
    // transaction.
    std::cerr << e.what() << '\n';
    return 1;
  }
}
