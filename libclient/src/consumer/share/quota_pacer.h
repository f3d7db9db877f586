#pragma once
// Keeps a share consumer within a quota that it has exceeded.

#include <cstddef>
#include <optional>

#include "base/clock.h"
#include "base/random.h"

namespace klamm::consumer {

/// Apache Kafka acquires a fetch's records before it checks the quota. If it then withholds them, they stay locked and
/// have used up a delivery, so repeated throttles lose them. A strict limit on records exceeds a quota early, because
/// each fetch brings its whole batch again.
///
/// So after such a throttle, the worker pauses. For ten minutes it then locks whole batches, and fetches more slowly.
/// Its fetches do not wait at the broker either. Locks expire one by one, so each waiting fetch would get a single
/// record, at the cost of its whole batch.
/// Threading: one thread.
class QuotaPacer {
 public:
  /// Records a throttled response without records. Returns how long the next fetch must wait.
  [[nodiscard]] Duration onWithheld(TimePoint now, Random& random) noexcept;
  /// Records any other response, and the size of its batches. Returns how long the next fetch must wait.
  [[nodiscard]] Duration onFetched(std::size_t bytes, TimePoint now, Random& random) noexcept;
  /// Returns true if a throttle has recently withheld records.
  [[nodiscard]] bool isPacing() const noexcept { return bytesPerSecond_.has_value(); }

 private:
  std::optional<double> bytesPerSecond_;  ///< the limit while pacing
  TimePoint withheldAt_ = {};
  TimePoint windowEnds_ = {};
  std::size_t bytesInWindow_ = 0;
  std::size_t bytesInLastWindow_ = 0;
};

}  // namespace klamm::consumer
