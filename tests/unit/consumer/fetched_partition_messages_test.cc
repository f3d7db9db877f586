// Message formats v0 and v1. The sound ones were written by Kafka's own classes.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <klamm/consumer_records.h>

#include "base/format.h"
#include "batches.h"
#include "consumer/fetch/fetched_partition.h"
#include "record/message_set.h"
#include "support/fixtures/hex.h"
#include "support/fixtures/kafka_batches.h"

namespace klamm::consumer {
namespace {

namespace golden = record::golden;

class OldFormats : public ::testing::Test {
 protected:
  /// Returns "offset key=value" for each record, and then any error.
  std::string read(const Buffer& bytes, std::int64_t from = 0, bool checkCrcs = true) {
    const auto partition = std::make_shared<const TopicPartition>(TopicPartition{"t", 0});
    fetched =
        FetchedPartition::fromRecords({.partition = partition, .fetchOffset = from, .checkCrcs = checkCrcs}, bytes);
    std::string text;
    times.clear();
    while (!fetched->drained()) {
      detail::FetchedRecords out;
      if (const Status status = fetched->take(2, out); !status) return text + status.error().message();
      for (const auto& record : recordsOf(std::move(out))) {
        text += formatted("{} {}={}; ", record.offset, record.key.value_or("null"), record.value.value_or("null"));
        times.emplace_back(record.timestampType, record.timestamp);
      }
    }
    return text;
  }
  /// Returns a message without a valid CRC. Its timestamp is 0.
  static Buffer message(std::int64_t offset, int magic, BytesView value, int codec = 0) {
    const std::size_t valueStart = magic == 0 ? 26 : 34;
    std::vector<std::byte> bytes(valueStart);
    storeBigEndian(bytes.data(), offset);
    storeBigEndian(bytes.data() + 8, static_cast<std::int32_t>(valueStart - 12 + value.size()));
    bytes[16] = static_cast<std::byte>(magic);
    bytes[17] = static_cast<std::byte>(codec);
    storeBigEndian(bytes.data() + valueStart - 4, static_cast<std::int32_t>(value.size()));
    bytes.insert(bytes.end(), value.begin(), value.end());
    return Buffer::adopt(std::move(bytes));
  }
  static Buffer wrapper(std::int64_t offset, int magic, const std::vector<Buffer>& inner) {
    std::vector<std::byte> compressed;
    EXPECT_TRUE(compress::compress({compress::CompressionType::Gzip}, joined(inner), compressed));
    return message(offset, magic, compressed, 1);
  }

