#include "node/node.h"

#include <fmt/format.h>

#include <utility>

#include "controller/configs_control.h"
#include "controller/scram_control.h"
#include "node/node_components.h"
#include "raft/scram_record.h"
#include "server/certificate_reloader.h"

namespace klamm::broker {
namespace {

/// Returns true for a standalone node. Only such a node may make itself the leader of all its partitions at startup.
Result<bool> isAlone(NodeComponents& parts) {
  const raft::QuorumCore& quorum = parts.raft->core();
  if (!parts.quorum.isBroker || !quorum.isSoleVoter() || quorum.abstains()) return false;
  KLAMM_TRY_ASSIGN(const bool knowsOthers, parts.controller->knowsOtherNodes());
  if (!knowsOthers || parts.channel) return !knowsOthers;
  return fail(
      ErrorCode::InvalidConfig,
      fmt::format("data directory {} belongs to a cluster of several nodes, so this node cannot run alone: start "
                  "it with its properties file, which names a controller listener",
                  parts.logs->metadataDirectory().path));
}

/// Opens the node's files, and returns isAlone(). A start that is rejected here keeps the marks of a clean shutdown, so
/// that the replicas stay eligible to lead.
Result<bool> open(NodeComponents& parts) {
  const Status opened = parts.open();
  Result<bool> alone = opened ? isAlone(parts) : fail(opened.error());
  if (!alone && parts.logs && parts.logs->metadataDirectory().cleanShutdown) (void)parts.closeLogs();
  return alone;
}

Status startAlone(NodeComponents& parts) {
  KLAMM_TRY(parts.controller->start(parts.registration()));
  KLAMM_TRY(controller::checkStoredSecurity(*parts.controller->image(), parts.options.config, parts.nodeId));
  if (parts.options.certificates != nullptr)
    parts.options.certificates->apply(*parts.controller->image(), parts.nodeId);
  parts.wire();
  parts.logs->forgetLostPartitions();  // as in Apache Kafka, they start empty; no other replica can be harmed
  parts.context->brokerEpoch = parts.controller->brokerEpoch();
  parts.updateAuthorizer();
  parts.startup->openNow();
  if (parts.lifecycle) parts.lifecycle->start();
  parts.snapshots->imageChanged();
  parts.armController();
  return {};
}

/// Begins a cluster member's startup, which continues in StartupGate once the loop runs.
Status startMember(NodeComponents& parts) {
  for (image::BrokerEndpoint& endpoint : parts.options.endpoints)
    if (endpoint.host.empty()) endpoint.host = parts.options.defaultHosts[endpoint.listener];
  parts.wire();
  // A controller-only node has no partition directories to remove, so it need not track deleted topics.
  if (!parts.quorum.isBroker) (void)parts.controller->images().takeDeletedTopics();
  KLAMM_TRY(parts.controller->join());
  if (parts.lifecycle) parts.lifecycle->start();
  return {};
}

}  // namespace

Node::Node(std::unique_ptr<NodeComponents> parts) : parts_(std::move(parts)) {}

Node::~Node() = default;

Result<std::unique_ptr<Node>> Node::start(Options options) {
  if (options.quorumWorker == nullptr) options.quorumWorker = &options.worker;
  if (!options.cleanerAt) options.cleanerAt = [&worker = options.worker](std::size_t) -> Executor& { return worker; };
  auto parts = std::make_unique<NodeComponents>(std::move(options));
  KLAMM_TRY_ASSIGN(const bool alone, open(*parts));
  KLAMM_TRY(alone ? startAlone(*parts) : startMember(*parts));
  parts->takeFailures();
  if (parts->failure) return fail(*parts->failure);
  return std::unique_ptr<Node>(new Node(std::move(parts)));
}

/// Controllers must log in to each other before anything can be committed (KAFKA-15513). Until then, they use the
/// credentials on their own disks.
std::optional<security::ScramCredential> Node::scramCredential(security::Hash hash, std::string_view user) {
  std::shared_ptr<const image::ClusterImage> users = parts_->controllerContext->image;
  if (!users->features().empty() && parts_->controller->images().committedEnd() > parts_->committedAtStart) {
    parts_->imageOnDisk.reset();
  } else {
    if (!parts_->imageOnDisk) parts_->imageOnDisk = controller::imageOnDisk(*parts_->metadata).value_or(users);
    users = parts_->imageOnDisk;
  }
  const image::ScramCredential* found = users->scramCredential(raft::scramMechanismOf(hash), user);
  if (found == nullptr) return std::nullopt;
  return security::ScramCredential{.salt = found->salt,
                                   .storedKey = found->storedKey,
                                   .serverKey = found->serverKey,
                                   .iterations = found->iterations};
}

bool Node::isLive() const noexcept { return parts_->startup->isLive(); }
BrokerContext& Node::context() noexcept { return *parts_->context; }
BrokerContext& Node::controllerContext() noexcept { return *parts_->controllerContext; }

void Node::leave(std::function<void()> done) {
  const bool isOnlyNode = parts_->raft->core().isSoleVoter() && parts_->context->image->brokers().size() < 2;
  if (!parts_->lifecycle || isOnlyNode) {
    done();
    return;
  }
  if (!parts_->options.config.flag("controlled.shutdown.enable")) {
    done();
    return;
  }
  parts_->lifecycle->leave(std::chrono::seconds(1), std::move(done));
}

raft::Leadership Node::leadership() const noexcept { return parts_->raft->leadership(); }

void Node::close() {
  // If records were lost and the broker is not live yet, the controller may not know. This stop must not count as
  // clean.
  if (parts_->lifecycle && (isLive() || parts_->logs->cleanBrokerEpoch() != -1))
    parts_->logs->setBrokerEpoch(parts_->context->brokerEpoch);
  parts_->context->cleaner = nullptr;
  parts_->context->retention = nullptr;
  parts_->cleaner.reset();
  parts_->retention.reset();
  parts_->brokerWatch.reset();
  parts_->replication.reset();
  parts_->slicer.close();
  parts_->publisher->close();
  parts_->shares->close();
  parts_->transactions->close();
  if (parts_->brokerPeers) parts_->brokerPeers->close();
  parts_->groups->close();
  parts_->replicas->close();
  parts_->controller->close();
  parts_->lifecycle.reset();
  parts_->controllerLifecycle.reset();
  parts_->snapshots.reset();
  parts_->raft->close();
  if (parts_->channel) parts_->channel->close();
  parts_->controllerTimer.cancel();
}

Status Node::closeLogs() { return parts_->closeLogs(); }

}  // namespace klamm::broker
