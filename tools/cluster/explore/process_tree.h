#pragma once
// A command and all processes that it starts.

#include <sys/types.h>

#include <csignal>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/thread.h"
#include "common/client_config.h"

namespace klamm::tools {

struct LaunchOptions {
  std::vector<std::string> command = {};
  PropertyMap environment = {};  ///< all of it
  std::string directory = ".";
  bool showsOutput = false;  ///< copies the output to standard error
  int lastSignal = SIGKILL;  ///< what the processes get when their ProcessTree or this process ends
};

/// Returns the environment of this process.
[[nodiscard]] PropertyMap ownEnvironment();

/// The command runs in its own process group, under a keeper process. The keeper ends them all when its pipe from this
/// process closes, so nothing outlives even a SIGKILL. On Linux, that includes processes that have left the group.
///
/// Threading: any thread.
class ProcessTree {
 public:
  struct State {
    std::optional<int> status = {};  ///< from waitpid(), once the command has ended
    bool isGone = false;             ///< all its descendants have ended too
    std::string output = {};         ///< standard output and error; at least the last MiB
    std::uint64_t printedBytes = 0;
  };

  /// Throws ToolError if there is no new process. A command that cannot be executed exits with code 127.
  explicit ProcessTree(const LaunchOptions& launch);
  /// Ends all processes and waits for them.
  ~ProcessTree();

  /// Sends SIGTERM to the process group.
  void terminate() const;
  /// Returns false if the condition is not true within `timeout`.
  bool await(Millis timeout, const std::function<bool(const State&)>& condition);
  [[nodiscard]] State state();

 private:
  /// Closes its descriptors.
  struct Pipe {
    Pipe();
    Pipe(const Pipe&) = delete;
    ~Pipe();
    void close(int end);
    int ends[2] = {-1, -1};
  };

  void read(bool showsOutput);
  void readOutput(bool showsOutput);

  Pipe control_;
  Pipe status_;
  Pipe output_;
  pid_t keeper_ = 0;
  Mutex mutex_;
  CondVar changed_;
  State state_ KLAMM_GUARDED_BY(mutex_);
  Thread reader_;
};

}  // namespace klamm::tools
