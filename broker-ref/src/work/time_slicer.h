#pragma once
// Runs long operations on the loop, a few milliseconds at a time.

#include <chrono>
#include <cstddef>
#include <deque>
#include <memory>
#include <type_traits>
#include <utility>

#include "base/check.h"
#include "base/clock.h"
#include "base/lifetime.h"
#include "base/make_derived.h"
#include "net/loop.h"

namespace klamm::broker {

/// Runs work in steps, so that a request with 100,000 entries does not delay other clients.
///
///     slicer.run([call = std::move(call)]() mutable { return call.step(); });   // true: call again
///
///     round of the loop:   | sockets, timers | A A A A B B B B A A |   queued operations take turns and share
///     next round:          | sockets, timers | B B B B A A A A B   |   one slice
///
/// Small work is done before run() returns: nothing is allocated or posted. Each step should take well below a
/// millisecond.
///
/// Threading: the loop's thread.
class TimeSlicer {
 public:
  /// Total time for queued work per loop iteration. Other work and overrunning steps add to this, and no request should
  /// wait more than 20 ms.
  static constexpr auto kSlice = std::chrono::milliseconds(1);
  /// Time for one operation before switching to the next. Also limits a new operation's first run if others are queued.
  static constexpr auto kTurn = std::chrono::microseconds(300);

  explicit TimeSlicer(net::Loop& loop) noexcept : loop_(loop) {}
  TimeSlicer(const TimeSlicer&) = delete;
  TimeSlicer& operator=(const TimeSlicer&) = delete;

  /// Calls `step` until it returns false. If it outlasts the first slice, it is moved to a queue and continues after
  /// run() returns. Its onPostponed() member, if any, is called after the move.
  template <class Step>
  void run(Step step) {
    if (!step()) return;
    const TimePoint until = loop_.now() + (waiting_.empty() ? Duration(kSlice) : Duration(kTurn));
    while (step()) {
      if (loop_.now() < until) continue;
      if (closed_) return;
      waiting_.push_back(makeDerived<Work, QueuedWork<Step>>(std::move(step)));
      post();
      return;
    }
  }

  /// Returns the number of queued operations.
  [[nodiscard]] std::size_t waiting() const noexcept { return waiting_.size(); }
  /// Drops the queued work at shutdown.
  void close() {
    closed_ = true;
    const auto dropped = std::exchange(waiting_, {});
  }

 private:
  struct Work {
    virtual ~Work() = default;
    virtual bool step() = 0;
  };
  template <class Step>
  struct QueuedWork final : Work {
    explicit QueuedWork(Step&& moved) : nextStep(std::move(moved)) {
      if constexpr (requires { nextStep.onPostponed(); }) nextStep.onPostponed();
    }
    bool step() override { return nextStep(); }
    Step nextStep;
  };

  void post() {
    if (std::exchange(posted_, true)) return;
    (void)loop_.post(lifetime_.guard([this] {
      posted_ = false;
      work();
    }));
  }

  void work() {
    KLAMM_CHECK(!closed_ || waiting_.empty());
    TimePoint now = loop_.now();
    const TimePoint until = now + kSlice;
    while (!waiting_.empty() && now < until) {
      std::unique_ptr<Work> next = std::move(waiting_.front());
      waiting_.pop_front();
      const TimePoint turnEnds = now + kTurn;
      bool more = true;
      while (more && now < turnEnds) {
        more = next->step();
        now = loop_.now();
      }
      if (more && !closed_) waiting_.push_back(std::move(next));
    }
    if (!waiting_.empty()) post();
  }

  net::Loop& loop_;
  std::deque<std::unique_ptr<Work>> waiting_;
  bool posted_ = false;
  bool closed_ = false;
  Lifetime lifetime_;
};

}  // namespace klamm::broker
