#include "replication/replication.h"

#include <algorithm>

namespace klamm::broker {
namespace {

constexpr Millis kLagCheckInterval{250};

}  // namespace

Replication::Replication(ReplicaFetcher::Options options, controller::ControllerClient& controller,
                         const std::shared_ptr<const image::ClusterImage>& image)
    : options_(std::move(options)),
      image_(image),
      maxLag_(
          std::clamp<Millis>(Millis(options_.config.number("replica.lag.time.max.ms")), {}, std::chrono::years(10))),
      lagTimer_(options_.loop, [this] { checkLag(); }),
      proposer_({.brokerId = options_.brokerId,
                 .brokerEpoch = options_.brokerEpoch,
                 .loop = options_.loop,
                 .replicas = options_.replicas,
                 .controller = controller}),
      leaver_({.brokerId = options_.brokerId,
               .brokerEpoch = options_.brokerEpoch,
               .loop = options_.loop,
               .replicas = options_.replicas,
               .controller = controller}) {
  options_.replicas.setReplicationListener(this);
}

Replication::~Replication() {
  lifetime_.end();
  options_.replicas.setReplicationListener(nullptr);
}

void Replication::onLeaderChanged(const Partition& partition) {
  if (!lagTimer_.isSet()) lagTimer_.setAfter(kLagCheckInterval);
  const std::int32_t leader = partition.assignment().leader;
  if (partition.isLeader() || leader < 0) return;
  auto& fetcher = fetchers_[leader];
  if (!fetcher) fetcher = std::make_unique<ReplicaFetcher>(options_, leader);
  fetcher->add(partition);
}

void Replication::onChanging(const Partition& partition) {
  const auto fetcher = fetchers_.find(partition.assignment().leader);
  if (fetcher != fetchers_.end()) fetcher->second->review(partition);
}

void Replication::checkLag() {
  lagTimer_.setAfter(kLagCheckInterval);
  leaver_.expireHandovers();
  if (std::exchange(isCheckingLag_, true)) return;
  options_.slicer.run(lifetime_.guard([this, cursor = TopicPartition()]() mutable {
    isCheckingLag_ = options_.replicas.dropLaggingFollowers(maxLag_, image_->liveBrokers(), cursor);
    return isCheckingLag_;
  }));
}

void Replication::onProposal(const Partition& partition) { proposer_.add(partition); }

void Replication::onUnwritable(const PartitionAssignment& assignment, const log::LogConfig& config) {
  leaver_.add(assignment, config);
}

}  // namespace klamm::broker
