#include "handlers/broker_context.h"

#include "protocol/67_allocate_producer_ids.h"
#include "raft/raft_driver.h"
#include "replica/replica_manager.h"

namespace klamm::broker {

std::optional<net::Endpoint> BrokerContext::addressOf(std::int32_t broker, std::string_view listener) const {
  const image::BrokerImage* node = image->broker(broker);
  const image::BrokerEndpoint* advertised = node == nullptr ? nullptr : node->endpoint(listener);
  if (advertised == nullptr) return std::nullopt;
  if (!advertised->host.empty()) return net::Endpoint{advertised->host, advertised->port};
  // A sole voter need not advertise a host. Brokers that have joined it use the host of its controller listener.
  const raft::VoterListener* voter = broker == nodeId ? nullptr : raft.addressOf(broker, {});
  if (voter == nullptr) return std::nullopt;
  return net::Endpoint{voter->host, advertised->port};
}

void BrokerContext::requestProducerIds() {
  protocol::AllocateProducerIdsRequest request;
  request.brokerId = nodeId;
  request.brokerEpoch = brokerEpoch;
  controller.allocateProducerIds(std::move(request), [this](const protocol::AllocateProducerIdsResponse& block) {
    ProducerIds& ids = replicas.producerIds();
    const bool isValid = block.producerIdStart >= 0 && block.producerIdLen > 0 &&
                         block.producerIdStart <= INT64_MAX - block.producerIdLen;
    if (block.errorCode != ErrorCode::None || !isValid) {
      const ErrorCode code = block.errorCode != ErrorCode::None ? block.errorCode : ErrorCode::UnknownServerError;
      ids.onBlockRejected({code, "the controller returned no producer ids"});
      return;
    }
    ids.onBlockArrived(block.producerIdStart, block.producerIdLen, [this] { requestProducerIds(); });
  });
}

}  // namespace klamm::broker
