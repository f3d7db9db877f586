#pragma once
// Connects a broker's replicated partitions to their leaders and to the controller.

#include <cstdint>
#include <map>
#include <memory>

#include "base/lifetime.h"
#include "replication/isr_leaver.h"
#include "replication/isr_proposer.h"
#include "replication/replica_fetcher.h"

namespace klamm::broker {

/// Passes replication events to the fetcher of each leader, the IsrProposer and the IsrLeaver. Starts the periodic
/// check for lagging followers.
///
/// Threading: the loop.
class Replication final : private ReplicationListener {
 public:
  Replication(ReplicaFetcher::Options options, controller::ControllerClient& controller,
              const std::shared_ptr<const image::ClusterImage>& image);
  ~Replication() override;

 private:
  void onLeaderChanged(const Partition& partition) override;
  void onChanging(const Partition& partition) override;
  void onProposal(const Partition& partition) override;
  void onUnwritable(const PartitionAssignment& assignment, const log::LogConfig& config) override;
  void checkLag();

  ReplicaFetcher::Options options_;
  const std::shared_ptr<const image::ClusterImage>& image_;  ///< the node's current one
  Duration maxLag_;
  std::map<std::int32_t, std::unique_ptr<ReplicaFetcher>> fetchers_;  ///< by leader
  bool isCheckingLag_ = false;
  Timer lagTimer_;
  IsrProposer proposer_;
  IsrLeaver leaver_;
  Lifetime lifetime_;
};

}  // namespace klamm::broker
