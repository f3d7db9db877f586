// Counts the batches and queued records whose callbacks have not run yet, like Java's IncompleteBatches. Any thread
// runs it, under one lock.
//
// Work is counted by *generation*. Each flush or close begins a new one and waits only for the older ones, so threads
// that keep sending cannot delay it. A generation's count never drops to zero while one of its records lacks its
// callback.

#include "producer/accumulator/outstanding_work.h"

#include <utility>

#include "base/check.h"

namespace klamm::producer {

std::uint64_t OutstandingWork::begin() {
  const MutexLock lock(mutex_);
  ++counts_[current_];
  return current_;
}

void OutstandingWork::addParts(std::uint64_t generation, std::size_t more) {
  const MutexLock lock(mutex_);
  counts_[generation] += more;
}

void OutstandingWork::end(std::uint64_t generation) {
  const MutexLock lock(mutex_);
  const auto at = counts_.find(generation);
  KLAMM_CHECK(at != counts_.end() && at->second != 0);
  if (at == counts_.end()) return;

  --at->second;
  if (at->second != 0) return;
  // Keep the current generation's entry, which will soon be needed again.
  if (generation != current_) counts_.erase(at);
  if (waiting_ != 0) changed_.notifyAll();
}

void OutstandingWork::backdate(std::uint64_t& generation, std::uint64_t older) {
  // The batch may be as old as the record already. Otherwise add before subtracting, so that a flush never sees the
  // batch missing.
  if (generation <= older) return;
  addParts(older, 1);
  end(std::exchange(generation, older));
}

std::uint64_t OutstandingWork::nextGeneration() {
  const MutexLock lock(mutex_);
  return ++current_;
}

bool OutstandingWork::waitForOlderThan(std::uint64_t before, TimePoint deadline, const detail::Interruptible* caller) {
  const MutexLock lock(mutex_);
  ++waiting_;
  const bool done = waitUnlessInterrupted(changed_, mutex_, deadline, caller,
                                          [&]() KLAMM_REQUIRES(mutex_) { return noneOlderThan(before); });
  --waiting_;
  return done;
}

bool OutstandingWork::hasFinished(std::uint64_t before) {
  const MutexLock lock(mutex_);
  return noneOlderThan(before);
}

bool OutstandingWork::noneOlderThan(std::uint64_t before) {
  // After a failure of the client or of an allocation, the counts may never reach zero.
  if (abandoned_) return true;

  // end() keeps an empty entry for the current generation. Once that generation is old, its entry would block the wait
  // forever.
  while (!counts_.empty() && counts_.begin()->second == 0 && counts_.begin()->first < before)
    counts_.erase(counts_.begin());
  return counts_.empty() || counts_.begin()->first >= before;
}

void OutstandingWork::abandon() {
  const MutexLock lock(mutex_);
  abandoned_ = true;
  changed_.notifyAll();
}

bool OutstandingWork::empty() const {
  const MutexLock lock(mutex_);
  for (const auto& [generation, count] : counts_) {
    if (count != 0) return false;
  }
  return true;
}

}  // namespace klamm::producer
