#pragma once
// A compacted topic that is written all the time, directly on its leaders.

#include <cstdint>

#include "sim/cluster/invariants.h"
#include "sim/records/compacted_topic_writer.h"

namespace klamm::cluster_sim {

inline const TopicPartition kCompacted{sim::CompactedTopicWriter::kTopic, 0};

/// Threading: one thread.
class CompactedTopic {
 public:
  CompactedTopic(Cluster& cluster, Invariants& invariants) : cluster_(cluster), invariants_(invariants) {}

  void create();
  /// Writes at random times until stop().
  void start();
  void stop() { cluster_.scheduler.cancel(next_); }
  /// Checks that every replica removes the tombstones written so far, and that all transactions can end. The cluster
  /// must be stable.
  void finish();

 private:
  /// Appends a batch on each broker that believes it is the leader.
  void write(const std::function<sim::CompactedTopicWriter::Write(broker::log::PartitionLog&, std::int64_t)>& make);
  /// Reports a violation of `invariant` unless the condition soon holds on all replicas.
  void expectOnAll(const char* invariant, const std::function<bool(broker::Partition&)>& holds);

  Cluster& cluster_;
  Invariants& invariants_;
  sim::CompactedTopicWriter writer_;
  std::uint64_t next_ = 0;  ///< id of the next scheduled event
};

}  // namespace klamm::cluster_sim
