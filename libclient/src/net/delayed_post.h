#pragma once
// Posts a task without waking the loop before the task is needed.

#include <functional>
#include <memory>

#include "base/clock.h"
#include "net/loop.h"

namespace klamm::net {

/// Another thread cannot schedule a timer. Posting a task that does so would wake the loop twice.
/// Threading: any thread may call postBy(). Stop the loop before destroying this, and destroy the loop afterwards.
class DelayedPost {
 public:
  /// `task` runs on the loop, and must tolerate running early or too often.
  DelayedPost(Loop& loop, std::function<void()> task);
  ~DelayedPost();
  DelayedPost(const DelayedPost&) = delete;
  DelayedPost& operator=(const DelayedPost&) = delete;

  /// Runs the task at `deadline` or sooner. It runs at once if an earlier call is still pending, or in a simulation.
  void postBy(TimePoint deadline);

 private:
  struct Timer;

  Loop& loop_;
  const std::function<void()> task_;
  std::unique_ptr<Timer> timer_;  ///< null unless the loop is Asio's
};

}  // namespace klamm::net
