#include "kafka/console/record_formatter.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <csignal>

#include "base/float_text.h"
#include "unit/tools/output_of.h"

namespace klamm::tools {
namespace {

using Record = RecordFormatter::Record;

/// Returns the output of a formatter with these properties.
std::string printed(const PropertyMap& properties, const Record& record) {
  return outputOf([&](int file) {
    Output out(file);
    RecordFormatter(properties).print(record, out);
  });
}

// 2 headers: "h1" -> "a", "h2" -> null, as in a record batch.
const Bytes kHeaders = [] {
  Bytes bytes;
  for (const char byte : {'\4', 'h', '1', '\2', 'a', '\4', 'h', '2', '\1'})
    bytes.push_back(static_cast<std::byte>(byte));
  return bytes;
}();

Record sample() {
  Record record;
  record.topic = "t";
  record.partition = 3;
  record.offset = 42;
  record.timestamp = 1700000000000;
  record.key = asBytes("key");
  record.value = asBytes("value");
  record.headers = HeadersView(2, kHeaders);
  record.leaderEpoch = 5;
  return record;
}

TEST(RecordFormatter, PrintsOnlyTheValueByDefault) { EXPECT_EQ(printed({}, sample()), "value\n"); }

// The expected line comes from Kafka's console consumer 4.3.1, with this test's numbers substituted.
TEST(RecordFormatter, PrintsEverythingInKafkasOrder) {
  const PropertyMap all{{"print.timestamp", "true"}, {"print.partition", "true"}, {"print.offset", "true"},
                        {"print.delivery", "true"},  {"print.epoch", "true"},     {"print.headers", "true"},
                        {"print.key", "true"}};
  EXPECT_EQ(printed(all, sample()),
            "CreateTime:1700000000000\tPartition:3\tOffset:42\tDelivery:NOT_PRESENT\tEpoch:NOT_PRESENT\th1:a,h2:"
            "null\tkey\tvalue\n");
}

TEST(RecordFormatter, PrintsCustomSeparatorsNullLiteralAndNoHeaders) {
  Record record = sample();
  record.key.reset();
  record.value.reset();
  record.headers = {};
  record.timestampType = TimestampType::LogAppendTime;
  EXPECT_EQ(printed({{"print.key", "true"},
                     {"print.headers", "true"},
                     {"print.timestamp", "true"},
                     {"key.separator", "|"},
                     {"null.literal", "NIL"},
                     {"line.separator", "$"}},
                    record),
            "LogAppendTime:1700000000000|NO_HEADERS|NIL|NIL$");
}

TEST(RecordFormatter, PrintsNothingWhenAllFieldsAreDisabled) {
  EXPECT_EQ(printed({{"print.value", "false"}}, sample()), "");
}

TEST(RecordFormatter, SupportsKafkasNumericDeserializers) {
  Record record = sample();
  const Bytes number(7, std::byte{0});
  Bytes seven = number;
  seven.push_back(std::byte{7});
  record.value = seven;
  EXPECT_EQ(printed({{"value.deserializer", "org.apache.kafka.common.serialization.LongDeserializer"}}, record), "7\n");
  record.value.reset();
  EXPECT_EQ(printed({{"value.deserializer", "IntegerDeserializer"}}, record), "null\n");
  record.value = number;
  EXPECT_EQ(printed({{"value.deserializer", "ByteArrayDeserializer"}}, record), std::string(7, '\0') + "\n");
  EXPECT_THROW(static_cast<void>(printed({{"value.deserializer", "LongDeserializer"}}, record)), KafkaException);
  EXPECT_THROW(RecordFormatter(PropertyMap{{"value.deserializer", "com.example.Mine"}}), UsageError);
}

// The expected texts come from Kafka 4.4.
TEST(RecordFormatter, PrintsValuesAsJavaDoes) {
  const auto as = [](const std::string& type, std::string_view value) {
    Record record = sample();
    record.value = asBytes(value);
    return printed({{"value.deserializer", type + "Deserializer "}, {"line.separator", ""}}, record);
  };
  EXPECT_EQ(as("Double", {"C\0\0\0\0\0\0\0", 8}), "5.62949953421312E14");
  EXPECT_EQ(as("Bytes", "\\ \xFF~\x7F"), "\\x5C \\xFF~\\x7F");
  EXPECT_EQ(as("String", "\xFF~"), "\xEF\xBF\xBD~");
  EXPECT_EQ(as("UUID", "1-2-3-4-ABC"), "00000001-0002-0003-0004-000000000abc");
  for (const char* type : {"UUID", "Boolean", "Void"}) EXPECT_THROW(as(type, "x"), KafkaException) << type;

  std::string numbers;
  for (const double value : {1e7, 9999999.0, 1e-3, 9.9e-4, -0.0, 4.9e-324, -1.5e-10}) numbers += floatText(value) + " ";
  for (const float value : {1.4e-45F, 0.1F, 3.4028235e38F}) numbers += floatText(value) + " ";
  EXPECT_EQ(numbers, "1.0E7 9999999.0 0.001 9.9E-4 -0.0 4.9E-324 -1.5E-10 1.4E-45 0.1 3.4028235E38 ");
}

TEST(Output, ReportsABrokenPipe) {
  int ends[2];
  ASSERT_EQ(pipe(ends), 0);
  close(ends[0]);
  signal(SIGPIPE, SIG_IGN);
  Output out(ends[1]);
  out.write(std::string(1 << 20, 'x'));
  EXPECT_TRUE(out.failed());
  close(ends[1]);
}

}  // namespace
}  // namespace klamm::tools
