#include "share/share_partition.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "support/fixtures/delivered.h"

namespace klamm::broker::share {
namespace {

using klamm::test::Delivered;
using klamm::test::offsets;
using testing::ElementsAre;
using testing::IsEmpty;

LogBatch logBatch(std::int64_t first, std::int64_t last) { return {.first = first, .end = last + 1}; }
LogBatch abortedBatch(std::int64_t first, std::int64_t last) {
  return {.first = first, .end = last + 1, .isAborted = true};
}

Acknowledgement outcomes(std::int64_t first, std::int64_t last, std::vector<std::int8_t> codes) {
  return {.firstOffset = first, .lastOffset = last, .acknowledgeTypes = std::move(codes)};
}
Acknowledgement gap(std::int64_t first, std::int64_t last) { return outcomes(first, last, {kGap}); }
Acknowledgement accept(std::int64_t first, std::int64_t last) { return outcomes(first, last, {kAccept}); }
Acknowledgement release(std::int64_t first, std::int64_t last) { return outcomes(first, last, {kRelease}); }
Acknowledgement reject(std::int64_t first, std::int64_t last) { return outcomes(first, last, {kReject}); }
Acknowledgement renew(std::int64_t first, std::int64_t last) { return outcomes(first, last, {kRenew}); }

/// The log starts with one batch of the offsets 0 to 9.
class SharePartitionTest : public testing::Test {
 protected:
  std::vector<Delivered> fetchBatches(const std::string& member, std::int64_t maxRecords = 500) {
    return fetch({.member = member, .maxRecords = maxRecords, .batchSize = maxRecords});
  }
  std::vector<Delivered> fetchExactly(const std::string& member, std::int64_t maxRecords) {
    return fetch({.member = member, .maxRecords = maxRecords, .batchSize = maxRecords, .isRecordLimit = true});
  }
  std::vector<Delivered> fetch(const AcquireRequest& request) {
    const OffsetRange wanted = partition->nextOffsets(request.maxRecords);
    std::vector<LogBatch> read = log;
    std::erase_if(read, [&](const LogBatch& batch) { return batch.end <= wanted.first || batch.first >= wanted.end; });
    if (wanted.empty() || read.empty()) return {};
    std::vector<Delivered> ranges;
    for (const AcquiredRecords& range : partition->acquire(request, read, now))
      ranges.push_back({.first = range.firstOffset, .last = range.lastOffset, .count = range.deliveryCount});
    return ranges;
  }
  ErrorCode acknowledge(const std::string& member, const std::vector<Acknowledgement>& batches) {
    const Status status = partition->acknowledge(member, batches, now);
    return status ? ErrorCode::None : status.error().code();
  }
  void confirmPendingWrite() { partition->onStored(partition->lastChange()); }
  /// Starts another leader on the pending write, which must be the first one.
  void moveLeader() {
    const SharePartition::Write write = partition->pendingWrite();
    SharePartition::StoredState stored{.startOffset = write.startOffset};
    for (const auto& batch : write.stateBatches)
      stored.stateBatches.push_back({.firstOffset = batch.firstOffset,
                                     .lastOffset = batch.lastOffset,
                                     .deliveryState = batch.deliveryState,
                                     .deliveryCount = batch.deliveryCount});
    partition.emplace(settings, stored, stored.startOffset);
  }

