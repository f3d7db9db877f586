#include "inspect/rate_meter.h"

#include <algorithm>

namespace klamm::tools::inspect {
namespace {

/// Holds two usual pauses, even if the snapshots are a little late.
constexpr Millis kRateWindow{10'500};
/// The window grows to hold this many steps.
constexpr std::size_t kFewestSteps = 5;
/// A longer pause separates two flows. Some applications commit once a minute.
constexpr Millis kLongestPause{65'000};

bool isOverdue(Duration silence, Duration pause) { return silence > pause + pause / 4 + Millis(2000); }

double recordsPerSecond(double records, Duration span) { return records / std::chrono::duration<double>(span).count(); }

}  // namespace

double RateMeter::add(double records, TimePoint now) {
  if (!steps_.empty() && now - steps_.back().at > kLongestPause) {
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
  const Duration silence = now - steps_.back().at;
  if (steps_.size() == 1)
    return isOverdue(silence, kUsualPause) ? 0 : recordsPerSecond(steps_[0].records, std::max(firstStep_, silence));
  double sum = 0;
  Duration longestPause = {};
  for (std::size_t i = 1; i < steps_.size(); ++i) {
    sum += steps_[i].records;
    longestPause = std::max(longestPause, steps_[i].at - steps_[i - 1].at);
  }
  return isOverdue(silence, longestPause) ? 0 : recordsPerSecond(sum, steps_.back().at - steps_.front().at);
}

}  // namespace klamm::tools::inspect
