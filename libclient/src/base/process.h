#pragma once
// Keeps the library from interfering with the host process's signals and forked children.

#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <new>
#include <utility>

#include "base/platform/signals.h"
#include "base/platform/system.h"
#include "base/thread.h"

namespace klamm {

/// Remembers which process created an object. A forked child has a copy of the object but not its threads, and shares
/// its sockets and files with the parent. A destructor in the child must not close or remove those.
/// Threading: immutable.
class OwningProcess {
 public:
  OwningProcess() { [[maybe_unused]] static const bool counting = countForks(); }
  /// Costs one load, so hot paths may call it.
  [[nodiscard]] bool isCurrent() const noexcept { return forks_.load(std::memory_order_relaxed) == forksAtCreation_; }

 private:
  static bool countForks() {
    if (::pthread_atfork(nullptr, nullptr, [] { forks_.fetch_add(1, std::memory_order_relaxed); }) != 0)
      throw std::bad_alloc();
    return true;
  }

  static inline std::atomic<unsigned> forks_ = 0;  ///< one more in a child than in its parent
  unsigned forksAtCreation_ = forks_.load(std::memory_order_relaxed);
};

/// Starts a thread under WithoutSignals, so that signals go to the application's threads. Throws std::system_error
/// like std::thread.
template <class Run>
[[nodiscard]] Thread startThread(Run&& run) {
  const WithoutSignals blocked;
  return Thread(std::forward<Run>(run));
}

}  // namespace klamm
