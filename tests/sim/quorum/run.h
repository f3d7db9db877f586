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
};

/// Keeps the last `events` events as text.
[[nodiscard]] Report run(std::uint64_t seed, std::size_t events = 0);

}  // namespace klamm::quorum_sim
