#include "raft/quorum_core.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "base/backoff.h"
#include "base/check.h"
#include "log/segment.h"

namespace klamm::broker::raft {
namespace {

/// How long to defer to another candidate, in retry backoffs. It needs time to persist its vote and request ours.
constexpr int kYieldBackoffs = 10;

constexpr TimePoint kNever = TimePoint::max();
constexpr auto kObserverSession = std::chrono::minutes(5);  // as in Apache Kafka
constexpr std::size_t kMaxObservers = 10'000;

[[nodiscard]] std::string describe(const ReplicaKey& key) {
  return fmt::format("ReplicaKey(id={}, directoryId={})", key.id, key.directory.toString());
}

[[nodiscard]] std::string describe(const VoterSet& set) {
  std::vector<std::string> keys;
  for (const Voter& voter : set.voters) keys.push_back(describe(voter.key()));
  return fmt::format("[{}]", fmt::join(keys, ", "));
}

[[nodiscard]] Status checkDynamic(const VoterSet& set) {
  if (set.isDynamic()) return {};
  return fail(ErrorCode::UnsupportedVersion,
              "the voters are static: run 'klamm features upgrade --feature kraft.version=1' first");
}

[[nodiscard]] Status checkVoter(const Voter& voter) {
  constexpr std::size_t kMaxListeners = 100;
  if (voter.id < 0 || voter.directory.isZero())
    return fail(ErrorCode::InvalidRequest, "a voter needs a node id and a directory id");
  const auto isUsable = [](const VoterListener& listener) { return !listener.host.empty() && listener.port != 0; };
  const auto& listeners = voter.listeners;
  if (listeners.empty() || listeners.size() > kMaxListeners ||
      !std::all_of(listeners.begin(), listeners.end(), isUsable))
    return fail(ErrorCode::InvalidRequest,
                fmt::format("voter {} needs 1 to {} controller listeners, each with a host and a port", voter.id,
                            kMaxListeners));
  if (voter.minVersion > kDynamicVoters || voter.maxVersion < kDynamicVoters)
    return fail(ErrorCode::InvalidRequest, fmt::format("voter {} does not support kraft.version 1", voter.id));
  return {};
}

}  // namespace

QuorumCore::QuorumCore(const Options& options, const QuorumLog& log, const ElectionState& persisted, Random& random)
    : options_(options), log_(log), random_(random), state_(persisted), highWatermark_(log.start().offset) {
  // The log may be of a later epoch than the file, when the node was no voter or the file was lost.
  if (log.end().epoch > state_.leaderEpoch) {
    state_.leaderEpoch = log.end().epoch;
    state_.leaderId = -1;
    state_.voted = {};
  }
}

bool QuorumCore::isVoter() const { return voterSet().contains(options_.self); }

/// A removed voter may lead until its removal is committed: it may be the only one with the newest log.
bool QuorumCore::isElectable() const {
  if (!options_.isController || abstains()) return false;
  const std::int64_t changedAt = voterSet().offset;
  return isVoter() || (changedAt >= highWatermark_ && log_.voterHistory().before(changedAt).contains(options_.self));
}

bool QuorumCore::isMajority(std::size_t count) const { return count * 2 > log_.voters().size(); }

TimePoint QuorumCore::electionDeadline(TimePoint now) {
  return now + options_.electionTimeout + randomUpTo(options_.electionTimeout);
}

void QuorumCore::scheduleRetry(TimePoint now) {
  ++retries_;
  retryAt_ = now + ExponentialBackoff{options_.retryBackoff, options_.electionBackoffMax}.after(retries_);
}

TimePoint QuorumCore::nextTick() const noexcept {
  return isLeader() && !isElectable() ? leaderSince_ : std::min(deadline_, retryAt_);
}

// --- roles -----------------------------------------------------------------------------------------------------------

void QuorumCore::transitionTo(Role role, const ElectionState& state) {
  KLAMM_CHECK(state.leaderEpoch >= epoch());
  KLAMM_CHECK(state.leaderEpoch > epoch() || state_.voted.id == -1 || state.voted == state_.voted);
  const Leadership before = leadership();
  // Merge this change with the actions at the end of the queue, which an earlier change added and nobody has run yet.
  bool isAnnounced = true;
  bool isPersisted = state == state_;
  for (; !actions_.empty(); actions_.pop_back()) {
    if (std::holds_alternative<LeaderChanged>(actions_.back()))
      isAnnounced = false;
    else if (std::holds_alternative<Persist>(actions_.back()))
      isPersisted = false;
    else
      break;
  }
  kRoles.move(role_, role);
  granted_.clear();
  rejected_.clear();
  awaited_.clear();
  unreachable_.clear();
  progress_.clear();
  retries_ = 0;
  yieldsUntil_ = {};
  hasFetched_ = false;
  isFetching_ = false;
  awaitedChunk_.reset();
  leaderHighWatermark_ = 0;
  epochStart_ = -1;
  state_ = state;
  if (!isPersisted) actions_.emplace_back(Persist{state_});
  if ((!isAnnounced || leadership() != before) && role != Role::Leader)
    actions_.emplace_back(LeaderChanged{leadership()});
}

void QuorumCore::becomeUnattached(std::int32_t epoch, TimePoint now) {
  ElectionState state = state_;
  if (epoch != state.leaderEpoch) state = {.leaderEpoch = epoch, .voters = state_.voters};
  transitionTo(Role::Unattached, state);
  waitForElection(electionDeadline(now), now);
}

/// Observers look for the leader instead of starting an election.
void QuorumCore::waitForElection(TimePoint until, TimePoint now) {
  deadline_ = isElectable() ? until : TimePoint::max();
  retryAt_ = isElectable() ? until : now;
}

void QuorumCore::becomeProspective(TimePoint now) {
  transitionTo(Role::Prospective, state_);
  if (isVoter()) granted_.insert(options_.self.id);
  deadline_ = electionDeadline(now);
  requestVotes(now);
}

void QuorumCore::becomeCandidate(TimePoint now) {
  if (epoch() == INT32_MAX) {
    actions_.emplace_back(FatalError{Error(ErrorCode::KafkaStorageError, "the quorum has reached the largest epoch")});
    return;
  }
  transitionTo(Role::Candidate, {.leaderEpoch = epoch() + 1, .voted = options_.self, .voters = state_.voters});
  if (isVoter()) granted_.insert(options_.self.id);
  deadline_ = electionDeadline(now);
  requestVotes(now);
}

void QuorumCore::becomeLeader(TimePoint now) {
  KLAMM_CHECK(state_.voted.id == options_.self.id);
  const std::vector<std::int32_t> granted(granted_.begin(), granted_.end());
  ElectionState state = state_;
  state.leaderId = options_.self.id;
  transitionTo(Role::Leader, state);
  epochStart_ = log_.end().offset;
  leaderSince_ = now;
  actions_.emplace_back(AppendLeaderChange{epoch(), granted});
  actions_.emplace_back(LeaderChanged{leadership()});
  announce(now);
}

void QuorumCore::becomeFollower(const Leadership& known, TimePoint now) {
  ElectionState state = state_;
  if (known.epoch != state.leaderEpoch) state = {.leaderEpoch = known.epoch, .voters = state_.voters};
  state.leaderId = known.leaderId;
  transitionTo(Role::Follower, state);
  deadline_ = now + options_.fetchTimeout;
  fetch();
}

void QuorumCore::becomeResigned(TimePoint now) {
  std::vector<ReplicaProgress> others;
  for (const auto& [id, replica] : progress_)
    if (voterSet().contains(replica.key)) others.push_back(replica);
  std::stable_sort(others.begin(), others.end(), [](const auto& a, const auto& b) { return a.end > b.end; });
  EndEpochRequest request{.leadership = {options_.self.id, epoch()}};
  for (const ReplicaProgress& replica : others) request.successors.push_back(replica.key.id);
  transitionTo(Role::Resigned, state_);
  for (const Voter& voter : log_.voters()) {
    if (voter.id != options_.self.id) actions_.emplace_back(Send{voter.id, request});
  }
  waitForElection(electionDeadline(now), now);
}

// --- events ----------------------------------------------------------------------------------------------------------

void QuorumCore::start(TimePoint now) {
  const bool isOnlyVoter = isSoleVoter();
  if (state_.leaderId == options_.self.id && !isOnlyVoter) {
    // The followers may still consider this node the leader, but it may have lost unsynced records, so it must resign.
    becomeResigned(now);
    waitForElection(now + options_.retryBackoff, now);
  } else if (state_.leaderId != -1 && !isOnlyVoter) {
    becomeFollower({state_.leaderId, epoch()}, now);
  } else if (isElectable()) {
    becomeProspective(now);
  } else {
    becomeUnattached(epoch(), now);
    searchForLeader(now);
  }
}

void QuorumCore::tick(TimePoint now) {
  switch (role_) {
    case Role::Unattached:
    case Role::Resigned:
      if (now >= deadline_ && isElectable())
        becomeProspective(now);
      else if (now >= retryAt_ && !isElectable())
        searchForLeader(now);
      return;
    case Role::Prospective:
      if (now >= deadline_)
        onProspectiveTimeout(now);
      else if (now >= retryAt_)
        requestVotes(now);
      return;
    case Role::Candidate:
      if (now >= deadline_)
        becomeProspective(now);
      else if (now >= retryAt_)
        requestVotes(now);
      return;
    case Role::Leader:
      if (!isElectable() || !hasMajorityOfFetches(now))
        becomeResigned(now);
      else if (now >= retryAt_)
        announce(now);
      return;
    case Role::Follower:
      if (now >= deadline_)
        onFetchTimeout(now);
      else if (now >= retryAt_)
        fetch();
      return;
  }
}

void QuorumCore::onProspectiveTimeout(TimePoint now) {
  if (options_.bootstrapServers > 0) discoverLeader();  // the voters that it knows may have been replaced
  // Other nodes may still be in contact with the leader.
  if (state_.leaderId != -1 && state_.leaderId != options_.self.id)
    becomeFollower({state_.leaderId, epoch()}, now);
  else
    becomeProspective(now);
}

void QuorumCore::onFetchTimeout(TimePoint now) {
  if (isElectable())
    becomeProspective(now);
  else
    becomeUnattached(epoch(), now);
}

void QuorumCore::resign(TimePoint now) {
  if (role_ == Role::Leader) becomeResigned(now);
}

/// Applies another node's view of the leadership. Returns true if our role changed, which makes its response obsolete.
bool QuorumCore::maybeTransition(const Leadership& known, TimePoint now) {
  if (known.epoch < epoch() || !isCredibleEpoch(known.epoch, epoch())) return false;
  const bool namesOtherLeader = known.leaderId >= 0 && known.leaderId != options_.self.id;
  if (known.epoch > epoch()) {
    if (namesOtherLeader)
      becomeFollower(known, now);
    else
      becomeUnattached(known.epoch, now);
    return true;
  }
  if (!namesOtherLeader || role_ == Role::Follower || role_ == Role::Leader) return false;
  // We just lost contact with that leader; the other node has not noticed yet.
  if (role_ == Role::Prospective && state_.leaderId == known.leaderId) return false;
  becomeFollower(known, now);
  return true;
}

// --- votes -----------------------------------------------------------------------------------------------------------

ErrorCode QuorumCore::checkSender(std::int32_t sender, std::int32_t requested) const {
  if (requested < epoch()) return ErrorCode::FencedLeaderEpoch;
  // The sender need not be a known voter, because this node's voter set may be out of date.
  if (sender < 0 || sender == options_.self.id) return ErrorCode::InvalidRequest;
  return isNearEpoch(requested, epoch()) ? ErrorCode::None : ErrorCode::UnknownLeaderEpoch;
}

bool QuorumCore::mayGrant(const VoteRequest& request) const {
  if (abstains()) return false;
  if (request.end < log_.end()) return false;
  if (request.isPreVote) return role_ != Role::Leader && (role_ != Role::Follower || !hasFetched_);
  if (state_.voted.id != -1) return state_.voted.matches(request.candidate);
  return state_.leaderId == -1;
}

VoteResponse QuorumCore::onVote(const VoteRequest& request, TimePoint now) {
  const auto rejected = [this](ErrorCode error) { return VoteResponse{.error = error, .known = leadership()}; };
  if (const ErrorCode error = checkSender(request.candidate.id, request.epoch); error != ErrorCode::None)
    return rejected(error);
  if (request.end.offset < 0 || request.end.epoch < 0 || request.end.epoch > request.epoch)
    return rejected(ErrorCode::InvalidRequest);
  // The address may now belong to a different node or disk than the intended voter.
  const ReplicaKey intended{.id = request.voterId < 0 ? options_.self.id : request.voterId,
                            .directory = request.voterDirectory};
  if (!intended.matches(options_.self)) return rejected(ErrorCode::InvalidVoterKey);
  if (request.epoch > epoch()) becomeUnattached(request.epoch, now);
  if (!mayGrant(request)) {
    // Our log is newer than the candidate's, so start our own election soon.
    if (role_ == Role::Unattached && request.end < log_.end() && isElectable())
      deadline_ = std::min(deadline_, now + randomUpTo(options_.retryBackoff * 2));
    return rejected(ErrorCode::None);
  }
  if (request.isPreVote) {
    // If two nodes request pre-votes from each other at the same time, one of them waits, to avoid a split vote.
    if (role_ == Role::Prospective && (log_.end() < request.end || request.candidate.id < options_.self.id))
      yieldsUntil_ = now + options_.retryBackoff * kYieldBackoffs;
  } else if (state_.voted.id == -1) {
    ElectionState state = state_;
    state.voted = request.candidate;
    transitionTo(Role::Unattached, state);
    waitForElection(electionDeadline(now), now);
  }
  return {.known = leadership(), .isGranted = true};
}

void QuorumCore::requestVotes(TimePoint now) {
  const bool isPreVote = role_ == Role::Prospective;
  for (const Voter& voter : log_.voters()) {
    const bool hasResponded = granted_.contains(voter.id) || (!isPreVote && rejected_.contains(voter.id));
    if (voter.id == options_.self.id || hasResponded || awaited_.contains(voter.id)) continue;
    awaited_.insert(voter.id);
    actions_.emplace_back(Send{voter.id, VoteRequest{.epoch = epoch(),
                                                     .candidate = options_.self,
                                                     .voterDirectory = voter.directory,
                                                     .end = log_.end(),
                                                     .isPreVote = isPreVote}});
  }
  scheduleRetry(now);
  countVotes(now);
}

void QuorumCore::countVotes(TimePoint now) {
  if (isMajority(granted_.size())) {
    if (role_ == Role::Candidate) {
      becomeLeader(now);
      return;
    }
    if (now >= yieldsUntil_) {
      becomeCandidate(now);
      return;
    }
    retryAt_ = std::min(retryAt_, yieldsUntil_);
  }
  // After losing, wait a random time to avoid repeating the split vote.
  const bool isLost =
      role_ == Role::Candidate && !isMajority(log_.voters().size() - rejected_.size() - unreachable_.size());
  if (isLost) deadline_ = std::min(deadline_, now + randomUpTo(options_.retryBackoff * 4));
}

void QuorumCore::onResponse(std::int32_t from, const VoteRequest& request, const VoteResponse& response,
                            TimePoint now) {
  if (!response.isGranted) {
    if (maybeTransition(response.known, now)) return;
  }
  const Role requestingRole = request.isPreVote ? Role::Prospective : Role::Candidate;
  if (role_ != requestingRole || request.epoch != epoch()) return;
  awaited_.erase(from);
  unreachable_.erase(from);
  if (response.isGranted)
    granted_.insert(from);
  else
    rejected_.insert(from);
  countVotes(now);
}

EpochResponse QuorumCore::onBeginEpoch(const BeginEpochRequest& request, TimePoint now) {
  const Leadership& announced = request.leadership;
  if (const ErrorCode error = checkSender(announced.leaderId, announced.epoch); error != ErrorCode::None)
    return {error, leadership()};
  const bool contradictsKnownLeader =
      announced.epoch == epoch() && state_.leaderId != -1 && state_.leaderId != announced.leaderId;
  if (contradictsKnownLeader) return {ErrorCode::InvalidRequest, leadership()};  // an epoch has one leader
  if (role_ != Role::Follower || announced.epoch != epoch()) becomeFollower(announced, now);
  return {ErrorCode::None, leadership()};
}

EpochResponse QuorumCore::onEndEpoch(const EndEpochRequest& request, TimePoint now) {
  const Leadership& announced = request.leadership;
  if (const ErrorCode error = checkSender(announced.leaderId, announced.epoch); error != ErrorCode::None)
    return {error, leadership()};
  if (announced.epoch == epoch() && (role_ != Role::Follower || announced.leaderId != state_.leaderId))
    return {ErrorCode::None, leadership()};
  if (announced.epoch > epoch()) {
    becomeUnattached(announced.epoch, now);
  } else {
    transitionTo(Role::Unattached, state_);
  }
  const auto& successors = request.successors;
  const auto rank = std::find(successors.begin(), successors.end(), options_.self.id) - successors.begin();
  waitForElection(now + options_.retryBackoff * std::min(rank, std::ssize(log_.voters())), now);
  return {ErrorCode::None, leadership()};
}

void QuorumCore::onResponse(std::int32_t, const EpochResponse& response, TimePoint now) {
  (void)maybeTransition(response.known, now);
}

void QuorumCore::onNoResponse(std::int32_t from, const Request& request, bool isRefused, TimePoint now) {
  if (const auto* vote = std::get_if<VoteRequest>(&request)) {
    const Role requestingRole = vote->isPreVote ? Role::Prospective : Role::Candidate;
    if (role_ != requestingRole || vote->epoch != epoch()) return;
    awaited_.erase(from);
    if (isRefused && !rejected_.contains(from) && !unreachable_.contains(from)) {
      unreachable_.insert(from);
      countVotes(now);
    }
    return;
  }
  const auto* fetch = std::get_if<FetchRequest>(&request);
  const auto* chunk = std::get_if<SnapshotRequest>(&request);
  const bool isAwaitedFetch = fetch != nullptr && fetch->epoch == epoch() && isFetching_;
  const bool isAwaitedChunk = chunk != nullptr && chunk->epoch == epoch() && *chunk == awaitedChunk_;
  if (role_ != Role::Follower || from != state_.leaderId) return;
  if (!isAwaitedFetch && !isAwaitedChunk) return;
  isFetching_ = false;
  awaitedChunk_.reset();
  if (isRefused && isElectable()) {
    becomeProspective(now);  // the leader's process has ended
    return;
  }
  if (isRefused) becomeUnattached(epoch(), now);
  scheduleRetry(now);
}

// --- leader ----------------------------------------------------------------------------------------------------------

const ReplicaProgress* QuorumCore::progressOf(const Voter& voter) const {
  const auto found = progress_.find(voter.id);
  return found != progress_.end() && voter.matches(found->second.key) ? &found->second : nullptr;
}

/// Returns null for a reader that is not tracked.
ReplicaProgress* QuorumCore::track(const ReplicaKey& key, TimePoint now) {
  if (key.id < 0 || key.id == options_.self.id) return nullptr;
  std::erase_if(progress_, [&](const auto& entry) {
    return entry.second.lastFetch < now - kObserverSession && !voterSet().contains(entry.second.key);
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
  if (response.error != ErrorCode::None) return response;
  ReplicaProgress* replica = track(request.replica, now);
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
  KLAMM_CHECK(role_ == Role::Follower);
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
  scheduleRetry(now);
  discoverLeader();
}

void QuorumCore::discoverLeader() {
  std::vector<std::int32_t> peers;
  for (const Voter& voter : log_.voters())
    if (voter.id != options_.self.id) peers.push_back(voter.id);
  for (std::size_t i = 1; i <= options_.bootstrapServers; ++i) peers.push_back(-static_cast<std::int32_t>(i));
  // The peer may be the leader, which would take this fetch as confirmation that our log is durable.
  if (peers.empty() || log_.durableEnd() != log_.end().offset) return;
  const std::int32_t peer = peers[random_.below(peers.size())];
  actions_.emplace_back(
      Send{peer, FetchRequest{.replica = fetchKey(), .epoch = epoch(), .end = log_.end(), .highWatermark = -1}});
}

void QuorumCore::onResponse(std::int32_t from, const FetchRequest& request, FetchResponse response, TimePoint now) {
  if (maybeTransition(response.known, now)) return;
  if (role_ != Role::Follower || request.epoch != epoch() || from != state_.leaderId || !isFetching_) return;
  isFetching_ = false;
  if (response.error != ErrorCode::None || request.end != log_.end()) {
    scheduleRetry(now);
    return;
  }
  retries_ = 0;
  if (!hasFetched_) {
    hasFetched_ = true;
    firstFetchedAt_ = now;
    lastFetchedAt_ = now;
  }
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
  scheduleRetry(now);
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

// --- changes of the voters (KIP-853) ---------------------------------------------------------------------------------

/// Two consecutive sets differ in one voter, so their majorities overlap.
Status QuorumCore::checkVoterChange() const {
  if (!isLeader()) return fail(ErrorCode::NotLeaderOrFollower);
  // An earlier leader's uncommitted voter change may still be in some replica's log. Once this epoch has committed a
  // record, that change can no longer take effect.
  if (highWatermark_ <= epochStart_) return fail(ErrorCode::RequestTimedOut, "the new leader has not committed yet");
  if (highWatermark_ <= voterSet().offset) return fail(ErrorCode::RequestTimedOut, "the voters are still changing");
  return {};
}

Result<VoterSet> QuorumCore::withVoterAdded(const Voter& voter, TimePoint now) const {
  KLAMM_TRY(checkVoterChange());
  KLAMM_TRY(checkVoter(voter));
  VoterSet next = voterSet();
  KLAMM_TRY(checkDynamic(next));
  if (next.find(voter.id) != nullptr)
    return fail(ErrorCode::DuplicateVoter, fmt::format("The voter id for {} is already part of the set of voters {}.",
                                                       describe(voter.key()), describe(next)));
  // The new voter must be caught up, because further commits may depend on it.
  const ReplicaProgress* replica = progressOf(voter);
  if (replica == nullptr || !replica->lastCaughtUp || now - *replica->lastCaughtUp > options_.fetchTimeout / 2)
    return fail(ErrorCode::RequestTimedOut,
                fmt::format("node {} with directory {} has not caught up with the metadata log: start it first",
                            voter.id, voter.directory.toString()));
  next.voters.push_back(voter);
  std::sort(next.voters.begin(), next.voters.end(), [](const Voter& a, const Voter& b) { return a.id < b.id; });
  return next;
}

Result<VoterSet> QuorumCore::withVoterRemoved(const ReplicaKey& voter) const {
  KLAMM_TRY(checkVoterChange());
  if (voter.id < 0 || voter.directory.isZero())
    return fail(ErrorCode::InvalidRequest, "a voter needs a node id and a directory id");
  VoterSet next = voterSet();
  KLAMM_TRY(checkDynamic(next));
  if (!next.contains(voter) || next.voters.size() == 1)
    return fail(ErrorCode::VoterNotFound,
                fmt::format("Cannot remove voter {} from the set of voters {}", describe(voter), describe(next)));
  std::erase_if(next.voters, [&](const Voter& other) { return other.id == voter.id; });
  return next;
}

Result<VoterSet> QuorumCore::withVoterUpdated(const Voter& voter) const {
  KLAMM_TRY(checkVoterChange());
  VoterSet next = voterSet();
  KLAMM_TRY(checkDynamic(next));
  KLAMM_TRY(checkVoter(voter));
  if (!next.contains(voter.key())) return fail(ErrorCode::VoterNotFound);
  std::replace_if(
      next.voters.begin(), next.voters.end(), [&](const Voter& other) { return other.id == voter.id; }, voter);
  return next;
}

Result<VoterSet> QuorumCore::withDynamicVoters() const {
  KLAMM_TRY(checkVoterChange());
  VoterSet next = voterSet();
  next.kraftVersion = kDynamicVoters;
  for (Voter& voter : next.voters) {
    const ReplicaProgress* replica = progressOf(voter);
    if (voter.id != options_.self.id && replica == nullptr)
      return fail(ErrorCode::InvalidRequest,
                  fmt::format("voter {} has not fetched from this leader: start it first", voter.id));
    voter.directory = replica != nullptr ? replica->key.directory : options_.self.directory;
    KLAMM_TRY(checkVoter(voter));
  }
  return next;
}

void QuorumCore::onVotersAppended(TimePoint now) {
  announce(now);
  advanceHighWatermark();
}

}  // namespace klamm::broker::raft
