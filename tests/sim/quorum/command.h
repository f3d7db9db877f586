#pragma once
// Connects the quorum and cluster simulations to the seed runner.

#include <cstddef>
#include <cstdint>
#include <string>

#include "sim/core/workers.h"
#include "sim/quorum/run.h"

namespace klamm::quorum_sim {

using Simulate = Report (*)(std::uint64_t seed, std::size_t events);

[[nodiscard]] sim::RunSeed forSearch(Simulate simulate);
/// The main() of `./dev stress NAME`.
[[nodiscard]] int runCommand(int argc, char** argv, const std::string& name, Simulate simulate);

}  // namespace klamm::quorum_sim
