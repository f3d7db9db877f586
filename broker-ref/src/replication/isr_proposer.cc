#include "replication/isr_proposer.h"

#include <utility>

#include "base/check.h"

namespace klamm::broker {
namespace {

constexpr Millis kProposalRetryDelay{50};

}  // namespace

void IsrProposer::add(const Partition& partition) {
  proposing_.insert({partition.topicId(), partition.topicPartition().partition});
  if (!isInFlight_ && !proposalTimer_.isSet()) proposalTimer_.setAfter({});
}

void IsrProposer::propose() {
  KLAMM_CHECK(!isInFlight_);
  if (context_.brokerEpoch < 0) {
    proposalTimer_.setAfter(kProposalRetryDelay);
    return;
  }
  protocol::AlterPartitionRequest request{context_.brokerId, context_.brokerEpoch};
  PartitionEpochs sent;
  for (auto key = proposing_.begin(); key != proposing_.end() && sent.size() < kProposalsPerRequest;) {
    Partition* partition = context_.replicas.find(key->topicId, key->partition);
    if (partition == nullptr || !partition->inSync().proposal()) {
      key = proposing_.erase(key);
      continue;
    }
    auto& proposal = addProposal(request, partition->assignment());
    sent[*key] = proposal.partitionEpoch;
    ++key;
    for (const auto& member : *partition->inSync().proposal())
      proposal.newIsrWithEpochs.push_back({member.broker, member.brokerEpoch});
  }
  if (sent.empty()) return;
  isInFlight_ = true;
  context_.controller.alterPartition(
      std::move(request),
      lifetime_.guard([this, sent = std::move(sent)](const auto& response) { onResponse(sent, response); }));
}

/// An accepted proposal takes effect when it comes back through the metadata log.
void IsrProposer::onResponse(const PartitionEpochs& sent, const protocol::AlterPartitionResponse& response) {
  isInFlight_ = false;
  proposalTimer_.setAfter(kProposalRetryDelay);
  for (const auto& topic : response.topics) {
    for (const auto& result : topic.partitions) {
      Partition* partition = context_.replicas.find(topic.topicId, result.partitionIndex);
      const auto proposal = sent.find({topic.topicId, result.partitionIndex});
      if (partition == nullptr || proposal == sent.end() || proposal->second != partition->assignment().partitionEpoch)
        continue;
      if (result.errorCode == ErrorCode::IneligibleReplica) partition->inSync().onRejected();
      if (result.errorCode == ErrorCode::None && result.partitionEpoch == proposal->second)
        partition->inSync().onUnchanged();
    }
  }
}

}  // namespace klamm::broker
