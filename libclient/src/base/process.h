#pragma once
// Keeps the library from interfering with the host process's signals and forked children.

#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <new>
#include <utility>

#include "base/platform/system.h"
#include "base/thread.h"

namespace klamm {

/// Remembers which process created an object. A forked child has a copy of the object but not its threads, and shares
/// its sockets and files with the parent. A destructor in the child must not close or remove those.
/// Threading: immutable.
class HomeProcess {
 public:
  HomeProcess() { [[maybe_unused]] static const bool counting = countForks(); }
  /// Costs one load, so hot paths may call it.
  [[nodiscard]] bool isHere() const noexcept { return forks_.load(std::memory_order_relaxed) == forksAtHome_; }

 private:
  static bool countForks() {
    if (::pthread_atfork(nullptr, nullptr, [] { forks_.fetch_add(1, std::memory_order_relaxed); }) != 0)
      throw std::bad_alloc();
    return true;
  }

  static inline std::atomic<unsigned> forks_ = 0;  ///< one more in a child than in its parent
  unsigned forksAtHome_ = forks_.load(std::memory_order_relaxed);
};

/// Blocks SIGPIPE in this thread and discards it on destruction. A library must not change process-wide signal
/// handling. Threading: create and destroy it on the same thread.
class WithoutSigpipe {
 public:
  WithoutSigpipe() noexcept {
    sigset_t pipe;
    sigemptyset(&pipe);
    sigaddset(&pipe, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &pipe, &before_);
  }
  ~WithoutSigpipe() {
    platform::discardSigpipe();
    pthread_sigmask(SIG_SETMASK, &before_, nullptr);
  }
  WithoutSigpipe(const WithoutSigpipe&) = delete;
  WithoutSigpipe& operator=(const WithoutSigpipe&) = delete;

 private:
  sigset_t before_;
};

/// Blocks signals in this thread until it is destroyed, except those that its own faults raise. Blocking one of those
/// would kill the process without running the application's crash handler.
/// Threading: create and destroy it on the same thread.
class WithoutSignals {
 public:
  WithoutSignals() noexcept {
    sigset_t all;
    sigfillset(&all);
    for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT}) sigdelset(&all, fault);
    pthread_sigmask(SIG_SETMASK, &all, &before_);
  }
  ~WithoutSignals() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  WithoutSignals(const WithoutSignals&) = delete;
  WithoutSignals& operator=(const WithoutSignals&) = delete;

 private:
  sigset_t before_ = {};
};

/// Starts a thread under WithoutSignals, so that signals go to the application's threads. Throws std::system_error
/// like std::thread.
template <class Run>
[[nodiscard]] Thread startThread(Run&& run) {
  const WithoutSignals blocked;
  return Thread(std::forward<Run>(run));
}

}  // namespace klamm
