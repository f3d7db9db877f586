#include "sim/core/runner.h"

#include <algorithm>
#include <iterator>
#include <map>

#include "base/format.h"

namespace klamm::sim {
namespace {

constexpr const char* kCountNames[] = {"requests",
                                       "elections",
                                       "records sent",
                                       "records committed",
                                       "batches too large",
                                       "of them already stored",
                                       "compression workers",
                                       "starts",
                                       "of them failed with the disk",
                                       "failed disk calls",
                                       "cleaning passes",
                                       "tombstones removed",
                                       "replicas started over",
                                       "swaps interrupted",
                                       "accepts confirmed",
                                       "dead letters",
                                       "share states pruned",
                                       "runs with extra connections to produce",
                                       "runs with extra connections to fetch"};
static_assert(std::size(kCountNames) == kCounts);

std::string describeCounts(const Totals& totals) {
  std::string text;
  for (std::size_t i = 0; i < kCounts; ++i) {
    if (totals.counts[i] != 0) text += formatted(", {} {}", totals.counts[i].load(), kCountNames[i]);
  }
  return text;
}

/// Returns the first difference between two runs of the seed, or an empty string.
std::string differenceOfRuns(const Simulate& run, std::uint64_t seed, std::uint64_t& fingerprint) {
  const auto record = [&](std::vector<std::string>& events) {
    const auto keep = [&](Duration at, const std::string& event) {
      events.push_back(formatted("{} ns: {}", at.count(), event));
    };
    const Report report = run(seed, keep);
    events.emplace_back("(the end)");
    return report.fingerprint;
  };
  std::vector<std::string> first, second;
  fingerprint = record(first);
  const bool isAlike = record(second) == fingerprint;
  if (first == second) return isAlike ? "" : "two runs differ: bytes or the order of threads";
  const auto [inFirst, inSecond] = std::mismatch(first.begin(), first.end(), second.begin(), second.end());
  return formatted("two runs differ: event {}: {} | {}", inFirst - first.begin(), *inFirst, *inSecond);
}

}  // namespace

void printEvents(const Outcome& outcome) {
  for (const std::string& event : outcome.events) printLine("    " + event);
}

void Runner::parse(int argc, char** argv, const std::string& description, std::vector<CommandOption> options) {
  options.insert(options.begin(), {{"--failures", &maxFailures, "stop after this many failures"},
                                   {"--events", &events, "number of events to show for a failure"},
                                   {.name = "--twice",
                                    .value = &runsTwice,
                                    .help = "run each seed twice: both runs must be the same",
                                    .isSerial = true,
                                    .excludes = {"--failures", "--events"}}});
  parseCommandLine(argc, argv, name, description, seeds, workloads, options);
}

Runner::Summary Runner::runSeeds() const {
  const auto begun = std::chrono::steady_clock::now();
  std::map<std::string, std::vector<std::uint64_t>> seedsByViolation;
  std::uint64_t failures = 0;
  const Simulate run = runDrawn(workloads);
  Search range{.run = run, .first = seeds.first, .seeds = seeds.runs, .atMost = timeLimit, .processes = seeds.jobs};
  range.onFailure = [&](std::uint64_t seed, const std::string& violation) {
    printLine(formatted("seed {}: {}\n    to repeat it: {}", seed, violation, repeatCommand(seed)));
    std::vector<std::uint64_t>& failed = seedsByViolation[violation];
    failed.push_back(seed);
    if (failed.size() == 1 && explain) explain(seed, violation);
    if (failed.size() == 1 && !explain) printEvents(runInSubprocess(std::bind_front(run, seed), events));
    ++failures;
    return failures < maxFailures;
  };
  range.onProgress = [&](const Totals& totals) {
    const std::chrono::duration<double> taken = std::chrono::steady_clock::now() - begun;
    printLine(formatted("[{}/{}] {:.0f} seeds a minute{}", totals.runs.load(), seeds.runs,
                        60 * static_cast<double>(totals.runs) / taken.count(), describeCounts(totals)));
  };
  const std::uint64_t next = search(range);
  for (const auto& [violation, failed] : seedsByViolation)
    printLine(formatted("{} times: {} (seed {})", failed.size(), violation, failed.front()));
  printLine(formatted("{}: seeds {} to {}: {} failures", name, seeds.first, next - 1, failures));
  return {.nextSeed = next, .exitStatus = failures == 0 ? 0 : 1};
}

int Runner::checkDeterminism(const std::function<void(std::uint64_t seed, std::uint64_t)>& onRun) const {
  const SharedMemory<std::uint64_t> fingerprint;
  const Simulate run = runDrawn(workloads);
  int different = 0;
  for (std::uint64_t seed = seeds.first; seed < seeds.first + seeds.runs; ++seed) {
    const auto compare = [&](const Trace::Listener&) { return Report{differenceOfRuns(run, seed, *fingerprint)}; };
    const std::string difference = runInSubprocess(compare).violation;
    if (onRun) onRun(seed, *fingerprint);
    if (difference.empty()) continue;
    printLine(formatted("seed {}: {}\n    to repeat it: {} --twice", seed, difference, repeatCommand(seed)));
    ++different;
  }
  printLine(formatted("{}: {} seeds, twice each: {} differ", name, seeds.runs, different));
  return different == 0 ? 0 : 1;
}

std::string Runner::repeatCommand(std::uint64_t seed) const {
  return formatted("./dev stress {} --runs 1 --workload {} --seed {}", name, workloadOf(seed), seed);
}

}  // namespace klamm::sim
