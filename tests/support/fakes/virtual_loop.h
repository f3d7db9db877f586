#pragma once
// A loop whose time advances only when the test advances it.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <utility>

#include "net/loop.h"
#include "support/fakes/manual_clock.h"

namespace klamm::test {

/// Runs posted tasks on request, and timers as the test advances time:
///
///     loop.runPosted();            // until no task is left
///     loop.advance(Millis(50));    // runs each due timer at its own time, and the tasks that it posts
///
/// Threading: the test's thread.
class VirtualLoop : public net::Loop {
 public:
  enum Timing : std::uint8_t {
    Exact,      ///< time starts at zero, and timers run at exactly their time
    Realistic,  ///< time starts at one minute, and advance() rounds up to milliseconds, as a system timer would
  };

  VirtualLoop() = default;
  explicit VirtualLoop(Timing timing) : timing_(timing) {}
  /// Uses `clock` instead of virtual time. Drive such a loop with runOne() and runTimer().
  explicit VirtualLoop(const Clock& clock) : clock_(&clock) {}

  void run() override { runPosted(); }
  void stop() override {}
  bool post(net::Task task) override {
    posted_.push_back(std::move(task));
    return true;
  }
  net::TimerId schedule(TimePoint when, net::Task task) override {
    ++lastTimer_;
    timers_.emplace(std::pair(when, lastTimer_), std::move(task));
    return lastTimer_;
  }
  void cancel(net::TimerId timer) override {
    const auto isIt = [timer](const auto& entry) { return entry.first.second == timer; };
    if (const auto found = std::find_if(timers_.begin(), timers_.end(), isIt); found != timers_.end())
      timers_.erase(found);
  }
  [[nodiscard]] bool runsHere() const noexcept override { return !elsewhere_; }
  [[nodiscard]] const Clock& clock() const noexcept override { return *clock_; }

  /// Runs the oldest posted task. Returns false if there is none.
  bool runOne() {
    if (posted_.empty()) return false;
    net::Task task = std::move(posted_.front());
    posted_.pop_front();
    task();
    return true;
  }
  /// Runs the earliest timer if it is due at `time`. Returns false otherwise.
  bool runTimer(TimePoint time) {
    if (timers_.empty() || nextTimer() > time) return false;
    timers_.extract(timers_.begin()).mapped()();
    return true;
  }
  void runPosted() {
    while (runOne()) {
    }
  }
  /// Imitates one iteration of a busy loop: one posted task, then the due timers. Returns false if nothing was posted.
  bool runRound() {
    const bool ran = runOne();
    runTimers(virtual_.peek());
    return ran;
  }
  /// Advances time, running each timer when it is due.
  void advance(Duration by) {
    const TimePoint until = virtual_.peek() + by;
    runPosted();
    while (!timers_.empty() && nextTimer() <= until) {
      moveTo(nextTimer());
      runTimer(until);
      runPosted();
    }
    moveTo(until);
  }
  /// Advances time in one step, as if the loop had stalled. Then runs the due timers and the posted tasks.
  void jump(Duration by) {
    virtual_.advance(by);
    runTimers(virtual_.peek());
    runPosted();
  }

  [[nodiscard]] std::size_t timers() const noexcept { return timers_.size(); }
  [[nodiscard]] TimePoint nextTimer() const {
    return timers_.empty() ? TimePoint::max() : timers_.begin()->first.first;
  }
  /// Moves only the boot time, as a machine finds it when it wakes from sleep.
  void wakeAfter(Duration time) noexcept { virtual_.suspended += time; }
  /// Advances time by `tick` on each clock read, to simulate the work between reads.
  void setTick(Duration tick) noexcept { virtual_.tick = tick; }
  /// Pretends that later calls come from another thread.
  void playAnotherThread(bool elsewhere) noexcept { elsewhere_ = elsewhere; }

 private:
  void runTimers(TimePoint time) {
    while (runTimer(time)) {
    }
  }
  void moveTo(TimePoint to) {
    if (to <= virtual_.peek()) return;
    const Duration step = to - virtual_.peek();
    virtual_.advance(timing_ == Realistic ? Duration(std::chrono::ceil<Millis>(step)) : step);
  }

  Timing timing_ = Exact;
  ManualClock virtual_{timing_ == Realistic ? ManualClock::kStart : TimePoint()};
  const Clock* clock_ = &virtual_;
  std::deque<net::Task> posted_;
  std::map<std::pair<TimePoint, net::TimerId>, net::Task> timers_;
  net::TimerId lastTimer_ = 0;
  bool elsewhere_ = false;
};

}  // namespace klamm::test
