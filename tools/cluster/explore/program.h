#pragma once
// Runs the commands of an explored test within limits.

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/explore/process_tree.h"
#include "explore/trial.h"

namespace klamm::tools {

struct CommandLimits {
  Millis timeout;
  std::function<bool()> isCancelled;  ///< makes a wait throw ToolError
};

/// Waits until a command ends, or until `isEnough`, which is a success. A hang or a flood of output is a final failure.
/// `name` is "setup", for example.
[[nodiscard]] explore::Failure awaitCommand(std::string_view name, ProcessTree& tree, const CommandLimits& limits,
                                            const std::function<bool()>& isEnough = {});

/// The code under test.
struct Program {
  LaunchOptions launch;
  CommandLimits limits;
  explore::Separation separation = explore::Separation::Process;
  std::vector<std::string> untilCommitted = {};  ///< it gets SIGTERM when these groups have no lag

  /// Runs it under the trial's fault, with restarts. The result has the last output even after a success.
  [[nodiscard]] explore::Failure run(explore::Trial& trial) const;
};

}  // namespace klamm::tools
