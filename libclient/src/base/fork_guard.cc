#include "base/fork_guard.h"

#include <pthread.h>

#include <atomic>
#include <chrono>
#include <thread>

namespace klamm {
namespace {

constexpr unsigned kForking = 1;
constexpr unsigned kOneGuard = 2;
/// A read-write lock would not do: a child cannot reset it, and macOS has no timed form.
constinit std::atomic<unsigned> forkState = 0;

/// Gives up in the end, because a lookup may hang, or another fork handler may need a lock of the waiting thread.
template <class Condition>
void waitAroundFork(Condition isOver) noexcept {
  constexpr int kMaxMillis = 2000;
  for (int i = 0; i < kMaxMillis && !isOver(); ++i) std::this_thread::sleep_for(std::chrono::milliseconds(1));
}

void awaitForkGuards() {
  waitAroundFork([] {
    unsigned idle = 0;
    return forkState.compare_exchange_strong(idle, kForking);
  });
}

/// Runs at load time, because the first guard could come too late for a fork that has already begun.
[[gnu::constructor(101)]] void registerForkGuards() {
  static_cast<void>(::pthread_atfork(awaitForkGuards, [] { forkState &= ~kForking; }, [] { forkState = 0; }));
}

}  // namespace

ForkGuard::ForkGuard() noexcept {
  forkState += kOneGuard;
  waitAroundFork([] { return (forkState & kForking) == 0; });
}

ForkGuard::~ForkGuard() { forkState -= kOneGuard; }

}  // namespace klamm
