// klamm-chaos: seeded faults against client and broker.

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <iostream>
#include <map>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/format.h"
#include "base/platform/system.h"
#include "system/chaos/call_runs.h"
#include "system/chaos/record_run.h"
#include "system/chaos/watchdog.h"
#include "system/chaos/workload.h"

namespace {

using klamm::systemClock;

struct Arguments {
  std::string broker = {};
  std::string directory = {};
  std::string bootstrap = "localhost:9092";
  std::int16_t replicationFactor = 3;
  std::uint64_t runs = 100;
  std::uint64_t seed = 1;
  int jobs = klamm::chaos::CallRunsOptions().jobs;
  bool verbose = false;
  bool mutants = false;
};

/// This many consecutive seeds cover every kind of network fault; see planOf().
constexpr std::uint64_t kAllFaults = 8;

double secondsSince(klamm::TimePoint start) {
  return std::chrono::duration<double>(systemClock().now() - start).count();
}

void say(const std::string& line) { std::cout << line << std::endl; }

void reportProblems(const klamm::chaos::RunReport& report) {
  constexpr std::size_t kExamples = 5;
  std::map<klamm::chaos::AnomalyKind, std::size_t> counts;
  for (const auto& anomaly : report.anomalies) {
    ++counts[anomaly.kind];
    if (counts[anomaly.kind] <= kExamples) say(klamm::formatted("    {}: {}", toString(anomaly.kind), anomaly.text));
  }
  for (const auto& failure : report.failures) say("    " + failure);
}

int records(const Arguments& arguments) {
  const auto start = systemClock().now();
  std::vector<std::uint64_t> bad;
  std::size_t acked = 0;
  int kills = 0;
  klamm::test::FaultCounts faults;
  for (std::uint64_t run = 0; run < arguments.runs; ++run) {
    const std::uint64_t seed = arguments.seed + run;
    const auto plan = klamm::chaos::planOf(seed);
    const auto began = systemClock().now();
    if (arguments.verbose) say(klamm::formatted("  seed {}: {}", seed, plan.toString()));
    const klamm::chaos::Watchdog watchdog(
        std::chrono::minutes(6),
        klamm::formatted("seed {} hangs; again: ./dev stress system.chaos.records --runs 1 --seed {}", seed, seed));
    const std::string directory = klamm::formatted("{}/seed-{}", arguments.directory, seed);
    const auto report = klamm::chaos::runRecords(plan, arguments.broker, directory);
    say(klamm::formatted(
        "[{}/{}] seed {}: {} sent, {} acknowledged, {} in the log; {} kills, {} cuts, {} resets, {} black "
        "holes, {} refusals; {:.1f} s: {}",
        run + 1, arguments.runs, seed, report.sent, report.acked, report.inLog, report.kills, report.faults.cuts,
        report.faults.resets, report.faults.blackHoles, report.faults.refusals, secondsSince(began),
        report.isGood() ? "good" : "BAD"));
    acked += report.acked;
    kills += report.kills;
    faults.cuts += report.faults.cuts;
    faults.resets += report.faults.resets;
    if (report.isGood()) continue;
    bad.push_back(seed);
    reportProblems(report);
    say(klamm::formatted(
        "    plan: {}\n    data and log: {}\n    again: ./dev stress system.chaos.records --runs 1 --seed {}",
        plan.toString(), directory, seed));
  }
  say(klamm::formatted(
      "system.chaos.records: {} runs from seed {}, {} kills, {} cuts, {} resets, {} records acknowledged: {} runs with "
      "lost, "
      "duplicated, reordered or invented records or a hang, {:.0f} s",
      arguments.runs, arguments.seed, kills, faults.cuts, faults.resets, acked, bad.size(), secondsSince(start)));
  const bool tooCalm = kills == 0 || (arguments.runs >= kAllFaults && (faults.cuts == 0 || faults.resets == 0));
  if (tooCalm) say("    BAD: the runs injected no kill, no cut or no reset, so they prove nothing");
  return bad.empty() && !tooCalm ? 0 : 1;
}

void reportCounts(const klamm::chaos::RunReport& report) {
  using enum klamm::chaos::AnomalyKind;
  std::string line = klamm::formatted("{} sent, {} acknowledged", report.sent, report.acked);
  for (const auto kind : {Lost, Duplicated, Reordered, Invented}) {
    const auto isOfKind = [kind](const auto& anomaly) { return anomaly.kind == kind; };
    line += klamm::formatted(", {} {}", std::count_if(report.anomalies.begin(), report.anomalies.end(), isOfKind),
                             toString(kind));
  }
  say(line);
}

/// Prints the reader's positions for each line of standard input. Prints the result when the input ends.
int load(const Arguments& arguments) {
  auto plan = klamm::chaos::loadPlanOf(arguments.seed);
  plan.leaderAcksOnly = arguments.mutants;
  std::filesystem::create_directories(arguments.directory);
  klamm::chaos::RunLog log(plan, arguments.directory + "/clients.log");
  createTopic(plan, arguments.bootstrap, arguments.replicationFactor);
  klamm::chaos::Workload workload(log, arguments.bootstrap);
  for (std::string line; std::getline(std::cin, line);) {
    std::string positions;
    for (std::int32_t p = 0; p < plan.partitions; ++p) positions += klamm::formatted("{} ", workload.position(p));
    say(positions);
  }
  klamm::chaos::RunReport report;
  workload.finish(report);
  reportCounts(report);
  if (report.isGood()) return 0;
  reportProblems(report);
  say("    plan: " + plan.toString());
  return 1;
}

/// Lost wakeups and a slow admin close() show in every case. A slow producer close() shows only with unsent records.
int reportMutants(const klamm::chaos::CallRunsReport& report) {
  const auto& [producers, consumers, admins] = report.mutantsIn;
  const auto& [producersFound, consumersFound, adminsFound] = report.foundIn;
  say(klamm::formatted(
      "system.chaos.calls, mutants: lost wakeups found in {} of {} runs, late closes in {} of {} of the producer "
      "and {} of {} of the admin client",
      consumersFound, consumers, producersFound, producers, adminsFound, admins));
  return report.bad == 0 && producersFound > 0 && consumersFound > 0 && adminsFound > 0 ? 0 : 1;
}

int calls(const Arguments& arguments) {
  const auto start = systemClock().now();
  const auto report = klamm::chaos::runCalls({.runs = arguments.runs,
                                              .seed = arguments.seed,
                                              .jobs = arguments.jobs,
                                              .mutants = arguments.mutants,
                                              .brokerProgram = arguments.broker,
                                              .directory = arguments.directory,
                                              .say = say});
  if (arguments.mutants) return reportMutants(report);
  say(klamm::formatted(
      "system.chaos.calls: {} runs from seed {}, {} of {} pairs of call and broker condition: {} calls or "
      "closes too late "
      "or with a wrong end; beyond their limits at most {} ms, 99 % at most {} ms; {:.0f} s",
      arguments.runs, arguments.seed, report.pairs, klamm::chaos::pairCount(), report.bad, report.latest.count(),
      report.late99.count(), secondsSince(start)));
  return report.bad == 0 ? 0 : 1;
}

}  // namespace

