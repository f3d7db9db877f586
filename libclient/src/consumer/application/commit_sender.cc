// Hands commits to the I/O thread, where OffsetCommits sends them, and runs their callbacks when the results are back.
// It runs on the application's thread, except for each commit's `done`, which runs on the I/O thread. In Java, this is
// the commit calls of ConsumerCoordinator, with invokeCompletedOffsetCommitCallbacks().
//
// The "observer" passes successful commits to the application's interceptors.
//
// Invariants:
// - A commit records the member's state and the topic ids at the time of the call. Both may change while it is queued.
// - commitsInFlight counts each commit from start() until it is destroyed, so that close() can wait for all of them.
// - Commit callbacks and the observer run on the application's thread, without the lock, in the order of the results.

#include "consumer/application/commit_sender.h"

#include <utility>

#include "base/check.h"
#include "consumer/common/scope_exit.h"

namespace klamm::consumer {
namespace {

/// Counts a pending commit for close(). The commit's callback owns it, so the count drops even if the callback never
/// runs.
class CommitInFlight {
 public:
  explicit CommitInFlight(ConsumerShared& shared) : shared_(shared) {
    const MutexLock lock(shared_.mutex);
    ++shared_.commitsInFlight;
  }
  ~CommitInFlight() {
    const MutexLock lock(shared_.mutex);
    KLAMM_CHECK(shared_.commitsInFlight > 0);
    --shared_.commitsInFlight;
    shared_.notify();
  }
  CommitInFlight(const CommitInFlight&) = delete;
  CommitInFlight& operator=(const CommitInFlight&) = delete;

 private:
  ConsumerShared& shared_;
};

/// Returns whether to log a failed auto commit. Retriable errors, rebalances and close() need no warning.
bool shouldWarn(const Error& error) {
  return error && !error.retriable() && error.code() != ErrorCode::RebalanceInProgress &&
         error.code() != ErrorCode::Closed;
}

}  // namespace

void CommitSender::observe(OffsetCommits::Commit& commit) {
  CompletedCommit report{.callback = [this](const OffsetMap& offsets, const Error&) { observer_->onCommit(offsets); },
                         .offsets = commit.offsets};
  commit.done = [shared = &shared_, report = std::move(report), done = std::move(commit.done)](const Error& error) {
    if (!error) {
      const MutexLock lock(shared->mutex);
      shared->completedCommits.push_back(report);
      shared->notify();
    }
    done(error);
  };
}

std::weak_ptr<void> CommitSender::start(OffsetCommits::Commit commit) {
  if (observer_) observe(commit);
  {
    const MutexLock lock(shared_.mutex);
    // A classic member's commit that is made without an assignment must not be sent with a later generation.
    if (shared_.subscriptions.isByGroup())
      commit.committer = membership_.hasAssignment ? OffsetCommits::Committer::AssignedMember
                                                   : OffsetCommits::Committer::JoiningMember;

    // Note which topic each offset was read from, so that it is never stored for a new topic of the same name. There is
    // no id for a partition that is not assigned, or not read yet.
    for (const auto& [partition, offset] : commit.offsets) {
      const PartitionState* state = shared_.subscriptions.partitions().find(partition);
      if (state != nullptr && !state->readFrom.isZero())
        commit.topicIds.emplace_hint(commit.topicIds.end(), partition, state->readFrom);
    }
  }

  const auto underWay = std::make_shared<CommitInFlight>(shared_);
  commit.done = [done = std::move(commit.done), underWay](const Error& error) { done(error); };
  link_.call([commit = std::move(commit)](ConsumerDriver& driver) mutable { driver.commit(std::move(commit)); });
  return underWay;
}

std::shared_ptr<AwaitedResult<void>> CommitSender::startAwaited(OffsetCommits::Commit commit) {
  auto awaited = std::make_shared<AwaitedResult<void>>();
  commit.untilDeadline = true;
  commit.done = [done = link_.completionOf(awaited)](const Error& error) { done(toStatus(error)); };
  start(std::move(commit));
  return awaited;
}

void CommitSender::startAutomatic(OffsetMap offsets, TimePoint now) {
  automatic_ = start({.offsets = std::move(offsets),
                      .deadline = now + settings_.group.requestTimeout,
                      .done = [shared = &shared_, log = link_.log()](const Error& error) {
                        if (shouldWarn(error)) log.warn("the automatic commit failed: {}", error.message());
                        const MutexLock lock(shared->mutex);
                        // AutoCommitter then tries again after retry.backoff.ms, instead of a whole interval.
                        if (error.retriable()) shared->autoCommitFailed = true;
                      }});
}

Status CommitSender::awaitAll(TimePoint deadline, const std::stop_token& stop) {
  for (;;) {
    std::uint64_t seen = 0;
    {
      const MutexLock lock(shared_.mutex);
      if (shared_.commitsInFlight == 0) return {};
      seen = shared_.changes;
    }
    if (link_.now() >= deadline)
      return fail(link_.withCause({ErrorCode::RequestTimedOut, "earlier commits did not finish in time"}));
    KLAMM_TRY(link_.waitForChange(seen, deadline, stop));
  }
}

/// Java's caller does the I/O itself, which slows it down. Ours could queue minutes of commits ahead of a heartbeat.
void CommitSender::pauseForBacklog() {
  constexpr int kBacklog = 10'000;
  constexpr Millis kPause{1};
  {
    const MutexLock lock(shared_.mutex);
    if (std::cmp_less(shared_.commitsInFlight, kBacklog)) return;
  }
  shared_.wake.waitUntil(link_.now() + kPause);  // a wakeup stays pending for the next poll()
}

void CommitSender::runCallbacksForClose() {
  ++callbackDepth_;
  const ScopeExit restore([this] { --callbackDepth_; });
  // Take one at a time and unlock, because a callback may throw or call the consumer.
  for (;;) {
    CompletedCommit done;
    {
      const MutexLock lock(shared_.mutex);
      if (shared_.completedCommits.empty()) return;
      done = std::move(shared_.completedCommits.front());
      shared_.completedCommits.pop_front();
    }

    // Without a callback, only the log can report a failure. That includes a commit that close() has cut off, because
    // the application asked for it.
    if (done.callback)
      done.callback(done.offsets, done.error);
    else if (shouldWarn(done.error) || done.error.code() == ErrorCode::Closed)
      link_.log().warn("an asynchronous commit failed: {}", done.error.message());
  }
}

}  // namespace klamm::consumer
