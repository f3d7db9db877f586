#pragma once
// The klamm-broker processes of `klamm cluster start`.

#include <sys/types.h>
#include <unistd.h>

#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "faults/nodes.h"

namespace klamm::tools {

struct ClusterNode {
  int id = 0;
  std::string file;
  std::string data = {};  ///< overrides the directory in `file` unless empty
  bool isBroker = true;
  broker::config::BrokerConfig::Entries overrides = {};  ///< take precedence over `file`
  bool isThrowaway = false;                              ///< its data is temporary: no fsync, no clean shutdown
  bool hasShortcuts = true;
  bool isQuiet = false;     ///< its "ready" line goes to `log`
  int log = STDERR_FILENO;  ///< the descriptor for its log, and for messages about it
};

/// Prints a line when a node becomes ready or exits on its own. The destructor stops all nodes.
///
/// Threading: any thread. A node gets SIGTERM when this process ends.
class NodeProcesses final : public broker::faults::Nodes {
 public:
  using Slot = broker::faults::Slot;
  using NodeState = broker::faults::NodeState;

  /// Starts nothing yet. `faultTable` is the descriptor of the shared fault table, or -1.
  NodeProcesses(const std::vector<ClusterNode>& nodes, std::string clusterId, int faultTable);
  ~NodeProcesses() override;

  NodeState state(Slot node) override;
  std::optional<net::Endpoint> address(Slot node) override;
  Result<broker::config::BrokerConfig> settings(Slot node) override;
  Status start(Slot node) override;
  Status stop(Slot node) override;
  void kill(Slot node) override;
  Status pause(Slot node) override;
  void resume(Slot node) override;

  /// Returns the number of nodes in a state.
  [[nodiscard]] std::size_t count(NodeState wanted);
  /// Returns the process id of a node, or 0 if it is not running.
  [[nodiscard]] pid_t pid(Slot node);

 private:
  struct Process;

  const std::string clusterId_;
  const int faultTable_;
  Mutex mutex_;
  std::vector<Process> processes_ KLAMM_GUARDED_BY(mutex_);
};

}  // namespace klamm::tools
