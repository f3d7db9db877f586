#include "registry/api.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <iomanip>

#include "support/fakes/registry_requests.h"
#include "support/features.h"

namespace klamm::registry {
namespace {

using test::requestOf;
using testing::HasSubstr;

std::string bodyOf(const std::string& schema, const std::string& moreFields = "") {
  std::ostringstream body;
  body << " {\"schema\":" << std::quoted(schema) << moreFields << '}';
  return body.str();
}

const std::string kInt = bodyOf("\"int\"");
const std::string kLong = bodyOf("\"long\"");
const std::string kFixed = bodyOf(R"({"type":"fixed","name":"F","size":1})");
const std::string kReferrer = bodyOf(R"(["F"])", R"(,"references":[{"name":"F","subject":"f","version":-1}])");

class RegistryApi : public testing::Test {
 protected:
  /// Runs each request, and looks for a text in its status and body.
  void expect(std::initializer_list<std::pair<std::string, std::string>> steps) {
    for (const auto& [request, part] : steps) {
      const auto [response, record] = respond(state_, requestOf(request));
      EXPECT_THAT(std::to_string(response.status) + " " + response.body, HasSubstr(part)) << request.substr(0, 200);
      EXPECT_TRUE(record.empty() || state_.apply(record)) << record;
    }
  }

