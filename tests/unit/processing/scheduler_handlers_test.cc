// Batches, outages and pauses: a scheduler with instant handlers, in virtual time.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <set>
#include <stdexcept>
#include <string>
#include <vector>

#include "processing/scheduler.h"

namespace klamm::processing::handlers_test {
namespace {

using namespace std::chrono_literals;
using detail::Verdict;
using Offsets = std::vector<std::int64_t>;
using testing::ElementsAre;
using testing::IsEmpty;

Offsets offsetsOf(const Batch& batch) {
  Offsets offsets;
  for (const PendingRecord* pending : batch.records) offsets.push_back(pending->offset);
  return offsets;
}

class Handling : public testing::Test {
 protected:
  using Handler = std::function<Verdict(const Offsets&)>;

  void make(Options options, BatchLimits limits = detail::ParallelBackend::kSingleRecords) {
    options.deadLetterTopic = "dead";
    scheduler_ = std::make_unique<Scheduler>(options, *random_);
    scheduler_->setBatchLimits(limits);
    for (const int index : {0, 1}) scheduler_->assign({"t", index}, std::make_shared<const Stage>(Stage{"t", "t"}));
    scheduler_->advance(now);
  }
  Scheduler& scheduler() { return *scheduler_; }

  /// Adds `count` records that take turns among `keys` keys, or have none. All partitions draw from one series of
  /// offsets.
  void add(int count, int keys, int partition = 0) {
    std::list<PendingRecord> records;
    for (int i = 0; i < count; ++i) {
      const std::int64_t lane = keys == 0 ? 0 : 1 + (partition * 1000) + ((next_ + i) % keys);
      records.push_back({.offset = next_ + i, .bytes = 100, .lane = static_cast<std::uint64_t>(lane)});
    }
    scheduler_->advance(now);
    scheduler_->admit({"t", partition}, next_, next_ + count, std::move(records));
    next_ += count;
  }

  Batch& start() {
    if (!scheduler_->canStart()) throw std::logic_error("no batch can start");
    return scheduler_->start();
  }

  /// Calls the handler for that long. Each call takes `callTime`.
  void play(Duration time, const Handler& handler, Duration callTime = {}) {
    const TimePoint end = now + time;
    while (now < end) {
      scheduler_->advance(now);
      if (scheduler_->canStart())
        call(handler, callTime);
      else
        now = std::min(end, scheduler_->advance(now));
    }
  }

  static Handler failsFor(std::set<std::int64_t> bad, Verdict verdict = Verdict::Failed) {
    return [bad = std::move(bad), verdict](const Offsets& offsets) {
      const bool hasBad = std::ranges::any_of(offsets, [&](std::int64_t offset) { return bad.contains(offset); });
      return hasBad ? verdict : Verdict::Succeeded;
    };
  }
  static Verdict up(const Offsets& /*offsets*/) { return Verdict::Succeeded; }
  static Verdict down(const Offsets& /*offsets*/) { return Verdict::Failed; }

  TimePoint now{1h};
  Duration postponement = 1min;
  std::vector<Offsets> calls;
  Offsets handled;
  Offsets dead;

 private:
  void call(const Handler& handler, Duration callTime) {
    Batch& batch = scheduler_->start();
    calls.push_back(offsetsOf(batch));
    const Verdict verdict = handler(calls.back());
    now += callTime;
    if (verdict == Verdict::Succeeded) {
      handled.append_range(calls.back());
      scheduler_->succeed(batch);
    } else if (scheduler_->fail(batch, {.verdict = verdict, .pause = postponement}, now) ==
               Scheduler::FailureAction::DeadLetter) {
      PendingRecord& pending = *scheduler_->startForward().pending;
      dead.push_back(pending.offset);
      static_cast<void>(scheduler_->onForwarded(pending, /*isDeadLetter=*/true, /*isStored=*/true));
    }
  }

