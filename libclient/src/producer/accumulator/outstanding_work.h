#pragma once
// Counts the batches and queued records whose callbacks have not run yet. flush(), close() and transactions wait on it.

#include <cstddef>
#include <cstdint>
#include <map>

#include "base/clock.h"
#include "base/interruptible_wait.h"
#include "base/mutex.h"

namespace klamm::producer {

/// Each batch belongs to the generation in which it was created. A flush starts a new generation, drives the sender,
/// and then waits for all older batches. This order ensures that none of those batches waits for linger.ms.
/// Threading: any thread.
class OutstandingWork {
 public:
  /// Counts a new batch and returns its generation.
  [[nodiscard]] std::uint64_t begin() KLAMM_EXCLUDES(mutex_);
  /// Counts `more` additional batches after a split.
  void addParts(std::uint64_t generation, std::size_t more) KLAMM_EXCLUDES(mutex_);
  /// Marks a batch as done after its callbacks have run.
  void end(std::uint64_t generation) KLAMM_EXCLUDES(mutex_);
  /// Moves a batch to an older generation that is still outstanding, because it now holds one of its records.
  void backdate(std::uint64_t& generation, std::uint64_t older) KLAMM_EXCLUDES(mutex_);
  /// Begins the next generation and returns it.
  [[nodiscard]] std::uint64_t nextGeneration() KLAMM_EXCLUDES(mutex_);
  /// Waits for all batches of earlier generations. Returns false on timeout, or if the caller is interrupted.
  bool waitForOlderThan(std::uint64_t generation, TimePoint deadline, const detail::Interruptible* caller = nullptr)
      KLAMM_EXCLUDES(mutex_);
  /// Returns true if waitForOlderThan() would not wait.
  [[nodiscard]] bool hasFinished(std::uint64_t generation) KLAMM_EXCLUDES(mutex_);
  /// Ends all current and later waits. The counts of a failed producer may never reach zero.
  void abandon() KLAMM_EXCLUDES(mutex_);
  [[nodiscard]] bool empty() const KLAMM_EXCLUDES(mutex_);

 private:
  [[nodiscard]] bool noneOlderThan(std::uint64_t generation) KLAMM_REQUIRES(mutex_);

  mutable Mutex mutex_;
  CondVar changed_;
  std::uint64_t current_ KLAMM_GUARDED_BY(mutex_) = 0;
  std::map<std::uint64_t, std::size_t> counts_ KLAMM_GUARDED_BY(mutex_);
  bool abandoned_ KLAMM_GUARDED_BY(mutex_) = false;
  std::size_t waiting_ KLAMM_GUARDED_BY(mutex_) = 0;
};

}  // namespace klamm::producer
