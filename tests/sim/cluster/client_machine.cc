#include "sim/cluster/client_machine.h"

#include <algorithm>
#include <utility>

namespace klamm::cluster_sim {

/// The tasks of an I/O thread never wait, so they run as plain events while the thread sleeps in run().
class ClientMachine::ClientLoop final : public quorum_sim::ProcessLoop {
 public:
  explicit ClientLoop(ClientMachine& machine)
      : ProcessLoop(machine.events_, std::make_shared<quorum_sim::Process>()), machine_(machine) {}

  void run() override {
    while (process()->isAlive) (void)machine_.wait(this, TimePoint::max());
    machine_.network_.endProcess(*process());
    machine_.events_.dropDead();
  }
  void stop() override {
    process()->isAlive = false;
    machine_.wake(this);
  }
  bool post(net::Task task) override { return process()->isAlive && ProcessLoop::post(std::move(task)); }
  [[nodiscard]] bool runsHere() const noexcept override { return machine_.running_ == nullptr; }

 private:
  ClientMachine& machine_;
};

ClientMachine::ClientMachine(quorum_sim::Events& events, Network& network, Random& random)
    : events_(events), network_(network), random_(random) {
  Simulation::install(this);
  SimulatedNetwork::install(this);
}

ClientMachine::~ClientMachine() {
  Simulation::install(nullptr);
  SimulatedNetwork::install(nullptr);
}

Simulation::ThreadId ClientMachine::start(std::function<void()> run) {
  threads_.push_back({std::make_unique<sim::Fiber>(stacks_, std::move(run))});
  resumeAt(events_.now(), threads_.back());
  return threads_.size();
}

void ClientMachine::resumeAt(TimePoint when, Thread& thread) {
  events_.cancel(thread.nextTurn);
  thread.nextTurn = events_.add(when, [this, &thread] {
    running_ = &thread;
    thread.fiber->resume();
    running_ = nullptr;
    if (!thread.fiber->hasEnded()) return;
    thread.fiber.reset();
    wake(&thread);
  });
}

void ClientMachine::join(ThreadId id) {
  const Thread& thread = threads_.at(id - 1);
  while (thread.fiber) (void)wait(&thread, TimePoint::max());
}

bool ClientMachine::wait(const void* place, TimePoint deadline) noexcept {
  Thread& self = *running_;
  self.place = place;
  resumeAt(deadline, self);
  self.fiber->suspend();
  return std::exchange(self.place, nullptr) != place;
}

void ClientMachine::wake(const void* place) noexcept {
  for (Thread& thread : threads_) {
    if (thread.place != place) continue;
    thread.place = nullptr;
    resumeAt(events_.now(), thread);
  }
}

bool ClientMachine::hasThreads() const {
  return std::any_of(threads_.begin(), threads_.end(), [](const Thread& thread) { return thread.fiber != nullptr; });
}

std::unique_ptr<net::Loop> ClientMachine::makeLoop() { return std::make_unique<ClientLoop>(*this); }

std::unique_ptr<net::Transport> ClientMachine::makeTransport(net::Loop& loop) {
  return network_.makeTransport(Network::kClients, loop, static_cast<ClientLoop&>(loop).process());
}

}  // namespace klamm::cluster_sim
