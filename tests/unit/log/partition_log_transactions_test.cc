// Transactions in one log: verification, markers, the last stable offset and the index of aborted ranges.

#include <gmock/gmock.h>

#include <map>

#include "base/random.h"
#include "support/fixtures/log_fixture.h"

namespace klamm::broker::log::test {
namespace {

class LogTransactions : public testing::Test {
 protected:
  void open(bool clean = false, std::int64_t recoveryPoint = 0) {
    log_ = LogUnderTest(disk_, smallSegments(), clean, recoveryPoint).log;
  }
  void SetUp() override { open(); }

  std::uint64_t verify(std::int64_t id, std::int16_t epoch, std::int32_t sequence = 0, bool isV2 = false) {
    ++guards_;
    return log_->producers().beginVerification(
        id, {.guard = guards_, .epoch = epoch, .lowestSequence = sequence, .isV2 = isV2});
  }
  ErrorCode append(std::int64_t id, std::int16_t epoch, std::int32_t sequence, std::uint64_t guard) {
    record::BatchBuilder builder;
    EXPECT_TRUE(builder.append(kNow, std::nullopt, asBytes(std::string_view(std::string(100, 'x')))));
    const Buffer batch =
        *builder.close({.producerId = id, .producerEpoch = epoch, .baseSequence = sequence, .transactional = true});
    return log_->appendAsLeader(batch, {.nowMillis = kNow, .guard = guard}).error.code();
  }
  /// Appends the producer's next record.
  void write(std::int64_t id) {
    const auto& all = log_->producers().all();
    const BatchMetadata* last = all.contains(id) ? all.at(id).last() : nullptr;
    const std::int32_t sequence = last == nullptr ? 0 : last->lastSequence + 1;
    ASSERT_EQ(append(id, 0, sequence, verify(id, 0, sequence)), ErrorCode::None);
  }
  ErrorCode mark(const TransactionMarker& marker, bool isV2 = false) {
    return log_
        ->appendAsLeader(marker.toBatch(kNow),
                         {.origin = AppendOrigin::Coordinator, .nowMillis = kNow, .isV2Marker = isV2})
        .error.code();
  }
  void fillTo(std::int64_t offset) {
    while (log_->logEndOffset() < offset) ASSERT_FALSE(log_->appendAsLeader(batchOf({}), {.nowMillis = kNow}).error);
  }
  std::vector<AbortedTransaction> abortedAt(std::int64_t offset) {
    return log_->read(offset, 1, log_->logEndOffset(), /*minOneMessage=*/true, /*listsAborted=*/true)->aborted;
  }

