#include "node/replication.h"

#include <algorithm>

namespace klamm::broker {
namespace {

constexpr Millis kCheckLagEvery{250};
constexpr Millis kProposeAgainAfter{50};
constexpr std::size_t kProposalsPerRequest = 5000;

}  // namespace

Replication::Replication(ReplicaFetcher::Options options)
    : options_(std::move(options)),
      context_(options_.context),
      maxLag_(
          std::clamp<Millis>(Millis(context_.config.number("replica.lag.time.max.ms")), {}, std::chrono::years(10))),
      lagTimer_(context_.loop, [this] { checkLag(); }),
      proposalTimer_(context_.loop, [this] { propose(); }) {
  context_.replicas.setReplicationListener(this);
}

Replication::~Replication() {
  *alive_ = false;
  context_.replicas.setReplicationListener(nullptr);
}

void Replication::onLeaderChanged(const Partition& partition) {
  if (!lagTimer_.isSet()) lagTimer_.setAfter(kCheckLagEvery);
  const std::int32_t leader = partition.assignment().leader;
  if (partition.isLeader() || leader < 0) return;
  auto& fetcher = fetchers_[leader];
  if (!fetcher) fetcher = std::make_unique<ReplicaFetcher>(options_, leader);
  fetcher->add(partition);
}

void Replication::checkLag() {
  lagTimer_.setAfter(kCheckLagEvery);
  context_.replicas.dropLaggingFollowers(maxLag_);
}

void Replication::onProposal(const Partition& partition) {
  proposing_.emplace(partition.topicId(), partition.topicPartition().partition);
  if (!isAsking_ && !proposalTimer_.isSet()) proposalTimer_.setAfter({});
}

void Replication::propose() {
  const image::BrokerImage* self = context_.image->broker(context_.nodeId);
  if (self == nullptr) return proposalTimer_.setAfter(kProposeAgainAfter);
  protocol::AlterPartitionRequest request{context_.nodeId, self->epoch};
  PartitionEpochs sent;
  for (auto key = proposing_.begin(); key != proposing_.end() && sent.size() < kProposalsPerRequest;) {
    Partition* partition = context_.replicas.find(key->first, key->second);
    if (partition == nullptr || !partition->inSync().proposal()) {
      key = proposing_.erase(key);
      continue;
    }
    if (request.topics.empty() || request.topics.back().topicId != key->first) request.topics.push_back({key->first});
    auto& asked = request.topics.back().partitions.emplace_back();
    asked.partitionIndex = key->second;
    asked.leaderEpoch = partition->leaderEpoch();
    asked.partitionEpoch = sent[*key++] = partition->assignment().partitionEpoch;
    for (const auto& member : *partition->inSync().proposal())
      asked.newIsrWithEpochs.push_back({member.broker, member.brokerEpoch});
  }
  if (sent.empty()) return;
  isAsking_ = true;
  context_.controller.alterPartition(std::move(request),
                                     [this, alive = alive_, sent = std::move(sent)](const auto& response) {
                                       if (*alive) onAnswer(sent, response);
                                     });
}

/// An accepted proposal takes effect when it comes back through the metadata log.
void Replication::onAnswer(const PartitionEpochs& sent, const protocol::AlterPartitionResponse& response) {
  isAsking_ = false;
  proposalTimer_.setAfter(kProposeAgainAfter);
  for (const auto& topic : response.topics) {
    for (const auto& result : topic.partitions) {
      Partition* partition = context_.replicas.find(topic.topicId, result.partitionIndex);
      const auto asked = sent.find({topic.topicId, result.partitionIndex});
      if (partition == nullptr || asked == sent.end() || asked->second != partition->assignment().partitionEpoch)
        continue;
      if (result.errorCode == ErrorCode::IneligibleReplica) partition->inSync().onRefused();
      if (result.errorCode == ErrorCode::None && result.partitionEpoch == asked->second)
        partition->inSync().onUnchanged();
    }
  }
}

}  // namespace klamm::broker
