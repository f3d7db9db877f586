#include "sim/core/mutation/search.h"

#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <new>
#include <system_error>
#include <utility>
#include <vector>

#include "sim/core/mutation/mutant.h"

namespace klamm::sim {
namespace {

constexpr std::size_t kMaxMutants = 64;

/// State shared by all processes.
struct Board {
  std::atomic<std::uint64_t> next = 0;                     ///< the next seed to run
  std::atomic<std::uint64_t> reachedBy[kMaxMutants] = {};  ///< number of seeds that reached each mutant
  std::atomic<bool> isFound[kMaxMutants] = {};
};

/// A message that a process writes to the pipe atomically.
struct Finding {
  int mutant;
  std::uint64_t seed;
  char violation[200];
};

template <class T>
T* share() {
  void* memory = ::mmap(nullptr, sizeof(T), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) throw std::system_error(errno, std::generic_category(), "mmap");
  return ::new (memory) T{};
}

void tryMutants(const MutantSearch& search, Board& board, std::uint64_t seed, int pipe) {
  *Mutation::reached = 0;
  if (!runWithMutant(0, seed, search.run).empty()) return;  // the seed fails even without a mutant
  const std::uint64_t reached = *Mutation::reached;
  for (const int mutant : search.mutants) {
    const auto at = static_cast<std::size_t>(mutant);
    if (((reached >> mutant) & 1) == 0 || board.isFound[at]) continue;
    ++board.reachedBy[at];
    Finding finding{.mutant = mutant, .seed = seed, .violation = {}};
    const std::string violation = runWithMutant(mutant, seed, search.run);
    violation.copy(finding.violation, sizeof(finding.violation) - 1);
    if (violation.empty() || board.isFound[at].exchange(true)) continue;
    if (::write(pipe, &finding, sizeof(finding)) != sizeof(finding)) return;
  }
}

void work(const MutantSearch& search, Board& board, int pipe) {
  Mutation::reached = share<std::uint64_t>();  // per worker; shared with its child processes
  const auto isOver = [&] {
    for (const int mutant : search.mutants) {
      if (!board.isFound[static_cast<std::size_t>(mutant)]) return false;
    }
    return true;
  };
  while (!isOver()) {
    const std::uint64_t seed = board.next++;
    if (seed >= search.first + search.seeds) return;
    tryMutants(search, board, seed, pipe);
  }
}

}  // namespace

std::string runWithMutant(int mutant, std::uint64_t seed, const RunSeed& run) {
  static std::uint64_t* const shared = share<std::uint64_t>();
  if (Mutation::reached == nullptr) Mutation::reached = shared;
  Mutation::active = mutant;
  return runSeedInSubprocess(seed, run);
}

std::map<int, std::uint64_t> searchMutants(const MutantSearch& search) {
  Board& board = *share<Board>();
  board.next = search.first;
  int pipe[2];
  if (::pipe(pipe) != 0) throw std::system_error(errno, std::generic_category(), "pipe");
  std::vector<pid_t> processes(search.processes);
  for (pid_t& process : processes) {
    if ((process = ::fork()) != 0) continue;
    ::close(pipe[0]);
    work(search, board, pipe[1]);
    ::_exit(0);
  }
  ::close(pipe[1]);
  for (Finding one{}; ::read(pipe[0], &one, sizeof(one)) == sizeof(one);)
    search.onFound(one.mutant, one.seed, one.violation);
  ::close(pipe[0]);
  for (const pid_t process : processes) ::waitpid(process, nullptr, 0);
  std::map<int, std::uint64_t> missed;
  for (const int mutant : search.mutants) {
    const auto at = static_cast<std::size_t>(mutant);
    if (!board.isFound[at]) missed[mutant] = board.reachedBy[at];
  }
  ::munmap(&board, sizeof(Board));
  return missed;
}

}  // namespace klamm::sim
