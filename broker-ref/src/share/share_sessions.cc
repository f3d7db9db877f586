#include "share/share_sessions.h"

#include <algorithm>

namespace klamm::broker::share {
namespace {

constexpr std::int32_t kOpeningEpoch = 0;
constexpr std::int32_t kClosingEpoch = -1;
/// The most partitions in a session, and the most entries in a request.
constexpr std::size_t kMaxSessionPartitions = 10'000;
constexpr std::size_t kMaxRequestEntries = 200'000;
/// How long past its own limit a fetch waits for state that is being read.
constexpr Millis kLoadingGrace{500};

[[nodiscard]] bool isWellFormed(std::span<const Acknowledgement> batches, bool mayRenew) {
  const auto isKnown = [mayRenew](std::int8_t code) { return code >= kGap && code <= (mayRenew ? kRenew : kReject); };
  std::int64_t previous = -1;
  for (const auto& [first, last, codes, tags] : batches) {
    if (first < std::exchange(previous, last) || first > last || codes.empty()) return false;
    if ((codes.size() > 1 && last - (std::ssize(codes) - 1) != first) || !std::ranges::all_of(codes, isKnown))
      return false;
  }
  return true;
}

[[nodiscard]] bool isAcceptable(const protocol::ShareFetchRequest& request) {
  std::size_t partitions = 0;
  std::size_t entries = 0;
  for (const auto& topic : request.topics) {
    partitions += topic.partitions.size();
    for (const auto& partition : topic.partitions) entries += partition.acknowledgementBatches.size();
  }
  if (entries > 0 && request.shareSessionEpoch == kOpeningEpoch) return false;
  for (const auto& topic : request.forgottenTopicsData) entries += topic.partitions.size();
  const bool hasLimits = (request.maxWaitMs | request.minBytes | request.maxBytes | request.maxRecords) != 0;
  return partitions <= kMaxSessionPartitions && entries <= kMaxRequestEntries && !(request.isRenewAck && hasLimits);
}

void report(const Error& error, ErrorCode& code, std::optional<std::string>& message) {
  code = error.code();
  if (error) message = error.context().empty() ? std::string(errorSentence(code)) : error.context();
}

}  // namespace

void ShareSessions::refresh() {
  settings_ = ShareSettings::of(groupId_.text(), environment_.config, *environment_.image);
  for (const auto& [id, partition] : partitions_) partition->drive();
  std::erase_if(partitions_, [](const auto& one) { return static_cast<bool>(one.second->failure()); });
  wake();
}

// --- sessions --------------------------------------------------------------------------------------------------------

ErrorCode ShareSessions::continueSession(ShareCall& call) {
  const auto& request = call.request;
  const std::int32_t epoch = request.shareSessionEpoch;
  if (epoch == kOpeningEpoch && call.onlyAcknowledges) return ErrorCode::InvalidShareSessionEpoch;
  if (!isAcceptable(request)) return ErrorCode::InvalidRequest;
  if (call.connection.expired()) return ErrorCode::ShareSessionNotFound;  // a late request must not use the next one
  if (epoch == kOpeningEpoch) {
    total_ -= sessions_.erase(*request.memberId);  // the member keeps its records
    if (std::cmp_greater_equal(total_, environment_.config.number("group.share.max.share.sessions")))
      return ErrorCode::ShareSessionLimitReached;
    sessions_[*request.memberId] = std::make_shared<ShareSession>(ShareSession{call.connection});
    ++total_;
  }
  const auto found = sessions_.find(*request.memberId);
  if (found == sessions_.end()) return ErrorCode::ShareSessionNotFound;
  if (epoch == kClosingEpoch) return ErrorCode::None;
  ShareSession& session = *found->second;
  if (epoch != session.epoch || session.partitions.size() > kMaxSessionPartitions)
    return ErrorCode::InvalidShareSessionEpoch;
  session.epoch = epoch % INT32_MAX + 1;
  if (call.onlyAcknowledges) return ErrorCode::None;
  call.session = found->second;
  for (const auto& topic : request.topics)
    for (const auto& partition : topic.partitions)
      session.partitions.try_emplace({topic.topicId, partition.partitionIndex}, true);
  if (epoch != kOpeningEpoch)
    for (const PartitionId& id : coordinator::flattened(request.forgottenTopicsData)) session.partitions.erase(id);
  return ErrorCode::None;
}

void ShareSessions::endSession(const std::string& member, ShareCall* waiter) {
  for (const auto& [id, partition] : partitions_) {
    partition->release(member);
    if (waiter == nullptr) continue;
    ++waiter->unstored;
    partition->whenStored([waiter](const Error&) { --waiter->unstored; });
  }
  sessions_.erase(sessions_.find(member));
  --total_;
  wake();
}

void ShareSessions::endOrphans() {
  for (auto next = sessions_.begin(); next != sessions_.end();)
    if (const auto& [member, session] = *next++; session->connection.expired()) endSession(member, nullptr);
}

// --- requests --------------------------------------------------------------------------------------------------------

void ShareSessions::serve(const std::shared_ptr<ShareCall>& call) {
  const auto& request = call->request;
  calls_.push_back(call);
  call->deadline = environment_.loop.now() + Millis(std::max(0, request.maxWaitMs));
  call->error = continueSession(*call);
  if (call->error != ErrorCode::None) return wake();
  for (const auto& topic : request.topics)
    for (const auto& partition : topic.partitions)
      if (const PartitionId id{topic.topicId, partition.partitionIndex};
          !partition.acknowledgementBatches.empty() || (call->onlyAcknowledges && !find(*call, id, false)))
        acknowledge(*call, id, partition.acknowledgementBatches);
  if (request.shareSessionEpoch == kClosingEpoch) return endSession(*request.memberId, call.get());
  if (const auto session = call->session.lock(); session && !request.isRenewAck) addSources(*call, *session);
  if (call->unstored == 0) wake();
}

Result<std::shared_ptr<SharePartitionDriver>> ShareSessions::find(const ShareCall& call, const PartitionId& id,
                                                                  bool mayLoad) {
  const image::TopicImage* topic = environment_.image->topic(id.topic);
  if (topic == nullptr) return fail(ErrorCode::UnknownTopicId);
  if (!call.mayRead(topic->name)) return fail(ErrorCode::TopicAuthorizationFailed);
  if (id.index < 0 || id.index >= std::ssize(topic->partitions)) return fail(ErrorCode::UnknownTopicOrPartition);
  if (const auto found = partitions_.find(id); found != partitions_.end() && !found->second->failure())
    return found->second;
  Partition* replica = environment_.replicas.find(id.topic, id.index);
  if (replica == nullptr || !replica->isLeader()) return fail(ErrorCode::NotLeaderOrFollower);
  if (!mayLoad) return nullptr;
  return partitions_[id] =
             std::make_shared<SharePartitionDriver>(persister_, ShareKey{groupId_, id}, settings_, *replica, progress_);
}

void ShareSessions::acknowledge(ShareCall& call, const PartitionId& id, std::span<const Acknowledgement> batches) {
  ++call.unstored;
  const auto done = [&call, &out = call.results[id]](const Error& error) {
    if (error) report(error, out.acknowledgeErrorCode, out.acknowledgeErrorMessage);
    --call.unstored;
  };
  const auto found = find(call, id, false);
  if (environment_.image->topic(id.topic) != nullptr && !isWellFormed(batches, call.request.isRenewAck))
    return done(ErrorCode::InvalidRequest);
  if (!found) return done(found.error());
  if (*found == nullptr) return done(ErrorCode::UnknownTopicOrPartition);
  const Status applied = (*found)->acknowledge(*call.request.memberId, batches);
  applied ? (*found)->whenStored(done) : done(applied.error());
}

void ShareSessions::addSources(ShareCall& call, const ShareSession& session) {
  const bool wantsRecords = call.request.maxRecords > 0 && call.request.maxBytes > 0;
  for (const auto& [id, isNew] : session.partitions) {
    const auto found = find(call, id, wantsRecords);
    if (!found) report(found.error(), call.results[id].errorCode, call.results[id].errorMessage);
    if (!found || !wantsRecords) continue;
    call.sources.emplace_back(id, *found);
    if (!isNew) continue;
    call.results.try_emplace(id);
    (*found)->verify();
  }
  if (call.sources.empty()) return;
  const auto first = call.sources.begin() + call.request.shareSessionEpoch % std::ssize(call.sources);
  std::rotate(call.sources.begin(), first, call.sources.end());
}

bool ShareSessions::fetch(ShareCall& call) {
  const auto& request = call.request;
  const TimePoint now = environment_.loop.now();
  if (call.error == ErrorCode::ShareSessionLimitReached) return now >= call.deadline;  // or the client would spin
  if (call.sources.empty() || call.session.expired()) return true;
  std::int64_t missing = request.minBytes > 1 && now < call.deadline ? request.minBytes : 0;
  for (const auto& [id, source] : call.sources)
    if (missing > 0) missing -= source->failure() ? missing : source->availableBytes();
  if (missing > 0) return false;

  Demand demand{*request.memberId, request.maxRecords, request.batchSize, request.shareAcquireMode == 1};
  std::int64_t maxBytes = request.maxBytes;
  bool isComplete = false;
  bool isLoading = false;
  for (const auto& [id, source] : call.sources) {
    FetchedShare got;
    const Status read = source->failure() ? fail(source->failure())
                                          : source->fetch(demand, maxBytes, maxBytes == request.maxBytes, got);
    isLoading |= source->isLoading();
    if (read && got.acquiredRecords.empty()) continue;
    isComplete = true;
    FetchedShare& out = call.results[id];
    if (!read) report(read.error(), out.errorCode, out.errorMessage);
    out.acquiredRecords = std::move(got.acquiredRecords);
    out.records = std::move(got.records);
    if (demand.maxRecords <= 0 || maxBytes <= 0) break;
  }
  return isComplete ||
         (isLoading ? now >= call.deadline + kLoadingGrace : now >= call.deadline || request.minBytes <= 0);
}

void ShareSessions::respond(ShareCall& call) const {
  protocol::ShareFetchResponse response{.errorCode = call.error};
  if (call.error == ErrorCode::None)
    response.acquisitionLockTimeoutMs = static_cast<std::int32_t>(settings_.lockDuration.count());
  const auto session = call.sources.empty() ? nullptr : call.session.lock();
  for (auto& [id, result] : call.results) {
    if (session && session->partitions.contains(id)) session->partitions[id] = result.errorCode != ErrorCode::None;
    if (response.responses.empty() || response.responses.back().topicId != id.topic)
      response.responses.push_back({id.topic});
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
    if (call->unstored > 0) continue;
    if (fetch(*call))
      complete.push_back(std::move(call));
    else
      progress_.runBy(now < call->deadline ? call->deadline : call->deadline + kLoadingGrace);
  }
  std::erase(calls_, nullptr);
  if (sessions_.empty()) std::erase_if(partitions_, [](const auto& one) { return one.second->isIdle(); });
  if (isUnused()) unused_.post();
  for (const auto& call : complete) respond(*call);  // last, because the connection may then serve its next request
}

}  // namespace klamm::broker::share
