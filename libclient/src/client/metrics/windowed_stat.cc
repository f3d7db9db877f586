#include "client/metrics/windowed_stat.h"

#include <cmath>
#include <utility>

namespace klamm::client {

WindowedStat::WindowedStat(MetricsWindow window) noexcept
    : maxAge_(std::min(window.sampleLength, Duration::max() / 2 / window.samples) * window.samples),
      sampleLength_(maxAge_ / std::min(window.samples, kMaxSamples)) {}

void WindowedStat::startSample(TimePoint now) noexcept {
  std::copy_backward(earlier_.begin(), earlier_.end() - 1, earlier_.end());
  earlier_.front() = std::exchange(current_, {});
  currentEnds_ = now + sampleLength_;
}

WindowedStat::Summary WindowedStat::summary(TimePoint now) const noexcept {
  Summary result;
  const auto include = [&](const Sample& sample) {
    if (sample.count == 0 || now - sample.lastAt >= maxAge_) return;
    result.count += static_cast<double>(sample.count);
    result.sum += sample.sum;
    result.max = std::fmax(result.max, sample.max);
  };
  include(current_);
  for (const Sample& sample : earlier_) include(sample);
  return result;
}

}  // namespace klamm::client
