#pragma once
// A real producer and a share group of real consumers.

#include <optional>

#include "sim/cluster/share_ledger.h"
#include "sim/cluster/workload.h"

namespace klamm::cluster_sim {

/// The members accept, release, reject, renew, stall and crash. Threading: the threads of the ClientMachine.
class ShareGroup final : public Workload {
 public:
  using Workload::Workload;
  /// Returns broker settings with short timeouts, frequent snapshots and frequent pruning.
  [[nodiscard]] static broker::config::BrokerConfig::Entries brokerConfig(Random& random);
  /// Chooses the group's settings and creates its topics first. Call it outside of events.
  void start() override;

 private:
  class Member;
  void produce();
  void checkDeadLetters();

  std::optional<ShareLedger> ledger_;
  bool isDone_ = false;
};

}  // namespace klamm::cluster_sim