  State state_;
};

TEST_F(RegistryApi, GivesASchemaOneIdAndAStableGuid) {
  expect({{"POST /subjects/a%2Fb/versions" + kInt, R"("guid":"8a29ba68-e6b4-a92d-1473-89d758e30b6b","id":1)"},
          {"POST /subjects/a%2Fb/versions" + bodyOf(" \"int\" "), R"("subject":"a/b","version":1)"},
          {"POST /subjects/c/versions/" + kInt, R"("id":1)"},
          {"GET /subjects?subjectPrefix=:*:&offset=1&limit=-1", R"(200 ["c"])"},
          {"GET /subjects?offset=9&limit=9", "200 []"},
          {"GET /schemas/ids/1/schema", R"(200 "int")"}});
  EXPECT_EQ(state_.sequence, 2);
}

TEST_F(RegistryApi, FindsAnAvroSchemaAsJavaPrintsIt) {
  const auto withField = [](const std::string& type) {
    return bodyOf(R"({"type":"record","name":"R","fields":[{"name":"a","type":)" + type + "}]}");
  };
  for (const auto& [inFile, fromJava] :
       {std::pair(R"({"type":"array","items":"int","doc":"d","name":"x"})", R"({"type":"array","items":"int"})"),
        {R"({"type":"string","doc":"d"})", R"("string")"},
        {R"("double","default":1e3)", R"("double","default":1000.0)"},
        {R"("float","default":"0.00")", R"("float","default":0.0)"}}) {
    state_ = {};
    expect({{"POST /subjects/s/versions" + withField(inFile), R"("id":1)"},
            {"POST /subjects/s" + withField(fromJava), R"("id":1)"}});
  }
}

TEST_F(RegistryApi, KeepsTheIdsOfSchemasThatAnEarlierVersionPrintedDifferently) {
  const std::string first = R"({"type":"int","doc":"first"})";
  const std::string second = R"({"type":"int","doc":"second"})";
  for (const std::string& record :
       {bodyOf(first, R"(,"sequence":1,"action":"register","subject":"s","version":1,"id":1)"),
        bodyOf(second, R"(,"sequence":2,"action":"register","subject":"s","version":2,"id":2)"),
        bodyOf("\"int\"", R"(,"sequence":3,"action":"register","subject":"t","version":1,"id":3)")})
    ASSERT_TRUE(state_.apply(record)) << record;
  expect({{"POST /subjects/s" + bodyOf(first), R"("id":1)"},
          {"POST /subjects/s/versions" + bodyOf(R"({"doc": "second", "type": "int"})"), R"("id":2)"},
          {"POST /subjects/s" + kInt, R"("id":1)"},
          {"POST /subjects/t" + bodyOf(first), R"("id":3)"},
          {"POST /subjects/u/versions" + bodyOf(second), R"("id":2)"},
          {"GET /schemas/ids/2/schema", second}});
  EXPECT_EQ(state_.sequence, 4);
}

TEST_F(RegistryApi, ReturnsTextAndDescriptorUnderOneId) {
  KLAMM_NEEDS_PROTOBUF;
  const std::string type = R"(,"schemaType":"PROTOBUF")";
  const std::string text = bodyOf("syntax = 'proto3'; message M {}", type);
  const std::string descriptor = bodyOf("CgdtLnByb3RvIgMKAU1iBnByb3RvMw==", type);  // of a file named m.proto
  expect({{"POST /subjects/python/versions" + descriptor, R"("id":1)"},
          {"POST /subjects/java/versions" + text, R"("id":1)"},
          {"POST /subjects/java" + descriptor, R"("id":1)"},
          {"GET /schemas/ids/1", "message M {"},
          {"GET /schemas/ids/1?format=serialized", "CgdkZWZhdWx0IgMKAU1iBnByb3RvMw=="},
          {"GET /subjects/java/versions/latest?format=serialized", "CgdkZWZhdWx0IgMKAU1iBnByb3RvMw=="}});
}

TEST_F(RegistryApi, DeletesInTwoStepsAndNeverReusesAnId) {
  expect({{"POST /subjects/a/versions" + kInt, "200 "},
          {"POST /subjects/a/versions" + kLong, R"("id":2)"},
          {"DELETE /subjects/a/versions/2?permanent=true", "40407"},
          {"DELETE /subjects/a/versions/latest", "200 2"},
          {"DELETE /subjects/a/versions/2", "40406"},
          {"GET /subjects/a/versions/2", "40402"},
          {"GET /subjects/a/versions/latest?deleted=true", R"("version":1)"},
          {"GET /schemas/ids/2", "200 "},
          {"POST /subjects/a" + kLong, "40403"},
          {"POST /subjects/a?deleted=True" + kLong, R"("version":2)"},
          {"POST /subjects/a/versions" + kLong, R"("id":2)"},
          {R"(PUT /config/a {"compatibility":"NONE"})", "200 "},
          {"DELETE /subjects/a", "200 [1,3]"},
          {"DELETE /subjects/a", "40404"},
          {"GET /config/a", "40408"},
          {"DELETE /subjects/a?permanent=true", "200 [1,2,3]"},
          {"GET /schemas/ids/2", "40403"},
          {"POST /subjects/a/versions" + kFixed, R"("id":3)"}});
}

TEST_F(RegistryApi, FindsProtobufAndJsonAsJavaPrintsThem) {
  KLAMM_NEEDS_PROTOBUF;
  const auto proto = [](const std::string& members) {
    return bodyOf("message M {" + members + "}", R"(,"schemaType":"PROTOBUF")");
  };
  const std::string json = R"(,"schemaType":"JSON")";
  ASSERT_TRUE(state_.apply(
      bodyOf(R"({"maximum":1e3})", json + R"(,"action":"register","subject":"old","sequence":1,"id":1,"version":1)")));
  expect({{"POST /subjects/old" + bodyOf(R"({"maximum":1e3})", json), R"("id":1)"},
          {"POST /subjects/old" + bodyOf(R"({"maximum":1E+3})", json), R"("id":1)"},
          {"POST /subjects/p/versions" + proto("message A {} map<bool, A> m = 1; message B {}"), R"("id":2)"},
          {"POST /subjects/p" + proto("map<bool, A> m = 1; message A {} message B {}"), R"("id":2)"},
          {"POST /subjects/p" + proto("map<bool, A> m = 1; message B {} message A {}"), "404 "}});
}

TEST_F(RegistryApi, BoundsWhatOneTransitiveCheckParses) {
  KLAMM_NEEDS_PROTOBUF;
  const std::string more = R"(,"schemaType":"PROTOBUF","references":[{"name":"big","subject":"big","version":1}])";
  const auto add = [&](const char* subject, const std::string& text, const std::string& fields) {
    std::ostringstream record;
    record << fields << R"(,"action":"register","subject":")" << subject << R"(","sequence":)" << state_.sequence + 1
           << R"(,"id":)" << state_.lastId + 1 << R"(,"version":)" << state_.nextVersion(subject);
    ASSERT_TRUE(state_.apply(bodyOf(text, record.str())));
  };
  add("big", "//" + std::string(900'000, '-'), R"(,"schemaType":"PROTOBUF")");
  for (int i = 1; i < 40; ++i) add("a", "message M { reserved " + std::to_string(i) + "; }", more);
  const std::string check =
      "POST /compatibility/subjects/a/versions" + bodyOf("message M {}", R"(,"schemaType":"PROTOBUF")");
  expect(
      {{check, "true"}, {R"(PUT /config {"compatibility":"BACKWARD_TRANSITIVE"})", "200"}, {check, "exceed 32 MiB"}});
}

TEST_F(RegistryApi, ParsesOnlySomeStoredSchemasForOneRequest) {
  const auto body = [](int number, const char* maximum, const std::string& fields = "") {
    return bodyOf(R"({"minimum":)" + std::to_string(number) + R"(,"maximum":)" + maximum + '}',
                  R"(,"schemaType":"JSON")" + fields);
  };
  for (int id = 1; id <= 1500; ++id) {
    std::ostringstream record;
    record << R"(,"action":"register","version":1,"subject":"s)" << id << R"(","sequence":)" << id << R"(,"id":)" << id;
    ASSERT_TRUE(state_.apply(body(id, "1e3", record.str())));
  }
  expect({{"POST /subjects/s1500" + body(1500, "1E+3"), R"("id":1500)"}});
  EXPECT_EQ(state_.schemas.at(1499).printedGuid, "");
  expect({{"POST /subjects/new/versions" + body(1499, "1E+3"), R"("id":1499)"}});
}

TEST_F(RegistryApi, KeepsAVersionWhileAReadableSchemaRefersToIt) {
  expect({{"POST /subjects/a/versions" + kReferrer, "register it first"},
          {"POST /subjects/f/versions" + kFixed, "200 "},
          {"POST /subjects/a/versions" + kReferrer, R"("subject":"f","version":1)"},
          {"DELETE /subjects/f/versions/1", "42206"},
          {"DELETE /subjects/a", "200 "},
          {"GET /subjects/f/versions/1/referencedby", "200 []"},
          {"DELETE /subjects/f", "200 "},
          {"DELETE /subjects/f?permanent=true", "42206"},
          {"DELETE /subjects/a?permanent=true", "200 "},
          {"DELETE /subjects/f?permanent=true", "200 "}});
}

TEST_F(RegistryApi, ChecksTheDirectionsAndVersionsOfEachLevel) {
  expect({{R"(PUT /config {"compatibility":"NONE"})", "200 "},
          {"POST /subjects/a/versions" + bodyOf(R"(["null","int"])"), "200 "},
          {"POST /subjects/a/versions" + bodyOf(R"(["null","bytes"])"), "200 "}});
  const char* candidates[] = {R"(["null","bytes","int"])", R"(["null","bytes","boolean"])", R"(["bytes","null"])",
                              R"(["bytes"])", R"(["null"])"};
  const std::pair<std::string, std::string> verdicts[] = {
      {"BACKWARD", "+++--"}, {"BACKWARD_TRANSITIVE", "+----"}, {"FORWARD", "--+++"}, {"FORWARD_TRANSITIVE", "----+"},
      {"FULL", "--+--"},     {"FULL_TRANSITIVE", "-----"},     {"NONE", "+++++"}};
  for (const auto& [level, accepted] : verdicts) {
    SCOPED_TRACE(level);
    expect({{R"(PUT /config/a {"compatibility":")" + level + "\"}", level}});
    for (std::size_t i = 0; i < accepted.size(); ++i)
      expect(
          {{"POST /compatibility/subjects/a/versions" + bodyOf(candidates[i]), accepted[i] == '+' ? "true" : "false"}});
  }
}

TEST_F(RegistryApi, NamesTheChangeThatBreaksCompatibility) {
  const std::string added = bodyOf(R"({"type":"record","name":"R","fields":[{"name":"cents","type":"int"}]})");
  expect({{"POST /subjects/a/versions" + bodyOf(R"({"type":"record","name":"R","fields":[]})"), "200 "},
          {"POST /subjects/a/versions" + added, "at level BACKWARD: the new schema cannot read data of version 1"},
          {"POST /subjects/a/versions" + added, "cents"},
          {"POST /subjects/a/versions" + bodyOf("{}", R"(,"schemaType":"JSON")"), "has the type AVRO"}});
}

TEST_F(RegistryApi, NormalizesOnRequestOrBySetting) {
  const std::string unordered = bodyOf(R"({"type":"int","b":1,"a":2})");
  expect({{"POST /subjects/a/versions?normalize=true" + unordered, "200 "},
          {"POST /subjects/a" + unordered, "40403"},
          {R"(PUT /config {"normalize":true})", "200 "},
          {R"(PUT /config {"compatibility":"FULL"})", "200 "},
          {"POST /subjects/a" + unordered, "200 "},
          {"DELETE /config", R"({"compatibilityLevel":"FULL","normalize":true})"},
          {"GET /config", R"({"compatibilityLevel":"BACKWARD"})"}});
}

TEST_F(RegistryApi, RefusesWhatItDoesNotSupport) {
  const auto with = [](const char* fields) { return "POST /subjects/a/versions" + bodyOf("\"int\"", fields); };
  expect({{with(R"(,"ruleSet":{"domainRules":[{"name":"r"}]})"), "ruleSet"},
          {with(R"(,"metadata":{"properties":{"a":"b"}})"), "42205"},
          {with(R"(,"id":7)"), "import mode"},
          {with(R"(,"schemaType":"XML")"), "42201"},
          {"POST /subjects/:.test:a/versions" + kInt, "contexts"},
          {"POST /subjects/%FF/versions" + kInt, "42208"},
          {"POST /subjects/" + std::string(kMaxRecordBytes, 'a') + "/versions" + kInt, "42209"},
          {"POST /subjects/a/versions " + std::string(1000, '['), "400 "},
          {R"(PUT /config {"alias":"b"})", "42205"},
          {R"(PUT /config {"compatibility":"MOST"})", "42203"},
          {R"(POST /compatibility/subjects/new/versions/latest {"schema":"\"int\""})", "true"},
          {R"(POST /compatibility/subjects/new/versions/1 {"schema":"\"int\""})", "40401"},
          {"GET /subjects/a/versions/0", "42202"},
          {"GET /schemas/ids/1?format=resolved", "42205"},
          {"GET /associations/resources/-/a", R"(404 {"error_code":404,)"},
          {"PUT /subjects", "405 "}});
  EXPECT_EQ(state_.sequence, 0);
  expect({{with(R"(,"id":-1,"metadata":{"tags":{}},"ruleSet":null)"), "200 "}});
}

TEST_F(RegistryApi, MemoryServesWhatReadersNeedButNoMiss) {
  expect({{"POST /subjects/f/versions" + kFixed, "200 "}, {"POST /subjects/a/versions" + kReferrer, "200 "}});
  for (const char* line : {"GET /schemas/ids/2", "GET /subjects/f/versions/1", "GET /associations"})
    EXPECT_TRUE(respondFromMemory(state_, requestOf(line))) << line;
  for (const char* line : {"GET /schemas/ids/3", "GET /schemas/guids/0", "GET /subjects/f/versions/latest"})
    EXPECT_FALSE(respondFromMemory(state_, requestOf(line))) << line;
}

TEST_F(RegistryApi, ReplayRefusesGapsUnknownRecordsAndASecondUseOfAnId) {
  ASSERT_TRUE(state_.apply(R"({"sequence":1,"action":"register","subject":"a","version":1,"id":1,"schema":"1"})"));
  for (const char* record :
       {"", R"({"sequence":3,"action":"configure","subject":""})", R"({"sequence":2,"action":"rename","subject":"a"})",
        R"({"sequence":2,"action":"delete","subject":"a","versions":[1,2]})",
        R"({"sequence":2,"action":"register","subject":"b","version":1,"id":1,"schema":"2"})"})
    EXPECT_FALSE(state_.apply(record)) << record;
  expect({{"GET /subjects", R"(200 ["a"])"}});
}

}  // namespace
}  // namespace klamm::registry
