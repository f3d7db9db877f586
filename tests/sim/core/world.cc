#include "sim/core/world.h"

#include <algorithm>
#include <utility>

namespace klamm::sim {
namespace {

/// This many thread turns without going idle indicate a livelock.
constexpr std::uint64_t kMaxTurns = 100'000;

/// More turns than any run needs in total.
constexpr std::uint64_t kMaxTotalTurns = 5'000'000;

/// The longest time before the library retries a contended lock.
constexpr Millis kLockRetry{1};

}  // namespace

World::World(std::uint64_t seed, StackPool& stacks, Trace::Listener listener)
    : trace_(clock_, std::move(listener)),
      stacks_(stacks),
      libraryRandom_(seededRandom(seed)),
      scenarioRandom_(seededRandom(seed ^ 0x9E3779B97F4A7C15ULL)),
      schedule_(seededRandom(seed ^ 0xD1B54A32D192ED03ULL)) {
  Simulation::install(this);
}

World::~World() {
  // An unfinished thread belongs to a failed run. The objects on its stack are leaked.
  Simulation::install(nullptr);
}

// ---- threads --------------------------------------------------------------------------------------------------------

World::ThreadId World::start(std::string name, std::function<void()> run) {
  auto thread = std::make_unique<SimThread>();
  thread->id = ++lastThread_;
  thread->name = std::move(name);
  thread->fiber = std::make_unique<Fiber>(stacks_, std::move(run));
  ready_.push_back(thread.get());
  threads_.push_back(std::move(thread));
  return lastThread_;
}

void World::join(ThreadId id) {
  const auto lives = [&] {
    return std::any_of(threads_.begin(), threads_.end(), [&](const auto& one) { return one->id == id; });
  };
  while (lives()) (void)wait(&threads_, TimePoint::max());
}

bool World::wait(const void* place, TimePoint deadline) noexcept {
  const Memory::Safe safe;  // a planned failure must not hit another thread
  SimThread& self = *running_;
  self.place = place;
  self.deadline = deadline;
  self.waits = true;
  self.waitsForLock = place != nullptr && deadline <= now() + kLockRetry;
  self.fiber->suspend();
  return self.woken;
}

void World::wake(const void* place) noexcept {
  const Memory::Safe safe;
  for (const auto& thread : threads_) {
    if (thread->waits && thread->place == place) ready(*thread, true);
  }
}

bool World::isAtRest() const noexcept {
  const auto isBlocked = [](const auto& thread) { return thread->waits && thread->waitsForLock; };
  return ready_.empty() && std::none_of(threads_.begin(), threads_.end(), isBlocked);
}

void World::mayYield() noexcept {
  if (yieldOnceIn_ != 0 && running_ != nullptr && schedule_->below(yieldOnceIn_) == 0) giveWay();
}

void World::giveWay() noexcept {
  const Memory::Safe safe;
  ready_.push_back(running_);
  running_->fiber->suspend();
}

void World::ready(SimThread& thread, bool woken) {
  thread.waits = false;
  thread.woken = woken;
  ready_.push_back(&thread);
}

void World::runOne() {
  const auto chosen = yieldOnceIn_ == 0 ? 0 : static_cast<std::ptrdiff_t>(schedule_->below(ready_.size()));
  running_ = ready_[static_cast<std::size_t>(chosen)];
  ready_.erase(ready_.begin() + chosen);
  trace_.mix(running_->id);
  running_->fiber->resume();
  SimThread* ran = std::exchange(running_, nullptr);
  if (!ran->fiber->hasEnded()) return;
  std::erase_if(threads_, [ran](const auto& one) { return one.get() == ran; });
  wake(&threads_);
}

// ---- time -----------------------------------------------------------------------------------------------------------

void World::at(TimePoint when, std::function<void()> run) {
  const Memory::Safe safe;
  events_.push({when, ++lastEvent_, std::move(run)});
}

void World::runDueEvents() {
  while (!events_.empty() && events_.top().when <= clock_.time && !stopped_) {
    const auto run = std::move(const_cast<Event&>(events_.top()).run);  // the queue order does not depend on `run`
    events_.pop();
    run();
  }
}

void World::wakeLate() {
  for (const auto& thread : threads_) {
    if (thread->waits && thread->deadline <= clock_.time) ready(*thread, false);
  }
}

bool World::jump() {
  TimePoint next = events_.empty() ? TimePoint::max() : events_.top().when;
  for (const auto& thread : threads_) {
    if (thread->waits) next = std::min(next, thread->deadline);
  }
  if (next == TimePoint::max()) return false;
  clock_.time = std::max(clock_.time, next);
  turns_ = 0;
  return true;
}

World::End World::run(Duration atMost) {
  const TimePoint limit = clock_.time + atMost;
  while (!threads_.empty() && !stopped_) {
    if (++turns_ > kMaxTurns || ++allTurns_ > kMaxTotalTurns) return End::TooBusy;
    if (clock_.time > limit) return End::TooLate;
    runDueEvents();
    wakeLate();
    if (!ready_.empty())
      runOne();
    else if (!jump())
      return End::Stuck;
  }
  return End::AllDone;
}

std::string World::whoWaits() const {
  std::string names;
  for (const auto& thread : threads_) names += (names.empty() ? "" : ", ") + thread->name;
  return names;
}

}  // namespace klamm::sim
