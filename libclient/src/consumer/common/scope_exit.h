#pragma once
// A scope guard.

#include <utility>

namespace klamm::consumer {

/// Runs an action on scope exit, even if a listener throws. Threading: one thread.
template <class Action>
class ScopeExit {
 public:
  explicit ScopeExit(Action action) : action_(std::move(action)) {}
  ~ScopeExit() { action_(); }
  ScopeExit(const ScopeExit&) = delete;
  ScopeExit& operator=(const ScopeExit&) = delete;

 private:
  Action action_;
};

}  // namespace klamm::consumer
