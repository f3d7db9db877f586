// The memory, depth and work that hostile data and schemas can cause.

#include "support/process/allocations.h"
#include "unit/avro/schemas.h"

namespace klamm::avro::testing {
namespace {

struct Large {
  std::optional<std::string> text;
  std::array<char, 100'000> unlisted;
};
KLAMM_AVRO_FIELDS(Large, text);

struct Chain {
  std::shared_ptr<Chain> next;
};
KLAMM_AVRO_FIELDS(Chain, next);

/// Returns an array's count, followed by zeros.
Bytes claim(std::int64_t items, std::size_t zeros = 1) {
  Bytes data = AvroWriter<>(schemaOf("'long'")).write(items);
  data.resize(data.size() + zeros);
  return data;
}

/// Returns a record with 2^40 empty records in it.
std::string doubling(const std::string& fallback) {
  std::string text = record("R0", "");
  for (int i = 0; i < 40; ++i)
    text = record("R" + std::to_string(i + 1),
                  field("a", text, fallback) + field("b", "'R" + std::to_string(i) + "'", fallback));
  return text;
}

/// Reads, skips and prints the data.
void expectRefused(const std::string& type, const Bytes& data, const std::string& cause) {
  const auto schema = schemaOf(record("Top", field("f", type)));
  const test::MemoryWatch memory;
  EXPECT_THAT(BAD_DATA(AvroReader<>(schema).read(data)), HasSubstr(cause));
  EXPECT_THAT(BAD_DATA(AvroReader<>(schemaOf(record("Top", ""))).forWriter(schema).read(data)), HasSubstr(cause));
  EXPECT_THAT(shown(schema, data), HasSubstr(cause));
  EXPECT_LT(memory.grown(), 3U << 20U);
}

TEST(AvroLimits, FiveBytesClaimABillionItems) {
  for (const std::string& item :
       {std::string("'null'"), record("Empty", ""), std::string("{'type':'fixed','name':'F','size':0}")})
    for (const std::int64_t count : {std::int64_t{1'000'000'000}, INT64_MAX, INT64_MIN})
      expectRefused(arrayOf(item), claim(count), "Top.f: the value expands beyond the limit");
  expectRefused(arrayOf("'int'"), claim(1'000'000'000), "ends too early");
  expectRefused("{'type':'map','values':'null'}", claim(1'000'000'000), "ends too early");
}

TEST(AvroLimits, ManySmallBlocksShareOneLimit) {
  Bytes data;
  for (int i = 0; i < 200; ++i) AvroWriter<>(schemaOf("'long'")).write(1000, data);
  expectRefused(arrayOf("'null'"), data, "beyond the limit");
}

TEST(AvroLimits, ItemsMultiplyDefaultsAndLargeStructs) {
  const std::string large = record("R", field("text", "'string'", "'" + std::string(10'000, 'x') + "'"));
  const auto full = schemaOf(arrayOf(large));
  const auto empty = schemaOf(arrayOf(record("R", "")));
  const test::MemoryWatch memory;
  EXPECT_THAT(BAD_DATA(AvroReader<>(full).forWriter(empty).read(claim(1000))), HasSubstr("beyond the limit"));
  EXPECT_THAT(BAD_DATA(AvroReader<std::vector<Large>>(full).read(claim(1000, 1001))), HasSubstr("beyond the limit"));
  EXPECT_THAT(BAD_DATA(AvroReader<std::vector<std::unique_ptr<Large>>>(full).read(claim(1000, 1001))),
              HasSubstr("beyond the limit"));
  EXPECT_LT(memory.grown(), 3U << 20U);
  EXPECT_EQ(AvroReader<>(full, {.baseBytes = 20'000'000}).forWriter(empty).read(claim(1000)).size(), 1000U);
}

TEST(AvroLimits, DepthAndCyclesEnd) {
  const std::string chain = record("Chain", field("next", "['null','Chain']"));
  expectRefused(chain, Bytes(1'000'000, std::byte{2}), "100 levels");
  expectRefused(record("Endless", field("next", "'Endless'")), {}, "100 levels");
  EXPECT_THAT(BAD_ARGUMENT(schemaOf(record("R", field("next", "'R'", "{}")))), HasSubstr("100 levels"));
  EXPECT_THAT(BAD_ARGUMENT(schemaOf(std::string(100'000, '['))), HasSubstr("256 levels"));

  const auto schema = schemaOf(chain);
  Bytes deepest(100, std::byte{2});
  deepest.back() = {};
  EXPECT_EQ(binary(schema, shown(schema, deepest)), deepest);
  const Chain head = AvroReader<Chain>(schema).read(deepest);
  EXPECT_EQ(AvroWriter<Chain>(schema).write(head), deepest);
  head.next->next = head.next;
  EXPECT_THAT(BAD_DATA(AvroWriter<Chain>(schema).write(head)), HasSubstr("100 levels"));
  head.next->next.reset();
}

TEST(AvroLimits, ExponentialSchemasTakeBoundedWork) {
  expectRefused(doubling(""), {}, "beyond the limit");
  EXPECT_THAT(BAD_ARGUMENT(schemaOf(doubling("{}"))), HasSubstr("beyond the limit"));
  EXPECT_TRUE(schemaOf(doubling("")).incompatibilities(schemaOf(doubling(""))).empty());
  const std::string twins = record("A", field("n", "['A'," + record("B", field("n", "['A','B']")) + "]"));
  std::string value = "1";
  for (int i = 0; i < 60; ++i) value = "{'n':" + value + "}";
  EXPECT_THAT(BAD_DATA(binary(schemaOf(twins), value)), HasSubstr("needs its branch's name"));
  // Only a default tries each branch for an object.
  EXPECT_THAT(BAD_ARGUMENT(schemaOf(record("D", field("a", twins, value)))), HasSubstr("beyond the limit"));
}

TEST(AvroLimits, QuadraticResolutionIsRefused) {
  std::string many;
  std::string shared = field("first", "{'type':'enum','name':'E','symbols':[],'aliases':['A'");
  shared.resize(shared.size() - 2);
  for (int i = 0; i < 5000; ++i) shared += ",'A'";
  shared += "]}},";
  for (int i = 0; i < 300; ++i) {
    many += field("f" + std::to_string(i), "'int'");
    shared += field("f" + std::to_string(i), "'E'");
  }
  const auto reader = schemaOf(record("R", shared));
  const auto writer = schemaOf(record("R", many));
  EXPECT_EQ(reader.incompatibilities(writer).at(0), "R: the two schemas are too complex to compare");
  EXPECT_THAT(BAD_DATA(AvroReader<>(reader).forWriter(writer).read({})), HasSubstr("too complex"));
}

TEST(AvroLimits, LargeOrdinaryValuesFitAndReuseAllocatesNothing) {
  const auto schema = schemaOf(arrayOf(record("R", field("text", "['null','string']"))));
  const AvroReader<> reader(schema);
  const AvroWriter<> writer(schema);
  EXPECT_EQ(reader.read(claim(50'000, 50'001)).size(), 50'000U);
  Bytes data = binary(schema, "[{'text':'longer than a short string buffer'},{'text':null}]");
  const AvroReader<std::vector<Large>> structReader(schema);
  const AvroWriter<std::vector<Large>> structWriter(schema);
  AvroValue value = reader.read(data);
  std::vector<Large> structs = structReader.read(data);
  const std::size_t before = test::allocationCount();
  reader.read(data, value);
  data.clear();
  writer.write(value, data);
  structReader.read(data, structs);
  data.clear();
  structWriter.write(structs, data);
  EXPECT_EQ(test::allocationCount(), before);
}

}  // namespace
}  // namespace klamm::avro::testing
