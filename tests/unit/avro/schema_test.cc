// Parsing, printing, compatibility and JSON. conformance.differential.avro compares the valid cases with other
// libraries.

#include "json/json.h"
#include "unit/avro/schemas.h"

namespace klamm::avro::testing {
namespace {

TEST(AvroSchema, RefusesInvalidSchemasWithTheirPlace) {
  const std::string cases[][2] = {
      {"{", "invalid JSON at line 1, column 2"},
      {"5", "a type must be a string"},
      {record("R", field("a", record("S", field("b", "'Nope'")))), "R.a.b: unknown type 'Nope'"},
      {record("R", field("a", "'array'")), "R.a: the type 'array' needs its own object"},
      {record("R", field("a", "'int'") + field("a", "'int'")), "R: the field 'a' appears twice"},
      {record("R", field("a", record("R", ""))), "R.a: the type 'R' is defined twice"},
      {record("a-b.R", ""), "'a-b' is not a valid name"},
      {record("int", ""), "name of a primitive"},
      {record("R", field("a", arrayOf("'int'"), "[1,2147483648]")),
       "bad default for R.a[1]: the number is out of range"},
      {record("R", field("a", "['null','int']", "{'int':1}")), "R.a: expected [null, int], but got an object"},
      {"['int',{'type':'int','logicalType':'date'}]", "the branch 'int' appears twice"},
      {"['int',['null']]", "another union"},
      {"{'type':'enum','name':'E','symbols':['A'],'default':'B'}", "E: the default 'B' is not a symbol"},
      {"{'type':'fixed','name':'F','size':-1}", "F: 'size' must be an integer"},
      {"{'type':'map'}", "'values' is missing"}};
  for (const auto& each : cases) EXPECT_THAT(BAD_ARGUMENT(schemaOf(each[0])), HasSubstr(json(each[1])));
}

TEST(AvroSchema, LenientParsingReadsDataButNeverUsesAnInvalidDefault) {
  const auto schema =
      AvroSchema::parse(json(record("my-db.R", field("a", "'int'", "null"))), {}, AvroValidation::Lenient);
  EXPECT_EQ(shown(schema, asBytes("\2")), json("{'a':1}"));
  EXPECT_EQ(BAD_DATA(binary(schema, "{}")), "R.a: the field is missing and has no default");
}

TEST(AvroSchema, PrintsImportsByNameAndNormalizesTheOrderOfProperties) {
  const std::string money = json(record("a.Money", field("cents", "'long'")));
  const std::string tax = json(record("b.Tax", field("sum", money)));
  const std::string text = json(
      "{'z':1.50, 'y':{'b':1,'a':2}, 'name':'a.R', 'aliases':['T','S'], 'type':'record',"
      "'fields':[{'type':['a.Money','b.Tax',{'type':'int'}], 'name':'f'}]}");
  const std::string start =
      "{'type':'record','name':'R','namespace':'a','fields':[{'name':'f','type':['Money','b.Tax','int']}],";
  const auto schema = AvroSchema::parse(text, {money, tax});
  EXPECT_EQ(schema.fullName(), "a.R");
  EXPECT_EQ(schema.toString(), json(start + "'z':1.5,'y':{'b':1,'a':2},'aliases':['T','S']}"));
  EXPECT_EQ(printSchema(schema, /*normalize=*/true), json(start + "'y':{'a':2,'b':1},'z':1.5,'aliases':['S','T']}"));
  EXPECT_THAT(BAD_ARGUMENT(AvroSchema::parse(text, {json(record("a.Money", "")), tax})), HasSubstr("defined twice"));
}

const std::string kEnum = "{'type':'enum','name':'E','symbols':['A']}";

TEST(AvroSchema, ComparesRepeatedTypesByStructure) {
  const auto parse = [](const std::string& copy) {
    return AvroSchema::parse(json("['A','B']"), {json(record("A", field("m", record("M", field("e", kEnum))))),
                                                 json(record("B", field("e", kEnum) + field("m", record("M", copy))))});
  };
  EXPECT_NO_THROW(parse(field("e", "'E'", "'A'")));
  for (const auto& copy : {field("e", "'int'"), field("f", "'E'")})
    EXPECT_THAT(BAD_ARGUMENT(parse(copy)), HasSubstr("defined twice"));
}

TEST(AvroSchema, AcceptsTheNamesAndDefaultsThatJavaDoes) {
  for (const std::string name : {"a.bytes", "a..R", "a..b.R"}) {
    const auto schema =
        AvroSchema::parse(json(record(name, field("next", "'" + name + "'"))), {}, AvroValidation::Lenient);
    EXPECT_EQ(schema.fullName(), name);
    EXPECT_TRUE(AvroSchema::parse(schema.toString(), {}, AvroValidation::Lenient).incompatibilities(schema).empty());
  }
  const auto schema =
      schemaOf("/* licence */" + record("R", field("f", "{'type':'fixed','name':'F','size':4}", "'\\u0000'") +
                                                 field("b", "'bytes'", "'\\u20ACx'") + field("e", kEnum, "'B'")));
  EXPECT_EQ(textOf(binary(schema, "{'e':'A'}")), std::string("\0\0\0\0\4?x\0", 8));
}

TEST(AvroSchema, ResolvesForwardReferencesToABoundedDepth) {
  EXPECT_EQ(schemaOf(record("n.R", field("a", "['E']", "'A'") + field("b", kEnum))).toString(),
            schemaOf(record("n.R", field("a", "[" + kEnum + "]", "'A'") + field("b", "'E'"))).toString());
  std::string chain = "[";
  for (int i = 0; i < 100; ++i)
    chain += record("R" + std::to_string(i), field("f", "'R" + std::to_string(i + 1) + "'")) + ",";
  EXPECT_THAT(BAD_ARGUMENT(schemaOf(chain + record("R100", "") + "]")), HasSubstr("levels deep"));
}

TEST(AvroSchema, NamesEachBreakingChangeAndItsPath) {
  const auto size = [](const std::string& symbols) {
    return field("size", "{'type':'enum','name':'E','symbols':" + symbols + "}");
  };
  const auto writer = schemaOf(record("Order", size("['S','L']") + field("note", "['null','string']") +
                                                   field("lines", arrayOf(record("Line", field("cents", "'long'"))))));
  const auto reader = schemaOf(record("Order", size("['S']") + field("note", "'string'") + field("id", "'int'") +
                                                   field("lines", arrayOf(record("Row", field("cents", "'int'"))))));
  EXPECT_EQ(
      reader.incompatibilities(writer),
      (std::vector<std::string>{
          "Order.id: the reader's field has no default, and the writer's schema lacks it",
          "Order.size: the reader's enum E lacks the writer's symbol L and has no default",
          "Order.note: the writer's null cannot be read as string",
          "Order.lines[]: the writer's record Line is named Row in the reader's schema, which has no alias for it",
          "Order.lines[].cents: the writer's long cannot be read as int"}));
}

TEST(AvroJson, TakesUnambiguousUnionValuesAndFillsDefaults) {
  const auto schema = schemaOf("['null','double','int','string',{'type':'map','values':'int'}," +
                               record("R", field("int", "'boolean'") + field("b", "['null','int']", "7")) + "]");
  const std::string cases[][2] = {{"0.1", "{'double':0.1}"},
                                  {"'a'", "{'string':'a'}"},
                                  {"{'double':'NaN'}", "{'double':'NaN'}"},
                                  {"1", "{'int':1}"},
                                  {"{'int':1}", "{'int':1}"},
                                  {"{'R':{'int':true}}", "{'R':{'int':true,'b':{'int':7}}}"},
                                  {"{'map':{'z':1,'a':2}}", "{'map':{'z':1,'a':2}}"}};
  for (const auto& each : cases) EXPECT_EQ(shown(schema, binary(schema, each[0])), json(each[1]));
  EXPECT_THAT(BAD_DATA(binary(schema, "'NaN'")), HasSubstr("fits both"));
  EXPECT_THAT(BAD_DATA(binary(schema, "{'z':1}")), HasSubstr("needs its branch's name"));
}

TEST(AvroJson, KeepsTheFloatThatRoundingThroughADoubleChanges) {
  const auto schema = schemaOf("'float'");
  const Bytes data = AvroWriter<>(schema).write(7.038531e-26F);
  EXPECT_EQ(binary(schema, shown(schema, data)), data);
}

TEST(AvroJson, RefusesMismatchesWithTheirPathAndKeepsTheOutput) {
  const auto schema = schemaOf(record(
      "R", field("a", arrayOf("['null'," + record("S", field("n", "'int'") + field("b", "'bytes'", "''")) + "]"))));
  const std::string cases[][2] = {
      {"{'a':[null,{'n':1.5}]}", "R.a[1].n: expected int, but got a number that is not a 64-bit integer"},
      {"{'a':[{'S':{}}]}", "R.a[0].n: the field is missing"},
      {"{'a':[{'n':1,'m':1}]}", "R.a[0]: record S has no field 'm'"},
      {"{'a':[{'n':1,'b':'\\u0100'}]}", "R.a[0].b: each character"},
      {"{'a':[]} x", "invalid JSON"},
      {std::string("{'a':[]}\0x", 10), "zero byte"}};
  for (const auto& each : cases) {
    Bytes out(5);
    const Status status = fromJson(schema, json(each[0]), JsonStyle::Standard, out);
    ASSERT_FALSE(status) << each[0];
    EXPECT_THAT(status.error().context(), HasSubstr(json(each[1])));
    EXPECT_EQ(out, Bytes(5));
  }
}

TEST(AvroJson, StopsAtTheSizeAndDepthLimits) {
  EXPECT_EQ(shown(schemaOf("'string'"), asBytes("\2\n"), 4), json("'\\n'"));
  EXPECT_EQ(shown(schemaOf("'string'"), asBytes("\2\n"), 3), "value: the JSON exceeds 3 bytes");
  EXPECT_TRUE(JsonTree::parse("[[1],[\"[[\"]]", 2));
  EXPECT_FALSE(JsonTree::parse("[[{}]]", 2));
}

}  // namespace
}  // namespace klamm::avro::testing
