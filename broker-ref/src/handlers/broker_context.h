#pragma once
// The broker components that handlers use.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/inline_function.h"
#include "base/logging.h"
#include "config/broker_config.h"
#include "controller/controller_client.h"
#include "image/cluster_image.h"
#include "net/loop.h"
#include "net/transport.h"
#include "work/age_calculator.h"
#include "work/time_slicer.h"

namespace klamm::broker {

class Executor;
class FailoverWait;
class Forwarder;
class LogCleanerManager;
class ReplicaManager;
class RetentionChecker;
class FetchService;
class TransactionVerifier;
namespace controller {
class QuorumController;
}
namespace coordinator {
class GroupCoordinator;
class TransactionCoordinator;
}  // namespace coordinator
namespace server {
class Authorizer;
class CertificateReloader;
struct RequestContext;
}  // namespace server
namespace share {
class ShareServices;
}
namespace raft {
class RaftDriver;
}
namespace log {
class LogManager;
}  // namespace log
namespace server {
class ClientQuotaManager;
}

/// How long a request waits for the controller if the wait only saves the client a retry. The wait delays every later
/// request on the connection, and those may not need a controller.
inline constexpr Millis kMaxConvenienceWait{1000};

/// Creates topics implicitly: for auto.create.topics.enable, and internal topics. Concurrent requests for the same
/// topic share one creation. Threading: the loop.
class TopicCreator {
 public:
  virtual ~TopicCreator() = default;
  /// Starts creating the topics and returns immediately. Skips topics that exist or are being created. Internal topics
  /// (__consumer_offsets) get Kafka's settings. Calls `done`, if set, once each topic is in the image, has failed,
  /// or has been in progress for kMaxConvenienceWait. The creation then goes on. Without shortcuts, calls `done` before
  /// it returns. With `client`, the controller applies that client's permissions and quota.
  virtual void create(const std::vector<std::string>& topics, InlineFunction<void(), 64> done,
                      const server::RequestContext* client = nullptr) = 0;
  /// Returns why a topic with this name cannot be created, or None.
  [[nodiscard]] virtual ErrorCode check(std::string_view topic) const = 0;
};

/// State shared by all handlers. Threading: the loop; the image is immutable.
struct BrokerContext {
  std::int32_t nodeId = 0;
  std::string clusterId = {};
  const config::BrokerConfig& config;
  net::Loop& loop;
  const Clock& clock;
  Log log = {};
  /// The latest image. Keep a copy of the pointer while you use its topics.
  std::shared_ptr<const image::ClusterImage> image = {};
  controller::ControllerClient& controller;
  TopicCreator& topicCreator;
  log::LogManager& logs;
  ReplicaManager& replicas;
  coordinator::GroupCoordinator& groups;
  coordinator::TransactionCoordinator& transactions;
  TransactionVerifier& transactionVerifier;
  FetchService& fetches;
  /// Runs long work on the loop in slices.
  TimeSlicer& slicer;
  /// Runs CPU-heavy work on a separate thread. The work must not use the loop's state.
  Executor& compute;
  /// This node's replica of the metadata log.
  raft::RaftDriver& raft;
  /// Set only on controller listeners. There, `controller` is the local one, which rejects changes unless it leads.
  controller::QuorumController* quorum = nullptr;
  /// The context of this node's controller listeners, in which forwarded requests run. Null in that context.
  BrokerContext* controllerContext = nullptr;
  /// Null on controller listeners, and if no other node can join.
  Forwarder* forwarder = nullptr;
  /// Null unless authorizer.class.name is set.
  const server::Authorizer* authorizer = nullptr;
  /// The epoch that the controller has granted to this process, or -1. The one in the image may be another process's.
  std::int64_t brokerEpoch = -1;
  /// If false, no request waits for the controller only to save the client a retry.
  bool hasShortcuts = true;
  /// Null on controller listeners, without shortcuts, and if no other node can join.
  FailoverWait* failovers = nullptr;
  /// These two are never null.
  share::ShareServices* shares = nullptr;
  server::ClientQuotaManager* quotas = nullptr;
  /// Null on controller listeners, and in nodes without sockets.
  const server::CertificateReloader* certificates = nullptr;
  /// These three serve the fault command `advance`. They are not set on controller listeners.
  AgeCalculator ages = {};
  RetentionChecker* retention = nullptr;
  LogCleanerManager* cleaner = nullptr;

  /// Returns a broker's advertised address for this listener, or nullopt.
  [[nodiscard]] std::optional<net::Endpoint> addressOf(std::int32_t broker, std::string_view listener) const;
  /// Requests the next block of ProducerIds from the controller.
  void requestProducerIds();
};

}  // namespace klamm::broker
