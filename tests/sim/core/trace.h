#pragma once
// Records a run: its first violation, its counters and a fingerprint, and its events as text if there is a listener.

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/clock.h"
#include "base/crc32c.h"
#include "base/format.h"
#include "sim/core/memory.h"

namespace klamm::sim {

/// What the runs count, to show that they reach the interesting cases. `runner.cc` has their names.
enum class Count : std::uint8_t {
  Requests,
  Elections,
  SentRecords,
  CommittedRecords,
  TooLargeBatches,        ///< exceeded max.message.bytes
  StoredTooLargeBatches,  ///< those that another attempt stored
  Workers,                ///< threads that a client's I/O thread has started
  Starts,
  FailedStarts,
  FailedDiskCalls,
  CleaningPasses,
  RemovedTombstones,
  StartOvers,  ///< a replica of a compacted log dropped all its records
  InterruptedSwaps,
  ConfirmedAccepts,
  DeadLetters,
  PrunedStates,
  RunsWithProduceLanes,  ///< a client had several connections to one broker for its records
  RunsWithFetchLanes,
};
inline constexpr std::size_t kCounts = static_cast<std::size_t>(Count::RunsWithFetchLanes) + 1;

/// The result of a run. Threading: value type.
struct Report {
  std::string violation = {};  ///< the first violated invariant, or empty
  /// The same for two runs of one seed, with or without a listener.
  std::uint64_t fingerprint = 0xCBF29CE484222325ULL;
  std::array<std::uint64_t, kCounts> counts = {};

  [[nodiscard]] bool isGood() const noexcept { return violation.empty(); }
  [[nodiscard]] std::uint64_t& operator[](Count count) noexcept { return counts[static_cast<std::size_t>(count)]; }
};

/// Threading: one thread.
class Trace {
 public:
  /// Receives each event up to the first violation.
  using Listener = std::function<void(Duration sinceStart, const std::string& event)>;
  Trace(const Clock& clock, Listener listener)
      : clock_(clock), start_(clock.coarseNow()), listener_(std::move(listener)) {}

  void mix(std::uint64_t value) noexcept {
    report.fingerprint = (report.fingerprint ^ value) * 0x100000001B3ULL + (value >> 29);
  }
  void mix(BytesView bytes) noexcept { mix(std::uint64_t{crc32c(bytes)}); }

  template <class... Args>
  void logEvent(std::format_string<Args...> format, Args&&... args) {
    if (!listener_ || !isGood()) return;
    const Memory::NoFailureScope noFailures;
    listener_(clock_.coarseNow() - start_, formatted(format, std::forward<Args>(args)...));
  }
  /// Keeps only the first violation.
  void reportViolation(std::string_view invariant, std::string_view details = {}) {
    if (!isGood()) return;
    logEvent("VIOLATION: {}{}{}", invariant, details.empty() ? "" : ": ", details);
    report.violation = invariant;
  }
  [[nodiscard]] bool isGood() const noexcept { return report.isGood(); }
  [[nodiscard]] bool hasListener() const noexcept { return static_cast<bool>(listener_); }

  Report report;

 private:
  const Clock& clock_;
  const TimePoint start_;
  Listener listener_;
};

/// Formats an event as a line of a printed trace.
[[nodiscard]] inline std::string eventLine(Duration sinceStart, const std::string& event) {
  return formatted("{:9.4f}  {}", std::chrono::duration<double>(sinceStart).count(), event);
}

/// Returns a listener that keeps the latest events as lines.
[[nodiscard]] inline Trace::Listener keepLatest(std::deque<std::string>& lines, std::size_t count = 60) {
  return [&lines, count](Duration sinceStart, const std::string& event) {
    lines.push_back(eventLine(sinceStart, event));
    if (lines.size() > count) lines.pop_front();
  };
}

/// Runs one seed of a simulation. The listener may be null.
using Simulate = std::function<Report(std::uint64_t seed, Trace::Listener listener)>;

}  // namespace klamm::sim
