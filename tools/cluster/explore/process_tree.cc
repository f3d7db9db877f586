#include "cluster/explore/process_tree.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/format.h"
#include "base/platform/descendants.h"
#include "base/platform/files.h"
#include "base/process.h"
#include "common/terminal.h"
#include "common/tools.h"

namespace klamm::tools {
namespace {

constexpr std::size_t kKeptOutput = std::size_t{1} << 20;
// The keeper's descriptors.
constexpr int kControlPipe = STDIN_FILENO;
constexpr int kStatusPipe = 3;

void writeBytes(int descriptor, const void* bytes, std::size_t size) {
  [[maybe_unused]] const ssize_t written = ::write(descriptor, bytes, size);  // the reader may have gone
}

/// Everything that exec needs. A forked child must not allocate.
class Executable {
 public:
  explicit Executable(const LaunchOptions& launch)
      : launch_(launch), problem_("cannot run " + launch.command.front() + ": ") {
    for (const auto& [name, value] : launch.environment) variables_.push_back(formatted("{}={}", name, value));
    for (std::vector<std::string>* list : {&launch_.command, &variables_}) {
      for (std::string& word : *list) pointers_.push_back(word.data());
      pointers_.push_back(nullptr);
    }
  }

  [[noreturn]] void run() {
    ::setpgid(0, 0);
    ::dup2(::open("/dev/null", O_RDONLY), STDIN_FILENO);
    platform::closeFrom(kStatusPipe);
    for (const int number : {SIGINT, SIGTERM, SIGPIPE, SIGXFSZ}) std::signal(number, SIG_DFL);
    sigset_t none;
    sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    platform::setEnvironment(&pointers_[launch_.command.size() + 1]);
    if (::chdir(launch_.directory.c_str()) == 0) ::execvp(pointers_.front(), pointers_.data());
    const std::string_view reason =
        errno == ENOENT ? "not found (without a slash, it must be on the PATH)\n" : "it is not executable\n";
    writeBytes(STDERR_FILENO, problem_.data(), problem_.size());
    writeBytes(STDERR_FILENO, reason.data(), reason.size());
    ::_exit(127);
  }

 private:
  LaunchOptions launch_;
  std::string problem_;
  std::vector<std::string> variables_;
  std::vector<char*> pointers_;
};

/// Runs in the keeper's process, with all signals blocked except SIGCHLD.
class KeeperProcess {
 public:
  [[noreturn]] void run(Executable& executable, int lastSignal) {
    ::setsid();
    std::signal(SIGCHLD, [](int) {});  // ends a poll()
    sigset_t children;
    sigemptyset(&children);
    sigaddset(&children, SIGCHLD);
    ::sigprocmask(SIG_UNBLOCK, &children, nullptr);
    command_ = ::fork();
    if (command_ == 0) executable.run();
    if (command_ < 0) ::_exit(1);
    ::setpgid(command_, command_);
    pollfd control{kControlPipe, POLLIN, 0};
    for (;;) {
      if (::poll(&control, 1, 20) > 0) {
        if (char byte = 0; ::read(kControlPipe, &byte, 1) != 1) break;
        signalGroup(SIGTERM);
      }
      reap();
    }
    if (lastSignal != SIGKILL) end(lastSignal);
    end(SIGKILL);
    ::_exit(1);  // another user's process, or one that is stuck in the kernel
  }

 private:
  void signalGroup(int number) {
    if (!hasGroup_) return;
    if (::kill(-command_, number) != 0) hasGroup_ = false;
  }

  /// Exits if no process is left.
  void reap() {
    int status = 0;
    pid_t ended = 0;
    for (;;) {
      ended = ::waitpid(-1, &status, WNOHANG);
      if (ended <= 0) break;
      if (ended == command_) writeBytes(kStatusPipe, &status, sizeof(status));
    }
    signalGroup(0);
    if (ended < 0 && (adopts_ || !hasGroup_)) ::_exit(0);
  }

