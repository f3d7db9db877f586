// Chooses a share consumer's pauses under a quota. No response names the quota, or the number of workers that share
// it. The rate therefore starts below the worker's own recent rate, and falls with each further throttle.

#include "consumer/share/quota_pacer.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

namespace klamm::consumer {
namespace {

using Seconds = std::chrono::duration<double>;

constexpr std::chrono::minutes kThrottleMemory{10};
constexpr std::chrono::seconds kQuotaWindow{11};  ///< the default of quota.window.num times quota.window.size.seconds
constexpr Millis kDefaultLock = std::chrono::seconds(30);  ///< share.record.lock.duration.ms
constexpr std::chrono::seconds kUnlockTime{4};             ///< a busy broker needs that long to release a large batch
constexpr double kSlowdown = 1.5;
/// One batch of 1 MB in each quota window. Without this minimum, a worker that was idle would hardly fetch again.
constexpr double kMinBytesPerSecond = 90'000;

Millis upTo(Millis limit, Random& random) noexcept {
  return Millis(random.below(static_cast<std::uint64_t>(limit.count())));
}

}  // namespace

Duration QuotaPacer::onWithheld(TimePoint now, Random& random) noexcept {
  const auto recent = static_cast<double>(std::max(bytesInWindow_, bytesInLastWindow_));
  const double exceeded = bytesPerSecond_.value_or(recent / Seconds(kQuotaWindow).count());
  bytesPerSecond_ = std::max(exceeded / kSlowdown, kMinBytesPerSecond);
  withheldAt_ = now;

  // When the withheld records are unlocked, the workers that were not throttled yet use up the quota on a few of them.
  // Wait until the broker has forgotten that too, or the others would be withheld again. Workers that all returned at
  // once would also exceed the quota, so each adds a random time.
  return kDefaultLock + kUnlockTime + kQuotaWindow + upTo(2 * kDefaultLock, random);
}

Duration QuotaPacer::onFetched(std::size_t bytes, TimePoint now, Random& random) noexcept {
  if (now >= windowEnds_) {
    bytesInLastWindow_ = std::exchange(bytesInWindow_, 0);
    windowEnds_ = now + kQuotaWindow;
  }
  bytesInWindow_ += bytes;

  // The quota may have been raised.
  if (now - withheldAt_ >= kThrottleMemory) bytesPerSecond_.reset();
  if (!bytesPerSecond_) return Duration::zero();
  // The fetch has not waited at the broker, so repeating it at once would be a busy loop.
  if (bytes == 0) return upTo(kQuotaWindow, random);
  const Seconds pause(static_cast<double>(bytes) / *bytesPerSecond_);
  return std::min(std::chrono::duration_cast<Duration>(pause), withheldAt_ + kThrottleMemory - now);
}

}  // namespace klamm::consumer
