#pragma once
// Decides whether compression is too much work for the I/O thread.

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "base/clock.h"

namespace klamm::producer {

/// Keeps a balance: time spent compressing adds to it, and time in which no thread compresses takes from it. So it
/// rises only while compression needs more than half of one thread. The load is *heavy* from when the balance reaches
/// kHeavy until it is used up.
///
///     2 ms of work, 1 ms of pause, five times --> heavy --> a pause as long as the balance --> light
///
/// Threading: under the owner's lock.
class CompressionLoad {
 public:
  static constexpr Duration kHeavy = Millis(5);
  /// A small batch adds no more than this, so that a thread that was preempted once does not look busy.
  static constexpr Duration kMaxSample = Millis(2);
  /// A large batch may add this much for each byte. Otherwise a pause of 2 ms would outweigh a second of a slow codec.
  static constexpr Duration kMaxPerByte = std::chrono::nanoseconds(100);
  /// Every load is light after a pause of this length.
  static constexpr Duration kMaxBalance = Millis(100);

  void onBegin(TimePoint now) noexcept {
    if (running_ == 0 && now > endedAt_) balance_ -= std::min(balance_, now - endedAt_);
    if (balance_ == Duration::zero()) isHeavy_ = false;
    ++running_;
  }
  void onEnd(TimePoint begun, TimePoint now, std::size_t bytes) noexcept {
    --running_;
    endedAt_ = now;
    const Duration limit = std::max(kMaxSample, kMaxPerByte * static_cast<Duration::rep>(bytes));
    balance_ = std::min(balance_ + std::min(now - begun, limit), kMaxBalance);
    if (balance_ >= kHeavy) isHeavy_ = true;
  }
  /// Returns the time from which the load is light, unless another batch begins before then.
  [[nodiscard]] TimePoint heavyUntil() const noexcept {
    if (!isHeavy_) return TimePoint::min();
    return running_ > 0 ? TimePoint::max() : endedAt_ + balance_;
  }

 private:
  std::size_t running_ = 0;
  TimePoint endedAt_ = {};
  Duration balance_ = {};
  bool isHeavy_ = false;
};

}  // namespace klamm::producer
