#include "sim/quorum/command.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "sim/core/runner.h"

namespace klamm::quorum_sim {
namespace {

/// Runs the seed twice. Returns the first events that differ, or an empty string.
std::string differenceOf(Simulate simulate, std::uint64_t seed) {
  constexpr auto kAll = std::numeric_limits<std::size_t>::max();
  const auto first = simulate(seed, kAll).events;
  const auto second = simulate(seed, kAll).events;
  if (first == second) return {};
  const auto [one, other] = std::mismatch(first.begin(), first.end(), second.begin(), second.end());
  return fmt::format("{} | {}", one == first.end() ? "(the end)" : *one, other == second.end() ? "(the end)" : *other);
}

}  // namespace

sim::RunSeed forSearch(Simulate simulate) {
  return [simulate](std::uint64_t seed, sim::Totals& totals) {
    const Report report = simulate(seed, 0);
    totals.elections += report.elections;
    totals.records += report.committed;
    totals.cleaningPasses += report.cleaningPasses;
    totals.removedTombstones += report.removedTombstones;
    totals.startOvers += report.startOvers;
    return report.violation;
  };
}

int runCommand(int argc, char** argv, const std::string& name, Simulate simulate) {
  bool runsTwice = false;
  std::uint64_t events = 60;
  sim::Runner runner{.name = name, .maxFailures = 3, .run = forSearch(simulate)};
  runner.parse(argc, argv, "Simulates brokers. Each seed picks the nodes and a fault schedule.",
               {{.name = "--twice",
                 .value = &runsTwice,
                 .help = "run each seed twice: both runs must be the same",
                 .isSerial = true,
                 .excludes = {"--failures", "--events"}},
                {"--events", &events, "number of events to show for a failure"}});
  if (runsTwice) return runner.checkDeterminism([&](std::uint64_t seed) { return differenceOf(simulate, seed); });
  runner.describeTotals = [](const sim::Totals& totals) {
    const auto text = fmt::format("{} elections, {} records committed", totals.elections.load(), totals.records.load());
    if (totals.cleaningPasses == 0) return text;
    return fmt::format("{}, {} cleaning passes, {} tombstones removed, {} replicas started over", text,
                       totals.cleaningPasses.load(), totals.removedTombstones.load(), totals.startOvers.load());
  };
  runner.explain = [&](std::uint64_t seed, const std::string&) {
    for (const std::string& event : simulate(seed, events).events) sim::printLine("    " + event);
  };
  return runner.runSeeds().exitStatus;
}

}  // namespace klamm::quorum_sim
