#include <klamm/serdes/avro.h>

#include <atomic>
#include <thread>

#include "client/config_table.h"
#include "support/fixtures/serdes_fixture.h"

namespace klamm::test {
namespace {

using namespace std::chrono_literals;

struct RegistryClient : SerdesTest {
  void start(const Config& config = {}) {
    reader = avroDeserializer(connect(config));
    requests.clear();
  }
  void add(int id) { responses[fmt::format("GET /schemas/ids/{}", id)] = schema(R"("long")"); }
  std::int64_t readId(int id) { return read(reader, framed(id, "\x0e")).asLong(); }
  void beSilent() {
    otherwise = [this](const HttpRequest& request) -> Response {
      clock.advance(request.totalTimeout);
      return fail(ErrorCode::NetworkException, "timed out");
    };
  }
  bool sent(const std::string& header) { return std::ranges::count(requests.back().headers, header) == 1; }

  const Config oauth{{"bearer.auth.issuer.endpoint.url", "http://r/token"},
                     {"bearer.auth.client.id", "me"},
                     {"bearer.auth.client.secret", "hunter2"}};
  std::shared_ptr<Deserializer<AvroValue>> reader = avroDeserializer(connect());
};

TEST_F(RegistryClient, OnlyADefiniteAnswerAboutTheIdBlamesTheRecord) {
  const std::map<std::string, std::vector<Response>> cases = {
      {"REGISTRY_UNAVAILABLE",
       {fail(ErrorCode::NetworkException, "refused"), refusal(50001), status(503), status(408), refusal(42901),
        status(200, "<html>"), status(200, "{}"), status(200, std::string(10'000, '[')),
        status(502, R"({"error_code":40403})")}},
      {"REGISTRY_ACCESS_FAILED",
       {fail(ErrorCode::SaslAuthenticationFailed, "certificate"), status(401), refusal(40301), status(302),
        status(404, "<html>"), status(404, R"({"error_code":404})"), refusal(40401),
        status(400, R"({"error_code":40403})")}}};
  const auto breakOnly = [&](const std::string& request, const Response& response) {
    responses = {
        {"POST /token", status(200, R"({"access_token":"a"})")},
        {"GET /schemas/ids/1", schema(R"("long")", R"(,"references":[{"name":"n","subject":"s","version":2}])")},
        {"GET /subjects/s/versions/2?deleted=true", schema(R"({"type":"fixed","name":"n","size":1})", R"(,"id":2)")}};
    responses[request] = response;
    start(oauth);
  };
  breakOnly("nothing", status(500));
  EXPECT_EQ(readId(1), 7);
  for (const auto& [request, good] : std::map(responses)) {
    if (request == "nothing") continue;
    for (const auto& [code, failures] : cases) {
      for (const Response& response : failures) {
        breakOnly(request, response);
        EXPECT_FAILS(readId(1), code) << request;
        EXPECT_FAILS(readId(1), code) << request << " again";
      }
    }
    breakOnly(request, refusal(40403));
    EXPECT_FAILS(readId(1), request == "GET /schemas/ids/1" ? "id 1.*SERIALIZATION_FAILED" : "REGISTRY_ACCESS_FAILED");
  }
  breakOnly("GET /schemas/ids/1", schema("{"));
  EXPECT_FAILS(readId(1), "REGISTRY_ACCESS_FAILED");
  breakOnly("GET /subjects/s/versions/2?deleted=true",
            schema("{}", R"(,"id":2,"references":[{"name":"n","subject":"s","version":2}])"));
  EXPECT_FAILS(readId(1), "cycle.*REGISTRY_ACCESS_FAILED");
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
    responses[fmt::format("GET http://other/api/schemas/ids/{}", id)] = schema(R"("long")");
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

TEST_F(RegistryClient, AnIdBelongsToTheContextOfItsSubject) {
  add(1);
  responses["GET /schemas/ids/1?subject=linked-value"] = schema(R"("string")");
  responses["GET /schemas/ids/1?subject=linked-key"] = refusal(40401);
  responses["GET /schemas/ids/1?subject=dead-value"] = refusal(40403);
  for (int i = 0; i < 2; ++i) {
    role = SerializationRole::Value;
    EXPECT_EQ(read(reader, framed(1, "\2"), "dead").asLong(), 1);
    EXPECT_EQ(read(reader, framed(1, "\2x"), "linked").asString(), "x");
    role = SerializationRole::Key;
    EXPECT_EQ(read(reader, framed(1, "\2"), "linked").asLong(), 1);
    EXPECT_EQ(requests.size(), 5U);
  }
}

TEST_F(RegistryClient, ReferencesAreInTheContextOfTheSchemaThatHasThem) {
  const auto reference = [](std::string_view name) {
    return fmt::format(R"(,"id":1,"references":[{{"name":"{0}","subject":"{0}","version":1}}])", name);
  };
  responses = {{"GET /schemas/ids/1", schema(R"("a")", reference("a") + R"(,"subject":":.x:t-value")")},
               {"GET /subjects/%3A.x%3Aa/versions/1?deleted=true",
                schema(R"({"type":"record","name":"a","fields":[{"name":"f","type":"b"}]})", reference("b"))},
               {"GET /subjects/%3A.x%3Ab/versions/1?deleted=true",
                schema(R"({"type":"enum","name":"b","symbols":["X"]})", R"(,"id":2)")}};
  EXPECT_FAILS(read(reader, framed(1, std::string(1, 0))), "no failure");
}

TEST_F(RegistryClient, WritersAndReadersRefuseASchemaWithRulesThatTheyWouldHaveToRun) {
  constexpr const char* kAccepts = "no failure";
  constexpr const char* kBlocks = "rule 'pii'.*REGISTRY_ACCESS_FAILED";  // the record may be good
  const std::map<std::string, std::pair<const char*, const char*>> cases = {
      {R"("domainRules":[{"disabled":true},{"name":"pii","mode":"WRITEREAD"}])", {"rule 'pii'", kBlocks}},
      {R"("domainRules":[{"name":"pii","mode":"WRITEREAD","onFailure":"ERROR,NONE"}])", {"rule 'pii'", kAccepts}},
      {R"("domainRules":[{"name":"check","mode":"WRITE"},{"name":"pii","mode":"READ"}])", {"rule 'check'", kBlocks}},
      {R"("domainRules":[{"name":"check","mode":"WRITE"}])", {"rule 'check'", kAccepts}},
      {R"("encodingRules":[{"name":"pii","disabled":false,"onFailure":"NONE"}])", {"rule 'pii'", kBlocks}},
      {R"("domainRules":[{"disabled":true}],"encodingRules":null,"migrationRules":[{}])", {kAccepts, kAccepts}}};
  responses["POST /subjects/t-value/versions"] = status(200, R"({"id":1})");
  for (const auto& each : cases) {
    otherwise = [&](const auto&) { return schema(R"("long")", R"(,"id":1,"ruleSet":{)" + each.first + '}'); };
    for (const Config& config : {Config(), Config{{"auto.register.schemas", false}},
                                 Config{{"use.latest.version", true}}, Config{{"use.schema.id", 1}}})
      EXPECT_FAILS(write(avroSerializer(connect(config), R"("long")"), 1), each.second.first);
    start();
    EXPECT_FAILS(readId(1), each.second.second) << each.first;
  }
}

TEST_F(RegistryClient, AcceptsSettingsThatDescribeWhatItDoes) {
  const Config config{
      {"skip.known.types", true},
      {"value.schema.id.deserializer", "io.confluent.kafka.serializers.schema.id.DualSchemaIdDeserializer"}};
  EXPECT_FAILS(connect(config), "no failure");
  EXPECT_FAILS(avroSerializer(connect(), R"("long")", config), "no failure");
  EXPECT_FAILS(connect({{"skip.known.types", false}}), "only skip.known.types=true");
}

TEST_F(RegistryClient, RenewsATokenBeforeItExpiresAndWhenItIsRejected) {
  int issued = 0, valid = 1;
  otherwise = [&](const HttpRequest& request) {
    if (request.method == "POST")
      return status(200, fmt::format(R"({{"access_token":"t{}","expires_in":900}})", ++issued));
    return sent(fmt::format("Authorization: Bearer t{}", valid)) ? schema(R"("long")") : status(401);
  };
  start(oauth);
  readId(1);
  clock.advance(599s);
  readId(2);
  clock.advance(1s);
  valid = 2;
  readId(3);
  EXPECT_EQ(requests.size(), 5U);
  valid = 3;
  readId(4);
  valid = 0;
  EXPECT_FAILS(readId(5), "401");
  EXPECT_EQ(issued, 4);
}

TEST_F(RegistryClient, RefusesBadSettingsWithoutShowingSecrets) {
  const std::vector<Config> configs = {
      {{"schema.registry.url", ""}},
      {{"schema.registry.url", "me:hunter2@r"}},
      {{"schema.registry.url", "http://me:hunter2,hunter2@r"}},
      {{"basic.auth.user.info", "hunter2"}},
      {{"basic.auth.user.info", "me:hunter2"}, {"bearer.auth.token", "hunter2"}},
      {{"basic.auth.user.info", "me:hunter2"}, {"basic.auth.credentials.source", "URL"}},
      {{"basic.auth.userinfo", "me:hunter2"}},
      {{"bearer.auth.client.secret", "hunter2"}},
      {{"bearer.auth.credentials.source", "CUSTOM"}},
      {{"schema.registry.ssl.ca.location", "ca.pem"}},
      {{"schema.registry.max.retries", -1}},
      {{"use.latest.with.metadata", "a=b"}},
      {{"use.latest.version", true}, {"auto.register.schemas", true}},
      {{"value.subject.name.strategy", "com.example.TopicNameStrategy"}}};
  for (const Config& config : configs) {
    const std::string failure = failureOf([&] { static_cast<void>(avroSerializer(connect(config), R"("long")")); });
    EXPECT_TRUE(failure.ends_with("(INVALID_CLIENT_CONFIG)") && failure.find("hunter2") == std::string::npos)
        << config.properties().begin()->first << ": " << failure;
  }
  EXPECT_FAILS(avroSerializer(connect(), R"("long")", {{"max.retries", 1}}),
               "not a key that a serializer can override");
  responses["GET /schemas/ids/1"] = status(401, R"({"message":"hun/ter2 is wrong"})");
  start({{"schema.registry.url", "http://me:hun/ter2@r"}});
  EXPECT_FAILS(readId(1), "id 1: http://r responded with status 401; check");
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

TEST(SchemaSource, PrefersADirectReferenceAndThenTheHighestVersion) {
  const auto lookUp = [](const SchemaReference& reference) {
    Schema schema{.text = reference.name + std::to_string(reference.version)};
    if (reference.name < "c") schema.references = {{"c", "c", reference.version}};
    if (schema.text == "c2") schema.references = {{"d", "d", 1}};
    return schema;
  };
  const auto importsOf = [&](const std::vector<SchemaReference>& references) {
    const auto source = serdes::resolveReferences({.references = references}, lookUp);
    std::string texts;
    for (const auto& each : source.value().imports) texts += each.text;
    return texts;
  };
  EXPECT_EQ(importsOf({{"a", "a", 1}, {"c", "c", 2}}), "d1c2a1");
  EXPECT_EQ(importsOf({{"a", "a", 2}, {"c", "c", 1}}), "c1a2");
  EXPECT_EQ(importsOf({{"a", "a", 2}, {"b", "b", 3}}), "c3a2b3");
  EXPECT_EQ(importsOf({{"a", "a", 3}, {"b", "b", 2}}), "c3a3b2");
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
    if (next <= last)
      schema.references = {{fmt::format("a{}", next), "s", next}, {fmt::format("b{}", next), "s", next}};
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
