// klamm-sim-disk: runs random histories of a broker on a faulty disk.

#include <chrono>
#include <string>

#include "base/format.h"
#include "sim/core/runner.h"
#include "sim/disk/history_run.h"
#include "sim/disk/mutants.h"

namespace klamm::disk_sim {
namespace {

using sim::printLine;

/// Limits shrinking, because a history that hangs takes long.
constexpr std::chrono::seconds kShrinksFor{60};

/// Prints the shortest history that violates the same invariant, with the broker's log lines.
void explain(const History& history, const std::string& violation, std::size_t events) {
  const auto end = std::chrono::steady_clock::now() + kShrinksFor;
  const History shortest = shrink(history, [&](const History& shorter) {
    return std::chrono::steady_clock::now() < end && runInSubprocess(shorter).violation == violation;
  });
  sim::printEvents(runInSubprocess(shortest, {}, events));
}

int findAllMutants(const sim::SeedRange& seeds) {
  bool all = true;
  for (const Mutant& mutant : mutants()) {
    const auto found = findMutant(mutant, seeds.first, seeds.runs);
    printLine(formatted(
        "{:<26} {:<58} {}", mutant.name, mutant.description,
        found ? formatted("history {:>4}, seed {}: {}", found->seed - seeds.first + 1, found->seed, found->invariant)
              : formatted("NOT FOUND in {} histories", seeds.runs)));
    all &= found.has_value();
  }
  return all ? 0 : 1;
}

int runCommand(int argc, char** argv) {
  bool isVerbose = false;
  bool findsMutants = false;
  sim::Runner runner{.name = "sim.disk", .seeds = {.runs = 10'000}, .events = 10'000};
  runner.explain = [&](std::uint64_t seed, const std::string& violation) {
    const WorkloadSpec* workload = sim::findWorkload(kWorkloads, runner.workloadOf(seed));
    explain(historyOf(*workload, seed), violation, runner.events);
  };
  const auto runSeed = [&](const WorkloadSpec& workload, std::uint64_t seed, const sim::Trace::Listener& listener) {
    const auto print = [](Duration at, const std::string& event) { printLine(sim::eventLine(at, event)); };
    return run(historyOf(workload, seed), {}, isVerbose ? print : listener);
  };
  runner.workloads = sim::workloadsOf(kWorkloads, runSeed);
  runner.parse(argc, argv, "Simulates a broker on a disk that fails. Each seed picks a history of requests and faults.",
               {{.name = "--verbose",
                 .value = &isVerbose,
                 .help = "print each step of each history",
                 .isSerial = true,
                 .excludes = {"--twice"}},
                {.name = "--mutants",
                 .value = &findsMutants,
                 .help = "show which history finds each mutant",
                 .isSerial = true,
                 .excludes = {"--failures", "--events", "--twice", "--verbose", "--workload"}}});
  if (findsMutants) return findAllMutants(runner.seeds);
  return runner.execute();
}

}  // namespace
}  // namespace klamm::disk_sim

int main(int argc, char** argv) { return klamm::disk_sim::runCommand(argc, argv); }
