#pragma once
// The library's threads as fibers that run one at a time.

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/simulation.h"
#include "sim/core/fiber.h"
#include "sim/core/scheduler.h"

namespace klamm::sim {

/// Installs itself as the library's Simulation. Each turn of a thread is an event that lasts until the thread waits, so
/// the threads do not race. World lets them race.
///
/// A thread that has not ended when this object is destroyed belongs to a failed run. The objects on its stack leak.
///
/// Threading: one OS thread.
class Threads : public Simulation {
 public:
  explicit Threads(Scheduler& scheduler) : scheduler_(scheduler) { Simulation::install(this); }
  ~Threads() override { Simulation::install(nullptr); }

  [[nodiscard]] const Clock& clock() const noexcept override { return scheduler_.clock(); }
  [[nodiscard]] ThreadId start(std::function<void()> run) override { return start("thread", std::move(run)); }
  void join(ThreadId thread) override;
  bool wait(const void* place, TimePoint deadline) noexcept override;
  void wake(const void* place) noexcept override;
  void mayYield() noexcept override {}

  ThreadId start(std::string name, std::function<void()> run);
  void sleep(Duration time) { (void)wait(nullptr, scheduler_.now() + time); }
  /// Returns 0 outside of all threads.
  [[nodiscard]] ThreadId running() const noexcept { return running_ == nullptr ? 0 : running_->id; }
  [[nodiscard]] bool hasThreads() const noexcept { return !threads_.empty(); }
  /// Returns the names of the threads that have not ended.
  [[nodiscard]] std::string waitingThreadNames() const;

 protected:
  struct Thread {
    ThreadId id;
    std::string name;
    std::unique_ptr<Fiber> fiber;
    const void* place = nullptr;
    TimePoint deadline = TimePoint::max();
    net::TimerId nextTurn = 0;
    bool waits = false;
    bool waitsForLock = false;
    bool woken = false;
    bool runsLoop = false;
  };
  /// Arranges for resume(): at the deadline if the thread waits, and otherwise as soon as possible.
  virtual void scheduleTurn(Thread& thread);
  void resume(Thread& thread);

  Scheduler& scheduler_;
  std::vector<std::unique_ptr<Thread>> threads_;
  Thread* running_ = nullptr;

 private:
  ThreadId lastThread_ = 0;
};

}  // namespace klamm::sim
