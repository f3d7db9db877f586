#include "producer/application/alarm.h"

#include <utility>

namespace klamm::producer {

Alarm::Alarm(net::Loop& loop, std::function<void()> ring)
    : loop_(loop), ring_(std::move(ring)), post_(loop, [this] { ringOrArm(); }) {}

void Alarm::ringAt(TimePoint deadline) {
  const std::int64_t wanted = deadline.time_since_epoch().count();
  std::int64_t earliest = earliest_.load(std::memory_order_acquire);
  do {
    if (earliest <= wanted) return;
  } while (!earliest_.compare_exchange_weak(earliest, wanted, std::memory_order_acq_rel));
  if (loop_.runsHere()) {
    arm();
    return;
  }
  try {
    post_.postBy(deadline);
  } catch (...) {  // the timer was not set, so later calls must not rely on it
    std::int64_t mine = wanted;
    earliest_.compare_exchange_strong(mine, earliest, std::memory_order_acq_rel);
    throw;
  }
}

void Alarm::ringOrArm() {
  if (earliest_.load(std::memory_order_acquire) > loop_.now().time_since_epoch().count()) {
    arm();
    return;
  }
  loop_.cancel(timer_);
  ring();
}

void Alarm::ring() {
  earliest_.store(kNever, std::memory_order_release);
  ring_();
}

/// Sets the timer to the earliest requested time, which may have changed since this call was posted.
void Alarm::arm() {
  const std::int64_t earliest = earliest_.load(std::memory_order_acquire);
  loop_.cancel(timer_);
  if (earliest == kNever) return;  // already rang
  try {
    timer_ = loop_.schedule(TimePoint(Duration(earliest)), [this] { ring(); });
  } catch (...) {  // as above: a send() in a callback runs on the loop, and survives this
    earliest_.store(kNever, std::memory_order_release);
    throw;
  }
}

}  // namespace klamm::producer
