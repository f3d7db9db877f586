// Codecs, serializers and forwarding, from a producer through the broker to a consumer.

#include "client_test.h"

namespace {

struct Order {
  std::string item;
};

}  // namespace

template <>
struct klamm::Codec<Order> {
  static std::string encode(const Order& order, const SerializationContext& context) {
    context.headers.add("type", context.role == SerializationRole::Key ? "order key" : "order");
    return "<" + order.item + ">";
  }
  static Order decode(std::string_view text) {
    if (!text.starts_with('<')) throw std::invalid_argument("not an order");
    return {std::string(text.substr(1, text.size() - 2))};
  }
};

namespace klamm::test {
namespace {

struct Serializers : ClientTest {
  template <class K, class V>
  ConsumerRecord<K, V> firstRecordOf(const std::string& name) {
    Consumer<K, V> consumer(consumerConfig(""));
    consumer.assign({{name, 0}});
    const auto records = consumer.poll(kTestTimeout);
    if (records.empty()) throw std::runtime_error("no record in " + name);
    return *records.begin();
  }

  const std::string topic = makeTopic("serializers");
};

TEST_F(Serializers, ACodecServesBothClientsAndAddsHeaders) {
  const RecordMetadata sent = Producer<unsigned long long, Order>(config())
                                  .send({.topic = topic, .key = ~1ULL, .value = Order{"tea"}, .headers = {{"a", "b"}}})
                                  .get();
  EXPECT_EQ(sent.topic, topic) << "the result should outlive its producer";
  const auto record = firstRecordOf<unsigned long long, Order>(topic);
  EXPECT_EQ(record.topic, topic) << "the record should outlive its consumer";
  EXPECT_EQ(record.key, ~1ULL);
  EXPECT_EQ(record.value->item, "tea");
  EXPECT_EQ(record.headers.size(), 2U);
  EXPECT_EQ(asText(*record.headers.last("type")->value), "order");
  EXPECT_EQ((firstRecordOf<std::int64_t, std::string>(topic).key), -2);
  EXPECT_THROW((firstRecordOf<unsigned, std::string>(topic)), RecordDeserializationException);
}

TEST_F(Serializers, ASerializerMaySend) {
  struct SendingSerializer final : Serializer<std::string> {
    void serialize(const SerializationContext&, const std::string& value, Bytes& out) override {
      if (announce) std::exchange(announce, nullptr)();
      out.insert(out.end(), asBytes(value).begin(), asBytes(value).end());
    }
    std::function<void()> announce;
  };
  const std::string schemas = makeTopic("schemas");
  const auto values = std::make_shared<SendingSerializer>();
  TextProducer producer(config(), {.keySerializer = std::make_shared<SendingSerializer>(), .valueSerializer = values});
  values->announce = [&] { producer.send({.topic = schemas, .key = "schema", .value = "text"}, nullptr); };
  producer.send({.topic = topic, .key = "order", .value = "tea"}).get();
  const auto record = firstRecordOf<std::string, std::string>(topic);
  EXPECT_EQ(record.key, "order");
  EXPECT_EQ(record.value, "tea");
}

TEST_F(Serializers, ForwardKeepsBytesAndHeadersButNotTheTime) {
  const std::string target = makeTopic("forwarded");
  Producer<std::string, Order> producer(config());
  producer.send({.topic = topic, .timestamp = firstTimestamp(), .value = Order{"tea"}}).get();
  producer.forward(firstRecordOf<int, Order>(topic), target).get();
  const auto record = firstRecordOf<std::string, std::string>(target);
  EXPECT_FALSE(record.key);
  EXPECT_EQ(record.value, "<tea>");
  EXPECT_EQ(record.headers.size(), 1U) << "no serializer should run again";
  EXPECT_GT(record.timestamp, firstTimestamp());
}

TEST_F(Serializers, ForwardAppendsHeadersToThoseOfTheRecord) {
  const std::string target = makeTopic("forwarded");
  TextProducer producer(config());
  producer.send({.topic = topic, .value = "tea", .headers = {{"trace", "a1"}}}).get();
  const auto original = firstRecordOf<std::string, std::string>(topic);
  producer.forward(original, target, {{"reason", "cold"}, {"cause", nullptr}}).get();
  static_assert(std::is_void_v<decltype(producer.forward(original, target, {}))>, "`{}` means no callback");

  const auto record = firstRecordOf<std::string, std::string>(target);
  EXPECT_EQ(record.value, "tea");
  std::string headers;
  for (const Header& header : record.headers)
    headers.append(header.key).append("=").append(header.value ? asText(*header.value) : "null").append(" ");
  EXPECT_EQ(headers, "trace=a1 reason=cold cause=null ");
}

TEST_F(Serializers, AVectorOfUint8NeedsNoSerializer) {
  using Octets = std::vector<std::uint8_t>;
  Producer<Octets, Octets> producer(config());
  producer.send({.topic = topic, .key = Octets(), .value = Octets{0, 0xFF}}).get();
  const auto record = firstRecordOf<Octets, Octets>(topic);
  EXPECT_EQ(record.key, Octets());
  EXPECT_EQ(record.value, (Octets{0, 0xFF}));
  EXPECT_EQ(asText(*record.serializedValue()), std::string_view("\0\xFF", 2));
}

TEST_F(Serializers, ATypeWithoutACodecNeedsASerializer) {
  EXPECT_THROW((Producer<int, std::vector<int>>(config(), {})), ConfigException);
  EXPECT_THROW((Consumer<std::vector<int>, int>(config(), {})), ConfigException);
}

}  // namespace
}  // namespace klamm::test
