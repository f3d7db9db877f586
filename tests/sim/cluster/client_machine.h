#pragma once
// Runs the client library on the event queue and the network of a simulated cluster.

#include <deque>
#include <functional>
#include <memory>

#include "base/simulation.h"
#include "sim/core/fiber.h"
#include "sim/core/network.h"

namespace klamm::cluster_sim {

/// Each event runs one thread until it blocks. Races between the threads of a client are left
/// to the client simulation. Threading: one thread.
class ClientMachine final : public Simulation, public net::SimulatedNetwork {
 public:
  ClientMachine(quorum_sim::Events& events, Network& network, Random& random);
  /// All threads must have ended.
  ~ClientMachine() override;

  [[nodiscard]] const Clock& clock() const noexcept override { return events_.clock(); }
  [[nodiscard]] Random& random() noexcept override { return random_; }
  ThreadId start(std::function<void()> run) override;
  void join(ThreadId id) override;
  bool wait(const void* place, TimePoint deadline) noexcept override;
  void wake(const void* place) noexcept override;
  void mayYield() noexcept override {}

  [[nodiscard]] std::unique_ptr<net::Loop> makeLoop() override;
  [[nodiscard]] std::unique_ptr<net::Transport> makeTransport(net::Loop& loop) override;

  void sleep(Duration time) { (void)wait(nullptr, events_.now() + time); }
  [[nodiscard]] bool hasThreads() const;

 private:
  class ClientLoop;
  struct Thread {
    std::unique_ptr<sim::Fiber> fiber;  ///< null once the thread has ended
    const void* place = nullptr;        ///< the object that the thread is waiting on
    std::uint64_t nextTurn = 0;         ///< id of the event that resumes the thread
  };
  void resumeAt(TimePoint when, Thread& thread);

  quorum_sim::Events& events_;
  Network& network_;
  Random& random_;
  sim::StackPool stacks_;
  std::deque<Thread> threads_;
  Thread* running_ = nullptr;
};

}  // namespace klamm::cluster_sim
