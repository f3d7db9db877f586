#include "share/share_partition.h"

#include <fmt/ranges.h>
#include <gtest/gtest.h>

namespace klamm::broker::share {
namespace {

Acknowledgement outcomes(std::int64_t first, std::int64_t last, std::vector<std::int8_t> codes) {
  return {.firstOffset = first, .lastOffset = last, .acknowledgeTypes = std::move(codes)};
}
Acknowledgement gap(std::int64_t first, std::int64_t last) { return outcomes(first, last, {kGap}); }
Acknowledgement accept(std::int64_t first, std::int64_t last) { return outcomes(first, last, {kAccept}); }
Acknowledgement release(std::int64_t first, std::int64_t last) { return outcomes(first, last, {kRelease}); }
Acknowledgement reject(std::int64_t first, std::int64_t last) { return outcomes(first, last, {kReject}); }
Acknowledgement renew(std::int64_t first, std::int64_t last) { return outcomes(first, last, {kRenew}); }

/// The log starts with one batch of the offsets 0 to 9. A fetch returns ranges with their delivery counts: "0-9#1".
class SharePartitionTest : public testing::Test {
 protected:
  std::string fetchBatches(const std::string& member, std::int64_t records = 500) {
    return fetch({.member = member, .maxRecords = records, .batchSize = records});
  }
  std::string fetchExactly(const std::string& member, std::int64_t records) {
    return fetch({.member = member, .maxRecords = records, .batchSize = records, .isRecordLimit = true});
  }
  std::string fetch(const AcquireRequest& request) {
    const OffsetRange wanted = core->nextOffsets(request.maxRecords);
    std::vector<LogBatch> read = log;
    std::erase_if(read, [&](const LogBatch& batch) { return batch.end <= wanted.first || batch.first >= wanted.end; });
    if (wanted.empty() || read.empty()) return "";
    std::vector<std::string> ranges;
    for (const AcquiredRecords& range : core->acquire(request, read, now))
      ranges.push_back(fmt::format("{}-{}#{}", range.firstOffset, range.lastOffset, range.deliveryCount));
    return fmt::format("{}", fmt::join(ranges, " "));
  }
  ErrorCode acknowledge(const std::string& member, const std::vector<Acknowledgement>& batches) {
    const Status status = core->acknowledge(member, batches, now);
    return status ? ErrorCode::None : status.error().code();
  }
  void store() { core->onStored(core->lastChange()); }
  /// Starts another leader on the pending write, which must be the first one.
  void moveLeader() {
    const SharePartition::Write write = core->pendingWrite();
    SharePartition::StoredState stored{.startOffset = write.startOffset};
    for (const auto& batch : write.stateBatches)
      stored.stateBatches.push_back({batch.firstOffset, batch.lastOffset, batch.deliveryState, batch.deliveryCount});
    core.emplace(settings, stored, stored.startOffset);
  }

