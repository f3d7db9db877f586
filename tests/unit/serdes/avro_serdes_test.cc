#include <klamm/serdes/avro.h>

#include "support/fixtures/serdes_fixture.h"

namespace klamm::test {
namespace {

using namespace std::literals;

struct Order {
  std::string item;
};
KLAMM_AVRO_FIELDS(Order, item);

std::string orderSchema(std::string_view firstField = "") {
  return fmt::format(R"({{"type":"record","name":"shop.Order","fields":[{}{{"name":"item","type":"string"}}]}})",
                     firstField);
}
constexpr std::string_view kCount = R"({"name":"count","type":"int","default":1},)";
const std::string kGuid = "61626364-6566-6768-696a-6b6c6d6e6f70";

struct AvroSerdes : SerdesTest {
  AvroSerdes() { serve(orderSchema(), kGuid); }
  void serve(const std::string& text, const std::string& guid) {
    const Response response = schema(text, fmt::format(R"(,"id":1,"version":1,"guid":"{}")", guid));
    responses = {{"POST /subjects/t-value/versions", response},
                 {"POST /subjects/t-value", response},
                 {"GET /subjects/t-value/versions/latest", response},
                 {"GET /schemas/ids/1", response},
                 {"GET /schemas/guids/" + guid, response}};
  }
  auto orders(const Config& overrides = {}) { return avroSerializer<Order>(registry, orderSchema(), overrides); }

