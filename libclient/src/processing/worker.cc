// Runs one attempt at a record of a ParallelConsumer, and reports its result to the Dispatcher. Java's client has no
// such class. An attempt takes one of three forms:
// - HandlerCall: a worker thread calls the C++ handler.
// - DeferredResult: the handler has called defer(), and any thread gives the result later, through a *handle*.
// - BindingAttempt: the C library or Python takes the record, and runs the handler on its own thread.
//
// Invariants:
// - An attempt reports at most once. Until then its record stays unfinished, and the key's next record waits.
// - Once it has reported, another thread may restart or free the PendingRecord, so the attempt must not read it.
// - A handler's exception fails the attempt, and does not end the worker.

#include "processing/worker.h"

#include <cxxabi.h>

#include <atomic>
#include <cstdlib>
#include <exception>
#include <string>
#include <typeinfo>
#include <utility>

namespace klamm::processing {
namespace {

using detail::Verdict;

std::string nameOf(const std::type_info& type) {
  const std::unique_ptr<char, void (*)(void*)> name(abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr),
                                                    std::free);
  return name ? name.get() : type.name();
}

/// After a schema registry's failure or a schema mismatch, the record may be good, so it must stay in its topic.
/// Postponed repeats the attempt later without counting it. Blocked ends the run.
Verdict verdictOf(const std::exception& thrown) {
  if (dynamic_cast<const RegistryUnavailableException*>(&thrown) != nullptr) return Verdict::Postponed;
  if (dynamic_cast<const SchemaMismatchException*>(&thrown) != nullptr) return Verdict::Blocked;
  return dynamic_cast<const RegistryAccessException*>(&thrown) != nullptr ? Verdict::Blocked : Verdict::Failed;
}

Outcome outcomeOf(Verdict verdict, std::string_view reason) {
  if (verdict == Verdict::Succeeded) return {};
  return {verdict, verdict == Verdict::Rejected ? "rejected" : "failed", truncatedMessage(reason)};
}

/// A deferred attempt ends when both its handler and its handle have a result, so a key never runs twice at once.
/// Threading: thread-safe.
class DeferredResult final : public detail::DeferredState {
 public:
  DeferredResult(std::shared_ptr<Dispatcher> dispatcher, PendingRecord& pending)
      : dispatcher_(std::move(dispatcher)), work_(pending) {}
  ~DeferredResult() override { finish(Verdict::Failed, "the deferred attempt was destroyed without a result"); }

  void finish(Verdict verdict, std::string_view reason) noexcept override {
    // Only the first result counts. Copies of the handle may give more, and the destructor always gives one.
    if (isFinished_.exchange(true)) return;
    dispatcher_->runGuarded([&] {
      ofHandle_ = outcomeOf(verdict, reason);
      arrive();
    });
  }

  void onHandlerReturned(Outcome outcome, std::exception_ptr cause) {
    ofHandler_ = std::move(outcome);
    cause_ = std::move(cause);
    arrive();
  }

 private:
  void arrive() {
    // The second of the two results reports. If the handler threw or rejected the record, that overrides the handle.
    if (!hasOneResult_.exchange(true)) return;
    dispatcher_->report(work_, ofHandler_.verdict != Verdict::Succeeded ? ofHandler_ : ofHandle_, cause_);
  }

  const std::shared_ptr<Dispatcher> dispatcher_;
  PendingRecord& work_;
  std::atomic<bool> isFinished_ = false;
  std::atomic<bool> hasOneResult_ = false;
  Outcome ofHandle_;
  Outcome ofHandler_;
  std::exception_ptr cause_;
};

/// Threading: the worker's thread.
class HandlerCall final : public Attempt {
 public:
  HandlerCall(const std::shared_ptr<Dispatcher>& dispatcher, PendingRecord& pending)
      : dispatcher_(dispatcher), work_(pending) {}

  int number() const noexcept override { return work_.attempts; }
  std::stop_token stopToken() const noexcept override { return work_.assignment->stop.get_token(); }
  bool isInterrupted() const noexcept override { return dispatcher_->isStopping() || stopToken().stop_requested(); }
  void reject(std::string_view reason) override { outcome_ = outcomeOf(Verdict::Rejected, reason); }
  DeferredAttempt defer() override {
    // Repeated calls share one result, because the attempt may report only once.
    if (!deferred_) deferred_ = std::make_shared<DeferredResult>(dispatcher_, work_);
    return DeferredAttempt(deferred_);
  }

