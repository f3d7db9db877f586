#include "controller/quorum_controller.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <type_traits>

#include "base/make_derived.h"
#include "controller/configs_control.h"
#include "controller/features_control.h"
#include "controller/reassignment.h"
#include "controller/replication_control.h"
#include "controller/topics_control.h"
#include "protocol/records/abort_transaction_record.h"
#include "protocol/records/no_op_record.h"
#include "protocol/records/remove_topic_record.h"
#include "protocol/stored_record.h"

namespace klamm::broker::controller {
namespace {

// These functions mark a response as not committed. There is one overload per response layout.
template <class Entries>
void failEntries(Entries& entries, ErrorCode error) {
  // NotController also replaces other errors, because a non-leader may have stale metadata.
  for (auto& entry : entries) {
    if (entry.errorCode == ErrorCode::None || error == ErrorCode::NotController) setError(entry, Error(error));
  }
}
void failResponse(protocol::CreateTopicsResponse& response, ErrorCode error) { failEntries(response.topics, error); }
void failResponse(protocol::DeleteTopicsResponse& response, ErrorCode error) { failEntries(response.responses, error); }
void failResponse(protocol::CreatePartitionsResponse& response, ErrorCode error) {
  failEntries(response.results, error);
}
void failResponse(protocol::AlterConfigsResponse& response, ErrorCode error) { failEntries(response.responses, error); }
void failResponse(protocol::IncrementalAlterConfigsResponse& response, ErrorCode error) {
  failEntries(response.responses, error);
}
template <class Response>
  requires requires(Response response) { response.errorCode; }
void failResponse(Response& response, ErrorCode error) {
  response = {};
  response.errorCode = error;
  if constexpr (requires { response.errorMessage; }) setError(response, Error(error));
}

struct ProducerIdAllocation {
  using Request = protocol::AllocateProducerIdsRequest;
  ProducerIdAllocation(const ControlContext& context, const Request& request)
      : outcome(controller::allocateProducerIds(context, request)) {}
  static bool step() { return false; }
  Outcome<protocol::AllocateProducerIdsResponse> outcome;
};

/// True for read-only requests and for changes that nodes retry automatically. These do not write a no-op record to
/// confirm leadership.
template <class Change>
constexpr bool kIsRoutine =
    std::is_same_v<Change, BrokerHeartbeatChange> || std::is_same_v<Change, RegisterBrokerChange> ||
    std::is_same_v<Change, BrokerFencing> || std::is_same_v<Change, IsrChange> || std::is_same_v<Change, VoterUpdate> ||
    std::is_same_v<Change, PeriodicElection> || std::is_same_v<Change, ReassignmentListing>;

}  // namespace

QuorumController::QuorumController(const Options& options, raft::MetadataLog& metadata, raft::RaftDriver& raft)
    : options_(options),
      metadata_(metadata),
      raft_(raft),
      working_(std::make_shared<image::ClusterImage>()),
      committedImage_(working_) {}

QuorumController::~QuorumController() { lifetime_.end(); }

ControlContext QuorumController::context() const {
  return {*working_,           *options_.config,       *options_.random, options_.log,         options_.nodeId,
          offlineDirectories_, metadata_.end().offset, &raft_.core(),    options_.clock->now()};
}

Result<bool> QuorumController::knowsOtherBrokers() {
  KLAMM_TRY(buildUpTo(metadata_.end().offset));
  for (const auto& topic : working_->topics())
    for (const image::PartitionImage& partition : topic->partitions)
      if (partition.replicas.size() > 1) return true;
  return working_->brokers().size() > working_->brokers().count(options_.nodeId);
}

Status QuorumController::start(BrokerRegistration broker) {
  KLAMM_TRY(buildUpTo(metadata_.end().offset));  // never append to a log that cannot be replayed
  Status led = fail(ErrorCode::NotController, "the only voter does not lead the metadata quorum");
  listen([&] {
    if (raft_.isActive()) led = lead(broker);
  });
  const Status started = raft_.start();
  listen([this] { leaderChanged(); });
  return started ? led : started;
}

void QuorumController::listen(std::function<void()> leaderChanged) {
  raft_.listen({.committed = [this](std::int64_t end) { committed(end); },
                .leaderChanged = [changed = std::move(leaderChanged)](const raft::Leadership&) { changed(); },
                .failed = [this](const Error& error) { failed(error); }});
}

Status QuorumController::replayInto(image::ImageBuilder& builder, const Buffer& value, std::int64_t offset) {
  KLAMM_TRY_ASSIGN(const protocol::MetadataFrame frame, protocol::parseMetadataFrame(value));
  if (collectsDeleted_ && frame.type == protocol::RemoveTopicRecord::kApiKey) {
    KLAMM_TRY_ASSIGN(const auto removed, protocol::decodeMetadata<protocol::RemoveTopicRecord>(frame));
    deletedTopics_.insert(removed.topicId);
  }
  return builder.replay(value, offset);
}

Status QuorumController::join() {
  listen([this] { leaderChanged(); });
  committed(raft_.core().highWatermark());
  return raft_.start();
}

void QuorumController::leaderChanged() {
  if (leaderEpoch_ != -1) resign();
  if (raft_.isActive()) {
    if (const Status active = activate(); !active) return failed(active.error());
    options_.log.info("node {} is the active controller of epoch {}", options_.nodeId, leaderEpoch_);
    const image::BrokerImage* own = working_->broker(options_.nodeId);
    if (own != nullptr && own->incarnation != incarnation_) fence(own->id, own->epoch, "its process has exited");
    if (deadlineChanged_) deadlineChanged_();
  }
  if (leaderChanged_) leaderChanged_();
}

Status QuorumController::activate() {
  // Include the records of earlier leaders, even if they are not committed yet.
  KLAMM_TRY(buildUpTo(metadata_.end().offset));
  if (builtEnd_ < metadata_.end().offset) {  // an Apache Kafka controller left a transaction open
    RecordList abort;
    KLAMM_TRY(abort.add(protocol::AbortTransactionRecord(), 0));
    KLAMM_TRY(raft_.append(abort.values()));
    KLAMM_TRY(buildUpTo(metadata_.end().offset));
  }
  leaderEpoch_ = raft_.core().epoch();
  for (const std::int32_t broker : working_->liveBrokers()) renewSession(broker);
  KLAMM_TRY_ASSIGN(const RecordList bootstrap, bootstrapRecords(context(), metadata_.initialRecords()));
  return write(bootstrap);
}

/// Drops the uncommitted changes and fails their requests. The next leader may still commit them, or truncate them.
void QuorumController::resign() {
  leaderEpoch_ = -1;
  lastHeartbeat_.clear();
  nextElection_.reset();
  std::vector<Parked> lost;
  while (!pending_.empty() && pending_.back().lastOffset >= committedEnd_) {
    lost.push_back(std::move(pending_.back().answer));
    pending_.pop_back();
  }
  working_ = pending_.empty() ? committedImage_ : pending_.back().image;
  builtEnd_ = pending_.empty() ? publishedEnd_ : pending_.back().lastOffset + 1;
  for (const Parked& answer : lost) {
    if (answer) answer(ErrorCode::NotController);
  }
}

/// Replays the log and queues the resulting image for publication.
Status QuorumController::buildUpTo(std::int64_t end) {
  if (end <= builtEnd_) return {};
  image::ImageBuilder builder(working_);
  std::int32_t epoch = working_->epoch();
  const auto visit = [&](const Buffer& value, std::int64_t offset, std::int32_t recordEpoch) -> Status {
    epoch = recordEpoch;
    return replayInto(builder, value, offset);
  };
  if (builtEnd_ < metadata_.start().offset) {
    builder.startOver();
    KLAMM_TRY(metadata_.replayUpTo(end, visit));
  } else {
    KLAMM_TRY(metadata_.replay(builtEnd_, end, visit));
  }
  if (builder.isInTransaction()) return {};  // the next call replays this open transaction again
  Pending pending;
  pending.lastOffset = end - 1;
  std::tie(pending.image, pending.delta) = builder.finish(epoch);
  working_ = pending.image;
  builtEnd_ = end;
  pending_.push_back(std::move(pending));
  return {};
}

/// Runs a sole voter's startup steps once it becomes the leader.
Status QuorumController::lead(const BrokerRegistration& broker) {
  KLAMM_TRY(activate());
  brokerEpoch_ = metadata_.end().offset;
  KLAMM_TRY_ASSIGN(const RecordList registration, registrationRecords(broker, brokerEpoch_));
  const std::vector<Uuid> missing = missingDirectories(*working_, broker);
  KLAMM_TRY(write(registration));
  KLAMM_TRY_ASSIGN(const RecordList leadership, leadershipRecords(*working_, broker, missing));
  return write(leadership);
}

/// Writes startup records in batches. No request waits for them.
Status QuorumController::write(const RecordList& records) {
  for (std::size_t at = 0; at < records.values().size(); at += kRecordsPerBatch) {
    const auto first = records.values().begin() + static_cast<std::ptrdiff_t>(at);
    const std::vector<Buffer> piece(
        first, first + static_cast<std::ptrdiff_t>(std::min(kRecordsPerBatch, records.values().size() - at)));
    image::ImageBuilder builder(working_);
    std::int64_t offset = metadata_.end().offset;
    for (const Buffer& value : piece) KLAMM_TRY(builder.replay(value, offset++));
    KLAMM_TRY_ASSIGN(Pending pending, append(piece, builder));
    pending_.push_back(std::move(pending));
  }
  return {};
}

Status QuorumController::write(const raft::VoterSet& voters) {
  KLAMM_TRY_ASSIGN(const std::int64_t last, raft_.append(voters));
  return buildUpTo(last + 1);
}

Result<QuorumController::Pending> QuorumController::append(const std::vector<Buffer>& records,
                                                           image::ImageBuilder& builder) {
  Pending pending;
  KLAMM_TRY_ASSIGN(pending.lastOffset, raft_.append(records));
  std::tie(pending.image, pending.delta) = builder.finish(raft_.core().epoch());
  working_ = pending.image;
  builtEnd_ = pending.lastOffset + 1;
  return pending;
}

/// Handles one request: builds its records, replays and appends them, and holds the response until they commit.
template <class Change>
struct QuorumController::ChangeWork final : Work {
  using Response = decltype(Change::outcome.response);

