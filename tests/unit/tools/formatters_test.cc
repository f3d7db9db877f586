// The expected lines were printed by the formatters of Apache Kafka 4.4.0 for the same bytes.

#include "kafka/console/formatters.h"

#include <gtest/gtest.h>

#include "support/fixtures/hex.h"
#include "support/process/captured_stderr.h"
#include "unit/tools/output_of.h"

namespace klamm::tools {
namespace {

std::string viaFormatter(std::string_view formatter, std::optional<Buffer> key, std::optional<Buffer> value) {
  RecordFormatter::Record record;
  record.timestamp = 1700000000000;
  if (key) record.key = key->view();
  if (value) record.value = value->view();
  return outputOf([&](int file) {
    Output out(file);
    formatterOf(formatter, {})(record, out);
  });
}

const Buffer kOffsetKey = fromHex("000100016700066f726465727300000002");
const Buffer kOffsetValue = fromHex("0003000000000000002a0000000500036d22650000000000000011");
const Buffer kGroupKey = fromHex("0002000167");

TEST(Formatters, PrintCommittedOffsets) {
  const std::string key = R"({"key":{"type":1,"data":{"group":"g","topic":"orders","partition":2}},"value":)";
  for (const char* name : {"OffsetsMessageFormatter", "org.apache.kafka.tools.consumer.OffsetsMessageFormatter"}) {
    EXPECT_EQ(viaFormatter(name, kOffsetKey, kOffsetValue),
              key + R"({"version":3,"data":{"offset":42,"leaderEpoch":5,"metadata":"m\"e","commitTimestamp":17}}})");
  }
  EXPECT_EQ(viaFormatter("OffsetsMessageFormatter", kOffsetKey, std::nullopt), key + "null}");
}

TEST(Formatters, PrintOnlyTheirOwnRecordTypes) {
  EXPECT_EQ(viaFormatter("GroupMetadataMessageFormatter", kGroupKey, std::nullopt),
            R"({"key":{"type":2,"data":{"group":"g"}},"value":null})");
  EXPECT_EQ(
      viaFormatter("ShareGroupMessageFormatter", fromHex("000b00027367"), fromHex("000000000003000000000000000000")),
      R"({"key":{"type":11,"data":{"groupId":"sg"}},"value":{"version":0,"data":{"epoch":3,"metadataHash":0}}})");
  EXPECT_EQ(viaFormatter("OffsetsMessageFormatter", kGroupKey, std::nullopt), "");
  EXPECT_EQ(viaFormatter("GroupMetadataMessageFormatter", kOffsetKey, kOffsetValue), "");
  EXPECT_EQ(viaFormatter("OffsetsMessageFormatter", std::nullopt, kOffsetValue), "");
  EXPECT_EQ(viaFormatter("OffsetsMessageFormatter", fromHex("0063"), kOffsetValue), "");
}

TEST(Formatters, NameTheStateOfATransaction) {
  const auto value = [](std::string_view state) {  // producerId 5, epoch 0, timeout 0, no partitions, times 0
    return fromHex(
        "0000"
        "0000000000000005"
        "0000"
        "00000000" +
        std::string(state) + "00000000" + std::string(32, '0'));
  };
  const auto expected = [](std::string_view state) {
    return R"({"key":{"type":0,"data":{"transactionalId":"tx"}},"value":{"version":0,"data":{"producerId":5,)"
           R"("producerEpoch":0,"transactionTimeoutMs":0,"transactionStatus":")" +
           std::string(state) +
           R"(","transactionPartitions":[],"transactionLastUpdateTimestampMs":0,"transactionStartTimestampMs":0}}})";
  };
  const Buffer key = fromHex("000000027478");
  EXPECT_EQ(viaFormatter("TransactionLogMessageFormatter", key, value("04")), expected("CompleteCommit"));
  EXPECT_EQ(viaFormatter("TransactionLogMessageFormatter", key, value("08")), expected("8"));
}

TEST(Formatters, RejectBytesThatAreNotAValidRecord) {
  const auto refused = [](std::string_view key, std::string_view value) {
    EXPECT_THROW(viaFormatter("OffsetsMessageFormatter", fromHex(key), fromHex(value)), KafkaException)
        << key << ' ' << value;
  };
  refused("00", "00");
  refused("00010001", "0003");
  refused("000100016700066f726465727300000002", "");
  refused("000100016700066f726465727300000002", "000301");
  refused("000100016700066f726465727300000002", "004d0102");
}

TEST(Formatters, LoggingFormatterAlsoWritesToStderr) {
  const test::CapturedStderr captured;
  EXPECT_EQ(viaFormatter("LoggingMessageFormatter", fromHex("6b"), fromHex("76")), "v\n");
  EXPECT_EQ(viaFormatter("LoggingMessageFormatter", std::nullopt, fromHex("76")), "v\n");
  EXPECT_EQ(captured.text(), "CreateTime:1700000000000, key:k, value:v\nCreateTime:1700000000000, key:null value:v\n");
}

TEST(Formatters, UnknownClassesAreRejected) {
  EXPECT_EQ(viaFormatter("NoOpMessageFormatter", fromHex("6b"), fromHex("76")), "");
  EXPECT_THROW((void)formatterOf("com.example.MyMessageFormatter", {}), UsageError);
  EXPECT_THROW((void)formatterOf("MyDefaultMessageFormatter", {}), UsageError);
}

}  // namespace
}  // namespace klamm::tools
