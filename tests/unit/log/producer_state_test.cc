#include "log/producer_state.h"

#include <gtest/gtest.h>

#include <limits>

#include "support/fakes/memory_disk.h"
#include "support/fixtures/log_fixture.h"

namespace klamm::broker::log {
namespace {

using namespace test;  // NOLINT(google-build-using-namespace)
using klamm::test::MemoryDisk;

record::BatchHeader headerOf(std::int64_t id, std::int16_t epoch, std::int32_t sequence, int records,
                             std::int64_t baseOffset = 0) {
  auto header = *record::BatchHeader::parse(idempotent(id, epoch, sequence, records));
  header.baseOffset = baseOffset;
  return header;
}

TEST(ProducerState, ReturnsTheOriginalOffsetForADuplicate) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  ASSERT_FALSE(log.append(batchOf({.records = 10})).error);
  ASSERT_EQ(log.append(idempotent(1, 0, 0, 5)).baseOffset, 10);
  ASSERT_EQ(log.append(idempotent(1, 0, 5, 5)).baseOffset, 15);
  const AppendResult retry = log.append(idempotent(1, 0, 0, 5));
  EXPECT_FALSE(retry.error);
  EXPECT_TRUE(retry.duplicate);
  EXPECT_EQ(retry.baseOffset, 10);
  EXPECT_EQ(log->logEndOffset(), 20);
}

TEST(ProducerState, RejectsSequenceGapsAndPartialOverlaps) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  ASSERT_FALSE(log.append(idempotent(1, 0, 0, 5)).error);
  EXPECT_EQ(log.append(idempotent(1, 0, 6, 5)).error.code(), ErrorCode::OutOfOrderSequenceNumber);
  EXPECT_EQ(log.append(idempotent(1, 0, 4, 5)).error.code(), ErrorCode::OutOfOrderSequenceNumber);
  EXPECT_EQ(log.append(idempotent(1, 0, 0, 4)).error.code(), ErrorCode::OutOfOrderSequenceNumber);
  EXPECT_EQ(log->logEndOffset(), 5);
}

TEST(ProducerState, ANewEpochBeginsAtZeroAndFencesTheOldOne) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  ASSERT_FALSE(log.append(idempotent(1, 3, 0, 5)).error);
  EXPECT_EQ(log.append(idempotent(1, 4, 5, 5)).error.code(), ErrorCode::OutOfOrderSequenceNumber);
  EXPECT_FALSE(log.append(idempotent(1, 4, 0, 5)).error);
  EXPECT_EQ(log.append(idempotent(1, 3, 5, 5)).error.code(), ErrorCode::InvalidProducerEpoch);
}

TEST(ProducerState, AnUnknownProducerMayStartAtAnySequence) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  EXPECT_FALSE(log.append(idempotent(1, 0, 1000, 5)).error);
  EXPECT_FALSE(log.append(idempotent(1, 0, 1005, 5)).error);
}

TEST(ProducerState, SequencesWrapAroundAfterInt32Max) {
  MemoryDisk disk;
  const LogUnderTest log(disk);
  constexpr std::int32_t highest = std::numeric_limits<std::int32_t>::max();
  ASSERT_FALSE(
      log.append(idempotent(1, 0, highest - 2, 5)).error);  // the sequences wrap around: max-2, max-1, max, 0, 1
  EXPECT_TRUE(log.append(idempotent(1, 0, highest - 2, 5)).duplicate);
  EXPECT_FALSE(log.append(idempotent(1, 0, 2, 3)).error);
  ASSERT_FALSE(log.append(idempotent(2, 0, highest, 1)).error);
  EXPECT_FALSE(log.append(idempotent(2, 0, 0, 1)).error);
}

TEST(ProducerState, KeepsFiveBatchesOfEachProducer) {
  ProducerEntry entry;
  for (int i = 0; i < 7; ++i) entry.add({.lastSequence = 10 * i + 9, .lastOffset = 10 * i + 9, .offsetDelta = 9});
  EXPECT_EQ(entry.count, 5);
  EXPECT_EQ(entry.find(10, 19), nullptr);
  ASSERT_NE(entry.find(20, 29), nullptr);
  EXPECT_EQ(entry.find(20, 29)->firstOffset(), 20);
  EXPECT_EQ(entry.last()->lastSequence, 69);
}

TEST(ProducerState, IdleProducersExpireByTheBrokersClock) {
  MemoryDisk disk;
  ProducerStates states(disk, "/data");
  states.update(headerOf(1, 0, 0, 5));  // the records have timestamp kNow
  constexpr std::int64_t kLater = kNow + 1'000'000'000;
  states.expire(kLater, 1000);
  EXPECT_EQ(states.all().size(), 1U) << "an active producer should not expire because its timestamps are old";
  states.expire(kLater + 999, 1000);
  EXPECT_EQ(states.all().size(), 1U);
  states.expire(kLater + 1000, 1000);
  EXPECT_TRUE(states.all().empty());
}

