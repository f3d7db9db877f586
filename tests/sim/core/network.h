#pragma once
// Connections between simulated nodes, with delays, cuts and resets.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "base/random.h"
#include "net/transport.h"
#include "protocol/api_table.h"
#include "sim/core/scheduler.h"

namespace klamm::cluster_sim {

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
  using Filter = std::function<bool(const Message&)>;
  /// The id of the machine that runs all clients.
  static constexpr std::int32_t kClients = 9;
  [[nodiscard]] static constexpr int brokerPort(std::int32_t node) { return node * 10 + 2; }
  [[nodiscard]] static constexpr int controllerPort(std::int32_t node) { return node * 10 + 3; }

  Network(quorum_sim::Events& events, Random& random) : events_(events), random_(random) {}

  [[nodiscard]] std::unique_ptr<net::Transport> makeTransport(std::int32_t node, net::Loop& loop,
                                                              std::shared_ptr<quorum_sim::Process> process);
  /// Closes the connections of a process that has ended.
  void endProcess(const quorum_sim::Process& process);
  /// Resets the connections of a machine. Messages on their way to it are lost.
  void reset(std::int32_t node);

  // As in TCP, a blocked message waits and holds up later messages on the same connection.
  void cut(std::int32_t from, std::int32_t to) { cuts_.emplace(from, to); }
  void isolate(std::int32_t node) { cuts_.emplace(node, node); }
  void hold(Filter holds);
  void heal();
  void setLongestDelay(Duration delay) noexcept { longestDelay_ = delay; }

 private:
  class End;
  class NodeTransport;
  struct Port {
    net::AcceptHandler accept;
    std::shared_ptr<quorum_sim::Process> process;
  };
  [[nodiscard]] bool isCut(std::int32_t from, std::int32_t to) const;
  [[nodiscard]] TimePoint arrival();
  void establish(const std::shared_ptr<End>& client, TimePoint deadline);

  quorum_sim::Events& events_;
  Random& random_;
  std::map<std::uint16_t, Port> ports_;
  std::map<std::uint16_t, std::int32_t> owners_;
  std::vector<std::shared_ptr<End>> ends_;
  std::set<std::pair<std::int32_t, std::int32_t>> cuts_;
  Filter holds_;
  Duration longestDelay_ = Millis(1);
};

}  // namespace klamm::cluster_sim
