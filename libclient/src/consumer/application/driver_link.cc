#include "consumer/application/driver_link.h"

#include <new>
#include <string>

#include "client/errors/cause.h"

namespace klamm::consumer {

Error DriverLink::takeWakeup() {
  if (!shared_.wakeupRequested.load(std::memory_order_relaxed)) return {};
  const bool wasRequested = shared_.wakeupRequested.exchange(false, std::memory_order_acq_rel);
  return wasRequested && !ignoresWakeups_ ? Error(ErrorCode::Wakeup) : Error();
}

Error DriverLink::withCause(Error error) {
  if (error.code() != ErrorCode::RequestTimedOut) return error;
  const Error failure = thread_.driver().lastConnectionFailure();
  if (!failure) return error;
  const std::string cause = client::causeOf(failure);
  if (error.context().find(cause) != std::string::npos) return error;
  return client::timeoutAfter(failure, client::causeOf(error));
}

Error DriverLink::waitForChange(std::uint64_t& seen, TimePoint deadline) {
  for (;;) {
    if (Error error = takeWakeup()) return error;
    {
      const MutexLock lock(shared_.mutex);
      if (shared_.failed) return shared_.failure;
      if (shared_.changes != seen) {
        seen = shared_.changes;
        return {};
      }
      shared_.waiting = true;
    }
    const bool signalled = shared_.wake.waitUntil(deadline);
    const MutexLock lock(shared_.mutex);
    shared_.waiting = false;
    if (!signalled && shared_.changes == seen) return {};  // timed out
  }
}

void DriverLink::postRun() noexcept {
  isRunDue_ = true;
  try {
    call([](ConsumerDriver& driver) { driver.run(); });
    isRunDue_ = false;
  } catch (const std::bad_alloc&) {
  }
}

void DriverLink::continueFetching() {
  bool held = false;
  {
    const MutexLock lock(shared_.mutex);
    held = std::exchange(shared_.fetcherHeld, false);
  }
  try {
    if (held) call([](ConsumerDriver& driver) { driver.continueFetching(); });
  } catch (const std::bad_alloc&) {
    isRunDue_ = true;
  }
}

void DriverLink::permit(FetchPermission level) {
  bool changed = false;
  {
    const MutexLock lock(shared_.mutex);
    changed = shared_.subscriptions.permit(level);
  }
  if (changed || isRunDue_) postRun();
}

ConsumerDriver& DriverLink::stop() {
  thread_.stop();
  isStopped_ = true;
  return thread_.driver();
}

}  // namespace klamm::consumer
