#pragma once
// Decides how much to fetch from a partition when max.partition.fetch.bytes is not set.

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/clock.h"

namespace klamm::consumer {

/// How a response used its connection. Threading: value type.
///
///     request sent, previous response complete |--- wait ---| first bytes |--- transfer ---| last byte
struct FetchTiming {
  Duration wait = {};
  Duration transfer = {};
  Duration roundTrip = {};  ///< from RoundTripEstimate
};

/// Estimates a connection's round trip as the shortest recent time from a request to the first bytes of its response.
/// Single samples also contain long polls and the time that either side waits for a processor.
/// Threading: not synchronized.
class RoundTripEstimate {
 public:
  /// Returns the new estimate.
  Duration add(Duration sample) noexcept;

 private:
  std::optional<Duration> shortest_;
};

/// Each fetch costs a round trip, so a fixed limit caps the rate of a partition. This class doubles a partition's limit
/// while the round trip is what holds the consumer back. It lowers the limit when that no longer helps, because small
/// responses stay in the CPU cache and reach the application sooner.
///
/// The partitions that are behind share one budget equally. Many partitions fill a response without growing.
///
/// Threading: immutable.
class FetchGrowth {
 public:
  /// The default budget, in bytes per round of fetches. With its headers, a response still fits in the FramePool.
  static constexpr std::int32_t kBudget = (8 * 1024 - 128) * 1024;
  /// A partition that has caught up loses its grown limit after this long without records.
  static constexpr Duration kIdleTime = std::chrono::seconds(1);

  /// What one response showed about one partition.
  struct Sample {
    std::size_t bytes = 0;
    bool isBehind = false;            ///< the broker has more records than it returned
    bool applicationKeepsUp = false;  ///< it had taken all earlier records when the response arrived
    FetchTiming timing = {};
  };

  /// Limits never fall below `initial`. They stay there if `budget` is no larger.
  FetchGrowth(std::int32_t initial, std::int32_t budget) noexcept : initial_(initial), budget_(budget) {}

  /// Returns the limit for the partition's next fetch. `sharers` is the number of partitions that share the budget.
  [[nodiscard]] std::int32_t next(std::int32_t limit, const Sample& sample, std::size_t sharers) const noexcept;
  /// Returns the highest limit that one of `sharers` partitions may have.
  [[nodiscard]] std::int32_t share(std::size_t sharers) const noexcept;

 private:
  std::int32_t initial_;
  std::int32_t budget_;
};

}  // namespace klamm::consumer
