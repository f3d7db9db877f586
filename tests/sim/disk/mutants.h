#pragma once
// Deliberate bugs that verify that the histories can find bugs.

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "sim/disk/history_run.h"

namespace klamm::disk_sim {

/// Threading: value type.
struct Mutant {
  const char* name = nullptr;
  const char* description = nullptr;  ///< the broker bug that this imitates
  std::uint64_t seed = 1;             ///< seed of the first history that finds the mutant
  Mutation mutation = {};
};

[[nodiscard]] std::span<const Mutant> mutants();

/// Threading: value type.
struct Finding {
  std::uint64_t seed = 0;
  std::string invariant = {};  ///< the violated invariant
};
/// Tries up to `maximum` histories, starting at `seed`. Returns the first that fails with the mutant and passes without
/// it, or nullopt.
[[nodiscard]] std::optional<Finding> findMutant(const Mutant& mutant, std::uint64_t seed, std::uint64_t maximum);

}  // namespace klamm::disk_sim
