#pragma once
// The lock that guards a partition's batch queue. It is taken once per record.

#include <klamm/detail/cancellation.h>

#include <atomic>
#include <chrono>
#include <thread>

#include "base/simulation.h"
#include "base/thread_annotations.h"

namespace klamm::producer {

/// A lock for rarely contended sections of a few dozen nanoseconds (longer when a batch is opened). Unlocking is a
/// plain store. A mutex needs an atomic exchange to check for waiters, which stalls until the record just written
/// reaches the cache. Waiters are not woken: they spin for a few microseconds, then sleep between attempts.
/// Threading: any thread.
class KLAMM_CAPABILITY("mutex") SpinLock {
 public:
  void lock() noexcept KLAMM_ACQUIRE() {
    if (isTaken_.exchange(true, std::memory_order_acquire)) [[unlikely]]
      await();
  }
  void unlock() noexcept KLAMM_RELEASE() { isTaken_.store(false, std::memory_order_release); }

 private:
  [[gnu::noinline]] void await() noexcept {
    constexpr int kSpins = 200;
    for (int spins = 1;; ++spins) {
      if (!isTaken_.load(std::memory_order_relaxed) && !isTaken_.exchange(true, std::memory_order_acquire)) return;
#if defined(__x86_64__)
      __builtin_ia32_pause();
#endif
      if (spins % kSpins == 0) sleep();
    }
  }
  void sleep() const noexcept {
    const detail::CancellationGuard noCancel;
    constexpr std::chrono::microseconds kSleepTime{20};
    if (Simulation* simulation = Simulation::current())
      simulation->wait(this, simulation->clock().now() + kSleepTime);
    else
      std::this_thread::sleep_for(kSleepTime);
  }
  std::atomic<bool> isTaken_ = false;
};

/// Holds a SpinLock from construction to the end of the block.
class KLAMM_SCOPED_CAPABILITY SpinGuard {
 public:
  explicit SpinGuard(SpinLock& lock) noexcept KLAMM_ACQUIRE(lock) : lock_(lock) { lock_.lock(); }
  ~SpinGuard() KLAMM_RELEASE() { lock_.unlock(); }
  SpinGuard(const SpinGuard&) = delete;
  SpinGuard& operator=(const SpinGuard&) = delete;

 private:
  SpinLock& lock_;
};

}  // namespace klamm::producer
