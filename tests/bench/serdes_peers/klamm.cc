// Klamm's side of serdes.py. It writes the records that the other libraries load.

#include <klamm/serdes/avro.h>

#include <ctime>
#include <fstream>
#include <iostream>
#include <stdexcept>

namespace {

using namespace klamm;

enum class Status { NEW, PACKED, SHIPPED };
KLAMM_AVRO_SYMBOLS(Status, NEW, PACKED, SHIPPED);

struct Order {
  std::int64_t id;
  std::string customer;
  std::string item;
  std::int32_t quantity;
  std::int64_t cents;
  double weight;
  bool paid;
  Status status;
  std::int64_t created;
  std::optional<std::string> note;
};
KLAMM_AVRO_FIELDS(Order, id, customer, item, quantity, cents, weight, paid, status, created, note);

struct NewOrder : Order {
  std::string currency;
};
KLAMM_AVRO_FIELDS(NewOrder, id, customer, item, quantity, cents, paid, status, created, note, currency);

constexpr int kRecords = 100;
double seconds = 0;

Order makeOrder(int i) {
  return {1'000'000 + i,
          "customer-" + std::to_string(i * i),
          i % 3 == 0 ? "green tea" : "a large pot of black coffee",
          1 + i % 9,
          450L * i,
          i / 8.0,
          i % 4 != 0,
          static_cast<Status>(i % 3),
          1'700'000'000'000 + i,
          i % 2 == 0 ? std::nullopt : std::optional("leave it at the front door")};
}

void measure(const std::string& name, const auto& operation) {
  const std::clock_t start = std::clock();
  double used = 0;
  long count = 0;
  for (; used < seconds; used = static_cast<double>(std::clock() - start) / CLOCKS_PER_SEC)
    for (int pass = 0; pass < 100; ++pass, count += kRecords)
      for (int i = 0; i < kRecords; ++i) operation(i);
  std::cout << name << '\t' << used * 1e9 / static_cast<double>(count) << '\n';
}

template <class T, class New>
void measureCodec(const std::string& name, const AvroSchema& schema, const AvroSchema& evolved,
                  const std::vector<Bytes>& data) {
  const AvroWriter<T> writer(schema);
  const AvroReader<T> reader(schema);
  const auto resolver = AvroReader<New>(evolved).forWriter(schema);
  std::vector<T> values;
  for (const Bytes& bytes : data)
    if (writer.write(values.emplace_back(reader.read(bytes))) != bytes) throw std::logic_error("the bytes differ");
  Bytes out;
  T value{};
  New newValue{};
  measure(name + "\tencode", [&](int i) {
    out.clear();
    writer.write(values[i], out);
  });
  measure(name + "\tdecode", [&](int i) { reader.read(data[i], value); });
  measure(name + "\tevolved", [&](int i) { resolver.read(data[i], newValue); });
}

void measureSerdes(const char* url, std::string_view schema, std::string_view evolved) {
  const auto registry = SchemaRegistry::connect({{"schema.registry.url", url}});
  const auto serializer = avroSerializer<Order>(registry, schema);
  const auto deserializer = avroDeserializer<Order>(registry, schema);
  const auto resolver = avroDeserializer<NewOrder>(registry, evolved);
  HeaderList headers;
  const SerializationContext sending{"orders", SerializationRole::Value, headers};
  const DeserializationContext receiving{"orders", SerializationRole::Value, {}};
  std::vector<Order> orders;
  std::vector<Bytes> data(kRecords);
  for (int i = 0; i < kRecords; ++i) {
    serializer->serialize(sending, orders.emplace_back(makeOrder(i)), data[i]);
    if (deserializer->deserialize(receiving, data[i]).id != orders[i].id ||
        resolver->deserialize(receiving, data[i]).currency != "EUR")
      throw std::logic_error("the values differ");
  }
  Bytes out;
  measure("Klamm, serializers\tencode", [&](int i) {
    out.clear();
    serializer->serialize(sending, orders[i], out);
  });
  measure("Klamm, serializers\tdecode", [&](int i) { (void)deserializer->deserialize(receiving, data[i]); });
  measure("Klamm, serializers\tevolved", [&](int i) { (void)resolver->deserialize(receiving, data[i]); });
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 6) throw std::invalid_argument("usage: bench-avro SCHEMA EVOLVED FILE SECONDS URL");
  seconds = std::stod(argv[4]);
  const auto schema = AvroSchema::parse(argv[1]);
  const auto evolved = AvroSchema::parse(argv[2]);
  std::vector<Bytes> data;
  std::ofstream file(argv[3], std::ios::binary);
  for (int i = 0; i < kRecords; ++i) {
    const Bytes& bytes = data.emplace_back(AvroWriter<Order>(schema).write(makeOrder(i)));
    file << static_cast<char>(bytes.size()) << asText(bytes) << std::flush;
  }
  measureCodec<Order, NewOrder>("Klamm, struct", schema, evolved, data);
  measureCodec<AvroValue, AvroValue>("Klamm, AvroValue", schema, evolved, data);
  measureSerdes(argv[5], argv[1], argv[2]);
}
