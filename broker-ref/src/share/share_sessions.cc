#include "share/share_sessions.h"

#include <algorithm>

#include "base/check.h"

namespace klamm::broker::share {
namespace {

constexpr std::int32_t kOpeningEpoch = 0;
constexpr std::int32_t kClosingEpoch = -1;
constexpr std::int8_t kRecordLimitMode = 1;
/// The most partitions in a session, and the most entries in a request.
constexpr std::size_t kMaxSessionPartitions = 10'000;
constexpr std::size_t kMaxRequestEntries = 200'000;
/// How long past its own limit a fetch waits for state that is being read.
constexpr Millis kLoadingGrace{500};

/// Fills ShareCall::acknowledgements. Returns false if the request names too many partitions.
[[nodiscard]] bool collectPartitions(ShareCall& call) {
  for (const auto& topic : call.request.topics) {
    for (const auto& partition : topic.partitions) {
      AcknowledgementLists& entries = call.acknowledgements[{topic.topicId, partition.partitionIndex}];
      if (call.acknowledgements.size() > kMaxSessionPartitions) return false;
      if (!partition.acknowledgementBatches.empty()) entries.emplace_back(partition.acknowledgementBatches);
    }
  }
  return true;
}

/// Joining a partition's entries makes an acknowledgement of each run, so those count then.
[[nodiscard]] std::size_t countAcknowledgements(const AcknowledgementLists& entries) {
  if (entries.size() == 1) return entries.front().size();
  std::size_t count = 0;
  for (const auto& batches : entries) {
    for (const Acknowledgement& batch : batches) count += std::max<std::size_t>(countRuns(batch), 1);
  }
  return count;
}

[[nodiscard]] bool isAcceptable(const ShareCall& call) {
  const auto& request = call.request;
  std::size_t acknowledgements = 0;
  for (const auto& [id, entries] : call.acknowledgements) acknowledgements += countAcknowledgements(entries);
  std::size_t forgotten = 0;
  for (const auto& topic : request.forgottenTopicsData) forgotten += topic.partitions.size();
  if (acknowledgements + forgotten > kMaxRequestEntries) return false;
  if (request.shareSessionEpoch == kOpeningEpoch && acknowledgements > 0) return false;
  const bool hasLimits =
      request.maxWaitMs != 0 || request.minBytes != 0 || request.maxBytes != 0 || request.maxRecords != 0;
  return !(request.isRenewAck && hasLimits);
}

void updatePartitions(const ShareCall& call, ShareSession& session) {
  const auto& request = call.request;
  for (const auto& [id, entries] : call.acknowledgements) {
    if (session.partitions.contains(id)) continue;
    session.partitions.insert(id);
    session.unconfirmed.insert(id);
  }
  if (request.shareSessionEpoch == kOpeningEpoch) return;
  for (const PartitionId& id : coordinator::flattened(request.forgottenTopicsData)) {
    session.partitions.erase(id);
    session.unconfirmed.erase(id);
  }
}

std::string messageOf(const Error& error) {
  return error.context().empty() ? std::string(errorSentence(error.code())) : error.context();
}

void setFetchError(PartitionResponse& result, const Error& error) {
  result.errorCode = error.code();
  result.errorMessage = messageOf(error);
}

void setAcknowledgeError(PartitionResponse& result, const Error& error) {
  result.acknowledgeErrorCode = error.code();
  result.acknowledgeErrorMessage = messageOf(error);
}

/// Applying the entries one by one would let each of them visit all of the member's records.
Status applyEntries(SharePartitionDriver& driver, const std::string& member, const AcknowledgementLists& entries) {
  if (entries.size() == 1) return driver.acknowledge(member, entries.front());
  KLAMM_TRY_ASSIGN(const std::vector<Acknowledgement> joined, joinEntries(entries));
  return driver.acknowledge(member, joined);
}

/// Returns true if the partitions have the request's minBytes, or one has an error to report.
[[nodiscard]] bool hasMinBytes(const ShareCall& call) {
  std::int64_t bytes = 0;
  for (const ShareCall::Source& source : call.sources) {
    if (source.driver->failure()) return true;
    bytes += source.driver->availableBytes();
    if (bytes >= call.request.minBytes) return true;
  }
  return false;
}

/// Puts the partition that has waited longest first. The session's epoch cannot decide that, because commits raise it
/// too.
void orderSources(ShareCall& call) {
  if (call.sources.empty()) return;
  // Newly loaded partitions have the same position. Members that fetch only once must not all start with the same one.
  const std::size_t first = std::hash<std::string>()(*call.request.memberId) % call.sources.size();
  std::rotate(call.sources.begin(), call.sources.begin() + static_cast<std::ptrdiff_t>(first), call.sources.end());
  std::ranges::stable_sort(call.sources, {}, [](const auto& source) { return source.driver->roundRobin().position; });
}

/// Notes which of the session's partitions the next response must list again.
void confirmPartitions(const ShareCall& call, ShareSession& session) {
  for (const auto& [id, result] : call.results) {
    if (result.errorCode == ErrorCode::None)
      session.unconfirmed.erase(id);
    else if (session.partitions.contains(id))
      session.unconfirmed.insert(id);
  }
}

}  // namespace

void ShareSessions::refresh() {
  settings_ = ShareSettings::of(groupId_.text(), environment_.config, *environment_.image);
  for (const auto& [id, driver] : partitions_) driver->drive();
  std::erase_if(partitions_, [](const auto& partition) { return static_cast<bool>(partition.second->failure()); });
  wake();
}

// --- sessions --------------------------------------------------------------------------------------------------------

ErrorCode ShareSessions::openSession(const ShareCall& call) {
  const std::string& member = *call.request.memberId;
  const std::size_t replaced = sessions_.erase(member);  // the member keeps its records
  total_ -= replaced;
  if (std::cmp_greater_equal(total_, environment_.config.number("group.share.max.share.sessions")))
    return ErrorCode::ShareSessionLimitReached;
  sessions_[member] = std::make_shared<ShareSession>(ShareSession{.connection = call.connection});
  ++total_;
  KLAMM_CHECK(sessions_.size() <= total_);
  return ErrorCode::None;
}

ErrorCode ShareSessions::continueSession(ShareCall& call) {
  const auto& request = call.request;
  const std::int32_t epoch = request.shareSessionEpoch;
  if (epoch == kOpeningEpoch && call.onlyAcknowledges) return ErrorCode::InvalidShareSessionEpoch;
  const bool isWithinLimit = collectPartitions(call);
  if (!isWithinLimit || !isAcceptable(call)) return ErrorCode::InvalidRequest;
  if (call.connection.expired()) return ErrorCode::ShareSessionNotFound;  // a late request must not use the next one
  if (epoch == kOpeningEpoch) {
    if (const ErrorCode error = openSession(call); error != ErrorCode::None) return error;
  }
  const auto found = sessions_.find(*request.memberId);
  if (found == sessions_.end()) return ErrorCode::ShareSessionNotFound;
  if (epoch == kClosingEpoch) return ErrorCode::None;

  ShareSession& session = *found->second;
  if (epoch != session.epoch || session.partitions.size() > kMaxSessionPartitions)
    return ErrorCode::InvalidShareSessionEpoch;
  session.epoch = epoch == INT32_MAX ? 1 : epoch + 1;
  if (call.onlyAcknowledges) return ErrorCode::None;
  call.session = found->second;
  updatePartitions(call, session);
  return ErrorCode::None;
}

void ShareSessions::endSession(const std::string& member, ShareCall* waiter) {
  KLAMM_CHECK(sessions_.contains(member) && total_ > 0);
  for (const auto& [id, driver] : partitions_) {
    driver->release(member);
    if (waiter == nullptr) continue;
    ++waiter->pendingWrites;
    driver->whenStored([waiter](const Error&) { --waiter->pendingWrites; });
  }
  const std::size_t ended = sessions_.erase(member);
  total_ -= ended;
  wake();
}

void ShareSessions::endDisconnectedSessions() {
  std::vector<std::string> disconnected;
  for (const auto& [member, session] : sessions_) {
    if (session->connection.expired()) disconnected.push_back(member);
  }
  for (const std::string& member : disconnected) endSession(member, nullptr);
}

// --- requests --------------------------------------------------------------------------------------------------------

void ShareSessions::serve(const std::shared_ptr<ShareCall>& call) {
  const auto& request = call->request;
  calls_.push_back(call);
  call->deadline = environment_.loop.now() + Millis(std::max(0, request.maxWaitMs));
  call->error = continueSession(*call);
  if (call->error != ErrorCode::None) {
    wake();
    return;
  }
  for (const auto& [id, entries] : call->acknowledgements) {
    // A ShareAcknowledge reports a partition that it cannot use, even if there is nothing to acknowledge.
    const bool needsResult = !entries.empty() || (call->onlyAcknowledges && !find(*call, id));
    if (needsResult) acknowledge(*call, id, entries);
  }
  if (request.shareSessionEpoch == kClosingEpoch) {
    endSession(*request.memberId, call.get());
    return;
  }
  if (const auto session = call->session.lock(); session && !request.isRenewAck) addSources(*call, *session);
  if (call->pendingWrites == 0) wake();
}

Result<ShareSessions::DriverPtr> ShareSessions::find(const ShareCall& call, const PartitionId& id) {
  const image::TopicImage* topic = environment_.image->topic(id.topic);
  if (topic == nullptr) return fail(ErrorCode::UnknownTopicId);
  if (!call.mayRead(topic->name)) return fail(ErrorCode::TopicAuthorizationFailed);
  if (id.index < 0 || id.index >= std::ssize(topic->partitions)) return fail(ErrorCode::UnknownTopicOrPartition);
  if (const auto found = partitions_.find(id); found != partitions_.end() && !found->second->failure())
    return found->second;
  const Partition* replica = environment_.replicas.find(id.topic, id.index);
  if (replica == nullptr || !replica->isLeader()) return fail(ErrorCode::NotLeaderOrFollower);
  return nullptr;
}

ShareSessions::DriverPtr ShareSessions::load(const PartitionId& id) {
  Partition& leader = *environment_.replicas.find(id.topic, id.index);
  auto driver =
      std::make_shared<SharePartitionDriver>(persister_, ShareKey{groupId_, id}, settings_, leader, progress_);
  partitions_[id] = driver;
  return driver;
}

Result<ShareSessions::DriverPtr> ShareSessions::applyAcknowledgements(const ShareCall& call, const PartitionId& id,
                                                                      const AcknowledgementLists& entries) {
  Result<DriverPtr> driver = find(call, id);
  const bool isTopicKnown = environment_.image->topic(id.topic) != nullptr;
  const auto isValid = [&](const auto& batches) { return isWellFormed(batches, call.request.isRenewAck); };
  if (isTopicKnown && !std::ranges::all_of(entries, isValid)) return fail(ErrorCode::InvalidRequest);
  if (!driver) return driver;
  if (*driver == nullptr) return fail(ErrorCode::UnknownTopicOrPartition);
  KLAMM_TRY(applyEntries(**driver, *call.request.memberId, entries));
  return driver;
}

void ShareSessions::acknowledge(ShareCall& call, const PartitionId& id, const AcknowledgementLists& entries) {
  PartitionResponse& result = call.results[id];
  const Result<DriverPtr> driver = applyAcknowledgements(call, id, entries);
  if (!driver) {
    setAcknowledgeError(result, driver.error());
    return;
  }
  ++call.pendingWrites;
  (*driver)->whenStored([&call, &result](const Error& error) {
    if (error) setAcknowledgeError(result, error);
    KLAMM_CHECK(call.pendingWrites > 0);
    --call.pendingWrites;
  });
}

void ShareSessions::addSources(ShareCall& call, const ShareSession& session) {
  const bool wantsRecords = call.request.maxRecords > 0 && call.request.maxBytes > 0;
  for (const PartitionId& id : session.partitions) {
    const Result<DriverPtr> found = find(call, id);
    if (!found) setFetchError(call.results[id], found.error());
    if (!found || !wantsRecords) continue;
    DriverPtr driver = *found;
    if (driver == nullptr) driver = load(id);
    call.sources.push_back({.id = id, .driver = driver});
    if (session.unconfirmed.contains(id)) {
      call.results.try_emplace(id);
      driver->reloadState();
    }
  }
  orderSources(call);
}

/// A turn lasts for half of a response. So a single last delivery, or the little room that another partition has left,
/// does not cost a partition its position. It also ends once the partition has nothing left, or a trickle of jobs would
/// stay ahead of a record that needs an empty response.
void ShareSessions::countDelivery(const protocol::ShareFetchRequest& request, const PartitionResponse& delivered,
                                  SharePartitionDriver& driver) {
  RoundRobinState& roundRobin = driver.roundRobin();
  for (const AcquiredRecords& range : delivered.acquiredRecords)
    roundRobin.records += range.lastOffset - range.firstOffset + 1;
  if (delivered.records) roundRobin.bytes += static_cast<std::int64_t>(delivered.records->size());
  const bool hasHadHalf = roundRobin.records * 2 >= request.maxRecords || roundRobin.bytes * 2 >= request.maxBytes;
  if (!hasHadHalf && driver.hasRecords()) return;
  ++lastPosition_;
  roundRobin = {.position = lastPosition_};
}

bool ShareSessions::acquire(ShareCall& call) {
  const auto& request = call.request;
  FetchBudget budget{.request = {.member = *request.memberId,
                                 .maxRecords = request.maxRecords,
                                 .batchSize = request.batchSize,
                                 .isRecordLimit = request.shareAcquireMode == kRecordLimitMode},
                     .maxBytes = request.maxBytes};
  bool hasResult = false;
  for (const auto& [id, driver] : call.sources) {
    PartitionResponse fetched;
    Status status;
    if (const Error& failure = driver->failure())
      status = fail(failure);
    else
      status = driver->fetch(budget, fetched);
    if (status && fetched.acquiredRecords.empty()) continue;
    hasResult = true;
    countDelivery(request, fetched, *driver);
    PartitionResponse& result = call.results[id];
    if (!status) setFetchError(result, status.error());
    result.acquiredRecords = std::move(fetched.acquiredRecords);
    result.records = std::move(fetched.records);
    if (budget.isUsedUp()) break;
  }
  return hasResult;
}

bool ShareSessions::tryComplete(ShareCall& call) {
  const TimePoint now = environment_.loop.now();
  const bool hasTimedOut = now >= call.deadline;
  if (call.error == ErrorCode::ShareSessionLimitReached) return hasTimedOut;  // or the client would spin
  if (call.sources.empty() || call.session.expired()) return true;
  if (call.request.minBytes > 1 && !hasTimedOut && !hasMinBytes(call)) return false;
  // The fetches of dead members would each use up one of a record's deliveries.
  const auto hasRecords = [](const ShareCall::Source& source) { return source.driver->hasRecords(); };
  if (std::ranges::any_of(call.sources, hasRecords) && call.hasClientEnded()) return true;
  const bool hasResult = acquire(call);
  if (hasResult) return true;
  const auto isLoading = [](const ShareCall::Source& source) { return source.driver->isLoading(); };
  if (std::ranges::any_of(call.sources, isLoading)) return now >= call.deadline + kLoadingGrace;
  return hasTimedOut || call.request.minBytes <= 0;
}

void ShareSessions::respond(ShareCall& call) const {
  KLAMM_CHECK(call.pendingWrites == 0);  // the drivers' callbacks point into the call
  if (const auto session = call.session.lock(); session && !call.sources.empty()) confirmPartitions(call, *session);
  protocol::ShareFetchResponse response{.errorCode = call.error};
  if (call.error == ErrorCode::None)
    response.acquisitionLockTimeoutMs = static_cast<std::int32_t>(settings_.lockDuration.count());
  for (auto& [id, result] : call.results) {
    if (response.responses.empty() || response.responses.back().topicId != id.topic)
      response.responses.push_back({.topicId = id.topic});
    result.partitionIndex = id.index;
    if (!result.records) result.records.emplace();
    response.responses.back().partitions.push_back(std::move(result));
  }
  call.respond(std::move(response));
}

void ShareSessions::drive() {
  const TimePoint now = environment_.loop.now();
  std::vector<std::shared_ptr<ShareCall>> complete;
  for (auto& call : calls_) {
    if (call->pendingWrites > 0) continue;
    if (tryComplete(*call))
      complete.push_back(std::move(call));
    else
      progress_.runBy(now < call->deadline ? call->deadline : call->deadline + kLoadingGrace);
  }
  std::erase(calls_, nullptr);
  if (sessions_.empty()) std::erase_if(partitions_, [](const auto& partition) { return partition.second->isIdle(); });
  if (isUnused()) unused_.post();
  for (const auto& call : complete) respond(*call);  // last, because the connection may then serve its next request
}

}  // namespace klamm::broker::share
