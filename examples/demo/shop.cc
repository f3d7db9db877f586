#include "shop.h"

#include <klamm/admin.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>

#include <array>
#include <chrono>
#include <cmath>
#include <random>
#include <string>
#include <thread>

namespace {

using namespace std::chrono_literals;
using Consumer = klamm::Consumer<std::string, std::string>;

constexpr auto kTick = 50ms;
constexpr std::array kCustomers{"alice", "bruno", "chen", "dara", "emil", "farah", "greta", "hugo", "ines", "jonas"};
constexpr std::array kItems{"green-tea", "espresso", "rye-bread", "mountain-cheese", "honey", "walnuts"};

Consumer join(klamm::Config config, const std::string& group, const std::string& topic, int recordsPerTick) {
  config.set("group.id", group);
  config.set("client.id", group + "-1");
  config.set("auto.offset.reset", "earliest");
  config.set("auto.commit.interval.ms", "200");
  config.set("session.timeout.ms", "6000");
  config.set("heartbeat.interval.ms", "1000");
  config.set("metadata.max.age.ms", "2000");  // a leader that is cut off never says that it was replaced
  config.set("max.poll.records", std::to_string(recordsPerTick));
  Consumer consumer(config);
  consumer.subscribe({topic});
  return consumer;
}

class Shop {
 public:
  explicit Shop(const klamm::Config& config)
      : producer_(config),
        billing_(join(config, "billing", "orders", 50)),
        shipping_(join(config, "shipping", "orders", 4)) {}

  /// Orders come in waves. The group "shipping" falls behind in each one, and then catches up.
  void tick(std::int64_t number) {
    const double wave = std::sin(static_cast<double>(number) / 120);
    for (int left = std::poisson_distribution(3.3 + 1.8 * wave)(random_); left > 0; --left) placeOrder();
    for (int left = std::poisson_distribution(8.0)(random_); left > 0; --left)
      send("page-views", pick(kCustomers), "GET /items/" + pick(kItems));
    for (const auto& order : billing_.poll(0ms))
      send("payments", order.key.value_or(""), R"({"status":"paid","order":)" + order.value.value_or("null") + "}");
    (void)shipping_.poll(0ms);
  }

  void close() {
    producer_.close(0ms);
    billing_.close(0ms);
    shipping_.close(0ms);
  }

 private:
  std::string pick(const auto& names) { return names[random_() % names.size()]; }

  void placeOrder() {
    ++lastOrder_;
    const std::string customer = pick(kCustomers);
    send("orders", customer,
         R"({"id":)" + std::to_string(lastOrder_) + R"(,"customer":")" + customer + R"(","item":")" + pick(kItems) +
             R"(","quantity":)" + std::to_string(1 + random_() % 5) + "}");
  }

  /// Drops the record instead of waiting, because the user may have killed every node.
  void send(const char* topic, const std::string& key, const std::string& value) {
    (void)producer_.trySend(
        {.topic = topic, .key = key, .value = value, .headers = {{"source", klamm::asBytes("shop")}}},
        [](const klamm::RecordMetadata&, const klamm::Error&) {});
  }

  std::mt19937 random_;
  std::int64_t lastOrder_ = 7'310'582'944'120'000'000;  // too large for a JavaScript number
  klamm::Producer<std::string, std::string> producer_;
  Consumer billing_;
  Consumer shipping_;
};

}  // namespace

void runShop(const klamm::Config& config, const std::function<void()>& onStarted,
             const std::function<bool()>& isStopped) {
  const std::map<std::string, std::string> small{{"retention.bytes", "20000000"}, {"segment.bytes", "5000000"}};
  klamm::Admin(config)
      .createTopics({{.name = "orders", .partitions = 3, .replicationFactor = 3, .configs = small},
                     {.name = "payments", .partitions = 3, .replicationFactor = 3, .configs = small},
                     {.name = "page-views", .partitions = 6, .replicationFactor = 3, .configs = small}})
      .all.get();
  Shop shop(config);
  onStarted();
  for (std::int64_t tick = 0; !isStopped(); ++tick) {
    try {
      shop.tick(tick);
    } catch (const klamm::KafkaException&) {  // the user is breaking the cluster on purpose
    }
    std::this_thread::sleep_for(kTick);
  }
  shop.close();
}
