#include <klamm/serdes/avro.h>

#include <atomic>
#include <thread>

#include "client/config/config_table.h"
#include "support/fixtures/hex.h"
#include "support/fixtures/serdes_fixture.h"
#include "support/fixtures/table.h"

namespace klamm::test {
namespace {

using namespace std::chrono_literals;

struct RegistryClient : SerdesTest {
  void start(const Config& config = {}) {
    reader = avroDeserializer(connect(config));
    requests.clear();
  }
  void add(int id) { responses[formatted("GET /schemas/ids/{}", id)] = schema(R"("long")"); }
  std::int64_t readId(int id) { return read(reader, framed(id, "\x0e")).asLong(); }
  void beSilent() {
    otherwise = [this](const HttpRequest& request) -> Response {
      clock.advance(request.totalTimeout);
      return fail(ErrorCode::NetworkException, "timed out");
    };
  }
  bool sent(const std::string& header) { return std::ranges::count(requests.back().headers, header) == 1; }

  std::shared_ptr<Deserializer<AvroValue>> reader = avroDeserializer(connect());
};

/// Runs registry_rules.json. test_serdes_registry.py describes its columns.
struct RegistryRules : RegistryClient {
  static std::vector<JsonTree> itemsOf(const JsonTree& row, std::string_view column) {
    const JsonTree* cell = row.find(column);
    return cell ? cell->items : std::vector<JsonTree>();
  }
  static std::string bytesOf(std::string_view hex) { return std::string(asText(fromHex(hex).view())); }
  static std::string bodyOf(const JsonTree& cell) {
    if (cell.type == JsonTree::Type::String) return cell.text;
    std::string text;
    cell.print(text);
    return text;
  }
  static Config configOf(const JsonTree& row, std::string_view column, Config config = {}) {
    for (const JsonTree& setting : itemsOf(row, column)) config.set(setting.key, setting.text);
    return config;
  }
  /// The list ends with a status and a body, unless it has only a request.
  static Response responseOf(const std::vector<JsonTree>& list) {
    if (list.size() == 1) return schema(R"("string")", R"(,"id":1,"version":1)");
    const auto code = static_cast<long>(list[list.size() - 2].number);
    return code == 0 ? fail(ErrorCode::NetworkException, "closed") : status(code, bodyOf(list.back()));
  }

  void create(const JsonTree& row) {
    const auto registry = connect(configOf(row, "config", {{"max.retries", 0}}));
    const Config overrides = configOf(row, "overrides");
    const std::string text = row.find("schema") ? cellJson(row, "schema") : R"("string")";
    reader = avroDeserializer(registry);
    if (cellText(row, "format") == "JSON") {
      value = R"("a")";
      writer = detail::jsonTextSerializer(registry, {SchemaType::Json, text}, overrides);
    } else {
      value = "a";
      writer = detail::untypedAvroSerializer(registry, &detail::describeAvro<std::string>, {.text = text}, overrides);
    }
  }

  void act(const JsonTree& step) {
    if (!writer) create(step);
    const std::string topic = step.find("topic") ? cellText(step, "topic") : "t";
    role = cellText(step, "role") == "key" ? SerializationRole::Key : SerializationRole::Value;
    headers = {};
    for (const JsonTree& pair : itemsOf(step, "headers")) headers.add(pair.items[0].text, bytesOf(pair.items[1].text));
    if (const JsonTree* data = step.find("read")) {
      EXPECT_EQ(read(reader, bytesOf(data->text), topic).asString(), "a");
    }
    if (const JsonTree* data = step.find("write")) {
      Bytes out;
      writer->serialize({topic, role, headers}, &value, out);
      EXPECT_EQ(asText(out), bytesOf(data->text));
      checkHeaders(itemsOf(step, "new_headers"));
    }
  }

  void checkHeaders(const std::vector<JsonTree>& expected) {
    ASSERT_EQ(headers.size(), expected.size());
    for (std::size_t i = 0; i < expected.size(); ++i) {
      EXPECT_EQ(headers.data()[i].key, expected[i].items[0].text);
      EXPECT_EQ(asText(*headers.data()[i].value), bytesOf(expected[i].items[1].text));
    }
  }

  void checkRequests(const JsonTree& step) {
    const auto script = itemsOf(step, "http");
    ASSERT_GE(requests.size(), script.size());
    ASSERT_EQ(requests.size() > script.size(), step.find("failures") != nullptr);
    for (std::size_t i = 0; i < script.size(); ++i) EXPECT_EQ(lineOf(requests[i]), script[i].items[0].text);
    for (const JsonTree& header : itemsOf(step, "sent")) EXPECT_TRUE(sent(header.key + ": " + header.text));
    if (const JsonTree* body = step.find("body")) {
      EXPECT_EQ(requests.back().body, bodyOf(*body));
    }
  }

