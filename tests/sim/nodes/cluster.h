#pragma once
// Whole nodes, with their servers and handlers, on a simulated clock, network and disk.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "node/node.h"
#include "replica/replica_manager.h"
#include "sim/nodes/network.h"
#include "sim/quorum/journal.h"

namespace klamm::nodes {

/// Nodes 1 to `brokers` are brokers. Three voters follow them, or the first three brokers are the voters.
/// Threading: one thread.
class Cluster {
 public:
  struct Options {
    std::uint64_t seed = 1;
    std::int32_t brokers = 3;
    bool hasSeparateControllers = false;
    broker::config::BrokerConfig::Entries config = {};
    std::size_t keptEvents = 0;
  };
  /// Starts all nodes; they become live as time passes.
  explicit Cluster(Options options);
  ~Cluster();

  [[nodiscard]] std::int32_t size() const noexcept {
    return options_.brokers + (options_.hasSeparateControllers ? 3 : 0);
  }
  [[nodiscard]] std::int32_t brokers() const noexcept { return options_.brokers; }
  /// Returns null while the node is down.
  [[nodiscard]] broker::Node* node(std::int32_t id);
  /// True if the broker serves clients: it is live and not frozen.
  [[nodiscard]] bool serves(std::int32_t id);
  [[nodiscard]] broker::Partition* replica(std::int32_t id, const TopicPartition& partition);
  [[nodiscard]] broker::log::Disk& disk(std::int32_t id);
  /// Returns the node that leads the latest epoch of the quorum, or 0.
  [[nodiscard]] std::int32_t controller();

  void start(std::int32_t id);
  void kill(std::int32_t id, bool losesPower = false);
  /// Begins a clean stop, which takes up to a second.
  void stop(std::int32_t id);
  void freeze(std::int32_t id, Duration time);

  void pass(Duration time);
  /// Lets time pass until the condition holds. Returns false if it does not within the limit.
  [[nodiscard]] bool await(const std::function<bool()>& holds, Duration limit = std::chrono::seconds(60));

  /// Appends one record with acks=all.
  void produce(std::int32_t id, const TopicPartition& partition, const std::string& value, broker::AppendCallback done);
  /// Returns the values in [from, to) by offset.
  [[nodiscard]] static std::map<std::int64_t, std::string> read(broker::Partition& replica, std::int64_t from,
                                                                std::int64_t to);

  std::unique_ptr<Random> random;
  quorum::Events events;
  quorum::Journal journal;
  Network network;

 private:
  struct Machine;
  struct Running;
  [[nodiscard]] Machine& machine(std::int32_t id);
  [[nodiscard]] broker::config::BrokerConfig configOf(std::int32_t id) const;
  void end(std::int32_t id);

  Options options_;
  std::vector<std::unique_ptr<Machine>> machines_;
};

}  // namespace klamm::nodes
