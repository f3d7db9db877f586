#pragma once
// The average and maximum of recent measurements.

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>

#include "base/clock.h"

namespace klamm::client {

/// The value of a metric that has no measurement.
inline constexpr double kNoValue = std::numeric_limits<double>::quiet_NaN();

/// Threading: value type.
struct MetricsWindow {
  Duration sampleLength = std::chrono::seconds(30);  ///< metrics.sample.window.ms
  std::int32_t samples = 2;                          ///< metrics.num.samples
};

/// Collects measurements in samples. A measurement that comes a sample's length after its first one starts the next
/// sample. A sample expires once its last measurement is `samples` lengths old. Never allocates or reads a clock.
///
/// Source: org.apache.kafka.common.metrics.stats.SampledStat. Threading: not synchronized.
class WindowedStat {
 public:
  struct Summary {
    double count = 0;
    double sum = 0;
    double max = kNoValue;

    [[nodiscard]] double average() const noexcept { return count == 0 ? kNoValue : sum / count; }
  };

  explicit WindowedStat(MetricsWindow window) noexcept;

  void add(double value, TimePoint now) noexcept {
    if (now >= currentEnds_) [[unlikely]]
      startSample(now);
    ++current_.count;
    current_.sum += value;
    current_.max = std::max(current_.max, value);
    current_.lastAt = now;
  }
  /// Adds a duration in milliseconds.
  void add(Duration value, TimePoint now) noexcept {
    add(std::chrono::duration<double, std::milli>(value).count(), now);
  }
  [[nodiscard]] Summary summary(TimePoint now) const noexcept;

 private:
  struct Sample {
    std::uint64_t count = 0;
    double sum = 0;
    double max = std::numeric_limits<double>::lowest();
    TimePoint lastAt = {};
  };
  /// With a larger metrics.num.samples, the samples get longer instead, so that they cover the same time.
  static constexpr std::int32_t kMaxSamples = 8;

  void startSample(TimePoint now) noexcept;

  TimePoint currentEnds_ = TimePoint::min();
  Sample current_;
  Duration maxAge_;
  Duration sampleLength_;
  std::array<Sample, kMaxSamples> earlier_ = {};  ///< the newest first
};

}  // namespace klamm::client
