#pragma once
// std::mutex with the annotations that Clang's thread-safety analysis needs.

#include <klamm/detail/cancellation.h>

#include <algorithm>
#include <condition_variable>
#include <mutex>

#include "base/clock.h"
#include "base/simulation.h"
#include "base/thread_annotations.h"

namespace klamm {

/// Threading: any thread.
class KLAMM_CAPABILITY("mutex") Mutex {
 public:
  void lock() KLAMM_ACQUIRE() {
    if (Simulation* simulation = Simulation::current()) [[unlikely]] {
      lockIn(*simulation);
      return;
    }
    mutex_.lock();
  }
  void unlock() KLAMM_RELEASE() { mutex_.unlock(); }
  bool try_lock() KLAMM_TRY_ACQUIRE(true) { return mutex_.try_lock(); }

 private:
  /// Simulated threads share one OS thread, so a waiter must yield to the lock's holder.
  [[gnu::noinline]] void lockIn(Simulation& simulation) {
    constexpr Millis kRecheckDelay{1};
    simulation.mayYield();
    while (!mutex_.try_lock()) simulation.wait(this, simulation.clock().now() + kRecheckDelay);
  }
  std::mutex mutex_;
};

/// Holds a Mutex from construction to the end of the block.
class KLAMM_SCOPED_CAPABILITY MutexLock {
 public:
  explicit MutexLock(Mutex& mutex) KLAMM_ACQUIRE(mutex) : mutex_(mutex) { mutex_.lock(); }
  ~MutexLock() KLAMM_RELEASE() { mutex_.unlock(); }
  MutexLock(const MutexLock&) = delete;
  MutexLock& operator=(const MutexLock&) = delete;

 private:
  Mutex& mutex_;
};

/// Waits on a Mutex that the caller holds. Threading: any thread.
class CondVar {
 public:
  void notifyOne() noexcept {
    if (Simulation* simulation = Simulation::current()) [[unlikely]] {
      simulation->wake(this);
      return;
    }
    condition_.notify_one();
  }
  void notifyAll() noexcept {
    if (Simulation* simulation = Simulation::current()) [[unlikely]] {
      simulation->wake(this);
      return;
    }
    condition_.notify_all();
  }
  void wait(Mutex& mutex) KLAMM_REQUIRES(mutex) {
    if (Simulation* simulation = Simulation::current()) [[unlikely]] {
      waitIn(*simulation, mutex, TimePoint::max());
      return;
    }
    const detail::CancellationGuard noCancel;
    condition_.wait(mutex);
  }
  // The analysis is off because it cannot tell that the predicate requires this same mutex.
  template <class Predicate>
  void wait(Mutex& mutex, Predicate done) KLAMM_REQUIRES(mutex) KLAMM_NO_THREAD_SAFETY_ANALYSIS {
    while (!done()) wait(mutex);
  }
  /// Returns false on timeout.
  template <class Predicate>
  bool waitUntil(Mutex& mutex, TimePoint deadline, Predicate done)
      KLAMM_REQUIRES(mutex) KLAMM_NO_THREAD_SAFETY_ANALYSIS {
    Simulation* simulation = Simulation::current();
    while (!done()) {
      const bool wasWoken = simulation != nullptr ? waitIn(*simulation, mutex, deadline) : waitOnce(mutex, deadline);
      if (!wasWoken) return done();
    }
    return true;
  }

 private:
  /// Returns false if the deadline had passed before the call.
  bool waitOnce(Mutex& mutex, TimePoint deadline) KLAMM_REQUIRES(mutex) {
    const TimePoint now = TimePoint::clock::now();
    if (now >= deadline) return false;  // the kernel would still sleep for its timer slack
    const detail::CancellationGuard noCancel;
    // A libstdc++ that was built for glibc before 2.30 adds the wait to the system clock's time. A distant deadline
    // would overflow there, and the thread would spin.
    condition_.wait_until(mutex, std::min(deadline, now + std::chrono::hours(1)));
    return true;
  }
  /// Returns false on timeout.
  [[gnu::noinline]] bool waitIn(Simulation& simulation, Mutex& mutex, TimePoint deadline) KLAMM_REQUIRES(mutex) {
    mutex.unlock();
    const bool woken = simulation.wait(this, deadline);
    mutex.lock();
    return woken;
  }
  std::condition_variable_any condition_;
};

}  // namespace klamm
