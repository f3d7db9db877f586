#pragma once
// Shares the scheduler between the polling thread, the handlers' threads and the forwarder.

#include <atomic>
#include <exception>
#include <functional>
#include <optional>
#include <string>
#include <type_traits>

#include "base/logging.h"
#include "base/mutex.h"
#include "base/ready_signal.h"
#include "processing/failure_log.h"
#include "processing/scheduler.h"

namespace klamm::processing {

/// A handler's thread reports its result and takes its next record under one lock. Passing through the polling thread
/// instead would cost two context switches between the records of a key.
///
/// Threading: thread-safe. Deferred attempts share it, so it may outlive the consumer.
class Dispatcher {
 public:
  /// `wakePoller` interrupts the polling thread. It is not called after close().
  Dispatcher(const Options& options, const Clock& clock, Log log, std::function<void()> wakePoller);

  /// For the polling thread: returns `call(scheduler)`, and wakes the threads that then have work.
  template <class Call>
  auto with(Call call) KLAMM_EXCLUDES(mutex_);
  /// The polling thread is woken only once, until it calls this and looks at the scheduler again.
  void rearm() KLAMM_EXCLUDES(mutex_);
  /// Lets handlers start until this time. The workers check it, because the whole process may have been suspended.
  void startUntil(BootTime limit) KLAMM_EXCLUDES(mutex_);
  [[nodiscard]] SchedulerCounts counts() const KLAMM_EXCLUDES(mutex_);
  /// Returns a text if the handlers keep failing, and otherwise an empty string.
  [[nodiscard]] std::string problem() const KLAMM_EXCLUDES(mutex_);

  /// Reports that `succeeded` has finished, unless it is null, and waits for the next batch. Returns null on close().
  [[nodiscard]] Batch* nextWork(Batch* succeeded) KLAMM_EXCLUDES(mutex_);
  /// These two replace nextWork() for a caller that cannot block; see ParallelBackend::take().
  [[nodiscard]] Batch* takeWork() KLAMM_EXCLUDES(mutex_);
  [[nodiscard]] int readyDescriptor() KLAMM_EXCLUDES(mutex_);
  /// Returns true if the handler of a batch that was taken some time ago may start now.
  [[nodiscard]] bool mayStillStart(const Batch& batch) const noexcept KLAMM_EXCLUDES(mutex_);
  /// Reports any result. `cause` is the handler's exception, if it threw one. Returns true if the run fails with it.
  bool report(Batch& batch, const Outcome& outcome, const std::exception_ptr& cause) KLAMM_EXCLUDES(mutex_);
  /// Waits for a record to forward. Returns nothing on close().
  [[nodiscard]] std::optional<FailedRecord> nextForward() KLAMM_EXCLUDES(mutex_);
  void onForwarded(const FailedRecord& failed, const std::string& topic, const Error& error) KLAMM_EXCLUDES(mutex_);

  /// Starts no further handler, and sets the time to abandon the others. Safe to call from a signal handler.
  void stop(std::optional<Millis> timeout) noexcept;
  /// Returns TimePoint::max() until stop() is called.
  [[nodiscard]] TimePoint stopDeadline() const noexcept { return TimePoint(Duration(stopDeadline_.load())); }
  [[nodiscard]] bool isStopping() const noexcept { return stopDeadline() != TimePoint::max(); }
  /// Stops the run, which then throws the first such exception.
  void abort(std::exception_ptr failure) noexcept KLAMM_EXCLUDES(mutex_);
  /// Runs `call`, and aborts if it throws. That takes a failed allocation, or a thread that cannot start.
  template <class Call>
  void runGuarded(Call call) noexcept;
  /// Ends the waits, and returns the failure, if any.
  std::exception_ptr close() noexcept KLAMM_EXCLUDES(mutex_);

 private:
  [[nodiscard]] bool allowsStarts() const noexcept KLAMM_REQUIRES(mutex_);
  [[nodiscard]] bool mayStart() KLAMM_REQUIRES(mutex_);
  void wakeThreads() KLAMM_REQUIRES(mutex_);
  void wakePoller() noexcept KLAMM_REQUIRES(mutex_);
  void abortLocked(std::exception_ptr failure) noexcept KLAMM_REQUIRES(mutex_);

  const Clock& clock_;
  const Log log_;
  const Millis drainTimeout_;
  const std::function<void()> wakePoller_;
  std::atomic<Duration::rep> stopDeadline_ = Duration::max().count();

  mutable Mutex mutex_;
  CondVar hasWork_;
  CondVar hasForward_;
  Scheduler scheduler_ KLAMM_GUARDED_BY(mutex_);
  BootTime startLimit_ KLAMM_GUARDED_BY(mutex_) = BootTime::min();
  int idleWorkers_ KLAMM_GUARDED_BY(mutex_) = 0;
  bool isWakingWorker_ KLAMM_GUARDED_BY(mutex_) = false;  ///< one at a time, and that one wakes the next
  std::optional<ReadySignal> ready_ KLAMM_GUARDED_BY(mutex_);
  bool isReadySignalled_ KLAMM_GUARDED_BY(mutex_) = false;
  bool isPollerWoken_ KLAMM_GUARDED_BY(mutex_) = false;
  bool isClosed_ KLAMM_GUARDED_BY(mutex_) = false;
  FailureLog failureLog_ KLAMM_GUARDED_BY(mutex_);
  std::exception_ptr failure_ KLAMM_GUARDED_BY(mutex_);
};

template <class Call>
auto Dispatcher::with(Call call) {
  const MutexLock lock(mutex_);
  if constexpr (std::is_void_v<decltype(call(scheduler_))>) {
    call(scheduler_);
    wakeThreads();
  } else {
    auto result = call(scheduler_);
    wakeThreads();
    return result;
  }
}

template <class Call>
void Dispatcher::runGuarded(Call call) noexcept {
  try {
    call();
  } catch (...) {
    abort(std::current_exception());
  }
}

}  // namespace klamm::processing
