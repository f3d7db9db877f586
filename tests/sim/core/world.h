#pragma once
// Virtual time, cooperative threads and events, all determined by a seed.

#include <cstdint>
#include <functional>
#include <memory>
#include <queue>
#include <string>
#include <vector>

#include "base/simulation.h"
#include "sim/core/fiber.h"
#include "sim/core/trace.h"

namespace klamm::sim {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::seconds;

/// While threads run, time advances only slightly, on each clock read. It jumps when all threads are waiting.
///
///     event (a frame arrives) --> a thread that waits for it is woken --> runs until it waits --> next event
///
/// Threading: only the OS thread that calls run().
class World final : public Simulation {
 public:
  World(std::uint64_t seed, StackPool& stacks, Trace::Listener listener = {});
  ~World() override;

  // The interface for the library.
  [[nodiscard]] const Clock& clock() const noexcept override { return clock_; }
  [[nodiscard]] Random& random() noexcept override { return *libraryRandom_; }
  [[nodiscard]] ThreadId start(std::function<void()> run) override { return start("thread", std::move(run)); }
  void join(ThreadId thread) override;
  bool wait(const void* place, TimePoint deadline) noexcept override;
  void wake(const void* place) noexcept override;
  void mayYield() noexcept override;

  // The interface for scenarios.
  ThreadId start(std::string name, std::function<void()> run);
  /// Yields to everything else that is runnable.
  void giveWay() noexcept;
  /// Suspends the clients' machine, so nothing runs for this time. The calling thread resumes first.
  void suspend(Duration time) noexcept {
    clock_.time += time;
    suspendedFor_ += time;
  }
  [[nodiscard]] Duration suspendedFor() const noexcept { return suspendedFor_; }
  void sleep(Duration time) { (void)wait(nullptr, now() + time); }
  /// Schedules `run` as an event. It runs outside all threads, so it must not block.
  void at(TimePoint when, std::function<void()> run);
  void in(Duration time, std::function<void()> run) { at(now() + time, std::move(run)); }
  [[nodiscard]] TimePoint now() const noexcept { return clock_.time; }
  [[nodiscard]] static TimePoint start() noexcept { return kStart; }
  [[nodiscard]] Millis sinceStart() const noexcept { return std::chrono::duration_cast<Millis>(now() - kStart); }
  [[nodiscard]] ThreadId running() const noexcept { return running_ == nullptr ? 0 : running_->id; }
  /// Returns true if all threads are waiting and none is waiting for a lock. Call it from an event.
  [[nodiscard]] bool isAtRest() const noexcept;
  [[nodiscard]] Trace& trace() noexcept { return trace_; }
  /// Randomness for everything except the library, so that scenarios do not disturb the library's sequence.
  [[nodiscard]] Random& scenarioRandom() noexcept { return *scenarioRandom_; }
  /// Yields to other threads at one in `locks` lock acquisitions. 0 means never.
  void yieldOnceIn(std::uint32_t locks) noexcept { yieldOnceIn_ = locks; }

  enum class End : std::uint8_t { AllDone, Stuck, TooLate, TooBusy };
  /// Runs until all threads have ended. Returns Stuck if they all wait forever.
  [[nodiscard]] End run(Duration atMost);
  /// Ends run() as soon as possible. Used after a failure.
  void stop() noexcept { stopped_ = true; }
  /// Returns the names of the threads that have not ended.
  [[nodiscard]] std::string whoWaits() const;

 private:
  static constexpr TimePoint kStart{std::chrono::minutes(1)};
  struct WorldClock final : Clock {
    [[nodiscard]] TimePoint now() const noexcept override { return time += kLook; }
    [[nodiscard]] TimePoint coarseNow() const noexcept override { return time; }
    [[nodiscard]] std::int64_t wallMillis() const noexcept override {
      return 1'700'000'000'000 + std::chrono::duration_cast<Millis>(time - kStart).count();
    }
    /// The cost of a clock read. It represents the work done between two reads.
    static constexpr std::chrono::nanoseconds kLook{100};
    mutable TimePoint time = kStart;
  };
  struct SimThread {
    ThreadId id;
    std::string name;
    std::unique_ptr<Fiber> fiber;
    const void* place = nullptr;
    TimePoint deadline = TimePoint::max();
    bool waits = false;
    bool waitsForLock = false;
    bool woken = false;
  };
  struct Event {
    TimePoint when;
    std::uint64_t number;
    std::function<void()> run;
    [[nodiscard]] bool operator<(const Event& other) const noexcept {  // reversed, so the earliest event is on top
      return when != other.when ? when > other.when : number > other.number;
    }
  };

  void runDueEvents();
  void wakeLate();
  void ready(SimThread& thread, bool woken);
  void runOne();
  /// Returns false if nothing will ever happen again.
  [[nodiscard]] bool jump();

  WorldClock clock_;
  Trace trace_;
  StackPool& stacks_;
  std::unique_ptr<Random> libraryRandom_;
  std::unique_ptr<Random> scenarioRandom_;
  std::unique_ptr<Random> schedule_;
  std::vector<std::unique_ptr<SimThread>> threads_;
  std::vector<SimThread*> ready_;
  std::priority_queue<Event> events_;
  SimThread* running_ = nullptr;
  Duration suspendedFor_{};
  ThreadId lastThread_ = 0;
  std::uint64_t lastEvent_ = 0;
  std::uint64_t turns_ = 0;  ///< turns since the clock last jumped
  std::uint64_t allTurns_ = 0;
  std::uint32_t yieldOnceIn_ = 0;
  bool stopped_ = false;
};

}  // namespace klamm::sim
