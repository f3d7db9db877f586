#pragma once
// Objects that a thread keeps for reuse.

#include <utility>

namespace klamm::detail {

/// Borrows the thread's spare T for a scope. Use it instead of a thread_local with a destructor: that would be
/// destroyed before a global client, whose destructor still does work. If the spare is in use or gone, holds a new T.
/// All users of one T share the spare. Threading: one thread.
template <class T>
class ThreadSpare {
 public:
  ThreadSpare() noexcept { swapWithSpare(); }
  ~ThreadSpare() { swapWithSpare(); }
  ThreadSpare(const ThreadSpare&) = delete;
  ThreadSpare& operator=(const ThreadSpare&) = delete;

  T& operator*() noexcept { return value_; }
  T* operator->() noexcept { return &value_; }

 private:
  void swapWithSpare() noexcept {
    thread_local bool isDestroyed = false;
    struct Spare {
      T value = {};
      ~Spare() { isDestroyed = true; }
    };
    if (isDestroyed) return;
    thread_local Spare spare;
    std::swap(value_, spare.value);
  }

  T value_ = {};
};

}  // namespace klamm::detail
