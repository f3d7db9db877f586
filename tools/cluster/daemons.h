#pragma once
// Brokers that run in the background, and their pid files.
//
// A pid file has three lines: the pid, the node id and the roles. Its broker holds a POSIX lock on it, which the kernel
// releases when the process ends. Only the holder of the lock counts as the broker, so a stale file is harmless even
// if another process now has that pid.

#include <sys/types.h>

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace klamm::tools {

/// What a pid file says about its broker. Threading: value type.
struct DaemonNode {
  std::string id = {};
  std::string roles = {};  ///< "broker", "controller" or "broker,controller"
};

/// A broker in the background. Threading: value type.
struct Daemon {
  std::filesystem::path pidFile = {};
  DaemonNode node = {};

  /// Returns the broker's pid, or nullopt if it has ended. Throws if the file cannot be examined.
  [[nodiscard]] std::optional<pid_t> pid() const;
};

/// Returns the directory of the pid files: $XDG_STATE_HOME/klamm, or else ~/.local/state/klamm.
[[nodiscard]] std::filesystem::path daemonDirectory();

/// Calls `execute` in a new process and session, with its output appended to `log`. `execute` must replace the process
/// or throw. Returns the pid once the program runs and findDaemons() can see it. The caller must have only one thread.
pid_t startDaemon(const DaemonNode& node, const std::filesystem::path& log, const std::function<void()>& execute);

/// Returns the running brokers, and removes the pid files of the others.
std::vector<Daemon> findDaemons();

}  // namespace klamm::tools
