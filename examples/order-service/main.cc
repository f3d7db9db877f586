// Charges orders with retries and dead letters, until Ctrl-C:  order-service SERVERS TOPIC

#include <klamm/parallel_consumer.h>

#include <csignal>
#include <cstdio>
#include <stdexcept>
#include <string>
#include <string_view>

struct Order {
  long cents;
};
template <>
struct klamm::Codec<Order> {  // if this throws, the record becomes a dead letter at once
  static Order decode(std::string_view text) {
    if (text.empty() || text.find_first_not_of("0123456789") != text.npos) throw std::runtime_error("not an amount");
    return {std::stol(std::string(text))};
  }
};

int main(int argc, char** argv) try {
  if (argc != 3) throw std::invalid_argument("usage: order-service SERVERS TOPIC");
  const std::string topic = argv[2];
  klamm::Config config{{"bootstrap.servers", argv[1]}, {"group.id", "billing"}, {"auto.offset.reset", "earliest"}};
  static klamm::ParallelConsumer<std::string, Order> orders(
      config, {.concurrency = 64, .retry = {.attempts = 5}, .deadLetterTopic = topic + ".billing.dlq"});
  for (const int signal : {SIGINT, SIGTERM}) std::signal(signal, [](int) { orders.stop(); });

  orders.run({topic}, [](const auto& record, klamm::Attempt& attempt) {
    if (!record.key || !record.value || record.value->cents <= 0) {
      attempt.reject("not a valid order");
      return;
    }
    if (record.value->cents > 1000 && attempt.number() < 3) throw std::runtime_error("the bank is busy");  // simulated
    std::printf("charged %s %ld cents in attempt %d\n", record.key->c_str(), record.value->cents, attempt.number());
    std::fflush(stdout);
  });
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 1;
}
