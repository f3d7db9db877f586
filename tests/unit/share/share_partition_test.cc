#include "share/share_partition.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace klamm::broker::share {
namespace {

class SharePartitionTest : public testing::Test {
 protected:
  /// Returns ranges such as "0-9#1", with their delivery counts.
  std::string fetch(std::int64_t maxRecords = 500, bool isRecordLimit = false, const std::string& member = "a") {
    const auto wanted = core->nextOffsets(maxRecords);
    std::vector<LogBatch> read = log;
    std::erase_if(read,
                  [&](const LogBatch& batch) { return batch.end <= wanted.first || batch.first >= wanted.second; });
    if (wanted.first == wanted.second || read.empty()) return "";
    std::string text;
    for (const Acquired& range : core->acquire({member, maxRecords, maxRecords, isRecordLimit}, read, now))
      text +=
          fmt::format("{}{}-{}#{}", text.empty() ? "" : " ", range.firstOffset, range.lastOffset, range.deliveryCount);
    return text;
  }
  ErrorCode acknowledge(const std::vector<Acknowledgement>& batches, const std::string& member = "a") {
    const Status status = core->acknowledge(member, batches, now);
    return status ? ErrorCode::None : status.error().code();
  }
  void store() { core->onStored(core->lastChange()); }
  /// Starts another leader on the pending write, which must be the first one.
  void moveLeader() {
    const SharePartition::Write write = core->pendingWrite();
    SharePartition::StoredState stored{.startOffset = write.startOffset};
    for (const auto& one : write.stateBatches)
      stored.stateBatches.push_back({one.firstOffset, one.lastOffset, one.deliveryState, one.deliveryCount});
    core.emplace(settings, stored, stored.startOffset);
  }

  ShareSettings settings;
  std::optional<SharePartition> core{std::in_place, settings, SharePartition::StoredState(), 0};
  std::vector<LogBatch> log = {{0, 10}};
  Millis now{0};
};

TEST_F(SharePartitionTest, DeliversNothingUntilTheChosenStartOffsetIsStored) {
  core.emplace(settings, SharePartition::StoredState{.startOffset = -1}, 4);
  EXPECT_EQ(fetch(), "");
  EXPECT_EQ(core->pendingWrite().startOffset, 4);
  store();
  EXPECT_EQ(fetch(3, true), "4-6#1");
  EXPECT_EQ(fetch(1), "7-9#1");
  EXPECT_TRUE(core->continues({.startOffset = 4}));
  EXPECT_FALSE(core->continues({.startOffset = -1}));
  EXPECT_FALSE(core->continues({.stateEpoch = 1, .startOffset = 4}));
}

TEST_F(SharePartitionTest, NeitherDeliversNorConfirmsWhatIsStillBeingWritten) {
  fetch();
  EXPECT_EQ(acknowledge({{0, 3, {kAccept, kAccept, kRelease, kRelease}}}), ErrorCode::None);
  const std::uint64_t inFlight = core->lastChange();
  core->expireLocks(now += settings.lockDuration);
  EXPECT_EQ(fetch(), "");
  EXPECT_EQ(acknowledge({{0, 1, {kAccept}}}), ErrorCode::InvalidRecordState);
  core->onStored(inFlight);
  EXPECT_EQ(acknowledge({{0, 1, {kAccept}}}), ErrorCode::None);
  EXPECT_EQ(fetch(), "2-3#2");
  store();
  EXPECT_EQ(fetch(), "4-9#2");
}

TEST_F(SharePartitionTest, AWrongAcknowledgementChangesNothing) {
  fetch(5, true);
  fetch(5, true, "b");
  now += Millis(1);
  EXPECT_EQ(acknowledge({{0, 1, {kAccept}}, {2, 4, {kRenew}}, {5, 5, {kAccept}}}), ErrorCode::InvalidRecordState);
  EXPECT_EQ(acknowledge({{0, 1, {kAccept}}, {1, 2, {kRelease}}}), ErrorCode::InvalidRecordState);
  EXPECT_EQ(acknowledge({{5, INT64_MAX, {kAccept}}}, "b"), ErrorCode::InvalidRequest);
  EXPECT_TRUE(core->isStored());
  EXPECT_EQ(core->expireLocks(settings.lockDuration), Millis::max());
}

TEST_F(SharePartitionTest, ARenewalKeepsTheCountAndNeverReplacesAnOutcome) {
  fetch();
  now += Millis(20'000);
  EXPECT_EQ(acknowledge({{0, 1, {kRenew, kAccept}}}), ErrorCode::None);
  EXPECT_EQ(acknowledge({{1, 1, {kRenew}}}), ErrorCode::InvalidRecordState);
  EXPECT_EQ(core->expireLocks(Millis(49'999)), Millis(50'000));
  core->expireLocks(Millis(50'000));
  store();
  EXPECT_EQ(fetch(), "0-0#2 2-9#2");
}

TEST_F(SharePartitionTest, LateDeliveriesShrinkUntilAPoisonRecordIsAlone) {
  for (const char* expected : {"0-9#1", "0-9#2", "0-9#3", "0-4#4", "0-0#5", "1-1#5"}) {
    EXPECT_EQ(fetch(), expected);
    core->release("a");
    store();
  }
}

TEST_F(SharePartitionTest, TheNextLeaderDeliversTheGapsAndResumesDeadLetters) {
  settings.deadLetterTopic = "dlq.jobs";
  log = {{0, 5}, {5, 10}, {10, 20}, {20, 30}};
  EXPECT_EQ(fetch(20), "0-19#1");
  EXPECT_EQ(acknowledge({{10, 18, {kAccept}}, {19, 19, {kReject}}}), ErrorCode::None);
  EXPECT_TRUE(core->deadLetters().empty());
  moveLeader();
  EXPECT_EQ(fetch(1), "0-4#1");
  EXPECT_EQ(fetch(), "5-9#1 20-29#1");
  core->finishArchiving(core->deadLetters().at(0));
  EXPECT_EQ(core->pendingWrite().deliveryCompleteCount, 10);
}

TEST_F(SharePartitionTest, SkipsAbortedAndMissingOffsets) {
  log = {{3, 5}, {.first = 5, .end = 10, .isAborted = true}, {40, 42}};
  EXPECT_EQ(fetch(), "3-4#1 40-41#1");
  EXPECT_EQ(acknowledge({{3, 4, {kAccept}}, {40, 41, {kGap}}}), ErrorCode::None);
  EXPECT_EQ(core->pendingWrite().startOffset, 42);
}

TEST_F(SharePartitionTest, OneUnfinishedRecordLimitsTheWindowButStillComesAgain) {
  settings.maxLocks = 100;
  log = {{0, 100}, {100, 50'000}};
  EXPECT_EQ(fetch(), "0-99#1");
  EXPECT_EQ(acknowledge({{0, 0, {kRelease}}, {1, 99, {kAccept}}}), ErrorCode::None);
  store();
  EXPECT_EQ(fetch(), "0-0#2");
  EXPECT_EQ(fetch(), "");
  EXPECT_EQ(acknowledge({{0, 0, {kReject}}}), ErrorCode::None);
  EXPECT_EQ(fetch(), "100-10099#1");
}

}  // namespace

}  // namespace klamm::broker::share
