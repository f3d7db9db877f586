#pragma once
// Runs seeds of any simulation in several processes at once.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

namespace klamm::sim {

/// Counted by all processes together. Each simulation uses some of the counters. Threading: any process.
struct Totals {
  std::atomic<std::uint64_t> next = 0;  ///< the next seed to run
  std::atomic<std::uint64_t> runs = 0;
  std::atomic<std::uint64_t> requests = 0;
  std::atomic<std::uint64_t> records = 0;
  std::atomic<std::uint64_t> tooLarge = 0;  ///< batches
  std::atomic<std::uint64_t> storedTooLarge = 0;
  std::atomic<std::uint64_t> elections = 0;
  std::atomic<std::uint64_t> starts = 0;
  std::atomic<std::uint64_t> failedStarts = 0;
  std::atomic<std::uint64_t> failedCalls = 0;  ///< disk calls
  std::atomic<std::uint64_t> cleaningPasses = 0;
  std::atomic<std::uint64_t> removedTombstones = 0;
  std::atomic<std::uint64_t> startOvers = 0;
  std::atomic<std::uint64_t> interruptedSwaps = 0;
};

/// A run that uses more CPU time than this is killed.
inline constexpr int kMaxSeconds = 30;
/// Limits the calling process to this much more CPU time.
void limitTime(int seconds = kMaxSeconds);
/// Describes the signal that killed a run as a violation.
[[nodiscard]] std::string violationOfSignal(int signal);

/// Runs one seed, adds to the totals and returns the violated invariant, if any. Threading: any process.
using RunSeed = std::function<std::string(std::uint64_t seed, Totals& totals)>;

struct Search {
  RunSeed run = {};
  std::uint64_t first = 1;
  std::uint64_t seeds = 1000;
  std::chrono::seconds atMost = std::chrono::hours(24 * 365);
  std::uint64_t processes = 1;
  /// Called with the invariant that a seed violated, or with its crash. If null, a failure ends the search.
  std::function<bool(std::uint64_t seed, const std::string& violation)> onFailure = {};
  std::function<void(const Totals&)> onProgress = {};  ///< called every few seconds
};

/// Returns the seed after the last one that has run.
std::uint64_t search(const Search& search);

/// Runs one seed in a separate process, which may crash. Returns the violated invariant, or an empty string.
[[nodiscard]] std::string runSeedInSubprocess(std::uint64_t seed, const RunSeed& run);

}  // namespace klamm::sim