  static constexpr std::int64_t kTime = 1'700'000'000'000;
  static constexpr std::string_view kAll = "100 k1=v1; 101 null=; 105 =null; ";
  std::unique_ptr<FetchedPartition> fetched;
  std::vector<std::pair<TimestampType, std::int64_t>> times;
};

TEST_F(OldFormats, EveryCodecIsReadFromAnyOffset) {
  for (const auto hex : {golden::kV0None, golden::kV0Gzip, golden::kV0Snappy, golden::kV0Lz4, golden::kV1None,
                         golden::kV1Gzip, golden::kV1Snappy, golden::kV1Lz4}) {
    EXPECT_EQ(read(fromHex(hex)), kAll);
    EXPECT_EQ(read(fromHex(hex), 102), "105 =null; ");
    EXPECT_EQ(fetched->nextFetch(), 106);
    EXPECT_EQ(fetched->position(), 106);
  }
}

TEST_F(OldFormats, TimestampsComeFromTheMessageOrItsWrapper) {
  using ::testing::Each;
  using ::testing::Pair;
  for (const auto hex : {golden::kV0None, golden::kV0Gzip}) {
    ASSERT_EQ(read(fromHex(hex)), kAll);
    EXPECT_THAT(times, Each(Pair(TimestampType::NoTimestampType, -1)));
  }
  for (const auto hex : {golden::kV1None, golden::kV1Gzip}) {
    ASSERT_EQ(read(fromHex(hex)), kAll);
    constexpr auto kCreated = TimestampType::CreateTime;
    EXPECT_THAT(times,
                ::testing::ElementsAre(Pair(kCreated, kTime), Pair(kCreated, kTime + 300), Pair(kCreated, kTime - 3)));
  }
  for (const auto hex : {golden::kV1AppendTimeNone, golden::kV1AppendTimeGzip}) {
    ASSERT_EQ(read(fromHex(hex)), kAll);
    EXPECT_THAT(times, Each(Pair(TimestampType::LogAppendTime, kTime + 99)));
  }
}

TEST_F(OldFormats, AMixedLogMayEndAnywhere) {
  const Buffer first = makeBatch({.baseOffset = 99, .valueSize = 2});
  const Buffer log = joined({first, fromHex(golden::kV0None), makeBatch({.baseOffset = 106, .valueSize = 2})});
  const std::string all = formatted("99 k99=99; {}106 k106=10; ", kAll);
  EXPECT_EQ(read(log), all);
  for (std::size_t size = first.size(); size < log.size(); ++size) {
    EXPECT_THAT(all, ::testing::StartsWith(read(log.slice(0, size)))) << size;
    EXPECT_EQ(fetched->position(), fetched->nextFetch());
    EXPECT_EQ(fetched->epoch().has_value(), fetched->position() == 100) << "messages have no leader epoch";
  }
}

TEST_F(OldFormats, CrcsAreCheckedOnRequest) {
  const Buffer log = joined({fromHex(golden::kV1None), message(106, 1, asBytes("x"))});
  EXPECT_THAT(read(log), ::testing::StartsWith(formatted("{}reading t-0 at offset 106: message", kAll)));
  EXPECT_EQ(read(log, 106, /*checkCrcs=*/false), "106 =x; ");
  const Buffer wrapped = wrapper(7, 1, {message(0, 1, {})});
  EXPECT_FALSE(record::convertMessages(wrapped, /*checkCrcs=*/true, 1000));
  EXPECT_TRUE(record::convertMessages(wrapped, /*checkCrcs=*/false, 1000));
}

TEST_F(OldFormats, ADamagedWrapperIsReportedAndCanBeSkipped) {
  const Buffer inner = message(1, 1, {});
  for (const Buffer& damaged : {wrapper(7, 1, {}), wrapper(7, 1, {inner, inner}), wrapper(7, 1, {inner.slice(0, 30)}),
                                wrapper(7, 1, {wrapper(1, 1, {inner})}), wrapper(7, 0, {message(8, 0, {})}),
                                message(7, 1, inner, 4), message(7, 0, {}, 3)}) {
    const Buffer log = joined({damaged, fromHex(golden::kV0Gzip)});
    EXPECT_THAT(read(log, 0, /*checkCrcs=*/false), ::testing::HasSubstr("CORRUPT_MESSAGE"));
    EXPECT_EQ(read(log, 8, /*checkCrcs=*/false), kAll);
  }
}

/// The cleaner of Kafka 0.10 wrote such wrappers (KAFKA-4298).
TEST_F(OldFormats, AWrappersFormatDecidesTheOffsetsOfMessagesInTheOtherFormat) {
  const Buffer relative = wrapper(7, 1, {message(0, 0, asBytes("a")), message(1, 0, asBytes("b"))});
  const Buffer absolute = wrapper(9, 0, {message(8, 1, asBytes("c")), message(9, 1, asBytes("d"))});
  EXPECT_EQ(read(joined({relative, absolute}), 0, /*checkCrcs=*/false), "6 =a; 7 =b; 8 =c; 9 =d; ");
}

TEST_F(OldFormats, DecompressionIsBounded) {
  const Buffer large = wrapper(7, 1, {message(0, 1, std::vector<std::byte>(100'000))});
  EXPECT_EQ(record::convertMessages(large, /*checkCrcs=*/false, 99'000).error().code(), ErrorCode::MessageTooLarge);
}

}  // namespace
}  // namespace klamm::consumer
