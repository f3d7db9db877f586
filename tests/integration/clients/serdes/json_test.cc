#include <klamm/serdes/json.h>
#include <pthread.h>

#include <cmath>
#include <map>
#include <set>
#include <tuple>

#include "serdes/json_pattern.h"
#include "support/fixtures/serdes_fixture.h"
#include "support/fixtures/slowdown.h"

namespace klamm::test {
struct Point {
  int x = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Point, x)

/// Writes a field that it does not read.
struct Stamped {};
static void from_json(const nlohmann::json&, Stamped&) {}
static void to_json(nlohmann::json& json, const Stamped&) { json = {{"version", 0}}; }

struct OnlyRead {
  int x = 0;
};
static void from_json(const nlohmann::json& json, OnlyRead& value) { json.at("x").get_to(value.x); }

struct Rounded {
  long x = 0;
};
static void from_json(const nlohmann::json& json, Rounded& value) { value.x = std::lround(json.get<double>()); }
static void to_json(nlohmann::json& json, const Rounded& value) { json = value.x; }
}  // namespace klamm::test

template <>
struct klamm::Codec<klamm::test::Point> : klamm::JsonCodec<klamm::test::Point> {};

namespace klamm::test {
namespace {

struct JsonSerdes : SerdesTest {
  JsonSerdes() {
    otherwise = [](const auto&) { return schema("{}", R"(,"schemaType":"JSON","id":1)"); };
  }
  /// Runs on the 512 KiB stack that threads have on macOS. Sanitizers need larger frames.
  void check(const std::string& text, const std::string& value, const char* outcome) {
    auto run = [&] {
      EXPECT_FAILS(
          write(jsonSerializer(registry, Schema{SchemaType::Json, text, references}), nlohmann::json::parse(value)),
          outcome)
          << text.substr(0, 200);
    };
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, std::size_t{kIsSanitized ? 2048 : 512} * 1024);
    const auto start = [](void* call) -> void* {
      (*static_cast<decltype(run)*>(call))();
      return nullptr;
    };
    pthread_t thread;
    ASSERT_EQ(pthread_create(&thread, &attributes, start, &run), 0);
    pthread_join(thread, nullptr);
    pthread_attr_destroy(&attributes);
  }
  static std::string nested(std::size_t depth) { return std::string(depth, '[') + std::string(depth, ']'); }

