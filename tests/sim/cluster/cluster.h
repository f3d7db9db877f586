#pragma once
// Complete nodes, with their servers and handlers, on a simulated clock, network and disk.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/format.h"
#include "node/node.h"
#include "replica/replica_manager.h"
#include "sim/core/network.h"
#include "sim/core/trace.h"
#include "sim/records/record.h"

namespace klamm::cluster_sim {

inline const TopicPartition kOffsets{"__consumer_offsets", 0};
inline const TopicPartition kTransactionLog{"__transaction_state", 0};
inline const TopicPartition kShareState{"__share_group_state", 0};

using sim::Network;
using sim::Record;

/// Nodes 1 to `brokers` are brokers. The voters are either the next three nodes or the first three brokers.
///
/// The machine twin() holds a second process with the id of one of the brokers, if there is one.
///
/// Threading: one thread.
class Cluster {
 public:
  struct Options {
    std::uint64_t seed = 1;
    std::int32_t brokers = 3;
    bool hasSeparateControllers = false;
    bool hasSecondDirectory = false;
    broker::config::BrokerConfig::Entries config = {};
    sim::Trace::Listener listener = {};
  };
  /// Starts all nodes; they become live as time passes.
  explicit Cluster(Options options);
  ~Cluster();

  [[nodiscard]] std::int32_t size() const noexcept {
    return options_.brokers + (options_.hasSeparateControllers ? 3 : 0);
  }
  [[nodiscard]] std::int32_t brokers() const noexcept { return options_.brokers; }
  [[nodiscard]] std::int32_t twin() const noexcept { return size() + 1; }
  [[nodiscard]] bool isVoter(std::int32_t id) const noexcept { return id >= firstVoter() && id < firstVoter() + 3; }
  /// Returns null while the node is down.
  [[nodiscard]] broker::Node* node(std::int32_t id);
  /// Returns true if the broker serves clients: it is live and not frozen.
  [[nodiscard]] bool serves(std::int32_t id);
  [[nodiscard]] broker::Partition* replica(std::int32_t id, const TopicPartition& partition);
  [[nodiscard]] broker::log::Disk& disk(std::int32_t id);
  /// Returns the node that leads the latest epoch of the quorum, or 0.
  [[nodiscard]] std::int32_t controller();
  /// Returns the latest committed metadata that any node has seen.
  [[nodiscard]] const std::shared_ptr<const broker::image::ClusterImage>& image() const noexcept { return image_; }
  /// Returns a number that changes with each start of a process on this machine.
  [[nodiscard]] int starts(std::int32_t id);

  void start(std::int32_t id);
  void kill(std::int32_t id, bool losesPower = false);
  /// Begins a clean stop, which takes up to a second.
  void stop(std::int32_t id);
  void freeze(std::int32_t id, Duration time);
  /// Makes the active controller fence the broker, as if its session had expired.
  void fence(std::int32_t id);
  void slowDisk(std::int32_t id, Duration time);
  /// Fails the next write to the second log directory. It works again after a restart, or is replaced by an empty one.
  void failDirectory(std::int32_t id, bool isReplaced);
  [[nodiscard]] bool hasFailingDirectory(std::int32_t id);

  // What operators do. A broker uses a new address or new directories from its next start.
  /// Copies the broker's log directories to the twin machine, which has an address of its own.
  void copyToTwin(std::int32_t id);
  /// Exchanges the roles of the two machines: `id` then names the copy, and twin() the original.
  void swapWithTwin(std::int32_t id);
  void swapAddresses(std::int32_t first, std::int32_t second);
  /// Removes the second log directory of a stopped broker, or adds an empty one. `keepsPartitions` first moves its
  /// partitions to the first directory.
  void toggleDirectory(std::int32_t id, bool keepsPartitions);

  /// Returns a random number from 0 to `limit` - 1.
  [[nodiscard]] std::int32_t below(std::int64_t limit) {
    return static_cast<std::int32_t>(random->below(static_cast<std::uint64_t>(limit)));
  }
  [[nodiscard]] bool onceIn(std::int64_t times) { return below(times) == 0; }
  template <class T>
  [[nodiscard]] T anyOf(const std::vector<T>& all) {
    return all.at(random->below(all.size()));
  }
  /// Reports a violation and its details.
  template <class... Args>
  void reportViolation(const char* invariant, std::format_string<Args...> format, Args&&... args) {
    trace.reportViolation(invariant, formatted(format, std::forward<Args>(args)...));
  }

  void pass(Duration time) { scheduler.pass(time); }
  /// Lets time pass until the condition holds. Returns false if it does not within the limit.
  [[nodiscard]] bool await(const std::function<bool()>& holds, Duration limit = std::chrono::seconds(60));

  /// Appends one record with acks=all.
  void produce(std::int32_t id, const TopicPartition& partition, const std::string& value, broker::AppendCallback done);
  /// Returns the records from this offset on.
  [[nodiscard]] static std::vector<Record> read(broker::Partition& replica, std::int64_t from);

  std::unique_ptr<Random> random;
  sim::Scheduler scheduler;
  sim::Trace& trace = scheduler.trace();
  Network network{scheduler, *random};
  std::function<void(std::int32_t id)> afterEvent;  ///< called after each event of a node

 private:
  struct Machine;
  struct NodeProcess;
  [[nodiscard]] Machine& machine(std::int32_t id);
  [[nodiscard]] broker::config::BrokerConfig configOf(std::int32_t id) const;
  [[nodiscard]] std::int32_t firstVoter() const noexcept {
    return options_.hasSeparateControllers ? options_.brokers + 1 : 1;
  }
  void stop(Machine& host);
  void end(Machine& host);
  void noteEvent(Machine& host);
  void onFailed(Machine& host, const Error& error);

  Options options_;
  std::shared_ptr<const broker::image::ClusterImage> image_ = std::make_shared<broker::image::ClusterImage>();
  std::vector<std::unique_ptr<Machine>> machines_;
  int starts_ = 0;
};

}  // namespace klamm::cluster_sim
