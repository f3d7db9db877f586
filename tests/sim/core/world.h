#pragma once
// The world of the client simulation, in which a seed decides which thread runs when.

#include <cstdint>
#include <memory>
#include <vector>

#include "sim/core/network.h"
#include "sim/core/threads.h"

namespace klamm::sim {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::seconds;

/// While threads run, time advances only slightly, on each clock read. It jumps when all threads are waiting.
///
///     event (a frame arrives) --> a thread that waits for it is woken --> runs until it waits --> next event
///
/// Threading: only the OS thread that calls run().
class World final : public Scheduler, public Threads, public net::SimulatedNetwork {
 public:
  static constexpr TimePoint kStart = test::ManualClock::kStart;
  explicit World(std::uint64_t seed, Trace::Listener listener = {});
  ~World() override { SimulatedNetwork::install(nullptr); }

  // The interface for the library.
  using Threads::clock;
  [[nodiscard]] Random& random() noexcept override { return *libraryRandom_; }
  void mayYield() noexcept override;
  using Threads::start;
  [[nodiscard]] ThreadId start(std::function<void()> run) override;
  [[nodiscard]] std::unique_ptr<net::Loop> makeLoop() override;
  [[nodiscard]] std::unique_ptr<net::Transport> makeTransport(net::Loop& loop) override;

  // The interface for scenarios.
  /// Marks the running thread as a client's I/O thread.
  void markLoop() noexcept { running_->runsLoop = true; }
  /// Yields to everything else that is runnable.
  void yield() noexcept;
  /// Suspends the clients' process, so nothing runs for this time. The calling thread resumes first.
  void suspend(Duration time) noexcept {
    clock_.advance(time);
    suspendedFor_ += time;
  }
  /// Moves only the boot time, as a machine finds it when it wakes from sleep.
  void wakeAfter(Duration time) noexcept { clock_.suspended += time; }
  [[nodiscard]] Duration suspendedFor() const noexcept { return suspendedFor_; }
  [[nodiscard]] Millis sinceStart() const noexcept { return std::chrono::duration_cast<Millis>(now() - kStart); }
  /// Returns true if all threads are waiting and none is waiting for a lock. Call it from an event.
  [[nodiscard]] bool isIdle() const noexcept;
  [[nodiscard]] Network& network() noexcept { return network_; }
  /// Randomness for everything except the library, so that scenarios do not disturb the library's sequence.
  [[nodiscard]] Random& scenarioRandom() noexcept { return *scenarioRandom_; }
  /// Yields to other threads at one in `locks` lock acquisitions. 0 means never.
  void yieldOnceIn(std::uint32_t locks) noexcept { yieldOnceIn_ = locks; }

  enum class StopReason : std::uint8_t { AllDone, Stuck, TooLate, TooBusy };
  /// Runs until all threads have ended or an invariant is violated. Returns Stuck if they all wait forever.
  [[nodiscard]] StopReason run(Duration atMost);

 private:
  void scheduleTurn(Thread& thread) override;
  void wakeTimedOut();
  void runOne();
  /// Returns false if nothing will ever happen again.
  [[nodiscard]] bool advanceToNextDeadline();

  std::unique_ptr<Random> libraryRandom_;
  std::unique_ptr<Random> scenarioRandom_;
  std::unique_ptr<Random> turnRandom_;
  Network network_{*this, *scenarioRandom_};
  std::vector<Thread*> ready_;
  Duration suspendedFor_{};
  std::uint64_t turns_ = 0;  ///< turns since the clock last jumped
  std::uint64_t allTurns_ = 0;
  std::uint32_t yieldOnceIn_ = 0;
};

}  // namespace klamm::sim
