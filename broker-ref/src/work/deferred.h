#pragma once
// Defers a function call. Repeated requests before it runs result in a single call.

#include <functional>
#include <utility>

#include "base/lifetime.h"
#include "work/timer.h"

namespace klamm::broker {

/// Nothing runs after destruction. Threading: the loop.
class Deferred {
 public:
  Deferred(net::Loop& loop, const std::function<void()>& work) : loop_(loop), work_(work), timer_(loop, work) {}

  /// Runs the function after the current task.
  void post() {
    if (std::exchange(isPosted_, true)) return;
    (void)loop_.post(lifetime_.guard([this] {
      isPosted_ = false;
      work_();
    }));
  }
  /// Runs the function at `deadline`, unless its timer is already set to an earlier time.
  void runBy(TimePoint deadline) {
    if (timer_.isSet() && due_ <= deadline) return;
    due_ = deadline;
    timer_.setAt(deadline);
  }
  void cancelTimer() { timer_.cancel(); }

 private:
  net::Loop& loop_;
  std::function<void()> work_;
  Timer timer_;
  TimePoint due_ = {};
  bool isPosted_ = false;
  Lifetime lifetime_;
};

}  // namespace klamm::broker
