#include "producer/sender/request_window.h"

#include <algorithm>

namespace klamm::producer {
namespace {

constexpr double kShrinkAbove = 0.5;
constexpr double kGrowBelow = 0.25;
/// Weight of one sample in the moving averages.
constexpr double kWeight = 1.0 / 8;
/// Samples needed before an average is meaningful.
constexpr int kMinSamples = 8;
/// Number of responses after which a window of one tries growing to two, and after which a larger window remeasures the
/// base latency. The base latency may have changed, and its first sample may include connection setup.
constexpr int kProbeAfter = 16;
constexpr int kRemeasureAfter = 2000;

}  // namespace

void RequestWindow::resize(std::size_t size) noexcept {
  size_ = size;
  waiting_ = (kShrinkAbove + kGrowBelow) / 2;
  samples_ = 0;
}

void RequestWindow::onResponse(Duration latency, std::size_t inFlight) noexcept {
  if (latency <= Duration::zero()) return;
  const auto time = static_cast<double>(latency.count());
  ++samples_;
  if (inFlight == 1) {
    const bool isNew = baseLatency_ == 0 || size_ == 1;  // discard the old average when the window drops to one
    baseLatency_ += (time - baseLatency_) * (isNew ? std::max(kWeight, 1.0 / samples_) : kWeight);
    if (size_ == 1 && maxSize_ > 1 && samples_ >= kProbeAfter) resize(2);
    return;
  }
  waiting_ =
      std::max(0.0, waiting_ + (static_cast<double>(inFlight) * (1.0 - baseLatency_ / time) - waiting_) * kWeight);
  if (samples_ < kMinSamples) return;
  if (samples_ >= kRemeasureAfter)
    resize(1);
  else if (waiting_ > kShrinkAbove && size_ > 1)
    resize(size_ - 1);
  else if (waiting_ < kGrowBelow && inFlight >= size_ && size_ < maxSize_)
    resize(size_ + 1);
}

}  // namespace klamm::producer
