#pragma once
// Real transactional producers and a real read_committed consumer.

#include "sim/cluster/transaction_ledger.h"
#include "sim/cluster/workload.h"

namespace klamm::cluster_sim {

/// Two transactional ids write to both partitions, so that their transactions overlap.
/// Threading: the threads of the ClientMachine.
class Transactions final : public Workload {
 public:
  using Workload::Workload;
  /// Chooses transaction.version and creates the internal topics first. Call it outside of events.
  void start() override;

 private:
  class Writer;
  class Reader;

  TransactionLedger ledger_{cluster_};
  int writers_ = kPartitions;  ///< number of writers still running
};

}  // namespace klamm::cluster_sim
