#include "sim/core/world.h"

#include <algorithm>
#include <new>
#include <utility>

#include "support/fakes/virtual_loop.h"

namespace klamm::sim {
namespace {

/// This many thread turns without going idle indicate a livelock.
constexpr std::uint64_t kMaxTurns = 100'000;

/// More turns than any run needs in total.
constexpr std::uint64_t kMaxTotalTurns = 5'000'000;

/// Runs on a thread of the World and waits there for tasks and timers. Threading: simulated threads only.
class ThreadLoop final : public test::VirtualLoop {
 public:
  explicit ThreadLoop(World& world) : VirtualLoop(world.clock()), world_(world) {}

  void run() override {
    runner_ = world_.running();
    world_.markLoop();
    for (int tasks = 0; !stopped_;) {
      const bool ranTask = runOne() || runTimer(world_.now());
      if (!ranTask) {
        (void)world_.wait(this, nextTimer());
        continue;
      }
      ++tasks;
      if (tasks % kTasksInARow == 0) world_.yield();
    }
    runPosted();
    runner_ = 0;
  }
  void stop() override {
    stopped_ = true;
    world_.wake(this);
  }
  bool post(net::Task task) override {
    if (stopped_) return false;
    if (Memory::fails()) throw std::bad_alloc();  // the real loop allocates for each task
    VirtualLoop::post(std::move(task));
    world_.wake(this);
    return true;
  }
  [[nodiscard]] bool runsHere() const noexcept override { return runner_ != 0 && runner_ == world_.running(); }

 private:
  /// Yield after this many tasks, because the client's queue may never be empty.
  static constexpr int kTasksInARow = 100;
  World& world_;
  World::ThreadId runner_ = 0;
  bool stopped_ = false;
};

}  // namespace

World::World(std::uint64_t seed, Trace::Listener listener)
    : Scheduler(std::move(listener), kStart, Duration::zero()),
      Threads(static_cast<Scheduler&>(*this)),
      libraryRandom_(seededRandom(seed)),
      scenarioRandom_(seededRandom(seed ^ 0x9E3779B97F4A7C15ULL)),
      turnRandom_(seededRandom(seed ^ 0xD1B54A32D192ED03ULL)) {
  clock_.tick = std::chrono::nanoseconds(100);
  SimulatedNetwork::install(this);
}

World::ThreadId World::start(std::function<void()> run) {
  if (running_ != nullptr && running_->runsLoop) ++trace().report[Count::Workers];
  return Threads::start(std::move(run));
}

std::unique_ptr<net::Loop> World::makeLoop() { return std::make_unique<ThreadLoop>(*this); }

std::unique_ptr<net::Transport> World::makeTransport(net::Loop& loop) {
  return network_.makeTransport(Network::kClients, loop, nullptr);
}

bool World::isIdle() const noexcept {
  const auto isBlocked = [](const auto& thread) { return thread->waits && thread->waitsForLock; };
  return ready_.empty() && std::none_of(threads_.begin(), threads_.end(), isBlocked);
}

void World::mayYield() noexcept {
  if (yieldOnceIn_ != 0 && running_ != nullptr && turnRandom_->below(yieldOnceIn_) == 0) yield();
}

void World::yield() noexcept {
  const Memory::NoFailureScope noFailures;
  ready_.push_back(running_);
  running_->fiber->suspend();
}

void World::scheduleTurn(Thread& thread) {
  if (!thread.waits) ready_.push_back(&thread);
}

void World::wakeTimedOut() {
  for (const auto& thread : threads_) {
    if (!thread->waits || thread->deadline > now()) continue;
    thread->waits = false;
    scheduleTurn(*thread);
  }
}

void World::runOne() {
  const auto chosen = yieldOnceIn_ == 0 ? 0 : static_cast<std::ptrdiff_t>(turnRandom_->below(ready_.size()));
  Thread& thread = *ready_[static_cast<std::size_t>(chosen)];
  ready_.erase(ready_.begin() + chosen);
  trace().mix(thread.id);
  resume(thread);
}

bool World::advanceToNextDeadline() {
  TimePoint next = nextEvent();
  for (const auto& thread : threads_) {
    if (thread->waits) next = std::min(next, thread->deadline);
  }
  if (next == TimePoint::max()) return false;
  advanceTo(next);
  turns_ = 0;
  return true;
}

World::StopReason World::run(Duration atMost) {
  const TimePoint limit = now() + atMost;
  while (hasThreads() && trace().isGood()) {
    ++turns_;
    if (turns_ > kMaxTurns) return StopReason::TooBusy;
    ++allTurns_;
    if (allTurns_ > kMaxTotalTurns) return StopReason::TooBusy;
    if (now() > limit) return StopReason::TooLate;
    while (nextEvent() <= now() && trace().isGood()) runNextEvent();
    wakeTimedOut();
    if (!ready_.empty())
      runOne();
    else if (!advanceToNextDeadline())
      return StopReason::Stuck;
  }
  return StopReason::AllDone;
}

}  // namespace klamm::sim
