// compression.type, and the header fields that a producer may not choose.

#include "log/recompression.h"
#include "support/fixtures/record_batches.h"
#include "unit/replica/replica_manager_fixture.h"

namespace klamm::broker {
namespace {

using record::CompressionType;

class Recompression : public ReplicaManagerTest {
 protected:
  void leadWith(const record::Compression& compression) { lead({1}, {1}, 0, 0, 1, {.compression = compression}); }
  /// Returns the last batch of the log.
  record::RecordBatchView stored() {
    record::RecordBatchView last;
    EXPECT_TRUE(manager_->find(kOrders)->log().forEachBatch(0, [&](const record::RecordBatchView& batch) {
      last = batch;
      return batch.checkCrc();
    }));
    return last;
  }
  /// Returns the records of a batch, as if it were stored at `offset`.
  static std::vector<std::string> recordsAt(std::int64_t offset, std::vector<std::byte> batch) {
    record::setBaseOffset(batch.data(), offset);
    return record::test::describeAll(record::RecordBatchView::parse(Buffer::adopt(std::move(batch))).value());
  }
};

TEST_F(Recompression, ConvertsSmallBatchesBetweenAllCodecsOnTheLoop) {
  worker_.hold = true;
  for (int pair = 0; pair < 25; ++pair) {
    SCOPED_TRACE(pair);
    leadWith({CompressionType(pair % 5)});
    const Buffer sent = batchOf({.records = 3, .compression = {CompressionType(pair / 5)}});
    append(sent);
    EXPECT_EQ(stored().header().compressionId(), pair % 5);
    EXPECT_EQ(record::test::describeAll(stored()), recordsAt(3 * pair, record::test::copyOf(sent)));
  }
}

TEST_F(Recompression, UsesTheLevelOnlyForBatchesInAnotherCodec) {
  const auto sizeAt = [](int level) {
    return batchOf({.records = 500, .compression = {CompressionType::Zstd, level}}).size();
  };
  ASSERT_NE(sizeAt(-100), sizeAt(3));
  leadWith({CompressionType::Zstd, -100});
  append(batchOf({.records = 500}));
  EXPECT_EQ(stored().sizeInBytes(), sizeAt(-100));
  append(batchOf({.records = 500, .compression = {CompressionType::Zstd, 3}}));
  EXPECT_EQ(stored().sizeInBytes(), sizeAt(3));
}

TEST_F(Recompression, RecompressedTooLarge) {
  leadWith({CompressionType::None});
  append(batchOf({.valueBytes = 2 << 20, .compression = {CompressionType::Gzip}}));
  EXPECT_EQ(appended_.at(0).error.code(), ErrorCode::MessageTooLarge);
  EXPECT_EQ(appended_.at(0).logStartOffset, -1);
  manager_->setConfig("orders", {.maxMessageBytes = 1000, .compression = record::Compression{CompressionType::None}});
  append(batchOf({.valueBytes = 2000, .compression = {CompressionType::Gzip}}));
  EXPECT_EQ(appended_.at(1).error.code(), ErrorCode::MessageTooLarge) << "on the loop too";
  EXPECT_EQ(manager_->find(kOrders)->logEndOffset(), 0);
}

TEST_F(Recompression, RefusesToHoldTooManyDecompressedBytes) {
  leadWith({CompressionType::Lz4});
  append(batchOf({.valueBytes = log::maxRewrittenBytes(0), .compression = {CompressionType::Zstd, 1}}));
  EXPECT_EQ(appended_.at(0).error.code(), ErrorCode::MessageTooLarge);
}

TEST_F(Recompression, ALargeBatchHoldsBackTheNextRequestAndItsRetryIsADuplicate) {
  lead({1}, {1}, 0, 0, 1,
       {.messageTimestampType = record::TimestampType::LogAppendTime,
        .compression = record::Compression{CompressionType::Lz4}});
  const Buffer large = batchOf({.valueBytes = 100'000, .producerId = 5, .epoch = 0, .sequence = 0});
  worker_.hold = true;
  EXPECT_FALSE(manager_->append(kOrders, large, {}, [this](auto result) { appended_.push_back(std::move(result)); }));
  append(large);
  EXPECT_TRUE(appended_.empty());
  loop_.advance(Millis(7));
  worker_.release();
  ASSERT_EQ(appended_.size(), 2U);
  EXPECT_TRUE(appended_[1].duplicate);
  EXPECT_EQ(manager_->find(kOrders)->logEndOffset(), 1);
  EXPECT_LT(stored().sizeInBytes(), 1000U);
  EXPECT_EQ(appended_[0].logAppendTime, stored().header().maxTimestamp);
}

TEST_F(Recompression, LeavesTheBatchesOfCoordinatorsAndLeadersAlone) {
  leadWith({CompressionType::Zstd, 19});
  worker_.hold = true;
  const log::TransactionMarker marker{.producerId = 5, .producerEpoch = 0, .coordinatorEpoch = 0};
  for (const Buffer& batch : {batchOf({.valueBytes = 100'000}), marker.toBatch(log::test::kNow)}) {
    EXPECT_TRUE(manager_->append(kOrders, batch, {.origin = log::AppendOrigin::Coordinator}, [](const auto&) {}));
    EXPECT_EQ(stored().sizeInBytes(), batch.size());
  }
  auto copied = record::test::copyOf(batchOf({}));
  record::stampOffsets(copied.data(), 2, 0);
  ASSERT_FALSE(manager_->find(kOrders)->log().appendAsFollower(Buffer::copyOf(copied), 0).error);
  EXPECT_EQ(stored().sizeInBytes(), copied.size());
}

TEST_F(Recompression, AProducersDeleteHorizonIsClearedAndItsTimestampsStay) {
  lead();
  auto sent = record::test::copyOf(batchOf({.records = 3}));
  storeBigEndian(sent.data() + 21, record::BatchHeader::kDeleteHorizonFlag);
  record::updateCrc(sent);
  append(Buffer::copyOf(sent));
  EXPECT_FALSE(stored().header().hasDeleteHorizon());
  EXPECT_EQ(record::test::describeAll(stored()), recordsAt(0, sent));
}

}  // namespace
}  // namespace klamm::broker
