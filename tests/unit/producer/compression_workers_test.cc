// The workers are real threads, and the test's thread acts as the I/O thread.

#include "producer/application/compression_workers.h"

#include <gmock/gmock.h>

#include <atomic>
#include <future>
#include <system_error>
#include <thread>

#include "unit/producer/compression_harness.h"

namespace klamm::producer {
namespace {

/// Lets several threads read a ManualClock while it does not tick.
class SharedClock final : public Clock {
 public:
  explicit SharedClock(const klamm::test::ManualClock& clock) : clock_(clock) {}
  [[nodiscard]] TimePoint now() const noexcept override { return clock_.tick == 0ms ? clock_.peek() : clock_.now(); }
  [[nodiscard]] TimePoint coarseNow() const noexcept override { return clock_.coarseNow(); }
  [[nodiscard]] BootTime bootTime() const noexcept override { return clock_.bootTime(); }
  [[nodiscard]] std::int64_t wallMillis() const noexcept override { return clock_.wallMillis(); }

 private:
  const klamm::test::ManualClock& clock_;
};

class Workers : public CompressionHarness {
 protected:
  Workers() {
    producerClock = &sharedClock;
    settings.bufferMemory = 160'000;  // a share is about twelve batches
    // The workers read the real time. This keeps a heavy load from ending.
    clock.advance(systemClock().now() - clock.now() + std::chrono::hours(1));
  }
  void startWorkers(bool isHeavy) {
    start();
    if (isHeavy) makeHeavy(compressor(), clock);
    workers.emplace(
        compressor(), settings, systemClock(),
        Log([this](LogLevel, std::string_view line) { warnings.emplace_back(line); }, LogLevel::Warn),
        [this] { onWake(); }, [this](std::function<void()> run) { return onStart(std::move(run)); });
  }
  /// Adds that many jobs.
  void fill(int jobs) {
    for (int i = 0; i <= jobs; ++i) ASSERT_TRUE(append(value('x')));
    workers->notify();
  }
  /// Serves each wakeup until the condition holds.
  void serveUntil(const std::function<bool()>& holds) {
    const TimePoint deadline = systemClock().now() + 60s;
    while (!holds()) {
      ASSERT_LT(systemClock().now(), deadline);
      if (isWoken.exchange(false))
        workers->serve();
      else
        std::this_thread::sleep_for(1ms);
    }
  }
  [[nodiscard]] std::ptrdiff_t compressed() {
    const SpinGuard guard(lastAppended.queue->lock);
    return std::ranges::count_if(lastAppended.queue->batches,
                                 [](const auto& batch) { return batch->builder.isCompressed(); });
  }

  void onWake() {
    const bool isWorker = std::this_thread::get_id() != testThread;
    if (isWorker && failsWake.exchange(false)) throw std::bad_alloc();
    if (isWorker) ++workerWakes;
    isWoken = true;
    if (isWorker && gate.valid()) std::shared_future(gate).wait();
  }
  Thread onStart(std::function<void()> run) {
    ++starts;
    if (failsStart) throw std::system_error(EAGAIN, std::generic_category());
    return startThread([this, run = std::move(run)] {
      run();
      ++ends;
    });
  }

  const SharedClock sharedClock{clock};
  const std::thread::id testThread = std::this_thread::get_id();
  std::atomic<bool> isWoken = false, failsWake = false;
  std::atomic<int> workerWakes = 0, ends = 0;
  std::shared_future<void> gate;  ///< if set, workers wait for it when they wake the loop
  int starts = 0;
  bool failsStart = false;
  std::optional<CompressionWorkers> workers;
};

TEST_F(Workers, UnderLightLoadTheIoThreadRunsOneShareAtATime) {
  startWorkers(/*isHeavy=*/false);
  fill(30);
  EXPECT_EQ(compressed(), 0) << "notify() should not compress";
  ASSERT_TRUE(isWoken.exchange(false));
  workers->serve();
  EXPECT_EQ(compressed(), 12);
  serveUntil([&] { return compressed() == 30; });
  EXPECT_EQ(starts, 0);
}

TEST_F(Workers, OneWorkerIsEnoughForLessThanAShare) {
  startWorkers(/*isHeavy=*/true);
  fill(5);
  EXPECT_EQ(starts, 0) << "notify() should not start a thread";
  serveUntil([&] { return compressed() == 5 && workerWakes > 0; });
  EXPECT_EQ(starts, 1);
}

TEST_F(Workers, ABacklogStartsAllThatAreAllowedAndNoMore) {
  std::promise<void> opened;
  gate = opened.get_future().share();
  startWorkers(/*isHeavy=*/true);
  fill(100);
  serveUntil([&] { return workerWakes == 3; });
  workers->serve();
  EXPECT_GT(compressor().waitingBytes(), 0U);
  EXPECT_EQ(starts, 3);
  opened.set_value();
  serveUntil([&] { return compressed() == 100; });
}

TEST_F(Workers, AnIdleWorkerEndsAndIsReplacedWhenNeeded) {
  settings.compressionThreads = 1;
  startWorkers(/*isHeavy=*/true);
  fill(1);
  serveUntil([&] { return ends == 1; });
  fill(0);
  serveUntil([&] { return compressed() == 2; });
  EXPECT_EQ(starts, 2);
}

TEST_F(Workers, TheIoThreadCompressesIfNoThreadCanStart) {
  failsStart = true;
  startWorkers(/*isHeavy=*/true);
  fill(30);
  serveUntil([&] { return compressed() == 30; });
  EXPECT_EQ(starts, 1) << "should back off";
  EXPECT_THAT(warnings, ::testing::ElementsAre(::testing::HasSubstr("cannot start a thread for compression")));
}

TEST_F(Workers, AWorkerRepeatsAWakeupThatHasFailed) {
  failsWake = true;
  startWorkers(/*isHeavy=*/true);
  fill(1);
  serveUntil([&] { return workerWakes == 1; });
  EXPECT_FALSE(failsWake);
}

TEST_F(Workers, StopEndsThemAllAndStartsNoMore) {
  startWorkers(/*isHeavy=*/true);
  fill(100);
  serveUntil([&] { return starts > 0; });
  sender->abort({ErrorCode::Closed});
  workers->stop();
  EXPECT_EQ(ends, starts);
  EXPECT_EQ(accumulator->pool().available(), static_cast<std::int64_t>(settings.bufferMemory));
  fill(30);
  workers->serve();
  EXPECT_EQ(ends, starts);
}

}  // namespace
}  // namespace klamm::producer
