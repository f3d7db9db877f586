#include "base/platform/thread_signal.h"

#include <algorithm>
#include <cerrno>

#include "base/platform/system.h"

#ifdef __linux__
#include <sys/syscall.h>
#include <unistd.h>
#endif

namespace klamm::platform {
namespace {

// FUTEX_WAIT_PRIVATE and FUTEX_WAKE_PRIVATE, because musl has no <linux/futex.h>.
constexpr int kFutexWait = 128;
constexpr int kFutexWake = 129;

/// Unlike timespec, this suits SYS_futex on 32-bit systems too.
struct FutexTime {
  long seconds;
  long nanoseconds;
};

void futex([[maybe_unused]] void* word, [[maybe_unused]] int operation, [[maybe_unused]] std::uint32_t value,
           [[maybe_unused]] const FutexTime* timeout) noexcept {
#ifdef __linux__
  const int before = errno;
  ::syscall(SYS_futex, word, operation, value, timeout, nullptr, 0);
  errno = before;
#endif
}

}  // namespace

ThreadSignal::ThreadSignal() {
  if (!usesLinuxCalls()) event_.emplace();
}

void ThreadSignal::signal() noexcept {
  if (event_) {
    event_->signal();
    return;
  }
  if (state_.exchange(kSignalled) == kSleeping) futex(&state_, kFutexWake, 1, nullptr);
}

bool ThreadSignal::consume() noexcept { return event_ ? event_->consume() : state_.exchange(kClear) == kSignalled; }

void ThreadSignal::wait(std::chrono::nanoseconds timeout) noexcept {
  if (event_) {
    event_->wait(timeout);
    return;
  }
  timeout = std::clamp<std::chrono::nanoseconds>(timeout, {}, std::chrono::hours(1));  // more could overflow
  const FutexTime time{static_cast<long>(timeout / std::chrono::seconds(1)),
                       static_cast<long>((timeout % std::chrono::seconds(1)).count())};
  State seen = kClear;
  if (state_.compare_exchange_strong(seen, kSleeping) || seen == kSleeping)
    futex(&state_, kFutexWait, kSleeping, &time);
}

}  // namespace klamm::platform