  klamm::test::MemoryDisk disk_;
  std::unique_ptr<PartitionLog> log_;
  std::uint64_t guards_ = 0;
};

TEST_F(LogTransactions, ALateBatchFromThePreviousTransactionIsRejected) {
  const std::uint64_t guard = verify(7, 5, 0, /*isV2=*/true);
  EXPECT_EQ(append(7, 5, 1, guard), ErrorCode::OutOfOrderSequenceNumber);
  EXPECT_EQ(append(7, 5, 0, guard), ErrorCode::None);
  EXPECT_EQ(mark({7, 6, true}, /*isV2=*/true), ErrorCode::None);
  EXPECT_EQ(append(7, 6, 0, verify(7, 6, 0, /*isV2=*/true)), ErrorCode::None);
  EXPECT_EQ(append(7, 5, 1, guard), ErrorCode::InvalidProducerEpoch);
}

TEST_F(LogTransactions, AMarkerInvalidatesAVerificationUnlessItIsForTheNextEpoch) {
  EXPECT_EQ(append(7, 0, 0, 0), ErrorCode::InvalidTxnState);
  const std::uint64_t voided = verify(7, 0);
  EXPECT_EQ(mark({7, 0, false}), ErrorCode::None);
  verify(7, 0);
  EXPECT_EQ(append(7, 0, 0, voided), ErrorCode::InvalidTxnState);
  const std::uint64_t early = verify(7, 1, 0, /*isV2=*/true);
  EXPECT_EQ(mark({7, 1, true}, /*isV2=*/true), ErrorCode::None);
  EXPECT_EQ(append(7, 1, 0, early), ErrorCode::None);
}

TEST_F(LogTransactions, ABatchCannotOvertakeOneWhoseVerificationFailed) {
  verify(7, 0, 3);
  EXPECT_EQ(append(7, 0, 4, verify(7, 0, 4)), ErrorCode::OutOfOrderSequenceNumber);
  EXPECT_EQ(append(7, 0, 3, verify(7, 0, 3)), ErrorCode::None);
  EXPECT_EQ(log_->appendAsLeader(idempotent(7, 0, 4), {.nowMillis = kNow}).error.code(), ErrorCode::InvalidTxnState);
}

TEST_F(LogTransactions, StaleMarkersAreRejected) {
  write(7);
  EXPECT_EQ(mark({.producerId = 7, .producerEpoch = 1, .isCommit = true, .coordinatorEpoch = 4}, /*isV2=*/true),
            ErrorCode::None);
  EXPECT_EQ(mark({.producerId = 7, .producerEpoch = 1, .isCommit = true, .coordinatorEpoch = 4}, /*isV2=*/true),
            ErrorCode::None);
  open();
  EXPECT_EQ(mark({.producerId = 7, .producerEpoch = 1, .isCommit = true, .coordinatorEpoch = 3}, /*isV2=*/true),
            ErrorCode::TransactionCoordinatorFenced);
  EXPECT_EQ(append(7, 1, 0, verify(7, 1)), ErrorCode::None);
  EXPECT_EQ(mark({.producerId = 7, .producerEpoch = 1, .isCommit = true, .coordinatorEpoch = 4}, /*isV2=*/true),
            ErrorCode::InvalidProducerEpoch);
}

TEST_F(LogTransactions, TheLastStableOffsetWaitsForTheOldestReplicatedMarker) {
  fillTo(10);
  write(1);
  fillTo(20);
  write(2);
  mark({2, 0, true});
  log_->setHighWatermark(22);
  EXPECT_EQ(log_->lastStableOffset(), 10);
  mark({1, 0, true});
  log_->setHighWatermark(22);
  EXPECT_EQ(log_->lastStableOffset(), 10);
  ASSERT_TRUE(log_->advanceLogStartOffset(15));
  EXPECT_EQ(log_->lastStableOffset(), 15);
  log_->setHighWatermark(23);
  EXPECT_EQ(log_->lastStableOffset(), 23);
}

TEST_F(LogTransactions, AnAbortIsFoundFromAnEarlierSegment) {
  write(1);
  ASSERT_TRUE(log_->roll(kNow));
  write(1);
  write(2);
  mark({2, 0, false});
  ASSERT_TRUE(log_->roll(kNow));
  mark({1, 0, false});
  write(1);
  EXPECT_THAT(abortedAt(1), testing::ElementsAre(AbortedTransaction{
                                .producerId = 1, .firstOffset = 0, .lastOffset = 4, .lastStableOffset = 5}));
  EXPECT_THAT(abortedAt(5), testing::IsEmpty());
  EXPECT_EQ(disk_.bytes(inDirectory(segmentFileName(4, ".txnindex"))).size(), 34U);
}

TEST_F(LogTransactions, AV1MarkerInvalidatesAV2Verification) {
  const std::uint64_t guard = verify(7, 0, 0, /*isV2=*/true);
  mark({7, 0, false});
  EXPECT_EQ(append(7, 0, 0, guard), ErrorCode::InvalidTxnState);
}

TEST_F(LogTransactions, AProducerContinuesAfterItsRecordsWereDeletedAndTheBrokerCrashed) {
  write(1);
  mark({1, 0, true});
  log_ = LogUnderTest(disk_, smallSegments(), /*clean=*/false, 0, 1).log;
  EXPECT_EQ(append(1, 0, 1, verify(1, 0, 1)), ErrorCode::None);
}

TEST_F(LogTransactions, RemovedOrEmptiedIndexesAreRebuilt) {
  write(1);
  mark({1, 0, false});
  for (const bool isRemoved : {true, false}) {
    ASSERT_TRUE(log_->close());
    for (const std::string& path : disk_.paths()) {
      if (path.ends_with(".txnindex")) disk_.put(path, "");
      if (path.ends_with("index") && isRemoved) (void)disk_.remove(path);
    }
    open(/*clean=*/true);
    EXPECT_EQ(abortedAt(0).size(), 1U);
  }
}

TEST_F(LogTransactions, AMarkerIgnoresTheTopicsSizeLimit) {
  write(1);
  LogConfig tiny = smallSegments();
  tiny.maxMessageBytes = 1;
  log_->setConfig(tiny);
  EXPECT_EQ(mark({1, 0, true}), ErrorCode::None);
}

/// Compares the log with a list of its batches.
class RandomLogTransactions : public LogTransactions {
 protected:
  enum Kind { kData, kCommit, kAbort };

