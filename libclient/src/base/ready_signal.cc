#include "base/ready_signal.h"

#include <klamm/detail/cancellation.h>
#include <klamm/exceptions.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <string>
#include <system_error>

#include "base/platform/event.h"
#include "base/platform/system.h"
#include "base/process.h"
#include "base/simulation.h"

#ifdef __linux__
#include <sys/timerfd.h>
#endif

namespace klamm {

/// The portable form of a timerfd: an event, and a thread that signals it on time. Threading: as ReadySignal.
class ReadySignal::Timer {
 public:
  ~Timer() {
    isEnding_ = true;
    changed_.signal();
    thread_.join();
  }
  [[nodiscard]] bool isHere() const noexcept { return home_.isHere(); }
  [[nodiscard]] int descriptor() const noexcept { return ready_.descriptor(); }

  void set(TimePoint when) noexcept {
    if (!isHere()) return;
    const int before = errno;
    const detail::CancellationGuard noCancel;
    const WithoutSignals blocked;  // a handler that called set() would wait for the lock forever
    lock();
    ready_.consume();
    due_ = when;
    if (signalIfDue() != kNever) changed_.signal();
    isLocked_ = false;
    errno = before;
  }

 private:
  /// A signal handler must not use a mutex.
  void lock() noexcept {
    while (isLocked_.exchange(true)) ::poll(nullptr, 0, 1);
  }
  /// Returns the time of the next signal. Needs the lock.
  TimePoint signalIfDue() noexcept {
    if (due_ > clock_.now()) return due_;
    ready_.signal();
    return due_ = kNever;
  }
  void run() noexcept {
    for (; !isEnding_; changed_.consume()) {
      lock();
      const TimePoint next = signalIfDue();
      isLocked_ = false;
      changed_.wait(next - clock_.now());
    }
  }

  const HomeProcess home_;
  const Clock& clock_ = systemClock();
  platform::Event ready_;
  platform::Event changed_;
  std::atomic<bool> isEnding_ = false;
  std::atomic<bool> isLocked_ = false;
  TimePoint due_ = kNever;
  Thread thread_ = startThread([this] { run(); });
};

ReadySignal::ReadySignal() {
  if (Simulation::current() != nullptr) return;
#ifdef __linux__
  if (platform::usesLinuxCalls()) {
    descriptor_ = ::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    if (descriptor_ >= 0) return;
    throwError({ErrorCode::IoFailed, std::string("cannot create a timerfd: ") + std::strerror(errno)});
  }
#endif
  try {
    timer_ = std::make_unique<Timer>();
  } catch (const std::system_error& error) {
    throwError({ErrorCode::IoFailed, std::string("cannot start a timer thread: ") + error.what()});
  }
  descriptor_ = timer_->descriptor();
}

ReadySignal::~ReadySignal() {
  if (descriptor_ < 0) return;
  const detail::CancellationGuard noCancel;
  if (!timer_)
    ::close(descriptor_);
  else if (!timer_->isHere())
    static_cast<void>(timer_.release());  // a forked child has no thread to join
}

void ReadySignal::readyAt(TimePoint when) noexcept {
  if (Simulation* simulation = Simulation::current()) [[unlikely]] {
    simulatedAt_ = when;
    simulation->wake(this);
    return;
  }
  if (timer_) {
    timer_->set(when);
    return;
  }
#ifdef __linux__
  itimerspec timer = {};  // zero disarms it
  if (when != kNever) {
    const std::chrono::nanoseconds time = std::max(when.time_since_epoch(), Duration(1));
    timer.it_value.tv_sec = static_cast<time_t>(time / std::chrono::seconds(1));
    timer.it_value.tv_nsec = static_cast<long>((time % std::chrono::seconds(1)).count());
  }
  ::timerfd_settime(descriptor_, TFD_TIMER_ABSTIME, &timer, nullptr);
#endif
}

bool ReadySignal::waitInSimulation(TimePoint deadline) const noexcept {
  Simulation& simulation = *Simulation::current();
  for (;;) {
    const TimePoint now = simulation.clock().now();
    if (now >= simulatedAt_) return true;
    if (now >= deadline) return false;
    simulation.wait(this, std::min(deadline, simulatedAt_));
  }
}

}  // namespace klamm
