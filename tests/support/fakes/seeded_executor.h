#pragma once
// A disk worker that runs and completes jobs at seeded random times.

#include <algorithm>
#include <deque>
#include <memory>
#include <utility>

#include "base/random.h"
#include "net/loop.h"
#include "work/executor.h"

namespace klamm::disk_sim {

/// Runs jobs one at a time, like the real worker thread, but in virtual time. Other events may occur before a job, or
/// between a job and its completion. Threading: one thread.
class SeededExecutor final : public broker::Executor {
 public:
  SeededExecutor(net::Loop& loop, Random& random) : loop_(loop), random_(random) {}

  void run(Job job, Done done) override {
    queue_.push_back(std::make_unique<Item>(Item{std::move(job), std::move(done)}));
    if (queue_.size() == 1) begin();
  }
  /// Until `time`, each job may take up to half a second.
  void slowUntil(TimePoint time) noexcept { slowUntil_ = time; }
  /// Runs the queued jobs without their callbacks, because the loop has stopped.
  void finish() {
    for (const auto& item : std::exchange(queue_, {})) (void)item->job();
  }

 private:
  struct Item {
    Job job;
    Done done;
    Status outcome = {};
  };
  [[nodiscard]] Millis delay() const {
    if (loop_.now() < slowUntil_) return Millis(random_.below(500));
    return Millis(random_.below(4) == 0 ? random_.below(50) : random_.below(3));
  }
  void begin() {
    (void)loop_.schedule(loop_.now() + delay(), [this] { work(); });
  }
  void work() {
    if (queue_.empty()) return;
    std::unique_ptr<Item> item = std::move(queue_.front());
    item->outcome = item->job();
    queue_.pop_front();
    completedAt_ = std::max(completedAt_, loop_.now() + delay());
    (void)loop_.schedule(completedAt_, [item = std::move(item)] { item->done(std::move(item->outcome)); });
    if (!queue_.empty()) begin();
  }

  net::Loop& loop_;
  Random& random_;
  std::deque<std::unique_ptr<Item>> queue_;
  TimePoint completedAt_ = {};
  TimePoint slowUntil_ = {};
};

}  // namespace klamm::disk_sim
