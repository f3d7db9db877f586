#include <klamm/serdes/json.h>
#include <pthread.h>

#include "support/fixtures/serdes_fixture.h"

namespace klamm::test {
struct Point {
  int x = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Point, x)
}  // namespace klamm::test

template <>
struct klamm::Codec<klamm::test::Point> : klamm::JsonCodec<klamm::test::Point> {};

namespace klamm::test {
namespace {

struct JsonSerdes : SerdesTest {
  JsonSerdes() {
    otherwise = [](const auto&) { return schema("{}", R"(,"schemaType":"JSON","id":1)"); };
  }
  /// Runs on the 512 KiB stack that threads have on macOS.
  void check(const std::string& text, const std::string& value, const char* outcome) {
    auto run = [&] {
      EXPECT_FAILS(
          write(jsonSerializer(registry, Schema{SchemaType::Json, text, references}), nlohmann::json::parse(value)),
          outcome)
          << text.substr(0, 200);
    };
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, std::size_t{512} * 1024);
    const auto start = [](void* call) -> void* { return (*static_cast<decltype(run)*>(call))(), nullptr; };
    pthread_t thread;
    ASSERT_EQ(pthread_create(&thread, &attributes, start, &run), 0);
    pthread_join(thread, nullptr);
    pthread_attr_destroy(&attributes);
  }
  static std::string nested(std::size_t depth) { return std::string(depth, '[') + std::string(depth, ']'); }

  SchemaRegistry registry = connect();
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

TEST_F(JsonSerdes, ValidatesAgainstTheSchemaThatItNames) {
  const char* text = R"({"title":"Point","properties":{"x":{"minimum":0}}})";
  EXPECT_EQ(write(jsonSerializer<Point>(registry, text, {{"value.subject.name.strategy", "record"}}), {3}),
            framed(1, R"({"x":3})"));
  EXPECT_EQ(requests.back().url, "http://r/subjects/Point/versions");
  EXPECT_FAILS(write(jsonSerializer<Point>(registry, text), {-1}), R"(at \$\.x: .*SERIALIZATION_FAILED)");
  const std::string data = write(jsonSerializer<Point>(registry, text, {{"json.fail.invalid.schema", false}}), {-1});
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
  check(R"({"$ref":"http://example.com/other"})", "1", "other.*ILLEGAL_ARGUMENT");
  check(R"({"propertyNames":{"$ref":"#/a"},"a":{"pattern":"^x"}})", R"({"y":1})", "does not match");
  check(R"({"minimum":1,"exclusiveMinimum":true})", "1", "does not match");
  check(R"({"minimum":1,"exclusiveMinimum":true})", "2", "no failure");
  check(R"({"prefixItems":[]})", "1", "newer than draft 7");
}

TEST_F(JsonSerdes, ChecksPatternProperties) {
  const char* text =
      R"({"properties":{"a":{"minimum":1}},"patternProperties":{"^x":{"type":"null"}},"additionalProperties":false})";
  check(text, R"({"a":1,"xy":null})", "no failure");
  for (const std::string key : {"a", "xy", "b"})
    check(text, "{\"" + key + "\":0}", (R"(at \$\.)" + key + ": ").c_str());
}

TEST_F(JsonSerdes, ChecksNumbersInDecimalAndPatternsByCodePoint) {
  const char* cases[][3] = {
      // the schema, a valid value and an invalid one
      {R"({"multipleOf":0.01})", "19.99", "19.991"},
      {R"({"multipleOf":0.01})", "-1234.56", "1e-30"},
      {R"({"multipleOf":2})", "1e300", "4.5"},
      {R"({"multipleOf":20})", "0", "9007199254741001"},
      {R"({"type":"integer"})", "1.0", "1.5"},
      {R"({"type":["null","integer"],"minimum":0})", "18446744073709551615", "0.5"},
      {R"({"maximum":18446744073709551615})", "1", "1e20"},
      {R"({"pattern":"^[a-z\\u00e0-\\u00ff]+$"})", R"("café")", R"("É")"},
      {R"({"pattern":"^[\\u4e00-\\u9fa5]+$"})", R"("中文")", R"("a")"},
      {R"({"pattern":"^(?!x)[\\u4e00-\\u9fa5]+$"})", R"("中文")", R"("a")"},
      {R"({"pattern":"^\\ud83d\\ude00\\\\u0041$"})", R"("\ud83d\ude00\\u0041")", R"("\ud83d\ude00\\A")"},
      {R"({"pattern":"^(?!x).{1,2}$"})", R"("éé")", R"("ééé")"}};
  for (const auto& each : cases) {
    check(each[0], each[1], "no failure");
    check(each[0], each[2], "does not match");
  }
}

TEST_F(JsonSerdes, SurvivesLongStringsAndCycles) {
  const std::string longText = '"' + std::string(200'000, '1') + '"';
  check(R"({"pattern":"^(1|2)*$","format":"date"})", longText, "no failure");
  check(R"({"pattern":"^(1|2)*3$"})", longText, "does not match the pattern");
  check(R"({"pattern":"^(?!0).*$"})", longText, "too long");
  check(R"({"pattern":"^(?!0).*$"})", longText.substr(0, 30) + '"', "no failure");
  check(R"({"pattern":"^(?!0).*$"})", R"("0")", "does not match the pattern");
  check(R"({"patternProperties":{".*":{}}})", '{' + longText + ":1}", "no failure");
  check(R"({"pattern":"^(?!0)(1|1)*2"})", longText.substr(0, 30) + '"', "too long");
  check(R"({"multipleOf":0})", "1", "ILLEGAL_ARGUMENT");
  check(R"({"$ref":"#"})", "1", "cycle");
  check(R"({"anyOf":[{"$ref":"#"},{"$ref":"#"}]})", "1", "cycle");
  check(R"({"items":{"$ref":"#"}})", nested(10), "no failure");  // the sanitizers have large frames
  std::string doubling = R"({"$ref":"#/0","20":{})";
  for (int i = 0; i < 20; ++i)
    doubling += fmt::format(R"(,"{0}":{{"allOf":[{{"$ref":"#/{1}"}},{{"$ref":"#/{1}"}}]}})", i, i + 1);
  check(doubling + '}', "1", "too many steps");
}

}  // namespace
}  // namespace klamm::test
