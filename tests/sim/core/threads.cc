#include "sim/core/threads.h"

#include <algorithm>
#include <utility>

namespace klamm::sim {

Threads::ThreadId Threads::start(std::string name, std::function<void()> run) {
  auto thread = std::make_unique<Thread>();
  thread->id = ++lastThread_;
  thread->name = std::move(name);
  thread->fiber = std::make_unique<Fiber>(std::move(run));
  scheduleTurn(*thread);
  threads_.push_back(std::move(thread));
  return lastThread_;
}

void Threads::join(ThreadId id) {
  const auto isIt = [id](const auto& thread) { return thread->id == id; };
  while (std::any_of(threads_.begin(), threads_.end(), isIt)) (void)wait(&threads_, TimePoint::max());
}

bool Threads::wait(const void* place, TimePoint deadline) noexcept {
  constexpr Millis kLockRetry{1};           // the longest time before the library retries a contended lock
  const Memory::NoFailureScope noFailures;  // a planned failure must not hit another thread
  Thread& self = *running_;
  self.place = place;
  self.deadline = deadline;
  self.waits = true;
  self.waitsForLock = place != nullptr && deadline <= scheduler_.now() + kLockRetry;
  self.woken = false;
  scheduleTurn(self);
  self.fiber->suspend();
  return self.woken;
}

void Threads::wake(const void* place) noexcept {
  const Memory::NoFailureScope noFailures;
  for (const auto& thread : threads_) {
    if (!thread->waits || thread->place != place) continue;
    thread->waits = false;
    thread->woken = true;
    scheduleTurn(*thread);
  }
}

void Threads::scheduleTurn(Thread& thread) {
  scheduler_.cancel(thread.nextTurn);
  const TimePoint when = thread.waits ? thread.deadline : scheduler_.now();
  thread.nextTurn = scheduler_.schedule(when, [this, &thread] { resume(thread); });
}

void Threads::resume(Thread& thread) {
  thread.waits = false;
  running_ = &thread;
  thread.fiber->resume();
  running_ = nullptr;
  if (!thread.fiber->hasEnded()) return;
  std::erase_if(threads_, [&thread](const auto& candidate) { return candidate.get() == &thread; });
  wake(&threads_);
}

std::string Threads::waitingThreadNames() const {
  std::string names;
  for (const auto& thread : threads_) names += (names.empty() ? "" : ", ") + thread->name;
  return names;
}

}  // namespace klamm::sim