  SchemaRegistry registry = connect({{"json.fail.invalid.schema", true}});
  std::vector<SchemaReference> references;
};

TEST_F(JsonSerdes, TheCodecNeedsOneLineAndBoundsTheDepth) {
  static_assert(detail::Encodable<Point> && detail::Decodable<Point>);
  EXPECT_EQ(Codec<Point>::encode({3}), R"({"x":3})");
  EXPECT_EQ(Codec<Point>::decode(R"({"x":3,"y":4})").x, 3);
  EXPECT_FAILS(Codec<Point>::decode("{}"), "'x'.*SERIALIZATION_FAILED");
  EXPECT_FAILS(JsonCodec<nlohmann::json>::decode(nested(100'000)), "100 levels");
  EXPECT_FAILS(JsonCodec<nlohmann::json>::encode(nlohmann::json::parse(nested(100'000))), "100 levels");
  EXPECT_FAILS(JsonCodec<std::string>::encode("\xff"), "UTF-8");
  for (const float number : {NAN, -INFINITY}) EXPECT_FAILS(JsonCodec<std::vector<float>>::encode({number}), "NaN");
}

TEST_F(JsonSerdes, TheCodecRefusesANumberThatItsFieldCannotHold) {
  for (const char* number : {"4294967297", "2147483648", "-2147483649", "1.5", "-0.25"}) {
    EXPECT_FAILS(JsonCodec<std::vector<Point>>::decode(formatted(R"([{{"x":300}},{{"x":{}}}])", number)),
                 R"(\$\[1\]\.x: the number does not fit.*SERIALIZATION_FAILED)")
        << number;
  }
  EXPECT_FAILS(JsonCodec<std::uint8_t>::decode("256"), "does not fit");
  EXPECT_FAILS(JsonCodec<std::uint8_t>::decode("254.5"), "does not fit");
  EXPECT_FAILS(JsonCodec<std::uint64_t>::decode("-1"), "does not fit");
  EXPECT_FAILS(JsonCodec<std::int64_t>::decode("9223372036854775808"), "does not fit");
  EXPECT_FAILS(JsonCodec<float>::decode("1e60"), "does not fit");
  if (kIsSanitized) return;  // nlohmann-json's cast of this double is undefined, and precedes our check; see STATUS
  EXPECT_FAILS(JsonCodec<std::uint64_t>::decode("18446744073709551616"), "does not fit");
}

TEST_F(JsonSerdes, TheCodecTakesEveryNumberThatFits) {
  EXPECT_EQ(Codec<Point>::decode(R"({"x":-2147483648,"y":1.5})").x, INT32_MIN);
  EXPECT_EQ(Codec<Point>::decode(R"({"x":2e3})").x, 2000);
  EXPECT_EQ(JsonCodec<std::uint64_t>::decode("18446744073709551615"), UINT64_MAX);
  EXPECT_EQ(JsonCodec<std::uint64_t>::decode("1e19"), 10'000'000'000'000'000'000U);
  for (const double number : {21.6, 21.4, 22.4, -0.4, -0.6, -21.6})
    EXPECT_EQ(JsonCodec<Rounded>::decode(std::to_string(number)).x, std::lround(number));
  EXPECT_EQ(JsonCodec<std::int64_t>::decode("1e12"), 1'000'000'000'000);
  EXPECT_EQ(JsonCodec<std::vector<float>>::decode("[0.1,20000001]"), (std::vector{0.1F, 2e7F}));
  EXPECT_EQ(JsonCodec<std::set<int>>::decode("[257,2.0,1]"), (std::set{1, 2, 257}));
  for (const char* text : {R"({"version":512})", R"({"version":0.5})"})
    EXPECT_NO_THROW((void)JsonCodec<Stamped>::decode(text));
  EXPECT_EQ(JsonCodec<OnlyRead>::decode(R"({"x":300})").x, 300);
}

TEST_F(JsonSerdes, ErrorsQuoteNoValueAndNoKey) {
  for (const char* text : {R"({"x":"4242)", R"({"x":4242e999})", R"({"x":4242x})", R"({"4242":0.4242})"}) {
    try {
      (void)JsonCodec<std::map<std::string, int>>::decode(text);
      ADD_FAILURE() << text;
    } catch (const SerializationException& thrown) {
      EXPECT_THAT(thrown.what(), testing::Not(testing::HasSubstr("4242")));
    }
  }
  EXPECT_FAILS(JsonCodec<nlohmann::json>::encode({{"rates", {{"a@b.c", NAN}}}}), R"(\$\.rates\[\*\]: .*NaN)");
  check(R"({"additionalProperties":{"type":"null"}})", R"({"a@b.c":1})", R"(at \$\[\*\]: )");
}

TEST_F(JsonSerdes, ValidatesAgainstTheSchemaThatItNames) {
  const char* text = R"({"title":"Point","properties":{"x":{"minimum":0}}})";
  EXPECT_EQ(write(jsonSerializer<Point>(registry, text, {{"value.subject.name.strategy", "record"}}), {3}),
            framed(1, R"({"x":3})"));
  EXPECT_EQ(requests.back().url, "http://r/subjects/Point/versions");
  EXPECT_FAILS(write(jsonSerializer<Point>(registry, text), {-1}), R"(at \$\.x: .*SERIALIZATION_FAILED)");
  const std::string data = write(jsonSerializer<Point>(connect(), text), {-1});  // it is off by default
  EXPECT_EQ(write(jsonSerializer<Point>(connect(), R"-({"pattern":"(?!x)"})-"), {-1}), data);
  EXPECT_EQ(read(jsonDeserializer<Point>(registry), data).x, -1);
  responses["GET /subjects/t-value/versions/latest"] =
      schema(R"({"required":["y"]})", R"(,"schemaType":"JSON","id":2)");
  EXPECT_FAILS(write(jsonSerializer<Point>(registry, text, {{"use.latest.version", true}}), {3}), "'y'");
}

TEST_F(JsonSerdes, FollowsReferencesAndNamesTheField) {
  references = {{"line.json", "line", 1}};
  responses["GET /subjects/line/versions/1?deleted=true"] =
      schema(R"({"properties":{"pattern":{"$ref":"#/$defs/a"}},"$defs":{"a":{"type":"string"}}})",
             R"(,"schemaType":"JSON","id":2)");
  const char* text = R"({"properties":{"lines":{"$ref":"#/$defs/a"}},"$defs":{"a":{"items":{"$ref":"./line.json"}}}})";
  check(text, R"({"lines":[{"pattern":"a"}]})", "no failure");
  check(text, R"({"lines":[{},{"pattern":1}]})", R"(at \$\.lines\[1\]\.pattern: )");
  check(R"({"prefixItems":[]})", "1", "not part of draft 7");
}

TEST_F(JsonSerdes, ChecksPatternProperties) {
  const char* text =
      R"({"properties":{"a":{"minimum":1}},"patternProperties":{"^x":{"type":"null"}},"additionalProperties":false})";
  check(text, R"({"a":1,"xy":null})", "no failure");
  for (const std::string key : {"a", "xy", "b"})
    check(text, "{\"" + key + "\":0}", (R"(at \$\.)" + key + ": ").c_str());
}

TEST_F(JsonSerdes, TranslatesAPatternOrRefusesIt) {
  const auto match = [&](const char* pattern, const std::string& text, const char* outcome) {
    check(nlohmann::json{{"pattern", pattern}}.dump(), nlohmann::json(text).dump(), outcome);
  };
  const auto as = [](std::size_t count) { return std::string(count, 'a'); };
  const std::tuple<const char*, std::string, std::string> cases[] = {
      {"^.{1,1024}$", as(1024), as(1025)},
      {"^.{1,1024}$", as(400), ""},
      {"^.{1,65535}$", as(65535), as(65536)},
      {"^(a){1500,3200}$", as(1500), as(1499)},
      {"^(a){1500,3200}$", as(3200), as(3201)},
      {"^(a){2001,}$", as(5000), as(2000)},
      {"^(a{1,63}-){1,127}$", as(63) + "-a-", as(64) + '-'}};
  for (const auto& [pattern, valid, invalid] : cases) {
    match(pattern, valid, "no failure");
    match(pattern, invalid, "violates pattern");
  }
  for (const char* pattern : {"a++", "a{,5}", "[[:alpha:]]", "[a-z&&b]", R"(\ud83d)", R"(\p{Alpha})"})
    match(pattern, "a", "cannot validate.*ILLEGAL_ARGUMENT");
}

TEST_F(JsonSerdes, SurvivesLongStringsAndCycles) {
  const std::string longText = '"' + std::string(200'000, '1') + '"';
  check(R"({"pattern":"^(1|2)*$","format":"date"})", longText, "no failure");
  check(R"({"pattern":"^(1|2)*3$"})", longText, "violates pattern");
  check(R"({"patternProperties":{".*":{}}})", '{' + longText + ":1}", "no failure");
  check(R"({"$ref":"#"})", "1", "cycle");
  check(R"({"anyOf":[{"$ref":"#"},{"$ref":"#"}]})", "1", "cycle");
  check(R"({"items":{"$ref":"#"}})", nested(100), "no failure");
  check(R"({"not":{"$ref":"#"}})", "1", "cycle");
  std::string doubling = R"({"$ref":"#/0","20":{})";
  for (int i = 0; i < 20; ++i)
    doubling += formatted(R"(,"{0}":{{"allOf":[{{"$ref":"#/{1}"}},{{"$ref":"#/{1}"}}]}})", i, i + 1);
  check(doubling + '}', "1", "too many steps");
}

TEST_F(JsonSerdes, LimitsHowOftenALargeValueIsRead) {
  const std::string value = std::string(14, '[') + '"' + std::string(2000, 'a') + '"' + std::string(14, ']');
  check(R"({"minLength":1,"items":{"$ref":"#"}})", value, "no failure");
  check(R"({"minLength":1,"items":{"allOf":[{"$ref":"#"},{"$ref":"#"}]}})", value, "too many steps");
}

TEST_F(JsonSerdes, LimitsTheMemoryOfAllPatternsTogether) {
  int budget = 1000;
  int count = 0;
  while (serdes::JsonPattern::compile("a[ab]{20}c", budget)) ++count;
  EXPECT_EQ(count, 2) << "each has a cache, which a value can fill";
}

}  // namespace
}  // namespace klamm::test
