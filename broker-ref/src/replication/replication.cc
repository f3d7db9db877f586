#include "replication/replication.h"

#include <algorithm>

namespace klamm::broker {
namespace {

constexpr Millis kLagCheckInterval{250};

}  // namespace

Replication::Replication(ReplicaFetcher::Options options)
    : options_(std::move(options)),
      context_(options_.context),
      maxLag_(
          std::clamp<Millis>(Millis(context_.config.number("replica.lag.time.max.ms")), {}, std::chrono::years(10))),
      lagTimer_(context_.loop, [this] { checkLag(); }),
      proposer_(context_),
      leaver_(context_) {
  context_.replicas.setReplicationListener(this);
}

Replication::~Replication() {
  lifetime_.end();
  context_.replicas.setReplicationListener(nullptr);
}

void Replication::onLeaderChanged(const Partition& partition) {
  if (!lagTimer_.isSet()) lagTimer_.setAfter(kLagCheckInterval);
  const std::int32_t leader = partition.assignment().leader;
  if (partition.isLeader() || leader < 0) return;
  auto& fetcher = fetchers_[leader];
  if (!fetcher) fetcher = std::make_unique<ReplicaFetcher>(options_, leader);
  fetcher->add(partition);
}

void Replication::checkLag() {
  lagTimer_.setAfter(kLagCheckInterval);
  leaver_.expireHandovers();
  if (std::exchange(isCheckingLag_, true)) return;
  context_.slices.run(lifetime_.guard([this, cursor = TopicPartition()]() mutable {
    isCheckingLag_ = context_.replicas.dropLaggingFollowers(maxLag_, cursor);
    return isCheckingLag_;
  }));
}

void Replication::onProposal(const Partition& partition) { proposer_.add(partition); }

void Replication::onUnwritable(const PartitionAssignment& assignment, const log::LogConfig& config) {
  leaver_.add(assignment, config);
}

}  // namespace klamm::broker
