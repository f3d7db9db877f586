#include "processing/scheduler.h"

#include <gtest/gtest.h>

#include <stdexcept>

#include "processing/record_copier.h"
#include "support/fixtures/state_chart.h"

namespace klamm::processing {
namespace {

using namespace std::chrono_literals;
using FailureAction = Scheduler::FailureAction;

class Scheduling : public testing::Test {
 protected:
  Scheduler& make(const Options& options) {
    scheduler_.emplace(options, *random_);
    for (const TopicPartition& partition : {first, second}) scheduler_->assign(partition, stage);
    return *scheduler_;
  }
  /// Adds a record of 100 bytes for each key.
  void add(const TopicPartition& partition, std::int64_t offset, std::string_view keys) {
    std::list<PendingRecord> records;
    for (const char key : keys)
      records.push_back(
          {.offset = offset + std::ssize(records), .bytes = 100, .lane = static_cast<std::uint64_t>(key)});
    positions_[partition] = {.offset = offset + std::ssize(keys)};
    scheduler_->admit(partition, offset, positions_[partition].offset, std::move(records));
  }
  /// Returns the offset of the first partition.
  std::int64_t commit() {
    const Commit commit = scheduler_->startCommit(positions_);
    scheduler_->onCommitted(commit.progress, commit.offsets);
    if (commit.offsets.contains(first)) committed_ = commit.offsets.at(first).offset;
    return committed_;
  }
  Batch& start() {
    if (!scheduler_->canStart()) throw std::logic_error("no record can start");
    return scheduler_->start();
  }
  std::string runAll() {
    std::string offsets;
    while (scheduler_->canStart()) {
      Batch& batch = scheduler_->start();
      offsets += std::to_string(batch.records.front()->offset);
      scheduler_->succeed(batch);
    }
    return offsets;
  }

  const TopicPartition first{"t", 0}, second{"t", 1};
  const std::shared_ptr<const Stage> stage = std::make_shared<const Stage>(Stage{"t", "t"});
  const Outcome failure{.verdict = detail::Verdict::Failed};
  const TimePoint now{1h};

