// Adds a field to an Avro record while the old version still runs:  evolving-schema SERVERS REGISTRY TOPIC
// One process plays both versions of a service. Use a new topic.

#include <klamm/consumer.h>
#include <klamm/producer.h>
#include <klamm/serdes/avro.h>

#include <chrono>
#include <cstdint>
#include <iostream>
#include <string>
#include <string_view>

namespace {

struct OldOrder {
  static constexpr std::string_view kSchema = R"({"type": "record", "name": "Order", "fields": [
      {"name": "item", "type": "string"},
      {"name": "cents", "type": "long"}]})";

  std::string item;
  std::int64_t cents;
};
KLAMM_AVRO_FIELDS(OldOrder, item, cents);

// The default lets this version read records that have no currency. Without it, the registry refuses the schema.
struct NewOrder {
  static constexpr std::string_view kSchema = R"({"type": "record", "name": "Order", "fields": [
      {"name": "item", "type": "string"},
      {"name": "cents", "type": "long"},
      {"name": "currency", "type": "string", "default": "EUR"}]})";

  std::string item;
  std::int64_t cents;
  std::string currency;
};
KLAMM_AVRO_FIELDS(NewOrder, item, cents, currency);

void print(const OldOrder& order) { std::cout << "old consumer: " << order.item << ' ' << order.cents << '\n'; }

void print(const NewOrder& order) {
  std::cout << "new consumer: " << order.item << ' ' << order.cents << ' ' << order.currency << '\n';
}

template <class Order>
auto makeProducer(const klamm::Config& config, const klamm::SchemaRegistry& registry) {
  return klamm::Producer<std::string, Order>(
      config, {.valueSerializer = klamm::avroSerializer<Order>(registry, Order::kSchema)});
}

template <class Order>
void readAll(const klamm::Config& config, const klamm::SchemaRegistry& registry,
             const klamm::TopicPartition& partition) {
  klamm::Consumer<std::string, Order> consumer(
      config, {.valueDeserializer = klamm::avroDeserializer<Order>(registry, Order::kSchema)});
  consumer.assign({partition});
  consumer.seekToBeginning();
  const std::int64_t end = consumer.endOffsets({partition}).at(partition);
  while (consumer.position(partition) < end) {
    for (const auto& record : consumer.poll(std::chrono::seconds(1))) {
      if (record.value) print(*record.value);
    }
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) {
    std::cerr << "usage: evolving-schema SERVERS REGISTRY TOPIC\n";
    return 2;
  }
  try {
    const klamm::Config config{{"bootstrap.servers", argv[1]}, {"schema.registry.url", argv[2]}};
    const std::string topic = argv[3];
    const auto registry = klamm::SchemaRegistry::connect(config);

    auto oldProducer = makeProducer<OldOrder>(config, registry);
    oldProducer.send({.topic = topic, .partition = 0, .value = OldOrder{"tea", 450}}).get();
    auto newProducer = makeProducer<NewOrder>(config, registry);
    newProducer.send({.topic = topic, .partition = 0, .value = NewOrder{"cheese", 900, "CHF"}}).get();
    oldProducer.send({.topic = topic, .partition = 0, .value = OldOrder{"bread", 320}}).get();

    readAll<OldOrder>(config, registry, {topic, 0});
    readAll<NewOrder>(config, registry, {topic, 0});
  } catch (const klamm::KafkaException& e) {
    std::cerr << e.what() << '\n';
    return 1;
  }
}
