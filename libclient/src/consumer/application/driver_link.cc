// Posts work from the application's thread to the consumer's driver, and waits for the results. It runs on the
// application's thread. Java's nearest counterparts are ApplicationEventHandler and WakeupTrigger.
//
// The I/O thread counts every change of the shared state in `changes`. A caller notes that count (`seen`) under the
// lock while it examines the state, and then waits for the count to differ.
//
// Invariants:
// - No change is missed: the count is compared and `waiting` is set under one lock, and the I/O thread signals whenever
//   it finds `waiting` set.
// - A wakeup() interrupts at most one call. Once the consumer is closing, neither it nor a stop interrupts any.
// - A run of the driver is not lost if posting it runs out of memory. isRunDue_ makes a later call post it, because the
//   permission that needs the run is already given, and nothing else would start its requests.

#include "consumer/application/driver_link.h"

#include <klamm/detail/stop_request.h>

#include <new>
#include <string>

#include "client/errors/cause.h"

namespace klamm::consumer {

Status DriverLink::takeWakeup() {
  // Every poll() comes here, so the usual case avoids the atomic write.
  if (!shared_.wakeupRequested.load(std::memory_order_relaxed)) return {};
  const bool wasRequested = shared_.wakeupRequested.exchange(false, std::memory_order_acq_rel);
  return wasRequested && !ignoresWakeups_ ? fail(ErrorCode::Wakeup) : Status();
}

Error DriverLink::withCause(Error error) {
  if (error.code() != ErrorCode::RequestTimedOut) return error;
  const Error failure = thread_.driver().lastConnectionFailure();
  if (!failure) return error;
  const std::string cause = client::causeOf(failure);
  // The I/O thread may have named the same cause already.
  if (error.context().find(cause) != std::string::npos) return error;
  return client::timeoutAfter(failure, client::causeOf(error));
}

Status DriverLink::waitForChange(std::uint64_t& seen, TimePoint deadline, const std::stop_token& stop) {
  const std::stop_callback onStop(stop, [this] { shared_.wake.signal(); });
  for (;;) {
    KLAMM_TRY(takeWakeup());
    if (stop.stop_requested() && !ignoresWakeups_) return fail(detail::stoppedError());
    {
      const MutexLock lock(shared_.mutex);
      // The I/O thread has stopped, so the awaited change would never come.
      if (shared_.failed) return fail(shared_.failure);
      if (shared_.changes != seen) {
        seen = shared_.changes;
        return {};
      }
      shared_.waiting = true;
    }

    const bool signalled = shared_.wake.waitUntil(deadline);
    const MutexLock lock(shared_.mutex);
    shared_.waiting = false;
    // The deadline has passed. After a signal, the next pass finds out whether it was a wakeup(), a change, or left
    // over from an earlier wait.
    if (!signalled && shared_.changes == seen) return {};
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
    // Most polls find the fetcher busy, and need not wake the I/O thread.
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