  std::unique_ptr<Random> random_ = seededRandom(1);
  std::unique_ptr<Scheduler> scheduler_;
  std::int64_t next_ = 0;
};

// ---- batches --------------------------------------------------------------------------------------------------------

TEST_F(Handling, ABatchEndsAtItsSizeOrAfterItsTime) {
  make({}, {.maxRecords = 4, .maxWait = 100ms});
  add(5, 1);
  play(50ms, up);
  add(1, 1);
  add(1, 1, /*partition=*/1);
  play(49ms, up);
  EXPECT_THAT(calls, ElementsAre(Offsets{0, 1, 2, 3}));
  play(2ms, up);
  EXPECT_THAT(calls, ElementsAre(Offsets{0, 1, 2, 3}, Offsets{4, 5, 6}));
}

TEST_F(Handling, ABatchThatWaitsWakesThePollingThread) {
  make({}, {.maxRecords = 4, .maxWait = 100ms});
  add(1, 1);
  EXPECT_FALSE(scheduler().canStart());
  EXPECT_TRUE(scheduler().takeNeedsPoll());
  EXPECT_EQ(scheduler().advance(now), now + 100ms);
  EXPECT_FALSE(scheduler().takeNeedsPoll());
}

TEST_F(Handling, BatchesThatRunAtOnceShareNoKey) {
  make({}, {.maxRecords = 4, .maxWait = 0ms});
  add(9, 3);
  Batch& first = start();
  EXPECT_THAT(offsetsOf(first), ElementsAre(0, 1, 3, 6));
  EXPECT_THAT(offsetsOf(start()), ElementsAre(2, 5, 8));
  EXPECT_FALSE(scheduler().canStart());
  scheduler().succeed(first);
  EXPECT_THAT(offsetsOf(start()), ElementsAre(4, 7));
}

TEST_F(Handling, AFailedBatchIsRetriedAndThenHalvedInOrder) {
  make({.retry = {.attempts = 2}}, {.maxRecords = 8, .maxWait = 0ms});
  add(10, 1);
  play(1s, failsFor({2}));
  const Offsets all{0, 1, 2, 3, 4, 5, 6, 7};
  EXPECT_THAT(calls, ElementsAre(all, all, Offsets{0, 1, 2, 3}, Offsets{0, 1}, Offsets{2, 3}, Offsets{2}, Offsets{2},
                                 Offsets{3, 4, 5, 6, 7, 8, 9}));
  EXPECT_THAT(dead, ElementsAre(2));
}

TEST_F(Handling, AHalfHoldsItsKeysWhileItWaits) {
  make({.retry = {.attempts = 1}}, {.maxRecords = 4, .maxWait = 0ms});
  add(4, 4);
  EXPECT_EQ(scheduler().fail(start(), {.verdict = Verdict::Failed}, now), Scheduler::FailureAction::Halve);
  add(4, 4);
  Batch& first = start();
  EXPECT_THAT(offsetsOf(first), ElementsAre(0, 1));
  EXPECT_FALSE(scheduler().canStart());
  scheduler().succeed(first);
  EXPECT_THAT(offsetsOf(start()), ElementsAre(2, 3));
  EXPECT_THAT(offsetsOf(start()), ElementsAre(4, 5));
}

TEST_F(Handling, ARejectedBatchIsHalvedAtOnce) {
  make({}, {.maxRecords = 1000, .maxWait = 0ms});
  add(1000, 20);
  play(1ns, failsFor({7, 500}, Verdict::Rejected));
  EXPECT_THAT(dead, ElementsAre(7, 500));
  EXPECT_EQ(handled.size(), 998U);
  EXPECT_LT(calls.size(), 50U);
}

TEST_F(Handling, ABadRecordInABatchOfAllKeysIsNoOutage) {
  make({}, {.maxRecords = 1000, .maxWait = 0ms});
  add(1000, 20);
  play(4s, failsFor({0}));
  EXPECT_THAT(dead, ElementsAre(0));
  EXPECT_EQ(handled.size(), 999U);
  EXPECT_LT(calls.size(), 40U);
}

TEST_F(Handling, LosingOnePartitionAbandonsTheBatchAndRepeatsItsOtherRecords) {
  make({}, {.maxRecords = 4, .maxWait = 0ms});
  add(2, 1);
  add(2, 1, /*partition=*/1);
  Batch& batch = start();
  scheduler().drain({{"t", 0}});
  EXPECT_FALSE(scheduler().isDrained());
  EXPECT_THAT(scheduler().abandon(), ElementsAre(batch.stop));
  scheduler().succeed(batch);
  EXPECT_EQ(scheduler().counts().processed, 0);
  play(1s, up);
  EXPECT_THAT(calls, ElementsAre(Offsets{2, 3}));
  EXPECT_EQ(scheduler().counts().bytes, 0);
}

TEST_F(Handling, ARevocationTakesItsRecordsOutOfABatchThatWaitsOrFails) {
  make({}, {.maxRecords = 2, .maxWait = 0ms});
  add(2, 0);
  add(2, 0, /*partition=*/1);
  Batch& waiting = start();
  Batch& running = start();
  static_cast<void>(scheduler().fail(waiting, {.verdict = Verdict::Failed}, now));
  scheduler().drain({{"t", 0}});
  static_cast<void>(scheduler().fail(running, {.verdict = Verdict::Failed}, now));
  EXPECT_TRUE(scheduler().isDrained());
  EXPECT_THAT(scheduler().abandon(), IsEmpty());
  play(1s, up);
  EXPECT_THAT(handled, testing::UnorderedElementsAre(2, 3));
}

// ---- outages --------------------------------------------------------------------------------------------------------

TEST_F(Handling, AnOutageIsProbedInTurnsAndMakesNoDeadLetter) {
  make({});
  add(200, 20);
  play(1s, down);
  EXPECT_TRUE(scheduler().isOutage());
  calls.clear();
  play(85s, down);
  EXPECT_THAT(calls.size(), testing::AllOf(testing::Gt(15U), testing::Le(20U)));
  EXPECT_EQ(std::set(calls.begin(), calls.end()).size(), calls.size());
  play(6s, up);
  EXPECT_FALSE(scheduler().isOutage());
  EXPECT_EQ(handled.size(), 200U);
}

TEST_F(Handling, OneProbeRunsAtATimeUnlessItNeverReturns) {
  make({});
  add(20, 0);
  play(1s, down);
  now += 5s;
  scheduler().advance(now);
  start();
  scheduler().advance(now + 59s);
  EXPECT_FALSE(scheduler().canStart());
  scheduler().advance(now + 60s);
  EXPECT_TRUE(scheduler().canStart());
}

TEST_F(Handling, AnOutageMakesNoDeadLetterWhateverTheBatchesAndTheTimeOfAFailure) {
  for (const int size : {1, 7, 1000}) {
    for (const Duration callTime : {0ms, 50ms, 3000ms}) {
      SCOPED_TRACE(testing::Message() << size << " records, " << callTime);
      make({}, {.maxRecords = size});
      add(20'000, 20);
      play(4min, down, callTime);
      EXPECT_TRUE(scheduler().isOutage());
      play(6s, up);
      EXPECT_THAT(dead, IsEmpty());
      EXPECT_EQ(scheduler().counts().processed, 20'000);
    }
  }
}

TEST_F(Handling, HalvingDoesNotHideAnOutage) {
  make({}, {.maxRecords = 1000});
  add(50'000, 0);
  play(1min, down, 1ms);
  EXPECT_LT(calls.size(), 1000U);
}

TEST_F(Handling, APostponedRecordDoesNotTakeEveryProbe) {
  postponement = 1s;
  for (const int rank : {0, 20}) {  // the oldest one that has failed, and a new one
    make({.retry = {.outagePause = 20s}});
    calls.clear();
    add(20, 0);
    play(10s, down);
    const std::int64_t postponed = calls.front().front() + rank;
    add(1, 0);
    play(20s, [=](const Offsets& offsets) { return offsets[0] == postponed ? Verdict::Postponed : Verdict::Failed; });
    play(20s, failsFor({postponed}, Verdict::Postponed));
    EXPECT_EQ(scheduler().counts().buffered, 1) << rank;
  }
}

TEST_F(Handling, WithoutAnySuccessOneRecordIsGivenUpAfterAPauseThatDoubles) {
  make({});
  add(100, 0);
  for (const auto pause : {5min, 10min, 20min, 40min, 60min, 60min}) {
    const std::size_t before = dead.size();
    const TimePoint from = now;
    while (dead.size() == before) play(1s, down);
    EXPECT_EQ(dead.size(), before + 1);
    EXPECT_GE(now - from, pause - 1s);
    EXPECT_LE(now - from, pause + 30s);
  }
}

TEST_F(Handling, AFewBadRecordsGoAsQuicklyAsTheirRetries) {
  make({});
  add(2, 0);
  play(1800ms, down);
  EXPECT_THAT(dead, testing::UnorderedElementsAre(0, 1));
  EXPECT_EQ(calls.size(), 10U);
}

TEST_F(Handling, AnOutageOfOneKeyCostsFewRecords) {
  make({});
  add(1000, 1);
  play(1min, down);
  EXPECT_THAT(dead.size(), testing::AllOf(testing::Ge(3U), testing::Le(9U)));
}

TEST_F(Handling, AnOutageCostsThreeRecordsWithOneAttempt) {
  make({.retry = {.attempts = 1}});
  add(300, 0);
  play(4min, down);
  play(6s, up);
  EXPECT_THAT(dead, ElementsAre(0, 1, 2));
  EXPECT_EQ(handled.size(), 297U);
}

TEST_F(Handling, ManyBadRecordsAmongGoodOnesGetTheirUsualAttempts) {
  make({});
  add(50, 0);
  const auto onlyNewOnes = [](const Offsets& offsets) {
    return offsets[0] < 50 ? Verdict::Failed : Verdict::Succeeded;
  };
  for (int i = 0; i < 200; ++i) {
    add(1, 0);
    play(10ms, onlyNewOnes);
  }
  EXPECT_EQ(dead.size(), 50U);
  EXPECT_EQ(calls.size(), 200U + (50 * 5));
}

TEST_F(Handling, ARejectionIsImmediateAndEndsNoOutage) {
  make({});
  add(20, 0);
  play(10s, down);
  add(5, 0);
  play(6s, [](const Offsets& offsets) { return offsets[0] < 20 ? Verdict::Failed : Verdict::Rejected; });
  EXPECT_THAT(dead, testing::UnorderedElementsAre(20, 21, 22, 23, 24));
  EXPECT_TRUE(scheduler().isOutage());
}

TEST_F(Handling, EveryFailureCountsWithRetryTopicsOrWithoutAPause) {
  for (const Options& options : {Options{.retryTopics = {1s}}, Options{.retry = {.outagePause = 0ms}}}) {
    make(options);
    dead.clear();
    add(100, 0);
    play(2s, down);
    EXPECT_EQ(dead.size(), 100U);
  }
}

// ---- postponing and pausing -----------------------------------------------------------------------------------------

TEST_F(Handling, APostponedBatchWaitsAndUsesNoAttempt) {
  make({.retry = {.attempts = 1}}, {.maxRecords = 2, .maxWait = 0ms});
  add(3, 1);
  play(10min, failsFor({0}, Verdict::Postponed));
  EXPECT_EQ(calls, std::vector(10, Offsets{0, 1}));
  scheduler().advance(now);
  EXPECT_EQ(start().number, 1);
}

TEST_F(Handling, NothingStartsWhileTheApplicationHasPaused) {
  make({});
  add(2, 0);
  Batch& taken = start();
  scheduler().suspend(true);
  EXPECT_FALSE(scheduler().mayStillStart(taken));
  scheduler().putBack(taken);
  play(1h, up);
  EXPECT_THAT(calls, IsEmpty());
  scheduler().suspend(false);
  play(1s, up);
  EXPECT_THAT(handled, ElementsAre(0, 1));
}

}  // namespace
}  // namespace klamm::processing::handlers_test