  void end(int number) {
    signalGroup(number);
    const auto limit = std::chrono::steady_clock::now() + std::chrono::seconds(number == SIGKILL ? 5 : 60);
    while (std::chrono::steady_clock::now() < limit) {
      if (number == SIGKILL && adopts_) platform::killChildren();
      ::poll(nullptr, 0, 2);
      reap();
    }
  }

  const bool adopts_ = platform::adoptOrphans();
  pid_t command_ = 0;
  bool hasGroup_ = true;  ///< the id of a group that has ended can be reused
};

}  // namespace

PropertyMap ownEnvironment() {
  PropertyMap variables;
  for (auto entry = platform::environment(); *entry != nullptr; ++entry)
    if (const char* equals = std::strchr(*entry, '='))
      variables.emplace(std::string(*entry, static_cast<std::size_t>(equals - *entry)), equals + 1);
  return variables;
}

ProcessTree::Pipe::Pipe() {
  if (platform::openPipe(ends) != 0) throw ToolError(formatted("cannot create a pipe: {}", std::strerror(errno)));
}

ProcessTree::Pipe::~Pipe() {
  close(0);
  close(1);
}

void ProcessTree::Pipe::close(int end) {
  if (ends[end] >= 0) ::close(std::exchange(ends[end], -1));
}

ProcessTree::ProcessTree(const LaunchOptions& launch) {
  Executable executable(launch);
  const WithoutSignals blocked;
  keeper_ = ::fork();
  if (keeper_ < 0) throw ToolError(formatted("cannot start a process: {}", std::strerror(errno)));
  if (keeper_ == 0) {
    ::dup2(control_.ends[0], kControlPipe);
    ::dup2(output_.ends[1], STDOUT_FILENO);
    ::dup2(output_.ends[1], STDERR_FILENO);
    ::dup2(status_.ends[1], kStatusPipe);
    platform::closeFrom(kStatusPipe + 1);
    KeeperProcess().run(executable, launch.lastSignal);
  }
  status_.close(1);
  ::fcntl(output_.ends[0], F_SETFL, O_NONBLOCK);
  reader_ = startThread([this, showsOutput = launch.showsOutput] { read(showsOutput); });
}

ProcessTree::~ProcessTree() {
  control_.close(1);
  reader_.join();
  while (::waitpid(keeper_, nullptr, 0) < 0 && errno == EINTR) {
  }
}

void ProcessTree::terminate() const { writeBytes(control_.ends[1], "", 1); }

bool ProcessTree::await(Millis timeout, const std::function<bool(const State&)>& condition) {
  const MutexLock lock(mutex_);
  return changed_.waitUntil(mutex_, systemClock().now() + timeout,
                            [&]() KLAMM_REQUIRES(mutex_) { return condition(state_); });
}

ProcessTree::State ProcessTree::state() {
  const MutexLock lock(mutex_);
  return state_;
}

void ProcessTree::read(bool showsOutput) {
  bool isGone = false;
  while (!isGone) {
    pollfd pipes[] = {{status_.ends[0], POLLIN, 0}, {output_.ends[0], POLLIN, 0}};
    ::poll(pipes, 2, -1);
    readOutput(showsOutput);  // first, so that it is complete when the status arrives
    if (pipes[0].revents != 0) {
      int status = SIGKILL;  // if somebody has killed the keeper
      isGone = ::read(status_.ends[0], &status, sizeof(status)) <= 0;
      const MutexLock lock(mutex_);
      state_.status = state_.status.value_or(status);
      state_.isGone = isGone;
    }
    changed_.notifyAll();
  }
}

void ProcessTree::readOutput(bool showsOutput) {
  char bytes[16384];
  std::size_t total = 0;
  while (total < kKeptOutput) {
    const ssize_t count = ::read(output_.ends[0], bytes, sizeof(bytes));
    if (count <= 0) break;
    const auto size = static_cast<std::size_t>(count);
    total += size;
    if (showsOutput) writeBytes(STDERR_FILENO, bytes, size);
    const MutexLock lock(mutex_);
    state_.printedBytes += size;
    state_.output.append(bytes, size);
    if (state_.output.size() > 2 * kKeptOutput) state_.output.erase(0, kKeptOutput);
  }
}

}  // namespace klamm::tools
