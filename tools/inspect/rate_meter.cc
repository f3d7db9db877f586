#include "inspect/rate_meter.h"

#include <algorithm>

namespace klamm::tools::inspect {
namespace {

/// Holds two usual pauses, even if the snapshots are a little late.
constexpr Millis kRateWindow{10'500};
/// The window grows to hold this many steps.
constexpr std::size_t kFewestSteps = 5;

bool isOverdue(Duration idleTime, Duration pause) { return idleTime > pause + pause / 4 + Millis(2000); }

double recordsPerSecond(double records, Duration span) { return records / std::chrono::duration<double>(span).count(); }

}  // namespace

Duration RateMeter::longestPause() const {
  Duration longest = {};
  for (std::size_t i = 1; i < steps_.size(); ++i) longest = std::max(longest, steps_[i].at - steps_[i - 1].at);
  return longest;
}

/// The first few steps do not show the flow's rhythm yet.
bool RateMeter::hasEnded(TimePoint now) const {
  if (steps_.empty()) return false;
  if (now - steps_.back().at > kLongestPause) return true;
  return steps_.size() >= kFewestSteps &&
         isOverdue(sampledAt_ - steps_.back().at, std::max<Duration>(longestPause(), kRateWindow));
}

double RateMeter::add(double records, TimePoint now) {
  if (hasEnded(now)) {
    steps_.clear();
    firstStep_ = kUsualPause;
  }
  if (records > 0) {
    if (steps_.empty())
      firstStep_ = std::max({firstStep_, now - sampledAt_, std::min<Duration>(now - startedAt_, kUsualPause)});
    steps_.push_back({now, records});
    while (steps_.size() > kFewestSteps && now - steps_.front().at > kRateWindow) steps_.erase(steps_.begin());
  }
  sampledAt_ = now;
  if (steps_.empty()) return 0;
  const Duration idleTime = now - steps_.back().at;
  if (steps_.size() == 1)
    return isOverdue(idleTime, kUsualPause) ? 0 : recordsPerSecond(steps_[0].records, std::max(firstStep_, idleTime));
  if (isOverdue(idleTime, longestPause())) return 0;
  double sum = 0;
  for (std::size_t i = 1; i < steps_.size(); ++i) sum += steps_[i].records;
  const Duration span = steps_.back().at - steps_.front().at;
  const double rate = recordsPerSecond(sum, span);
  // The later steps may only be the end of the first burst.
  return span < kUsualPause ? std::max(rate, recordsPerSecond(steps_[0].records + sum, firstStep_ + span)) : rate;
}

}  // namespace klamm::tools::inspect
