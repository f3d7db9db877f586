#include "sim/core/mutation/search.h"

#include <array>
#include <atomic>

#include "sim/core/mutation/mutant.h"
#include "sim/core/subprocess.h"
#include "sim/core/workers.h"

namespace klamm::sim {
namespace {

constexpr std::size_t kMaxMutants = 64;

/// What the processes know about one mutant. Threading: any process.
struct Finding {
  std::atomic<std::uint64_t> reachedBy = 0;  ///< number of seeds
  std::atomic<bool> isClaimed = false;       ///< by the process that may write `violation`
  char violation[200] = {};
  std::atomic<std::uint64_t> seed = 0;  ///< written last; 0: not found
};
using Findings = std::array<Finding, kMaxMutants>;

/// Also sets one bit in `reached` for each mutant whose switch the run reaches.
std::string runAndNote(int mutant, std::uint64_t seed, const Simulate& run,
                       const SharedMemory<std::uint64_t>& reached) {
  Mutation::reached = &*reached;
  Mutation::active = mutant;
  return runInSubprocess(std::bind_front(run, seed)).violation;
}

/// Returns true if the seed has found a mutant.
bool tryMutants(const MutantSearch& search, Findings& findings, std::uint64_t seed) {
  const SharedMemory<std::uint64_t> reached;
  if (!runAndNote(0, seed, search.run, reached).empty()) return false;  // the seed fails even without a mutant
  bool hasFound = false;
  for (const int mutant : search.mutants) {
    Finding& finding = findings[static_cast<std::size_t>(mutant)];
    if (((*reached >> mutant) & 1) == 0 || finding.isClaimed) continue;
    ++finding.reachedBy;
    limitTime();  // for each run, not for all of them together
    const std::string violation = runWithMutant(mutant, seed, search.run);
    if (violation.empty() || finding.isClaimed.exchange(true)) continue;
    violation.copy(finding.violation, sizeof(finding.violation) - 1);
    finding.seed = seed;
    hasFound = true;
  }
  return hasFound;
}

}  // namespace

std::string runWithMutant(int mutant, std::uint64_t seed, const Simulate& run) {
  return runAndNote(mutant, seed, run, SharedMemory<std::uint64_t>());
}

std::map<int, std::uint64_t> searchMutants(const MutantSearch& wanted) {
  const SharedMemory<Findings> findings;
  const auto of = [&](int mutant) -> const Finding& { return (*findings)[static_cast<std::size_t>(mutant)]; };
  std::set<int> left = wanted.mutants;
  Search range{.first = wanted.first, .seeds = wanted.seeds, .processes = wanted.processes};
  range.run = [&](std::uint64_t seed, const Trace::Listener&) {
    return Report{tryMutants(wanted, *findings, seed) ? "a mutant is found" : ""};
  };
  range.onFailure = [&](std::uint64_t, const std::string&) {
    std::erase_if(left, [&](int mutant) {
      const std::uint64_t seed = of(mutant).seed;
      if (seed != 0) wanted.onFound(mutant, seed, of(mutant).violation);
      return seed != 0;
    });
    return !left.empty();
  };
  (void)search(range);
  std::map<int, std::uint64_t> missed;
  for (const int mutant : left) missed[mutant] = of(mutant).reachedBy;
  return missed;
}

}  // namespace klamm::sim
