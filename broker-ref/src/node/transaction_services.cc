#include "node/transaction_services.h"

#include "controller/effective_config.h"
#include "coordinator/replica_partition_writer.h"
#include "handlers/transaction_request.h"

namespace klamm::broker {
namespace {

[[nodiscard]] coordinator::TransactionConfig coordinatorConfig(const TransactionServices::Options& options) {
  auto config = coordinator::TransactionConfig::from(options.config);
  config.ages = options.ages;
  config.newProducerId = [&options] {
    return options.replicas.producerIds().tryTake([&options] { options.context->requestProducerIds(); });
  };
  return config;
}

[[nodiscard]] TransactionVerifier::Options verifierOptions(const TransactionServices::Options& options) {
  return {.brokerId = options.brokerId,
          .maxBackoff = Millis(options.config.number("add.partitions.to.txn.retry.backoff.ms")),
          .retryFor = Millis(options.config.number("add.partitions.to.txn.retry.backoff.max.ms")),
          .verifiesV1 = [&options] {
            const controller::ConfigView view(options.config, *options.context->image, options.brokerId);
            return view.brokerConfig("transaction.partition.verification.enable").value != "false";
          }};
}

}  // namespace

TransactionServices::TransactionServices(Options options)
    : options_(std::move(options)),
      coordinator_(options_.brokerId, coordinatorConfig(options_),
                   std::make_unique<coordinator::ReplicaPartitionWriter>(std::string(coordinator::kTransactionsTopic),
                                                                         options_.replicas),
                   *this, options_.loop, options_.random, options_.log),
      verifier_(verifierOptions(options_), options_.replicas, *this, options_.loop) {}

void TransactionServices::close() {
  verifier_.close();
  coordinator_.close();
}

std::int32_t TransactionServices::coordinatorOf(std::string_view transactionalId) const {
  const image::TopicImage* topic = options_.context->image->topic(coordinator::kTransactionsTopic);
  if (topic == nullptr || topic->partitions.empty()) return -1;
  const std::int32_t shard = coordinator::shardOf(transactionalId, static_cast<std::int32_t>(topic->partitions.size()));
  return topic->partitions[static_cast<std::size_t>(shard)].leader;
}

std::optional<std::int32_t> TransactionServices::leaderOf(const TopicPartition& partition) const {
  const image::PartitionImage* found = options_.context->image->partition(partition.topic, partition.partition);
  return found == nullptr ? std::nullopt : std::optional(found->leader);
}

template <class Request>
void TransactionServices::sendOn(client::Channel channel, std::int32_t broker, Request request,
                                 Done<typename Request::Response> done) {
  using Response = typename Request::Response;
  if (broker == options_.brokerId) {
    handlers::serveLocally({*options_.context, self_}, std::move(request),
                           [done = std::move(done)](Response response) { done(std::move(response)); });
    return;
  }
  PeerClient* peers = options_.peers;
  if (peers == nullptr || peers->addressOf(broker) == nullptr) {
    done(fail(ErrorCode::BrokerNotAvailable));
    return;
  }
  const Millis timeout = Millis(options_.config.number("request.timeout.ms")) + kPeerResponseMargin;
  peers->send(broker, channel, std::move(request), {.timeout = timeout}, lifetime_.guard(std::move(done)));
}

void TransactionServices::send(std::int32_t broker, protocol::AddPartitionsToTxnRequest request,
                               Done<protocol::AddPartitionsToTxnResponse> done) {
  sendOn(client::Channel::General, broker, std::move(request), std::move(done));
}

void TransactionServices::send(std::int32_t broker, protocol::WriteTxnMarkersRequest request,
                               Done<protocol::WriteTxnMarkersResponse> done) {
  sendOn(client::Channel::Coordinator, broker, std::move(request), std::move(done));
}

}  // namespace klamm::broker
