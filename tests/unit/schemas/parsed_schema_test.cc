#include "unit/schemas/schemas.h"

namespace klamm::formats::test {
namespace {

TEST(AvroFormat, UsesImportedTypes) {
  const auto schema = parsed(SchemaType::Avro, R"({"type":"record","name":"a.R","fields":[{"name":"e","type":"E"}]})",
                             {{"a.E", R"({"type":"enum","name":"a.E","symbols":["X","Y"]})"}});
  EXPECT_EQ(schema->recordName({}), "a.R");
  EXPECT_EQ(encoded(schema, R"({"e":"Y"})"), "\2");
  EXPECT_EQ(decoded(schema, "\2"), R"({"e":"Y"})");
  EXPECT_FALSE(schema->findMessage("R"));
}

TEST(AvroFormat, ReaderMayBeWiderThanWriter) {
  const Change change{.before = R"("int")", .after = R"("long")", .backward = "OK", .forward = "long"};
  expectVerdicts(change, parsed(SchemaType::Avro, change.before), parsed(SchemaType::Avro, change.after));
}

TEST(AvroFormat, BytesHaveNoLength) {
  const auto schema = parsed(SchemaType::Avro, R"({"type":"bytes"})");
  for (const std::string& raw : {std::string(), times(200, "\xff")})
    EXPECT_EQ(encoded(schema, decoded(schema, raw)), raw);
  EXPECT_EQ(decoded(schema, "abc", 5), R"("abc")");
  EXPECT_THAT(decoded(schema, "abc", 4), HasSubstr("exceeds 4 bytes"));
  const auto amount = parsed(SchemaType::Avro, R"({"type":"bytes","logicalType":"decimal","precision":5,"scale":2})");
  EXPECT_EQ(decoded(amount, "12"), R"("125.94")");
  EXPECT_EQ(encoded(amount, R"("125.94")"), "12");
}

TEST(AvroFormat, OnlyRegisteredSchemasMayHaveInvalidDefaults) {
  const serdes::SchemaSource source{
      .text = R"({"type":"record","name":"R","fields":[{"name":"a","type":"int","default":null}]})"};
  EXPECT_FALSE(parseSchema(source));
  EXPECT_TRUE(parseRegisteredSchema(source));
}

}  // namespace
}  // namespace klamm::formats::test
