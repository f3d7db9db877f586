#include "node/node.h"

#include <utility>

#include "base/format.h"
#include "controller/configs_control.h"
#include "controller/scram_control.h"
#include "node/node_components.h"
#include "raft/scram_record.h"
#include "server/certificate_reloader.h"

namespace klamm::broker {
namespace {

/// Returns true for a standalone node. Only such a node may make itself the leader of all its partitions at startup.
Result<bool> isAlone(NodeComponents& components) {
  const raft::QuorumCore& quorum = components.raft->core();
  if (!components.quorum.isBroker || !quorum.isSoleVoter() || quorum.abstains()) return false;
  KLAMM_TRY_ASSIGN(const bool knowsOthers, components.controller->knowsOtherNodes());
  if (!knowsOthers || components.channel) return !knowsOthers;
  return fail(ErrorCode::InvalidConfig,
              formatted("data directory {} belongs to a cluster of several nodes, so this node cannot run alone: start "
                        "it with its properties file, which names a controller listener",
                        components.logs->metadataDirectory().path));
}

/// Opens the node's files, and returns isAlone(). A start that is rejected here keeps the marks of a clean shutdown, so
/// that the replicas stay eligible to lead.
Result<bool> open(NodeComponents& components) {
  const Status opened = components.open();
  Result<bool> alone = opened ? isAlone(components) : fail(opened.error());
  if (!alone && components.logs && components.logs->metadataDirectory().cleanShutdown) (void)components.closeLogs();
  return alone;
}

Status startAlone(NodeComponents& components) {
  KLAMM_TRY(components.controller->start(components.registration()));
  KLAMM_TRY(
      controller::checkStoredSecurity(*components.controller->image(), components.options.config, components.nodeId));
  if (components.options.certificates != nullptr)
    components.options.certificates->apply(*components.controller->image(), components.nodeId);
  components.wire();
  components.logs->forgetLostPartitions();  // as in Apache Kafka, they start empty; no other replica can be harmed
  components.context->brokerEpoch = components.controller->brokerEpoch();
  components.updateAuthorizer();
  components.startup->openNow();
  if (components.lifecycle) components.lifecycle->start();
  components.snapshots->onImageChanged();
  components.armController();
  return {};
}

/// Begins a cluster member's startup, which continues in StartupGate once the loop runs.
Status startMember(NodeComponents& components) {
  for (image::BrokerEndpoint& endpoint : components.options.endpoints)
    if (endpoint.host.empty()) endpoint.host = components.options.defaultHosts[endpoint.listener];
  components.wire();
  // A controller-only node has no partition directories to remove, so it need not track deleted topics.
  if (!components.quorum.isBroker) (void)components.controller->images().takeDeletedTopics();
  KLAMM_TRY(components.controller->join());
  if (components.lifecycle) components.lifecycle->start();
  return {};
}

}  // namespace

Node::Node(std::unique_ptr<NodeComponents> components) : components_(std::move(components)) {}

Node::~Node() = default;

Result<std::unique_ptr<Node>> Node::start(Options options) {
  const auto sharedWorker = [&worker = options.worker](std::size_t) -> Executor& { return worker; };
  if (!options.diskWorkerAt) options.diskWorkerAt = sharedWorker;
  if (!options.cleanerAt) options.cleanerAt = sharedWorker;
  auto components = std::make_unique<NodeComponents>(std::move(options));
  KLAMM_TRY_ASSIGN(const bool alone, open(*components));
  KLAMM_TRY(alone ? startAlone(*components) : startMember(*components));
  components->takeFailures();
  if (components->failure) return fail(*components->failure);
  return std::unique_ptr<Node>(new Node(std::move(components)));
}

/// Controllers must log in to each other before anything can be committed (KAFKA-15513). Until then, they use the
/// credentials on their own disks.
std::optional<security::ScramCredential> Node::scramCredential(security::Hash hash, std::string_view user) {
  std::shared_ptr<const image::ClusterImage> users = components_->controllerContext->image;
  if (!users->features().empty() && components_->controller->images().committedEnd() > components_->committedAtStart) {
    components_->imageOnDisk.reset();
  } else {
    if (!components_->imageOnDisk)
      components_->imageOnDisk = controller::imageOnDisk(*components_->metadata).value_or(users);
    users = components_->imageOnDisk;
  }
  const image::ScramCredential* found = users->scramCredential(raft::scramMechanismOf(hash), user);
  if (found == nullptr) return std::nullopt;
  return security::ScramCredential{.salt = found->salt,
                                   .storedKey = found->storedKey,
                                   .serverKey = found->serverKey,
                                   .iterations = found->iterations};
}

bool Node::isLive() const noexcept { return components_->startup->isLive(); }
BrokerContext& Node::context() noexcept { return *components_->context; }
BrokerContext& Node::controllerContext() noexcept { return *components_->controllerContext; }

void Node::leave(std::function<void()> done) {
  const bool isOnlyNode = components_->raft->core().isSoleVoter() && components_->context->image->brokers().size() < 2;
  if (!components_->lifecycle || isOnlyNode) {
    done();
    return;
  }
  if (!components_->options.config.flag("controlled.shutdown.enable")) {
    done();
    return;
  }
  components_->lifecycle->leave(std::chrono::seconds(1), std::move(done));
}

raft::Leadership Node::leadership() const noexcept { return components_->raft->leadership(); }

void Node::close() {
  // If records were lost and the broker is not live yet, the controller may not know. This stop must not count as
  // clean.
  if (components_->lifecycle && (isLive() || components_->logs->cleanBrokerEpoch() != -1))
    components_->logs->setBrokerEpoch(components_->context->brokerEpoch);
  components_->context->cleaner = nullptr;
  components_->context->retention = nullptr;
  components_->cleaner.reset();
  components_->retention.reset();
  components_->brokerWatch.reset();
  components_->replication.reset();
  components_->slicer.close();
  components_->publisher->close();
  components_->shares->close();
  components_->transactions->close();
  if (components_->brokerPeers) components_->brokerPeers->close();
  components_->groups->close();
  components_->replicas->close();
  components_->controller->close();
  components_->lifecycle.reset();
  components_->controllerLifecycle.reset();
  components_->snapshots.reset();
  components_->raft->close();
  if (components_->channel) components_->channel->close();
  components_->controllerTimer.cancel();
}

Status Node::closeLogs() { return components_->closeLogs(); }

}  // namespace klamm::broker
