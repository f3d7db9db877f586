#include "controller/quorum_controller.h"

#include <algorithm>
#include <type_traits>

#include "controller/acls_control.h"
#include "controller/client_quotas_control.h"
#include "controller/configs_control.h"
#include "controller/features_control.h"
#include "controller/quorum_description.h"
#include "controller/reassignment.h"
#include "controller/replication_control.h"
#include "controller/scram_control.h"
#include "controller/topics_control.h"
#include "protocol/records/abort_transaction_record.h"

namespace klamm::broker::controller {
namespace {

[[nodiscard]] Done<InternalResponse> ignoreResponse() {
  return [](const InternalResponse&) {};
}

}  // namespace

QuorumController::QuorumController(const Options& options, raft::MetadataLog& metadata, raft::RaftDriver& raft)
    : options_(options),
      metadata_(metadata),
      raft_(raft),
      images_(metadata, raft, [this] { deadlineChanged_(); }),
      changes_(
          images_, [this] { return context(); }, options.slicer),
      sessions_(Millis(options.config->number("broker.session.timeout.ms"))) {}

ControlContext QuorumController::context() const {
  return {.image = *images_.working(),
          .config = *options_.config,
          .random = *options_.random,
          .log = options_.log,
          .brokerId = options_.nodeId,
          .offlineDirectories = offlineDirectories_,
          .nextOffset = images_.nextOffset(),
          .quorum = &raft_.core(),
          .now = options_.clock->now(),
          .sessions = &sessions_,
          .committedEnd = images_.committedEnd(),
          .isTemporary = options_.isTemporary};
}

// --- startup and leadership ------------------------------------------------------------------------------------------

Result<bool> QuorumController::knowsOtherNodes() {
  KLAMM_TRY(images_.replayUpTo(metadata_.end().offset));
  const image::ClusterImage& image = *images_.working();
  for (const auto& topic : image.topics())
    for (const image::PartitionImage& partition : topic->partitions)
      if (partition.replicas.size() > 1) return true;
  const auto hasOthers = [this](const auto& nodes) { return nodes.size() > nodes.count(options_.nodeId); };
  return hasOthers(image.brokers()) || hasOthers(image.controllers());
}

Status QuorumController::start(BrokerRegistration broker) {
  KLAMM_TRY(images_.replayUpTo(metadata_.end().offset));  // never append to a log that cannot be replayed
  Status led = fail(ErrorCode::NotController, "the only voter does not lead the metadata quorum");
  listen([&] {
    if (raft_.isActive()) led = lead(broker);
  });
  const Status started = raft_.start();
  listen([this] { handleLeaderChange(); });
  return started ? led : started;
}

/// Runs a sole voter's startup steps once it becomes the leader.
Status QuorumController::lead(const BrokerRegistration& broker) {
  KLAMM_TRY(activate());
  brokerEpoch_ = metadata_.end().offset;
  KLAMM_TRY_ASSIGN(const RecordList registration, registrationRecords(broker, brokerEpoch_));
  const std::vector<Uuid> missing = missingDirectories(*images_.working(), broker);
  KLAMM_TRY(images_.append(registration));
  KLAMM_TRY_ASSIGN(const RecordList leadership, leadershipRecords(*images_.working(), broker, missing));
  return images_.append(leadership);
}

Status QuorumController::join() {
  listen([this] { handleLeaderChange(); });
  handleCommit(raft_.core().highWatermark());
  return raft_.start();
}

void QuorumController::listen(std::function<void()> leaderChanged) {
  raft_.listen({.committed = [this](std::int64_t end) { handleCommit(end); },
                .leaderChanged = [changed = std::move(leaderChanged)](const raft::Leadership&) { changed(); },
                .failed = [this](const Error& error) { handleFailure(error); }});
}

void QuorumController::handleLeaderChange() {
  if (isLeading()) resign();
  if (raft_.isActive()) {
    if (const Status active = activate(); !active) {
      handleFailure(active.error());
      return;
    }
    options_.log.info("node {} is the active controller of epoch {}", options_.nodeId, changes_.leaderEpoch());
    const ImagePipeline::ImagePtr image = images_.working();
    for (const std::int32_t id : image->liveBrokers()) renewSession(*image->broker(id));
    if (const image::BrokerImage* own = image->broker(options_.nodeId); own != nullptr && hasExited(*own))
      fence(own->id, own->epoch, "its process has exited");
  }
  leaderChanged_();
}

/// Among several voters, another process with this node's id may be a copy that still runs; BrokerWatch finds out. A
/// process without an advertised host started as the only node.
bool QuorumController::hasExited(const image::BrokerImage& own) const {
  const bool wasAlone = std::any_of(own.endpoints.begin(), own.endpoints.end(),
                                    [](const auto& endpoint) { return endpoint.host.empty(); });
  return own.incarnation != incarnation_ && (raft_.core().isSoleVoter() || wasAlone);
}

Status QuorumController::activate() {
  // Include the records of earlier leaders, even if they are not committed yet.
  KLAMM_TRY(images_.replayUpTo(metadata_.end().offset));
  if (images_.workingEnd() < metadata_.end().offset) {  // an Apache Kafka controller left a transaction open
    RecordList abort;
    KLAMM_TRY(abort.add(protocol::AbortTransactionRecord(), /*version=*/0));
    KLAMM_TRY(raft_.append(abort.values()));
    KLAMM_TRY(images_.replayUpTo(metadata_.end().offset));
  }
  activatedAt_ = images_.workingEnd();
  changes_.setLeaderEpoch(raft_.core().epoch());
  KLAMM_TRY_ASSIGN(const RecordList bootstrap, bootstrapRecords(context(), metadata_.initialRecords()));
  return images_.append(bootstrap);
}

void QuorumController::resign() {
  changes_.setLeaderEpoch(-1);
  sessions_.clear();
  nextElection_.reset();
  images_.rollBack();
}

void QuorumController::handleCommit(std::int64_t highWatermark) {
  if (!isLeading()) {
    if (const Status built = images_.replayUpTo(highWatermark); !built) {
      handleFailure(built.error());
      return;
    }
  }
  images_.commitUpTo(highWatermark);
}

void QuorumController::handleFailure(const Error& error) {
  changes_.stop();
  images_.failAll(ErrorCode::KafkaStorageError);
  failed_(error);
}

void QuorumController::close() {
  changes_.close();
  images_.close();
}

// --- requests --------------------------------------------------------------------------------------------------------

/// A new voter reports its listeners at once, which changes the voters too. Wait briefly for that to commit, so that an
/// operator can add the next voter right away.
template <class Change, class Response>
void QuorumController::submit(typename Change::Request request, Done<Response> done) {
  if constexpr (std::is_same_v<Change, VoterAddition> || std::is_same_v<Change, VoterRemoval>) {
    const auto held =
        std::make_shared<std::pair<decltype(request), Done<Response>>>(std::move(request), std::move(done));
    const auto proceed = [this, held](ErrorCode) {
      auto& [heldRequest, heldDone] = *held;
      changes_.submit<Change>(std::move(heldRequest), std::move(heldDone));
    };
    images_.await(proceed, options_.clock->now() + std::chrono::seconds(1));
  } else {
    changes_.submit<Change>(std::move(request), std::move(done));
  }
}

#define KLAMM_CHANGE(method, Api, Change)                                                             \
  void QuorumController::method(protocol::Api##Request request, Done<protocol::Api##Response> done) { \
    submit<Change>(std::move(request), std::move(done));                                              \
  }
#include "controller/changes.def"

void QuorumController::mutate(protocol::CreateTopicsRequest request, MutationQuota quota,
                              Done<protocol::CreateTopicsResponse> done) {
  changes_.submit<TopicCreation>(std::move(request), std::move(done), std::move(quota));
}

void QuorumController::mutate(protocol::DeleteTopicsRequest request, MutationQuota quota,
                              Done<protocol::DeleteTopicsResponse> done) {
  changes_.submit<TopicDeletion>(std::move(request), std::move(done), std::move(quota));
}

void QuorumController::mutate(protocol::CreatePartitionsRequest request, MutationQuota quota,
                              Done<protocol::CreatePartitionsResponse> done) {
  changes_.submit<PartitionCreation>(std::move(request), std::move(done), std::move(quota));
}

void QuorumController::describeQuorum(Done<QuorumDescription> done) {
  done(describe(raft_.core(), options_.nodeId, metadata_.end().offset, *options_.clock));
}

/// Only an accepted registration starts a session. Otherwise a restarted broker would keep its old session alive.
void QuorumController::registerBroker(protocol::BrokerRegistrationRequest request,
                                      Done<protocol::BrokerRegistrationResponse> done) {
  using Response = protocol::BrokerRegistrationResponse;
  auto respond = [this, id = request.brokerId,
                  done = std::make_unique<Done<Response>>(std::move(done))](Response response) {
    if (const image::BrokerImage* broker = registered(id, response.brokerEpoch)) renewSession(*broker);
    (*done)(std::move(response));
  };
  changes_.submit<RegisterBrokerChange, Response>(std::move(request), std::move(respond));
}

void QuorumController::heartbeat(protocol::BrokerHeartbeatRequest request,
                                 Done<protocol::BrokerHeartbeatResponse> done) {
  using Response = protocol::BrokerHeartbeatResponse;
  const image::BrokerImage* sender = registered(request.brokerId, request.brokerEpoch);
  if (sender != nullptr) {
    renewSession(*sender);
    sessions_.noteProgress(*sender, request.currentMetadataOffset);
  }
  if (sender == nullptr || !request.wantShutDown) {
    changes_.submit<BrokerHeartbeatChange>(std::move(request), std::move(done));
    return;
  }
  auto respond = [this, id = sender->id, epoch = sender->epoch,
                  hasServed = request.currentMetadataOffset >= sender->epoch,
                  done = std::make_unique<Done<Response>>(std::move(done))](Response response) {
    if (const image::BrokerImage* broker = registered(id, epoch); broker != nullptr && response.shouldShutDown) {
      sessions_.beginHandover(*broker, hasServed ? image()->offset() : -1);
      response.shouldShutDown = sessions_.isHandoverKnown(*broker, *image());
    }
    (*done)(std::move(response));
  };
  changes_.submit<BrokerHeartbeatChange, Response>(std::move(request), std::move(respond));
}

// --- sessions and deadlines ------------------------------------------------------------------------------------------

const image::BrokerImage* QuorumController::registered(std::int32_t id, std::int64_t epoch) const {
  const image::BrokerImage* broker = images_.working()->broker(id);
  return isLeading() && broker != nullptr && broker->epoch == epoch ? broker : nullptr;
}

void QuorumController::setIncarnation(const Uuid& incarnation) {
  const image::BrokerImage* own = images_.working()->broker(options_.nodeId);
  if (own != nullptr && own->incarnation == incarnation_ && incarnation != incarnation_)
    fence(own->id, own->epoch, "it registers again");
  incarnation_ = incarnation;
}

void QuorumController::renewSession(const image::BrokerImage& broker) {
  const bool isLocal = broker.id == options_.nodeId && broker.incarnation == incarnation_;
  if (!isLocal && !nextElection_) scheduleElection();
  sessions_.renew(broker, isLocal, options_.clock->now());
  deadlineChanged_();
}

void QuorumController::fence(std::int32_t id, std::int64_t epoch, std::string reason) {
  const image::BrokerImage* broker = registered(id, epoch);
  if (broker == nullptr) return;
  sessions_.end(*broker, std::move(reason), options_.clock->now());
  deadlineChanged_();
}

void QuorumController::fenceDueBrokers(TimePoint now) {
  BrokerFencing::Request request;
  for (const BrokerSessions::Fencing& due : sessions_.takeDue(*images_.working(), now)) {
    if (!due.isRetry) options_.log.warn("broker {} is fenced: {}", due.broker, due.reason);
    request.epochs[due.broker] = due.epoch;
  }
  if (!request.epochs.empty()) changes_.submit<BrokerFencing>(std::move(request), ignoreResponse());
}

void QuorumController::scheduleElection() {
  const std::chrono::seconds interval(options_.config->number("leader.imbalance.check.interval.seconds"));
  nextElection_ = options_.clock->now() + std::min<std::chrono::seconds>(interval, std::chrono::years(10));
}

void QuorumController::expire(TimePoint now) {
  images_.expire(now);
  fenceDueBrokers(now);
  if (!nextElection_ || now < *nextElection_) return;
  scheduleElection();
  changes_.submit<PeriodicElection>({}, ignoreResponse());
}

std::optional<TimePoint> QuorumController::nextDeadline() const {
  std::optional<TimePoint> next = nextElection_;
  for (const auto& deadline : {images_.nextDeadline(), sessions_.nextDeadline()})
    if (deadline && (!next || *deadline < *next)) next = deadline;
  return next;
}

}  // namespace klamm::broker::controller
