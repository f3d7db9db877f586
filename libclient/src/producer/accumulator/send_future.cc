// The future that send() returns, which corresponds to Java's FutureRecordMetadata. It has four parts:
//
// - SendFuture is the application's handle. Any thread may wait on it.
// - Completer is the record's callback, which stores the result.
// - SendState is that result, and both share it.
// - FutureLink leads back to the producer. A future may outlive its producer, which then *detaches* the link.
//
// A future does two things that Java's does not. A thread that blocks on it ends the lingering of its batch, unless
// linger.ms is set. And outside transactions, a failure that nobody reads is logged, so that no record is lost
// silently.
//
// Invariant: a result is written once, before `isReady_` is set, so readers need no lock.

#include "producer/accumulator/send_future.h"

#include <klamm/exceptions.h>

#include <algorithm>
#include <new>
#include <utility>

#include "base/interruptible_wait.h"
#include "base/result.h"
#include "base/time_limit.h"
#include "client/logging/stderr_log.h"
#include "producer/accumulator/partition.h"

namespace klamm::producer {

void FutureLink::awaitBatch(BatchQueue& queue, std::uint64_t batchNumber) {
  // A forked child has no I/O thread, and one of the parent's threads may have held the mutex during the fork.
  if (!owningProcess_.isCurrent()) return;
  const MutexLock lock(mutex_);
  // There is no `wakeSender_` if linger.ms is set, or if the producer and its queues are gone. Only the first waiter of
  // a batch that is still open needs to wake the sender.
  if (wakeSender_ && queue.addWaiter(batchNumber)) wakeSender_();
}

void FutureLink::logUnread(std::string_view topic, const Error& error, TimePoint now) noexcept {
  if (!owningProcess_.isCurrent()) return;  // as above
  const MutexLock lock(mutex_);
  // An outage fails every record, and would flood the log. Count them for the next line instead.
  if (now < quietUntil_) {
    ++omitted_;
    return;
  }

  try {
    // The application's log sink may have been destroyed after the producer.
    if (isDetached_) log_ = client::stderrLog();
    logOmitted();
    log_.error("a record was not delivered to '{}', and its future was not read: {}", topic, error.message());
    quietUntil_ = now + kLogPause;
  } catch (const std::bad_alloc&) {
    ++omitted_;
  }
}

void FutureLink::logOmitted() {
  if (omitted_ > 0)
    log_.error("failures of further records whose futures were not read: {}", std::exchange(omitted_, 0));
}

void FutureLink::detach() noexcept {
  const MutexLock lock(mutex_);
  logOmitted();
  wakeSender_ = nullptr;
  isDetached_ = true;
  // Later failures go to stderr. But a producer that logged no errors, such as a transactional one, must stay silent.
  quietUntil_ = log_.enabled(LogLevel::Error) ? TimePoint::min() : TimePoint::max();
  log_ = {};
}

}  // namespace klamm::producer

namespace klamm::detail {

SendState::~SendState() {
  // The failure was never read, and now it cannot be. There is no link if the record never reached a producer.
  if (error_ && !isReported_ && link_) link_->logUnread(sent_.topic, error_, systemClock().now());
}

void SendState::complete(const RecordMetadata& sent, const Error& error) noexcept {
  // Copy the fields that need no memory first. If it runs out, the future still completes, and only its texts are
  // missing.
  sent_ = {.topic = {},
           .partition = sent.partition,
           .offset = sent.offset,
           .timestamp = sent.timestamp,
           .serializedKeySize = sent.serializedKeySize,
           .serializedValueSize = sent.serializedValueSize};
  error_ = error.code();
  try {
    if (error) error_ = error;
    sent_.topic = sent.topic;
  } catch (const std::bad_alloc&) {
  }

  // There is a condition variable only if a thread has blocked. The lock keeps one from starting to wait unnoticed.
  CondVar* completed = nullptr;
  {
    const MutexLock lock(mutex_);
    isReady_.store(true, std::memory_order_release);
    if (completed_) completed = &*completed_;
  }
  if (completed != nullptr) completed->notifyAll();
}

void SendState::abandon() noexcept {
  isReported_ = true;
  complete({}, ErrorCode::Closed);
}

bool SendState::waitUntil(TimePoint deadline, const Interruptible* caller) {
  if (isReady()) return true;
  // There is no queue if send() has put the record in no batch. A future counts as a waiter only once, or repeated
  // timed waits would look like many threads, for which the sender keeps lingering.
  if (queue_ != nullptr && !wasAwaited_.exchange(true)) link_->awaitBatch(*queue_, batchNumber_);

  const MutexLock lock(mutex_);
  if (!completed_) completed_.emplace();
  const auto ready = [this] { return isReady(); };
  if (deadline != TimePoint::max() || caller != nullptr)
    return waitUnlessInterrupted(*completed_, mutex_, deadline, caller, ready);
  completed_->wait(mutex_, ready);
  return true;
}

Result<RecordMetadata> SendState::read() {
  isReported_ = true;
  if (error_) return fail(error_);
  return sent_;
}

}  // namespace klamm::detail

namespace klamm {
namespace {

/// The callback of a record with a future. Threading: one thread at a time.
class Completer {
 public:
  explicit Completer(std::shared_ptr<detail::SendState> state) noexcept : state_(std::move(state)) {}
  Completer(Completer&&) noexcept = default;
  ~Completer() {
    // The state is left only if the callback has neither run nor been moved. Its future would otherwise never be ready.
    if (state_) state_->abandon();
  }
  /// Releases the state at once, so that a discarded future's failure is logged before flush() returns.
  void operator()(const RecordMetadata& sent, const Error& error) noexcept {
    if (const auto state = std::move(state_)) state->complete(sent, error);
  }

 private:
  std::shared_ptr<detail::SendState> state_;
};

}  // namespace

SendCallback SendFuture::start() {
  state_ = std::make_shared<detail::SendState>();
  return Completer(state_);
}

detail::SendState& SendFuture::state() const {
  if (!valid())
    throwError({ErrorCode::IllegalState, "this future is empty: it was read, moved from or never assigned"});
  return *state_;
}

RecordMetadata SendFuture::get(const std::stop_token& stop) { return valueOrThrow(result(stop)); }

Result<RecordMetadata> SendFuture::result(const std::stop_token& stop) {
  if (!state().waitUntil(TimePoint::max(), detail::StopRequest(stop).ifPossible())) return fail(detail::stoppedError());
  return std::exchange(state_, nullptr)->read();
}

void SendFuture::wait(const std::stop_token& stop) const {
  if (!state().waitUntil(TimePoint::max(), detail::StopRequest(stop).ifPossible())) throwError(detail::stoppedError());
}

std::future_status SendFuture::waitForSeconds(double seconds) const {
  using Seconds = std::chrono::duration<double>;
  bool isReady = state().isReady();
  // A timeout of 0 only checks. The thread does not block, so it must not end the batch's lingering.
  if (!isReady && seconds > 0) {
    // The limit keeps a timeout such as hours::max() from overflowing.
    const auto timeout = std::chrono::ceil<Duration>(std::min<Seconds>(Seconds(seconds), kNoLimit));
    isReady = state().waitUntil(systemClock().now() + timeout);
  }
  return isReady ? std::future_status::ready : std::future_status::timeout;
}

}  // namespace klamm
