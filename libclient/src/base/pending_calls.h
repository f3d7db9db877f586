#pragma once
// Counts an admin client's unfinished calls, so that close() can wait for them.

#include <algorithm>
#include <cstddef>
#include <memory>
#include <new>

#include "base/check.h"
#include "base/clock.h"
#include "base/mutex.h"
#include "base/process.h"
#include "base/result.h"
#include "base/time_limit.h"

namespace klamm::detail {

/// Threading: thread-safe. In a forked child it takes no lock, because a thread of the parent may have held it.
class PendingCalls {
 public:
  struct EndCall {
    void operator()(PendingCalls* calls) const { calls->end(); }
  };
  /// The call is pending until its ticket is reset or destroyed.
  using Ticket = std::unique_ptr<PendingCalls, EndCall>;

  /// Does nothing in a forked child, where destroying the condition variable could wait for a thread of the parent.
  static void operator delete(PendingCalls* calls, std::destroying_delete_t) {
    if (!calls->owningProcess_.isCurrent()) return;
    calls->~PendingCalls();
    ::operator delete(calls);
  }

  /// Fails if the client accepts no more calls.
  [[nodiscard]] Result<Ticket> begin() {
    if (!owningProcess_.isCurrent())
      return fail(Error(ErrorCode::IllegalState, "cannot use an admin client in a forked child: create a new one there")
                      .asFatal());
    const MutexLock lock(mutex_);
    if (closeBy_ != TimePoint::max()) return fail(ErrorCode::Closed);
    ++count_;
    return Ticket(this);
  }

  /// Refuses new calls, and waits up to `timeout` for the pending ones. Never extends the limit of an earlier drain().
  void drain(Millis timeout) {
    if (!owningProcess_.isCurrent()) return;
    const MutexLock lock(mutex_);
    closeBy_ = std::min(closeBy_, after(systemClock().now(), timeout));
    idle_.waitUntil(mutex_, closeBy_, [this]() KLAMM_REQUIRES(mutex_) { return count_ == 0; });
  }

 private:
  void end() {
    const MutexLock lock(mutex_);
    KLAMM_CHECK(count_ > 0);
    --count_;
    if (count_ == 0) idle_.notifyAll();
  }

  const OwningProcess owningProcess_;
  Mutex mutex_;
  CondVar idle_;
  std::size_t count_ KLAMM_GUARDED_BY(mutex_) = 0;
  TimePoint closeBy_ KLAMM_GUARDED_BY(mutex_) = TimePoint::max();
};

}  // namespace klamm::detail
