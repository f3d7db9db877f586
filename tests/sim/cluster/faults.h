#pragma once
// The faults of a run: random single faults, sequences that target critical moments in replication, and operators'
// moves.

#include <cstdint>
#include <set>
#include <vector>

#include "sim/cluster/cluster.h"

namespace klamm::cluster_sim {

/// Each run uses a random subset of the fault kinds. Threading: one thread, outside of events.
class Faults {
 public:
  Faults(Cluster& cluster, bool mayLoseData);

  /// Adds the faults that target transactions.
  void includeTransactions();
  /// Adds the faults that target compaction.
  void includeCompaction();
  /// Adds the faults that target share groups.
  void includeShareGroups();
  /// Advances time, and may start or end a fault.
  void step();
  /// Heals the network and the disks, and starts all nodes.
  void end();

 private:
  void crashAny();
  void stopAny();
  void freezeAny();
  void slowDisk();
  void failDirectory();
  void cutLink();
  void cutOff();
  void resetConnections();
  void slowNetwork();
  void holdMessages();
  /// Delays an ISR proposal until one of its members has lost power and is back.
  void makeProposalStale();
  /// Replaces the leader of a partition several times, while its followers are mostly cut off.
  void churnLeaders();
  void holdForAWhile(protocol::ApiKey api);
  void holdTransactionMessages();
  /// Holds one kind of message of share groups, and may replace a leader or coordinator meanwhile.
  void holdShareMessages();
  /// Replaces the transaction coordinator while its latest records or its markers are held.
  void moveCoordinator();
  /// Holds back a replica of the compacted topic while the others clean. It is cut off, down, or down and unassigned.
  void holdBackReplica();

  /// Starts a copy of a running broker for a while.
  void startCopy();
  /// Freezes a broker, starts a copy at another address, and lets the old process thaw.
  void replaceFrozen();
  void swapAddresses();
  /// Restarts a broker with one log directory fewer or more. The partitions may be moved first.
  void changeDirectories();
  /// Stops some or all nodes cleanly, one after another, and starts them in another order.
  void stopInOrder();

  /// Ends the node's process, cleanly or not. Returns false if it may not fail now.
  [[nodiscard]] bool takeDown(std::int32_t id);
  /// Returns a serving broker that is not a voter, or 0. Copies of a voter would break the quorum, as in Apache Kafka.
  [[nodiscard]] std::int32_t brokerToCopy();
  [[nodiscard]] std::vector<std::int32_t> shuffledNodes();
  void crash(std::int32_t id, bool losesPower);
  void depose(std::int32_t leader);
  [[nodiscard]] bool mayFail(std::int32_t id, bool losesData);
  [[nodiscard]] bool hasRecovered();
  void heal();
  void pause(int limitMillis) { cluster_.pass(std::chrono::microseconds(cluster_.below(limitMillis * 1000L))); }
  [[nodiscard]] std::int32_t anyNode() { return 1 + cluster_.below(cluster_.size()); }
  [[nodiscard]] std::int32_t anyBroker() { return 1 + cluster_.below(cluster_.brokers()); }
  [[nodiscard]] std::int32_t anyMachine() { return cluster_.onceIn(4) ? Network::kClients : anyNode(); }
  [[nodiscard]] TopicPartition anyPartition();
  /// Returns a partition without a leader if the topic is gone.
  [[nodiscard]] broker::image::PartitionImage stateOf(const TopicPartition& partition) const;

  Cluster& cluster_;
  bool mayLoseData_;
  std::vector<void (Faults::*)()> kinds_;
  std::set<std::int32_t> failed_;  ///< brokers that have crashed or lost a directory since the cluster last recovered
  bool isDataLost_ = false;        ///< the single failed broker lost data
  TimePoint thawsAt_ = {};
};

}  // namespace klamm::cluster_sim
