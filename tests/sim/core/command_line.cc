#include "sim/core/command_line.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <thread>
#include <type_traits>

namespace klamm::sim {
namespace {

void addOption(CLI::App& app, const CommandOption& option) {
  const auto add = [&]<class T>(T* value) {
    if constexpr (std::is_same_v<T, bool>) {
      app.add_flag(option.name, *value, option.help);
    } else {
      CLI::Option* added = app.add_option(option.name, *value, option.help);
      if (*value != T{}) added->capture_default_str();
      if (option.isList) added->delimiter(',');
    }
  };
  std::visit(add, option.value);
}

void addWorkloadOption(CLI::App& app, const Workloads& workloads, std::vector<std::string>& selected) {
  std::vector<std::string> names;
  for (const WeightedWorkload& workload : workloads) names.emplace_back(workload.name);
  app.add_option("--workload", selected, "each seed draws one of these workloads (default: of all)")
      ->delimiter(',')
      ->check(CLI::IsMember(names));
}

}  // namespace

std::uint64_t coreCount() { return std::max(1U, std::thread::hardware_concurrency()); }

void parseCommandLine(int argc, char** argv, const std::string& name, const std::string& description, SeedRange& seeds,
                      Workloads& workloads, const std::vector<CommandOption>& options) {
  CLI::App app(description, "./dev stress " + name);
  addOption(app, {"--runs", &seeds.runs, "number of seeds"});
  addOption(app, {"--seed", &seeds.first, "the first seed"});
  addOption(app, {"--jobs", &seeds.jobs, "number of seeds that run at once"});
  std::vector<std::string> selected;
  addWorkloadOption(app, workloads, selected);
  for (const CommandOption& option : options) addOption(app, option);
  for (const CommandOption& option : options) {
    for (const char* other : option.excludes) app.get_option(option.name)->excludes(other);
  }
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    std::exit(app.exit(error));
  }
  std::erase_if(workloads, [&](const WeightedWorkload& workload) {
    return !selected.empty() && std::count(selected.begin(), selected.end(), workload.name) == 0;
  });
  if (seeds.runs == 0 || seeds.first == 0 || seeds.jobs == 0)
    exitWithUsageError("--runs, --seed and --jobs must be 1 or more");
  for (const CommandOption& option : options) {
    if (!option.isSerial || app.count(option.name) == 0) continue;
    if (app.count("--jobs") != 0 && seeds.jobs != 1)
      exitWithUsageError(std::string(option.name) + " runs one seed at a time: --jobs must be 1");
    seeds.jobs = 1;
  }
}

void exitWithUsageError(const std::string& message) {
  std::cerr << message << std::endl;
  std::exit(2);
}

void printLine(const std::string& line) { std::cout << line << std::endl; }

}  // namespace klamm::sim
