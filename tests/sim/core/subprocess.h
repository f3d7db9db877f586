#pragma once
// Runs a simulation in a separate process, which may crash or hang.

#include <sys/mman.h>
#include <sys/types.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <new>
#include <string>

#include "sim/core/trace.h"

namespace klamm::sim {

/// Runs `work` in a child process, which ends with its parent.
[[nodiscard]] pid_t forkProcess(const std::function<void()>& work);
/// Kills the calling process after 30 more seconds of CPU time, or after ten minutes if it blocks.
void limitTime();
/// Describes how the process of a run died, given its status from waitpid().
[[nodiscard]] std::string violationOfStatus(int status);

[[nodiscard]] void* mapShared(std::size_t bytes);

/// A value that this process shares with the processes that it forks later. Threading: as T.
template <class T>
class SharedMemory {
 public:
  SharedMemory() : value_(::new (mapShared(sizeof(T))) T{}) {}
  ~SharedMemory() { ::munmap(value_, sizeof(T)); }
  SharedMemory(const SharedMemory&) = delete;
  SharedMemory& operator=(const SharedMemory&) = delete;
  [[nodiscard]] T& operator*() const noexcept { return *value_; }
  [[nodiscard]] T* operator->() const noexcept { return value_; }

 private:
  T* value_;
};

/// Threading: value type.
struct Outcome {
  std::string violation = {};  ///< the violated invariant, or empty
  std::deque<std::string> events = {};
};

/// Keeps the last events as timestamped text, also those before a crash.
[[nodiscard]] Outcome runInSubprocess(const std::function<Report(Trace::Listener)>& run, std::size_t events = 0);

}  // namespace klamm::sim
