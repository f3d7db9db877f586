#pragma once
// What a ParallelConsumer says about the failures of its handlers, in its log and in health().

#include <cstdint>
#include <string>

#include "base/clock.h"
#include "processing/scheduler.h"

namespace klamm::processing {

/// A pure core. Threading: not synchronized.
class FailureLog {
 public:
  struct Line {
    std::string text;
    bool isWarning = false;
  };

  /// Notes a failure after the scheduler has judged it. A rejection is none.
  void note(std::string failure, const Scheduler& scheduler, TimePoint now);
  /// Returns the line for a failure that is tried again.
  [[nodiscard]] Line describeRetry(const std::string& failure, bool halves, const Scheduler& scheduler, TimePoint now);
  /// Returns an empty string, unless there is an outage or nothing but failures for some time.
  [[nodiscard]] std::string problem(const Scheduler& scheduler, TimePoint now) const;

 private:
  [[nodiscard]] std::string describeStreak(const std::string& failure, bool isOutage) const;

  // The failures since the last success.
  std::int64_t processed_ = -1;
  TimePoint first_;
  TimePoint last_;
  std::string lastFailure_;

  TimePoint nextWarning_;
  TimePoint nextOutageWarning_;  ///< a warning about an earlier retry must not hide the outage
};

}  // namespace klamm::processing
