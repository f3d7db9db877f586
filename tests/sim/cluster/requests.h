#pragma once
// Random requests that are handed to brokers directly. They also reach brokers that clients have given up on.

#include <cstdint>

#include "sim/cluster/invariants.h"

namespace klamm::cluster_sim {

/// Threading: one thread.
class Requests {
 public:
  /// This class writes and deletes this topic's records; the applications do not.
  static constexpr const char* kTopic = "direct";

  Requests(Cluster& cluster, Invariants& invariants, bool cancels)
      : cluster_(cluster), invariants_(invariants), cancels_(cancels), reassigns_(cancels || cluster.onceIn(2)) {}

  using Configs = decltype(protocol::CreateTopicsRequest::CreatableTopic::configs);
  static void createTopic(broker::BrokerContext& broker, const char* name, std::int32_t partitions,
                          Configs configs = {});
  /// Sends requests at random times until stop().
  void start();
  void stop() { cluster_.scheduler.cancel(next_); }

 private:
  void sendSome(broker::BrokerContext& broker);
  void produce(broker::BrokerContext& broker, const broker::Partition& leader);
  void deleteRecords(broker::BrokerContext& broker, const broker::Partition& leader);
  void reassign(broker::BrokerContext& broker);
  void allocateProducerIds(broker::BrokerContext& broker);

  Cluster& cluster_;
  Invariants& invariants_;
  bool cancels_;  ///< whether to cancel some reassignments
  bool reassigns_;
  std::uint64_t next_ = 0;  ///< id of the next scheduled event
  int lastValue_ = 0;
};

}  // namespace klamm::cluster_sim
