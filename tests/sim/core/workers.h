#pragma once
// Runs seeds of any simulation in several processes at once.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "sim/core/trace.h"

namespace klamm::sim {

/// Counted by all processes together. Threading: any process.
struct Totals {
  std::atomic<std::uint64_t> runs = 0;
  std::atomic<std::uint64_t> counts[kCounts] = {};
};

struct Search {
  Simulate run = {};
  std::uint64_t first = 1;
  std::uint64_t seeds = 1000;
  std::chrono::seconds atMost = std::chrono::hours(24 * 365);
  std::uint64_t processes = 1;
  /// Called with the invariant that a seed violated, or with its crash. Returns false to end the search.
  std::function<bool(std::uint64_t seed, const std::string& violation)> onFailure = {};
  std::function<void(const Totals&)> onProgress = {};  ///< called every few seconds
};

/// Returns the seed after the last one that has run.
std::uint64_t search(const Search& search);

}  // namespace klamm::sim
