#pragma once
// Searches for a seed that finds each mutant, or replays the recorded ones.

#include <string>

#include "sim/core/workloads.h"

namespace klamm::sim {

/// The main() of `./dev stress NAME` for a program with mutants.
[[nodiscard]] int runMutantsCommand(int argc, char** argv, const std::string& name, const std::string& recordedFile,
                                    const Workloads& workloads);

}  // namespace klamm::sim
