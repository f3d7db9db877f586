#pragma once
// Looks for a seed that finds each mutant.

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "sim/core/trace.h"

namespace klamm::sim {

/// Threading: value type.
struct MutantSearch {
  Simulate run = {};
  std::uint64_t first = 1;
  std::uint64_t seeds = 10'000;
  std::uint64_t processes = 1;
  std::set<int> mutants = {};  ///< numbers of the mutants to find
  /// Called once for each mutant that was found.
  std::function<void(int mutant, std::uint64_t seed, const std::string& violation)> onFound = {};
};

/// Runs each seed without a mutant, then once for each mutant whose code it reached. For each mutant that was not
/// found, returns how many seeds reached it.
std::map<int, std::uint64_t> searchMutants(const MutantSearch& search);

/// Returns the invariant that this seed violates with only this mutant on, or an empty string.
[[nodiscard]] std::string runWithMutant(int mutant, std::uint64_t seed, const Simulate& run);

}  // namespace klamm::sim
