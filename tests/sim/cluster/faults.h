#pragma once
// The faults of a run: random single faults, and sequences that target critical moments in replication.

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
  void outdateProposal();
  /// Replaces the leader of a partition several times, while its followers are mostly cut off.
  void churnLeaders();
  void holdTransactionMessages();
  /// Replaces the transaction coordinator while its latest records or its markers are held.
  void moveCoordinator();

  void crash(std::int32_t id, bool losesPower);
  void depose(std::int32_t leader);
  [[nodiscard]] bool mayFail(std::int32_t id, bool losesData);
  [[nodiscard]] bool hasRecovered();
  void heal();
  void pause(int limitMillis) { cluster_.pass(std::chrono::microseconds(cluster_.below(limitMillis * 1000L))); }
  [[nodiscard]] std::int32_t anyNode() { return 1 + cluster_.below(cluster_.size()); }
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
