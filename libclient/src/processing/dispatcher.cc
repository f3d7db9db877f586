// Puts a ParallelConsumer's Scheduler under one lock, and wakes the threads that it has work for. Java's client has no
// such class. These threads call it:
// - The *poller* is the thread in ParallelConsumer::run(). It polls, commits and runs the retry timers.
// - *Workers* run the handlers, and wait in nextWork(). The C library and Python instead watch the descriptor of
//   `ready_`, and call takeWork().
// - The *forwarder* sends failed records to retry and dead-letter topics. Its producer calls onForwarded().
// - Any thread may report the result of a deferred attempt.
//
// Invariants:
// - No record is handed out after stop(), or past `startLimit_`. At that limit the group's session may expire, and
//   another member may take over the same keys.
// - The stop deadline only moves earlier.
// - The first failure ends the run, and later ones do not replace it.

#include "processing/dispatcher.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/format.h"
#include "base/health_board.h"
#include "base/time_limit.h"
#include "client/errors/cause.h"

namespace klamm::processing {
namespace {

/// Returns a text like "orders-3 at offset 7 failed in attempt 5: no such account".
std::string describeFailure(const PendingRecord& pending, const Outcome& outcome) {
  const std::string failureText = outcome.verdict == detail::Verdict::Rejected
                                      ? "was rejected"
                                      : formatted("failed in attempt {}", pending.attempts);
  return formatted("{} at offset {} {}: {}", pending.assignment->partition.toString(), pending.offset, failureText,
                   outcome.message);
}

std::string describeFailure(const Batch& batch, const Outcome& outcome) {
  const std::string first = describeFailure(*batch.records.front(), outcome);
  return batch.records.size() == 1 ? first : formatted("a batch of {} records from {}", batch.records.size(), first);
}

std::exception_ptr processingException(const PendingRecord& pending, std::string message,
                                       const std::exception_ptr& cause) {
  const RecordProcessingException exception({ErrorCode::ProcessingFailed, std::move(message)},
                                            pending.assignment->partition, pending.offset);
  // There is nothing to nest if the attempt failed without a C++ exception, as after reject() or in a binding.
  if (!cause) return std::make_exception_ptr(exception);
  try {
    try {
      std::rethrow_exception(cause);
    } catch (...) {
      std::throw_with_nested(exception);
    }
  } catch (...) {
    return std::current_exception();
  }
}

/// Lets health() name the cause, instead of saying only that the consumer is closed.
void reportFailedRun(const Log& log, const std::exception_ptr& failure) noexcept {
  try {
    if (failure) std::rethrow_exception(failure);
  } catch (const std::exception& thrown) {
    reportEnd(log, thrown.what());
  } catch (...) {
    reportEnd(log, "the run has failed");
  }
}

}  // namespace

Dispatcher::Dispatcher(const Options& options, const Clock& clock, Log log, std::function<void()> wakePoller)
    : clock_(clock),
      log_(std::move(log)),
      drainTimeout_(options.drainTimeout),
      wakePoller_(std::move(wakePoller)),
      scheduler_(options, systemRandom()) {}

void Dispatcher::wakePoller() noexcept {
  // A deferred attempt may report after close(), when the consumer that the callback uses is gone. Until rearm(), one
  // wakeup is enough.
  if (!isClosed_ && !std::exchange(isPollerWoken_, true)) wakePoller_();
}

bool Dispatcher::allowsStarts() const noexcept { return !isStopping() && clock_.bootTime() < startLimit_; }

bool Dispatcher::mayStart() { return scheduler_.canStart() && allowsStarts(); }

void Dispatcher::wakeThreads() {
  KLAMM_CHECK(!isWakingWorker_ || idleWorkers_ > 0);  // only a waiting worker clears the flag
  // Wake one worker at a time. It takes its record and then wakes the next, so several do not wake up for one record.
  if (idleWorkers_ > 0 && !isWakingWorker_ && mayStart()) {
    isWakingWorker_ = true;
    hasWork_.notifyOne();
  }
  // The descriptor stays readable until takeWork() finds nothing, so it needs no signal for each record.
  if (ready_ && !isReadySignalled_ && mayStart()) {
    isReadySignalled_ = true;
    ready_->setReadyAt(ReadySignal::kNow);
  }
  if (scheduler_.canForward()) hasForward_.notifyOne();
  if (scheduler_.takeNeedsPoll()) wakePoller();
}

void Dispatcher::rearm() {
  const MutexLock lock(mutex_);
  isPollerWoken_ = false;
}

void Dispatcher::startUntil(BootTime limit) {
  const MutexLock lock(mutex_);
  startLimit_ = limit;
  wakeThreads();
}

SchedulerCounts Dispatcher::counts() const {
  const MutexLock lock(mutex_);
  return scheduler_.counts();
}

std::string Dispatcher::problem() const {
  const MutexLock lock(mutex_);
  return failureLog_.problem(scheduler_, clock_.now());
}

Batch* Dispatcher::nextWork(Batch* succeeded) {
  const MutexLock lock(mutex_);
  if (succeeded != nullptr) scheduler_.succeed(*succeeded);
  while (!isClosed_) {
    Batch* batch = nullptr;
    if (mayStart()) batch = &scheduler_.start();
    wakeThreads();
    if (batch != nullptr) return batch;
    ++idleWorkers_;
    hasWork_.wait(mutex_);
    --idleWorkers_;
    isWakingWorker_ = false;
  }
  return nullptr;
}

Batch* Dispatcher::takeWork() {
  const MutexLock lock(mutex_);
  if (mayStart()) return &scheduler_.start();
  // Clear the descriptor, or the caller's event loop would spin.
  if (ready_ && std::exchange(isReadySignalled_, false)) ready_->setReadyAt(ReadySignal::kNever);
  // A batch may have begun to wait for more records.
  if (scheduler_.takeNeedsPoll()) wakePoller();
  return nullptr;
}

int Dispatcher::readyDescriptor() {
  const MutexLock lock(mutex_);
  if (!ready_) ready_.emplace();
  return ready_->descriptor();
}

bool Dispatcher::mayStillStart(const Batch& batch) const noexcept {
  const MutexLock lock(mutex_);
  // A partition may have been revoked or lost since takeWork(), or the consumer may be paused, stopping or out of its
  // session.
  return scheduler_.mayStillStart(batch) && allowsStarts();
}

bool Dispatcher::report(Batch& batch, const Outcome& outcome, const std::exception_ptr& cause) {
  using FailureAction = Scheduler::FailureAction;
  if (outcome.verdict == detail::Verdict::Succeeded) {
    with([&](Scheduler& scheduler) { scheduler.succeed(batch); });
    return false;
  }

  // Describe the batch first. Once the scheduler has its result, another thread may start it again or free it.
  const std::string failure = describeFailure(batch, outcome);
  const PendingRecord& first = *batch.records.front();
  const TimePoint now = clock_.now();
  FailureLog::Line line;
  {
    const MutexLock lock(mutex_);
    const FailureAction next = scheduler_.fail(batch, outcome, now);
    const bool endsRun = next == FailureAction::GiveUp && !failure_;
    // Blocked means a schema mismatch or a denial by the registry. A dead-letter topic would not help, so run() throws
    // the deserializer's own exception, without that advice.
    if (next == FailureAction::GiveUp && outcome.verdict == detail::Verdict::Blocked)
      abortLocked(cause);
    else if (next == FailureAction::GiveUp)
      abortLocked(
          processingException(first, failure + "; set a dead-letter topic to continue past such records", cause));
    wakeThreads();

    // A record that its handler has postponed has not failed.
    if (outcome.verdict == detail::Verdict::Postponed && outcome.message.empty()) return false;
    if (outcome.verdict != detail::Verdict::Rejected && next != FailureAction::Ignore)
      failureLog_.note(failure, scheduler_, now);
    // Only retries are logged here, and a consumer that is stopping starts none. onForwarded() logs the dead letters.
    if ((next != FailureAction::Retry && next != FailureAction::Halve) || isStopping()) return endsRun;
    line = failureLog_.describeRetry(failure, next == FailureAction::Halve, scheduler_, now);
  }
  if (line.isWarning)
    log_.warn("{}", line.text);
  else
    log_.info("{}", line.text);
  return false;
}

std::optional<FailedRecord> Dispatcher::nextForward() {
  const MutexLock lock(mutex_);
  while (!isClosed_ && !scheduler_.canForward()) hasForward_.wait(mutex_);
  if (isClosed_) return std::nullopt;
  FailedRecord failed = scheduler_.startForward();
  wakeThreads();
  return failed;
}

void Dispatcher::onForwarded(const FailedRecord& failed, const std::string& topic, const Error& error) {
  PendingRecord& pending = *failed.pending;
  const bool isDeadLetter = failed.retry == nullptr;
  // Log first, because the record may be freed once the scheduler has finished it. report() has logged the retries.
  if (isDeadLetter && !error) log_.warn("{}; moved it to {}", describeFailure(pending, failed.outcome), topic);
  const MutexLock lock(mutex_);
  if (scheduler_.onForwarded(pending, isDeadLetter, !error) == Scheduler::FailureAction::GiveUp) {
    std::string message = formatted("{}; cannot move it to topic '{}': {}", describeFailure(pending, failed.outcome),
                                    topic, client::causeOf(error));
    abortLocked(processingException(pending, std::move(message), exceptionOf(error)));
  }
  wakeThreads();
}

void Dispatcher::stop(std::optional<Millis> timeout) noexcept {
  if (!timeout && isStopping()) return;  // keep the timeout that the application has chosen
  const TimePoint deadline = after(clock_.now(), timeout.value_or(drainTimeout_));
  const Duration::rep wanted = deadline.time_since_epoch().count();
  // Keep the earliest deadline. A signal handler may call this, so it cannot take the lock.
  Duration::rep known = stopDeadline_.load();
  while (wanted < known && !stopDeadline_.compare_exchange_weak(known, wanted)) {
  }
}

void Dispatcher::abortLocked(std::exception_ptr failure) noexcept {
  if (!failure_) failure_ = std::move(failure);
  reportFailedRun(log_, failure_);
  stop(std::nullopt);
  wakePoller();
}

void Dispatcher::abort(std::exception_ptr failure) noexcept {
  const MutexLock lock(mutex_);
  abortLocked(std::move(failure));
}

std::exception_ptr Dispatcher::close() noexcept {
  const MutexLock lock(mutex_);
  isClosed_ = true;
  hasWork_.notifyAll();
  hasForward_.notifyAll();
  return std::exchange(failure_, nullptr);
}

}  // namespace klamm::processing
