#include "sim/core/workers.h"

#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <system_error>
#include <vector>

#include "sim/core/subprocess.h"

namespace klamm::sim {
namespace {

constexpr std::size_t kMaxProcesses = 64;
constexpr std::chrono::seconds kProgressInterval{5};
constexpr int kLookEveryMillis = 50;

/// State shared by all processes.
struct SearchState {
  Totals totals;
  std::atomic<std::uint64_t> next = 0;                     ///< the next seed to run
  std::atomic<std::uint64_t> current[kMaxProcesses] = {};  ///< seed of each process; 0: none
};

/// A message that a process writes to the pipe atomically.
struct Failure {
  std::uint64_t seed;
  char violation[200];
};

void work(SearchState& state, const Simulate& run, std::size_t self, std::uint64_t end, int pipe) {
  for (;;) {
    const std::uint64_t seed = state.next++;
    if (seed >= end) return;
    state.current[self] = seed;
    limitTime();
    const Report report = run(seed, {});
    state.current[self] = 0;
    ++state.totals.runs;
    for (std::size_t i = 0; i < kCounts; ++i) state.totals.counts[i] += report.counts[i];
    if (report.isGood()) continue;
    Failure failure{.seed = seed, .violation = {}};
    report.violation.copy(failure.violation, sizeof(failure.violation) - 1);
    if (::write(pipe, &failure, sizeof(failure)) != sizeof(failure)) return;
  }
}

/// The processes of a search. Threading: one thread.
class Workers {
 public:
  explicit Workers(const Search& search) : search_(search), end_(search.first + search.seeds) {
    if (::pipe(pipe_) != 0) throw std::system_error(errno, std::generic_category(), "pipe");
    state_->next = search.first;
    processes_.resize(std::min<std::size_t>(search.processes, kMaxProcesses));
    for (std::size_t i = 0; i < processes_.size(); ++i) start(i);
  }
  ~Workers() {
    for (const pid_t process : processes_) {
      if (process == 0) continue;
      ::kill(process, SIGKILL);
      ::waitpid(process, nullptr, 0);
    }
    ::close(pipe_[0]);
    ::close(pipe_[1]);
  }
  Workers(const Workers&) = delete;
  Workers& operator=(const Workers&) = delete;

  std::uint64_t run() {
    const auto begun = std::chrono::steady_clock::now();
    auto lastReport = begun;
    while (alive_ > 0 && goesOn_) {
      readFailures(kLookEveryMillis);
      reap();
      const auto now = std::chrono::steady_clock::now();
      if (now - begun > search_.atMost) state_->next = end_;
      if (now - lastReport < kProgressInterval) continue;
      lastReport = now;
      if (search_.onProgress) search_.onProgress(state_->totals);
    }
    readFailures(0);
    if (search_.onProgress) search_.onProgress(state_->totals);
    return search_.first + state_->totals.runs;
  }

 private:
  void start(std::size_t at) {
    processes_[at] = forkProcess([&] { work(*state_, search_.run, at, end_, pipe_[1]); });
    ++alive_;
  }
  void readFailures(int millis) {
    pollfd waiting{pipe_[0], POLLIN, 0};
    while (goesOn_ && ::poll(&waiting, 1, millis) > 0) {
      Failure failure{};
      if (::read(pipe_[0], &failure, sizeof(failure)) != sizeof(failure)) return;
      goesOn_ = search_.onFailure(failure.seed, failure.violation);
      millis = 0;
    }
  }
  void reap() {
    for (std::size_t i = 0; i < processes_.size(); ++i) {
      int status = 0;
      if (processes_[i] == 0 || ::waitpid(processes_[i], &status, WNOHANG) == 0) continue;
      processes_[i] = 0;
      --alive_;
      const std::uint64_t seed = state_->current[i].exchange(0);
      if (seed == 0) continue;
      ++state_->totals.runs;
      goesOn_ = goesOn_ && search_.onFailure(seed, violationOfStatus(status));
      if (goesOn_) start(i);
    }
  }

  const Search& search_;
  const std::uint64_t end_;
  SharedMemory<SearchState> state_;
  int pipe_[2] = {};
  std::vector<pid_t> processes_;
  std::size_t alive_ = 0;
  bool goesOn_ = true;
};

}  // namespace

std::uint64_t search(const Search& search) { return Workers(search).run(); }

}  // namespace klamm::sim
