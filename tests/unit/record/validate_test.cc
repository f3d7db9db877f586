#include "record/validate.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "compress/legacy.h"
#include "record/batch_builder.h"
#include "support/fixtures/hex.h"
#include "support/fixtures/kafka_batches.h"
#include "support/fixtures/record_batches.h"

namespace klamm::record {
namespace {

using namespace test;  // NOLINT(google-build-using-namespace)

ValidationResult validated(std::vector<std::byte> bytes, const ValidationRules& rules = {}) {
  updateCrc(bytes);
  const auto batch = RecordBatchView::parse(Buffer::adopt(std::move(bytes)));
  EXPECT_TRUE(batch);
  return validateBatch(*batch, rules);
}
std::vector<std::byte> three() { return copyOf(fromHex(golden::kThree)); }

TEST(ValidateBatch, AcceptsWhatKafkaWroteInEveryCodec) {
  for (std::string_view hex :
       {golden::kFortyNone, golden::kFortyGzip, golden::kFortySnappy, golden::kFortyLz4, golden::kFortyZstd}) {
    const ValidationResult verdict = validateBatch(*RecordBatchView::parse(fromHex(hex)), {.requiresKey = true});
    EXPECT_FALSE(verdict.error) << verdict.error.message();
    EXPECT_EQ(verdict.maxTimestamp, kTime + 273);
    EXPECT_EQ(verdict.offsetDeltaOfMaxTimestamp, 39);
  }
}

TEST(ValidateBatch, FindsTheFirstRecordWithTheLargestTimestamp) {
  const ValidationResult verdict = validated(three());
  EXPECT_FALSE(verdict.error);
  EXPECT_EQ(verdict.maxTimestamp, kTime + 300);
  EXPECT_EQ(verdict.offsetDeltaOfMaxTimestamp, 1);
}

TEST(ValidateBatch, FindsTheLargestTimestampInAnyOrder) {
  std::vector<std::int64_t> times{kTime, kTime + 1, kTime + 2, kTime + 2};
  do {
    BatchBuilder builder;
    for (const std::int64_t time : times) ASSERT_TRUE(builder.append(time, std::nullopt, asBytes("value")));
    const ValidationResult verdict = validated(copyOf(*builder.close({})));
    EXPECT_EQ(verdict.maxTimestamp, kTime + 2);
    EXPECT_EQ(verdict.offsetDeltaOfMaxTimestamp, std::max_element(times.begin(), times.end()) - times.begin());
  } while (std::next_permutation(times.begin(), times.end()));
}

TEST(ValidateBatch, LogAppendTimeOverridesRecordTimestamps) {
  const ValidationResult verdict = validated(
      three(), {.timestampType = TimestampType::LogAppendTime, .nowMillis = 77, .timestampAfterMaxMillis = 1});
  EXPECT_FALSE(verdict.error);
  EXPECT_EQ(verdict.maxTimestamp, 77);
  EXPECT_EQ(verdict.offsetDeltaOfMaxTimestamp, 0);
}

TEST(ValidateBatch, RejectsWrongCrc) {
  auto bytes = three();
  bytes.back() ^= std::byte{1};
  const ValidationResult verdict = validateBatch(*RecordBatchView::parse(Buffer::adopt(std::move(bytes))), {});
  EXPECT_EQ(verdict.error.code(), ErrorCode::CorruptMessage);
}

TEST(ValidateBatch, CountAndLastOffsetDeltaMustMatchTheRecords) {
  struct Case {
    std::int32_t count;
    std::int32_t lastOffsetDelta;
  };
  for (const Case& c :
       {Case{0, -1}, Case{-1, 2}, Case{3, 3}, Case{2, 2}, Case{2, 1}, Case{4, 3}, Case{0x7FFFFFFF, 0x7FFFFFFE}}) {
    auto bytes = three();
    storeBigEndian(bytes.data() + 57, c.count);
    storeBigEndian(bytes.data() + 23, c.lastOffsetDelta);
    EXPECT_EQ(validated(std::move(bytes)).error.code(), ErrorCode::InvalidRecord)
        << c.count << " " << c.lastOffsetDelta;
  }
}

TEST(ValidateBatch, OffsetDeltasMustBeConsecutive) {
  auto bytes = three();
  // record 0: length, attributes, timestampDelta, offsetDelta
  bytes[61 + 3] = std::byte{2};
  const ValidationResult verdict = validated(std::move(bytes));
  EXPECT_EQ(verdict.error.code(), ErrorCode::InvalidRecord);
  EXPECT_EQ(verdict.badRecord, 0);
}

TEST(ValidateBatch, RefusesAClientsLinkedLz4BlocksWhichJavaCannotRead) {
  std::vector<std::byte> bytes = copyOf(fromHex(golden::kFortyLz4));
  const auto frame = std::span(bytes).subspan(BatchHeader::kSize);
  frame[4] &= ~std::byte{0x20};
  std::ranges::copy(copyOf(compress::withLz4HeaderChecksum(frame)), frame.begin());
  EXPECT_EQ(validated(bytes).error.code(), ErrorCode::InvalidRecord);
  EXPECT_FALSE(validated(bytes, {.fromClient = false}).error);
}

TEST(ValidateBatch, IdentifiesRecordWithoutRequiredKey) {
  const ValidationResult verdict = validated(three(), {.requiresKey = true});
  EXPECT_EQ(verdict.error.code(), ErrorCode::InvalidRecord);
  EXPECT_EQ(verdict.badRecord, 1);
}

TEST(ValidateBatch, DistinguishesEmptyFromNullInRecordsOfAnySizeAndCodec) {
  using Field = std::optional<BytesView>;
  const auto verdictOf = [](Field key, Field value, std::size_t size, CompressionType type) {
    const std::string padding(size, 'x');
    const RecordHeader headers[] = {{"", value}, {"padding", asBytes(padding)}};
    BatchBuilder builder;
    EXPECT_TRUE(builder.append(kTime, key, value, headers));
    const auto batch = RecordBatchView::parse(*builder.close({.compression = {type, {}}}));
    return validateBatch(*batch, {.requiresKey = true}).error.code();
  };
  for (const auto type : {CompressionType::None, CompressionType::Gzip, CompressionType::Snappy, CompressionType::Lz4,
                          CompressionType::Zstd}) {
    // A record that spans several decompressed pieces takes another path through the parser.
    for (const std::size_t size : {1U, 300'000U}) {
      SCOPED_TRACE(::testing::Message() << "codec " << static_cast<int>(type) << ", " << size << " bytes");
      const BytesView empty = asBytes(std::string_view(""));
      EXPECT_EQ(verdictOf(empty, empty, size, type), ErrorCode::None);
      EXPECT_EQ(verdictOf(empty, std::nullopt, size, type), ErrorCode::None);
      EXPECT_EQ(verdictOf(std::nullopt, empty, size, type), ErrorCode::InvalidRecord);
    }
  }
}

TEST(ValidateBatch, RejectsTimestampsOutsideAllowedRange) {
  EXPECT_FALSE(
      validated(three(), {.nowMillis = kTime + 100, .timestampBeforeMaxMillis = 103, .timestampAfterMaxMillis = 200})
          .error);
  ValidationResult verdict = validated(three(), {.nowMillis = kTime + 100, .timestampAfterMaxMillis = 199});
  EXPECT_EQ(verdict.error.code(), ErrorCode::InvalidTimestamp);
  EXPECT_EQ(verdict.badRecord, 1);
  verdict = validated(three(), {.nowMillis = kTime + 100, .timestampBeforeMaxMillis = 102});
  EXPECT_EQ(verdict.error.code(), ErrorCode::InvalidTimestamp);
  EXPECT_EQ(verdict.badRecord, 2);
}

TEST(ValidateBatch, RejectsBrokerOnlyFlagsAndInvalidHeaderFieldsFromClients) {
  const auto flagged = [](std::int16_t flag) {
    auto bytes = three();
    storeBigEndian(bytes.data() + 21, flag);
    return bytes;
  };
  EXPECT_EQ(validated(flagged(BatchHeader::kControlFlag)).error.code(), ErrorCode::InvalidRecord);
  EXPECT_EQ(validated(flagged(BatchHeader::kTimestampTypeFlag)).error.code(), ErrorCode::InvalidTimestamp);
  EXPECT_FALSE(validated(flagged(BatchHeader::kControlFlag), {.fromClient = false}).error);
  EXPECT_EQ(validated(flagged(5)).error.code(), ErrorCode::UnknownServerError);
  auto noSequence = three();
  storeBigEndian<std::int64_t>(noSequence.data() + 43, 5);
  EXPECT_EQ(validated(std::move(noSequence)).error.code(), ErrorCode::InvalidRecord);
}

TEST(ValidateBatch, RejectsCorruptOrMislabelledPayloadWithoutCrashing) {
  for (const int codec : {1, 2, 3, 4}) {
    auto bytes = three();
    storeBigEndian(bytes.data() + 21, static_cast<std::int16_t>(codec));
    EXPECT_EQ(validated(std::move(bytes)).error.code(), ErrorCode::InvalidRecord) << codec;
  }
  std::mt19937 random(7);
  for (std::string_view hex :
       {golden::kThree, golden::kFortyGzip, golden::kFortySnappy, golden::kFortyLz4, golden::kFortyZstd}) {
    int refused = 0;
    for (int round = 0; round < 2000; ++round) {
      auto bytes = copyOf(fromHex(hex));
      for (int flips = 0; flips < 2; ++flips)
        bytes[57 + random() % (bytes.size() - 57)] = static_cast<std::byte>(random());
      refused += validated(std::move(bytes)).error ? 1 : 0;
    }
    EXPECT_GT(refused, 100);
  }
}

TEST(ValidateBatch, AcceptsExactlyTheBatchesThatTheReaderCanRead) {
  std::mt19937 random(8);
  for (int round = 0; round < 20000; ++round) {
    auto bytes = three();
    bytes[61 + random() % (bytes.size() - 61)] = static_cast<std::byte>(random());
    updateCrc(bytes);
    const auto batch = RecordBatchView::parse(Buffer::adopt(std::move(bytes)));
    const bool taken = !validateBatch(*batch, {}).error;
    auto reader = batch->records(kAny);
    ASSERT_TRUE(reader);
    RecordView record;
    std::int64_t expected = 0;
    while (reader->next(record) && record.offset == expected) ++expected;
    EXPECT_EQ(taken, expected == 3 && reader->status()) << round;
  }
}

TEST(ValidateBatch, ValidatesRecordsThatSpanDecompressedChunks) {
  std::mt19937 random(9);
  for (const auto type : {CompressionType::None, CompressionType::Gzip, CompressionType::Snappy, CompressionType::Lz4,
                          CompressionType::Zstd}) {
    BatchBuilder builder;
    const RecordHeader headers[] = {{"name", asBytes("value")}, {"none", std::nullopt}};
    for (int i = 0; i < 300; ++i) {
      std::string value(i == 77 ? 200000 : random() % 3000, '\0');
      for (char& c : value) c = static_cast<char>(random() % 50);
      const bool keyless = i == 250;
      ASSERT_TRUE(builder.append(kTime + i, keyless ? std::nullopt : std::optional(asBytes("key")), asBytes(value),
                                 i % 2 == 0 ? std::span(headers) : std::span<const RecordHeader>()));
    }
    const auto batch = RecordBatchView::parse(*builder.close({.compression = {type, {}}}));
    const ValidationResult verdict = validateBatch(*batch, {});
    EXPECT_FALSE(verdict.error) << verdict.error.message();
    EXPECT_EQ(verdict.offsetDeltaOfMaxTimestamp, 299);
    const ValidationResult refused = validateBatch(*batch, {.requiresKey = true});
    EXPECT_EQ(refused.error.code(), ErrorCode::InvalidRecord);
    EXPECT_EQ(refused.badRecord, 250);
  }
}

TEST(ValidateBatch, StopsAtDecompressionLimit) {
  const auto tenMegabytes = [](CompressionType type) {
    BatchBuilder builder;
    const std::string value(100'000, 'x');
    for (int i = 0; i < 100; ++i) EXPECT_TRUE(builder.append(kTime, std::nullopt, asBytes(value)));
    return *builder.close({.compression = {type, {}}});
  };
  for (const auto type :
       {CompressionType::Gzip, CompressionType::Lz4, CompressionType::Zstd, CompressionType::Snappy}) {
    const auto batch = RecordBatchView::parse(tenMegabytes(type));
    const ValidationResult stopped = validateBatch(*batch, {.maxDecompressedBatchBytes = 1'000'000});
    EXPECT_TRUE(stopped.error);
    EXPECT_TRUE(stopped.isUnfinished);
    const ValidationResult whole = validateBatch(*batch, {.maxDecompressedBatchBytes = 20'000'000});
    EXPECT_FALSE(whole.error) << whole.error.message();
  }
  const auto plain = RecordBatchView::parse(tenMegabytes(CompressionType::None));
  EXPECT_FALSE(validateBatch(*plain, {.maxDecompressedBatchBytes = 1}).error) << "there is nothing to decompress";
}

}  // namespace
}  // namespace klamm::record
