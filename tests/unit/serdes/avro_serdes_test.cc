#include <klamm/serdes/avro.h>

#include "support/fixtures/hex.h"
#include "support/fixtures/serdes_fixture.h"
#include "support/fixtures/table.h"

namespace klamm::test {
namespace {

using namespace std::literals;

struct Order {
  std::string item;
};
KLAMM_AVRO_FIELDS(Order, item);

std::string orderSchema(std::string_view firstField = "") {
  return formatted(R"({{"type":"record","name":"shop.Order","fields":[{}{{"name":"item","type":"string"}}]}})",
                   firstField);
}
constexpr std::string_view kCount = R"({"name":"count","type":"int","default":1},)";
const std::string kGuid = "61626364-6566-6768-696a-6b6c6d6e6f70";

struct AvroSerdes : SerdesTest {
  AvroSerdes() { serve(orderSchema(), kGuid); }
  void serve(const std::string& text, const std::string& guid) {
    const Response response = schema(text, formatted(R"(,"id":1,"version":1,"guid":"{}")", guid));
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
    return formatted(R"({{"type":"record","name":"{}","fields":[{{"name":"id","type":"string","default":""{}}}]}})",
                     name, more);
  };
  serve(formatted("[{},{},{}]", event("Created"), event("Deleted"), orderSchema(kCount)), kGuid);
  const auto generic = avroSerializer(registry, event("Deleted"), latest);
  EXPECT_EQ(write(generic, AvroValue::record({{"id", "a"}})), framed(1, "\2\2a"));
  EXPECT_FAILS(write(generic, AvroValue::record({{"Id", "a"}})), "has no field");
  EXPECT_EQ(write(avroSerializer<Order>(registry, event("Deleted", R"(,"aliases":["item"])"), latest), {"a"}),
            framed(1, "\2\2a"));
  EXPECT_EQ(write(orders(latest), {"a"}), framed(1, "\4\2\2a"));
}

TEST_F(AvroSerdes, ConvertsUnitsAndScalesButNoMeaning) {
  serve(R"([{"type":"long","logicalType":"time-micros"},{"type":"bytes","logicalType":"decimal","precision":6}])",
        kGuid);
  const auto serializer = [&](const char* own) { return avroSerializer(registry, own, {{"use.schema.id", 1}}); };
  EXPECT_EQ(write(serializer(R"({"type":"int","logicalType":"time-millis"})"), 1), framed(1, "\0\xd0\x0f"s));
  const auto decimals = serializer(R"({"type":"bytes","logicalType":"decimal","precision":6,"scale":2})");
  EXPECT_EQ(write(decimals, toAvroDecimal(300)), framed(1, "\2\2\3"));
  EXPECT_FAILS(write(decimals, toAvroDecimal(301)), "does not fit.*SERIALIZATION_FAILED");
  for (const char* own : {R"("string")", R"({"type":"int","logicalType":"date"})"})
    EXPECT_FAILS(serializer(own)->prepare("t"), "logical type.*SERIALIZATION_FAILED");
}

TEST_F(AvroSerdes, TakesASchemaAsWindowsSavesItButOnlyInUtf8) {
  const std::string text = "// Größe\r\n" + orderSchema() + "\r\n\r\n";
  const std::string data = write(avroSerializer<Order>(registry, "\xEF\xBB\xBF" + text), {"tea"});
  EXPECT_THAT(requests[0].body, testing::StartsWith(R"({"schema":"// )"));
  EXPECT_EQ(read(avroDeserializer<Order>(registry, "\xEF\xBB\xBF" + text), data).item, "tea");
  for (const std::string& other : {"// \xF6\n" + orderSchema(), "\xFF\xFE{\0}\0"s}) {
    EXPECT_FAILS(avroSerializer<Order>(registry, other), "line 1 is not UTF-8.*ILLEGAL_ARGUMENT");
    EXPECT_FAILS(AvroSchema::parse(other), "line 1 is not UTF-8.*ILLEGAL_ARGUMENT");
  }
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

/// Runs tables/avro.json, as integration/bindings/python/test_serdes_registry.py does. Its columns are:
///
///     schema, references   the registry's schema
///     subjects             the versions of each referenced subject
///     own                  the application's schema, if it is another one
///     read, write          the data to read, in hex, or the value to write
///     result               the value that was read, or the data that was written
///     error, unusable      a pattern for a serialization error, or for an error that does not blame the record
///     mismatch             a pattern for a schema mismatch
///     invalid              a pattern for the error of Python's constructor
///     cpp, python          each language's outcome, where they differ on purpose
struct AvroTable : SerdesTest {
  static AvroValue valueOf(const JsonTree& json) {
    if (json.type == JsonTree::Type::String) return json.text;
    if (json.type == JsonTree::Type::Number)
      return json.text.find_first_of(".e") == std::string::npos ? AvroValue(std::stoll(json.text)) : json.number;
    AvroValue value = json.type == JsonTree::Type::Array ? AvroValue::array({}) : AvroValue::record();
    for (const JsonTree& item : json.items) {
      if (json.type == JsonTree::Type::Array)
        value.append(valueOf(item));
      else
        value.set(item.key, valueOf(item));
    }
    return value;
  }

  static std::string sorted(const std::string& json) {
    std::string text;
    JsonTree::parse(json).value().print(text, /*sortKeys=*/true);
    return text;
  }

  static Response responseFor(const JsonTree& entry) {
    const std::string references = entry.find("references") ? cellJson(entry, "references") : "[]";
    return schema(cellJson(entry, "schema"), R"(,"id":1,"references":)" + references);
  }

  void serve(const JsonTree& row) {
    responses = {{"GET /schemas/ids/1", responseFor(row)}};
    if (!row.find("subjects")) return;
    for (const JsonTree& subject : row.find("subjects")->items) {
      for (std::size_t i = 0; i < subject.items.size(); ++i) {
        const std::string request = formatted("GET /subjects/{}/versions/{}?deleted=true", subject.key, i + 1);
        responses[request] = responseFor(subject.items[i]);
      }
    }
  }

  /// Returns the result as JSON.
  std::string run(const JsonTree& row) {
    const std::string own = cellJson(row, "own");
    if (const JsonTree* data = row.find("read")) {
      const auto reader = own.empty() ? avroDeserializer(connect()) : avroDeserializer(connect(), own);
      return read(reader, framed(1, asText(fromHex(data->text)))).toString();
    }
    const Config config{{"use.schema.id", 1}, {"id.compatibility.strict", false}};
    const auto writer =
        avroSerializer(connect(), own.empty() ? connect().getSchemaById(1) : Schema{.text = own}, config);
    const std::string data = write(writer, valueOf(*row.find("write")));
    return jsonString(toHex(asBytes(data).subspan(5)));
  }
};

TEST_F(AvroTable, EachRowHasItsOutcome) {
  for (const JsonTree& row : readTable("avro")) {
    SCOPED_TRACE(cellText(row, "name"));
    serve(row);
    const JsonTree& expected = row.find("cpp") ? *row.find("cpp") : row;
    if (expected.find("result"))
      EXPECT_NO_THROW(EXPECT_EQ(sorted(run(row)), sorted(cellJson(expected, "result"))));
    else if (expected.find("error"))
      EXPECT_FAILS(run(row), cellText(expected, "error") + ".*SERIALIZATION_FAILED");
    else if (expected.find("mismatch"))
      EXPECT_FAILS(run(row), cellText(expected, "mismatch") + ".*SCHEMA_MISMATCH");
    else
      EXPECT_FAILS(run(row), cellText(expected, "unusable") + ".*REGISTRY_ACCESS_FAILED");
  }
}

}  // namespace
}  // namespace klamm::test