TEST(ProducerState, AnAppendPostponesExpiryOnlyForItsOwnProducer) {
  MemoryDisk disk;
  ProducerStates states(disk, "/data");
  states.update(headerOf(2, 0, 0, 1));
  for (int i = 0; i < 5; ++i) {
    const auto batch = headerOf(1, 0, i, 1, i + 1);
    states.update(batch);
    states.expire(kNow + 600 * i, 1000);
    EXPECT_TRUE(states.check(batch).duplicate) << "a retry of batch " << i;
    EXPECT_EQ(states.all().contains(2), i < 2);
  }
  states.expire(kNow + 600 * 4 + 1000, 1000);
  EXPECT_TRUE(states.all().empty());
}

TEST(ProducerState, ASnapshotUsesKafkasFormat) {
  MemoryDisk disk;
  ProducerStates states(disk, "/data");
  states.update(headerOf(0x0102030405060708, 3, 0, 5, 100));
  const auto bytes = ProducerStates::encodeSnapshot(states.all());
  ASSERT_EQ(bytes.size(), 10U + 46U);
  EXPECT_EQ(loadBigEndian<std::int16_t>(bytes.data()), 1);
  EXPECT_EQ(loadBigEndian<std::int32_t>(bytes.data() + 6), 1);
  EXPECT_EQ(loadBigEndian<std::int64_t>(bytes.data() + 10), 0x0102030405060708);
  EXPECT_EQ(loadBigEndian<std::int16_t>(bytes.data() + 18), 3);
  EXPECT_EQ(loadBigEndian<std::int32_t>(bytes.data() + 20), 4);         // last sequence
  EXPECT_EQ(loadBigEndian<std::int64_t>(bytes.data() + 24), 104);       // last offset
  EXPECT_EQ(loadBigEndian<std::int32_t>(bytes.data() + 32), 4);         // offset delta
  EXPECT_EQ(loadBigEndian<std::int64_t>(bytes.data() + 36), kNow + 4);  // timestamp
  EXPECT_EQ(loadBigEndian<std::int32_t>(bytes.data() + 44), -1);        // coordinator epoch
  EXPECT_EQ(loadBigEndian<std::int64_t>(bytes.data() + 48), -1);        // first offset of an open transaction
  const auto back = ProducerStates::decodeSnapshot(bytes);
  ASSERT_TRUE(back);
  EXPECT_EQ(back->at(0x0102030405060708).last()->firstSequence(), 0);
}

TEST(ProducerState, RejectsATruncatedOrCorruptSnapshot) {
  MemoryDisk disk;
  ProducerStates states(disk, "/data");
  for (int id = 0; id < 3; ++id) states.update(headerOf(id, 0, 0, 5, 5 * id));
  const auto bytes = ProducerStates::encodeSnapshot(states.all());
  for (std::size_t bit = 0; bit < bytes.size() * 8; ++bit) {
    auto damaged = bytes;
    damaged[bit / 8] ^= static_cast<std::byte>(1U << (bit % 8));
    EXPECT_FALSE(ProducerStates::decodeSnapshot(damaged)) << bit;
  }
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(ProducerStates::decodeSnapshot(BytesView(bytes).first(size))) << size;
}

TEST(ProducerState, RestoresFromTheNewestReadableSnapshot) {
  MemoryDisk disk;
  ASSERT_TRUE(disk.createDirectory("/data"));
  ProducerStates states(disk, "/data");
  states.update(headerOf(1, 0, 0, 5, 0));
  ASSERT_TRUE(states.takeSnapshot());
  states.update(headerOf(1, 0, 5, 5, 5));
  ASSERT_TRUE(states.takeSnapshot());
  disk.flipBit("/data/00000000000000000010.snapshot", 100);
  ProducerStates again(disk, "/data");
  again.listSnapshots(*disk.list("/data"));
  EXPECT_EQ(again.restore(0, 20), 5);
  EXPECT_EQ(again.all().at(1).last()->lastSequence, 4);
  EXPECT_FALSE(disk.has("/data/00000000000000000010.snapshot"));
}

TEST(ProducerState, DiscardsSnapshotsPastTheLogEndOffset) {
  MemoryDisk disk;
  ASSERT_TRUE(disk.createDirectory("/data"));
  ProducerStates states(disk, "/data");
  for (const std::int32_t sequence : {0, 5, 10}) {
    states.update(headerOf(1, 0, sequence, 5, sequence));
    ASSERT_TRUE(states.takeSnapshot());
  }
  EXPECT_EQ(states.restore(0, 7), 5);
  EXPECT_EQ(states.all().at(1).last()->lastSequence, 4);
  EXPECT_EQ(disk.list("/data")->size(), 1U) << "a snapshot past the log end should be deleted";
}

}  // namespace
}  // namespace klamm::broker::log