  void act(Random& random) {
    const auto choice = random.below(30);
    if (choice < 24) {
      const auto id = static_cast<std::int64_t>(random.below(3));
      Kind kind = kData;
      if (choice >= 14) kind = choice < 18 ? kCommit : kAbort;
      batches_.emplace_back(id, kind);
      if (kind == kData) {
        write(id);
        return;
      }
      ASSERT_EQ(mark({id, 0, kind == kCommit}), ErrorCode::None);
    } else if (choice < 26) {
      batches_.resize(batches_.size() - std::min<std::size_t>(batches_.size(), random.below(12)));
      ASSERT_TRUE(log_->truncateTo(std::ssize(batches_)) && log_->flush());
      synced_ = disk_.contents();
    } else if (choice < 27) {
      ASSERT_TRUE(log_->close());
      synced_ = disk_.contents();
      open(/*clean=*/true);
    } else {
      crash(random);
    }
  }

  /// Simulates a crash in which each index is damaged or loses its unsynced data.
  void crash(Random& random) {
    for (const std::string& path : disk_.paths()) {
      if (!path.ends_with(".txnindex")) continue;
      disk_.bytes(path) = synced_[path];
      if (random.below(4) == 0) disk_.put(path, std::string(1 + random.below(70), '\0'));
    }
    open(/*clean=*/false, log_->recoveryPoint());
  }

  void compare() {
    std::map<std::int64_t, Kind> outcomes;
    std::int64_t stable = std::ssize(batches_);
    for (std::int64_t offset = stable - 1; offset >= 0; --offset) {
      const auto& batch = batches_[static_cast<std::size_t>(offset)];
      if (batch.second != kData) {
        outcomes[batch.first] = batch.second;
        continue;
      }
      if (outcomes[batch.first] == kData) stable = offset;
      int listed = 0;
      for (const AbortedTransaction& transaction : abortedAt(offset))
        listed += transaction.producerId == batch.first ? 1 : 0;
      ASSERT_EQ(listed, outcomes[batch.first] == kAbort ? 1 : 0) << "offset " << offset;
    }
    log_->setHighWatermark(log_->logEndOffset());
    ASSERT_EQ(log_->lastStableOffset(), stable);
  }

  std::vector<std::pair<std::int64_t, Kind>> batches_;
  std::map<std::string, klamm::test::MemoryDisk::Bytes> synced_;
};

TEST_F(RandomLogTransactions, SurviveTruncationsRestartsAndLostIndexes) {
  const auto random = seededRandom(19);
  for (int step = 0; step < 1'500 && !HasFailure(); ++step) {
    act(*random);
    if (step % 3 == 0) compare();
    if (batches_.size() < 50) continue;
    ASSERT_TRUE(disk_.removeAll(kDirectory));
    batches_.clear();
    synced_.clear();
    open();
  }
}

}  // namespace
}  // namespace klamm::broker::log::test
