#include "cluster/daemons.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <stdexcept>
#include <system_error>

#include "base/format.h"
#include "base/platform/files.h"

namespace klamm::tools {
namespace {

namespace fs = std::filesystem;

/// Returns the result of a system call, or throws if it failed.
template <class Number>
Number checkCall(Number result, const char* action, const fs::path& file) {
  if (result >= 0) return result;
  const int error = errno;
  throw std::system_error(error, std::generic_category(), formatted("cannot {} {}", action, file.string()));
}

struct flock wholeFileLock(short type) {
  struct flock lock = {};
  lock.l_type = type;
  lock.l_whence = SEEK_SET;
  return lock;
}

/// Creates and locks the pid file of this process. The descriptor stays open across exec, because it holds the lock.
void createPidFile(const DaemonNode& node) {
  std::string name = daemonDirectory() / formatted("node-{}-XXXXXX", node.id);
  const int file = checkCall(::mkstemp(name.data()), "create", name);
  struct flock lock = wholeFileLock(F_WRLCK);
  checkCall(::fcntl(file, F_SETLK, &lock), "lock", name);
  checkCall(::dprintf(file, "%d\n%s\n%s\n", ::getpid(), node.id.c_str(), node.roles.c_str()), "write", name);
  fs::rename(name, name + ".pid");  // only now, or findDaemons() could remove it as stale
}

void detach(const fs::path& log) {
  const int output = checkCall(::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666), "open", log);
  const int input = checkCall(::open("/dev/null", O_RDONLY | O_CLOEXEC), "open", "/dev/null");
  ::setsid();
  ::dup2(input, STDIN_FILENO);
  ::dup2(output, STDOUT_FILENO);
  ::dup2(output, STDERR_FILENO);
}

}  // namespace

std::optional<pid_t> Daemon::pid() const {
  const int file = ::open(pidFile.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0 && errno == ENOENT) return std::nullopt;
  checkCall(file, "open", pidFile);
  struct flock lock = wholeFileLock(F_RDLCK);  // conflicts only with a broker's write lock
  checkCall(::fcntl(file, F_GETLK, &lock), "examine the lock on", pidFile);
  ::close(file);
  return lock.l_type == F_UNLCK ? std::nullopt : std::optional(lock.l_pid);
}

fs::path daemonDirectory() {
  if (const char* state = std::getenv("XDG_STATE_HOME"); state != nullptr && *state == '/')
    return fs::path(state) / "klamm";
  if (const char* home = std::getenv("HOME"); home != nullptr && *home == '/')
    return fs::path(home) / ".local/state/klamm";
  throw std::runtime_error("there is no directory for pid files: set HOME or XDG_STATE_HOME to an absolute path");
}

pid_t startDaemon(const DaemonNode& node, const fs::path& log, const std::function<void()>& execute) {
  fs::create_directories(daemonDirectory());
  fs::create_directories(log.parent_path());
  findDaemons();                 // removes stale files
  std::array<int, 2> failure{};  // a successful exec closes this pipe
  checkCall(platform::openPipe(failure.data()), "create a pipe for", "klamm-broker");
  const pid_t child = checkCall(::fork(), "start", "klamm-broker");
  if (child == 0) {
    try {
      detach(log);
      createPidFile(node);
      execute();
    } catch (const std::exception& error) {
      ::dprintf(failure[1], "%s", error.what());
    }
    ::_exit(1);
  }
  ::close(failure[1]);
  std::array<char, 4096> message{};
  const ssize_t size = checkCall(::read(failure[0], message.data(), message.size()), "wait for", "klamm-broker");
  ::close(failure[0]);
  if (size > 0) throw std::runtime_error(std::string(message.data(), static_cast<std::size_t>(size)));
  return child;
}

std::vector<Daemon> findDaemons() {
  std::vector<Daemon> daemons;
  if (!fs::exists(daemonDirectory())) return daemons;
  for (const auto& entry : fs::directory_iterator(daemonDirectory())) {
    const std::string name = entry.path().filename();
    if (!name.starts_with("node-") || !name.ends_with(".pid") || !entry.is_regular_file()) continue;
    Daemon found{.pidFile = entry.path()};
    const auto pid = found.pid();
    if (!pid) fs::remove(found.pidFile);
    if (pid.value_or(0) <= 0) continue;  // a holder on another host or in another container has no positive pid
    std::string writtenPid;
    std::ifstream(found.pidFile) >> writtenPid >> found.node.id >> found.node.roles;
    daemons.push_back(std::move(found));
  }
  return daemons;
}

}  // namespace klamm::tools
