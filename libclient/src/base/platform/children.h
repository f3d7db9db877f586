#pragma once
// Child processes of the platform layer (see system.h). Only programs use them. The code is inline, because the
// libraries must not refer to _exit() or kill().

#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

#include "base/platform/files.h"
#include "base/platform/signals.h"
#include "base/platform/system.h"

#ifdef __linux__
#include <sys/prctl.h>
#endif

namespace klamm::platform {
namespace detail {

/// Runs in a child of `target`. Signals `target` when the pipe `lifeline` closes, and exits when `target` has ended.
[[noreturn]] inline void watchLifeline(int lifeline, pid_t target, int signal) noexcept {
  constexpr int kIntervalMillis = 100;
  ::setpgid(0, 0);  // must survive a kill of the parent's process group
  ::dup2(lifeline, STDIN_FILENO);
  closeFrom(STDOUT_FILENO);
  pollfd closed{STDIN_FILENO, POLLIN, 0};
  while (::getppid() == target && ::poll(&closed, 1, kIntervalMillis) <= 0) {
  }
  if (::getppid() == target) ::kill(target, signal);
  ::_exit(0);
}

}  // namespace detail

/// Forks a child that receives `signal` when this process ends, even by SIGKILL. The child starts with the default
/// action for that signal, and must call exec. The calling thread must outlive it. Returns as fork() does.
[[nodiscard]] inline pid_t forkTiedChild(int signal) noexcept {
  static int lifeline[2];  // only this process keeps the writing end
  static const int failure = usesLinuxCalls() || openPipe(lifeline) == 0 ? 0 : errno;
  if (failure != 0) {
    errno = failure;
    return -1;
  }
  const WithoutSignals blocked;  // neither the child nor its watcher may run this process's handlers
  [[maybe_unused]] const pid_t parent = ::getpid();
  if (const pid_t child = ::fork(); child != 0) return child;
  std::signal(signal, SIG_DFL);
#ifdef __linux__
  if (usesLinuxCalls()) {
    ::prctl(PR_SET_PDEATHSIG, signal);
    if (::getppid() != parent) ::_exit(1);
    return 0;
  }
#endif
  const pid_t self = ::getpid();
  const pid_t watcher = ::fork();
  if (watcher < 0) ::_exit(1);
  if (watcher == 0) detail::watchLifeline(lifeline[0], self, signal);
  return 0;
}

}  // namespace klamm::platform
