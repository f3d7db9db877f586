// Replication of the metadata log.

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "base/check.h"
#include "log/segment.h"
#include "raft/quorum_core.h"

namespace klamm::broker::raft {
namespace {

constexpr TimePoint kNever = TimePoint::max();
constexpr auto kObserverSession = std::chrono::minutes(5);  // as in Apache Kafka
constexpr std::size_t kMaxObservers = 10'000;

}  // namespace

// --- leader ----------------------------------------------------------------------------------------------------------

const ReplicaProgress* QuorumCore::progressOf(const Voter& voter) const {
  const auto found = progress_.find(voter.id);
  return found != progress_.end() && voter.matches(found->second.key) ? &found->second : nullptr;
}

/// Returns null for a reader that is not tracked.
ReplicaProgress* QuorumCore::track(const ReplicaKey& key, TimePoint now) {
  if (key.id < 0 || key.id == options_.self.id) return nullptr;
  std::erase_if(progress_, [&](const auto& one) {
    return one.second.lastFetch < now - kObserverSession && !voterSet().contains(one.second.key);
  });
  if (progress_.size() >= kMaxObservers && !progress_.contains(key.id) && !voterSet().contains(key)) return nullptr;
  ReplicaProgress& replica = progress_[key.id];
  if (replica.lastFetch > now) return nullptr;  // a later request has already arrived
  if (replica.key == key) return &replica;
  // Another node with a voter's id must not replace that voter while it is still fetching.
  if (!voterSet().contains(key) && voterSet().contains(replica.key) && replica.lastFetch > now - options_.fetchTimeout)
    return nullptr;
  replica = {.key = key};
  return &replica;
}

/// Announces the leader to voters that are not fetching.
void QuorumCore::announce(TimePoint now) {
  const Duration interval = options_.fetchTimeout / 2;
  for (const Voter& voter : log_.voters()) {
    if (voter.id == options_.self.id) continue;
    const ReplicaProgress* found = progressOf(voter);
    const bool isFetching = found != nullptr && found->lastFetch && now - *found->lastFetch < interval;
    if (!isFetching) actions_.emplace_back(Send{voter.id, BeginEpochRequest{leadership(), voter.directory}});
  }
  retryAt_ = isSoleVoter() ? kNever : now + interval;
  deadline_ = kNever;  // see hasMajorityOfFetches()
}

/// A leader without fetches from a majority may be partitioned and already replaced.
bool QuorumCore::hasMajorityOfFetches(TimePoint now) const {
  const TimePoint since = now - options_.fetchTimeout * 3 / 2;
  std::size_t count = 0;
  for (const Voter& voter : log_.voters()) {
    const ReplicaProgress* found = progressOf(voter);
    const TimePoint last = found == nullptr ? leaderSince_ : found->lastFetch.value_or(leaderSince_);
    if (voter.matches(options_.self) || last > since) ++count;
  }
  return isMajority(count) || log_.voters().empty();
}

ErrorCode QuorumCore::checkLeadership(std::int32_t requested) const {
  if (requested < epoch()) return ErrorCode::FencedLeaderEpoch;
  if (requested > epoch()) return ErrorCode::UnknownLeaderEpoch;
  return role_ == Role::Leader ? ErrorCode::None : ErrorCode::NotLeaderOrFollower;
}

/// Returns -1 until this epoch has a committed record. The previous leader may have committed more than we know, and a
/// starting broker would mistake our stale value for the current metadata.
std::int64_t QuorumCore::reportedHighWatermark() const { return highWatermark_ > epochStart_ ? highWatermark_ : -1; }

FetchResponse QuorumCore::onFetch(const FetchRequest& request, TimePoint now) {
  FetchResponse response{
      .error = checkLeadership(request.epoch), .known = leadership(), .highWatermark = reportedHighWatermark()};
  if (response.error == ErrorCode::None && request.end.offset < 0) response.error = ErrorCode::InvalidRequest;
  if (response.error != ErrorCode::None) return response;

  const LogEnd start = log_.start();
  const bool isBefore = request.end.offset < start.offset || request.end.epoch < start.epoch;
  const bool divergesAtStart = request.end.offset == start.offset && request.end.epoch != start.epoch;
  if (start.offset > 0 && (isBefore || divergesAtStart)) {
    response.snapshot = log_.snapshot();
    return response;
  }
  const LogEnd common = log_.endOf(request.end.epoch);
  if (request.end.offset > 0 && (common.epoch != request.end.epoch || common.offset < request.end.offset)) {
    response.diverging = common;
    return response;
  }
  noteFetch(request, now);
  advanceHighWatermark();
  response.highWatermark = reportedHighWatermark();
  return response;
}

/// A replica that is fetching a snapshot counts as alive, even though it has no log yet.
SnapshotResponse QuorumCore::onSnapshotRequest(const SnapshotRequest& request, TimePoint now) {
  const SnapshotResponse response{
      .error = checkLeadership(request.epoch), .known = leadership(), .position = request.position};
  ReplicaProgress* replica = response.error == ErrorCode::None ? track(request.replica, now) : nullptr;
  if (replica == nullptr) return response;
  replica->lastFetch = now;
  replica->endAtLastFetch = log_.end().offset;
  return response;
}

void QuorumCore::noteFetch(const FetchRequest& request, TimePoint now) {
  ReplicaProgress* tracked = track(request.replica, now);
  if (tracked == nullptr) return;
  ReplicaProgress& replica = *tracked;
  const std::int64_t end = log_.end().offset;
  if (request.end.offset >= end)
    replica.lastCaughtUp = now;
  else if (replica.lastFetch && request.end.offset >= replica.endAtLastFetch)
    replica.lastCaughtUp = std::max(replica.lastCaughtUp.value_or(*replica.lastFetch), *replica.lastFetch);
  replica.end = request.end.offset;
  replica.lastFetch = now;
  replica.endAtLastFetch = end;
}

void QuorumCore::advanceHighWatermark() {
  if (role_ != Role::Leader) return;
  std::vector<std::int64_t> ends;
  for (const Voter& voter : log_.voters()) {
    const ReplicaProgress* found = progressOf(voter);
    if (voter.matches(options_.self))
      ends.push_back(log_.durableEnd());
    else if (found != nullptr)
      ends.push_back(found->end);
    else
      ends.push_back(-1);
  }
  if (ends.empty()) return;
  std::sort(ends.begin(), ends.end(), std::greater<>());
  const std::int64_t majority = ends[ends.size() / 2];
  // Records from earlier epochs commit only when the first record of this epoch does.
  if (majority > epochStart_) commitUpTo(majority);
}

void QuorumCore::commitUpTo(std::int64_t offset) {
  if (offset <= highWatermark_) return;
  KLAMM_CHECK(offset <= log_.end().offset);
  highWatermark_ = offset;
  actions_.emplace_back(Committed{offset});
}

// --- follower --------------------------------------------------------------------------------------------------------

void QuorumCore::fetch() {
  retryAt_ = kNever;
  if (awaitedChunk_) return;
  // A fetch confirms that all earlier records are durable, so wait for the sync.
  if (isFetching_ || log_.durableEnd() < log_.end().offset) return;
  isFetching_ = true;
  actions_.emplace_back(
      Send{state_.leaderId,
           FetchRequest{.replica = fetchKey(), .epoch = epoch(), .end = log_.end(), .highWatermark = highWatermark_}});
}

/// Fetches from a voter to find the leader. Used by replicas that receive no announcements.
void QuorumCore::searchForLeader(TimePoint now) {
  retryAt_ = now + backoff();
  ++retries_;
  discoverLeader();
}

void QuorumCore::discoverLeader() {
  std::vector<std::int32_t> peers;
  for (const Voter& voter : log_.voters())
    if (voter.id != options_.self.id) peers.push_back(voter.id);
  for (std::size_t i = 1; i <= options_.bootstrapServers; ++i) peers.push_back(-static_cast<std::int32_t>(i));
  // The peer may be the leader, which would take this fetch as confirmation that our log is durable.
  if (peers.empty() || log_.durableEnd() != log_.end().offset) return;
  actions_.emplace_back(
      Send{peers[random_.below(peers.size())],
           FetchRequest{.replica = fetchKey(), .epoch = epoch(), .end = log_.end(), .highWatermark = -1}});
}

void QuorumCore::onResponse(std::int32_t from, const FetchRequest& request, FetchResponse response, TimePoint now) {
  if (maybeTransition(response.known, now)) return;
  if (role_ != Role::Follower || request.epoch != epoch() || from != state_.leaderId || !isFetching_) return;
  isFetching_ = false;
  if (response.error != ErrorCode::None || request.end != log_.end()) {
    retryAt_ = now + backoff();
    ++retries_;
    return;
  }
  retries_ = 0;
  if (!std::exchange(hasFetched_, true)) firstFetchedAt_ = lastFetchedAt_ = now;
  const TimePoint sentAfter = std::exchange(lastFetchedAt_, now);  // the response itself may have been delayed
  deadline_ = now + options_.fetchTimeout;
  if (response.snapshot) {
    fetchSnapshot(*response.snapshot, now);
    return;
  }
  if (response.diverging) {
    truncateToMatch(*response.diverging, now);
    return;
  }
  leaderHighWatermark_ = response.highWatermark;
  if (response.records.size() != 0) {
    actions_.emplace_back(AppendFetched{response.records.buffer(), epoch()});
    return;
  }
  commitUpTo(std::min(leaderHighWatermark_, log_.end().offset));
  if (abstains()) resumeVotingIfSafe(sentAfter);
  fetch();
}

void QuorumCore::fetchSnapshot(const LogEnd& snapshot, TimePoint now) {
  if (snapshot.offset <= highWatermark_ || snapshot.offset > log::kMaxOffset || snapshot.epoch > epoch()) {
    onRecordsRejected(now);
    return;
  }
  retryAt_ = kNever;
  awaitedChunk_ = {.replica = fetchKey(), .epoch = epoch(), .snapshot = snapshot, .position = 0};
  actions_.emplace_back(Send{state_.leaderId, *awaitedChunk_});
}

void QuorumCore::truncateToMatch(const LogEnd& diverging, TimePoint now) {
  const std::int64_t end = std::min(diverging.offset, log_.endOf(diverging.epoch).offset);
  if (end < 0 || end >= log_.end().offset) {
    onRecordsRejected(now);
    return;
  }
  if (end >= highWatermark_) {
    actions_.emplace_back(Truncate{end});
    return;
  }
  actions_.emplace_back(FatalError{
      Error(ErrorCode::KafkaStorageError,
            fmt::format(
                "the metadata log of leader {} diverges at offset {}, but this node has committed all records below {}",
                state_.leaderId, end, highWatermark_))});
}

/// Call when this node has the leader's whole log. A leader resigns within two fetch timeouts unless a majority fetches
/// from it, and ours did not count. So a leader that lasts longer was not replaced with a vote that we have forgotten,
/// and it has every record that we helped to commit.
void QuorumCore::resumeVotingIfSafe(TimePoint leaderSeen) {
  if (leaderSeen - firstFetchedAt_ < options_.fetchTimeout * 3) return;
  options_.abstains = false;
  actions_.emplace_back(ResumeVoting{});
}

bool QuorumCore::onResponse(std::int32_t from, const SnapshotRequest& request, const SnapshotResponse& response,
                            TimePoint now) {
  if (maybeTransition(response.known, now)) return false;
  if (request != awaitedChunk_) return false;
  awaitedChunk_.reset();
  if (response.error != ErrorCode::None || response.position != request.position || response.bytes.empty()) {
    onRecordsRejected(now);  // the next Fetch shows whether there is a newer snapshot
    return false;
  }
  deadline_ = now + options_.fetchTimeout;
  if (!response.isLast()) {
    awaitedChunk_ = request;
    awaitedChunk_->position += static_cast<std::int64_t>(response.bytes.size());
    actions_.emplace_back(Send{from, *awaitedChunk_});
  }
  return true;
}

void QuorumCore::onRecordsRejected(TimePoint now) {
  if (role_ != Role::Follower) return;
  retryAt_ = now + backoff();
  ++retries_;
}

void QuorumCore::onLogChanged(TimePoint) {
  if (role_ == Role::Leader) {
    advanceHighWatermark();
    return;
  }
  if (role_ != Role::Follower) return;
  // A snapshot contains only committed data.
  commitUpTo(std::max(log_.start().offset, std::min(leaderHighWatermark_, log_.end().offset)));
  fetch();
}

}  // namespace klamm::broker::raft
