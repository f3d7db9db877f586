#pragma once
// Hands work from the application's thread to the driver, and waits for its result.

#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <utility>

#include "base/clock.h"
#include "base/result.h"
#include "consumer/driver/consumer_driver.h"
#include "consumer/state/consumer_shared.h"
#include "net/loop.h"

namespace klamm::consumer {

/// The times of work that is due at once, and of work that waits for a change.
inline constexpr TimePoint kNow = ReadySignal::kNow;
inline constexpr TimePoint kNever = ReadySignal::kNever;

/// Extra time to wait after a deadline, so that the driver's more specific timeout error can arrive.
inline constexpr Millis kResultGracePeriod{100};

/// The thread that the driver runs on.
/// Threading: post() from the application's thread; stop() once.
class DriverThread {
 public:
  virtual ~DriverThread() = default;
  [[nodiscard]] virtual ConsumerDriver& driver() = 0;
  [[nodiscard]] virtual client::Metadata& metadata() = 0;
  [[nodiscard]] virtual const Clock& clock() const = 0;
  [[nodiscard]] virtual const Log& log() const = 0;
  /// Runs a task on the driver's thread. Returns false if it has stopped.
  virtual bool post(net::Task task) = 0;
  /// Cancels requests and stops the thread. Returns within milliseconds.
  virtual void stop() = 0;
};

/// Threading: the application's thread, without ConsumerShared::mutex. Any thread may call withCause().
class DriverLink {
 public:
  DriverLink(ConsumerShared& shared, DriverThread& thread) : shared_(shared), thread_(thread) {}

  [[nodiscard]] TimePoint now() const { return thread_.clock().now(); }
  /// Returns when to stop waiting for a result that is due by `deadline`. A call with no time left does not wait.
  [[nodiscard]] TimePoint withGrace(TimePoint deadline) const {
    return deadline > now() ? deadline + kResultGracePeriod : deadline;
  }
  [[nodiscard]] const Log& log() const { return thread_.log(); }

  /// Runs `task(driver)` on the I/O thread, without waiting.
  template <class Task>
  void call(Task task);
  /// Runs `task(driver, done)` on the I/O thread, and waits until it calls `done` with a Result<T>.
  template <class T, class Task>
  [[nodiscard]] Result<T> call(TimePoint deadline, const std::stop_token& stop, Task task);
  /// Returns a function that stores the result and wakes the application's thread.
  template <class T>
  [[nodiscard]] std::function<void(Result<T>)> completionOf(std::shared_ptr<AwaitedResult<T>> awaited);
  template <class T>
  [[nodiscard]] Result<T> await(AwaitedResult<T>& awaited, TimePoint deadline, const std::stop_token& stop = {});
  /// Waits for a change after `seen`, or until the deadline. Returns Wakeup after wakeup() or a stop request.
  [[nodiscard]] Status waitForChange(std::uint64_t& seen, TimePoint deadline, const std::stop_token& stop = {});
  [[nodiscard]] Status takeWakeup();
  /// Returns true if takeWakeup() would return an error.
  [[nodiscard]] bool hasWakeup() const noexcept { return !ignoresWakeups_ && shared_.wakeupRequested.load(); }
  /// From now on, neither wakeup() nor a stop request interrupts anything.
  void ignoreWakeups() noexcept { ignoresWakeups_ = true; }
  /// Adds the last connection failure to a timeout; returns other errors unchanged.
  [[nodiscard]] Error withCause(Error error);

  /// Schedules the driver. If memory runs out, the next permit() retries.
  void postRun() noexcept;
  /// Returns true if scheduling the driver ran out of memory.
  [[nodiscard]] bool isRunDue() const noexcept { return isRunDue_; }
  /// Schedules the driver if the fetcher is waiting for the buffer to drain.
  void continueFetching();
  /// Lets the driver look up positions and, for FetchPermission::Records, fetch.
  void permit(FetchPermission level);

  /// Stops the I/O thread, and returns the driver for the last calls on this thread.
  ConsumerDriver& stop();
  [[nodiscard]] bool isStopped() const noexcept { return isStopped_; }

 private:
  ConsumerShared& shared_;
  DriverThread& thread_;
  bool ignoresWakeups_ = false;
  bool isRunDue_ = false;
  bool isStopped_ = false;
};

template <class Task>
void DriverLink::call(Task task) {
  auto held = std::make_unique<Task>(std::move(task));  // the loop's tasks have room for only a few captures
  thread_.post([driver = &thread_.driver(), held = std::move(held)] { (*held)(*driver); });
}

template <class T, class Task>
Result<T> DriverLink::call(TimePoint deadline, const std::stop_token& stop, Task task) {
  const auto awaited = std::make_shared<AwaitedResult<T>>();
  auto done = completionOf(awaited);
  call([task = std::move(task), done = std::move(done)](ConsumerDriver& driver) mutable { task(driver, done); });
  return await(*awaited, deadline, stop);
}

template <class T>
std::function<void(Result<T>)> DriverLink::completionOf(std::shared_ptr<AwaitedResult<T>> awaited) {
  return [shared = &shared_, awaited = std::move(awaited)](Result<T> result) {
    const MutexLock lock(shared->mutex);
    awaited->result = std::move(result);
    shared->notify();
  };
}

template <class T>
Result<T> DriverLink::await(AwaitedResult<T>& awaited, TimePoint deadline, const std::stop_token& stop) {
  // A pending wakeup interrupts this call even if its result arrives at once.
  KLAMM_TRY(takeWakeup());
  for (;;) {
    std::uint64_t seen = 0;
    {
      const MutexLock lock(shared_.mutex);
      if (awaited.result) break;
      seen = shared_.changes;
    }
    if (now() >= deadline) return klamm::fail(withCause({ErrorCode::RequestTimedOut, "the timeout has expired"}));
    KLAMM_TRY(waitForChange(seen, deadline, stop));
  }
  if (!*awaited.result) return klamm::fail(withCause(awaited.result->error()));
  return std::move(*awaited.result);
}

}  // namespace klamm::consumer
