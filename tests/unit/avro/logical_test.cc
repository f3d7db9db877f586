// Values as people read and type them. conformance.differential.avro compares random ones with Python's datetime and
// decimal.

#include "unit/avro/schemas.h"

namespace klamm::avro::testing {
namespace {

std::string logical(const std::string& type, const std::string& name, const std::string& more = "") {
  return "{'type':'" + type + "','logicalType':'" + name + "'" + more + "}";
}
std::string orNull(const std::string& type) { return "['null'," + type + "]"; }
std::string mapOf(const std::string& item) { return "{'type':'map','values':" + item + "}"; }

const std::string kAmount = logical("bytes", "decimal", ",'precision':20,'scale':2");
const std::string kFixedAmount = logical("fixed", "decimal", ",'name':'F','size':3,'precision':4,'scale':4");
const std::string kDate = logical("int", "date");
const std::string kTime = logical("int", "time-millis");
const std::string kInstant = logical("long", "timestamp-millis");
const std::string kNanos = logical("long", "timestamp-nanos");
const std::string kLocal = logical("long", "local-timestamp-micros");
const std::string kUuidText = logical("string", "uuid");
const std::string kOwnName = orNull(record("R", field("R", mapOf("'int'"), "{}")));

TEST(AvroReadableJson, BothStylesRestoreTheSameBytes) {
  const std::string cases[][3] = {
      // the schema, the readable style, and the standard style if it differs
      {kAmount, "'125.94'", "'12'"},
      {kAmount, "'-0.01'", "'ÿ'"},
      {kAmount, "'0.00'", "'\\u0000'"},
      {kAmount, "'-184467440737095516.16'", "'ÿ\\u0000\\u0000\\u0000\\u0000\\u0000\\u0000\\u0000\\u0000'"},
      {kAmount, "'2112952860.68'", "{'$raw':'12.34'}"},
      {kAmount, "{'$raw':'\\u0000a'}", "'\\u0000a'"},
      {kAmount, "{'$raw':''}"},
      {kFixedAmount, "'-0.0001'", "'ÿÿÿ'"},
      {kFixedAmount, "{'$raw':'abc'}", "'abc'"},
      {logical("bytes", "decimal"), "{'$raw':'a'}", "'a'"},
      {kDate, "'1969-12-31'", "-1"},
      {kDate, "'0001-01-01'", "-719162"},
      {kDate, "{'$raw':2932897}", "2932897"},
      {kTime, "'23:59:59.999'", "86399999"},
      {kTime, "{'$raw':86400000}", "86400000"},
      {kTime, "{'$raw':-1}", "-1"},
      {kInstant, "'1969-12-31T23:59:59.999Z'", "-1"},
      {kInstant, "{'$raw':-9223372036854775808}", "-9223372036854775808"},
      {kNanos, "'1677-09-21T00:12:43.145224192Z'", "-9223372036854775808"},
      {kLocal, "'1970-01-01T00:00:00.000001'", "1"},
      {logical("int", "timestamp-millis"), "1"},
      {logical("fixed", "uuid", ",'name':'U','size':16"), "'61626364-6566-6768-696a-6b6c6d6e6fff'",
       "'abcdefghijklmnoÿ'"},
      {kUuidText, "'123E4567-e89b-12d3-a456-426614174000'"},
      {kUuidText, "{'$raw':'none'}", "'none'"},
      {"'string'", "{'$raw':'aÿ'}"},
      {"'float'", "{'$raw':'aaÿÿ'}"},
      {"'double'", "'NaN'"},
      {"[" + kDate + ",'null']", "'1970-01-01'", "{'int':0}"},
      {orNull(kDate), "null"},
      {"['null','string'," + kDate + "]", "{'int':'1970-01-01'}", "{'int':0}"},
      {mapOf("'string'"), "{'$raw':'a'}"},
      {mapOf("'int'"), "['$raw','a',1,'a',2]"},
      {mapOf("'int'"), "['$raw',{'$raw':'ÿ'},1]"},
      {orNull(mapOf("'int'")), "{'map':1}", "{'map':{'map':1}}"},
      {orNull(mapOf(mapOf("'int'"))), "['$raw','map',{}]", "{'map':{'map':{}}}"},
      {kOwnName, "['$raw','R',{}]", "{'R':{'R':{}}}"}};
  for (const auto& [type, readable, differing] : cases) {
    SCOPED_TRACE(type + ' ' + readable);
    const auto schema = schemaOf(type);
    const std::string& standard = differing.empty() ? readable : differing;
    const Bytes data = binary(schema, standard);
    EXPECT_EQ(shown(schema, data), json(standard));
    EXPECT_EQ(toJson(schema, data, SIZE_MAX, JsonStyle::Readable).value_or("failed"), json(readable));
    EXPECT_EQ(binary(schema, readable, JsonStyle::Readable), data);
  }
}

TEST(AvroReadableJson, TakesOtherExactSpellings) {
  const std::string cases[][3] = {{kAmount, "123456789012345678.90", "'1.234567890123456789e17'"},
                                  {kInstant, "'1970-01-01 01:00:00.5000+01:30'", "{'$raw':-1799500}"},
                                  {kInstant, "'1970-01-01T00:00:00-00:01'", "{'$raw':60000}"},
                                  {orNull("'string'"), "{'string':'a'}", "'a'"},
                                  {"'double'", "-0", "-0.0"}};
  for (const auto& [type, first, second] : cases)
    EXPECT_EQ(binary(schemaOf(type), first, JsonStyle::Readable), binary(schemaOf(type), second, JsonStyle::Readable))
        << first;
}

TEST(AvroReadableJson, RoundsToTheTypeAsJavaDoes) {
  const std::string cases[][3] = {{"'float'", "1e-50", "0.0"},
                                  {"'double'", "1e-400", "0.0"},
                                  {"'float'", "20000001", "20000000"},
                                  {"'double'", "9007199254740993", "9007199254740992"},
                                  {"['float','int']", "3000000001", "{'float':3e9}"},
                                  {"['float','int']", "20000001", "{'int':20000001}"},
                                  {"['float','double']", "20000001", "{'double':20000001}"},
                                  {"['long','double']", "9007199254740993", "{'long':9007199254740993}"},
                                  {kTime, "'00:00:00.001999'", "{'$raw':1}"},
                                  {kInstant, "'1970-01-01T00:00:00.001999999Z'", "{'$raw':1}"},
                                  {kInstant, "'1969-12-31T23:59:59.999999Z'", "{'$raw':-1}"}};
  for (const auto& [type, input, stored] : cases)
    EXPECT_EQ(binary(schemaOf(type), input, JsonStyle::Readable), binary(schemaOf(type), stored, JsonStyle::Readable))
        << input;
}

TEST(AvroReadableJson, RefusesInputThatDoesNotFitOrCouldMeanTwoThings) {
  const std::string cases[][3] = {{kAmount, "'12.345'", "does not fit"},
                                  {kAmount, "12.340000000000000001", "does not fit"},
                                  {kAmount, "'12,34'", "is not a number"},
                                  {orNull(kAmount), "{'bytes':'12'}", "digits or its bytes"},
                                  {logical("bytes", "big-decimal"), "'12.34'", "no readable form"},
                                  {kInstant, "1700000000", "a number has no unit"},
                                  {orNull(kDate), "20260131", "a number has no unit"},
                                  {kDate, "'2026-02-29'", "expected a date"},
                                  {kTime, "'24:00:00'", "expected a time-millis"},
                                  {kInstant, "'2026-01-31T12:00:00'", "expected a timestamp-millis"},
                                  {kInstant, "'2016-12-31T23:59:60Z'", "expected a timestamp-millis"},
                                  {kNanos, "'2263-01-01T00:00:00Z'", "expected a timestamp-nanos"},
                                  {kLocal, "'2026-01-31T12:00:00Z'", "expected a local-timestamp-micros"},
                                  {kUuidText, "'123e4567-e89b-12d3-a456-42661417400g'", "expected a uuid"},
                                  {"['string'," + kDate + "]", "'2026-01-31'", "fits both"},
                                  {orNull(mapOf(mapOf("'int'"))), "{'map':{}}", "wrapper or a key"},
                                  {kOwnName, "{'R':{}}", "wrapper or a key"},
                                  {mapOf("'int'"), "{'a':1,'a':2}", "appears twice"},
                                  {record("R", field("a", "'int'")), "{'a':1,'a':2}", "appears twice"},
                                  {"['int','long']", "1", "fits both"},
                                  {"['double'," + kAmount + "]", "1.5", "fits both"},
                                  {"'float'", "1e60", "out of range for a float"},
                                  {"'float'", "{'$raw':'abc'}", "expected 4 bytes"}};
  for (const auto& each : cases)
    EXPECT_THAT(BAD_DATA(binary(schemaOf(each[0]), each[1], JsonStyle::Readable)), HasSubstr(each[2])) << each[1];
  EXPECT_THAT(BAD_DATA(binary(schemaOf(orNull(kAmount)), "'12'")), HasSubstr("digits or its bytes"));
}

}  // namespace
}  // namespace klamm::avro::testing
