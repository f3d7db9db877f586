#include "raft/quorum_core.h"

#include <algorithm>
#include <utility>

#include "base/backoff.h"
#include "base/check.h"

// Roles and elections. Replication is in quorum_replication.cc.
namespace klamm::broker::raft {
namespace {

/// How long to defer to another candidate, in retry backoffs. It needs time to persist its vote and request ours.
constexpr int kYieldBackoffs = 10;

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

Duration QuorumCore::backoff() const {
  return ExponentialBackoff{options_.retryBackoff, options_.electionBackoffMax}.after(retries_ + 1);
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
  bool isAnnounced = true, isPersisted = state == state_;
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
  hasFetched_ = isFetching_ = false;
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
  waitForElection(now + options_.electionTimeout + randomUpTo(options_.electionTimeout), now);
}

/// Observers look for the leader instead of starting an election.
void QuorumCore::waitForElection(TimePoint until, TimePoint now) {
  deadline_ = isElectable() ? until : TimePoint::max();
  retryAt_ = isElectable() ? until : now;
}

void QuorumCore::becomeProspective(TimePoint now) {
  transitionTo(Role::Prospective, state_);
  if (isVoter()) granted_.insert(options_.self.id);
  deadline_ = now + options_.electionTimeout + randomUpTo(options_.electionTimeout);
  requestVotes(now);
}

void QuorumCore::becomeCandidate(TimePoint now) {
  if (epoch() == INT32_MAX) {
    actions_.emplace_back(FatalError{Error(ErrorCode::KafkaStorageError, "the quorum has reached the largest epoch")});
    return;
  }
  transitionTo(Role::Candidate, {.leaderEpoch = epoch() + 1, .voted = options_.self, .voters = state_.voters});
  if (isVoter()) granted_.insert(options_.self.id);
  deadline_ = now + options_.electionTimeout + randomUpTo(options_.electionTimeout);
  requestVotes(now);
}

void QuorumCore::becomeLeader(TimePoint now) {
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
  waitForElection(now + options_.electionTimeout + randomUpTo(options_.electionTimeout), now);
}

// --- events ----------------------------------------------------------------------------------------------------------

void QuorumCore::start(TimePoint now) {
  const bool isAlone = isSoleVoter();
  if (state_.leaderId == options_.self.id && !isAlone) {
    // The followers may still consider this node the leader, but it may have lost unsynced records, so it must resign.
    becomeResigned(now);
    waitForElection(now + options_.retryBackoff, now);
  } else if (state_.leaderId != -1 && !isAlone) {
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
      if (now >= deadline_ && isElectable()) {
        becomeProspective(now);
        return;
      }
      if (now >= retryAt_ && !isElectable()) searchForLeader(now);
      return;
    case Role::Prospective:
      if (now >= deadline_) {
        if (options_.bootstrapServers > 0) discoverLeader();  // the voters that it knows may have been replaced
        // Other nodes may still be in contact with the leader.
        if (state_.leaderId != -1 && state_.leaderId != options_.self.id) {
          becomeFollower({state_.leaderId, epoch()}, now);
          return;
        }
        becomeProspective(now);
        return;
      }
      if (now >= retryAt_) requestVotes(now);
      return;
    case Role::Candidate:
      if (now >= deadline_) {
        becomeProspective(now);
        return;
      }
      if (now >= retryAt_) requestVotes(now);
      return;
    case Role::Leader:
      if (!isElectable()) {
        becomeResigned(now);
        return;
      }
      if (!hasMajorityOfFetches(now)) {
        becomeResigned(now);
        return;
      }
      if (now >= retryAt_) announce(now);
      return;
    case Role::Follower:
      if (now >= deadline_) {
        isElectable() ? becomeProspective(now) : becomeUnattached(epoch(), now);
        return;
      }
      if (now >= retryAt_) fetch();
      return;
  }
}

void QuorumCore::resign(TimePoint now) {
  if (role_ == Role::Leader) becomeResigned(now);
}

/// Applies another node's view of the leadership. Returns true if our role changed, which makes its response obsolete.
bool QuorumCore::maybeTransition(const Leadership& known, TimePoint now) {
  if (known.epoch < epoch() || !isCredibleEpoch(known.epoch, epoch())) return false;
  const bool names = known.leaderId >= 0 && known.leaderId != options_.self.id;
  if (known.epoch > epoch()) {
    if (names)
      becomeFollower(known, now);
    else
      becomeUnattached(known.epoch, now);
    return true;
  }
  if (!names || role_ == Role::Follower || role_ == Role::Leader) return false;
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
  if (!ReplicaKey{request.voterId < 0 ? options_.self.id : request.voterId, request.voterDirectory}.matches(
          options_.self))
    return rejected(ErrorCode::InvalidVoterKey);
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
    waitForElection(now + options_.electionTimeout + randomUpTo(options_.electionTimeout), now);
  }
  return {.known = leadership(), .isGranted = true};
}

void QuorumCore::requestVotes(TimePoint now) {
  const bool isPreVote = role_ == Role::Prospective;
  for (const Voter& voter : log_.voters()) {
    const bool hasResponded = granted_.contains(voter.id) || (!isPreVote && rejected_.contains(voter.id));
    if (voter.id == options_.self.id || hasResponded || !awaited_.insert(voter.id).second) continue;
    actions_.emplace_back(Send{voter.id, VoteRequest{.epoch = epoch(),
                                                     .candidate = options_.self,
                                                     .voterDirectory = voter.directory,
                                                     .end = log_.end(),
                                                     .isPreVote = isPreVote}});
  }
  retryAt_ = now + backoff();
  ++retries_;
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
  if (!response.isGranted && maybeTransition(response.known, now)) return;
  const Role sender = request.isPreVote ? Role::Prospective : Role::Candidate;
  if (role_ != sender || request.epoch != epoch()) return;
  awaited_.erase(from);
  unreachable_.erase(from);
  (response.isGranted ? granted_ : rejected_).insert(from);
  countVotes(now);
}

EpochResponse QuorumCore::onBeginEpoch(const BeginEpochRequest& request, TimePoint now) {
  const Leadership& announced = request.leadership;
  if (const ErrorCode error = checkSender(announced.leaderId, announced.epoch); error != ErrorCode::None)
    return {error, leadership()};
  const bool isOther = announced.epoch == epoch() && state_.leaderId != -1 && state_.leaderId != announced.leaderId;
  if (isOther) return {ErrorCode::InvalidRequest, leadership()};  // an epoch has one leader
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
  const auto place = std::find(successors.begin(), successors.end(), options_.self.id) - successors.begin();
  waitForElection(now + options_.retryBackoff * std::min(place, std::ssize(log_.voters())), now);
  return {ErrorCode::None, leadership()};
}

void QuorumCore::onResponse(std::int32_t, const EpochResponse& response, TimePoint now) {
  (void)maybeTransition(response.known, now);
}

void QuorumCore::onNoResponse(std::int32_t from, const Request& request, bool isRefused, TimePoint now) {
  if (const auto* vote = std::get_if<VoteRequest>(&request)) {
    const Role sender = vote->isPreVote ? Role::Prospective : Role::Candidate;
    if (role_ != sender || vote->epoch != epoch()) return;
    awaited_.erase(from);
    if (isRefused && !rejected_.contains(from) && unreachable_.insert(from).second) countVotes(now);
    return;
  }
  const auto* fetch = std::get_if<FetchRequest>(&request);
  const auto* chunk = std::get_if<SnapshotRequest>(&request);
  const std::int32_t sentIn = fetch != nullptr ? fetch->epoch : chunk != nullptr ? chunk->epoch : -1;
  if (role_ != Role::Follower || sentIn != epoch() || from != state_.leaderId) return;
  if (chunk != nullptr ? *chunk != awaitedChunk_ : !isFetching_) return;
  isFetching_ = false;
  awaitedChunk_.reset();
  if (isRefused && isElectable()) {
    becomeProspective(now);  // the leader's process has ended
    return;
  }
  if (isRefused) becomeUnattached(epoch(), now);
  retryAt_ = now + backoff();
  ++retries_;
}

}  // namespace klamm::broker::raft
