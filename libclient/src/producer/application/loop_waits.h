#pragma once
// Waits that block no thread.

#include <atomic>
#include <functional>
#include <list>

#include "base/clock.h"
#include "net/loop.h"
#include "producer/application/alarm.h"

namespace klamm::producer {

/// Checks conditions on the I/O thread, as a blocked thread would after each wakeup. A loop that stops drops its waits.
///
/// Threading: any thread, except for run(). Conditions and continuations run on the loop, in the order of add().
class LoopWaits {
 public:
  struct Wait {
    std::function<bool()> condition;
    TimePoint deadline;
    std::function<void(bool isMet)> then;
    bool isPolled = false;  ///< the condition can change without a recheck()
  };

  explicit LoopWaits(net::Loop& loop) : loop_(loop), alarm_(loop, [this] { run(); }) {}

  void add(Wait wait);
  /// Schedules run(), unless nothing waits.
  void recheck();
  /// Ends the waits whose condition holds or whose deadline has passed. I/O thread only.
  void run();

 private:
  net::Loop& loop_;
  Alarm alarm_;
  std::list<Wait> waits_;  ///< I/O thread only
  std::atomic<bool> hasWaits_ = false;
};

}  // namespace klamm::producer
