#pragma once
// A wait that any thread or signal handler can interrupt.

#include <cstdint>

#include "base/clock.h"
#include "base/platform/thread_signal.h"

namespace klamm::net {

/// One thread waits and others signal. If no thread is waiting, the signal ends the next wait. Signals coalesce.
///
/// Threading: signal() from any thread and from a signal handler; the rest by one thread at a time.
class Wakeup {
 public:
  /// May throw KafkaException when the process has no descriptor left.
  explicit Wakeup(const Clock& clock = systemClock());
  Wakeup(const Wakeup&) = delete;
  Wakeup& operator=(const Wakeup&) = delete;

  /// Async-signal-safe.
  void signal() noexcept;
  /// Waits for a signal and consumes it. Returns false on timeout.
  bool waitUntil(TimePoint deadline) noexcept;
  /// Consumes a pending signal without waiting. Returns true if there was one.
  bool consume() noexcept;

 private:
  const Clock& clock_;
  platform::ThreadSignal event_;
  bool isSignalled_ = false;  ///< replaces the event in a simulation, whose threads run one at a time
};

}  // namespace klamm::net
