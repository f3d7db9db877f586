#include "sim/core/subprocess.h"

#include <fmt/format.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <system_error>

#include "sim/clients/workload/run.h"

namespace klamm::sim {
namespace {

constexpr char kEvent = ' ';
constexpr char kViolation = '!';
constexpr std::uint64_t kTwiceOnceIn = 100;

void runAndReport(const Plan& plan, bool printsEvents, std::FILE* out) {
  const auto write = [out](char kind, const std::string& text) { fmt::print(out, "{}{}\n", kind, text); };
  Trace::Listener listener;
  if (printsEvents)
    listener = [write, out](Duration at, const std::string& line) {
      write(kEvent, fmt::format("{:8.3f} s  {}", std::chrono::duration<double>(at).count(), line));
      std::fflush(out);  // the next step may crash
    };
  StackPool stacks;
  const Report report = run(plan, stacks, listener);
  if (!report.isGood()) write(kViolation, report.violation);
  std::fflush(out);
}

}  // namespace

Outcome runInSubprocess(const Plan& plan, std::size_t events) {
  int pipe[2];
  if (::pipe(pipe) != 0) throw std::system_error(errno, std::generic_category(), "pipe");
  const pid_t process = ::fork();
  if (process == 0) {
    limitTime();
    runAndReport(plan, events != 0, ::fdopen(pipe[1], "w"));
    ::_exit(0);
  }
  ::close(pipe[1]);
  Outcome outcome;
  std::FILE* in = ::fdopen(pipe[0], "r");
  char* line = nullptr;
  std::size_t room = 0;
  for (ssize_t length = 0; (length = ::getline(&line, &room, in)) > 0;) {
    const std::string text(line + 1, static_cast<std::size_t>(length) - 1 - (line[length - 1] == '\n' ? 1 : 0));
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
  if (WIFSIGNALED(status)) outcome.violation = violationOfSignal(WTERMSIG(status));
  return outcome;
}

std::string runClients(std::uint64_t seed, Totals& totals) {
  static StackPool stacks;
  const Plan plan = planOf(seed);
  const Report report = run(plan, stacks);
  totals.requests += report.requests;
  totals.records += report.records;
  totals.tooLarge += report.tooLarge;
  totals.storedTooLarge += report.storedTooLarge;
  if (report.isGood() && seed % kTwiceOnceIn == 0 && run(plan, stacks).fingerprint != report.fingerprint)
    return "two runs of one seed differ";
  return report.violation;
}

}  // namespace klamm::sim
