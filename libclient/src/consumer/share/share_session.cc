#include "consumer/share/share_session.h"

#include <algorithm>
#include <iterator>
#include <optional>

namespace klamm::consumer {
namespace {

constexpr std::int32_t kClosingShareEpoch = -1;

bool endsShareSession(ErrorCode code) {
  return code == ErrorCode::ShareSessionNotFound || code == ErrorCode::InvalidShareSessionEpoch ||
         code == ErrorCode::ShareSessionLimitReached;
}

/// A broker that has lost a partition has lost its locks too.
bool mayAcknowledgeAgain(ErrorCode code) {
  return isRetriable(code) && code != ErrorCode::NotLeaderOrFollower && code != ErrorCode::FencedLeaderEpoch &&
         code != ErrorCode::UnknownTopicOrPartition && code != ErrorCode::UnknownTopicId;
}

std::optional<Millis> lockTimeoutOf(std::int32_t milliseconds) {
  return milliseconds > 0 ? std::optional(Millis(milliseconds)) : std::nullopt;
}

/// Returns the entry of a topic. The calls must come in the order of the ids.
template <class Topics>
auto& shareTopicIn(Topics& topics, const Uuid& id) {
  if (topics.empty() || topics.back().topicId != id) topics.emplace_back().topicId = id;
  return topics.back();
}

}  // namespace

void ShareSession::assign(SharePartitions partitions) {
  assigned_ = std::move(partitions);
  isInSync_ = assigned_ == inSession_;
}

void ShareSession::enqueue(Acknowledgements acknowledgements, ShareResults& out) {
  if (acknowledgements.acquisition->session == number_) return queued_.push_back(std::move(acknowledgements));
  acknowledgements.error = ErrorCode::ShareSessionNotFound;
  out.finished.push_back(std::move(acknowledgements));
}

void ShareSession::end(const Error& error, ShareResults& out) {
  ++number_;
  epoch_ = 0;
  inSession_.clear();
  isInSync_ = assigned_.empty();
  for (auto& [id, one] : sent_) one.error = error;
  finishSent(out);
  for (Acknowledgements& one : std::exchange(queued_, {})) enqueue(std::move(one), out);
}

// ---- requests -------------------------------------------------------------------------------------------------------

ShareSession::Request ShareSession::next(Goal goal, TimePoint now) {
  if (isBusy_ || (!queued_.empty() && now < acknowledgeAt_)) return {};
  const bool fetches = now >= fetchAt_ && (goal == Goal::Records || (goal == Goal::Partitions && !isInSync_));
  // A ShareFetch adds each partition that it names to the session, and cannot both renew and acquire.
  const auto joinsFetch = [this](const Acknowledgements& one) {
    return one.mayJoinFetch && !one.renews() && assigned_.contains(one.acquisition->id);
  };
  if (fetches && std::ranges::all_of(queued_, joinsFetch)) return fetch(goal);
  if (!queued_.empty() || (goal == Goal::Close && epoch_ > 0)) return acknowledge(goal);
  return {};
}

template <class Message>
Message ShareSession::begin(const std::vector<SharePartitionId>& added) {
  Message request;
  request.groupId = settings_.groupId;
  request.memberId = memberId_;
  request.shareSessionEpoch = epoch_;
  std::map<SharePartitionId, std::vector<OutcomeRange>> outcomes;
  for (const SharePartitionId& id : added) outcomes[id];
  // One wrong outcome fails all of its partition, so a call that waits gets a request to itself.
  const ShareCommit* const commit = queued_.empty() ? nullptr : queued_.front().commit.get();
  for (; !queued_.empty() && queued_.front().commit.get() == commit; queued_.pop_front()) {
    Acknowledgements& one = queued_.front();
    const SharePartitionId id = one.acquisition->id;
    std::vector<OutcomeRange>& ranges = outcomes[id];
    for (const OutcomeRange& range : one.ranges) appendOutcome(ranges, range);
    request.isRenewAck = request.isRenewAck || one.renews();
    one.error = ErrorCode::InvalidRecordState;  // as in Java, if the response omits the partition
    sent_.emplace(id, std::move(one));
  }
  for (auto& [id, ranges] : outcomes) {
    auto& partition = shareTopicIn(request.topics, id.topic).partitions.emplace_back();
    partition.partitionIndex = id.partition;
    std::ranges::sort(ranges, {}, &OutcomeRange::first);
    for (const OutcomeRange& range : ranges) {
      auto& batch = partition.acknowledgementBatches.emplace_back();
      batch.firstOffset = range.first;
      batch.lastOffset = range.last;
      batch.acknowledgeTypes.push_back(static_cast<std::int8_t>(range.type));
    }
  }
  isBusy_ = true;
  return request;
}

protocol::ShareFetchRequest ShareSession::fetch(Goal goal) {
  std::vector<SharePartitionId> added;
  std::vector<protocol::ShareFetchRequest::ForgottenTopic> forgotten;
  if (!std::exchange(isInSync_, true)) {
    for (const auto& [id, name] : assigned_) {
      if (!inSession_.contains(id)) added.push_back(id);
    }
    for (const auto& [id, name] : inSession_) {
      if (!assigned_.contains(id)) shareTopicIn(forgotten, id.topic).partitions.push_back(id.partition);
    }
    inSession_ = assigned_;
  }
  auto request = begin<protocol::ShareFetchRequest>(added);
  request.forgottenTopicsData = std::move(forgotten);
  request.shareAcquireMode = settings_.limitsRecords ? 1 : 0;
  request.maxBytes = 0;
  sentFor_ = goal;
  if (goal != Goal::Records) return request;
  request.maxWaitMs = static_cast<std::int32_t>(settings_.fetchMaxWait.count());
  request.minBytes = settings_.fetchMinBytes;
  request.maxBytes = settings_.fetchMaxBytes;
  request.maxRecords = request.batchSize = settings_.maxPollRecords;
  return request;
}

protocol::ShareAcknowledgeRequest ShareSession::acknowledge(Goal goal) {
  // The closing request cannot be repeated, so it carries no acknowledgements.
  sentFor_ = queued_.empty() ? goal : Goal::Nothing;
  auto request = begin<protocol::ShareAcknowledgeRequest>({});
  if (sentFor_ == Goal::Close) request.shareSessionEpoch = kClosingShareEpoch;
  return request;
}

// ---- responses ------------------------------------------------------------------------------------------------------

template <class Response>
Error ShareSession::advance(const Result<Response>& response, ShareResults& out) {
  isBusy_ = false;
  Error error = response ? Error(response->errorCode, response->errorMessage.value_or("")) : response.error();
  const bool isUnsent = !response && error.code() == ErrorCode::UnsupportedVersion;
  if (endsShareSession(error.code()))
    end(ErrorCode::ShareSessionNotFound, out);
  else if (sentFor_ == Goal::Close || (error && epoch_ == 0) || (!response && !isUnsent))
    end(error, out);
  else if (!isUnsent)
    epoch_ = epoch_ == INT32_MAX ? 1 : epoch_ + 1;
  if (!error) return {};
  for (auto& [id, one] : sent_) one.error = error;
  return error;
}

void ShareSession::setResult(const SharePartitionId& id, const Error& error, std::int32_t lockTimeoutMs) {
  for (auto [at, last] = sent_.equal_range(id); at != last; ++at) {
    at->second.error = error;
    at->second.lockTimeout = lockTimeoutOf(lockTimeoutMs);
  }
}

void ShareSession::finishSent(ShareResults& out) {
  for (auto& [id, one] : std::exchange(sent_, {})) out.finished.push_back(std::move(one));
}

void ShareSession::onResponse(Result<protocol::ShareFetchResponse> response, TimePoint now, ShareResults& out) {
  if (advance(response, out)) {
    fetchAt_ = now + settings_.backoff.after(++failures_);
  } else {
    failures_ = 0;
    readPartitions(*response, out);
    // The broker responds at once while a partition has an error.
    if (!out.fetchErrors.empty() && out.acquired.empty()) fetchAt_ = now + settings_.backoff.initial;
  }
  finishSent(out);
}

void ShareSession::readPartitions(protocol::ShareFetchResponse& response, ShareResults& out) {
  for (const auto& node : response.nodeEndpoints) out.nodes.push_back({node.nodeId, node.host, node.port, node.rack});
  for (auto& topic : response.responses) {
    for (auto& data : topic.partitions) {
      const SharePartitionId id{topic.topicId, data.partitionIndex};
      const auto known = inSession_.find(id);
      if (known == inSession_.end()) continue;
      const TopicPartition& name = known->second;
      setResult(id, {data.acknowledgeErrorCode, data.acknowledgeErrorMessage.value_or("")}, 0);
      if (data.errorCode != ErrorCode::None) {
        out.fetchErrors.emplace_back(name, Error(data.errorCode, data.errorMessage.value_or("")));
        const auto& leader = data.currentLeader;
        const bool hasMoved =
            data.errorCode == ErrorCode::NotLeaderOrFollower || data.errorCode == ErrorCode::FencedLeaderEpoch;
        if (hasMoved && leader.leaderId >= 0 && leader.leaderEpoch >= 0)
          out.hints.push_back({name.topic, name.partition, leader.leaderId, leader.leaderEpoch, id.topic});
      } else if (!data.acquiredRecords.empty()) {
        Buffer batches = data.records ? data.records->buffer() : Buffer();
        out.bytes += batches.size();
        out.acquired.emplace_back(
            Acquisition{name, id, node_, number_, lockTimeoutOf(response.acquisitionLockTimeoutMs)}, std::move(batches),
            std::move(data.acquiredRecords), settings_.checkCrcs);
      }
    }
  }
}

void ShareSession::onResponse(const Result<protocol::ShareAcknowledgeResponse>& response, TimePoint now,
                              ShareResults& out) {
  if (!advance(response, out)) {
    for (const auto& topic : response->responses) {
      for (const auto& data : topic.partitions)
        setResult({topic.topicId, data.partitionIndex}, {data.errorCode, data.errorMessage.value_or("")},
                  response->acquisitionLockTimeoutMs);
    }
  }
  const TimePoint retryTime = now + settings_.backoff.after(failures_ + 1);
  std::vector<Acknowledgements> again;
  for (auto& [id, one] : std::exchange(sent_, {})) {
    const bool isTransient = mayAcknowledgeAgain(one.error.code());
    const bool retries = isTransient && retryTime < one.retriesUntil;
    if (isTransient && !retries) one.error = Error(ErrorCode::RequestTimedOut, "last failure: " + one.error.message());
    one.mayJoinFetch = false;
    (retries ? again : out.finished).push_back(std::move(one));
  }
  failures_ = again.empty() ? 0 : failures_ + 1;
  if (!again.empty()) acknowledgeAt_ = retryTime;
  queued_.insert(queued_.begin(), std::move_iterator(again.begin()), std::move_iterator(again.end()));
}

}  // namespace klamm::consumer
