#pragma once
// The current problems of one client, for its health().

#include <klamm/health.h>

#include <chrono>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/logging.h"
#include "base/process.h"

namespace klamm {

/// Holds at most one problem for each *source*, which is the address of the object that reports it. The functions below
/// reach the board through a Log, and do nothing if that has none.
///
/// Threading: any thread. Nothing is locked or logged under its lock, so health() never waits for a log sink.
class HealthBoard {
 public:
  /// How long a problem outlasts its last failure, because work that is no longer tried never succeeds. It bridges the
  /// time from a request's timeout to the warning about the next connection, or an outage would have healthy moments.
  static constexpr Duration kMemory = std::chrono::seconds(15);

  /// Sets the source's problem, which ends at `until`. Does nothing if memory runs out.
  void report(const void* source, std::string_view problem, TimePoint now, TimePoint until) noexcept;
  void clear(const void* source) noexcept;
  /// Reports that the client will never work again. The first such report hides all others.
  void reportEnd(std::string_view problem) noexcept;
  [[nodiscard]] Health health(TimePoint now) const;

 private:
  struct Problem {
    const void* source = nullptr;
    std::string text = {};
    TimePoint until = {};
  };

  const OwningProcess owningProcess_;
  mutable std::mutex mutex_;       ///< not a Mutex, whose use would change the schedule of a simulation
  std::vector<Problem> problems_;  ///< the oldest first
  bool hasEnded_ = false;
  std::string end_;  ///< may be empty after the end, if memory has run out
};

/// Returns true if a stall has to be noticed, for a warning or for health().
[[nodiscard]] inline bool watchesStalls(const Log& log) noexcept {
  return log.healthBoard() != nullptr || log.enabled(LogLevel::Warn);
}
/// Reports a failure of work that is retried. The problem ends after HealthBoard::kMemory, unless it is reported again.
void reportProblem(const Log& log, const void* source, std::string_view problem, TimePoint now) noexcept;
/// Reports a problem that only clearProblem() ends.
void reportLastingProblem(const Log& log, const void* source, std::string_view problem) noexcept;
void clearProblem(const Log& log, const void* source) noexcept;
void reportEnd(const Log& log, std::string_view problem) noexcept;
[[nodiscard]] Health healthOf(const Log& log);

}  // namespace klamm