  ChangeWork(QuorumController& owner, typename Change::Request asked, Done<Response> callback)
      : controller(owner), request(std::move(asked)), done(std::move(callback)) {}

  bool step() override {
    if (!change) {
      leaderEpoch = controller.leaderEpoch_;
      image = controller.working_;
      context.emplace(controller.context());
      change.emplace(*context, request);
    }
    if (!isComplete) {
      isComplete = !change->step();
      return true;
    }
    const auto& records = change->outcome.records.values();
    if (controller.closed_ || leaderEpoch == -1 || leaderEpoch != controller.leaderEpoch_)
      return refuse(ErrorCode::NotController);
    const std::int64_t endBefore = controller.builtEnd_;
    if constexpr (requires { change->voters; }) {
      if (const auto voters = std::exchange(change->voters, std::nullopt))
        if (const Status written = controller.write(*voters); !written) return refuse(written.error());
    }
    // Respond before the commit if the request allows it. Waiting could deadlock: the commit needs a fetch from the
    // joining voter, and that fetch may be queued after this request on the same connection.
    if constexpr (requires { request.ackWhenCommitted; }) {
      if (!request.ackWhenCommitted) return answer();
    }
    // Before reporting that nothing needs to change, commit a no-op record. This proves that this node is still the
    // leader, and therefore that its metadata is current.
    if (!kIsRoutine<Change> && records.empty() && controller.builtEnd_ == endBefore &&
        !controller.raft_.core().isSoleVoter())
      (void)change->outcome.records.add(protocol::NoOpRecord(), 0);
    if (records.empty()) return answerUnchanged();
    // Replay first, so that invalid records never reach the log.
    if (!builder) builder = std::make_unique<image::ImageBuilder>(controller.working_);
    for (const std::size_t end = std::min(records.size(), replayed + kReplayedPerStep); replayed < end; ++replayed) {
      const std::int64_t offset = controller.metadata_.end().offset + static_cast<std::int64_t>(replayed);
      if (const Status status = builder->replay(records[replayed], offset); !status) return refuse(status.error());
    }
    if (replayed < records.size()) return true;
    auto pending = controller.append(records, *builder);
    if (!pending) return refuse(pending.error());
    park(*std::move(pending));
    return false;
  }

