#include "base/ready_signal.h"

#include <klamm/exceptions.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string>

namespace klamm {

ReadySignal::ReadySignal() : descriptor_(::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK)) {
  if (descriptor_ < 0)
    throwError({ErrorCode::IoFailed, std::string("cannot create a timerfd: ") + std::strerror(errno)});
}

ReadySignal::~ReadySignal() { ::close(descriptor_); }

void ReadySignal::readyAt(TimePoint when) noexcept {
  itimerspec timer = {};  // zero disarms it
  if (when != kNever) {
    const std::chrono::nanoseconds time = std::max(when.time_since_epoch(), Duration(1));
    timer.it_value.tv_sec = static_cast<time_t>(time / std::chrono::seconds(1));
    timer.it_value.tv_nsec = static_cast<long>((time % std::chrono::seconds(1)).count());
  }
  ::timerfd_settime(descriptor_, TFD_TIMER_ABSTIME, &timer, nullptr);
}

}  // namespace klamm
