// Runs one attempt at a batch of a ParallelConsumer, and reports its result to the Dispatcher. Java's client has no
// such class. A handler of single records gets batches of one. An attempt takes one of three forms:
// - HandlerCall: a worker thread calls the C++ handler.
// - DeferredResult: the handler has called defer(), and any thread gives the result later, through a *handle*.
// - BindingAttempt: the C library or Python takes the record, and runs the handler on its own thread.
//
// Invariants:
// - An attempt reports at most once. Until then its records stay unfinished, and their keys' next records wait.
// - Once it has reported, another thread may restart or free the Batch, so the attempt must not read it.
// - A handler's exception fails the attempt, and does not end the worker.

#include "processing/worker.h"

#include <cxxabi.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <exception>
#include <string>
#include <typeinfo>
#include <utility>
#include <vector>

#include "base/time_limit.h"

namespace klamm::processing {
namespace {

using detail::Verdict;

/// The pause before a record runs again after the schema registry was unavailable.
constexpr Millis kRegistryPause{1000};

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

Outcome outcomeOf(Verdict verdict, std::string_view reason, Millis pause = kRegistryPause) {
  if (verdict == Verdict::Succeeded) return {};
  return {.verdict = verdict,
          .exceptionType = verdict == Verdict::Rejected ? "rejected" : "failed",
          .message = truncatedMessage(reason),
          .pause = withinLimit(std::max(pause, Millis(0)))};
}

BytesRecord viewOf(const PendingRecord& pending) {
  return pending.record.view(pending.assignment->partition.partition, pending.assignment->stage->isRetry());
}

/// A deferred attempt ends when both its handler and its handle have a result, so a key never runs twice at once.
/// Threading: thread-safe.
class DeferredResult final : public detail::DeferredState {
 public:
  DeferredResult(std::shared_ptr<Dispatcher> dispatcher, Batch& batch)
      : dispatcher_(std::move(dispatcher)), work_(batch) {}
  ~DeferredResult() override { finish(Verdict::Failed, "the deferred attempt was destroyed without a result", {}); }