int main(int argc, char** argv) {
  Arguments arguments;
  arguments.broker = (std::filesystem::path(klamm::platform::programPath()).parent_path() / "klamm-broker").string();
  arguments.directory =
      (std::filesystem::temp_directory_path() / klamm::formatted("klamm-chaos-{}", ::getpid())).string();
  CLI::App app("Seeded faults against client and broker.", "klamm-chaos");
  app.require_subcommand(1);
  CLI::App* recordsMode = app.add_subcommand(
      "records", "Produces and consumes through the fault proxy while the broker is killed, then checks every record.");
  CLI::App* callsMode = app.add_subcommand(
      "calls", "Interrupts every blocking call with close or wakeup, while the broker is up, down, silent or slow.");
  CLI::App* loadMode =
      app.add_subcommand("load", "Runs the clients and the checker on a running cluster until standard input ends.");
  for (CLI::App* mode : {recordsMode, callsMode, loadMode}) {
    mode->add_option("--seed", arguments.seed, "the first seed (1)");
    mode->add_option("--directory", arguments.directory, "directory for data and logs; failed runs are kept there");
    if (mode != loadMode) mode->add_option("--broker", arguments.broker, "path of klamm-broker");
  }
  recordsMode->add_option("--runs", arguments.runs, "number of runs (100)");
  recordsMode->add_option("--jobs", "must be 1")->check([](const std::string& jobs) {
    return std::string(jobs == "1" ? "" : "must be 1, because these runs cannot run in parallel");
  });
  recordsMode->add_flag("--verbose", arguments.verbose, "print each run's plan before it begins");
  callsMode->preparse_callback([&](std::size_t) { arguments.runs = 1000; });
  callsMode->add_option("--runs", arguments.runs, "number of runs, each with one call (1000)");
  callsMode->add_option("--jobs", arguments.jobs, "number of runs at once (6)")->check(CLI::Range(1, 1000));
  callsMode->add_flag("--mutants", arguments.mutants, "break close or wakeup in every run, and expect to detect it");
  loadMode->add_option("--bootstrap-server", arguments.bootstrap, "the cluster (localhost:9092)");
  loadMode->add_option("--replication-factor", arguments.replicationFactor, "the topic's replication factor (3)");
  loadMode->add_flag("--mutants", arguments.mutants, "produce with acks=1, so that a change of leader loses records");
  CLI11_PARSE(app, argc, argv);
  if (loadMode->parsed()) return load(arguments);
  const int result = recordsMode->parsed() ? records(arguments) : calls(arguments);
  std::error_code ignored;
  std::filesystem::remove(arguments.directory, ignored);  // only when it is empty
  return result;
}