  const Config inHeader{
      {"value.schema.id.serializer", "io.confluent.kafka.serializers.schema.id.HeaderSchemaIdSerializer"}};
  SchemaRegistry registry = connect();
};

TEST_F(AvroSerdes, PrepareLeavesNoRequestForSend) {
  const auto serializer = orders();
  EXPECT_EQ(requests.size(), 0U);
  serializer->prepare("t");
  responses.clear();
  clock.advance(24h);
  EXPECT_EQ(write(serializer, {"tea"}), "\0\0\0\0\1\6tea"s);
  EXPECT_EQ(requests.size(), 1U);
}

TEST_F(AvroSerdes, StaleSchemaHeadersAreReplacedOrRemoved) {
  const HeaderList forwarded{{"__value_schema_id", "old"}, {"__key_schema_id", "k"}, {"__value_schema_id", "older"}};
  headers = forwarded;
  write(orders(), {"tea"});
  ASSERT_EQ(headers.size(), 1U);
  EXPECT_EQ(headers.data()[0].key, "__key_schema_id");
  headers = forwarded;
  EXPECT_EQ(write(orders(inHeader), {"tea"}), "\6tea");
  ASSERT_EQ(headers.size(), 2U);
  EXPECT_EQ(asText(*headers.data()[1].value), "\1abcdefghijklmnop");
  headers = {{"__value_schema_id", "old"}, headers.data()[1]};
  EXPECT_EQ(read(avroDeserializer<Order>(registry, orderSchema()), "\6tea").item, "tea");
}

TEST_F(AvroSerdes, GuidsSurviveAResetRegistryAndIdsDoNot) {
  const auto reader = avroDeserializer(registry);
  const auto roundTrip = [&](const char* text, const Config& form) {
    return read(reader, write(avroSerializer(registry, text, form), 5)).type();
  };
  serve(R"("int")", kGuid);
  for (const Config& form : {Config(), inHeader}) EXPECT_EQ(roundTrip(R"("int")", form), AvroType::Int);
  serve(R"("long")", "00" + kGuid.substr(2));
  EXPECT_EQ(roundTrip(R"("long")", inHeader), AvroType::Long);
  EXPECT_EQ(roundTrip(R"("long")", {}), AvroType::Int);
  serve(orderSchema(), "");
  EXPECT_FAILS(orders(inHeader)->prepare("t"), "has no GUIDs.*REGISTRY_ACCESS_FAILED");
}

TEST_F(AvroSerdes, ReadsOlderAndNewerDataAndBlamesBadBytes) {
  responses["GET /schemas/ids/2"] = schema(orderSchema(kCount));
  responses["GET /schemas/ids/3"] = schema("{}", R"(,"schemaType":"JSON")");
  EXPECT_EQ(read(avroDeserializer(registry, orderSchema(kCount)), framed(1, "\6tea"))["count"].asLong(), 1);
  const auto reader = avroDeserializer<Order>(registry, orderSchema());
  EXPECT_EQ(read(reader, framed(2, "\4\6tea")).item, "tea");
  for (const std::string& data : {""s, "\0\0\0\0"s, "plain text"s, framed(1, "\6te"), framed(3, "{}")})
    EXPECT_FAILS(read(reader, data), "SERIALIZATION_FAILED");
  EXPECT_FAILS(avroSerializer<Order>(registry, orderSchema(kCount)), "count.*ILLEGAL_ARGUMENT");
}

TEST_F(AvroSerdes, ChoosesTheSubjectAndTheRequest) {
  otherwise = [](const auto&) { return schema(R"("long")", R"(,"id":1)"); };
  const auto pathFor = [&](const Config& overrides) {
    write(orders(overrides), {});
    return requests.back().url.substr("http://r/subjects/"sv.size());
  };
  EXPECT_EQ(pathFor({{"value.subject.name.strategy", "io.confluent.kafka.serializers.subject.RecordNameStrategy"}}),
            "shop.Order/versions");
  EXPECT_EQ(pathFor({{"auto.register.schemas", false}, {"normalize.schemas", true}}), "t-value?normalize=true");
  role = SerializationRole::Key;
  EXPECT_EQ(pathFor({{"value.subject.name.strategy", "record"}}), "t-key/versions");
  EXPECT_EQ(pathFor({{"key.subject.name.strategy", "topic_record"}}), "t-shop.Order/versions");
}

TEST_F(AvroSerdes, ConvertsToTheLatestSchemaOrAGivenId) {
  const auto serializer = orders({{"use.latest.version", true}, {"latest.cache.ttl.sec", 60}});
  serializer->prepare("t");
  serve(orderSchema(kCount), kGuid);
  EXPECT_EQ(write(serializer, {"tea"}), framed(1, "\6tea"));
  clock.advance(60s);
  EXPECT_EQ(write(serializer, {"tea"}), framed(1, "\2\6tea"));
  EXPECT_EQ(write(orders({{"use.schema.id", 1}}), {"tea"}), framed(1, "\2\6tea"));

  serve(R"("int")", kGuid);
  Config latest{{"use.latest.version", true}};
  const auto strict = avroSerializer(registry, R"(["null","int"])", latest);
  requests.clear();
  for (int i = 0; i < 3; ++i) EXPECT_FAILS(write(strict, 1), "cannot read.*SERIALIZATION_FAILED");
  EXPECT_EQ(requests.size(), 1U);
  EXPECT_EQ(write(avroSerializer(registry, R"(["null","int"])", latest.set("latest.compatibility.strict", false)), 1),
            framed(1, "\2"));
}

TEST_F(AvroSerdes, TheOwnSchemaChoosesTheBranchAndChecksTheValue) {
  const Config latest{{"use.latest.version", true}};
  const auto event = [](const char* name, const char* more = "") {
    return fmt::format(R"({{"type":"record","name":"{}","fields":[{{"name":"id","type":"string","default":""{}}}]}})",
                       name, more);
  };
  serve(fmt::format("[{},{},{}]", event("Created"), event("Deleted"), orderSchema(kCount)), kGuid);
  const auto generic = avroSerializer(registry, event("Deleted"), latest);
  EXPECT_EQ(write(generic, AvroValue::record({{"id", "a"}})), framed(1, "\2\2a"));
  EXPECT_FAILS(write(generic, AvroValue::record({{"Id", "a"}})), "has no field");
  EXPECT_EQ(write(avroSerializer<Order>(registry, event("Deleted", R"(,"aliases":["item"])"), latest), {"a"}),
            framed(1, "\2\2a"));
  EXPECT_EQ(write(orders(latest), {"a"}), framed(1, "\4\2\2a"));
}

TEST_F(AvroSerdes, NeverConvertsToAnotherUnitOrScale) {
  serve(R"([{"type":"long","logicalType":"time-micros"},{"type":"bytes","logicalType":"decimal","precision":6}])",
        kGuid);
  for (const char* own : {R"("string")", R"({"type":"int","logicalType":"time-millis"})",
                          R"({"type":"bytes","logicalType":"decimal","precision":6,"scale":2})"})
    EXPECT_FAILS(avroSerializer(registry, own, {{"use.schema.id", 1}})->prepare("t"), "logical type|scale changes");
}

TEST_F(AvroSerdes, IsStrictOnlyAboutASchemaThatItRegisters) {
  const char* text =
      R"({"type":"record","name":"my-db.public.R","fields":[{"name":"item","type":"string","default":null}]})";
  serve(text, kGuid);
  EXPECT_FAILS(avroSerializer<Order>(registry, text), "not a valid name");
  const auto data = write(avroSerializer<Order>(registry, text, {{"auto.register.schemas", false}}), {"tea"});
  EXPECT_EQ(read(avroDeserializer<Order>(registry, text), data + "padding").item, "tea");
}

TEST_F(AvroSerdes, WritesTopLevelBytesWithoutALength) {
  serve(R"("bytes")", kGuid);
  for (const std::size_t size : {0U, 200U}) {
    const Bytes value(size, std::byte{0xff});
    EXPECT_EQ(write(avroSerializer<Bytes>(registry, R"("bytes")"), value), framed(1, asText(value)));
    EXPECT_TRUE(read(avroDeserializer<Bytes>(registry, R"("bytes")"), framed(1, asText(value))) == value);
  }
}

TEST_F(AvroSerdes, ServesMoreTopicsThanItCaches) {
  registry = connect({{"max.schemas.per.subject", 10}});
  otherwise = [](const auto& request) { return schema(R"("long")", R"(,"id":)" + request.url.substr(18, 3)); };
  const auto serializer = orders();
  for (int i = 0; i < 400; ++i) {
    const int id = 100 + i % 200;
    EXPECT_EQ(write(serializer, {"a"}, std::to_string(id)), framed(id, "\2a"));
  }
  EXPECT_GE(requests.size(), 400U - 64 - 10);
}

}  // namespace
}  // namespace klamm::test
