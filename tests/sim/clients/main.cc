// klamm-sim-clients: the clients under simulation, for a range of seeds.

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <fstream>
#include <string>
#include <vector>

#include "sim/clients/twice.h"
#include "sim/clients/workload/context.h"
#include "sim/clients/workload/describe.h"
#include "sim/clients/workload/shrink.h"
#include "sim/core/runner.h"
#include "sim/core/subprocess.h"

namespace {

using namespace klamm::sim;

struct Arguments {
  double hours = 0;
  bool continues = false;
  bool runsTwice = false;
  bool isBrief = false;
  std::vector<std::uint64_t> dropped;
  std::vector<std::string> ignored;
  std::uint64_t events = 60;

  [[nodiscard]] Plan plan(std::uint64_t seed) const { return without(planOf(seed), {dropped.begin(), dropped.end()}); }
};

/// Limits shrinking, because some runs are slow.
constexpr std::chrono::seconds kShrinksFor{60};
/// Where --continue keeps the next seed.
constexpr const char* kNextSeedFile = "build/sim.next";

/// Runs the plan and prints its last events. Returns the violated invariant, or an empty string.
std::string printTrace(const Plan& plan, std::size_t events) {
  const Outcome outcome = runInSubprocess(plan, events);
  for (const std::string& line : describe(plan)) printLine("    " + line);
  for (const std::string& event : outcome.events) printLine("    " + event);
  return outcome.violation;
}

/// Prints the last events of the smallest plan that violates the same invariant, and how to reproduce it.
void explain(const Runner& runner, std::size_t events, std::uint64_t seed, const std::string& violation) {
  const Plan plan = planOf(seed);
  const auto end = std::chrono::steady_clock::now() + kShrinksFor;
  const Dropped dropped = shrink(plan, [&](const Plan& smaller) {
    return std::chrono::steady_clock::now() < end && runInSubprocess(smaller).violation == violation;
  });
  printTrace(without(plan, dropped), events);
  if (dropped.empty()) return;
  printLine(fmt::format("    to repeat this smaller plan: {} --drop {}", runner.repeatCommand(seed),
                        fmt::join(dropped, ",")));
}

int traceSeed(std::uint64_t seed, const Arguments& arguments) {
  const std::string violation = printTrace(arguments.plan(seed), arguments.events);
  printLine(fmt::format("seed {}: {}", seed, violation.empty() ? "good" : violation));
  return violation.empty() ? 0 : 1;
}

bool compresses(const Plan& plan) {
  return std::any_of(plan.apps.begin(), plan.apps.end(),
                     [](const App& app) { return app.kind == AppKind::Writer && app.compresses(); });
}

/// Runs each seed twice. Also prints a hash to compare with other machines, whose codecs may write other bytes.
int checkDeterminism(const Runner& runner, const Arguments& arguments) {
  int hashed = 0;
  std::uint64_t hash = 0;
  const int status = runner.checkDeterminism([&](std::uint64_t seed) {
    const Plan plan = arguments.plan(seed);
    const Twice twice = runTwice(plan);
    if (!compresses(plan)) {
      hash = hash * 31 + twice.fingerprint;
      ++hashed;
    }
    return twice.difference;
  });
  printLine(fmt::format("{}: hash of the {} traces without compression: {:016x}", runner.name, hashed, hash));
  return status;
}

int runSeeds(Runner& runner, const Arguments& arguments) {
  if (arguments.continues) std::ifstream(kNextSeedFile) >> runner.seeds.first;
  if (arguments.hours > 0) runner.timeLimit = std::chrono::seconds(static_cast<std::int64_t>(arguments.hours * 3600));
  runner.describeTotals = [](const Totals& totals) {
    return fmt::format("{} requests, {} records, {} batches too large, {} of them already stored",
                       totals.requests.load(), totals.records.load(), totals.tooLarge.load(),
                       totals.storedTooLarge.load());
  };
  if (!arguments.isBrief)
    runner.explain = [&](std::uint64_t seed, const std::string& violation) {
      explain(runner, arguments.events, seed, violation);
    };
  const Runner::Summary summary = runner.runSeeds();
  if (arguments.continues) std::ofstream(kNextSeedFile) << summary.nextSeed << '\n';
  return summary.exitStatus;
}

}  // namespace

int main(int argc, char** argv) {
  Arguments arguments;
  Runner runner{.name = "sim-clients", .maxFailures = 10, .run = runClients};
  runner.parse(argc, argv, "Simulates the clients. Each seed picks a cluster and a fault schedule.",
               {{"--hours", &arguments.hours, "stop after this time"},
                {"--continue", &arguments.continues, "begin where the last run with --continue ended"},
                {.name = "--twice",
                 .value = &arguments.runsTwice,
                 .help = "run each seed twice: both runs must be the same",
                 .isSerial = true,
                 .excludes = {"--failures", "--hours", "--continue", "--brief", "--events"}},
                {.name = "--brief",
                 .value = &arguments.isBrief,
                 .help = "only name the violated invariants",
                 .excludes = {"--events"}},
                {.name = "--drop",
                 .value = &arguments.dropped,
                 .help = "parts of the plan to drop, as listed in a failure report",
                 .isList = true,
                 .excludes = {"--continue", "--brief"}},
                {"--ignore", &arguments.ignored, "an invariant to ignore (may be repeated)"},
                {"--events", &arguments.events, "number of events to show for a single seed, and for each failure"}});
  Context::ignored.insert(arguments.ignored.begin(), arguments.ignored.end());
  if (arguments.runsTwice) return checkDeterminism(runner, arguments);
  if (runner.seeds.runs == 1 && !arguments.continues && !arguments.isBrief)
    return traceSeed(runner.seeds.first, arguments);
  if (!arguments.dropped.empty()) exitWithUsageError("--drop applies to one seed: add --runs 1");
  return runSeeds(runner, arguments);
}
