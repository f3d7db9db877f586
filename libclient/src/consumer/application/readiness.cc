// The descriptor that tells an event loop when to poll. nextWork() must agree with what poll() does: if it misses work
// the consumer stalls, and if it reports work that poll() leaves the loop spins.

#include <algorithm>

#include "consumer/application/guard.h"
#include "consumer/application/network_consumer.h"

namespace klamm::consumer {

Error NetworkConsumer::readyDescriptor(int& out) {
  const Guard guard(*this);
  if (!guard.entered()) return guard.error();
  if (!ready_) {
    ready_ = std::make_shared<ReadySignal>();
    shared_->ready.store(ready_.get());
  }
  out = ready_->descriptor();
  return {};
}

/// Holds the lock throughout, so that a change is either seen here or signals afterwards.
void NetworkConsumer::rearm() noexcept {
  const MutexLock lock(shared_->mutex);
  const bool isPollable = closing_ || shared_->subscriptions.type() != SubscriptionType::None;
  const TimePoint due = isPollable ? nextWork(clock_.now()) : ReadySignal::kNever;
  shared_->loopIsWaiting = isPollable && due != ReadySignal::kNow;
  ready_->readyAt(due);
  // wakeup() takes no lock, so its signal may have just been overwritten.
  if (isPollable && !closing_ && shared_->wakeupRequested.load()) ready_->readyAt(ReadySignal::kNow);
}

TimePoint NetworkConsumer::nextWork(TimePoint now) const {
  constexpr TimePoint kNow = ReadySignal::kNow;
  if (closed_ || shared_->failed) return kNow;
  TimePoint due = TimePoint(Duration(shared_->lastPoll.load(std::memory_order_relaxed))) + idlePollInterval();
  if (closing_) return std::min(due, closeStepDue());
  if (hasAssignment_ && silenceCheck_) return silenceCheck_->result ? kNow : ReadySignal::kNever;
  if (!shared_->commitsDone.empty() || !shared_->errors.empty() || shared_->memberAwaitsPoll) return kNow;
  if (pendingJoin_ && pendingJoin_->result) return kNow;
  if (reconciliation_) {
    if (!mustWait(*reconciliation_, now)) return kNow;
    due = std::min(due, reconciliation_->giveUpAt);
  } else if (dueJoin_ || !shared_->groupEvents.empty()) {
    return kNow;
  }
  if (pendingJoin_ || (reconciliation_ && reconciliation_->event.revokesAll)) return due;  // Turn::Blocked
  if (shared_->subscriptions.awaitsPoll() || hasRecords()) return kNow;
  if (runIsDue_) due = std::min(due, now + settings_.group.retryBackoff);
  if (reconciliation_) return due;
  return shared_->autoCommitFailed ? kNow : std::min(due, std::max(nextAutoCommit_, repeatAutoCommitAt_));
}

/// Stale records count too, because only poll() frees them.
bool NetworkConsumer::hasRecords() const {
  for (const auto& fetched : shared_->fetched) {
    const FetchedSource& source = fetched->source();
    const PartitionState* state = shared_->subscriptions.find(*source.partition, source.incarnation);
    if (state == nullptr || !state->paused) return true;
  }
  return false;
}

}  // namespace klamm::consumer
