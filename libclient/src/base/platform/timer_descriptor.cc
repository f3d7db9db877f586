#include "base/platform/timer_descriptor.h"

#include <cerrno>

#ifdef __linux__
#include <sys/timerfd.h>
#endif

namespace klamm::platform {

int openTimerDescriptor() noexcept {
#ifdef __linux__
  return ::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
#else
  errno = ENOTSUP;
  return -1;
#endif
}

void setTimerDescriptor([[maybe_unused]] int descriptor, [[maybe_unused]] std::chrono::nanoseconds time) noexcept {
#ifdef __linux__
  itimerspec timer = {};
  timer.it_value.tv_sec = static_cast<time_t>(time / std::chrono::seconds(1));
  timer.it_value.tv_nsec = static_cast<long>((time % std::chrono::seconds(1)).count());
  ::timerfd_settime(descriptor, TFD_TIMER_ABSTIME, &timer, nullptr);
#endif
}

}  // namespace klamm::platform
