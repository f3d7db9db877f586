#pragma once
// Runs the client library on the scheduler and the network of a simulated cluster.

#include <memory>

#include "sim/core/network.h"
#include "sim/core/threads.h"

namespace klamm::cluster_sim {

/// Races between the threads of a client are left to the client simulation. Threading: one thread.
class ClientMachine final : public sim::Threads, public net::SimulatedNetwork {
 public:
  ClientMachine(sim::Scheduler& scheduler, sim::Network& network, Random& random)
      : Threads(scheduler), network_(network), random_(random) {
    SimulatedNetwork::install(this);
  }
  /// All threads must have ended.
  ~ClientMachine() override { SimulatedNetwork::install(nullptr); }

  [[nodiscard]] Random& random() noexcept override { return random_; }
  [[nodiscard]] std::unique_ptr<net::Loop> makeLoop() override { return std::make_unique<ClientLoop>(*this); }
  [[nodiscard]] std::unique_ptr<net::Transport> makeTransport(net::Loop& loop) override {
    return network_.makeTransport(sim::Network::kClients, loop, static_cast<ClientLoop&>(loop).process);
  }

 private:
  /// The tasks of an I/O thread never wait, so they run as plain events while the thread sleeps in run().
  class ClientLoop final : public sim::ProcessLoop {
   public:
    explicit ClientLoop(ClientMachine& machine) : ProcessLoop(machine.scheduler_), machine_(machine) {}
    void run() override {
      while (process->isAlive) (void)machine_.wait(this, TimePoint::max());
      machine_.network_.endProcess(*process);
    }
    void stop() override {
      process->isAlive = false;
      machine_.wake(this);
    }
    bool post(net::Task task) override { return process->isAlive && ProcessLoop::post(std::move(task)); }
    [[nodiscard]] bool runsHere() const noexcept override { return machine_.running() == 0; }

   private:
    ClientMachine& machine_;
  };

  sim::Network& network_;
  Random& random_;
};

}  // namespace klamm::cluster_sim