 private:
  static constexpr std::size_t kReplayedPerStep = 100;

  bool answer() {
    // The callback may close the controller, which destroys this object.
    Done<Response> call = std::move(done);
    Response response = std::move(change->outcome.response);
    call(std::move(response));
    return false;
  }
  /// Responds once earlier changes have committed. The response may depend on them, and a failover could lose them.
  bool answerUnchanged() {
    if (controller.pending_.empty()) return answer();
    Pending pending;
    pending.lastOffset = controller.pending_.back().lastOffset;
    pending.image = controller.pending_.back().image;
    park(std::move(pending));
    return false;
  }
  bool refuse(ErrorCode error) {
    failResponse(change->outcome.response, error);
    return answer();
  }
  bool refuse(const Error& error) {
    // NotController is routine: the client retries on the new leader.
    if (error.code() != ErrorCode::NotController)
      controller.options_.log.error("metadata change refused: {}", error.message());
    return refuse(error.code());
  }
  void park(Pending pending) {
    // std::function must be copyable, so share the move-only callback.
    auto held =
        std::make_shared<std::pair<Response, Done<Response>>>(std::move(change->outcome.response), std::move(done));
    pending.answer = [held](ErrorCode error) {
      if (error != ErrorCode::None) failResponse(held->first, error);
      held->second(std::move(held->first));
    };
    pending.deadline = controller.options_.clock->now() + std::chrono::milliseconds(std::max(timeoutOf(request), 0));
    controller.pending_.push_back(std::move(pending));
    if (controller.deadlineChanged_) controller.deadlineChanged_();
  }

