#include "consumer/fetch/fetched_partition.h"

#include <gtest/gtest.h>
#include <klamm/consumer_records.h>

#include "base/random.h"
#include "batches.h"
#include "record/batch_header.h"

namespace klamm::consumer {
namespace {

using Records = ConsumerRecords<std::string_view, std::string_view>;

FetchedSource source(std::int64_t fetchOffset = 0) {
  FetchedSource source;
  source.partition = std::make_shared<const TopicPartition>(TopicPartition{"t", 3});
  source.fetchOffset = fetchOffset;
  return source;
}

std::vector<std::int64_t> offsetsOf(FetchedPartition& fetched, std::size_t limit = 1000) {
  detail::FetchedRecords out;
  const Status status = fetched.take(limit, out);
  EXPECT_TRUE(status) << status.error().message();
  std::vector<std::int64_t> offsets;
  for (const auto& record : recordsOf(std::move(out))) {
    EXPECT_EQ(*record.value, valueAt(record.offset, record.value->size()));
    offsets.push_back(record.offset);
  }
  return offsets;
}

TEST(FetchedPartition, ExposesEveryRecordField) {
  auto fetched = FetchedPartition::fromRecords(source(), makeBatch({.baseOffset = 7, .count = 2}));
  detail::FetchedRecords out;
  ASSERT_TRUE(fetched->take(10, out));
  const Records records = recordsOf(std::move(out));
  ASSERT_EQ(records.count(), 2U);
  const auto second = *++records.begin();
  EXPECT_EQ(second.topic, "t");
  EXPECT_EQ(second.partition, 3);
  EXPECT_EQ(second.offset, 8);
  EXPECT_EQ(second.timestamp, 1008);
  EXPECT_EQ(second.timestampType, TimestampType::CreateTime);
  EXPECT_EQ(second.key, "k8");
  EXPECT_EQ(second.serializedKeySize, 2);
  EXPECT_EQ(second.value, valueAt(8));
  EXPECT_EQ(second.leaderEpoch, 5);
  ASSERT_EQ(second.headers.size(), 1U);
  EXPECT_EQ(second.headers.begin()->key, "h");
  EXPECT_EQ(records.nextOffsets().at({"t", 3}), (OffsetAndMetadata{9, 5, ""}));
  EXPECT_EQ(records.partitions(), (TopicPartitions{{"t", 3}}));
  EXPECT_EQ(records.records({"t", 3}).size(), 2U);
  EXPECT_TRUE(records.records({"t", 4}).empty());
}

TEST(FetchedPartition, IsDrainedWhenTheLastRecordMeetsTheLimit) {
  auto fetched = FetchedPartition::fromRecords(source(), makeBatch({.count = 3}));
  EXPECT_EQ(offsetsOf(*fetched, 3).size(), 3U);
  EXPECT_TRUE(fetched->drained());
}

TEST(FetchedPartition, SkipsRecordsBeforeTheFetchOffset) {
  auto fetched = FetchedPartition::fromRecords(
      source(5), joined({makeBatch({.baseOffset = 0, .count = 3}), makeBatch({.baseOffset = 3, .count = 5})}));
  EXPECT_EQ(fetched->nextFetch(), 8);
  EXPECT_EQ(offsetsOf(*fetched), (std::vector<std::int64_t>{5, 6, 7}));
  EXPECT_TRUE(offsetsOf(*fetched).empty());
  EXPECT_TRUE(fetched->drained());
  EXPECT_EQ(fetched->position(), 8);
}

TEST(FetchedPartition, TakesAtMostTheLimitAndContinuesInTheMiddleOfABatch) {
  auto fetched = FetchedPartition::fromRecords(
      source(), joined({makeBatch({.baseOffset = 0, .count = 4}), makeBatch({.baseOffset = 4, .count = 4})}));
  EXPECT_EQ(offsetsOf(*fetched, 3), (std::vector<std::int64_t>{0, 1, 2}));
  EXPECT_EQ(fetched->position(), 3);
  EXPECT_EQ(offsetsOf(*fetched, 3), (std::vector<std::int64_t>{3, 4, 5}));
  EXPECT_EQ(offsetsOf(*fetched, 3), (std::vector<std::int64_t>{6, 7}));
  EXPECT_TRUE(fetched->drained());
}

TEST(FetchedPartition, ReadsEveryCodec) {
  for (int codec = 0; codec <= 4; ++codec) {
    auto fetched = FetchedPartition::fromRecords(
        source(1), makeBatch({.count = 4, .codec = static_cast<compress::CompressionType>(codec), .valueSize = 5000}));
    EXPECT_EQ(offsetsOf(*fetched), (std::vector<std::int64_t>{1, 2, 3})) << codec;
  }
}

TEST(FetchedPartition, KeepsNoDecompressedBatchThatItHasFinished) {
  constexpr auto kLz4 = compress::CompressionType::Lz4;
  const Buffer batches = joined({makeBatch({.codec = kLz4}), makeBatch({.baseOffset = 1, .codec = kLz4})});
  const auto fetched = FetchedPartition::fromRecords(source(), batches);
  detail::FetchedRecords out;
  ASSERT_TRUE(fetched->take(1, out));
  EXPECT_EQ(out.owners.at(0).use_count(), 1);
}

TEST(FetchedPartition, SkipsControlBatchesButAdvancesPosition) {
  auto fetched = FetchedPartition::fromRecords(
      source(), joined({makeBatch({.count = 2, .transactionOf = 9}), makeMarker(2, 9, /*commit=*/true)}));
  EXPECT_EQ(offsetsOf(*fetched), (std::vector<std::int64_t>{0, 1}));
  EXPECT_TRUE(fetched->drained());
  EXPECT_EQ(fetched->position(), 3);
}

TEST(FetchedPartition, HidesAbortedTransactionsOnlyUnderReadCommitted) {
  const Buffer log =
      joined({makeBatch({.baseOffset = 0, .count = 2, .transactionOf = 9}),
              makeBatch({.baseOffset = 2, .count = 2, .transactionOf = 8}), makeMarker(4, 9, /*commit=*/false),
              makeBatch({.baseOffset = 5, .count = 1, .transactionOf = 9}), makeMarker(6, 9, /*commit=*/true),
              makeMarker(7, 8, /*commit=*/true)});
  auto uncommitted = FetchedPartition::fromRecords(source(), log);
  EXPECT_EQ(offsetsOf(*uncommitted), (std::vector<std::int64_t>{0, 1, 2, 3, 5}));
  FetchedSource committed = source();
  committed.readCommitted = true;
  protocol::FetchResponse::AbortedTransaction aborted;
  aborted.producerId = 9;
  aborted.firstOffset = 0;
  committed.aborted.push_back(aborted);
  auto fetched = FetchedPartition::fromRecords(std::move(committed), log);
  EXPECT_EQ(offsetsOf(*fetched), (std::vector<std::int64_t>{2, 3, 5}));
  EXPECT_EQ(fetched->position(), 8);
}

TEST(FetchedPartition, SkipsCompactionGaps) {
  // Of offsets 0..4, only records 0 and 3 remain. The batch's last offset is still 4.
  record::BatchBuilder builder;
  ASSERT_TRUE(builder.append(1, asBytes("a"), asBytes(std::string_view(valueAt(0))), {}));
  record::BatchFields fields;
  Buffer intact = *builder.close(fields);
  std::vector<std::byte> bytes(intact.view().begin(), intact.view().end());
  storeBigEndian<std::int32_t>(bytes.data() + 23, 4);  // lastOffsetDelta
  FetchedSource unchecked = source();
  unchecked.checkCrcs = false;
  auto fetched = FetchedPartition::fromRecords(
      std::move(unchecked), joined({Buffer::adopt(bytes), makeBatch({.baseOffset = 9, .count = 1})}));
  EXPECT_EQ(fetched->nextFetch(), 10);
  EXPECT_EQ(offsetsOf(*fetched, 1), (std::vector<std::int64_t>{0}));
  EXPECT_EQ(fetched->position(), 5);
  EXPECT_EQ(offsetsOf(*fetched), (std::vector<std::int64_t>{9}));
}

TEST(FetchedPartition, IgnoresTruncatedLastBatch) {
  const Buffer second = makeBatch({.baseOffset = 2, .count = 50});
  auto fetched = FetchedPartition::fromRecords(
      source(), joined({makeBatch({.baseOffset = 0, .count = 2}), second.slice(0, second.size() - 1)}));
  EXPECT_TRUE(fetched->isIntact());
  EXPECT_EQ(fetched->nextFetch(), 2);
  EXPECT_EQ(offsetsOf(*fetched), (std::vector<std::int64_t>{0, 1}));
}

TEST(FetchedPartition, FailsIfFirstBatchIsTruncated) {
  const Buffer batch = makeBatch({.count = 50});
  auto fetched = FetchedPartition::fromRecords(source(), batch.slice(0, batch.size() - 1));
  EXPECT_FALSE(fetched->isIntact());
  detail::FetchedRecords out;
  const Status status = fetched->take(10, out);
  ASSERT_FALSE(status);
  EXPECT_EQ(status.error().code(), ErrorCode::MessageTooLarge);
}

TEST(FetchedPartition, ReturnsValidBatchesThenReportsCorruptOne) {
  const Buffer bad = makeBatch({.baseOffset = 2, .count = 2});
  std::vector<std::byte> bytes(bad.view().begin(), bad.view().end());
  bytes.back() ^= std::byte{1};
  auto fetched =
      FetchedPartition::fromRecords(source(), joined({makeBatch({.baseOffset = 0, .count = 2}), Buffer::adopt(bytes)}));
  EXPECT_FALSE(fetched->isIntact());
  EXPECT_EQ(offsetsOf(*fetched), (std::vector<std::int64_t>{0, 1}));
  for (int again = 0; again < 2; ++again) {
    detail::FetchedRecords out;
    const Status status = fetched->take(10, out);
    ASSERT_FALSE(status);
    EXPECT_EQ(status.error().code(), ErrorCode::CorruptMessage);
    EXPECT_NE(status.error().message().find("t-3 at offset 2"), std::string::npos) << status.error().message();
    EXPECT_FALSE(fetched->drained());
  }
}

/// Wraps raw bytes in a batch whose header claims `count` records.
Buffer batchOf(const std::vector<std::byte>& records, std::int32_t count) {
  std::vector<std::byte> bytes(record::BatchHeader::kSize);
  record::BatchHeader header;
  header.batchLength = static_cast<std::int32_t>(bytes.size() - record::BatchHeader::kLogOverhead + records.size());
  header.lastOffsetDelta = std::max(0, count - 1);
  header.count = count;
  header.store(bytes.data());
  bytes.insert(bytes.end(), records.begin(), records.end());
  return Buffer::adopt(std::move(bytes));
}

TEST(FetchedPartition, NeverReadsOutOfBoundsOnMalformedRecords) {
  const auto random = seededRandom(7);
  const Buffer good = makeBatch({.count = 20});
  const std::vector<std::byte> records(good.view().begin() + record::BatchHeader::kSize, good.view().end());
  std::size_t refused = 0;
  for (int round = 0; round < 20000; ++round) {
    std::vector<std::byte> changed = records;
    for (std::uint64_t i = 0; i <= random->below(4); ++i)
      changed[random->below(changed.size())] = static_cast<std::byte>(random->next());
    if (random->below(8) == 0) changed.resize(random->below(changed.size()));
    FetchedSource unchecked = source();
    unchecked.checkCrcs = false;
    auto fetched = FetchedPartition::fromRecords(std::move(unchecked),
                                                 batchOf(changed, static_cast<std::int32_t>(random->below(40))));
    std::size_t bytes = 0;
    for (int calls = 0; calls < 50 && !fetched->drained(); ++calls) {
      detail::FetchedRecords out;
      const Status status = fetched->take(1 + random->below(7), out);
      std::size_t count = 0;
      for (const auto& record : recordsOf(out)) {
        ++count;
        if (record.key) bytes += record.key->size();
        if (record.value) bytes += record.value->size();
        for (const Header& header : record.headers)
          bytes += header.key.size() + (header.value ? header.value->size() : 0);
      }
      EXPECT_EQ(count, out.count);
      if (!status) {
        ++refused;
        break;
      }
    }
    EXPECT_LE(bytes, changed.size());
  }
  EXPECT_GT(refused, 1000U);
}

TEST(FetchedPartition, ReceiveMessageMaxBytesRaisesTheDecompressionLimitAndNeverLowersIt) {
  EXPECT_EQ(decompressionLimitOf({{"receive.message.max.bytes", 1'000'000'000}}), 1'000'000'000U);
  EXPECT_EQ(decompressionLimitOf({{"receive.message.max.bytes", 1'000'000}}), kMaxDecompressedBatch);
  EXPECT_FALSE(decompressionLimitOf({{"receive.message.max.bytes", "1 GB"}}));

  FetchedSource limited = source();
  limited.decompressionLimit = 1000;
  const Buffer batch = makeBatch({.codec = compress::CompressionType::Zstd, .valueSize = 1000});
  detail::FetchedRecords out;
  const Status status = FetchedPartition::fromRecords(limited, batch)->take(1, out);
  ASSERT_FALSE(status);
  EXPECT_NE(status.error().message().find("receive.message.max.bytes"), std::string::npos);
}

TEST(FetchedPartition, RejectsInvalidOffsets) {
  const Buffer good = makeBatch({.count = 2});
  for (const auto& [at, value] : std::vector<std::pair<std::size_t, std::int32_t>>{{23, -1}, {57, -5}, {0, -1}}) {
    std::vector<std::byte> bytes(good.view().begin(), good.view().end());
    storeBigEndian(bytes.data() + at, value);
    FetchedSource unchecked = source();
    unchecked.checkCrcs = false;
    auto fetched = FetchedPartition::fromRecords(std::move(unchecked), Buffer::adopt(bytes));
    EXPECT_FALSE(fetched->isIntact()) << at;
    EXPECT_EQ(fetched->nextFetch(), 0);
  }
}

/// With an earlier batch's epoch, the position would lie past that epoch's end, and the log would look truncated.
TEST(FetchedPartition, ThePositionOfARejectedRecordHasNoEpochFromBeforeAGapOrARewind) {
  struct RejectsFrom41 final : detail::RecordDecoder {
    std::int32_t decode(const TopicPartition&, const detail::RecordRun& run, const std::shared_ptr<const void>&,
                        std::size_t) override {
      return run.baseOffset < 41 ? run.count : 0;
    }
  } decoder;
  const Buffer batches = joined({makeBatch({.leaderEpoch = 1}), makeBatch({.baseOffset = 41, .count = 2})});
  const auto fetched = FetchedPartition::fromRecords(source(), batches);
  detail::FetchedRecords out;
  ASSERT_TRUE(fetched->take(10, out, &decoder));
  EXPECT_EQ(out.partitions.at(0).next, (OffsetAndMetadata{41, 5, ""}));

  EXPECT_EQ(offsetsOf(*fetched).size(), 2U);
  fetched->rewind(42);
  EXPECT_FALSE(fetched->take(10, out, &decoder));
  EXPECT_NE(fetched->epoch(), 1);
}

TEST(FetchedPartition, ABatchWithoutAnEpochInheritsNone) {
  auto fetched =
      FetchedPartition::fromRecords(source(), joined({makeBatch({}), makeBatch({.baseOffset = 1, .leaderEpoch = -1})}));
  offsetsOf(*fetched);
  EXPECT_EQ(fetched->epoch(), std::nullopt);
}

}  // namespace
}  // namespace klamm::consumer
