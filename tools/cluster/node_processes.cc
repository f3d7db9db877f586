#include "cluster/node_processes.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <future>
#include <thread>
#include <utility>

#include "base/check.h"
#include "base/format.h"
#include "base/platform/children.h"
#include "base/process.h"
#include "base/properties.h"
#include "common/client_config.h"
#include "common/terminal.h"
#include "config/provided_values.h"

namespace klamm::tools {
namespace {

using broker::faults::kFaultTableDescriptor;

[[nodiscard]] TimePoint signalDeadline() { return systemClock().now() + std::chrono::seconds(30); }

/// Drops the line if the log is a full pipe. The caller holds the nodes' lock, so a wait would block all fault
/// commands.
void logLine(int log, const std::string& line) {
  pollfd room{log, POLLOUT, 0};
  if (::poll(&room, 1, 0) == 1) Output(log).write(line + "\n");
}

/// Starts a program with `output` as its standard output, and `log` as its standard error.
[[nodiscard]] Result<pid_t> spawn(std::vector<std::string> words, int output, int log, int faultTable) {
  std::vector<char*> pointers(words.size() + 1);
  for (std::size_t i = 0; i < words.size(); ++i) pointers[i] = words[i].data();
  const pid_t child = platform::forkTiedChild(SIGTERM);
  if (child < 0) return fail(ErrorCode::IoFailed, formatted("cannot start a process: {}", std::strerror(errno)));
  if (child > 0) return child;
  ::setpgid(0, 0);  // Ctrl-C goes to this tool, which then stops the nodes
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);  // the forking thread blocks all signals
  ::dup2(output, STDOUT_FILENO);
  ::dup2(log, STDERR_FILENO);
  if (faultTable >= 0) {
    ::dup2(faultTable, kFaultTableDescriptor);
    ::fcntl(kFaultTableDescriptor, F_SETFD, 0);
    platform::closeFrom(kFaultTableDescriptor + 1);  // another thread may not have set close-on-exec yet
  }
  ::execv(pointers.front(), pointers.data());
  ::_exit(127);
}

/// A tied child ends with the thread that forked it, and the caller's thread may serve only one HTTP request.
[[nodiscard]] Result<pid_t> spawnFromOwnThread(std::vector<std::string> words, int output, int log, int faultTable) {
  using Task = std::packaged_task<Result<pid_t>()>;
  const auto task = std::make_shared<Task>([&] { return spawn(std::move(words), output, log, faultTable); });
  const auto child = task->get_future().share();
  startThread([child, task] {
    (*task)();
    siginfo_t ended;
    if (child.get()) ::waitid(P_PID, static_cast<id_t>(*child.get()), &ended, WEXITED | WNOWAIT);
  }).detach();
  return child.get();
}

}  // namespace

struct NodeProcesses::Process {
  ClusterNode node;
  pid_t pid = 0;  ///< 0 if it is not running
  int output = -1;
  std::string printed = {};
  std::string address = {};  ///< empty until it is ready
  bool isPaused = false;
  bool isStopping = false;
  bool obeysFaults = false;

  [[nodiscard]] NodeState refresh() {
    KLAMM_CHECK(pid != 0 || (!isPaused && !isStopping));
    int status = 0;
    if (isStopping) {
      wait({});
    } else if (pid != 0 && ::waitpid(pid, &status, WNOHANG) == pid) {
      logLine(node.log, formatted("error: node {} has exited{}{}", node.id, WIFSIGNALED(status) ? " on a signal" : "",
                                  address.empty() ? " before it was ready" : ". To restart it: " + howToRestart()));
      forget();
    }
    if (pid == 0) return NodeState::Stopped;
    if (isPaused) return NodeState::Paused;
    if (address.empty()) readReadyLine();
    return address.empty() ? NodeState::Starting : NodeState::Serving;
  }

  [[nodiscard]] std::string howToRestart() const {
    if (obeysFaults) return formatted("use the fault command 'restart {}'", node.id);
    return "klamm broker " + node.file + (node.data.empty() ? "" : " --data " + node.data) +
           (node.overrides.empty() ? "" : " --override ...") + (node.hasShortcuts ? "" : " --no-shortcuts");
  }

  void readReadyLine() {
    char bytes[512];
    const ssize_t count = ::read(output, bytes, sizeof(bytes));
    if (count > 0) printed.append(bytes, static_cast<std::size_t>(count));
    constexpr std::string_view kReady = "ready ";
    const std::size_t end = printed.find('\n');
    if (end == std::string::npos || !printed.starts_with(kReady)) return;
    address = printed.substr(kReady.size(), end - kReady.size());
    const std::string line = formatted("ready {} node {} pid {}", address, node.id, pid);
    if (node.isQuiet)
      logLine(node.log, line);
    else
      print(line + "\n");
  }

  void signal(int number) const {
    if (pid != 0) ::kill(pid, number);
  }

  /// Waits until the process has ended or, with WUNTRACED, paused. Returns false at the deadline.
  bool wait(TimePoint deadline, int options = 0) {
    if (pid == 0) return true;
    int status = 0;
    while (::waitpid(pid, &status, WNOHANG | options) != pid) {
      if (systemClock().now() >= deadline) return false;
      std::this_thread::sleep_for(broker::faults::kPollInterval);
    }
    isPaused = WIFSTOPPED(status);
    if (!isPaused) forget();
    return true;
  }

