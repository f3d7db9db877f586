// The descriptor that tells an event loop when to poll.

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
  const PollWork work = nextWork(clock_.now());
  auto& fetched = shared_->fetched;
  // Stale records count too, because only poll() frees them.
  const bool hasRecords = work.readsRecords && nextFetched(fetched.begin()).at != fetched.end();
  const TimePoint due = hasRecords ? kNow : std::min(work.due, readyBy_);
  const bool listens = work.isPollable || closing_.hasBegun();
  shared_->loopIsWaiting = listens && due != kNow;
  ready_->readyAt(due);
  // wakeup() takes no lock, so its signal may have just been overwritten.
  if (work.isPollable && !closing_.hasBegun() && shared_->wakeupRequested.load()) ready_->readyAt(kNow);
}

}  // namespace klamm::consumer