  QuorumController& controller;
  typename Change::Request request;
  Done<Response> done;
  std::int32_t leaderEpoch = -1;                     ///< the change is valid in this epoch only
  std::shared_ptr<const image::ClusterImage> image;  ///< the base of the change
  std::optional<ControlContext> context;
  std::optional<Change> change;
  bool isComplete = false;  ///< all entries of the request have been processed
  std::unique_ptr<image::ImageBuilder> builder;
  std::size_t replayed = 0;
};

template <class Change, class Request, class Response>
void QuorumController::submit(Request request, Done<Response> done) {
  work_.push_back(makeDerived<Work, ChangeWork<Change>>(*this, std::move(request), std::move(done)));
  if (work_.size() > 1) return;  // it runs after the earlier requests
  if (options_.slices != nullptr) {
    options_.slices->run([this] { return workOn(); });
  } else {
    while (workOn()) {
    }
  }
}

/// Runs one step of the first request. Returns true if work remains.
bool QuorumController::workOn() {
  if (work_.empty()) return false;
  if (work_.front()->step()) return true;
  if (work_.empty()) return false;  // closed meanwhile
  const std::unique_ptr<Work> finished = std::move(work_.front());
  work_.pop_front();
  return !work_.empty();
}

void QuorumController::committed(std::int64_t highWatermark) {
  committedEnd_ = highWatermark;
  if (leaderEpoch_ == -1) {
    if (const Status built = buildUpTo(highWatermark); !built) return failed(built.error());
  }
  publishNext();
}

void QuorumController::failed(const Error& error) {
  auto lost = std::move(pending_);
  pending_.clear();
  working_ = committedImage_;
  closed_ = true;
  for (Pending& pending : lost) {
    if (pending.answer) pending.answer(ErrorCode::KafkaStorageError);
  }
  if (failed_) failed_(error);
}

void QuorumController::publishNext() {
  if (std::exchange(draining_, true)) return;  // reentrant call
  while (!publishing_ && !pending_.empty() && pending_.front().lastOffset < committedEnd_) {
    publishing_ = true;
    Pending& next = pending_.front();
    const bool hasChanged = next.image != committedImage_;
    committedImage_ = next.image;
    publishedEnd_ = next.lastOffset + 1;
    if (!published_ || !hasChanged) {
      applied();
      continue;
    }
    published_(next.image, std::move(next.delta), lifetime_.guard([this] {
      applied();
      publishNext();
    }));
  }
  draining_ = false;
}

void QuorumController::applied() {
  publishing_ = false;
  if (pending_.empty()) return;  // closed meanwhile
  const Parked answer = std::move(pending_.front().answer);
  pending_.pop_front();
  if (answer) answer(ErrorCode::None);
  if (deadlineChanged_) deadlineChanged_();
}

void QuorumController::expire(TimePoint now) {
  std::vector<Parked> late;
  for (Pending& pending : pending_) {
    if (pending.answer && pending.deadline <= now) late.push_back(std::exchange(pending.answer, {}));
  }
  for (const Parked& answer : late) answer(ErrorCode::RequestTimedOut);
  fenceSilentBrokers(now);
  if (!nextElection_ || now < *nextElection_) return;
  scheduleElection();
  submit<PeriodicElection>(PeriodicElection::Request(), Done<InternalResponse>([](const InternalResponse&) {}));
}

void QuorumController::scheduleElection() {
  const std::chrono::seconds interval(options_.config->number("leader.imbalance.check.interval.seconds"));
  nextElection_ = options_.clock->now() + std::min<std::chrono::seconds>(interval, std::chrono::years(10));
}

std::optional<TimePoint> QuorumController::nextDeadline() const {
  std::optional<TimePoint> next = nextElection_;
  for (const Pending& pending : pending_) {
    if (pending.answer && (!next || pending.deadline < *next)) next = pending.deadline;
  }
  const auto timeout = std::chrono::milliseconds(options_.config->number("broker.session.timeout.ms"));
  for (const auto& [broker, lastSeen] : lastHeartbeat_)
    next = std::min(next.value_or(lastSeen + timeout), lastSeen + timeout);
  return next;
}

void QuorumController::close() {
  closed_ = true;
  work_.clear();
  pending_.clear();
}

#define KLAMM_CHANGE(method, Api, Change)                                                             \
  void QuorumController::method(protocol::Api##Request request, Done<protocol::Api##Response> done) { \
    submit<Change>(std::move(request), std::move(done));                                              \
  }
#include "controller/changes.def"

/// Registration does not renew the session. Otherwise a restarted broker's attempts would keep its old session alive.
void QuorumController::registerBroker(protocol::BrokerRegistrationRequest request,
                                      Done<protocol::BrokerRegistrationResponse> done) {
  submit<RegisterBrokerChange>(std::move(request), std::move(done));
}
void QuorumController::heartbeat(protocol::BrokerHeartbeatRequest request,
                                 Done<protocol::BrokerHeartbeatResponse> done) {
  const image::BrokerImage* broker = working_->broker(request.brokerId);
  if (leaderEpoch_ != -1 && broker != nullptr && broker->epoch == request.brokerEpoch) renewSession(request.brokerId);
  submit<BrokerHeartbeatChange>(std::move(request), std::move(done));
}

/// The broker in this process needs no session: it lives as long as this controller does.
void QuorumController::renewSession(std::int32_t broker) {
  if (broker == options_.nodeId) return;
  if (!nextElection_) scheduleElection();
  const bool isNew = lastHeartbeat_.insert_or_assign(broker, options_.clock->now()).second;
  if (isNew && deadlineChanged_) deadlineChanged_();
}

void QuorumController::fenceSilentBrokers(TimePoint now) {
  if (leaderEpoch_ == -1) return;
  const auto timeout = std::chrono::milliseconds(options_.config->number("broker.session.timeout.ms"));
  std::vector<std::int32_t> silent;
  for (const auto& [id, lastSeen] : lastHeartbeat_)
    if (lastSeen + timeout <= now) silent.push_back(id);
  for (const std::int32_t id : silent) {
    lastHeartbeat_.erase(id);
    if (const image::BrokerImage* broker = working_->broker(id))
      fence(id, broker->epoch, fmt::format("it has sent no heartbeat for {} ms", timeout.count()));
  }
}

void QuorumController::fence(std::int32_t id, std::int64_t epoch, std::string_view why) {
  const image::BrokerImage* broker = working_->broker(id);
  if (leaderEpoch_ == -1 || broker == nullptr || broker->fenced || broker->epoch != epoch) return;
  options_.log.warn("broker {} is fenced: {}", id, why);
  submit<BrokerFencing>(BrokerFencing::Request{id, epoch}, Done<InternalResponse>([](const InternalResponse&) {}));
}

void QuorumController::describeQuorum(Done<QuorumDescription> done) {
  const raft::QuorumCore& core = raft_.core();
  QuorumDescription quorum;
  quorum.leaderId = core.leaderId();
  quorum.epoch = core.epoch();
  quorum.highWatermark = core.highWatermark();
  if (!core.isLeader()) quorum.error = ErrorCode::NotLeaderOrFollower;
  const std::int64_t now = options_.clock->wallMillis();
  const auto millisOf = [&](const std::optional<TimePoint>& time) {
    return time ? now - std::chrono::duration_cast<std::chrono::milliseconds>(options_.clock->now() - *time).count()
                : -1;
  };
  auto others = core.progress();
  for (const raft::Voter& voter : metadata_.voters()) {
    quorum.nodes.emplace_back().nodeId = voter.id;
    raft::copyListeners(voter.listeners, quorum.nodes.back().listeners);
    // A voter that returns with a different directory id is reported as an observer.
    const bool hasFetched = others.contains(voter.id) && voter.matches(others.at(voter.id).key);
    const auto known = others.extract(hasFetched ? voter.id : -1);
    if (voter.id == options_.nodeId)
      quorum.voters.push_back({voter.id, voter.directory, metadata_.end().offset, now, now});
    else if (known.empty())
      quorum.voters.push_back({.id = voter.id, .directory = voter.directory});
    else
      quorum.voters.push_back({voter.id, voter.directory, known.mapped().end, millisOf(known.mapped().lastFetch),
                               millisOf(known.mapped().lastCaughtUp)});
  }
  for (const auto& [id, replica] : others) {
    quorum.observers.push_back(
        {id, replica.key.directory, replica.end, millisOf(replica.lastFetch), millisOf(replica.lastCaughtUp)});
  }
  done(std::move(quorum));
}

}  // namespace klamm::broker::controller
