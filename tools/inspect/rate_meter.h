#pragma once
// Turns the growth of offsets into a steady rate.

#include <vector>

#include "base/clock.h"

namespace klamm::tools::inspect {

/// Offsets move in steps: a consumer commits every 5 s, and a producer may send in bursts. A fixed window would hold
/// a varying number of steps. So the meter measures from one step to a later one, and keeps the result until the next
/// step is overdue. Threading: value type.
class RateMeter {
 public:
  /// The default of auto.commit.interval.ms.
  static constexpr Millis kUsualPause{5000};
  /// A longer pause separates two flows. Some applications commit once a minute.
  static constexpr Millis kLongestPause{65'000};

  /// Nothing shows how long the first step took. The meter assumes at least `shortestFirstStep`.
  RateMeter(TimePoint start, Duration shortestFirstStep) : sampledAt_(start), firstStep_(shortestFirstStep) {}

  /// Takes the records since the previous call, and returns records per second. `now` must increase.
  [[nodiscard]] double add(double records, TimePoint now);

 private:
  struct Step {
    TimePoint at;
    double records;
  };

  [[nodiscard]] Duration longestPause() const;
  [[nodiscard]] bool hasEnded(TimePoint now) const;

  TimePoint sampledAt_;
  TimePoint startedAt_ = sampledAt_;
  Duration firstStep_;
  std::vector<Step> steps_;
};

}  // namespace klamm::tools::inspect