  /// Returns true if the handler has simply succeeded. Reports every other result.
  bool run(const detail::ParallelBackend::Handler& handler) {
    const Assignment& assignment = *work_.assignment;
    try {
      handler(work_.record.view(assignment.partition.partition, assignment.stage->isRetry()), *this);
    } catch (const std::exception& thrown) {
      noteException(verdictOf(thrown), nameOf(typeid(thrown)), thrown.what());
    } catch (...) {
      noteException(Verdict::Failed, "unknown", "the handler threw something that is not a std::exception");
    }

    // A plain success is left to the caller, which reports it and takes its next record under one lock.
    if (deferred_)
      deferred_->onHandlerReturned(std::move(outcome_), std::move(cause_));
    else if (outcome_.verdict != Verdict::Succeeded)
      dispatcher_->report(work_, outcome_, cause_);
    else
      return true;
    return false;
  }

 private:
  void noteException(Verdict verdict, std::string type, std::string_view message) {
    // A handler that throws after reject() has still rejected the record, so it gets no retry.
    if (outcome_.verdict != Verdict::Rejected) outcome_ = outcomeOf(verdict, message);
    outcome_.exceptionType = std::move(type);
    cause_ = std::current_exception();
  }

  const std::shared_ptr<Dispatcher>& dispatcher_;
  PendingRecord& work_;
  Outcome outcome_;
  std::exception_ptr cause_;
  std::shared_ptr<DeferredResult> deferred_;
};

/// Threading: one thread at a time.
class BindingAttempt final : public detail::TakenAttempt {
 public:
  BindingAttempt(std::shared_ptr<Dispatcher> dispatcher, PendingRecord& pending)
      : dispatcher_(std::move(dispatcher)),
        work_(&pending),
        copy_(pending.record),
        record_(copy_.view(pending.assignment->partition.partition, pending.assignment->stage->isRetry())),
        number_(pending.attempts) {}
  ~BindingAttempt() override {
    // An attempt that is dropped without a result, as when mayStart() was false, returns its record to the scheduler.
    // The record would otherwise count as running forever.
    if (work_ == nullptr) return;
    dispatcher_->runGuarded([&] { dispatcher_->with([&](Scheduler& scheduler) { scheduler.putBack(*work_); }); });
  }

  const BytesRecord& record() const noexcept override { return record_; }
  BytesView encodedHeaders() const noexcept override { return copy_.encodedHeaders(); }
  int number() const noexcept override { return number_; }
  bool mayStart() const noexcept override { return work_ != nullptr && dispatcher_->mayStillStart(*work_); }
  bool isAbandoned() const noexcept override { return work_ != nullptr && work_->assignment->stop.stop_requested(); }

  bool finish(Verdict verdict, std::string_view exceptionType, std::string_view reason) noexcept override {
    if (work_ == nullptr) return false;
    bool endsRun = false;
    dispatcher_->runGuarded([&] {
      Outcome outcome = outcomeOf(verdict, reason);
      // A binding names the exception in its own language. Without a name, the type stays "failed" or "rejected".
      if (!exceptionType.empty()) outcome.exceptionType = truncatedMessage(exceptionType.substr(0, kMaxTypeBytes));
      endsRun = dispatcher_->report(*std::exchange(work_, nullptr), outcome, nullptr);
    });
    return endsRun;
  }

 private:
  static constexpr std::size_t kMaxTypeBytes = 200;

  const std::shared_ptr<Dispatcher> dispatcher_;
  PendingRecord* work_;    ///< null after finish()
  const RecordCopy copy_;  ///< keeps the bytes after finish()
  const BytesRecord record_;
  const int number_;
};

}  // namespace

std::unique_ptr<detail::TakenAttempt> takeAttempt(const std::shared_ptr<Dispatcher>& dispatcher) {
  std::unique_ptr<detail::TakenAttempt> attempt;
  dispatcher->runGuarded([&] {
    if (PendingRecord* pending = dispatcher->takeWork())
      attempt = std::make_unique<BindingAttempt>(dispatcher, *pending);
  });
  return attempt;
}

void runWorker(const std::shared_ptr<Dispatcher>& dispatcher, const detail::ParallelBackend::Handler& handler) {
  PendingRecord* succeeded = nullptr;
  while (PendingRecord* pending = dispatcher->nextWork(succeeded)) {
    const bool hasSucceeded = HandlerCall(dispatcher, *pending).run(handler);
    succeeded = hasSucceeded ? pending : nullptr;
  }
}

}  // namespace klamm::processing
