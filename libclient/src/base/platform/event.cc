#include "base/platform/event.h"

#include <fcntl.h>
#include <klamm/detail/cancellation.h>
#include <klamm/exceptions.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <string>

#include "base/platform/files.h"
#include "base/platform/system.h"

#ifdef __linux__
#include <sys/eventfd.h>
#endif

namespace klamm::platform {
namespace {

int openEvent(int ends[2]) noexcept {
#ifdef __linux__
  if (usesLinuxCalls()) {
    ends[0] = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    ends[1] = ends[0];
    return ends[0];
  }
#endif
  return openPipe(ends, O_NONBLOCK);
}

}  // namespace

Event::Event() {
  if (openEvent(ends_) < 0)
    throwError({ErrorCode::IoFailed, std::string("cannot create an event descriptor: ") + std::strerror(errno)});
}

Event::~Event() {
  const klamm::detail::CancellationGuard noCancel;
  if (ends_[1] != ends_[0]) ::close(ends_[1]);
  ::close(ends_[0]);
}

void Event::signal() noexcept {
  const klamm::detail::CancellationGuard noCancel;
  const int before = errno;
  const std::uint64_t increment = 1;
  [[maybe_unused]] const auto written =
      ::write(ends_[1], &increment, sizeof(increment));  // a full pipe is readable already
  errno = before;
}

bool Event::consume() noexcept {
  const klamm::detail::CancellationGuard noCancel;
  std::uint64_t signals[64];  // an eventfd fills only the first, so it takes one read
  ssize_t size = ::read(ends_[0], signals, sizeof(signals));
  const bool any = size > 0;
  while (size == sizeof(signals)) size = ::read(ends_[0], signals, sizeof(signals));
  return any;
}

void Event::wait(std::chrono::nanoseconds timeout) const noexcept {
  const klamm::detail::CancellationGuard noCancel;
  timeout = std::clamp<std::chrono::nanoseconds>(timeout, {}, std::chrono::hours(1));  // more could overflow
  pollfd watched{ends_[0], POLLIN, 0};
#ifdef __linux__
  if (usesLinuxCalls()) {
    const timespec time{timeout / std::chrono::seconds(1), (timeout % std::chrono::seconds(1)).count()};
    ::ppoll(&watched, 1, &time, nullptr);
    return;
  }
#endif
  ::poll(&watched, 1, static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(timeout).count()));
}

}  // namespace klamm::platform
