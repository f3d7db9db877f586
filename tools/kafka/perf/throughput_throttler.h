#pragma once
// Limits a loop to a number of rounds per second.

#include <chrono>
#include <cstdint>
#include <thread>

namespace klamm::tools {

/// Round n is due at start + n / rate. A late caller catches up, and an early one sleeps. Threading: one thread.
class ThroughputThrottler {
 public:
  using Clock = std::chrono::steady_clock;

  /// As in Kafka's ThroughputThrottler, a negative `perSecond` means no limit, and 0 blocks forever.
  ThroughputThrottler(double perSecond, Clock::time_point start) noexcept : perSecond_(perSecond), start_(start) {}

  [[nodiscard]] bool limited() const noexcept { return perSecond_ >= 0; }
  /// Waits until round `n` (from 0) is due. Checks `stop` between short sleeps.
  template <class Stop>
  void await(std::uint64_t n, Stop stop) const {
    if (!limited()) return;
    for (;;) {
      const auto now = Clock::now();
      const auto due = perSecond_ == 0
                           ? now + kMaxSleep
                           : start_ + std::chrono::duration_cast<Clock::duration>(
                                          std::chrono::duration<double>(static_cast<double>(n) / perSecond_));
      if (due <= now || stop()) return;
      std::this_thread::sleep_for(std::min<Clock::duration>(due - now, kMaxSleep));
    }
  }

 private:
  static constexpr std::chrono::milliseconds kMaxSleep{100};
  double perSecond_;
  Clock::time_point start_;
};

}  // namespace klamm::tools
