#include "processing/failure_log.h"

#include <chrono>
#include <utility>

#include "base/format.h"
#include "base/health_board.h"

namespace klamm::processing {
namespace {

/// One retry in this time is logged as a warning. An outage fails every record.
constexpr Duration kWarningInterval = std::chrono::seconds(10);
/// Failures are a problem after this time, as the stalls of other clients are. With retry topics, no outage would say
/// so.
constexpr Duration kProblemAfter = std::chrono::seconds(5);
/// Failures that are further apart are unrelated, outside an outage.
constexpr Duration kStreakGap = std::chrono::seconds(45);

}  // namespace

void FailureLog::note(std::string failure, const Scheduler& scheduler, TimePoint now) {
  if (processed_ != scheduler.processed() || (now - last_ > kStreakGap && !scheduler.isOutage())) first_ = now;
  processed_ = scheduler.processed();
  last_ = now;
  lastFailure_ = std::move(failure);
}

std::string FailureLog::describeStreak(const std::string& failure, bool isOutage) const {
  return formatted("no record has succeeded for {} s{}: {}", (last_ - first_) / std::chrono::seconds(1),
                   isOutage ? ", so one is tried at a time" : "", failure);
}

FailureLog::Line FailureLog::describeRetry(const std::string& failure, bool halves, const Scheduler& scheduler,
                                           TimePoint now) {
  const bool isOutage = scheduler.isOutage();
  TimePoint& next = isOutage ? nextOutageWarning_ : nextWarning_;
  const bool warns = now >= next;
  if (warns) next = now + kWarningInterval;
  if (isOutage) return {.text = describeStreak(failure, isOutage), .isWarning = warns};
  return {.text = failure + (halves ? "; halving it" : "; retrying"), .isWarning = warns};
}

std::string FailureLog::problem(const Scheduler& scheduler, TimePoint now) const {
  const bool keepsFailing =
      processed_ == scheduler.processed() && last_ - first_ >= kProblemAfter && now - last_ < HealthBoard::kMemory;
  return keepsFailing || scheduler.isOutage() ? describeStreak(lastFailure_, scheduler.isOutage()) : std::string();
}

}  // namespace klamm::processing
