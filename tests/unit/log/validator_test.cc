#include "log/validator.h"

#include <gtest/gtest.h>

#include "support/fixtures/log_fixture.h"

namespace klamm::broker::log {
namespace {

using namespace test;  // NOLINT(google-build-using-namespace)

std::vector<std::byte> bytesOf(const Buffer& buffer) { return {buffer.data(), buffer.data() + buffer.size()}; }

BatchValidation validate(const Buffer& bytes, const LogConfig& config = {},
                         AppendOrigin origin = AppendOrigin::Client) {
  return validateForAppend(bytes, {.origin = origin, .nowMillis = kNow}, config, "orders-0");
}
ErrorCode codeFor(const std::vector<std::byte>& bytes, const LogConfig& config = {}) {
  return validate(Buffer::copyOf(bytes), config).error.code();
}

/// Returns a valid batch with one header field changed and the CRC recomputed.
template <class T>
std::vector<std::byte> withField(std::size_t at, T value, const BatchSpec& spec = {.records = 3}) {
  auto bytes = bytesOf(batchOf(spec));
  storeBigEndian<T>(bytes.data() + at, value);
  record::updateCrc(bytes);
  return bytes;
}

TEST(Validator, AcceptsEveryCodec) {
  using record::CompressionType;
  for (const auto type : {CompressionType::None, CompressionType::Gzip, CompressionType::Snappy, CompressionType::Lz4,
                          CompressionType::Zstd})
    EXPECT_FALSE(validate(batchOf({.records = 30, .compression = {type, {}}})).error);
}

TEST(Validator, LimitsTheDecompressedSizeOfRecords) {
  const BatchSpec compressed{.records = 3, .compression = {record::CompressionType::Lz4, {}}};
  LogConfig config;
  config.maxDecompressedMessageBytes = 1;
  const auto refused = validate(batchOf(compressed), config);
  EXPECT_EQ(refused.error.code(), ErrorCode::InvalidRecord);
  EXPECT_NE(refused.error.context().find("max.decompressed.message.bytes"), std::string::npos)
      << refused.error.context();
  EXPECT_FALSE(validate(batchOf({.records = 3}), config).error) << "the limit should apply only to compressed batches";
  config.maxDecompressedMessageBytes = 1000;
  EXPECT_FALSE(validate(batchOf(compressed), config).error);
}

TEST(Validator, ACompactedTopicRejectsABatchThatExpandsTooFarForTheCleaner) {
  const Buffer batch = batchOf({.records = 65, .valueBytes = 1U << 20, .compression = {record::CompressionType::Lz4}});
  LogConfig config;
  EXPECT_FALSE(validate(batch, config).error);
  config.compact = true;
  EXPECT_EQ(validate(batch, config).error.code(), ErrorCode::InvalidRecord);
  config.maxMessageBytes = 66 << 20;
  EXPECT_FALSE(validate(batch, config).error);
}

TEST(Validator, ReturnsKafkasErrorCodesForMalformedBatches) {
  auto wrongCrc = bytesOf(batchOf({.records = 3}));
  wrongCrc.back() ^= std::byte{1};
  EXPECT_EQ(codeFor(wrongCrc), ErrorCode::CorruptMessage);
  EXPECT_EQ(codeFor(std::vector<std::byte>(100, std::byte{0x55})), ErrorCode::CorruptMessage)
      << "should reject an unknown magic byte";
  EXPECT_EQ(codeFor(std::vector<std::byte>(100, std::byte{0xFF})), ErrorCode::CorruptMessage) << "a negative length";
  EXPECT_EQ(codeFor(std::vector<std::byte>(100, std::byte{0})), ErrorCode::CorruptMessage)
      << "should reject a length below the minimum";
  EXPECT_EQ(codeFor({}), ErrorCode::InvalidRecord);
  auto trailing = bytesOf(batchOf({}));
  trailing.resize(trailing.size() + 11);
  EXPECT_EQ(codeFor(trailing), ErrorCode::None) << "trailing bytes too short for a batch should be ignored";
  trailing.resize(trailing.size() + 1);
  EXPECT_EQ(codeFor(trailing), ErrorCode::CorruptMessage) << "should reject a second batch of length 0";
  auto two = bytesOf(batchOf({}));
  two.insert(two.end(), two.begin(), two.end());
  EXPECT_EQ(codeFor(two), ErrorCode::InvalidRecord);
  auto cut = bytesOf(batchOf({}));
  cut.pop_back();
  EXPECT_EQ(codeFor(cut), ErrorCode::InvalidRecord);
  for (const std::int8_t magic : {0, 1})
    EXPECT_EQ(codeFor(withField<std::int8_t>(16, magic)), ErrorCode::InvalidRecord);
  EXPECT_EQ(codeFor(withField<std::int16_t>(21, 0x20)), ErrorCode::InvalidRecord) << "should reject a control batch";
  EXPECT_EQ(codeFor(withField<std::int32_t>(23, 7)), ErrorCode::InvalidRecord)
      << "should reject a wrong last offset delta";
  EXPECT_EQ(codeFor(withField<std::int32_t>(57, 2)), ErrorCode::InvalidRecord) << "should reject a wrong record count";
  EXPECT_EQ(codeFor(withField<std::int32_t>(57, -1)), ErrorCode::InvalidRecord);
  EXPECT_EQ(codeFor(withField<std::int64_t>(0, 5)), ErrorCode::InvalidRecord) << "should reject a nonzero base offset";
  EXPECT_EQ(codeFor(withField<std::int16_t>(21, 7)), ErrorCode::UnknownServerError) << "should reject an unknown codec";
  EXPECT_EQ(codeFor(withField<std::int16_t>(21, 1)), ErrorCode::InvalidRecord)
      << "should reject uncompressed data marked as gzip";
  EXPECT_EQ(codeFor(withField<std::int16_t>(21, 8)), ErrorCode::InvalidTimestamp)
      << "a producer must not set LogAppendTime";
  EXPECT_EQ(codeFor(withField<std::int16_t>(21, 0x10)), ErrorCode::InvalidRecord)
      << "should reject a transactional batch without a producer id";
  EXPECT_EQ(codeFor(withField<std::int64_t>(43, 9)), ErrorCode::InvalidRecord)
      << "should reject a producer id without a sequence";
}

TEST(Validator, DetectsEveryFlippedBitOutsideTheLeaderEpoch) {
  const auto good = bytesOf(batchOf({.records = 5, .producerId = 1, .epoch = 0, .sequence = 0}));
  for (std::size_t bit = 0; bit < good.size() * 8; ++bit) {
    const bool leaderEpoch = bit / 8 >= 12 && bit / 8 < 16;  // the broker always overwrites this field
    auto damaged = good;
    damaged[bit / 8] ^= static_cast<std::byte>(1U << (bit % 8));
    EXPECT_EQ(codeFor(damaged) == ErrorCode::None, leaderEpoch) << "bit " << bit;
  }
}

TEST(Validator, RejectsABatchAboveMaxMessageBytes) {
  const Buffer batch = batchOf({.records = 10});
  LogConfig config;
  config.maxMessageBytes = static_cast<std::int32_t>(batch.size());
  EXPECT_FALSE(validate(batch, config).error);
  config.maxMessageBytes -= 1;
  EXPECT_EQ(validate(batch, config).error.code(), ErrorCode::MessageTooLarge);
  EXPECT_FALSE(validate(batch, config, AppendOrigin::RaftLeader).error);
}

TEST(Validator, ReportsEachRecordWithATimestampTooFarInTheFuture) {
  const auto found = validate(batchOf({.records = 4, .timestamp = kNow + 3'599'999}));
  EXPECT_EQ(found.error.code(), ErrorCode::InvalidTimestamp);
  ASSERT_EQ(found.recordErrors.size(), 2U);
  EXPECT_EQ(found.recordErrors[0].batchIndex, 2);
  EXPECT_EQ(found.recordErrors[1].batchIndex, 3);
}

TEST(Validator, ACompactedTopicRequiresKeys) {
  LogConfig config;
  config.compact = true;
  EXPECT_FALSE(validate(batchOf({.records = 3}), config).error);
  const auto found = validate(batchOf({.records = 3, .keys = false}), config);
  EXPECT_EQ(found.error.code(), ErrorCode::InvalidRecord);
  EXPECT_EQ(found.recordErrors.size(), 3U);
}

TEST(Validator, CoordinatorsMayAppendSeveralBatchesAndControlBatches) {
  auto two = bytesOf(batchOf({.records = 2}));
  const Buffer control = record::controlBatch(record::ControlRecordType::LeaderChange, {}, kNow, {});
  two.insert(two.end(), control.data(), control.data() + control.size());
  const auto found = validate(Buffer::copyOf(two), {}, AppendOrigin::RaftLeader);
  EXPECT_FALSE(found.error) << found.error.message();
  EXPECT_EQ(found.batches.size(), 2U);
  two.pop_back();
  EXPECT_TRUE(validate(Buffer::copyOf(two), {}, AppendOrigin::RaftLeader).error);
}

}  // namespace
}  // namespace klamm::broker::log
