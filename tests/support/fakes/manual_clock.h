#pragma once
// A clock that advances only when the test advances it.

#include "base/clock.h"

namespace klamm::test {

/// Starts at 2023-11-14 22:13:20 UTC, and by default at one minute of monotonic time. Threading: one thread.
class ManualClock final : public Clock {
 public:
  static constexpr TimePoint kStart{std::chrono::minutes(1)};
  ManualClock() = default;
  explicit ManualClock(TimePoint start) : start_(start) {}

  [[nodiscard]] TimePoint now() const noexcept override {
    now_ += tick;
    return now_;
  }
  [[nodiscard]] TimePoint coarseNow() const noexcept override { return now_ - coarseLag; }
  [[nodiscard]] BootTime bootTime() const noexcept override { return BootTime(now_.time_since_epoch() + suspended); }
  [[nodiscard]] std::int64_t wallMillis() const noexcept override {
    return 1'700'000'000'000 + std::chrono::duration_cast<Millis>(now_ - start_).count();
  }
  /// Like now(), without the tick.
  [[nodiscard]] TimePoint peek() const noexcept { return now_; }
  void advance(Duration by) noexcept { now_ += by; }

  Duration tick = {};  ///< passes with each now(); it stands for the work between two reads
  Duration coarseLag = {};
  Duration suspended = {};  ///< only bootTime() includes it

 private:
  TimePoint start_ = kStart;
  mutable TimePoint now_ = start_;
};

}  // namespace klamm::test
