#pragma once
// Decides when a local cluster stops: on a signal, when its input closes, or when its command ends.

#include <atomic>
#include <optional>
#include <string>
#include <vector>

#include "base/process.h"
#include "common/client_config.h"

namespace klamm::tools {

/// The call of a tool that runs another command, which follows two dashes.
struct WrappingCall {
  Arguments arguments;
  std::vector<std::string> command;
};
/// Returns nullopt if it has handled --help or --version. Throws UsageError.
[[nodiscard]] std::optional<WrappingCall> readWrappingCall(const Command& command, const Call& call);

/// Returns the environment variables that describe a cluster to such a command. `registryUrl` may be empty.
[[nodiscard]] PropertyMap clusterVariables(const std::string& servers, const std::string& faultUrl,
                                           const std::string& directory, const std::string& registryUrl);

/// Handles SIGINT, SIGTERM, SIGQUIT and SIGHUP. A process has at most one. Threading: the main thread.
class Supervisor {
 public:
  /// With `stopsOnEof`, the end of standard input requests a stop. So does a parent process other than `parent`.
  Supervisor(bool stopsOnEof, std::optional<int> parent);
  ~Supervisor();

  /// Any thread may read or set this.
  static inline std::atomic<bool> stopRequested = false;
  /// Whether the end of standard input has requested the stop.
  static inline std::atomic<bool> isInputClosed = false;

  /// Sleeps for a short time, or until a signal arrives.
  static void sleepBriefly();
  /// Runs a command with additional environment variables. Signals go to the command instead of requesting a stop, so
  /// that it can use the cluster while it shuts down. Returns the exit code as a shell would.
  static int run(std::vector<std::string> command, const PropertyMap& variables);

 private:
  Thread watcher_;
};

}  // namespace klamm::tools
