// unsubscribe(), and the steps of closing. close() waits between them; after closeAsync(), poll() performs them.

#include <algorithm>
#include <exception>
#include <utility>

#include "consumer/application/at_end.h"
#include "consumer/application/call_engine.h"
#include "consumer/application/guard.h"
#include "consumer/application/network_consumer.h"

namespace klamm::consumer {
namespace {

/// Runs a step and saves the first exception, so that later steps run even if a listener or callback throws.
template <class Step>
void keepFirstException(std::exception_ptr& first, Step step) {
  try {
    step();
  } catch (...) {
    if (!first) first = std::current_exception();
  }
}

}  // namespace

void NetworkConsumer::dropSubscription(const std::string& reason) {
  std::uint64_t departures = 0;
  {
    const MutexLock lock(shared_->mutex);
    departures = ++shared_->departures;
    shared_->subscriptions.unsubscribe();
    shared_->fetched.clear();
    shared_->groupEvents.clear();
    shared_->errors.clear();
  }
  if (settings_.group.protocol == GroupProtocol::Consumer) assignee_ = {};  // as in Java, a classic member keeps it
  hasAssignment_ = false;
  reconciliation_.reset();
  extension_.reset();
  silenceCheck_.reset();
  dueJoin_.reset();
  listener_.reset();
  nextAutoCommit_ = TimePoint::max();
  callEngine([reason, departures](Engine& engine) { engine.leave(reason, departures); });
}

Error NetworkConsumer::unsubscribe() {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (draining_) return Error(ErrorCode::IllegalState, "a deserializer must not call unsubscribe()");
  std::exception_ptr thrown;
  keepFirstException(thrown, [&] { notifyLeaving(/*mayExtend=*/false); });  // while the listener can still commit
  if (!closed_) dropSubscription("the consumer unsubscribed from all topics");
  if (thrown) std::rethrow_exception(thrown);
  return {};
}

Error NetworkConsumer::close(const CloseOptions& options) {
  if (!home_.isHere()) return {};  // a child that exits must not take its parent out of the group
  const Guard guard(*this);
  if (!guard.entered()) return guard.error();
  if (closed_) return {};
  if (Error error = beginClose(options)) return error;
  if (closing_->isRunning) return {};  // called by a listener or callback that close() runs
  closing_->blocks = true;
  runClose(TimePoint::max());
  return {};
}

Error NetworkConsumer::closeAsync(const CloseOptions& options, DoneCallback callback) {
  const Guard guard(*this);
  if (!guard.entered()) return guard.error();
  if (Error error = beginClose(options); error || !callback) return error;
  if (closed_)
    callback({});
  else
    closing_->callbacks.push_back(std::move(callback));
  return {};
}

/// A second call can only shorten the timeout.
Error NetworkConsumer::beginClose(const CloseOptions& options) {
  if (options.timeout < Millis(0)) return Error(ErrorCode::IllegalArgument, "the timeout cannot be negative");
  if (closing_ && closing_->isRunning) return {};
  if (!closing_) closing_ = Closing{.operation = options.groupMembershipOperation, .deadline = TimePoint::max()};
  closing_->deadline = std::min(closing_->deadline, deadlineOf(options.timeout));
  unwinding_ = unwinding_ || std::uncaught_exceptions() > exceptionsAtStart_;
  return {};
}

void NetworkConsumer::runClose(TimePoint until) {
  Closing& closing = *closing_;
  closing.isRunning = true;
  const AtEnd ran([&] { closing.isRunning = false; });
  while (closing.step != Closing::Step::End) {
    std::uint64_t seen = 0;
    TimePoint due;
    {
      const MutexLock lock(shared_->mutex);
      seen = shared_->changes;
      due = closeStepDue();
    }
    const TimePoint now = clock_.now();
    if (now >= due) {
      keepFirstException(closing.thrown, [this] { runCloseStep(); });
    } else if (now < until) {
      static_cast<void>(waitForChange(seen, std::min(due, until), false));
    } else {
      return;
    }
  }
  finishClose();
}

TimePoint NetworkConsumer::closeStepDue() const {
  using Step = Closing::Step;
  const Closing& closing = *closing_;
  if (shared_->failed) return TimePoint::min();
  const bool isRequesting = closing.request && !closing.request->result;
  if (closing.step == Step::AwaitCommit && isRequesting) return closing.deadline + kResultGracePeriod;
  const bool waits =
      (closing.step == Step::AwaitAllCommits && shared_->commitsInFlight > 0) ||
      (closing.step == Step::AwaitToken && !closing.blocks && !extension_.expired() && shared_->commitsDone.empty()) ||
      (closing.step == Step::AwaitLeave && isRequesting);
  return waits ? closing.deadline : TimePoint::min();
}

/// As in Java, a failed auto commit is only logged, since the application did not request it.
void NetworkConsumer::runCloseStep() {
  using Step = Closing::Step;
  Closing& closing = *closing_;
  const Step step = closing.step;
  closing.step = static_cast<Step>(static_cast<int>(step) + 1);  // first, so that a step that throws is not repeated
  switch (step) {
    case Step::Commit:
      return startFinalCommit();
    case Step::AwaitCommit:
      if (const Error error = closeRequestError())
        thread_->log().warn("closing the consumer: the final positions were not committed: {}", error.message());
      return;
    case Step::AwaitAllCommits:
      return runCommitCallbacks();
    case Step::Notify:
      return notifyLeaving(/*mayExtend=*/!closing.blocks);
    case Step::AwaitToken:
      if (closing.blocks || extension_.expired() || shared_->failed || clock_.now() >= closing.deadline) return;
      closing.step = step;
      return runCommitCallbacks();  // one of them may release the token
    case Step::Leave: {
      auto left = std::make_shared<Awaited<void>>();
      callEngine([operation = closing.operation, done = completing(left)](Engine& engine) {
        engine.close(operation, [done] { done({}); });
      });
      closing.request = std::move(left);
      return;
    }
    case Step::AwaitLeave:
      if (closeRequestError()) thread_->log().warn("closing the consumer: timed out leaving the group");
      return;
    case Step::End:
      return;
  }
}

void NetworkConsumer::startFinalCommit() {
  if (!settings_.autoCommit || unwinding_) return;
  OffsetMap offsets;
  {
    const MutexLock lock(shared_->mutex);
    // A member without a valid generation cannot commit.
    if (shared_->subscriptions.isByGroup() && shared_->groupMetadata.generationId < 0) return;
    offsets = shared_->subscriptions.allConsumed();
  }
  if (!offsets.empty())
    closing_->request = startAwaitedCommit({.offsets = std::move(offsets), .deadline = closing_->deadline});
}

Error NetworkConsumer::closeRequestError() {
  const auto request = std::exchange(closing_->request, nullptr);
  if (!request) return {};
  if (shared_->failed) return shared_->failure;
  const Result<void> result = await(*request, TimePoint::min());
  return result ? Error() : result.error();
}

void NetworkConsumer::finishClose() {
  std::exception_ptr thrown = std::exchange(closing_->thrown, nullptr);
  thread_->stop();
  closed_ = true;
  const Error reason = shared_->failed ? shared_->failure : Error(ErrorCode::Closed);
  keepFirstException(thrown, [&] { thread_->engine().failUnsentCommits(reason); });
  shared_->callbacks.failAll(reason);
  keepFirstException(thrown, [&] { runCommitCallbacks(); });
  if (observer_) observer_->onClose();
  for (const DoneCallback& callback : std::exchange(closing_->callbacks, {}))
    keepFirstException(thrown, [&] { callback({}); });
  if (thrown) std::rethrow_exception(thrown);
}

}  // namespace klamm::consumer
