#include "node/node_components.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/format.h"
#include "config/node_config.h"
#include "controller/configs_control.h"
#include "controller/effective_config.h"
#include "coordinator/replica_partition_writer.h"
#include "image/features.h"
#include "node/log_directories.h"
#include "server/certificate_reloader.h"

namespace klamm::broker {
namespace {

/// A longer one could overflow the clock.
constexpr Millis kLongestInterval = std::chrono::years(100);

/// Returns the shorter of the two checkpoint intervals. 0 sets no limit.
[[nodiscard]] Millis checkpointIntervalOf(const config::BrokerConfig& config) {
  Millis shortest = Millis::max();
  for (const std::int64_t interval : {config.number("log.flush.offset.checkpoint.interval.ms"),
                                      config.number("log.flush.start.offset.checkpoint.interval.ms")})
    if (interval > 0) shortest = std::min(shortest, Millis(interval));
  return shortest;
}

}  // namespace

NodeComponents::NodeComponents(Node::Options given)
    : options(std::move(given)), slicer(options.loop), topicCreator(contextPointer, quorum) {
  const auto take = lifetime.guard([this] { takeFailures(); });
  options.disk.watch([this, failures = failures, take](const std::string& path, const Error& error) {
    if (failures->add({path, error})) (void)options.loop.post(take);
  });
}

NodeComponents::~NodeComponents() {
  lifetime.end();
  options.disk.watch({});
}

Status NodeComponents::open() {
  KLAMM_TRY_ASSIGN(nodeId, config::nodeIdOf(options.config));
  KLAMM_TRY_ASSIGN(quorum, QuorumConfig::read(options.config, nodeId, options.controllerEndpoints));
  KLAMM_TRY_ASSIGN(auto access, config::authorizerOf(options.config));
  if (access) authorizer = std::make_unique<server::StandardAuthorizer>(*std::move(access), options.log);
  LogDirectories directories(options, nodeId, quorum.isSoleVoter(), *failures);
  KLAMM_TRY(directories.open());
  logs = std::move(directories.logs);
  identity = std::move(directories.identity);
  incarnation = Uuid::random(options.random);
  KLAMM_TRY(openMetadata());
  return openQuorum();
}

Status NodeComponents::openMetadata() {
  const log::LogDirectory& directory = logs->metadataDirectory();
  raft::MetadataLog::Options settings;
  settings.disk = &options.disk;
  settings.directory = directory.path + "/" + kMetadataPartition.toString();
  settings.nodeId = nodeId;
  settings.isController = quorum.isController;
  settings.wasUsed = logs->partitionsOnDisk().size() > directory.partitions.count(kMetadataPartition);
  settings.voters = quorum.voters;
  settings.retentionBytes = options.config.number("metadata.max.retention.bytes");
  settings.retentionMs = options.config.number("metadata.max.retention.ms");
  settings.segmentBytes = static_cast<std::int32_t>(options.config.number("metadata.log.segment.bytes"));
  settings.segmentMs = options.config.number("metadata.log.segment.ms");
  settings.cleanShutdown = directory.cleanShutdown;
  settings.powerLost = directory.powerLost;
  settings.recoveryPoint = logs->metadataOffsets().recoveryPoint;
  settings.clock = &options.loop.clock();
  settings.worker = &quorumWorker();
  settings.log = options.log;
  KLAMM_TRY_ASSIGN(metadata, raft::MetadataLog::open(settings));
  const bool wouldStartOver = settings.recoveryPoint > 0 && !metadata->mustAbstain();
  if (quorum.isSoleVoter() && metadata->end().offset == 0 && (settings.wasUsed || wouldStartOver)) {
    return klamm::fail(
        ErrorCode::KafkaStorageError,
        formatted("the metadata log in {} is empty, but this node has run before. {}. If no other controller "
                  "has the log, restore it from a backup. Nothing was changed",
                  settings.directory, kAdviceToRejoin));
  }
  // Not earlier: a rejected start must keep the old recovery point, so that the next one is rejected too.
  logs->setMetadataLog(&metadata->partitionLog());
  committedAtStart = metadata->snapshot().offset;
  // The marker now records the loss. If the old recovery point did too, removing the marker would not help.
  return metadata->mustAbstain() ? logs->saveCheckpointsNow() : Status();
}

Status NodeComponents::openQuorum() {
  quorum.core.self.directory = logs->metadataDirectory().id;
  if (!quorum.isController || !quorum.ownListeners.empty()) {
    channel = std::make_unique<ControllerChannel>(ControllerChannel::Options{
        .peers = {.transport = options.transport,
                  .random = &options.random,
                  .nodeId = nodeId,
                  .clusterId = identity.clusterId,
                  .tls = options.tls,
                  .negotiationTimeout = quorum.requestTimeout,
                  .bootstrapServers = quorum.bootstrapServers,
                  .sasl = options.sasl,
                  .log = options.log},
        .requestTimeout = quorum.requestTimeout,
        .listener = quorum.listener,
        .ownListeners = quorum.ownListeners,
        .fetchBytes = static_cast<std::int32_t>(options.config.number("controller.quorum.fetch.max.bytes")),
        .snapshotBytes =
            static_cast<std::int32_t>(options.config.number("controller.quorum.fetch.snapshot.max.bytes"))});
  }
  const raft::RaftDriver::Options driver{.core = quorum.core,
                                         .loop = &options.loop,
                                         .worker = &quorumWorker(),
                                         .random = &options.random,
                                         .network = channel.get(),
                                         .log = options.log};
  KLAMM_TRY_ASSIGN(raft, raft::RaftDriver::open(driver, *metadata));
  if (channel) {
    channel->attach(*raft);
  } else if (!raft->core().isSoleVoter() || raft->core().abstains() || !quorum.isBroker) {
    return klamm::fail(ErrorCode::InvalidConfig, formatted("node {} is a controller that other nodes must reach: "
                                                           "name one of its listeners in controller.listener.names",
                                                           nodeId));
  }
  controller = std::make_unique<controller::QuorumController>(
      controller::QuorumController::Options{.nodeId = nodeId,
                                            .config = &options.config,
                                            .clock = &options.loop.clock(),
                                            .random = &options.random,
                                            .log = options.log,
                                            .slicer = &slicer,
                                            .isTemporary = options.isTemporary},
      *metadata, *raft);
  controller->setIncarnation(incarnation);
  snapshots = std::make_unique<SnapshotScheduler>(options.config, *controller, *metadata, options.loop);
  return {};
}

controller::BrokerRegistration NodeComponents::registration() const {
  controller::BrokerRegistration registration;
  registration.id = nodeId;
  registration.incarnation = incarnation;
  for (const log::LogDirectory& logDirectory : logs->directories())
    if (logDirectory.holdsPartitions) registration.logDirs.push_back(logDirectory.id);
  registration.findDirectory = [this](const TopicPartition& partition, const Uuid& topicId, const Uuid& assigned) {
    return logs->findDirectory(partition, topicId, assigned);
  };
  registration.endpoints = options.endpoints;
  if (options.config.isSet("broker.rack")) registration.rack = std::string(options.config.text("broker.rack"));
  return registration;
}

void NodeComponents::makeLifecycles() {
  if (quorum.isController) {
    ControllerLifecycle::Options settings{.self = {nodeId, quorum.core.self.directory, quorum.ownListeners},
                                          .clusterId = identity.clusterId,
                                          .joinsVoters = options.config.flag("controller.quorum.auto.join.enable")};
    settings.joinTimeoutMs = static_cast<std::int32_t>(options.config.number("controller.quorum.request.timeout.ms"));
    settings.registration.controllerId = nodeId;
    settings.registration.incarnationId = incarnation;
    image::addEndpoints(options.controllerEndpoints, settings.registration.listeners);
    image::addSupportedFeatures(settings.registration.features);
    controllerLifecycle =
        std::make_unique<ControllerLifecycle>(std::move(settings), *proxy, raft->core(), options.loop);
  }
  if (!quorum.isBroker) return;
  const controller::BrokerRegistration self = registration();
  BrokerLifecycle::Options settings;
  settings.registration.brokerId = nodeId;
  settings.registration.clusterId = identity.clusterId;
  settings.registration.incarnationId = incarnation;
  image::addEndpoints(self.endpoints, settings.registration.listeners);
  image::addSupportedFeatures(settings.registration.features);
  settings.registration.rack = self.rack;
  settings.registration.logDirs = self.logDirs;
  settings.registration.previousBrokerEpoch = logs->cleanBrokerEpoch();
  settings.offlineDirectories = [this] { return logs->offlineDirectories(); };
  settings.interval = std::chrono::milliseconds(options.config.number("broker.heartbeat.interval.ms"));
  settings.sessionTimeout = Millis(options.config.number("broker.session.timeout.ms"));
  settings.registrationTimeout = Millis(options.config.number("initial.broker.registration.timeout.ms"));
  settings.directoryFailureTimeout =
      std::min(Millis(options.config.number("log.dir.failure.timeout.ms")), kLongestInterval);
  settings.failed = [this](const Error& error) { fail(error); };
  settings.metadataOffset = [this] { return startup->metadataOffset(); };
  settings.loop = &options.loop;
  settings.log = options.log;
  lifecycle = std::make_unique<BrokerLifecycle>(std::move(settings), context->brokerEpoch, *controller, *channel);
}

/// An image with this process's registration has every change that was committed before the process started.
void NodeComponents::updateAuthorizer() {
  if (!authorizer) return;
  const auto& image = controllerContext->image;
  const auto isRegistered = [this](const auto& nodes) {
    const auto self = nodes.find(nodeId);
    return self != nodes.end() && self->second.incarnation == incarnation;
  };
  const bool wasLoaded = authorizer->isLoaded();
  if (!wasLoaded && !isRegistered(image->brokers()) && !isRegistered(image->controllers())) return;
  authorizer->load(image);
  if (!wasLoaded && options.aclsLoaded) options.aclsLoaded();
}

void NodeComponents::publish(std::shared_ptr<const image::ClusterImage> image, image::ImageDelta delta,
                             MetadataPublisher::Done applied) {
  controllerContext->image = image;
  updateAuthorizer();
  quotas.update(image->clientQuotas());
  // The stores in this node's own snapshot may be out of date, and would keep it from fetching the current ones.
  if (options.certificates != nullptr && controller->images().committedEnd() > committedAtStart)
    options.certificates->apply(*image, nodeId);
  if (snapshots) snapshots->onImageChanged();
  if (controllerLifecycle) controllerLifecycle->wake();
  for (PeerClient* peers : {brokerPeers.get(), sharePeers.get()})
    if (peers != nullptr)
      peers->learnBrokers(*image,
                          [this](std::int32_t id) { return controllerContext->addressOf(id, options.brokerListener); });
  if (brokerWatch && delta.brokersChanged) brokerWatch->wake();
  if ((startup->isLive() || !quorum.isBroker) &&
      delta.changedConfigs.contains({image::ConfigResourceType::Broker, std::to_string(nodeId)})) {
    const Status secure = controller::checkStoredSecurity(*image, options.config, nodeId);
    if (!secure) options.log.error("{}", secure.error().context());
  }
  if (lifecycle && !lifecycle->holdsId(*image)) {
    applied();
    return;
  }
  startup->publish(std::move(image), std::move(delta), std::move(applied));
}

void NodeComponents::onImageApplied() {
  if (!startup->isLive()) {
    const Status secure = controller::checkStoredSecurity(*context->image, options.config, nodeId);
    if (!secure) {
      fail(secure.error());
      return;
    }
  }
  if (cleaner) cleaner->configure(cleanerConfig());
  if (proxy) proxy->onImageChanged();
  for (PeerClient* peers : {brokerPeers.get(), sharePeers.get()})
    if (peers != nullptr) peers->cancelRequestsToFenced(*context->image);
  if (failovers) failovers->update();
  if (lifecycle) startup->onImageApplied(*lifecycle);
}

/// Sets the fields that the broker's context and the controller's have in common.
std::unique_ptr<BrokerContext> NodeComponents::makeContext(controller::ControllerClient& controllerClient) {
  BrokerContext common{.nodeId = nodeId,
                       .clusterId = identity.clusterId,
                       .config = options.config,
                       .loop = options.loop,
                       .clock = options.loop.clock(),
                       .log = options.log,
                       .image = controller->image(),
                       .controller = controllerClient,
                       .topicCreator = topicCreator,
                       .logs = *logs,
                       .replicas = *replicas,
                       .groups = *groups,
                       .transactions = transactions->coordinator(),
                       .transactionVerifier = transactions->verifier(),
                       .fetches = *fetches,
                       .slicer = slicer,
                       .compute = options.worker,
                       .raft = *raft,
                       .authorizer = authorizer.get(),
                       .hasShortcuts = options.hasShortcuts,
                       .quotas = &quotas};
  return std::make_unique<BrokerContext>(std::move(common));
}

void NodeComponents::makeContexts() {
  controllerContext = makeContext(*controller);
  controllerContext->quorum = controller.get();
  context = proxy ? makeContext(*proxy) : makeContext(*controller);
  contextPointer = context.get();
  context->controllerContext = controllerContext.get();
  context->forwarder = proxy.get();
  context->certificates = options.certificates;
  context->ages = options.ages;
}

void NodeComponents::wireShares() {
  const auto createStateTopic = [this] {
    topicCreator.create({std::string(coordinator::ShareShard::kTopic)}, {}, nullptr);
  };
  const auto createTopics = [this](protocol::CreateTopicsRequest request) {
    context->controller.createTopics(std::move(request), [](const protocol::CreateTopicsResponse&) {});
  };
  shares = std::make_unique<share::ShareServices>(share::Environment{.brokerId = nodeId,
                                                                     .config = options.config,
                                                                     .loop = options.loop,
                                                                     .log = options.log,
                                                                     .ages = options.ages,
                                                                     .replicas = *replicas,
                                                                     .peers = sharePeers.get(),
                                                                     .createStateTopic = createStateTopic,
                                                                     .createTopics = createTopics,
                                                                     .image = context->image},
                                                  *groups, options.random);
  context->shares = shares.get();
  controllerContext->shares = shares.get();
}

void NodeComponents::makePeerClients() {
  const PeerClient::Options peers{.transport = options.transport,
                                  .random = &options.random,
                                  .nodeId = nodeId,
                                  .clusterId = identity.clusterId,
                                  .tls = options.brokerTls,
                                  .sasl = options.brokerSasl,
                                  .log = options.log};
  brokerPeers = std::make_unique<PeerClient>(peers);
  sharePeers = std::make_unique<PeerClient>(peers);
}

Executor& NodeComponents::quorumWorker() const {
  return options.quorumWorker != nullptr ? *options.quorumWorker : *logs->metadataDirectory().worker;
}

void NodeComponents::wireReplicas() {
  ReplicaManager::Options replicaOptions;
  replicaOptions.brokerId = nodeId;
  replicaOptions.log = options.log;
  replicaOptions.slicer = &slicer;
  replicaOptions.checkpointInterval = checkpointIntervalOf(options.config);
  replicas = std::make_unique<ReplicaManager>(replicaOptions, *logs, options.worker, options.loop);
  if (!quorum.isBroker) replicas->startHousekeeping();  // its checkpoint later shows whether metadata was lost
  const auto sessionSlots = options.config.number("max.incremental.fetch.session.cache.slots");
  fetches = std::make_unique<FetchService>(*replicas, static_cast<std::size_t>(sessionSlots), options.loop, slicer,
                                           options.random);
}

void NodeComponents::wireCoordinators() {
  transactions = std::make_unique<TransactionServices>(TransactionServices::Options{.context = contextPointer,
                                                                                    .brokerId = nodeId,
                                                                                    .config = options.config,
                                                                                    .replicas = *replicas,
                                                                                    .loop = options.loop,
                                                                                    .random = options.random,
                                                                                    .log = options.log,
                                                                                    .peers = brokerPeers.get(),
                                                                                    .ages = options.ages});
  auto groupConfig = coordinator::GroupConfig::from(options.config);
  groupConfig.ages = options.ages;
  groupConfig.hasShortcuts = options.hasShortcuts;
  groups = std::make_unique<coordinator::GroupCoordinator>(
      nodeId, groupConfig,
      std::make_unique<coordinator::ReplicaPartitionWriter>(std::string(coordinator::kOffsetsTopic), *replicas),
      options.loop, options.worker, options.random, options.log);
}

void NodeComponents::wire() {
  wireReplicas();
  if (channel) makePeerClients();
  wireCoordinators();
  if (channel) {
    const auto currentImage = [this]() -> const image::ClusterImage& { return *context->image; };
    const auto maxFrame = static_cast<std::size_t>(options.config.number("socket.request.max.bytes"));
    proxy = std::make_unique<ControllerProxy>(*controller, *raft, *channel, options.loop, currentImage, maxFrame,
                                              options.log);
  }
  makeContexts();
  quotas.update(context->image->clientQuotas());
  wireShares();
  publisher = std::make_unique<MetadataPublisher>(*context);
  startup = std::make_unique<StartupGate>(StartupGate::Options{.context = *context,
                                                               .controller = *controller,
                                                               .publisher = *publisher,
                                                               .random = options.random,
                                                               .incarnation = incarnation,
                                                               .caughtUp = options.caughtUp,
                                                               .live = options.live});
  if (channel) wirePeers();
  if (quorum.isBroker) wireCleanup();
  publisher->onApplied([this] { onImageApplied(); });
  controller->images().onPublished([this](auto image, auto delta, auto applied) {
    publish(std::move(image), std::move(delta), std::move(applied));
  });
  controller->onDeadlineChanged([this] { armController(); });
  controller->onFailed([this](const Error& error) {
    fail(Error(error.code(), "the metadata log can no longer be written: " + error.message()));
  });
}

CleanerConfig NodeComponents::cleanerConfig() const {
  const controller::ConfigView view(options.config, *context->image, nodeId);
  const auto count = [](std::int64_t value) { return static_cast<std::size_t>(std::max<std::int64_t>(value, 0)); };
  return {.threads = options.config.flag("log.cleaner.enable") ? count(view.brokerNumber("log.cleaner.threads")) : 0,
          .backoff = std::clamp(Millis(view.brokerNumber("log.cleaner.backoff.ms")), Millis(1), kLongestInterval),
          .dedupeBufferBytes = count(view.brokerNumber("log.cleaner.dedupe.buffer.size")),
          .loadFactor = view.brokerReal("log.cleaner.io.buffer.load.factor"),
          .ioBufferBytes = count(view.brokerNumber("log.cleaner.io.buffer.size")),
          .maxBytesPerSecond = view.brokerReal("log.cleaner.io.max.bytes.per.second")};
}

void NodeComponents::wireCleanup() {
  const Millis interval = std::min(Millis(options.config.number("log.retention.check.interval.ms")), kLongestInterval);
  retention = std::make_unique<RetentionChecker>(RetentionChecker::Options{.replicas = *replicas,
                                                                           .logs = *logs,
                                                                           .loop = options.loop,
                                                                           .slicer = slicer,
                                                                           .interval = interval,
                                                                           .log = options.log});
  cleaner = std::make_unique<LogCleanerManager>(LogCleanerManager::Options{.replicas = *replicas,
                                                                           .logs = *logs,
                                                                           .cleanerAt = options.cleanerAt,
                                                                           .loop = options.loop,
                                                                           .slicer = slicer,
                                                                           .random = options.random,
                                                                           .log = options.log},
                                                cleanerConfig());
  context->retention = retention.get();
  context->cleaner = cleaner.get();
}

void NodeComponents::wirePeers() {
  makeLifecycles();
  replication = std::make_unique<Replication>(ReplicaFetcher::Options{.brokerId = nodeId,
                                                                      .brokerEpoch = context->brokerEpoch,
                                                                      .config = options.config,
                                                                      .loop = options.loop,
                                                                      .slicer = slicer,
                                                                      .replicas = *replicas,
                                                                      .logs = *logs,
                                                                      .peers = *brokerPeers,
                                                                      .disk = options.disk,
                                                                      .log = options.log},
                                              *proxy, context->image);
  if (options.hasShortcuts) wireFastFailover();
  controller->onLeaderChanged([this] {
    channel->onLeaderChanged();
    if (lifecycle) lifecycle->onLeaderChanged();
    if (controllerLifecycle) controllerLifecycle->wake();
    if (brokerWatch) brokerWatch->wake();
  });
}

/// Without this, the metadata names a dead broker as a leader until its session expires, as in Kafka.
void NodeComponents::wireFastFailover() {
  if (quorum.isController) {
    const Millis sessionTimeout(options.config.number("broker.session.timeout.ms"));
    brokerWatch = std::make_unique<BrokerWatch>(BrokerWatch::Options{.controller = *controller,
                                                                     .peers = *brokerPeers,
                                                                     .loop = options.loop,
                                                                     .ownEpoch = context->brokerEpoch,
                                                                     .sessionTimeout = sessionTimeout});
  }
  failovers = std::make_unique<FailoverWait>(options.loop, context->image);
  context->failovers = failovers.get();
  brokerPeers->network().onLost(lifetime.guard([this](std::int32_t id) {
    if (brokerWatch) brokerWatch->wake();
    failovers->onConnectionLost(id);
  }));
}

Status NodeComponents::closeLogs() {
  takeFailures();  // handles the failures that the loop did not get to
  const Status metadataClosed = metadata ? metadata->close() : Status();
  if (!metadataClosed) logs->markMetadataUnclean();
  const Status closed = logs->close();
  return metadataClosed ? closed : metadataClosed;
}

void NodeComponents::takeFailures() {
  for (const DiskFailures::Failure& failed : failures->take()) {
    if (logs == nullptr) continue;  // startup reports the failure itself
    const std::size_t offline = logs->offlineDirectories().size();
    const auto partitions = logs->takeOffline(failed.path, failed.error);
    if (replicas != nullptr) replicas->takeOffline(partitions);
    if (controller != nullptr) controller->setOfflineDirectories(logs->offlineDirectories());
    if (lifecycle && logs->offlineDirectories().size() > offline) lifecycle->onDirectoryFailed();
    if (!logs->canServe()) fail(failed.error);
  }
}

void NodeComponents::fail(const Error& error) {
  if (failure) return;
  failure = error;
  options.log.error("stopping the broker: {}", error.context().empty() ? error.message() : error.context());
  if (options.failed) options.failed(error);
}

void NodeComponents::armController() {
  controllerTimer.cancel();
  if (const auto next = controller->nextDeadline()) controllerTimer.setAt(*next);
}

}  // namespace klamm::broker
