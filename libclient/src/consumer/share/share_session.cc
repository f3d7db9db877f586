// A member's share session with one broker (KIP-932). It chooses the next ShareFetch or ShareAcknowledge, and finds the
// result of each acknowledgement. It runs on the I/O thread, and corresponds to Java's ShareSessionHandler.
//
// - The requests of a session are numbered by its epoch, so only one is in flight. Epoch 0 means that there is no
//   session, and only a ShareFetch can open one.
// - The broker releases a session's records when the session or its connection closes. The member may then acquire them
//   again, and an old acknowledgement would apply to the new delivery. So each belongs to a sessionNumber_.
// - An acknowledgement moves from queued_ to sent_, and from there to the results, or back for a retry. It gets exactly
//   one result.
// - assigned_ has the partitions that we should read from this broker, and inSession_ those that it knows of.

#include "consumer/share/share_session.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <tuple>

#include "base/check.h"
#include "client/errors/cause.h"

namespace klamm::consumer {
namespace {

constexpr std::int32_t kClosingShareEpoch = -1;
constexpr std::int8_t kBatchOptimizedMode = 0;
constexpr std::int8_t kRecordLimitMode = 1;

/// Returns true if the broker has lost the session, disagrees about its epoch, or has no room to open it.
bool endsShareSession(ErrorCode code) {
  return code == ErrorCode::ShareSessionNotFound || code == ErrorCode::InvalidShareSessionEpoch ||
         code == ErrorCode::ShareSessionLimitReached;
}

/// These four errors are retriable for a fetch. But a broker that has lost a partition has lost its locks too, and no
/// other broker can take the acknowledgement.
bool mayAcknowledgeAgain(ErrorCode code) {
  return isRetriable(code) && code != ErrorCode::NotLeaderOrFollower && code != ErrorCode::FencedLeaderEpoch &&
         code != ErrorCode::UnknownTopicOrPartition && code != ErrorCode::UnknownTopicId;
}

/// The value is 0 if the response has none.
std::optional<Millis> lockTimeoutOf(std::int32_t milliseconds) {
  return milliseconds > 0 ? std::optional(Millis(milliseconds)) : std::nullopt;
}

/// Returns the entry of a topic. The calls must come in the order of the ids.
template <class Topics>
auto& shareTopicIn(Topics& topics, const Uuid& id) {
  if (topics.empty() || topics.back().topicId != id) topics.push_back({.topicId = id});
  return topics.back();
}

template <class Partition>
void addBatches(std::vector<OutcomeRange>& ranges, Partition& partition) {
  // The broker refuses ranges that are not in ascending order.
  std::ranges::sort(ranges, {}, &OutcomeRange::first);
  for (const OutcomeRange& range : ranges) {
    partition.acknowledgementBatches.push_back({.firstOffset = range.first,
                                                .lastOffset = range.last,
                                                .acknowledgeTypes = {static_cast<std::int8_t>(range.type)}});
  }
}

}  // namespace

void ShareSession::assign(SharePartitions partitions, std::int32_t maxRecords) {
  maxRecords_ = maxRecords;
  assigned_ = std::move(partitions);
  matchesAssignment_ = assigned_ == inSession_;
}

void ShareSession::enqueue(Acknowledgements acknowledgements, ShareResults& out) {
  KLAMM_CHECK(acknowledgements.acquisition->node == node_ && acknowledgements.acquisition->session <= sessionNumber_);
  if (acknowledgements.acquisition->session == sessionNumber_) {
    queued_.push_back(std::move(acknowledgements));
  } else {
    acknowledgements.error = ErrorCode::ShareSessionNotFound;
    out.finished.push_back(std::move(acknowledgements));
  }
}

void ShareSession::end(const Error& error, ShareResults& out) {
  ++sessionNumber_;
  epoch_ = 0;
  inSession_.clear();
  matchesAssignment_ = assigned_.empty();
  for (auto& [id, acknowledgements] : sent_) acknowledgements.error = error;
  finishSent(out);
  for (Acknowledgements& acknowledgements : std::exchange(queued_, {})) {
    acknowledgements.error = ErrorCode::ShareSessionNotFound;
    out.finished.push_back(std::move(acknowledgements));
  }
}

// ---- requests -------------------------------------------------------------------------------------------------------

ShareSession::Request ShareSession::next(Goal goal, TimePoint now) {
  // A retry waits for its backoff, or a transient error would cause a busy loop. Everything else waits with it.
  if (hasRequestInFlight_ || (!queued_.empty() && now < acknowledgeRetryAt_)) return {};

  const bool needsFetch = goal == Goal::Records || (goal == Goal::Partitions && !matchesAssignment_);
  // Acknowledgements travel in the fetch to save a request, but only if all of them can. Four kinds cannot:
  // - one whose result must not wait for a long poll;
  // - a retry, which needs its own request (see takeQueued());
  // - a renewal, because a ShareFetch cannot both renew and acquire;
  // - one for a revoked partition, because a ShareFetch adds each partition that it names to the session.
  const auto joinsFetch = [this](const Acknowledgements& queued) {
    return queued.mayJoinFetch && !queued.isRetry && !queued.renews() && assigned_.contains(queued.acquisition->id);
  };
  if (needsFetch && now >= fetchRetryAt_ && std::ranges::all_of(queued_, joinsFetch)) return makeFetchRequest(goal);

  // A session that was never opened needs no closing request.
  if (!queued_.empty() || (goal == Goal::Close && epoch_ > 0)) return makeAcknowledgeRequest(goal);
  return {};
}

/// One wrong outcome fails all of its partition, so a call that waits gets a request to itself. So does a retry: it is
/// wrong if the broker has applied the first attempt. And so does our own renewal, which a group may forbid.
void ShareSession::takeQueued() {
  if (queued_.empty()) return;
  KLAMM_CHECK(epoch_ > 0);  // only an open session has records
  const auto kindOf = [](const Acknowledgements& one) {
    return std::tuple(one.commit.get(), one.isRetry, one.renewsUnread);
  };
  const auto kind = kindOf(queued_.front());
  while (!queued_.empty() && kindOf(queued_.front()) == kind) {
    Acknowledgements& next = queued_.front();
    KLAMM_CHECK(next.acquisition->session == sessionNumber_);  // it could otherwise apply to a later delivery
    next.error = ErrorCode::InvalidRecordState;                // as in Java, if the response omits the partition
    const SharePartitionId id = next.acquisition->id;
    sent_.emplace(id, std::move(next));
    queued_.pop_front();
  }
}

template <class Message>
Message ShareSession::startRequest(const std::vector<SharePartitionId>& added) {
  KLAMM_CHECK(!hasRequestInFlight_ && sent_.empty());
  takeQueued();
  Message request{.groupId = settings_.groupId, .memberId = memberId_, .shareSessionEpoch = epoch_};

  // A request names each partition once, even if several acknowledgements concern it.
  std::map<SharePartitionId, std::vector<OutcomeRange>> outcomes;
  for (const SharePartitionId& id : added) outcomes.try_emplace(id);
  for (const auto& [id, acknowledgements] : sent_) {
    std::vector<OutcomeRange>& ranges = outcomes[id];
    for (const OutcomeRange& range : acknowledgements.ranges) appendOutcome(ranges, range);
    if (acknowledgements.renews()) request.isRenewAck = true;
  }

  for (auto& [id, ranges] : outcomes) {
    auto& partitions = shareTopicIn(request.topics, id.topic).partitions;
    partitions.push_back({.partitionIndex = id.partition});
    addBatches(ranges, partitions.back());
  }
  hasRequestInFlight_ = true;
  return request;
}

protocol::ShareFetchRequest ShareSession::makeFetchRequest(Goal goal) {
  // The broker remembers the session's partitions, so the request names only the changes.
  std::vector<SharePartitionId> added;
  std::vector<protocol::ShareFetchRequest::ForgottenTopic> forgotten;
  if (!matchesAssignment_) {
    for (const auto& [id, name] : assigned_) {
      if (!inSession_.contains(id)) added.push_back(id);
    }
    for (const auto& [id, name] : inSession_) {
      if (assigned_.contains(id)) continue;
      auto& topic = shareTopicIn(forgotten, id.topic);
      topic.partitions.push_back(id.partition);
    }
    inSession_ = assigned_;
    matchesAssignment_ = true;
  }

