// Closes a consumer: it commits, tells the listener, leaves the group and stops the I/O thread, in that order. It runs
// on the application's thread. In Java, this is the consumer's close() with ConsumerCoordinator.close(). close()
// "blocks" until the last step; after closeAsync(), each poll() performs the steps that are due.
//
// With manual commits, records are "abandoned" if the application may not have processed those that it has polled. The
// listener then hears that the partitions are lost, and cannot commit. A RevocationToken lets the listener of an
// asynchronous close finish its work, and commit it, before the member leaves.
//
// Invariants:
// - No step is skipped, even after a timeout, a failure or an exception. That would leave the group waiting for the
//   session to expire, or a callback that never runs.
// - Commits come before the leave, because the coordinator refuses those of a member that has left. They end early
//   enough (commitsEndAt_) to leave time for it.
// - A wait for a broker also ends after request.timeout.ms, however long the timeout of the close is.
// - The listener and the callbacks may call the consumer, including close(). run() never nests.

#include "consumer/application/close_sequence.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/health_board.h"
#include "base/time_limit.h"
#include "consumer/common/scope_exit.h"

namespace klamm::consumer {

Millis timeToLeave(const GroupSettings& group, const CloseOptions& options) noexcept {
  // During a join, LeaveGroup needs another connection, which takes about nine round trips with TLS and SCRAM.
  constexpr Millis kLongest{2000};
  // A static classic member stays in its group by default, and needs no time. A static KIP-848 member still sends a
  // last heartbeat, without which its successor is refused.
  const bool isDue = group.protocol == GroupProtocol::Consumer || group.leavesGroup(options.groupMembershipOperation);
  return isDue ? std::min(options.timeout / 3, kLongest) : Millis(0);
}

void CloseSequence::begin(const CloseOptions& options, bool abandonsRecords) {
  // The caller is a listener or callback of the close that is under way.
  if (isRunning_) return;
  if (!hasBegun()) {
    kStates.move(step_, Step::Commit);
    operation_ = options.groupMembershipOperation;
    reportEnd(link_.log(), "the consumer is closed");
    link_.ignoreWakeups();  // nothing interrupts close(), or the listeners that it runs
  }

  const TimePoint deadline = after(link_.now(), options.timeout);
  deadline_ = std::min(deadline_, deadline);
  {
    const MutexLock lock(shared_.mutex);
    // After assign(), there is no group to leave, and the commits may use all the time.
    const Millis reserved = shared_.subscriptions.isByGroup() ? timeToLeave(settings_.group, options) : Millis(0);
    commitsEndAt_ = std::min(commitsEndAt_, deadline - reserved);
  }

  if (abandonsRecords) abandonsRecords_ = true;
}

void CloseSequence::whenClosed(DoneCallback callback) {
  if (isClosed())
    callback({});
  else
    callbacks_.push_back(std::move(callback));
}

void CloseSequence::runToEnd() {
  if (isRunning_) return;
  blocks_ = true;
  run(kNever);
}

void CloseSequence::run(TimePoint until) {
  KLAMM_CHECK(needsPoll());
  isRunning_ = true;
  const ScopeExit ran([this] { isRunning_ = false; });

  while (step_ != Step::Stop) {
    std::uint64_t seen = 0;
    TimePoint due;
    {
      const MutexLock lock(shared_.mutex);
      seen = shared_.changes;
      due = dueAt(shared_);
    }

    const TimePoint now = link_.now();
    if (now >= due) {
      thrown_.run([this] { runStep(); });
    } else if (now < until) {
      // The result does not matter: wakeups are ignored by now, and dueAt() sees a failure.
      static_cast<void>(link_.waitForChange(seen, std::min(due, until)));
    } else {
      return;
    }
  }
  stop();
}

TimePoint CloseSequence::dueAt(const ConsumerShared& shared) const {
  // The I/O thread has stopped, so no response will come.
  if (shared.failed) return kNow;

  // The commit fails by itself at its deadline. The grace period lets its error arrive, which names the cause.
  const bool isRequesting = request_ && !request_->result;
  if (step_ == Step::AwaitCommit && isRequesting) return requestDeadline() + kResultGracePeriod;

  // A blocking close() cannot wait for a token, because this thread may be the one to release it. The callback of a
  // finished commit may release it too, so it has to run first.
  if (step_ == Step::AwaitToken && !blocks_ && reconciler_.isExtended() && shared.completedCommits.empty())
    return commitsEndAt_;

  // The application's commits are awaited before the listener runs, and the listener's commits before the leave.
  const bool waits = ((step_ == Step::AwaitAllCommits || step_ == Step::Leave) && shared.commitsInFlight > 0) ||
                     (step_ == Step::AwaitLeave && isRequesting);
  return waits ? requestDeadline() : kNow;
}

/// Each case moves on first, so that a step that throws is not repeated. Only AwaitToken repeats, for as long as
/// callbacks are due.
void CloseSequence::runStep() {
  switch (step_) {
    case Step::Commit:
      kStates.move(step_, Step::AwaitCommit);
      startFinalCommit();
      return;
    case Step::AwaitCommit:
      kStates.move(step_, Step::AwaitAllCommits);
      // As in Java, a failed auto commit is only logged, since the application did not request it.
      if (const Status committed = takeRequestResult(); !committed)
        link_.log().warn("closing the consumer: the final positions were not committed: {}",
                         committed.error().message());
      return;
    case Step::AwaitAllCommits:
      kStates.move(step_, Step::Notify);
      commits_.runCallbacksForClose();
      return;
    case Step::Notify:
      kStates.move(step_, Step::AwaitToken);
      reconciler_.notifyLeaving(abandonsRecords_, /*mayExtend=*/!blocks_);
      return;
    case Step::AwaitToken:
      awaitToken();
      return;
    case Step::Leave:
      kStates.move(step_, Step::AwaitLeave);
      startLeave();
      return;
    case Step::AwaitLeave:
      kStates.move(step_, Step::Stop);
      if (!takeRequestResult())
        link_.log().warn("closing the consumer: timed out leaving the group or closing the fetch sessions");
      return;
    case Step::Open:
    case Step::Stop:
    case Step::Closed:
      return;
  }
}

void CloseSequence::startFinalCommit() {
  restartRequestTimeout();
  if (!settings_.autoCommit) return;

  OffsetMap offsets;
  {
    const MutexLock lock(shared_.mutex);
    // A member without a valid generation cannot commit.
    if (shared_.subscriptions.isByGroup() && shared_.groupMetadata.generationId < 0) return;
    offsets = reconciler_.withoutUnconfirmed(shared_.subscriptions.allConsumed());
  }
  if (!offsets.empty())
    request_ = commits_.startAwaited({.offsets = std::move(offsets), .deadline = requestDeadline()});
}

void CloseSequence::awaitToken() {
  restartRequestTimeout();  // for the listener's commits
  // Move on if there is no token to wait for, or if dueAt() has ended the wait: for close(), a failure or the deadline.
  if (blocks_ || !reconciler_.isExtended() || shared_.failed || link_.now() >= commitsEndAt_)
    kStates.move(step_, Step::Leave);
  else
    commits_.runCallbacksForClose();  // one of them may release the token
}

void CloseSequence::startLeave() {
  KLAMM_CHECK(!request_);
  restartRequestTimeout();
  auto left = std::make_shared<AwaitedResult<void>>();
  link_.call([operation = operation_, done = link_.completionOf(left)](ConsumerDriver& driver) {
    driver.close(operation, [done] { done({}); });
  });
  request_ = std::move(left);
}

Status CloseSequence::takeRequestResult() {
  const auto request = std::exchange(request_, nullptr);
  if (!request) return {};
  if (shared_.failed) return fail(shared_.failure);
  return link_.await(*request, kNow);
}

void CloseSequence::stop() {
  ConsumerDriver& driver = link_.stop();
  kStates.move(step_, Step::Closed);

  // No response will come any more, so every call that is still pending must get its result here.
  const Error reason = shared_.failed ? shared_.failure : Error(ErrorCode::Closed);
  thrown_.run([&] { driver.failUnsentCommits(reason); });
  shared_.callbacks.failAll(reason);
  for (bool hasRunAll = false; !hasRunAll;) {  // no later call would run those that follow a callback that throws
    thrown_.run([&] {
      commits_.runCallbacksForClose();
      hasRunAll = true;
    });
  }

  commits_.reportClose();
  for (const DoneCallback& callback : std::exchange(callbacks_, {})) thrown_.run([&] { callback({}); });
  thrown_.rethrow();
}

}  // namespace klamm::consumer
