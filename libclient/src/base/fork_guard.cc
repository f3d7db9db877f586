#include "base/fork_guard.h"

#include <klamm/detail/cancellation.h>
#include <pthread.h>

#include <atomic>
#include <chrono>
#include <thread>

namespace klamm {
namespace {

// A read-write lock would not do: a child cannot reset it, and macOS has no timed form.
constinit std::atomic<int> pendingForks = 0;
constinit std::atomic<int> guardedThreads = 0;
constinit thread_local int forkGuardDepth = 0;

/// Returns false if it gives up. A lookup may hang, or another fork handler may need a lock of the waiting thread.
template <class Condition>
bool waitAroundFork(Condition isOver) noexcept {
  constexpr int kMaxMillis = 2000;
  for (int i = 0; i < kMaxMillis; ++i) {
    if (isOver()) return true;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return false;
}

void awaitForkGuards() {
  ++pendingForks;  // first, so that overlapping guards cannot starve the fork
  awaitGuardedCalls();
}

void resetForkGuards() {
  pendingForks = 0;
  guardedThreads = forkGuardDepth > 0 ? 1 : 0;
}

/// Runs at load time, because the first guard could come too late for a fork that has already begun.
[[gnu::constructor(101)]] void registerForkGuards() {
  static_cast<void>(::pthread_atfork(awaitForkGuards, [] { --pendingForks; }, resetForkGuards));
}

bool tryGuardThread() noexcept {
  if (pendingForks > 0) return false;
  ++guardedThreads;
  if (pendingForks == 0) return true;
  --guardedThreads;
  return false;
}

}  // namespace

void awaitGuardedCalls() noexcept {
  const detail::CancellationGuard noCancel;
  waitAroundFork([] { return guardedThreads == 0; });
}

ForkGuard::ForkGuard() noexcept {
  ++forkGuardDepth;
  if (forkGuardDepth > 1) return;
  const bool isCounted = waitAroundFork(tryGuardThread);
  if (!isCounted) ++guardedThreads;
}

ForkGuard::~ForkGuard() {
  --forkGuardDepth;
  if (forkGuardDepth == 0) --guardedThreads;
}

}  // namespace klamm
