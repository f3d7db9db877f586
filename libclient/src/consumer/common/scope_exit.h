#pragma once
// A scope guard.

#include <utility>

namespace klamm::consumer {

/// Runs an action on scope exit, even if a listener throws. Threading: one thread.
template <class Action>
class AtEnd {
 public:
  explicit AtEnd(Action action) : action_(std::move(action)) {}
  ~AtEnd() { action_(); }
  AtEnd(const AtEnd&) = delete;
  AtEnd& operator=(const AtEnd&) = delete;

 private:
  Action action_;
};

}  // namespace klamm::consumer