  void requestStop() {
    isStopping = pid != 0;
    signal(SIGCONT);
    signal(SIGTERM);
  }

  void awaitStop(TimePoint deadline) {
    if (wait(deadline)) return;
    logLine(node.log, formatted("error: node {} did not stop in time and is being killed", node.id));
    kill();
  }

  void kill() {
    signal(SIGKILL);
    wait(signalDeadline());
  }

  void forget() {
    ::close(output);
    *this = {node};
  }
};

NodeProcesses::NodeProcesses(const std::vector<ClusterNode>& nodes, std::string clusterId, int faultTable)
    : clusterId_(std::move(clusterId)), faultTable_(faultTable) {
  for (const ClusterNode& node : nodes) processes_.push_back({node});
}

NodeProcesses::~NodeProcesses() {
  for (Process& process : processes_) {
    if (process.node.isThrowaway)
      process.signal(SIGKILL);
    else
      process.requestStop();
  }
  const TimePoint deadline = signalDeadline();
  for (Process& process : processes_) process.awaitStop(deadline);
}

NodeProcesses::NodeState NodeProcesses::state(Slot node) {
  const MutexLock lock(mutex_);
  return processes_[node - 1].refresh();
}

std::optional<net::Endpoint> NodeProcesses::address(Slot node) {
  const MutexLock lock(mutex_);
  const Process& process = processes_[node - 1];
  return process.node.isBroker ? parseEndpoint(process.address) : std::nullopt;
}

Result<broker::config::BrokerConfig> NodeProcesses::settings(Slot node) {
  const MutexLock lock(mutex_);
  KLAMM_TRY_ASSIGN(const Properties properties, Properties::load(processes_[node - 1].node.file));
  broker::config::BrokerConfig::Entries entries;
  for (const Properties::Entry& entry : properties.entries()) entries.emplace_back(entry.key, entry.value);
  for (const auto& entry : processes_[node - 1].node.overrides) entries.push_back(entry);
  return broker::config::makeExpanded(entries);
}

Status NodeProcesses::start(Slot node) {
  const MutexLock lock(mutex_);
  Process& process = processes_[node - 1];
  if (process.pid != 0) return {};
  std::error_code error;
  const std::string program = std::filesystem::path(platform::programPath()).parent_path() / "klamm-broker";
  if (!std::filesystem::exists(program, error))
    return fail(ErrorCode::IoFailed, program + " was not found; install it in the same folder as klamm");
  std::vector<std::string> words{program, process.node.file, "--cluster-id", clusterId_};
  words.push_back(formatted("--log-prefix=(node {}) ", process.node.id));
  for (const auto& [key, value] : process.node.overrides) words.push_back(formatted("--override={}={}", key, value));
  if (process.node.isThrowaway) words.emplace_back("--throwaway");
  if (!process.node.hasShortcuts) words.emplace_back("--no-shortcuts");
  // The directory may have been copied or moved since the file was written.
  if (!process.node.data.empty()) words.push_back("--data=" + process.node.data);
  if (faultTable_ >= 0) words.push_back(formatted("--fault-slot={}", node));
  int ends[2];
  if (platform::openPipe(ends, O_NONBLOCK) != 0)
    return fail(ErrorCode::IoFailed, formatted("cannot create a pipe: {}", std::strerror(errno)));
  const Result<pid_t> child = spawnFromOwnThread(std::move(words), ends[1], process.node.log, faultTable_);
  ::close(ends[1]);
  process.output = ends[0];
  process.obeysFaults = faultTable_ >= 0;
  if (!child) process.forget();
  KLAMM_TRY_ASSIGN(process.pid, child);
  return {};
}

/// Stopping can take seconds, so it waits without the lock.
Status NodeProcesses::stop(Slot node) {
  {
    const MutexLock lock(mutex_);
    processes_[node - 1].requestStop();
  }
  const TimePoint deadline = signalDeadline();
  for (;;) {
    {
      const MutexLock lock(mutex_);
      Process& process = processes_[node - 1];
      if (!process.isStopping || process.wait({})) return {};
      if (systemClock().now() >= deadline) process.awaitStop(deadline);
    }
    std::this_thread::sleep_for(broker::faults::kPollInterval);
  }
}

void NodeProcesses::kill(Slot node) {
  const MutexLock lock(mutex_);
  processes_[node - 1].kill();
}

Status NodeProcesses::pause(Slot node) {
  const MutexLock lock(mutex_);
  Process& process = processes_[node - 1];
  process.signal(SIGSTOP);
  if (process.isPaused || process.wait(signalDeadline(), WUNTRACED)) return {};
  return fail(ErrorCode::RequestTimedOut, formatted("node {} did not pause in time", process.node.id));
}

void NodeProcesses::resume(Slot node) {
  const MutexLock lock(mutex_);
  processes_[node - 1].signal(SIGCONT);
  processes_[node - 1].isPaused = false;
}

std::size_t NodeProcesses::count(NodeState wanted) {
  const MutexLock lock(mutex_);
  std::size_t found = 0;
  for (Process& process : processes_)
    if (process.refresh() == wanted) ++found;
  return found;
}

pid_t NodeProcesses::pid(Slot node) {
  const MutexLock lock(mutex_);
  return processes_[node - 1].pid;
}

}  // namespace klamm::tools
