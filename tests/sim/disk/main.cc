// klamm-sim-disk: runs random histories of a broker on a faulty disk.

#include <fmt/format.h>

#include <chrono>
#include <string>

#include "sim/core/runner.h"
#include "sim/disk/crash_handler.h"
#include "sim/disk/history_run.h"
#include "sim/disk/mutants.h"

namespace klamm::disk_sim {
namespace {

using sim::printLine;

/// One history takes milliseconds, but shrinking a failure runs hundreds of them.
constexpr std::chrono::seconds kRunTimeout{60};
constexpr std::chrono::seconds kSearchTimeout{600};

std::string runSeed(std::uint64_t seed, const RunOptions& options, sim::Totals& totals) {
  armCrashHandler(seed, kRunTimeout);
  const RunReport report = run(historyOf(seed), options);
  totals.starts += static_cast<std::uint64_t>(report.starts);
  totals.failedStarts += static_cast<std::uint64_t>(report.failedStarts);
  totals.failedCalls += static_cast<std::uint64_t>(report.failures);
  totals.removedTombstones += report.removedTombstones;
  totals.interruptedSwaps += report.interruptedSwaps;
  return report.violation;
}

std::string describeTotals(const sim::Totals& totals) {
  return fmt::format(
      "{} starts ({} failed with the disk), {} failed disk calls, {} tombstones removed, {} swaps interrupted",
      totals.starts.load(), totals.failedStarts.load(), totals.failedCalls.load(), totals.removedTombstones.load(),
      totals.interruptedSwaps.load());
}

/// Prints the shortest history that violates the same invariant, with the broker's log lines.
void explain(std::uint64_t seed, const std::string&) {
  const History history = historyOf(seed);
  armCrashHandler(seed, kRunTimeout);
  (void)run(history);  // if the broker hangs, give up after the shorter timeout
  armCrashHandler(seed, kSearchTimeout);
  const Log log([](LogLevel, std::string_view line) { printLine(fmt::format("      broker: {}", line)); });
  (void)run(shrink(history), {.log = log, .onEvent = [](const std::string& event) { printLine("    " + event); }});
  armCrashHandler(seed, {});
}

int findAllMutants(const sim::SeedRange& seeds) {
  bool all = true;
  for (const Mutant& mutant : mutants()) {
    armCrashHandler(seeds.first, kSearchTimeout);
    const auto found = findMutant(mutant, seeds.first, seeds.runs);
    printLine(fmt::format(
        "{:<26} {:<58} {}", mutant.name, mutant.description,
        found ? fmt::format("history {:>4}, seed {}: {}", found->seed - seeds.first + 1, found->seed, found->invariant)
              : fmt::format("NOT FOUND in {} histories", seeds.runs)));
    all &= found.has_value();
  }
  return all ? 0 : 1;
}

int runCommand(int argc, char** argv) {
  bool isVerbose = false;
  bool findsMutants = false;
  sim::Runner runner{
      .name = "sim-disk", .seeds = {.runs = 10'000}, .describeTotals = describeTotals, .explain = explain};
  runner.parse(argc, argv, "Simulates a broker on a disk that fails. Each seed picks a history of requests and faults.",
               {{.name = "--verbose", .value = &isVerbose, .help = "print each step of each history", .isSerial = true},
                {.name = "--mutants",
                 .value = &findsMutants,
                 .help = "show which history finds each mutant",
                 .isSerial = true,
                 .excludes = {"--failures", "--verbose"}}});
  if (findsMutants) return findAllMutants(runner.seeds);
  RunOptions options;
  if (isVerbose) options.onEvent = printLine;
  runner.run = [&](std::uint64_t seed, sim::Totals& totals) { return runSeed(seed, options, totals); };
  return runner.runSeeds().exitStatus;
}

}  // namespace
}  // namespace klamm::disk_sim

int main(int argc, char** argv) { return klamm::disk_sim::runCommand(argc, argv); }
