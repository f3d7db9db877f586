#pragma once
// The time interface. Cores take the time as an argument; only drivers hold a Clock.

#include <klamm/bytes.h>

#include <chrono>
#include <cstdint>

namespace klamm {

/// Monotonic time for timeouts, backoff and linger. In nanoseconds, and comparable only within one process.
using TimePoint = std::chrono::steady_clock::time_point;
using Duration = std::chrono::steady_clock::duration;
/// Like TimePoint, but it also counts the time for which the machine was suspended. No timer can wait for one.
using BootTime = std::chrono::time_point<struct BootClock, Duration>;

/// Threading: any thread.
class Clock {
 public:
  virtual ~Clock() = default;
  [[nodiscard]] virtual TimePoint now() const noexcept = 0;
  /// Like now(), at a quarter of the cost. May lag by a few milliseconds.
  [[nodiscard]] virtual TimePoint coarseNow() const noexcept { return now(); }
  /// Use this for a session that another machine ends.
  [[nodiscard]] virtual BootTime bootTime() const noexcept { return BootTime(now().time_since_epoch()); }
  /// Returns milliseconds since the Unix epoch, as used in record timestamps.
  [[nodiscard]] virtual std::int64_t wallMillis() const noexcept = 0;
  /// A cheaper wallMillis() that may lag by a few milliseconds.
  [[nodiscard]] virtual std::int64_t coarseWallMillis() const noexcept { return wallMillis(); }
};

/// Returns the system clock, or the Simulation's clock if one is installed.
[[nodiscard]] const Clock& systemClock() noexcept;

}  // namespace klamm
