#include "replication/isr_proposer.h"

#include "replica/replica_manager.h"
#include "replication/isr_request.h"

namespace klamm::broker {
namespace {

constexpr Millis kProposalRetryDelay{50};

}  // namespace

void IsrProposer::add(const Partition& partition) {
  proposing_.emplace(partition.topicId(), partition.topicPartition().partition);
  if (!isAsking_ && !proposalTimer_.isSet()) proposalTimer_.setAfter({});
}

void IsrProposer::propose() {
  const image::BrokerImage* self = context_.image->broker(context_.nodeId);
  if (self == nullptr) return proposalTimer_.setAfter(kProposalRetryDelay);
  protocol::AlterPartitionRequest request{context_.nodeId, self->epoch};
  PartitionEpochs sent;
  for (auto key = proposing_.begin(); key != proposing_.end() && sent.size() < kProposalsPerRequest;) {
    Partition* partition = context_.replicas.find(key->first, key->second);
    if (partition == nullptr || !partition->inSync().proposal()) {
      key = proposing_.erase(key);
      continue;
    }
    auto& asked = addProposal(request, partition->assignment());
    sent[*key++] = asked.partitionEpoch;
    for (const auto& member : *partition->inSync().proposal())
      asked.newIsrWithEpochs.push_back({member.broker, member.brokerEpoch});
  }
  if (sent.empty()) return;
  isAsking_ = true;
  context_.controller.alterPartition(
      std::move(request),
      lifetime_.guard([this, sent = std::move(sent)](const auto& response) { onAnswer(sent, response); }));
}

/// An accepted proposal takes effect when it comes back through the metadata log.
void IsrProposer::onAnswer(const PartitionEpochs& sent, const protocol::AlterPartitionResponse& response) {
  isAsking_ = false;
  proposalTimer_.setAfter(kProposalRetryDelay);
  for (const auto& topic : response.topics) {
    for (const auto& result : topic.partitions) {
      Partition* partition = context_.replicas.find(topic.topicId, result.partitionIndex);
      const auto asked = sent.find({topic.topicId, result.partitionIndex});
      if (partition == nullptr || asked == sent.end() || asked->second != partition->assignment().partitionEpoch)
        continue;
      if (result.errorCode == ErrorCode::IneligibleReplica) partition->inSync().onRejected();
      if (result.errorCode == ErrorCode::None && result.partitionEpoch == asked->second)
        partition->inSync().onUnchanged();
    }
  }
}

}  // namespace klamm::broker
