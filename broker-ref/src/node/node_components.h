#pragma once
// Builds the components of a node and connects them.

#include <cstdint>
#include <memory>
#include <optional>

#include "base/lifetime.h"
#include "controller/quorum_controller.h"
#include "coordinator/group_coordinator.h"
#include "handlers/failover_wait.h"
#include "log/log_manager.h"
#include "log/storage.h"
#include "node/auto_topic_creator.h"
#include "node/broker_lifecycle.h"
#include "node/controller_channel.h"
#include "node/controller_lifecycle.h"
#include "node/controller_proxy.h"
#include "node/disk_failures.h"
#include "node/metadata_publisher.h"
#include "node/node.h"
#include "node/quorum_config.h"
#include "node/snapshot_scheduler.h"
#include "node/startup_gate.h"
#include "node/transaction_services.h"
#include "raft/raft_driver.h"
#include "replica/fetch_service.h"
#include "replica/log_cleaner_manager.h"
#include "replica/replica_manager.h"
#include "replica/retention_checker.h"
#include "replication/broker_watch.h"
#include "replication/replication.h"
#include "server/client_quota_manager.h"
#include "server/standard_authorizer.h"
#include "share/share_services.h"

namespace klamm::broker {

/// Owns a node's components and passes events between them. Node starts and stops them.
///
/// Member order matters: the components are built in this order and destroyed in reverse.
///
/// Threading: the same as Node.
struct NodeComponents {
  explicit NodeComponents(Node::Options given);
  ~NodeComponents();

  /// Opens the log directories, the metadata log and the quorum.
  [[nodiscard]] Status open();
  /// Builds the remaining components on the controller's current image.
  void wire();
  [[nodiscard]] controller::BrokerRegistration registration() const;
  void armController();
  /// Gives the authorizer the latest committed image, unless that may predate this process.
  void updateAuthorizer();
  /// Passes new disk failures to the components. Sets `failure` if the node can no longer serve.
  void takeFailures();

  [[nodiscard]] Status closeLogs();

  Node::Options options;
  TimeSlicer slicer;
  std::int32_t nodeId = 0;
  QuorumConfig quorum;
  Uuid incarnation = {};
  log::StorageIdentity identity = {};
  std::unique_ptr<server::StandardAuthorizer> authorizer;  ///< null unless one is configured
  std::unique_ptr<log::LogManager> logs;
  std::unique_ptr<raft::MetadataLog> metadata;
  std::unique_ptr<ControllerChannel> channel;  ///< null if there is no controller listener, so no other node can join
  std::unique_ptr<raft::RaftDriver> raft;
  std::unique_ptr<controller::QuorumController> controller;
  std::unique_ptr<SnapshotScheduler> snapshots;
  std::unique_ptr<ControllerProxy> proxy;  ///< this and the next two are null without a channel
  std::unique_ptr<BrokerLifecycle> lifecycle;
  std::unique_ptr<ControllerLifecycle> controllerLifecycle;
  std::unique_ptr<PeerClient> brokerPeers;  ///< null without a channel
  std::unique_ptr<PeerClient> sharePeers;   ///< the same for share groups, whose writes must not delay transactions
  std::unique_ptr<ReplicaManager> replicas;
  std::unique_ptr<coordinator::GroupCoordinator> groups;
  BrokerContext* contextPointer = nullptr;
  std::unique_ptr<TransactionServices> transactions;
  std::unique_ptr<FetchService> fetches;
  AutoTopicCreator topicCreator;
  server::ClientQuotaManager quotas{options.config};
  std::unique_ptr<BrokerContext> context;
  std::unique_ptr<BrokerContext> controllerContext;
  std::unique_ptr<share::ShareServices> shares;
  std::unique_ptr<MetadataPublisher> publisher;
  std::unique_ptr<StartupGate> startup;
  std::unique_ptr<FailoverWait> failovers;  ///< this and the next two are null without a channel
  std::unique_ptr<Replication> replication;
  std::unique_ptr<BrokerWatch> brokerWatch;
  std::unique_ptr<RetentionChecker> retention;  ///< this and the next are null unless the node is a broker
  std::unique_ptr<LogCleanerManager> cleaner;
  Timer controllerTimer{options.loop, [this] {
                          controller->expire(options.loop.now());
                          armController();
                        }};
  std::int64_t committedAtStart = 0;                       ///< the end of the snapshot that the node started with
  std::shared_ptr<const image::ClusterImage> imageOnDisk;  ///< see Node::scramCredential()
  std::optional<Error> failure;
  std::shared_ptr<DiskFailures> failures = std::make_shared<DiskFailures>();
  Lifetime lifetime;

 private:
  [[nodiscard]] Status openMetadata();
  [[nodiscard]] Status openQuorum();
  [[nodiscard]] Executor& quorumWorker() const;
  [[nodiscard]] std::unique_ptr<BrokerContext> makeContext(controller::ControllerClient& controllerClient);
  void makeContexts();
  void wireReplicas();
  void wireCoordinators();
  void makePeerClients();
  void wireShares();
  void wirePeers();
  void wireFastFailover();
  void wireCleanup();
  [[nodiscard]] CleanerConfig cleanerConfig() const;
  void makeLifecycles();
  void publish(std::shared_ptr<const image::ClusterImage> image, image::ImageDelta delta,
               MetadataPublisher::Done applied);
  void onImageApplied();
  void fail(const Error& error);
};

}  // namespace klamm::broker
