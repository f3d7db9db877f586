#pragma once
// Controls the nodes of a cluster, whether they are threads or processes.

#include <optional>

#include "config/broker_config.h"
#include "faults/fault_table.h"
#include "net/transport.h"

namespace klamm::broker::faults {

enum class NodeState { Stopped, Starting, Serving, Paused };

/// Each call returns when it has taken effect, and does nothing if it does not apply to the node's state.
/// Threading: any thread.
class Nodes {
 public:
  virtual ~Nodes() = default;
  [[nodiscard]] virtual NodeState state(Slot node) = 0;
  /// Returns where clients reach a node, or nullopt if it is not a broker.
  [[nodiscard]] virtual std::optional<net::Endpoint> address(Slot node) = 0;
  /// Returns the node's configuration, which has the certificates and credentials for requests to it.
  [[nodiscard]] virtual Result<config::BrokerConfig> settings(Slot node) = 0;
  /// Does not wait until the node serves clients.
  [[nodiscard]] virtual Status start(Slot node) = 0;
  [[nodiscard]] virtual Status stop(Slot node) = 0;
  virtual void kill(Slot node) = 0;
  [[nodiscard]] virtual Status pause(Slot node) = 0;
  virtual void resume(Slot node) = 0;
};

}  // namespace klamm::broker::faults
