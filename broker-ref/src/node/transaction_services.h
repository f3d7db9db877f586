#pragma once
// A node's transaction coordinator and verifier, with their connections to the other brokers.

#include <memory>
#include <optional>
#include <string>

#include "base/lifetime.h"
#include "coordinator/transaction_coordinator.h"
#include "handlers/broker_context.h"
#include "replica/transaction_verifier.h"
#include "replication/peer_client.h"
#include "server/request_context.h"

namespace klamm::broker {

/// A request to this broker calls its handler directly. Others use sockets: one connection per broker for
/// verifications and one for markers, so that neither waits for the other. Threading: the loop.
class TransactionServices final : private TransactionPeers {
 public:
  struct Options {
    BrokerContext* const& context;  ///< set before the first request
    std::int32_t brokerId;
    const config::BrokerConfig& config;
    ReplicaManager& replicas;
    net::Loop& loop;
    Random& random;
    Log log;
    PeerClient* peers;  ///< null on a standalone node
    AgeCalculator ages = {};
  };
  explicit TransactionServices(Options options);

  [[nodiscard]] coordinator::TransactionCoordinator& coordinator() noexcept { return coordinator_; }
  [[nodiscard]] TransactionVerifier& verifier() noexcept { return verifier_; }
  /// Fails all pending requests.
  void close();

 private:
  [[nodiscard]] std::int32_t coordinatorOf(std::string_view transactionalId) const override;
  [[nodiscard]] std::optional<std::int32_t> leaderOf(const TopicPartition& partition) const override;
  void send(std::int32_t broker, protocol::AddPartitionsToTxnRequest request,
            Done<protocol::AddPartitionsToTxnResponse> done) override;
  void send(std::int32_t broker, protocol::WriteTxnMarkersRequest request,
            Done<protocol::WriteTxnMarkersResponse> done) override;
  template <class Request>
  void sendOn(client::Channel channel, std::int32_t broker, Request request, Done<typename Request::Response> done);

  Options options_;
  /// The sender of local requests. Only AddPartitionsToTxn depends on the version.
  const server::RequestContext self_{.apiVersion = protocol::AddPartitionsToTxnRequest::kVersions.last};
  coordinator::TransactionCoordinator coordinator_;
  TransactionVerifier verifier_;
  Lifetime lifetime_;
};

}  // namespace klamm::broker
