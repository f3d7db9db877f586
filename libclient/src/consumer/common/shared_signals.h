#pragma once
// How the I/O thread of a consumer or share consumer wakes the application's thread.

#include <atomic>
#include <cstdint>
#include <utility>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/ready_signal.h"
#include "client/pending_callbacks.h"
#include "net/wakeup.h"

namespace klamm::consumer {

/// The I/O thread signals `wake` only while the application is waiting, because waking a thread costs more than
/// processing a thousand records. Threading: either thread.
struct SharedSignals {
  explicit SharedSignals(const Clock& clock) : wake(clock) {}

  mutable Mutex mutex;
  std::uint64_t changes KLAMM_GUARDED_BY(mutex) = 0;  ///< incremented by change()
  bool waiting KLAMM_GUARDED_BY(mutex) = false;
  bool loopIsWaiting KLAMM_GUARDED_BY(mutex) = false;  ///< the next change makes `ready` readable

  net::Wakeup wake;
  std::atomic<ReadySignal*> ready{nullptr};  ///< set by the first readyDescriptor()
  client::PendingCallbacks callbacks;
  std::atomic<bool> wakeupRequested{false};
  std::atomic<TimePoint::rep> lastPoll{0};
  std::atomic<bool> failed{false};  ///< the I/O thread has stopped after an exception
  Error failure;                    ///< constant once `failed` is set

  /// Returns the time of the last pass of poll(), or TimePoint() before the first.
  [[nodiscard]] TimePoint polledAt() const noexcept {
    return TimePoint(Duration(lastPoll.load(std::memory_order_relaxed)));
  }
  /// Ends the application's current and later calls with a fatal error.
  void fail(const Error& error) KLAMM_EXCLUDES(mutex) {
    {
      const MutexLock lock(mutex);
      failure = error;
      failed.store(true, std::memory_order_release);
      notify();
    }
    callbacks.failAll(error);
  }

  /// Records a change. Returns true if the application is waiting; the caller must then call wake.signal(). Prefer to
  /// signal after unlocking, because the woken thread takes the lock immediately.
  [[nodiscard]] bool change() KLAMM_REQUIRES(mutex) {
    ++changes;
    if (std::exchange(loopIsWaiting, false)) ready.load()->setReadyAt(ReadySignal::kNow);
    return std::exchange(waiting, false);
  }
  void notify() KLAMM_REQUIRES(mutex) {
    if (change()) wake.signal();
  }
  /// Any thread or a signal handler may call it.
  void requestWakeup() noexcept {
    wakeupRequested.store(true);
    wake.signal();
    if (ReadySignal* signal = ready.load()) signal->setReadyAt(ReadySignal::kNow);
  }
};

}  // namespace klamm::consumer
