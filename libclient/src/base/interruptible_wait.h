#pragma once
// Waits on a condition variable for a caller that may be interrupted, as by a stop token.

#include <klamm/detail/stop_request.h>

#include <algorithm>

#include "base/clock.h"
#include "base/mutex.h"

namespace klamm {

/// `caller` is null if nothing can interrupt the call.
[[nodiscard]] inline bool isInterrupted(const detail::Interruptible* caller) noexcept {
  return caller != nullptr && caller->isInterrupted();
}

/// Like CondVar::waitUntil(), but also returns false once the caller is interrupted. It looks for that at intervals,
/// because a signal handler may be the cause, and cannot notify a condition variable.
template <class Predicate>
bool waitUnlessInterrupted(CondVar& changed, Mutex& mutex, TimePoint deadline, const detail::Interruptible* caller,
                           Predicate done) KLAMM_REQUIRES(mutex) KLAMM_NO_THREAD_SAFETY_ANALYSIS {
  constexpr Millis kCheckInterval{50};
  if (caller == nullptr) return changed.waitUntil(mutex, deadline, done);

  while (!done()) {
    const TimePoint now = systemClock().now();
    if (now >= deadline || caller->isInterrupted()) return false;
    changed.waitUntil(mutex, std::min(deadline, now + kCheckInterval), done);
  }
  return true;
}

}  // namespace klamm
