#include "sim/core/mutation/command.h"

#include <algorithm>
#include <fstream>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/format.h"
#include "sim/core/command_line.h"
#include "sim/core/mutation/mutant.h"
#include "sim/core/mutation/search.h"

namespace klamm::sim {
namespace {

struct Arguments {
  SeedRange seeds = {.runs = 10'000};
  std::vector<std::string> only;
  std::string recorded;
  bool replays = false;
  bool records = false;
  bool isMissing = false;
};

struct Found {
  std::string workload = {};
  std::uint64_t seed = 0;  ///< 0: none
  std::string violation = {};
};

std::string nameOf(int mutant) { return kMutants[static_cast<std::size_t>(mutant) - 1].name; }

/// The seed that last found each mutant, by mutant name. Any change to the client may alter a seed's timing.
using Recorded = std::map<std::string, Found>;

Recorded readRecorded(const std::string& file) {
  Recorded recorded;
  std::ifstream in(file);
  for (std::string name; in >> name;) {
    Found& found = recorded[name];
    in >> found.workload >> found.seed >> std::ws;
    std::getline(in, found.violation);
  }
  return recorded;
}

void write(const Recorded& recorded, const std::string& file) {
  std::ofstream out(file);
  for (const auto& [name, found] : recorded)
    out << formatted("{} {} {} {}\n", name, found.workload, found.seed, found.violation);
}

void printFound(int mutant, const Found& found) {
  printLine(formatted("{:<26} {:<22} {:>10}  {}", nameOf(mutant), found.workload, found.seed, found.violation));
}

/// Removes the mutants that their recorded seeds still find. Returns false if a mutant has no recorded seed.
bool replay(const Recorded& recorded, const Workloads& workloads, std::set<int>& mutants) {
  bool isComplete = true;
  std::erase_if(mutants, [&](int mutant) {
    const auto before = recorded.find(nameOf(mutant));
    const WeightedWorkload* workload =
        before == recorded.end() ? nullptr : findWorkload(workloads, before->second.workload);
    if (workload == nullptr) {
      printLine(formatted("{:<26}   NO SEED  find one with --missing --record", nameOf(mutant)));
      isComplete = false;
      return true;
    }
    Found found = before->second;
    found.violation = runWithMutant(mutant, found.seed, workload->run);
    if (found.violation.empty()) return false;
    printFound(mutant, found);
    return true;
  });
  return isComplete;
}

}  // namespace

int runMutantsCommand(int argc, char** argv, const std::string& name, const std::string& recordedFile,
                      const Workloads& workloads) {
  Workloads selected = workloads;
  Arguments arguments;
  arguments.recorded = recordedFile;
  parseCommandLine(argc, argv, name, "Searches for a seed that finds each mutant.", arguments.seeds, selected,
                   {{.name = "--only",
                     .value = &arguments.only,
                     .help = "search only for these mutants",
                     .isList = true,
                     .excludes = {"--missing"}},
                    {"--missing", &arguments.isMissing, "only mutants without a recorded seed"},
                    {"--replay", &arguments.replays, "try the recorded seed first"},
                    {"--record", &arguments.records, "save the seeds"},
                    {"--file", &arguments.recorded, "where the recorded seeds are"}});

  Recorded recorded = readRecorded(arguments.recorded);
  MutantSearch search{.run = runDrawn(selected),
                      .first = arguments.seeds.first,
                      .seeds = arguments.seeds.runs,
                      .processes = arguments.seeds.jobs};
  for (int mutant = 1; mutant <= static_cast<int>(kMutants.size()); ++mutant) {
    const bool isWanted = arguments.only.empty() ? !arguments.isMissing || !recorded.contains(nameOf(mutant))
                                                 : std::ranges::count(arguments.only, nameOf(mutant)) != 0;
    if (isWanted) search.mutants.insert(mutant);
  }
  const bool isComplete = !arguments.replays || replay(recorded, workloads, search.mutants);
  search.onFound = [&](int mutant, std::uint64_t seed, const std::string& violation) {
    const Found found{.workload = std::string(drawWorkload(selected, seed).name), .seed = seed, .violation = violation};
    printFound(mutant, found);
    recorded[nameOf(mutant)] = found;
    if (arguments.records) write(recorded, arguments.recorded);
  };
  const auto missed = search.mutants.empty() ? std::map<int, std::uint64_t>() : searchMutants(search);
  for (const auto& [mutant, seeds] : missed)
    printLine(formatted("{:<26} NOT FOUND  {} seeds reached it: {}\n    to search again: ./dev stress {} --only {}",
                        nameOf(mutant), seeds, kMutants[static_cast<std::size_t>(mutant) - 1].description, name,
                        nameOf(mutant)));
  return missed.empty() && isComplete ? 0 : 1;
}

}  // namespace klamm::sim
