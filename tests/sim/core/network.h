#pragma once
// The network of a simulation: its addresses, transports and connections.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "net/transport.h"
#include "protocol/api_table.h"
#include "sim/core/link.h"
#include "sim/core/scheduler.h"

namespace klamm::sim {

/// An address leads to a scripted server or to a node that listens there. A scripted server's Link has the faults of
/// its connections. The faults of this class apply to the connections to nodes.
///
/// A port belongs to the node that last listened on it, and at first to node `port / 10`. Threading: one thread.
class Network {
 public:
  struct Message {
    std::int32_t from = 0;
    std::int32_t to = 0;
    protocol::ApiKey api = {};
    bool isResponse = false;
    bool isOnControllerPort = false;
    TimePoint sent = {};
  };
  /// A node's response, at the moment it is sent.
  struct Exchange {
    std::int32_t node = 0;
    protocol::ApiKey api = {};
    std::int16_t version = 0;
    TimePoint requestRead = {};
    Buffer response = {};
  };
  using Filter = std::function<bool(const Message&)>;
  /// The id of the machine that runs all clients.
  static constexpr std::int32_t kClients = 9;
  [[nodiscard]] static constexpr int brokerPort(std::int32_t node) { return node * 10 + 2; }
  [[nodiscard]] static constexpr int controllerPort(std::int32_t node) { return node * 10 + 3; }

  Network(Scheduler& scheduler, Random& random) : scheduler_(scheduler), random_(random) {}

  [[nodiscard]] std::unique_ptr<net::Transport> makeTransport(std::int32_t node, net::Loop& loop,
                                                              std::shared_ptr<Process> process);
  /// Makes a scripted server reachable.
  Link& addServer(const net::Endpoint& at, Server& server);
  /// Ends a process, with its connections and events.
  void endProcess(Process& process);
  /// Resets the connections of a machine. Messages on their way to it are lost.
  void reset(std::int32_t node);

  // As in TCP, a blocked message waits and holds up later messages on the same connection.
  void cut(std::int32_t from, std::int32_t to) { cuts_.emplace(from, to); }
  void isolate(std::int32_t node) { cuts_.emplace(node, node); }
  void hold(Filter holds);
  void heal();
  void setLongestDelay(Duration delay) noexcept { longestDelay_ = delay; }

  std::function<void(const Exchange&)> onResponse;  ///< may be null

 private:
  class ConnectionEnd;
  class NodeTransport;
  struct Port {
    net::AcceptHandler accept;
    net::Loop* loop = nullptr;
    std::shared_ptr<Process> process;
  };
  [[nodiscard]] bool isCut(std::int32_t from, std::int32_t to) const;
  [[nodiscard]] TimePoint arrival();
  void establish(const std::shared_ptr<ConnectionEnd>& client, TimePoint deadline);

  Scheduler& scheduler_;
  Random& random_;
  std::map<std::string, Link> links_;  ///< by address
  std::map<std::uint16_t, Port> ports_;
  std::map<std::uint16_t, std::int32_t> owners_;
  std::vector<std::shared_ptr<ConnectionEnd>> ends_;
  std::set<std::pair<std::int32_t, std::int32_t>> cuts_;
  Filter holds_;
  Duration longestDelay_ = Millis(1);
};

}  // namespace klamm::sim
