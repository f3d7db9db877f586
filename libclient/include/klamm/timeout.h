#pragma once
// How long a call may wait.

#include <klamm/detail/cxx23.h>

#include <klamm/bytes.h>
#include <klamm/exceptions.h>

#include <chrono>
#include <ratio>

namespace klamm {

/// Takes any std::chrono::duration, such as `deadline - steady_clock::now()`, and is usable as Millis. It rounds up, so
/// that a loop does not spin just before its deadline. More than a century, such as Millis::max(), means no limit.
///
/// A deadline that has passed means no wait. But a negative number of milliseconds, or of a larger unit, throws
/// IllegalArgumentException: other clients take -1 for no limit, and close(-1ms) would then drop the pending records.
/// Threading: value type.
class Timeout : public Millis {
 public:
  constexpr Timeout() noexcept : Millis(0) {}
  template <class Rep, class Period>
  constexpr Timeout(std::chrono::duration<Rep, Period> time)  // NOLINT(google-explicit-constructor)
      : Millis(roundedUp(time)) {
    if (std::ratio_greater_equal_v<Period, std::milli> && time.count() < 0)
      throwError({ErrorCode::IllegalArgument, "the timeout must not be negative"});
  }

 private:
  template <class Duration>
  static constexpr Millis roundedUp(Duration time) noexcept {
    const std::chrono::duration<double> seconds = time;  // a comparison of integers could overflow
    if (seconds > std::chrono::years(100)) return Millis::max();
    return seconds.count() > 0 ? std::chrono::ceil<Millis>(time) : Millis(0);
  }
};

}  // namespace klamm
