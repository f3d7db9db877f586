#include "sim/core/subprocess.h"

#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/format.h"
#ifdef __linux__
#include <sys/prctl.h>
#endif

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <system_error>

namespace klamm::sim {
namespace {

constexpr char kEvent = ' ';
constexpr char kViolation = '!';

void runAndReport(const std::function<Report(Trace::Listener)>& run, bool printsEvents, std::FILE* out) {
  const auto write = [out](char kind, const std::string& text) {
    std::fputs(formatted("{}{}\n", kind, text).c_str(), out);
    std::fflush(out);  // the next step may crash
  };
  Trace::Listener listener;
  if (printsEvents) listener = [write](Duration at, const std::string& event) { write(kEvent, eventLine(at, event)); };
  limitTime();
  write(kViolation, run(listener).violation);
}

}  // namespace

pid_t forkProcess(const std::function<void()>& work) {
  const pid_t process = ::fork();
  if (process < 0) throw std::system_error(errno, std::generic_category(), "fork");
  if (process != 0) return process;
#ifdef __linux__
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
#endif
  [&]() noexcept { work(); }();  // an exception must not reach the parent's callers
  ::_exit(0);
}

void limitTime() {
  const itimerval limit{.it_interval = {}, .it_value = {.tv_sec = 30, .tv_usec = 0}};
  ::setitimer(ITIMER_PROF, &limit, nullptr);
  ::alarm(600);
}

std::string violationOfStatus(int status) {
  if (!WIFSIGNALED(status)) return formatted("the process ends: status {}", WEXITSTATUS(status));
  if (WTERMSIG(status) == SIGPROF) return "a thread does not give way";
  if (WTERMSIG(status) == SIGALRM) return "the process hangs";
  return formatted("the process ends: {}", ::strsignal(WTERMSIG(status)));
}

void* mapShared(std::size_t bytes) {
  void* memory = ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) throw std::system_error(errno, std::generic_category(), "mmap");
  return memory;
}

Outcome runInSubprocess(const std::function<Report(Trace::Listener)>& run, std::size_t events) {
  int pipe[2];
  if (::pipe(pipe) != 0) throw std::system_error(errno, std::generic_category(), "pipe");
  const pid_t process = forkProcess([&] { runAndReport(run, events != 0, ::fdopen(pipe[1], "w")); });
  ::close(pipe[1]);
  Outcome outcome;
  std::FILE* in = ::fdopen(pipe[0], "r");
  char* line = nullptr;
  std::size_t room = 0;
  while (true) {
    const ssize_t length = ::getline(&line, &room, in);
    if (length <= 0) break;
    std::string text(line + 1, line + length);
    if (text.ends_with('\n')) text.pop_back();
    if (line[0] == kViolation) {
      outcome.violation = text;
    } else {
      outcome.events.push_back(text);
      if (outcome.events.size() > events) outcome.events.pop_front();
    }
  }
  std::free(line);
  std::fclose(in);
  int status = 0;
  ::waitpid(process, &status, 0);
  if (status != 0) outcome.violation = violationOfStatus(status);
  return outcome;
}

}  // namespace klamm::sim
