#include "cluster/supervisor.h"

#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "base/format.h"
#include "base/platform/children.h"
#include "base/process.h"
#include "common/tools.h"

namespace klamm::tools {
namespace {

constexpr int kBriefSleepMs = 100;
constexpr int kInputCheckMs = 20;

std::atomic<bool> hasCommand = false;
std::atomic<int> signalToForward = 0;

void onClusterSignal(int number, siginfo_t* sender, void*) {
  if (number == SIGCHLD) return;  // it only ends sleepBriefly()
  if (!hasCommand)
    Supervisor::stopRequested = true;
  else if ((number != SIGINT && number != SIGQUIT) || sender->si_code == SI_USER)
    signalToForward = number;  // the terminal sends those two to the command itself
}

[[nodiscard]] bool isUnderNohup() noexcept {
  struct sigaction current{};
  return ::sigaction(SIGHUP, nullptr, &current) == 0 && current.sa_handler == SIG_IGN;
}

/// Waits briefly for input, and discards it. A negative descriptor never ends.
[[nodiscard]] bool hasInputEnded(int descriptor) {
  pollfd input{descriptor, POLLIN, 0};
  if (::poll(&input, 1, kInputCheckMs) <= 0) return false;
  char bytes[4096];
  const ssize_t count = ::read(descriptor, bytes, sizeof(bytes));
  return count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR);
}

/// Throws ToolError if there is no new process. A command that cannot be executed exits with a shell's code.
[[nodiscard]] pid_t spawnCommand(std::vector<std::string>& command) {
  std::vector<char*> pointers(command.size() + 1);
  std::ranges::transform(command, pointers.begin(), [](std::string& word) { return word.data(); });
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);  // our handler must not take a signal that is meant for the command
  const pid_t child = platform::forkTiedChild(SIGTERM);
  if (child == 0) {
    for (const int number : {SIGINT, SIGQUIT, SIGPIPE, SIGXFSZ}) std::signal(number, SIG_DFL);
    if (!isUnderNohup()) std::signal(SIGHUP, SIG_DFL);
  }
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (child < 0) throw ToolError(formatted("cannot start a process: {}", std::strerror(errno)));
  if (child > 0) return child;
  ::execvp(pointers.front(), pointers.data());
  const int error = errno;
  const std::string message = formatted("error: cannot run {}: {}\n", command.front(), std::strerror(error));
  std::fputs(message.c_str(), stderr);
  ::_exit(error == ENOENT ? 127 : 126);
}

}  // namespace

std::optional<WrappingCall> readWrappingCall(const Command& command, const Call& call) {
  const std::vector<std::string>& words = call.words;
  const auto dashes = std::ranges::find(words, "--");
  const UsageError noCommand("put the command after two dashes: " + call.name + " -- COMMAND");
  if (dashes == words.end() && !words.empty() && !words.front().starts_with('-')) throw noCommand;
  const auto arguments = readCall(command, {call.name, {words.begin(), dashes}});
  if (!arguments) return std::nullopt;
  if (words.end() - dashes < 2) throw noCommand;
  return WrappingCall{*arguments, {dashes + 1, words.end()}};
}

PropertyMap clusterVariables(const std::string& servers, const std::string& faultUrl, const std::string& directory,
                             const std::string& registryUrl) {
  PropertyMap variables{{"KLAMM_BOOTSTRAP", servers},
                        {"KAFKA_BOOTSTRAP_SERVERS", servers},
                        {"KLAMM_CONFIG", ""},  // the user's login is for another cluster
                        {"KLAMM_FAULTS", faultUrl},
                        {"KLAMM_CLUSTER_DIR", std::filesystem::absolute(directory).string()}};
  if (!registryUrl.empty()) variables["SCHEMA_REGISTRY_URL"] = registryUrl;  // otherwise the user's own value stays
  return variables;
}

Supervisor::Supervisor(bool stopsOnEof, std::optional<int> parent) {
  struct sigaction action{};
  action.sa_sigaction = onClusterSignal;
  action.sa_flags = SA_SIGINFO;
  for (const int number : {SIGINT, SIGTERM, SIGQUIT}) ::sigaction(number, &action, nullptr);
  if (!isUnderNohup()) ::sigaction(SIGHUP, &action, nullptr);
  action.sa_flags |= SA_RESTART;
  ::sigaction(SIGCHLD, &action, nullptr);
  if (!stopsOnEof && !parent) return;
  watcher_ = startThread([stopsOnEof, parent] {
    while (!stopRequested) {
      isInputClosed = hasInputEnded(stopsOnEof ? STDIN_FILENO : -1);
      if (!isInputClosed && (!parent || ::getppid() == *parent)) continue;
      stopRequested = true;
      ::kill(::getpid(), SIGCHLD);  // ends sleepBriefly()
    }
  });
}

Supervisor::~Supervisor() {
  stopRequested = true;
  if (watcher_.joinable()) watcher_.join();
}

void Supervisor::sleepBriefly() { (void)::poll(nullptr, 0, kBriefSleepMs); }

int Supervisor::run(std::vector<std::string> command, const PropertyMap& variables) {
  hasCommand = true;
  if (stopRequested) return 1;
  for (const auto& [name, value] : variables) ::setenv(name.c_str(), value.c_str(), 1);
  const pid_t child = spawnCommand(command);
  int status = 0;
  while (::waitpid(child, &status, WNOHANG) == 0) {
    if (const int number = signalToForward.exchange(0); number != 0) ::kill(child, number);
    sleepBriefly();
  }
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

}  // namespace klamm::tools
