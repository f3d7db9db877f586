#pragma once
// The parts of a node that share groups use.

#include <functional>
#include <memory>

#include "coordinator/share_coordinator.h"
#include "protocol/19_create_topics.h"
#include "replica/replica_manager.h"
#include "replication/peer_client.h"
#include "work/age_calculator.h"

namespace klamm::broker::share {

using coordinator::PartitionId;
using coordinator::ShareKey;

/// The pause before a failed request is sent again.
inline constexpr Millis kRetryDelay{50};

/// Threading: the loop.
struct Environment {
  std::int32_t brokerId;
  const config::BrokerConfig& config;
  net::Loop& loop;
  Log log;
  AgeCalculator ages;
  ReplicaManager& replicas;
  PeerClient* peers;  ///< null on a standalone node
  std::function<void()> createStateTopic;
  std::function<void(protocol::CreateTopicsRequest)> createTopics;
  std::shared_ptr<const image::ClusterImage> image = {};
  /// The size of the batches that all dead-letter writers keep.
  std::shared_ptr<std::size_t> keptBatchBytes = std::make_shared<std::size_t>(0);

  /// Sends to another broker. `done` gets a Result once, within a bounded time, and possibly before the call returns.
  template <class Request, class Done>
  void send(std::int32_t broker, client::Channel channel, Request request, Done done) const {
    if (peers == nullptr || peers->addressOf(broker) == nullptr) {
      done(Result<typename Request::Response>(fail(ErrorCode::LeaderNotAvailable)));
      return;
    }
    // A retry may repeat a dead letter, so that waits long. A request for state must leave time for its retry.
    constexpr bool kIsDeadLetter = Request::kApiKey == protocol::ApiKey::Produce;
    const Millis wait(kIsDeadLetter ? config.number("request.timeout.ms")
                                    : config.number("share.coordinator.write.timeout.ms"));
    peers->send(broker, channel, std::move(request), {.timeout = wait + kPeerResponseMargin}, std::move(done));
  }
};

}  // namespace klamm::broker::share