  ShareSettings settings;
  std::optional<SharePartition> core{std::in_place, settings, SharePartition::StoredState(), 0};
  std::vector<LogBatch> log = {{0, 10}};
  Millis now{0};
};

TEST_F(SharePartitionTest, DeliversNothingUntilTheChosenStartOffsetIsStored) {
  core.emplace(settings, SharePartition::StoredState{.startOffset = -1}, 4);
  EXPECT_EQ(fetchBatches("alice"), "");
  EXPECT_EQ(core->pendingWrite().startOffset, 4);
  store();
  EXPECT_EQ(fetchExactly("alice", 3), "4-6#1");
  EXPECT_EQ(fetchBatches("alice", 1), "7-9#1");
  EXPECT_TRUE(core->continues({.startOffset = 4}));
  EXPECT_FALSE(core->continues({.startOffset = -1}));
  EXPECT_FALSE(core->continues({.stateEpoch = 1, .startOffset = 4}));
}

TEST_F(SharePartitionTest, NeitherDeliversNorConfirmsWhatIsStillBeingWritten) {
  ASSERT_EQ(fetchBatches("alice"), "0-9#1");
  EXPECT_EQ(acknowledge("alice", {outcomes(0, 3, {kAccept, kAccept, kRelease, kRelease})}), ErrorCode::None);
  const std::uint64_t inFlight = core->lastChange();
  now += settings.lockDuration;
  core->expireLocks(now);
  EXPECT_EQ(fetchBatches("alice"), "");
  EXPECT_EQ(acknowledge("alice", {accept(0, 1)}), ErrorCode::InvalidRecordState);
  core->onStored(inFlight);
  EXPECT_EQ(acknowledge("alice", {accept(0, 1)}), ErrorCode::None);
  EXPECT_EQ(fetchBatches("alice"), "2-3#2");
  store();
  EXPECT_EQ(fetchBatches("alice"), "4-9#2");
}

TEST_F(SharePartitionTest, AWrongAcknowledgementChangesNothing) {
  ASSERT_EQ(fetchExactly("alice", 5), "0-4#1");
  ASSERT_EQ(fetchExactly("bob", 5), "5-9#1");
  now += Millis(1);
  EXPECT_EQ(acknowledge("alice", {accept(0, 1), renew(2, 4), accept(5, 5)}),
            ErrorCode::InvalidRecordState);  // Bob holds offset 5
  EXPECT_EQ(acknowledge("alice", {accept(0, 1), release(1, 2)}), ErrorCode::InvalidRecordState);
  EXPECT_EQ(acknowledge("bob", {accept(5, INT64_MAX)}), ErrorCode::InvalidRequest);
  EXPECT_TRUE(core->isStored());
  EXPECT_EQ(core->expireLocks(settings.lockDuration), Millis::max()) << "no lock was renewed";
}

TEST_F(SharePartitionTest, ARenewalKeepsTheCountAndNeverReplacesAnOutcome) {
  ASSERT_EQ(fetchBatches("alice"), "0-9#1");
  now += Millis(20'000);
  EXPECT_EQ(acknowledge("alice", {outcomes(0, 1, {kRenew, kAccept})}), ErrorCode::None);
  EXPECT_EQ(acknowledge("alice", {renew(1, 1)}), ErrorCode::InvalidRecordState);
  EXPECT_EQ(core->expireLocks(Millis(49'999)), Millis(50'000));
  core->expireLocks(Millis(50'000));
  store();
  EXPECT_EQ(fetchBatches("alice"), "0-0#2 2-9#2");
}

TEST_F(SharePartitionTest, LateDeliveriesShrinkUntilAPoisonRecordIsAlone) {
  for (const char* expected : {"0-9#1", "0-9#2", "0-9#3", "0-4#4", "0-0#5", "1-1#5"}) {
    EXPECT_EQ(fetchBatches("alice"), expected);
    core->release("alice");
    store();
  }
}

TEST_F(SharePartitionTest, TheNextLeaderDeliversTheGapsAndResumesDeadLetters) {
  settings.deadLetterTopic = "dlq.jobs";
  log = {{0, 5}, {5, 10}, {10, 20}, {20, 30}};
  EXPECT_EQ(fetchBatches("alice", 20), "0-19#1");
  EXPECT_EQ(acknowledge("alice", {accept(10, 18), reject(19, 19)}), ErrorCode::None);
  EXPECT_TRUE(core->deadLetters().empty());
  moveLeader();
  EXPECT_EQ(fetchBatches("alice", 1), "0-4#1");
  EXPECT_EQ(fetchBatches("alice"), "5-9#1 20-29#1");
  core->finishArchiving(core->deadLetters().at(0));
  EXPECT_EQ(core->pendingWrite().deliveryCompleteCount, 10);
}

TEST_F(SharePartitionTest, SkipsAbortedAndMissingOffsets) {
  log = {{3, 5}, {.first = 5, .end = 10, .isAborted = true}, {40, 42}};
  EXPECT_EQ(fetchBatches("alice"), "3-4#1 40-41#1");
  EXPECT_EQ(acknowledge("alice", {accept(3, 4), gap(40, 41)}), ErrorCode::None);
  EXPECT_EQ(core->pendingWrite().startOffset, 42);
}

TEST_F(SharePartitionTest, OneUnfinishedRecordLimitsTheWindowButStillComesAgain) {
  settings.maxLocks = 100;
  log = {{0, 100}, {100, 50'000}};
  EXPECT_EQ(fetchBatches("alice"), "0-99#1");
  EXPECT_EQ(acknowledge("alice", {release(0, 0), accept(1, 99)}), ErrorCode::None);
  store();
  EXPECT_EQ(fetchBatches("alice"), "0-0#2");
  EXPECT_EQ(fetchBatches("alice"), "");
  EXPECT_EQ(acknowledge("alice", {reject(0, 0)}), ErrorCode::None);
  EXPECT_EQ(fetchBatches("alice"), "100-10099#1");
}

}  // namespace
}  // namespace klamm::broker::share
