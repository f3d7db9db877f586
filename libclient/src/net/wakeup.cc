#include "net/wakeup.h"

#include <utility>

#include "base/simulation.h"

namespace klamm::net {

Wakeup::Wakeup(const Clock& clock) : clock_(clock) {}

void Wakeup::signal() noexcept {
  if (Simulation* simulation = Simulation::current()) [[unlikely]] {
    isSignalled_ = true;
    simulation->wake(this);
    return;
  }
  event_.signal();
}

bool Wakeup::consume() noexcept {
  if (Simulation::current() != nullptr) [[unlikely]]
    return std::exchange(isSignalled_, false);
  return event_.consume();
}

bool Wakeup::waitUntil(TimePoint deadline) noexcept {
  while (!consume()) {
    const TimePoint now = clock_.now();
    if (now >= deadline) return false;
    if (Simulation* simulation = Simulation::current()) [[unlikely]] {
      simulation->wait(this, deadline);
      continue;
    }
    event_.wait(deadline - now);
  }
  return true;
}

}  // namespace klamm::net
