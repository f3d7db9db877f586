#pragma once
// An event loop timer that any thread can set.

#include <atomic>
#include <cstdint>
#include <functional>

#include "base/clock.h"
#include "net/delayed_post.h"
#include "net/loop.h"

namespace klamm::producer {

/// Rings once, at the earliest time requested since it last rang. Later times are dropped and must be requested again.
///
///     ringAt(30) from another thread -> posted | ringAt(10) on the loop -> timer at 10 | posted task
///         -> the timer stays at 10
///
/// Threading: any thread may call ringAt(). `ring` runs on the loop. Stop the loop before destroying the alarm.
class Alarm {
 public:
  Alarm(net::Loop& loop, std::function<void()> ring);

  void ringAt(TimePoint deadline);

 private:
  static constexpr std::int64_t kNever = INT64_MAX;
  void arm();
  void ringOrArm();
  void ring();

  net::Loop& loop_;
  const std::function<void()> ring_;
  std::atomic<std::int64_t> earliest_ = kNever;  ///< nanoseconds of the steady clock
  net::TimerId timer_ = 0;                       ///< loop thread only
  net::DelayedPost post_;
};

}  // namespace klamm::producer
