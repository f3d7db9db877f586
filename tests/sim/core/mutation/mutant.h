#pragma once
// Deliberate bugs that the simulation must find: each can be switched on in klamm-sim-clients-mutants.

#include <cstdint>
#include <vector>

namespace klamm::sim {

/// Threading: value type.
struct Mutant {
  const char* name = nullptr;
  const char* description = nullptr;  ///< what a user would see
};
extern const std::vector<Mutant> kMutants;

/// Threading: only the simulation's thread.
struct Mutation {
  /// Number of the mutant that is on, counted from 1; 0: none.
  static inline constinit int active = 0;
  /// One bit for each mutant whose switch was reached in this run. The other mutants could not have affected it.
  static inline constinit std::uint64_t* reached = nullptr;
};
[[nodiscard]] inline bool isMutantActive(int number) noexcept {
  *Mutation::reached |= std::uint64_t{1} << number;
  return Mutation::active == number;
}

}  // namespace klamm::sim
