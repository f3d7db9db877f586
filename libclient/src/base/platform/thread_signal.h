#pragma once
// The platform layer's futex (see system.h).

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>

#include "base/platform/event.h"

namespace klamm::platform {

/// Like Event, but without a descriptor for others to watch. On Linux, only sleeping and waking a sleeping thread take
/// a system call. The portable form is an Event.
/// Threading: signal() from any thread or a signal handler; the rest by one thread at a time.
class ThreadSignal {
 public:
  /// The portable form throws KafkaException when the process has no descriptor left.
  ThreadSignal();

  /// Never blocks, and preserves errno.
  void signal() noexcept;
  /// Consumes all signals. Returns true if there were any.
  bool consume() noexcept;
  /// Waits until there is a signal or the timeout ends. May return early.
  void wait(std::chrono::nanoseconds timeout) noexcept;

 private:
  enum State : std::uint32_t { kClear, kSignalled, kSleeping };

  std::atomic<State> state_{kClear};
  std::optional<Event> event_;
};

}  // namespace klamm::platform
