#pragma once
// The seed runner of every simulation: it runs a range of seeds and reports progress and failures.

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "sim/core/command_line.h"
#include "sim/core/workers.h"

namespace klamm::sim {

/// Threading: one thread.
struct Runner {
  std::string name = {};  ///< as in ./dev stress NAME
  SeedRange seeds = {};
  std::uint64_t maxFailures = 1;
  std::chrono::seconds timeLimit = Search().atMost;
  RunSeed run = {};
  /// Formats the simulation's own counters for the progress line.
  std::function<std::string(const Totals&)> describeTotals = {};
  /// Prints what led to a violation. Called for the first seed that violates each invariant. May be null.
  std::function<void(std::uint64_t seed, const std::string& violation)> explain = {};

  struct Summary {
    std::uint64_t nextSeed = 0;  ///< the seed after the last one that has run
    int exitStatus = 0;
  };

  /// Parses --runs, --seed, --jobs, --failures and the simulation's own options. Exits after --help or an error.
  void parse(int argc, char** argv, const std::string& description, std::vector<CommandOption> options);
  /// Runs the seeds in subprocesses, so a crash is reported like any other failure.
  [[nodiscard]] Summary runSeeds() const;
  /// Implements --twice. `differenceOf` runs a seed twice and returns the first difference, or an empty string. Returns
  /// the exit status.
  [[nodiscard]] int checkDeterminism(const std::function<std::string(std::uint64_t seed)>& differenceOf) const;
  [[nodiscard]] std::string repeatCommand(std::uint64_t seed) const;
};

}  // namespace klamm::sim
