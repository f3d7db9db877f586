// Exchanges orders with Klamm's serializers; see ../README.md.

#include <google/protobuf/util/json_util.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>
#include <klamm/serdes/avro.h>
#include <klamm/serdes/json.h>
#include <klamm/serdes/protobuf.h>

#include <fstream>
#include <iostream>
#include <iterator>

#include "order.pb.h"

using nlohmann::json;

namespace shop {

void to_json(json& out, const Basket::Order& order) {
  std::string text;
  if (!google::protobuf::util::MessageToJsonString(order, &text).ok()) throw std::runtime_error("invalid order");
  out = json::parse(text);
}

void from_json(const json& in, Basket::Order& order) {
  if (!google::protobuf::util::JsonStringToMessage(in.dump(), &order).ok()) throw std::runtime_error("invalid order");
}

}  // namespace shop

namespace {

struct Price {
  std::int64_t cents;
};
KLAMM_AVRO_FIELDS(Price, cents);

struct Order {
  std::string item;
  Price price;
  std::vector<std::string> tags;
  std::optional<std::string> note;
};
KLAMM_AVRO_FIELDS(Order, item, price, tags, note);

template <class T>
json toJson(const std::optional<T>& value) {
  return value ? json(*value) : json();
}

template <class T>
std::optional<T> fromJson(const json& value) {
  return value.is_null() ? std::nullopt : std::optional(value.get<T>());
}

void to_json(json& out, const Order& order) {
  out = {{"item", order.item},
         {"price", {{"cents", order.price.cents}}},
         {"tags", order.tags},
         {"note", toJson(order.note)}};
}

void from_json(const json& in, Order& order) {
  order = {in.at("item"), {in.at("price").at("cents")}, in.at("tags"), fromJson<std::string>(in.value("note", json()))};
}

std::string readFile(const char* path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

struct Job {
  template <class T>
  void run(std::shared_ptr<klamm::SchemaSerializer<T>> writer, std::shared_ptr<klamm::Deserializer<T>> reader) const {
    if (produces) {
      klamm::Producer<T, T> producer(config, {.keySerializer = writer, .valueSerializer = writer});
      for (const json& pair : pairs)
        producer.send({.topic = topic, .key = fromJson<T>(pair[0]), .value = fromJson<T>(pair[1])}).get();
      return;
    }
    klamm::Consumer<T, T> consumer(config, {.keyDeserializer = reader, .valueDeserializer = reader});
    consumer.assign({{topic, 0}});
    consumer.seekToBeginning();
    while (consumer.position({topic, 0}) < std::ssize(pairs)) {
      for (const auto& record : consumer.poll(std::chrono::seconds(1)))
        std::cout << json::array({toJson(record.key), toJson(record.value)}) << '\n';
    }
  }

  bool produces;
  klamm::Config config;
  std::string topic = {};
  std::vector<json> pairs = {};
};

}  // namespace

int main(int argc, char** argv) {
  Job job{std::string_view(argv[1]) == "produce", {{"bootstrap.servers", argv[2]}, {"schema.registry.url", argv[3]}}};
  for (std::string line; std::getline(std::cin, line);) job.pairs.push_back(json::parse(line));
  for (int i = 4; i < argc; ++i) {
    job.topic = argv[i];
    const char* form = job.topic.find("-header-") == std::string::npos ? "prefix" : "header";
    job.config.set("key.schema.id.serializer", form).set("value.schema.id.serializer", form);
    const auto registry = klamm::SchemaRegistry::connect(job.config);
    if (job.topic.starts_with("avro")) {
      const std::string schema = readFile("order.avsc");
      job.run(klamm::avroSerializer<Order>(registry, schema), klamm::avroDeserializer<Order>(registry, schema));
    } else if (job.topic.starts_with("json")) {
      job.run(klamm::jsonSerializer<Order>(registry, readFile("order.json")), klamm::jsonDeserializer<Order>(registry));
    } else {
      using Message = shop::Basket::Order;
      job.run(klamm::protobufSerializer<Message>(registry), klamm::protobufDeserializer<Message>(registry));
    }
  }
}
