#pragma once
// Changes the broker's condition, or calls close() or wakeup(), while a call runs.

#include <functional>
#include <thread>

#include "system/chaos/call_case.h"

namespace klamm::chaos {

/// A thread that changes the broker's condition and interrupts the call at the planned times. The destructor joins it.
/// Threading: created and destroyed by one thread.
class Interrupter {
 public:
  Interrupter(const CallCase& callCase, CallEnvironment& environment, std::function<void()> interrupt);
  ~Interrupter() { thread_.join(); }
  Interrupter(const Interrupter&) = delete;
  Interrupter& operator=(const Interrupter&) = delete;

 private:
  std::thread thread_;
};

}  // namespace klamm::chaos