  auto request = startRequest<protocol::ShareFetchRequest>(added);
  KLAMM_CHECK(!request.isRenewAck);
  request.forgottenTopicsData = std::move(forgotten);
  // A recent throttle suspends the strict limit; see QuotaPacer.
  const bool locksWholeBatches = settings_.acquireMode == AcquireMode::BatchOptimized || pacer_.isPacing();
  request.shareAcquireMode = locksWholeBatches ? kBatchOptimizedMode : kRecordLimitMode;
  request.maxBytes = 0;
  inFlightGoal_ = goal;

  // With limits of 0, the request only updates the session, and acquires nothing.
  if (goal != Goal::Records) return request;
  request.maxWaitMs = pacer_.isPacing() ? 0 : static_cast<std::int32_t>(settings_.fetchMaxWait.count());
  request.minBytes = settings_.fetchMinBytes;
  request.maxBytes = settings_.fetchMaxBytes;
  KLAMM_CHECK(maxRecords_ > 0 && maxRecords_ <= settings_.maxPollRecords);
  request.maxRecords = maxRecords_;
  request.batchSize = maxRecords_;
  return request;
}

protocol::ShareAcknowledgeRequest ShareSession::makeAcknowledgeRequest(Goal goal) {
  // The closing request cannot be repeated, so it carries no acknowledgements.
  inFlightGoal_ = queued_.empty() ? goal : Goal::Nothing;
  auto request = startRequest<protocol::ShareAcknowledgeRequest>({});
  if (inFlightGoal_ == Goal::Close) request.shareSessionEpoch = kClosingShareEpoch;
  return request;
}

// ---- responses ------------------------------------------------------------------------------------------------------

template <class Response>
Status ShareSession::finishRequest(const Result<Response>& response, ShareResults& out) {
  KLAMM_CHECK(hasRequestInFlight_);
  hasRequestInFlight_ = false;
  Error error = response ? Error(response->errorCode, response->errorMessage.value_or("")) : response.error();

  // The client refuses a version that the broker lacks before it sends anything, so the session is untouched. Any other
  // request without a response has lost its connection, and with it the session. A failed first request has opened
  // none. Otherwise the broker has counted the request, even if it returns an error.
  const bool isUnsent = !response && error.code() == ErrorCode::UnsupportedVersion;
  const bool isLost = !response && !isUnsent;
  const bool failedToOpen = error && epoch_ == 0;
  if (endsShareSession(error.code()))
    end(ErrorCode::ShareSessionNotFound, out);
  else if (inFlightGoal_ == Goal::Close || failedToOpen || isLost)
    end(error, out);
  else if (!isUnsent)
    epoch_ = epoch_ == INT32_MAX ? 1 : epoch_ + 1;

  if (!error) return {};
  for (auto& [id, acknowledgements] : sent_) acknowledgements.error = error;
  return fail(std::move(error));
}

void ShareSession::setResult(const SharePartitionId& id, const Error& error, std::int32_t lockTimeoutMs) {
  const auto [first, end] = sent_.equal_range(id);
  for (auto sent = first; sent != end; ++sent) {
    sent->second.error = error;
    sent->second.lockTimeout = lockTimeoutOf(lockTimeoutMs);
  }
}

void ShareSession::finishSent(ShareResults& out) {
  for (auto& [id, acknowledgements] : std::exchange(sent_, {})) out.finished.push_back(std::move(acknowledgements));
}

void ShareSession::onResponse(Result<protocol::ShareFetchResponse> response, TimePoint now, ShareResults& out) {
  if (!finishRequest(response, out)) {
    ++failures_;
    fetchRetryAt_ = now + settings_.backoff.after(failures_);
  } else {
    failures_ = 0;
    readPartitions(*response, now, out);
    // The broker responds at once while a partition has an error, so fetching again would be a busy loop. But if other
    // partitions have records, they must not be slowed down.
    if (!out.fetchErrors.empty() && out.acquired.empty()) fetchRetryAt_ = now + settings_.backoff.after(1);
    if (inFlightGoal_ == Goal::Records) adaptToQuota(out, response->throttleTimeMs > 0, now);
  }
  finishSent(out);
}

void ShareSession::adaptToQuota(const ShareResults& fetched, bool isThrottled, TimePoint now) noexcept {
  // A mode that the user has set is obeyed.
  if (settings_.acquireMode != AcquireMode::Unset) return;
  // Only a throttled response without records may have withheld some.
  const Duration pause = isThrottled && fetched.acquired.empty() ? pacer_.onWithheld(now, systemRandom())
                                                                 : pacer_.onFetched(fetched.bytes, now, systemRandom());
  fetchRetryAt_ = std::max(fetchRetryAt_, now + pause);
}

void ShareSession::readPartitions(protocol::ShareFetchResponse& response, TimePoint now, ShareResults& out) {
  for (const auto& node : response.nodeEndpoints)
    out.nodes.push_back({.id = node.nodeId, .host = node.host, .port = node.port, .rack = node.rack});
  for (auto& topic : response.responses) {
    for (auto& data : topic.partitions)
      readPartition({topic.topicId, data.partitionIndex}, data, response.acquisitionLockTimeoutMs, now, out);
  }
}

void ShareSession::readPartition(const SharePartitionId& id, protocol::ShareFetchResponse::PartitionData& data,
                                 std::int32_t lockTimeoutMs, TimePoint now, ShareResults& out) {
  const auto known = inSession_.find(id);
  // A broker should not send a partition outside the session, and we have no name for it.
  if (known == inSession_.end()) return;
  const TopicPartition& name = known->second;
  setResult(id, {data.acknowledgeErrorCode, data.acknowledgeErrorMessage.value_or("")}, /*lockTimeoutMs=*/0);

  if (data.errorCode != ErrorCode::None) {
    out.fetchErrors.emplace_back(name, Error(data.errorCode, data.errorMessage.value_or("")));
    const auto& leader = data.currentLeader;
    // Only these two errors come with the new leader, and only if the broker knows it.
    const bool hasMoved =
        data.errorCode == ErrorCode::NotLeaderOrFollower || data.errorCode == ErrorCode::FencedLeaderEpoch;
    if (hasMoved && leader.leaderId >= 0 && leader.leaderEpoch >= 0) {
      out.hints.push_back({.topic = name.topic,
                           .partition = name.partition,
                           .leader = leader.leaderId,
                           .leaderEpoch = leader.leaderEpoch,
                           .topicId = id.topic});
    }
  } else if (!data.acquiredRecords.empty()) {
    // The acquired ranges decide what is ours. Even without batches, they must be acknowledged as gaps.
    Buffer batches = data.records ? data.records->buffer() : Buffer();
    out.bytes += batches.size();
    Acquisition acquisition{
        .name = name, .id = id, .node = node_, .session = sessionNumber_, .lockTimeout = lockTimeoutOf(lockTimeoutMs)};
    if (pacer_.isPacing()) acquisition.pacedAt = now;
    out.acquired.emplace_back(std::move(acquisition), std::move(batches), std::move(data.acquiredRecords),
                              settings_.checkCrcs, settings_.decompressionLimit);
  }
}

void ShareSession::onResponse(const Result<protocol::ShareAcknowledgeResponse>& response, TimePoint now,
                              ShareResults& out) {
  if (finishRequest(response, out)) {
    for (const auto& topic : response->responses) {
      for (const auto& data : topic.partitions)
        setResult({topic.topicId, data.partitionIndex}, {data.errorCode, data.errorMessage.value_or("")},
                  response->acquisitionLockTimeoutMs);
    }
  }
  retryOrFinishSent(now, out);
}

void ShareSession::retryOrFinishSent(TimePoint now, ShareResults& out) {
  const TimePoint retryTime = now + settings_.backoff.after(failures_ + 1);
  std::vector<Acknowledgements> retries;
  for (auto& [id, sent] : std::exchange(sent_, {})) {
    const bool isTransient = mayAcknowledgeAgain(sent.error.code());
    if (isTransient && retryTime < sent.retriesUntil) {
      sent.isRetry = true;
      retries.push_back(std::move(sent));
      continue;
    }
    if (isTransient) sent.error = client::timeoutAfter(sent.error, "timed out");
    out.finished.push_back(std::move(sent));
  }

  if (retries.empty()) {
    failures_ = 0;
    return;
  }

  // The retries go first, because they are older than everything in the queue.
  ++failures_;
  acknowledgeRetryAt_ = retryTime;
  queued_.insert(queued_.begin(), std::move_iterator(retries.begin()), std::move_iterator(retries.end()));
}

}  // namespace klamm::consumer
