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
#include "base/platform/timer_descriptor.h"
#include "base/process.h"
#include "base/simulation.h"

namespace klamm {

/// The portable form of a timerfd: an event, and a thread that signals it on time. Threading: as ReadySignal.
class ReadySignal::Timer {
 public:
  ~Timer() {
    isEnding_ = true;
    changed_.signal();
    thread_.join();
  }
  [[nodiscard]] bool isCurrent() const noexcept { return owningProcess_.isCurrent(); }
  [[nodiscard]] int descriptor() const noexcept { return ready_.descriptor(); }

  void set(TimePoint readyTime) noexcept {
    if (!isCurrent()) return;
    const int before = errno;
    const detail::CancellationGuard noCancel;
    const WithoutSignals blocked;  // a handler that called set() would wait for the lock forever
    lock();
    ready_.consume();
    due_ = readyTime;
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
    due_ = kNever;
    return kNever;
  }
  void run() noexcept {
    while (!isEnding_) {
      lock();
      const TimePoint next = signalIfDue();
      isLocked_ = false;
      changed_.wait(next - clock_.now());
      changed_.consume();
    }
  }

  const OwningProcess owningProcess_;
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
  if (platform::usesLinuxCalls()) {
    descriptor_ = platform::openTimerDescriptor();
    if (descriptor_ >= 0) return;
    throwError({ErrorCode::IoFailed, std::string("cannot create a timerfd: ") + std::strerror(errno)});
  }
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
  else if (!timer_->isCurrent())
    static_cast<void>(timer_.release());  // a forked child has no thread to join
}

void ReadySignal::setReadyAt(TimePoint readyTime) noexcept {
  if (Simulation* simulation = Simulation::current()) [[unlikely]] {
    simulatedAt_ = readyTime;
    simulation->wake(this);
    return;
  }
  if (timer_) {
    timer_->set(readyTime);
    return;
  }
  const Duration time = readyTime == kNever ? Duration::zero() : std::max(readyTime.time_since_epoch(), Duration(1));
  platform::setTimerDescriptor(descriptor_, time);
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