  void runStep(const JsonTree& step, const Response& failure) {
    if (const JsonTree* seconds = step.find("after")) clock.advance(1s * static_cast<int>(seconds->number));
    requests.clear();
    otherwise = [this, failure, script = itemsOf(step, "http")](const HttpRequest&) {
      return requests.size() <= script.size() ? responseOf(script[requests.size() - 1].items) : failure;
    };
    const std::string result = failureOf([&] { act(step); });
    const std::string pattern = cellText(step, "message") + ".*" + cellText(step, "error");
    EXPECT_THAT(result, testing::ContainsRegex(step.find("error") ? pattern : "no failure"));
    EXPECT_EQ(result.find("hunter2"), std::string::npos);
    checkRequests(step);
    if (step.find("failures")) {
      EXPECT_FAILS(act(step), pattern) << "from the cache";
    }
  }

  void runRow(const JsonTree& row, const Response& failure) {
    writer = nullptr;
    runStep(row, failure);
    for (const JsonTree& step : itemsOf(row, "then")) runStep(step, failure);
  }

  std::unique_ptr<detail::UntypedSerializer> writer;
  std::string value;
};

TEST_F(RegistryRules, AgreeWithPython) {
  for (JsonTree& row : readTable("registry_rules")) {
    SCOPED_TRACE(cellText(row, "name"));
    for (const JsonTree& cell : itemsOf(row, "cpp")) row.items.push_back(cell);
    if (!row.find("failures")) runRow(row, status(500));
    for (const JsonTree& failure : itemsOf(row, "failures")) {
      SCOPED_TRACE(bodyOf(failure));
      runRow(row, responseOf(failure.items));
    }
  }
}

TEST_F(RegistryClient, NeitherABadCertificateNorADeepResponseBlamesTheRecord) {
  responses = {{"GET /schemas/ids/1", fail(ErrorCode::SaslAuthenticationFailed, "certificate")},
               {"GET /schemas/ids/2", status(200, std::string(10'000, '['))}};
  EXPECT_FAILS(readId(1), "REGISTRY_ACCESS_FAILED");
  EXPECT_FAILS(readId(2), "REGISTRY_UNAVAILABLE");
}

TEST_F(RegistryClient, CloseDoesNotLetAWriterSkipTheCheckForRules) {
  const SchemaRegistry registry = connect();
  otherwise = [&](const auto&) {
    registry.close();
    return status(200, R"({"id":1})");
  };
  EXPECT_FAILS(write(avroSerializer(registry, R"("long")"), 1), "closed");
}

TEST_F(RegistryClient, ASilentRegistryCostsOneTimeLimitForAllPartitions) {
  add(500);
  readId(500);
  beSilent();
  const TimePoint before = clock.now();
  for (int partition = 1; partition <= 100; ++partition) EXPECT_FAILS(readId(partition), "REGISTRY_UNAVAILABLE");
  EXPECT_EQ(clock.now() - before, 15s + 99 * 20ms);
  EXPECT_EQ(requests.size(), 2U);
  EXPECT_EQ(readId(500), 7);
  add(1);
  clock.advance(5s);
  EXPECT_EQ(readId(1), 7);
}

TEST_F(RegistryClient, ThreadsShareOneRequestAndCloseEndsTheirWait) {
  for (const bool closes : {false, true}) {
    std::atomic<int> started = 0, calls = 0;
    const auto http = [&](const HttpRequest&, const std::atomic<bool>& cancelled) {
      ++calls;
      do std::this_thread::sleep_for(20ms);
      while (started < 4 || closes != cancelled);
      return closes ? fail(ErrorCode::NetworkException) : schema(R"("long")");
    };
    const auto registry = detail::RegistryState::connect(
        {{"schema.registry.url", "http://r"}, {"schema.registry.timeout.ms", 1h}}, {.http = http});
    reader = avroDeserializer(registry);
    std::vector<std::thread> threads;
    for (int i = 0; i < 4; ++i) {
      threads.emplace_back([&] {
        ++started;
        EXPECT_FAILS(readId(1), closes ? "closed.*REGISTRY_ACCESS_FAILED" : "no failure");
      });
    }
    while (calls == 0) std::this_thread::yield();
    if (closes) registry.close();
    for (std::thread& thread : threads) thread.join();
    EXPECT_EQ(calls, 1);
  }
}

TEST_F(RegistryClient, AnInterruptedThreadLeavesASharedLookupToTheOthers) {
  std::atomic<int> calls = 0;
  std::atomic<bool> isFirstInterrupted = false;
  const auto http = [&](const HttpRequest& request, const std::atomic<bool>&) -> Response {
    if (++calls > 1) return schema(R"("long")");
    while (!request.isInterrupted()) std::this_thread::yield();
    return fail(ErrorCode::NetworkException);
  };
  const Config config{{"schema.registry.url", "http://r"}, {"schema.registry.timeout.ms", 1h}};
  const auto client = serdes::RegistryClient::create(config, {.http = http}).value();
  const auto lookUp = [&](const serdes::IsInterrupted& isInterrupted) {
    const auto found = client->schemaOf({1}, "", {}, isInterrupted);
    return found ? ErrorCode::None : found.error().code();
  };
  std::thread first([&] { EXPECT_EQ(lookUp([&] { return isFirstInterrupted.load(); }), ErrorCode::Wakeup); });
  while (calls == 0) std::this_thread::yield();
  EXPECT_EQ(lookUp([] { return true; }), ErrorCode::Wakeup);
  const auto interruptTheFirst = [&] {  // runs while this thread waits for the first one
    isFirstInterrupted = true;
    return false;
  };
  EXPECT_EQ(lookUp(interruptTheFirst), ErrorCode::None);
  first.join();
  EXPECT_EQ(calls, 2);
}

TEST_F(RegistryClient, ARetryLoopNeitherSpinsNorFloodsNorStarvesOtherIds) {
  for (const long code : {403, 500}) {
    start({{"max.retries", 0}, {"retries.wait.ms", 0}});
    responses["GET /schemas/ids/1"] = status(code);
    const TimePoint before = clock.now();
    for (int i = 0; i < 100; ++i) EXPECT_FAILS(readId(1), "REGISTRY_");
    EXPECT_GT(clock.now() - before, 1500ms);
    EXPECT_EQ(requests.size(), 8U);
    add(2);
    EXPECT_EQ(readId(2), 7);
  }
}

TEST_F(RegistryClient, AServerErrorForTwoIdsCountsForAll) {
  otherwise = [](const auto&) { return status(500); };
  for (int id = 1; id <= 20; ++id) EXPECT_FAILS(readId(id), "REGISTRY_UNAVAILABLE");
  EXPECT_EQ(requests.size(), 8U);
}

TEST_F(RegistryClient, RetriesWithBackoff) {
  otherwise = [](const auto&) { return status(503); };
  const TimePoint before = clock.now();
  EXPECT_FAILS(readId(1), "http://r responded with status 503");
  EXPECT_EQ(requests.size(), 4U);
  EXPECT_GE(clock.now() - before, 1400ms);
}

TEST_F(RegistryClient, MovesPastASilentServerAndStaysWithTheNext) {
  beSilent();
  start({{"schema.registry.url", "http://a:b@silent, http://u:p%40@other/api/"}});
  for (const int id : {1, 2}) {
    responses[formatted("GET http://other/api/schemas/ids/{}", id)] = schema(R"("long")");
    EXPECT_EQ(readId(id), 7);
  }
  ASSERT_EQ(requests.size(), 3U);
  EXPECT_EQ(requests[1].totalTimeout, 7500ms);
  EXPECT_TRUE(sent("Authorization: Basic dTpwQA=="));
}

TEST_F(RegistryClient, MissesAreCachedBrieflyInABoundedCache) {
  start({{"missing.cache.size", 2}});
  const auto requestsFor = [&](int id) {
    requests.clear();
    for (int i = 0; i < 20; ++i) EXPECT_FAILS(readId(id), "SERIALIZATION_FAILED");
    return requests.size();
  };
  EXPECT_EQ(requestsFor(-5), 0U);
  EXPECT_EQ(requestsFor(0), 2U);
  EXPECT_EQ(requestsFor(70'000), 6U);  // four show that the id is far from those in use
  EXPECT_EQ(requestsFor(80'000), 6U);
  EXPECT_EQ(requestsFor(70'000), 0U);
  EXPECT_EQ(requestsFor(0), 2U);
  clock.advance(1s);
  add(70'000);
  EXPECT_EQ(readId(70'000), 7);
}

TEST_F(RegistryClient, AMissDoesNotCondemnAnIdThatIsAssignedAMomentLater) {
  for (int id = 4950; id <= 5000; ++id) add(id);
  add(100'001);
  for (const int id : {1, 5001, 5030, 100'002}) {
    start();
    EXPECT_FAILS(readId(id), "SERIALIZATION_FAILED");
    const TimePoint before = clock.now();
    add(id);
    EXPECT_EQ(readId(id), 7);
    EXPECT_EQ(clock.now() - before, 10ms);
  }
  EXPECT_FAILS(readId(200'002), "SERIALIZATION_FAILED");
  for (const int id : {200'001, 200'002}) {
    add(id);
    EXPECT_EQ(readId(id), 7);
  }
}

TEST_F(RegistryClient, RecordsThatArrivedTogetherShareAMissAndMissesEvictNoSchema) {
  const auto client = detail::RegistryState::of(connect({{"max.schemas.per.subject", 1}})).client;
  const TimePoint polled = clock.now() - 1ms;
  add(1);
  add(3);
  for (const int id : {1, 2, 2, 2, 1}) EXPECT_EQ(client->schemaOf({id}, "", polled).has_value(), id == 1);
  EXPECT_EQ(requests.size(), 2U);
  EXPECT_TRUE(client->schemaOf({3}) && client->schemaOf({1}));
  EXPECT_EQ(requests.size(), 4U);
}

TEST_F(RegistryClient, SharesAConfigWithAProducer) {
  std::string warnings;
  Config config{{"linger.ms", 1},
                {"retries", 1},
                {"schema.registry.url", "http://r"},
                {"use.latest.version", true},
                {"schema.registry.ssl.protocol", "TLSv1.2"},
                {"basic.auth.credentials.source", "SASL_INHERIT"},
                {"sasl.jaas.config", R"(PlainLoginModule required username="u" password="p@";)"}};
  config.setLogger([&](LogLevel, std::string_view line) { warnings += line; });
  EXPECT_TRUE(client::checkConfig(config, ClientKind::Producer, client::logOf(config)));
  start(config);
  add(1);
  readId(1);
  EXPECT_TRUE(sent("Authorization: Basic dTpwQA=="));
  EXPECT_EQ(warnings, "");
  start(config.set("auto.register.schema", false));
  EXPECT_TRUE(warnings.ends_with("did you mean auto.register.schemas?"));
}

TEST_F(RegistryClient, RefusesSubjectsThatWouldChangeThePath) {
  for (const char* subject : {"", ".", ".."}) EXPECT_FAILS(connect().deleteSubject(subject), "ILLEGAL_ARGUMENT");
  EXPECT_TRUE(requests.empty());
}

TEST(SchemaSource, GoesDepthFirstAndKeepsLaterVersionsExceptForJson) {
  const auto importsOf = [](SchemaType type) {
    const auto lookUp = [type](const SchemaReference& reference) {
      Schema schema{type, reference.name + std::to_string(reference.version)};
      if (schema.text == "a1") schema.references = {{"b", "b", 1}, {"a", "a", 2}};
      if (schema.text == "a2") schema.references = {{"c", "c", 1}};
      return schema;
    };
    const auto source = serdes::resolveReferences({type, "", {{"a", "a", 1}, {"b", "b", 2}, {"b", "b", 1}}}, lookUp);
    std::string texts;
    for (const auto& each : source.value().imports) texts += each.isUnused ? '(' + each.text + ')' : each.text;
    return texts;
  };
  EXPECT_EQ(importsOf(SchemaType::Protobuf), "b1a1(c1)(a2)(b2)");
  EXPECT_EQ(importsOf(SchemaType::Json), "b1a1");
}

TEST(SchemaSource, LimitsASchemaTogetherWithItsReferences) {
  const Schema big{.text = std::string(800'000, ' ')};
  const auto lookUp = [&](const SchemaReference&) -> Result<Schema> { return big; };
  Schema schema{.references = {{"a", "big", 1}, {"b", "big", 1}}};
  EXPECT_TRUE(serdes::resolveReferences(schema, lookUp));
  schema.text = big.text;
  EXPECT_FALSE(serdes::resolveReferences(schema, lookUp));
}

TEST(SchemaSource, VisitsEachReferenceOnceAndBoundsTheDepth) {
  int last = 50;
  const auto lookUp = [&](const SchemaReference& reference) {
    const int next = reference.version + 1;
    Schema schema;
    if (next <= last) schema.references = {{formatted("a{}", next), "s", next}, {formatted("b{}", next), "s", next}};
    return schema;
  };
  const auto imports = serdes::resolveReferences(lookUp({}), lookUp).value().imports;
  ASSERT_EQ(imports.size(), 100U);
  EXPECT_EQ(imports.front().name + imports.back().name, "a50b1");
  last = 101;
  EXPECT_FALSE(serdes::resolveReferences(lookUp({}), lookUp));
}

}  // namespace
}  // namespace klamm::test
