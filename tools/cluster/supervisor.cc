#include "cluster/supervisor.h"

#include <fmt/format.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>

#include "common/terminal.h"

extern "C" char** environ;  // NOLINT(readability-redundant-declaration): only glibc declares it

namespace klamm::tools {
namespace {

constexpr int kNapMs = 100;
constexpr int kInputCheckMs = 20;

std::atomic<bool> hasCommand = false;
std::atomic<int> signalToForward = 0;

void onClusterSignal(int number, siginfo_t* sender, void*) {
  if (number == SIGCHLD) return;  // it only ends a nap
  if (!hasCommand)
    Supervisor::stopRequested = true;
  else if (number != SIGINT || sender->si_code == SI_USER)  // the terminal sends Ctrl-C to the command too
    signalToForward = number;
}

/// Waits briefly for input, and discards it. A negative descriptor never ends.
[[nodiscard]] bool hasInputEnded(int descriptor) {
  pollfd input{descriptor, POLLIN, 0};
  if (::poll(&input, 1, kInputCheckMs) <= 0) return false;
  char bytes[4096];
  const ssize_t count = ::read(descriptor, bytes, sizeof(bytes));
  return count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR);
}

[[nodiscard]] std::vector<char*> pointersTo(std::vector<std::string>& words) {
  std::vector<char*> pointers;
  for (std::string& word : words) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  return pointers;
}

/// Returns 0 or an errno value.
[[nodiscard]] int spawnCommand(pid_t& child, std::vector<std::string>& command, const PropertyMap& variables) {
  std::vector<std::string> environment;
  for (const auto& [name, value] : variables) environment.push_back(fmt::format("{}={}", name, value));
  for (char** entry = environ; *entry != nullptr; ++entry)
    if (!variables.contains(std::string_view(*entry, std::strcspn(*entry, "=")))) environment.emplace_back(*entry);
  sigset_t ignoredHere;
  sigemptyset(&ignoredHere);
  for (const int number : {SIGPIPE, SIGXFSZ}) sigaddset(&ignoredHere, number);
  posix_spawnattr_t options;
  ::posix_spawnattr_init(&options);
  ::posix_spawnattr_setsigdefault(&options, &ignoredHere);
  ::posix_spawnattr_setflags(&options, POSIX_SPAWN_SETSIGDEF);
  const int error = ::posix_spawnp(&child, command.front().c_str(), nullptr, &options, pointersTo(command).data(),
                                   pointersTo(environment).data());
  ::posix_spawnattr_destroy(&options);
  return error;
}

}  // namespace

Supervisor::Supervisor(bool stopsOnEof, std::optional<int> parent) {
  struct sigaction action{};
  action.sa_sigaction = onClusterSignal;
  action.sa_flags = SA_SIGINFO;
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) ::sigaction(number, &action, nullptr);
  action.sa_flags |= SA_RESTART;
  ::sigaction(SIGCHLD, &action, nullptr);
  if (!stopsOnEof && !parent) return;
  watcher_ = startThread([stopsOnEof, parent] {
    while (!stopRequested) {
      if (!hasInputEnded(stopsOnEof ? STDIN_FILENO : -1) && (!parent || ::getppid() == *parent)) continue;
      stopRequested = true;
      ::kill(::getpid(), SIGCHLD);  // ends a nap
    }
  });
}

Supervisor::~Supervisor() {
  stopRequested = true;
  if (watcher_.joinable()) watcher_.join();
}

void Supervisor::nap() { (void)::poll(nullptr, 0, kNapMs); }

int Supervisor::run(std::vector<std::string> command, const PropertyMap& variables) {
  hasCommand = true;
  if (stopRequested) return 1;
  pid_t child = 0;
  if (const int error = spawnCommand(child, command, variables); error != 0) {
    reportError(fmt::format("cannot run {}: {}", command.front(), std::strerror(error)));
    return error == ENOENT ? 127 : 126;
  }
  int status = 0;
  for (; ::waitpid(child, &status, WNOHANG) == 0; nap())
    if (const int number = signalToForward.exchange(0); number != 0) ::kill(child, number);
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

}  // namespace klamm::tools
