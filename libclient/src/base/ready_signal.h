#pragma once
// The descriptor that an application's event loop watches.

#include <memory>

#include "base/clock.h"

namespace klamm {

/// A descriptor that is readable from a given time on. On Linux it is a timerfd, so no thread has to signal a
/// deadline. Each call replaces the previous time and causes a new edge, which edge-triggered loops need.
///
/// Threading: any thread, or a signal handler.
class ReadySignal {
 public:
  static constexpr TimePoint kNow = TimePoint::min();
  static constexpr TimePoint kNever = TimePoint::max();

  /// Throws KafkaException when the process has no descriptor left.
  ReadySignal();
  ~ReadySignal();
  ReadySignal(const ReadySignal&) = delete;
  ReadySignal& operator=(const ReadySignal&) = delete;

  [[nodiscard]] int descriptor() const noexcept { return descriptor_; }
  void setReadyAt(TimePoint readyTime) noexcept;
  /// Stands in for watching the descriptor, which does not exist in virtual time. Returns false at the deadline.
  [[nodiscard]] bool waitInSimulation(TimePoint deadline) const noexcept;

 private:
  class Timer;

  int descriptor_ = -1;
  std::unique_ptr<Timer> timer_;  ///< null with a timerfd
  TimePoint simulatedAt_ = kNever;
};

}  // namespace klamm
