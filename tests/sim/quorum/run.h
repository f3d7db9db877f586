#pragma once
// Runs one seed: a metadata quorum under faults, checked against its invariants.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

namespace klamm::quorum_sim {

/// Threading: value type.
struct Report {
  std::string violation = {};  ///< the violated invariant, or empty
  std::deque<std::string> events = {};
  std::uint64_t elections = 0;
  std::uint64_t committed = 0;  ///< number of committed records
  std::uint64_t cleaningPasses = 0;
  std::uint64_t removedTombstones = 0;
  std::uint64_t startOvers = 0;  ///< how often a replica of a compacted log dropped all its records
};

/// Keeps the last `events` events as text.
[[nodiscard]] Report run(std::uint64_t seed, std::size_t events = 0);

}  // namespace klamm::quorum_sim
