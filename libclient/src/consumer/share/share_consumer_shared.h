#pragma once
// The state shared by a share consumer's application thread and I/O thread.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "consumer/common/consumer_metrics.h"
#include "consumer/common/shared_signals.h"
#include "consumer/share/acknowledgements.h"
#include "consumer/share/acquired_partition.h"

namespace klamm::consumer {

/// Threading: guarded by ShareConsumerShared's mutex.
struct ShareMetrics : ConsumerMetrics {
  std::uint64_t acknowledgementsSent = 0;
  std::uint64_t acknowledgementsFailed = 0;
  std::uint64_t heartbeats = 0;
};

/// The application's requests wait here and not in tasks, so that none is lost when the I/O thread stops.
/// Threading: either thread.
struct ShareConsumerShared : SharedSignals {
  static constexpr std::size_t kMaxErrors = 16;

  ShareConsumerShared(const Clock& clock, client::MetricsWindow window) : SharedSignals(clock), metrics{{window}} {}

  // From the application.
  std::optional<std::set<std::string>> subscription KLAMM_GUARDED_BY(mutex);  ///< a new one; an empty one leaves
  std::vector<Acknowledgements> outgoing KLAMM_GUARDED_BY(mutex);
  /// Set by a poll() that holds no records, and cleared by the next response to a fetch.
  bool wantsRecords KLAMM_GUARDED_BY(mutex) = false;
  /// Set by close(). At this time, the member leaves even if a session is still open.
  std::optional<TimePoint> leaveBy KLAMM_GUARDED_BY(mutex);

  // From the driver.
  std::vector<AcquiredPartition> acquired KLAMM_GUARDED_BY(mutex);
  std::deque<Acknowledgements> finished KLAMM_GUARDED_BY(mutex);
  std::deque<Error> errors KLAMM_GUARDED_BY(mutex);
  bool hasClosed KLAMM_GUARDED_BY(mutex) = false;

  bool needsJoin KLAMM_GUARDED_BY(mutex) = false;  ///< the next poll() must pass on the subscription
  ShareMetrics metrics KLAMM_GUARDED_BY(mutex);

  /// Queues an error for poll() to throw, unless it is already queued.
  void raise(Error error) KLAMM_EXCLUDES(mutex) {
    const MutexLock lock(mutex);
    const auto isSame = [&](const Error& queued) {
      return queued.code() == error.code() && queued.context() == error.context();
    };
    if (errors.size() == kMaxErrors || std::ranges::any_of(errors, isSame)) return;
    errors.push_back(std::move(error));
    notify();
  }
};

}  // namespace klamm::consumer
