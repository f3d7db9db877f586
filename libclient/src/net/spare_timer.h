#pragma once
// Frees a client's spare buffers when it has become idle.

#include <chrono>
#include <functional>
#include <utility>

#include "base/spare_context.h"
#include "net/loop.h"

namespace klamm::net {

/// Frees the codecs' contexts, kIdleTime after the last restart(). It then sets no further timer. The loop frees its
/// spare frames by itself.
/// Threading: the loop's thread, except for the constructor. Stop the loop before destroying the timer.
class SpareTimer {
 public:
  static constexpr Duration kIdleTime = std::chrono::seconds(10);

  /// `freeOthers` frees the client's other spare buffers.
  explicit SpareTimer(Loop& loop, std::function<void()> freeOthers = {})
      : loop_(loop), freeOthers_(std::move(freeOthers)) {}
  SpareTimer(const SpareTimer&) = delete;
  SpareTimer& operator=(const SpareTimer&) = delete;

  /// Call this when the client has handled records. It usually only reads the coarse clock.
  void restart() {
    due_ = loop_.clock().coarseNow() + kIdleTime;
    if (!isScheduled_) schedule();
  }

 private:
  void schedule() {
    loop_.schedule(due_, [this] { onTimer(); });
    isScheduled_ = true;
  }
  void onTimer() {
    isScheduled_ = false;
    if (loop_.now() < due_) {
      schedule();
      return;
    }
    SpareContexts::freeAll();
    if (freeOthers_) freeOthers_();
  }

  Loop& loop_;
  const std::function<void()> freeOthers_;
  TimePoint due_ = {};
  bool isScheduled_ = false;
};

}  // namespace klamm::net