  void finish(Verdict verdict, std::string_view reason, Millis pause) noexcept override {
    // Only the first result counts. Copies of the handle may give more, and the destructor always gives one.
    if (isFinished_.exchange(true)) return;
    dispatcher_->runGuarded([&] {
      ofHandle_ = outcomeOf(verdict, reason, pause);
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
    // The second of the two results reports. Any result of the handler but a success overrides that of the handle.
    if (!hasOneResult_.exchange(true)) return;
    dispatcher_->report(work_, ofHandler_.verdict != Verdict::Succeeded ? ofHandler_ : ofHandle_, cause_);
  }

  const std::shared_ptr<Dispatcher> dispatcher_;
  Batch& work_;
  std::atomic<bool> isFinished_ = false;
  std::atomic<bool> hasOneResult_ = false;
  Outcome ofHandle_;
  Outcome ofHandler_;
  std::exception_ptr cause_;
};

/// Threading: the worker's thread.
class HandlerCall final : public Attempt {
 public:
  HandlerCall(const std::shared_ptr<Dispatcher>& dispatcher, Batch& batch) : dispatcher_(dispatcher), work_(batch) {}

  int number() const noexcept override { return work_.number; }
  std::stop_token stopToken() const noexcept override { return work_.stop.get_token(); }
  bool isInterrupted() const noexcept override { return dispatcher_->isStopping() || stopToken().stop_requested(); }
  void reject(std::string_view reason) override { outcome_ = outcomeOf(Verdict::Rejected, reason); }
  void postpone(Millis pause) override { outcome_ = outcomeOf(Verdict::Postponed, {}, pause); }
  DeferredAttempt defer() override {
    // Repeated calls share one result, because the attempt may report only once.
    if (!deferred_) deferred_ = std::make_shared<DeferredResult>(dispatcher_, work_);
    return DeferredAttempt(deferred_);
  }

  /// Returns true if the handler has simply succeeded. Reports every other result.
  bool run(const detail::ParallelBackend::Handler& handler, std::vector<BytesRecord>& views) {
    try {
      for (const PendingRecord* pending : work_.records) views.push_back(viewOf(*pending));
      handler(views, *this);
    } catch (const std::exception& thrown) {
      noteException(verdictOf(thrown), nameOf(typeid(thrown)), thrown.what());
    } catch (...) {
      noteException(Verdict::Failed, "unknown", "the handler threw something that is not a std::exception");
    }
    views.clear();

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
    // A handler that throws after reject() or postpone() has still made that decision.
    if (outcome_.verdict == Verdict::Succeeded) outcome_ = outcomeOf(verdict, message);
    outcome_.exceptionType = std::move(type);
    cause_ = std::current_exception();
  }

  const std::shared_ptr<Dispatcher>& dispatcher_;
  Batch& work_;
  Outcome outcome_;
  std::exception_ptr cause_;
  std::shared_ptr<DeferredResult> deferred_;
};

/// Threading: one thread at a time.
class BindingAttempt final : public detail::TakenAttempt {
 public:
  BindingAttempt(std::shared_ptr<Dispatcher> dispatcher, Batch& batch)
      : dispatcher_(std::move(dispatcher)), work_(&batch), number_(batch.number) {
    records_.reserve(batch.records.size());
    for (const PendingRecord* pending : batch.records)
      records_.push_back({.copy = pending->record, .view = viewOf(*pending)});
  }
  ~BindingAttempt() override {
    // An attempt that is dropped without a result, as when mayStart() was false, returns its record to the scheduler.
    // The record would otherwise count as running forever.
    if (work_ == nullptr) return;
    dispatcher_->runGuarded([&] { dispatcher_->with([&](Scheduler& scheduler) { scheduler.putBack(*work_); }); });
  }

  std::size_t size() const noexcept override { return records_.size(); }
  const BytesRecord& record(std::size_t index) const noexcept override { return records_[index].view; }
  BytesView encodedHeaders(std::size_t index) const noexcept override { return records_[index].copy.encodedHeaders(); }
  int number() const noexcept override { return number_; }
  bool mayStart() const noexcept override { return work_ != nullptr && dispatcher_->mayStillStart(*work_); }
  bool isAbandoned() const noexcept override { return work_ != nullptr && work_->stop.stop_requested(); }

  bool finish(Verdict verdict, std::string_view exceptionType, std::string_view reason,
              std::optional<Millis> pause) noexcept override {
    if (work_ == nullptr) return false;
    bool endsRun = false;
    dispatcher_->runGuarded([&] {
      Outcome outcome = outcomeOf(verdict, reason, pause.value_or(kRegistryPause));
      // A binding names the exception in its own language. Without a name, the type stays "failed" or "rejected".
      if (!exceptionType.empty()) outcome.exceptionType = truncatedMessage(exceptionType.substr(0, kMaxTypeBytes));
      endsRun = dispatcher_->report(*std::exchange(work_, nullptr), outcome, nullptr);
    });
    return endsRun;
  }

 private:
  static constexpr std::size_t kMaxTypeBytes = 200;
  struct TakenRecord {
    RecordCopy copy;
    BytesRecord view;  ///< a copy of a view keeps the bytes, also after finish()
  };

  const std::shared_ptr<Dispatcher> dispatcher_;
  Batch* work_;  ///< null after finish()
  std::vector<TakenRecord> records_;
  const int number_;
};

}  // namespace

std::unique_ptr<detail::TakenAttempt> takeAttempt(const std::shared_ptr<Dispatcher>& dispatcher) {
  std::unique_ptr<detail::TakenAttempt> attempt;
  dispatcher->runGuarded([&] {
    if (Batch* batch = dispatcher->takeWork()) attempt = std::make_unique<BindingAttempt>(dispatcher, *batch);
  });
  return attempt;
}

void runWorker(const std::shared_ptr<Dispatcher>& dispatcher, const detail::ParallelBackend::Handler& handler) {
  std::vector<BytesRecord> views;
  Batch* succeeded = nullptr;
  while (Batch* batch = dispatcher->nextWork(succeeded)) {
    const bool hasSucceeded = HandlerCall(dispatcher, *batch).run(handler, views);
    succeeded = hasSucceeded ? batch : nullptr;
  }
}

}  // namespace klamm::processing
