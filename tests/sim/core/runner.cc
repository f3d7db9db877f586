#include "sim/core/runner.h"

#include <fmt/format.h>

#include <map>

namespace klamm::sim {

void Runner::parse(int argc, char** argv, const std::string& description, std::vector<CommandOption> options) {
  options.insert(options.begin(), {"--failures", &maxFailures, "stop after this many failures"});
  parseCommandLine(argc, argv, name, description, seeds, options);
}

Runner::Summary Runner::runSeeds() const {
  const auto begun = std::chrono::steady_clock::now();
  std::map<std::string, std::vector<std::uint64_t>> seedsByViolation;
  std::uint64_t failures = 0;
  Search range{.run = run, .first = seeds.first, .seeds = seeds.runs, .atMost = timeLimit, .processes = seeds.jobs};
  range.onFailure = [&](std::uint64_t seed, const std::string& violation) {
    // Print the command first: explaining a crash may end this process.
    printLine(fmt::format("seed {}: {}\n    to repeat it: {}", seed, violation, repeatCommand(seed)));
    std::vector<std::uint64_t>& failed = seedsByViolation[violation];
    failed.push_back(seed);
    if (failed.size() == 1 && explain) explain(seed, violation);
    return ++failures < maxFailures;
  };
  range.onProgress = [&](const Totals& totals) {
    const std::chrono::duration<double> taken = std::chrono::steady_clock::now() - begun;
    printLine(fmt::format("[{}/{}] {:.0f} seeds a minute, {}", totals.runs.load(), seeds.runs,
                          60 * static_cast<double>(totals.runs) / taken.count(), describeTotals(totals)));
  };
  const std::uint64_t next = search(range);
  for (const auto& [violation, failed] : seedsByViolation)
    printLine(fmt::format("{} times: {} (seed {})", failed.size(), violation, failed.front()));
  printLine(fmt::format("{}: seeds {} to {}: {} failures", name, seeds.first, next - 1, failures));
  return {.nextSeed = next, .exitStatus = failures == 0 ? 0 : 1};
}

int Runner::checkDeterminism(const std::function<std::string(std::uint64_t seed)>& differenceOf) const {
  int different = 0;
  for (std::uint64_t seed = seeds.first; seed < seeds.first + seeds.runs; ++seed) {
    const std::string difference = differenceOf(seed);
    if (difference.empty()) continue;
    printLine(fmt::format("seed {}: two runs differ: {}\n    to repeat it: {} --twice", seed, difference,
                          repeatCommand(seed)));
    ++different;
  }
  printLine(fmt::format("{}: {} seeds, twice each: {} differ", name, seeds.runs, different));
  return different == 0 ? 0 : 1;
}

std::string Runner::repeatCommand(std::uint64_t seed) const {
  return fmt::format("./dev stress {} --runs 1 --seed {}", name, seed);
}

}  // namespace klamm::sim
