#pragma once
// The seed runner of every simulation: it runs a range of seeds and reports progress and failures.

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "sim/core/command_line.h"
#include "sim/core/subprocess.h"
#include "sim/core/workers.h"

namespace klamm::sim {

/// Threading: one thread.
struct Runner {
  std::string name = {};  ///< as in ./dev stress NAME
  SeedRange seeds = {};
  std::uint64_t maxFailures = 1;
  std::chrono::seconds timeLimit = Search().atMost;
  std::uint64_t events = 60;  ///< how many to show for a failure
  bool runsTwice = false;
  Workloads workloads = {};
  /// Prints what led to a violation, for the first seed that violates each invariant. If null, prints the last events.
  std::function<void(std::uint64_t seed, const std::string& violation)> explain = {};

  struct Summary {
    std::uint64_t nextSeed = 0;  ///< the seed after the last one that has run
    int exitStatus = 0;
  };

  /// Parses the common options and the simulation's own. Exits after --help or an error.
  void parse(int argc, char** argv, const std::string& description, std::vector<CommandOption> options);
  /// Runs the seeds in subprocesses, so a crash is reported like any other failure.
  [[nodiscard]] Summary runSeeds() const;
  /// Implements --twice, also in subprocesses. Passes on each seed's fingerprint, and returns the exit status.
  [[nodiscard]] int checkDeterminism(const std::function<void(std::uint64_t seed, std::uint64_t)>& onRun = {}) const;
  /// Does what the command line asks for, and returns the exit status.
  [[nodiscard]] int execute() const { return runsTwice ? checkDeterminism() : runSeeds().exitStatus; }
  [[nodiscard]] std::string_view workloadOf(std::uint64_t seed) const { return drawWorkload(workloads, seed).name; }
  [[nodiscard]] std::string repeatCommand(std::uint64_t seed) const;
};

void printEvents(const Outcome& outcome);

}  // namespace klamm::sim