 private:
  std::unique_ptr<Random> random_ = seededRandom(1);
  std::optional<Scheduler> scheduler_;
  OffsetMap positions_;
  std::int64_t committed_ = -1;
};

TEST_F(Scheduling, TheChartMatchesTheTable) {
  EXPECT_TRUE(test::chartMatches(PendingRecord::kStates, "libclient/src/processing/pending_record.h"));
}

TEST_F(Scheduling, ARetryHoldsBackOnlyItsKey) {
  Scheduler& scheduler = make({});
  add(first, 0, "abab");
  EXPECT_EQ(scheduler.fail(start(), failure, now), FailureAction::Retry);
  scheduler.advance(now + 79ms);
  EXPECT_EQ(runAll(), "13");
  EXPECT_EQ(commit(), 0);
  scheduler.advance(now + 120ms);
  EXPECT_EQ(runAll(), "02");
  EXPECT_EQ(commit(), 4);
}

TEST_F(Scheduling, AStaleResultFreesItsKeyButDoesNotFinishTheNewDelivery) {
  Scheduler& scheduler = make({});
  add(first, 7, "aa");
  Batch& stale = start();
  scheduler.drain({first});
  EXPECT_EQ(scheduler.abandon().size(), 1U);
  scheduler.assign(first, stage);
  add(first, 7, "aab");
  EXPECT_EQ(runAll(), "9");
  scheduler.succeed(stale);
  EXPECT_EQ(commit(), 7);
  EXPECT_EQ(runAll(), "78");
  EXPECT_EQ(commit(), 10);
  EXPECT_EQ(scheduler.counts().bytes, 0);
}

TEST_F(Scheduling, ARevocationDropsQueuedWorkAndWaitsForRunningWork) {
  Scheduler& scheduler = make({});
  add(first, 0, "aab");
  add(second, 5, "c");
  Batch& running = start();
  scheduler.drain({first});
  EXPECT_FALSE(scheduler.isDrained());
  scheduler.succeed(running);
  EXPECT_TRUE(scheduler.isDrained());
  EXPECT_EQ(runAll(), "5");
  EXPECT_EQ(commit(), 1);
}

TEST_F(Scheduling, ReadingStopsAtAFixedDistanceFromTheCommittedOffset) {
  Scheduler& scheduler = make({.maxUncommittedRecords = 4});
  add(first, 5, "abcd");
  Batch& stuck = start();
  EXPECT_EQ(runAll(), "678");
  EXPECT_EQ(commit(), 5);
  EXPECT_TRUE(scheduler.pauseIfFull(first, 1));
  scheduler.succeed(stuck);
  EXPECT_TRUE(scheduler.wantsCommit());
  EXPECT_TRUE(scheduler.takeResumed().empty());
  EXPECT_EQ(commit(), 9);
  EXPECT_EQ(scheduler.takeResumed(), TopicPartitions{first});
}

TEST_F(Scheduling, OnlyTheRefusedPartOfACommitIsRepeated) {
  Scheduler& scheduler = make({});
  const OffsetMap positions{{first, {.offset = 1}}, {second, {.offset = 2}}};
  scheduler.onCommitted(scheduler.startCommit(positions).progress, {{first, {.offset = 1}}});
  EXPECT_EQ(scheduler.startCommit(positions).offsets, (OffsetMap{{second, {.offset = 2}}}));
}

TEST_F(Scheduling, AHotKeyFillsOnlyItsPartitionsShare) {
  Scheduler& scheduler = make({.maxBufferedBytes = 900});
  add(first, 0, "aaaa");
  EXPECT_TRUE(scheduler.pauseIfFull(first, 100));
  EXPECT_TRUE(scheduler.capacity(second).fits(1'000'000));
  add(second, 7, "bc");
  EXPECT_TRUE(scheduler.capacity(second).fits(200));
  EXPECT_EQ(runAll(), "071823");
  EXPECT_EQ(scheduler.takeResumed(), TopicPartitions{first});
}

TEST_F(Scheduling, AStuckRecordDoesNotKeepItsPartitionPausedWhenThereIsRoom) {
  Scheduler& scheduler = make({.maxBufferedBytes = 900});
  add(first, 0, "a");
  start();
  EXPECT_TRUE(scheduler.capacity(first).fits(600));  // more than its share
  add(second, 0, "bbbbbbbb");
  EXPECT_TRUE(scheduler.pauseIfFull(first, 100));
  runAll();
  commit();
  EXPECT_EQ(scheduler.takeResumed(), TopicPartitions{first});
}

TEST_F(Scheduling, ADeadLetterIsFinishedOnlyByItsAcknowledgement) {
  Scheduler& scheduler = make({.retry = {.attempts = 1}, .deadLetterTopic = "dead"});
  add(first, 0, "aa");
  for (const bool isStored : {true, false}) {
    ASSERT_EQ(scheduler.fail(start(), failure, now), FailureAction::DeadLetter);
    PendingRecord& pending = *scheduler.startForward().pending;
    EXPECT_EQ(commit(), pending.offset);
    EXPECT_FALSE(scheduler.canStart());
    EXPECT_EQ(scheduler.onForwarded(pending, /*isDeadLetter=*/true, isStored),
              isStored ? FailureAction::Ignore : FailureAction::GiveUp);
    EXPECT_EQ(commit(), 1);
  }
}

TEST_F(Scheduling, OffsetsOfADeletedTopicAreNotCommittedForItsSuccessor) {
  make({});
  add(first, 2, "a");
  add(first, 0, "bcde");
  EXPECT_EQ(commit(), 0);
}

TEST_F(Scheduling, AResetIsCommittedOnlyAfterTheRecordsBeforeIt) {
  Scheduler& scheduler = make({});
  add(first, 2, "a");
  const OffsetMap reset{{first, {.offset = 9}}};
  EXPECT_FALSE(scheduler.isAnySafe(reset));
  EXPECT_EQ(scheduler.startCommit(reset, reset).offsets.at(first).offset, 2);
  runAll();
  EXPECT_TRUE(scheduler.isAnySafe(reset));
  scheduler.onCommitted(scheduler.startCommit(reset, reset).progress, reset);
  EXPECT_TRUE(scheduler.startCommit(reset).offsets.empty());
  EXPECT_EQ(scheduler.startCommit(reset, reset).offsets, reset) << "a second reset may be in a new topic";
}

TEST_F(Scheduling, ATimestampFarAheadWaitsNoLongerThanTheDelay) {
  EXPECT_EQ(timeUntilDue(INT64_MAX, 5000, 30s), 30s);
  EXPECT_EQ(timeUntilDue(6000, 5000, 30s), 1s);
  EXPECT_EQ(timeUntilDue(INT64_MIN, 5000, 30s), 0s);
}

}  // namespace
}  // namespace klamm::processing
