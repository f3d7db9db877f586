#pragma once
// Decides how much a consumer fetches before the application needs it.

#include <cstddef>
#include <optional>
#include <random>

#include "base/clock.h"

namespace klamm::consumer {

/// A consumer *needs* what the application reads in eight round trips, and at least 1 MiB. The requests in flight ask
/// for that much together, and fetching pauses while more than twice as much is buffered. More would only cost memory
/// and cache misses.
///
/// An application that takes the whole buffer in one poll, and then stays away, may pay for each poll. Its rate would
/// never show that larger polls are faster, so its need doubles each time.
///
/// Threading: not synchronized.
class ReadAhead {
 public:
  struct Buffered {
    std::size_t readable = 0;
    std::size_t paused = 0;
  };

  void setPartitions(std::size_t assigned) noexcept { partitions_ = assigned; }
  /// Records that this many bytes have entered the buffer.
  void onFetched(std::size_t bytes) noexcept { expected_ += bytes; }
  /// Follows the buffer. `roundTrip` is that of the slowest broker with a backlog, including its own time.
  void update(Buffered buffered, Duration roundTrip, TimePoint now) noexcept;

  /// Returns the most that may be buffered without a pause.
  [[nodiscard]] std::size_t limit() const noexcept;
  /// Returns the size of the next request. It has this many `partitions`, `sharers` connections have a backlog, and its
  /// broker has this many `lanes`.
  [[nodiscard]] std::size_t nextRequestSize(std::size_t partitions, std::size_t sharers, std::size_t lanes) noexcept;

 private:
  /// The default of max.partition.fetch.bytes, and about the largest batch that a broker accepts by default.
  static constexpr std::size_t kUnit = std::size_t{1024} * 1024;

  std::size_t need_ = kUnit;
  std::size_t partitions_ = 0;
  std::size_t expected_ = 0;  ///< what would be buffered if the application had read nothing since the last update
  double rate_ = 0;           ///< at which the application reads, in bytes per second
  double burst_ = 0;          ///< the last full buffer that it took at once; it fades
  std::optional<TimePoint> fullSince_;
  TimePoint updatedAt_ = {};
  std::minstd_rand coin_;  // NOLINT(bugprone-random-generator-seed,cert-msc32-c,cert-msc51-cpp): runs must repeat
};

}  // namespace klamm::consumer
