#pragma once
// A function that runs on its own stack and yields when it waits.

#include <ucontext.h>

#include <csetjmp>
#include <cstddef>
#include <functional>

namespace klamm::sim {

/// Threading: one thread calls resume(), and the fiber calls suspend().
class Fiber {
 public:
  explicit Fiber(std::function<void()> run);
  ~Fiber();
  Fiber(const Fiber&) = delete;
  Fiber& operator=(const Fiber&) = delete;

  /// Runs the fiber until it suspends or ends.
  void resume();
  /// Called by the fiber to make resume() return.
  void suspend();
  [[nodiscard]] bool hasEnded() const noexcept { return ended_; }

 private:
  /// The C++ runtime's per-thread exception state, as the ABI lays it out.
  struct Exceptions {
    void* caught = nullptr;
    unsigned int uncaught = 0;
  };
  static void enter(unsigned int high, unsigned int low);
  void swapExceptions();
  /// Enters the fiber for the first time. Later switches use _longjmp, which avoids swapcontext's system calls.
  void begin();

  void* stack_;
  std::function<void()> run_;
  ucontext_t start_ = {};
  ucontext_t starter_ = {};
  std::jmp_buf here_ = {};
  std::jmp_buf caller_ = {};
  bool begun_ = false;
  // For the address sanitizer.
  void* frames_ = nullptr;
  void* callerFrames_ = nullptr;
  const void* callerStack_ = nullptr;
  std::size_t callerSize_ = 0;
  Exceptions exceptions_;
  bool ended_ = false;
};

}  // namespace klamm::sim
