#pragma once
// Wakes a consumer in the middle of its calls.

#include <functional>
#include <memory>

#include "sim/core/world.h"

namespace klamm::sim {

/// Wakes the consumer until this object is destroyed. Threading: only the simulation's thread.
class Wakeups {
 public:
  Wakeups(World& world, std::function<void()> wakeup)
      : world_(world), wakeup_(std::make_shared<std::function<void()>>(std::move(wakeup))) {}
  void in(Duration time) {
    world_.in(time, [weak = std::weak_ptr(wakeup_)] {
      if (const auto wakeup = weak.lock()) (*wakeup)();
    });
  }

 private:
  World& world_;
  std::shared_ptr<std::function<void()>> wakeup_;
};

}  // namespace klamm::sim
