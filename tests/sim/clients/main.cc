// klamm-sim-clients: the clients under simulation, for a range of seeds.

#include <algorithm>
#include <fstream>
#include <functional>
#include <string>
#include <vector>

#include "base/format.h"
#include "sim/clients/workload/context.h"
#include "sim/clients/workload/describe.h"
#include "sim/clients/workload/run.h"
#include "sim/clients/workload/shrink.h"
#include "sim/core/runner.h"

namespace {

using namespace klamm::sim;

struct Arguments {
  double hours = 0;
  bool continues = false;
  bool isBrief = false;
  std::vector<std::uint64_t> dropped;
  std::vector<std::string> ignored;

  [[nodiscard]] Plan reduce(const Plan& plan) const { return without(plan, {dropped.begin(), dropped.end()}); }
};

Plan drawPlan(const Runner& runner, std::uint64_t seed) {
  return planOf(*findWorkload(workloadSpecs(), runner.workloadOf(seed)), seed);
}

/// Limits shrinking, because some runs are slow.
constexpr std::chrono::seconds kShrinksFor{60};
/// Where --continue keeps the next seed.
constexpr const char* kNextSeedFile = "build/sim.next";

/// Runs the plan and prints its last events. Returns the violated invariant, or an empty string.
std::string printTrace(const Plan& plan, std::size_t events) {
  const Outcome outcome = runInSubprocess(std::bind_front(run, plan), events);
  for (const std::string& line : describe(plan)) printLine("    " + line);
  printEvents(outcome);
  return outcome.violation;
}

/// Prints the last events of the smallest plan that violates the same invariant, and how to reproduce it.
void explain(const Runner& runner, std::uint64_t seed, const std::string& violation) {
  const Plan plan = drawPlan(runner, seed);
  const auto end = std::chrono::steady_clock::now() + kShrinksFor;
  const Dropped dropped = shrink(plan, [&](const Plan& smaller) {
    return std::chrono::steady_clock::now() < end &&
           runInSubprocess(std::bind_front(run, smaller)).violation == violation;
  });
  printTrace(without(plan, dropped), runner.events);
  if (dropped.empty()) return;
  printLine(klamm::formatted("    to repeat this smaller plan: {} --drop {}", runner.repeatCommand(seed),
                             klamm::joinedWith(dropped, ",")));
}

int traceSeed(const Runner& runner, const Arguments& arguments) {
  const std::uint64_t seed = runner.seeds.first;
  const std::string violation = printTrace(arguments.reduce(drawPlan(runner, seed)), runner.events);
  printLine(klamm::formatted("seed {}: {}", seed, violation.empty() ? "good" : violation));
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
  const int status = runner.checkDeterminism([&](std::uint64_t seed, std::uint64_t fingerprint) {
    if (compresses(arguments.reduce(drawPlan(runner, seed)))) return;
    hash = hash * 31 + fingerprint;
    ++hashed;
  });
  printLine(klamm::formatted("{}: hash of the {} traces without compression: {:016x}", runner.name, hashed, hash));
  return status;
}

int runSeeds(Runner& runner, const Arguments& arguments) {
  if (arguments.continues) std::ifstream(kNextSeedFile) >> runner.seeds.first;
  if (arguments.hours > 0) runner.timeLimit = std::chrono::seconds(static_cast<std::int64_t>(arguments.hours * 3600));
  runner.explain = [&](std::uint64_t seed, const std::string& violation) {
    if (!arguments.isBrief) explain(runner, seed, violation);
  };
  const Runner::Summary summary = runner.runSeeds();
  if (arguments.continues) std::ofstream(kNextSeedFile) << summary.nextSeed << '\n';
  return summary.exitStatus;
}

}  // namespace

int main(int argc, char** argv) {
  Arguments arguments;
  Runner runner{.name = "sim.clients", .maxFailures = 10};
  const auto runSeed = [&](const WorkloadSpec& workload, std::uint64_t seed, const Trace::Listener& listener) {
    return run(arguments.reduce(planOf(workload, seed)), listener);
  };
  runner.workloads = workloadsOf(workloadSpecs(), runSeed);
  runner.parse(argc, argv, "Simulates the clients. Each seed picks a cluster and a fault schedule.",
               {{.name = "--hours", .value = &arguments.hours, .help = "stop after this time", .excludes = {"--twice"}},
                {.name = "--continue",
                 .value = &arguments.continues,
                 .help = "begin where the last run with --continue ended",
                 .excludes = {"--twice"}},
                {.name = "--brief",
                 .value = &arguments.isBrief,
                 .help = "only name the violated invariants",
                 .excludes = {"--events", "--twice"}},
                {.name = "--drop",
                 .value = &arguments.dropped,
                 .help = "parts of the plan to drop, as listed in a failure report",
                 .isList = true,
                 .excludes = {"--continue", "--brief"}},
                {"--ignore", &arguments.ignored, "an invariant to ignore (may be repeated)"}});
  Context::ignored.insert(arguments.ignored.begin(), arguments.ignored.end());
  if (runner.runsTwice) return checkDeterminism(runner, arguments);
  if (runner.seeds.runs == 1 && !arguments.continues && !arguments.isBrief) return traceSeed(runner, arguments);
  if (!arguments.dropped.empty()) exitWithUsageError("--drop applies to one seed: add --runs 1");
  return runSeeds(runner, arguments);
}