  ShareSettings settings;
  std::optional<SharePartition> partition{std::in_place, settings, SharePartition::StoredState(), 0};
  std::vector<LogBatch> log = {logBatch(0, 9)};
  Millis now{0};
};

TEST_F(SharePartitionTest, DeliversNothingUntilTheChosenStartOffsetIsStored) {
  partition.emplace(settings, SharePartition::StoredState{.startOffset = -1}, /*firstOffset=*/4);
  EXPECT_THAT(fetchBatches("alice"), IsEmpty());
  EXPECT_EQ(partition->pendingWrite().startOffset, 4);
  confirmPendingWrite();
  EXPECT_THAT(fetchExactly("alice", 3), ElementsAre(offsets(4, 6)));
  EXPECT_THAT(fetchBatches("alice", /*maxRecords=*/1), ElementsAre(offsets(7, 9)));
  EXPECT_TRUE(partition->continues({.startOffset = 4}));
  EXPECT_FALSE(partition->continues({.startOffset = -1}));
  EXPECT_FALSE(partition->continues({.stateEpoch = 1, .startOffset = 4}));
}

TEST_F(SharePartitionTest, NeitherDeliversNorConfirmsWhatIsStillBeingWritten) {
  ASSERT_THAT(fetchBatches("alice"), ElementsAre(offsets(0, 9)));
  EXPECT_EQ(acknowledge("alice", {outcomes(0, 3, {kAccept, kAccept, kRelease, kRelease})}), ErrorCode::None);
  const std::uint64_t inFlight = partition->lastChange();
  now += settings.lockDuration;
  partition->expireLocks(now);
  EXPECT_THAT(fetchBatches("alice"), IsEmpty());
  EXPECT_EQ(acknowledge("alice", {accept(0, 1)}), ErrorCode::InvalidRecordState);
  partition->onStored(inFlight);
  EXPECT_EQ(acknowledge("alice", {accept(0, 1)}), ErrorCode::None);
  EXPECT_THAT(fetchBatches("alice"), ElementsAre(offsets(2, 3).onDelivery(2)));
  confirmPendingWrite();
  EXPECT_THAT(fetchBatches("alice"), ElementsAre(offsets(4, 9).onDelivery(2)));
}

TEST_F(SharePartitionTest, AWrongAcknowledgementChangesNothing) {
  ASSERT_THAT(fetchExactly("alice", 5), ElementsAre(offsets(0, 4)));
  ASSERT_THAT(fetchExactly("bob", 5), ElementsAre(offsets(5, 9)));
  now += Millis(1);
  EXPECT_EQ(acknowledge("alice", {accept(0, 1), renew(2, 4), accept(5, 5)}),
            ErrorCode::InvalidRecordState);  // Bob holds offset 5
  EXPECT_EQ(acknowledge("alice", {accept(0, 1), release(1, 2)}),
            ErrorCode::InvalidRecordState);  // offset 1 has two outcomes
  EXPECT_EQ(acknowledge("bob", {accept(5, INT64_MAX)}), ErrorCode::InvalidRequest);
  EXPECT_TRUE(partition->isStored());
  EXPECT_EQ(partition->expireLocks(settings.lockDuration), Millis::max()) << "no lock was renewed";
}

TEST_F(SharePartitionTest, ARenewalKeepsTheCountAndNeverReplacesAnOutcome) {
  settings.lockDuration = Millis(30'000);
  ASSERT_THAT(fetchBatches("alice"), ElementsAre(offsets(0, 9)));
  now += Millis(20'000);
  EXPECT_EQ(acknowledge("alice", {outcomes(0, 1, {kRenew, kAccept})}), ErrorCode::None);
  EXPECT_EQ(acknowledge("alice", {renew(1, 1)}), ErrorCode::InvalidRecordState);
  EXPECT_EQ(partition->expireLocks(Millis(49'999)), Millis(50'000));
  partition->expireLocks(Millis(50'000));
  confirmPendingWrite();
  EXPECT_THAT(fetchBatches("alice"), ElementsAre(offsets(0, 0).onDelivery(2), offsets(2, 9).onDelivery(2)));
}

TEST_F(SharePartitionTest, LateDeliveriesShrinkUntilAPoisonRecordIsAlone) {
  settings.deliveryLimit = 5;
  const Delivered deliveries[] = {offsets(0, 9),
                                  offsets(0, 9).onDelivery(2),
                                  offsets(0, 9).onDelivery(3),
                                  offsets(0, 4).onDelivery(4),
                                  offsets(0, 0).onDelivery(5),
                                  offsets(1, 1).onDelivery(5)};
  for (const Delivered& expected : deliveries) {
    EXPECT_THAT(fetchBatches("alice"), ElementsAre(expected));
    partition->release("alice");
    confirmPendingWrite();
  }
}

TEST_F(SharePartitionTest, TheNextLeaderDeliversTheGapsAndResumesDeadLetters) {
  settings.deadLetterTopic = "dlq.jobs";
  log = {logBatch(0, 4), logBatch(5, 9), logBatch(10, 19), logBatch(20, 29)};
  EXPECT_THAT(fetchBatches("alice", /*maxRecords=*/20), ElementsAre(offsets(0, 19)));
  EXPECT_EQ(acknowledge("alice", {accept(10, 18), reject(19, 19)}), ErrorCode::None);
  EXPECT_TRUE(partition->deadLetters().empty());
  moveLeader();
  EXPECT_THAT(fetchBatches("alice", /*maxRecords=*/1), ElementsAre(offsets(0, 4)));
  EXPECT_THAT(fetchBatches("alice"), ElementsAre(offsets(5, 9), offsets(20, 29)));
  partition->finishArchiving(partition->deadLetters().at(0));
  EXPECT_EQ(partition->pendingWrite().deliveryCompleteCount, 10);
}

TEST_F(SharePartitionTest, SkipsAbortedAndMissingOffsets) {
  log = {logBatch(3, 4), abortedBatch(5, 9), logBatch(40, 41)};
  EXPECT_THAT(fetchBatches("alice"), ElementsAre(offsets(3, 4), offsets(40, 41)));
  EXPECT_EQ(acknowledge("alice", {accept(3, 4), gap(40, 41)}), ErrorCode::None);
  EXPECT_EQ(partition->pendingWrite().startOffset, 42);
}

TEST_F(SharePartitionTest, OneUnfinishedRecordLimitsTheWindowButStillComesAgain) {
  settings.maxLocks = 100;
  log = {logBatch(0, 99), logBatch(100, 49'999)};
  EXPECT_THAT(fetchBatches("alice"), ElementsAre(offsets(0, 99)));
  EXPECT_EQ(acknowledge("alice", {release(0, 0), accept(1, 99)}), ErrorCode::None);
  confirmPendingWrite();
  EXPECT_THAT(fetchBatches("alice"), ElementsAre(offsets(0, 0).onDelivery(2)));
  EXPECT_THAT(fetchBatches("alice"), IsEmpty());
  EXPECT_EQ(acknowledge("alice", {reject(0, 0)}), ErrorCode::None);
  EXPECT_THAT(fetchBatches("alice"), ElementsAre(offsets(100, 10099)));
}

}  // namespace
}  // namespace klamm::broker::share
