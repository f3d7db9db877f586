// Makes all decisions of one replica of the metadata log: it votes, leads or follows, and advances the high watermark.
// It corresponds to Java's KafkaRaftClient, QuorumState and LeaderState: KIP-595, with snapshots (KIP-630), voter
// changes (KIP-853) and pre-votes (KIP-996). It runs on the broker's loop, and RaftDriver performs its actions.
//
// An observer replicates the log but is not a voter. A node abstains after it has lost votes or records: it then
// neither votes nor leads, and fetches without its id. A pre-vote asks whether an election could succeed, without
// raising the epoch. Each role has two timers: it times out at deadline_, and sends its requests again at retryAt_.
// "The paper" is Ongaro and Ousterhout's extended Raft paper, and "the thesis" is Ongaro's dissertation.
//
// Invariants:
// - The epoch never decreases, and a node votes for at most one candidate in it. So an epoch has at most one leader.
// - A new epoch, vote or leader is persisted before any message that depends on it is sent.
// - A node counts towards a commit only with records that are on its disk.
// - The high watermark never decreases, and the log is never truncated below it.
// - The newest voter set in the log applies, even if it is uncommitted.
// - A response may arrive after any number of role changes, so it is checked against the current role and epoch.

#include "raft/quorum_core.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "base/backoff.h"
#include "base/check.h"
#include "base/format.h"
#include "log/segment.h"

namespace klamm::broker::raft {
namespace {

/// How long to defer to another candidate, in retry backoffs. It needs time to persist its vote and request ours.
constexpr int kYieldBackoffs = 10;

constexpr TimePoint kNever = TimePoint::max();
/// The leader forgets an observer that has not fetched for this long, as Java's LeaderState does.
constexpr auto kObserverSession = std::chrono::minutes(5);
/// Limits the leader's memory, because a Fetch may name any replica id.
constexpr std::size_t kMaxObservers = 10'000;

[[nodiscard]] std::string describe(const ReplicaKey& key) {
  return formatted("ReplicaKey(id={}, directoryId={})", key.id, key.directory.toString());
}

[[nodiscard]] std::string describe(const VoterSet& set) {
  std::vector<std::string> keys;
  for (const Voter& voter : set.voters) keys.push_back(describe(voter.key()));
  return formatted("[{}]", joinedWith(keys, ", "));
}

[[nodiscard]] Status checkDynamic(const VoterSet& set) {
  if (set.isDynamic()) return {};
  return fail(ErrorCode::UnsupportedVersion,
              "the voters are static: run 'klamm features upgrade --feature kraft.version=1' first");
}

[[nodiscard]] Status checkVoter(const Voter& voter) {
  constexpr std::size_t kMaxListeners = 100;
  // A zero directory id matches every disk, so a voter that has lost its disk would still count.
  if (voter.id < 0 || voter.directory.isZero())
    return fail(ErrorCode::InvalidRequest, "a voter needs a node id and a directory id");

  // The other voters take the address from the log. They could not request the vote of a node without one.
  const auto isUsable = [](const VoterListener& listener) { return !listener.host.empty() && listener.port != 0; };
  const auto& listeners = voter.listeners;
  if (listeners.empty() || listeners.size() > kMaxListeners ||
      !std::all_of(listeners.begin(), listeners.end(), isUsable))
    return fail(
        ErrorCode::InvalidRequest,
        formatted("voter {} needs 1 to {} controller listeners, each with a host and a port", voter.id, kMaxListeners));

  // The voter must be able to read the voter set from the log.
  if (voter.minVersion > kDynamicVoters || voter.maxVersion < kDynamicVoters)
    return fail(ErrorCode::InvalidRequest, formatted("voter {} does not support kraft.version 1", voter.id));
  return {};
}

}  // namespace

QuorumCore::QuorumCore(const Options& options, const QuorumLog& log, const ElectionState& persisted, Random& random)
    : options_(options), log_(log), random_(random), state_(persisted), highWatermark_(log.start().offset) {
  // The log may have a later epoch than quorum-state, if that file was lost or damaged. The file's leader and vote
  // then belong to an old epoch. Java's QuorumState also starts in the log's epoch.
  if (log.end().epoch > state_.leaderEpoch) {
    state_.leaderEpoch = log.end().epoch;
    state_.leaderId = -1;
    state_.voted = {};
  }
}

bool QuorumCore::isVoter() const { return voterSet().contains(options_.self); }

/// A removed voter may lead until its removal is committed (thesis, 4.2.2). It may be the only node with the newest
/// log, and would then refuse its vote to all others, so that nobody is elected.
bool QuorumCore::isElectable() const {
  // A node without the controller role never leads, even if the voter set lists it.
  if (!options_.isController || abstains()) return false;
  const std::int64_t changedAt = voterSet().offset;
  return isVoter() || (changedAt >= highWatermark_ && log_.voterHistory().before(changedAt).contains(options_.self));
}

bool QuorumCore::isMajority(std::size_t count) const { return count * 2 > log_.voters().size(); }

/// The timeout is random, so that the voters rarely start their elections at the same time (paper, 5.2).
TimePoint QuorumCore::electionDeadline(TimePoint now) {
  return now + options_.electionTimeout + randomUpTo(options_.electionTimeout);
}

void QuorumCore::scheduleRetry(TimePoint now) {
  ++retries_;
  retryAt_ = now + ExponentialBackoff{options_.retryBackoff, options_.electionBackoffMax}.after(retries_);
}

TimePoint QuorumCore::nextTick() const noexcept {
  // A leader whose removal is committed must resign at once, so it returns a time in the past.
  return isLeader() && !isElectable() ? leaderSince_ : std::min(deadline_, retryAt_);
}

// --- roles -----------------------------------------------------------------------------------------------------------

void QuorumCore::transitionTo(Role role, const ElectionState& state) {
  KLAMM_CHECK(state.leaderEpoch >= epoch());
  KLAMM_CHECK(state.leaderEpoch > epoch() || state_.voted.id == -1 || state.voted == state_.voted);
  const Leadership before = leadership();

  // One event can cause several transitions, as when a vote request also raises the epoch. Take back the last one's
  // Persist and LeaderChanged if they are still at the end of the queue. The node then waits for the disk only once.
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
  // For a new leader, becomeLeader() adds LeaderChanged after the epoch's first record, because the listener may append
  // at once.
  if ((!isAnnounced || leadership() != before) && role != Role::Leader)
    actions_.emplace_back(LeaderChanged{leadership()});
}

void QuorumCore::becomeUnattached(std::int32_t epoch, TimePoint now) {
  ElectionState state = state_;
  // The vote and the leader are forgotten only in a new epoch. Otherwise the node could vote twice in this one.
  if (epoch != state.leaderEpoch) state = {.leaderEpoch = epoch, .voters = state_.voters};
  transitionTo(Role::Unattached, state);
  waitForElection(electionDeadline(now), now);
}

/// A node that cannot be elected never times out. It starts to search for the leader at once instead.
void QuorumCore::waitForElection(TimePoint until, TimePoint now) {
  deadline_ = isElectable() ? until : TimePoint::max();
  retryAt_ = isElectable() ? until : now;
}

/// Requests pre-votes first (KIP-996; thesis, 9.6). Otherwise a node that is cut off would raise its epoch at each
/// timeout, and depose a healthy leader when it returns.
void QuorumCore::becomeProspective(TimePoint now) {
  transitionTo(Role::Prospective, state_);
  // A removed voter may run for election, but its own vote does not count.
  if (isVoter()) granted_.insert(options_.self.id);
  deadline_ = electionDeadline(now);
  requestVotes(now);
}

void QuorumCore::becomeCandidate(TimePoint now) {
  // The next epoch would overflow.
  if (epoch() == INT32_MAX) {
    actions_.emplace_back(FatalError{Error(ErrorCode::KafkaStorageError, "the quorum has reached the largest epoch")});
    return;
  }

  transitionTo(Role::Candidate, {.leaderEpoch = epoch() + 1, .voted = options_.self, .voters = state_.voters});
  // As in becomeProspective(), a removed voter's own vote does not count.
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

  // The leader appends a record at once, because earlier epochs' records cannot commit without one of its own.
  epochStart_ = log_.end().offset;
  leaderSince_ = now;
  actions_.emplace_back(AppendLeaderChange{epoch(), granted});
  actions_.emplace_back(LeaderChanged{leadership()});
  announce(now);
}

void QuorumCore::becomeFollower(const Leadership& known, TimePoint now) {
  KLAMM_CHECK(known.leaderId >= 0 && known.leaderId != options_.self.id);
  ElectionState state = state_;
  // Keep the vote within an epoch, as in becomeUnattached().
  if (known.epoch != state.leaderEpoch) state = {.leaderEpoch = known.epoch, .voters = state_.voters};
  state.leaderId = known.leaderId;
  transitionTo(Role::Follower, state);
  deadline_ = now + options_.fetchTimeout;
  fetch();
}

void QuorumCore::becomeResigned(TimePoint now) {
  KLAMM_CHECK(state_.leaderId == options_.self.id);
  // Only voters can be successors. Those with the longest logs come first, because they are the most likely to win.
  std::vector<ReplicaProgress> others;
  for (const auto& [id, replica] : progress_)
    if (voterSet().contains(replica.key)) others.push_back(replica);
  std::stable_sort(others.begin(), others.end(), [](const auto& a, const auto& b) { return a.end > b.end; });
  EndEpochRequest request{.leadership = {options_.self.id, epoch()}};
  for (const ReplicaProgress& replica : others) request.successors.push_back(replica.key.id);

  // EndQuorumEpoch saves the voters from waiting for their fetch timeout (KIP-595).
  transitionTo(Role::Resigned, state_);
  for (const Voter& voter : log_.voters()) {
    if (voter.id != options_.self.id) actions_.emplace_back(Send{voter.id, request});
  }
  waitForElection(electionDeadline(now), now);
}

// --- events ----------------------------------------------------------------------------------------------------------

void QuorumCore::start(TimePoint now) {
  // A sole voter has nobody to notify or to follow. It elects itself in a new epoch, whatever quorum-state says.
  const bool isOnlyVoter = isSoleVoter();
  if (state_.leaderId == options_.self.id && !isOnlyVoter) {
    // A restarted leader must not continue its epoch: it may have lost unsynced records that followers have, and would
    // write different ones with the same offsets and epoch. Java's QuorumState also starts as resigned.
    becomeResigned(now);
    waitForElection(now + options_.retryBackoff, now);
  } else if (state_.leaderId != -1 && !isOnlyVoter) {
    // The leader from before the restart may still lead. If not, the fetch fails or names the new one.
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
      // An electable node waits for a leader until its deadline. Any other node has to search. Both tests of
      // isElectable() are only safeguards: waitForElection() has set the timers by it, and it cannot change in these
      // roles.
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
      // Go back to pre-votes, so that a candidate that cannot win does not keep raising the epoch (KIP-996).
      if (now >= deadline_)
        becomeProspective(now);
      else if (now >= retryAt_)
        requestVotes(now);
      return;

    case Role::Leader:
      // A leader stops being electable when its removal from the voters is committed. One that is cut off must resign
      // too, or brokers would keep sending it changes that cannot commit (thesis, 6.2).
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
  // This node's voter set may be so old that none of its voters remains. Only a bootstrap server can then name the
  // leader.
  if (options_.bootstrapServers > 0) discoverLeader();

  // The pre-vote may have failed because the others are still in contact with the leader, so try that leader again
  // (KIP-996). A node that led this epoch itself has no leader to return to.
  if (state_.leaderId != -1 && state_.leaderId != options_.self.id)
    becomeFollower({state_.leaderId, epoch()}, now);
  else
    becomeProspective(now);
}

void QuorumCore::onFetchTimeout(TimePoint now) {
  // An observer cannot replace a silent leader. It asks the voters who leads now.
  if (isElectable())
    becomeProspective(now);
  else
    becomeUnattached(epoch(), now);
}

void QuorumCore::resign(TimePoint now) {
  // Every node calls this when it shuts down, whatever its role.
  if (role_ == Role::Leader) becomeResigned(now);
}

/// Applies another node's view of the leadership. Returns true if our role changed, which makes its response obsolete.
bool QuorumCore::maybeTransition(const Leadership& known, TimePoint now) {
  // An earlier epoch is out of date. An impossibly high one would use up the epochs and so end all elections.
  if (known.epoch < epoch() || !isCredibleEpoch(known.epoch, epoch())) return false;

  // Others may still name this node after it has resigned or restarted. It must not follow itself.
  const bool namesOtherLeader = known.leaderId >= 0 && known.leaderId != options_.self.id;
  if (known.epoch > epoch()) {
    if (namesOtherLeader)
      becomeFollower(known, now);
    else
      becomeUnattached(known.epoch, now);
    return true;
  }

  // In the same epoch, only the leader's id can be news, and a follower or a leader already has it.
  if (!namesOtherLeader || role_ == Role::Follower || role_ == Role::Leader) return false;
  // This node has just lost contact with that leader, and the other node has not noticed yet. Following the leader
  // again would abandon the pre-vote, and delay the election.
  if (role_ == Role::Prospective && state_.leaderId == known.leaderId) return false;
  becomeFollower(known, now);
  return true;
}

// --- votes -----------------------------------------------------------------------------------------------------------

ErrorCode QuorumCore::checkSender(std::int32_t sender, std::int32_t requested) const {
  if (requested < epoch()) return ErrorCode::FencedLeaderEpoch;
  // No correct peer has a negative id or ours. The sender need not be a known voter, because this node's voter set may
  // be out of date (thesis, 4.1).
  if (sender < 0 || sender == options_.self.id) return ErrorCode::InvalidRequest;
  // Epochs never decrease, so one request with a huge epoch would end all elections. Apache Kafka has no such limit.
  return isNearEpoch(requested, epoch()) ? ErrorCode::None : ErrorCode::UnknownLeaderEpoch;
}

bool QuorumCore::mayGrant(const VoteRequest& request) const {
  // This node may have forgotten a vote in this epoch, or records that the candidate must have.
  if (abstains()) return false;
  // A candidate with an older log may lack committed records (paper, 5.4.1). The epoch is compared before the offset.
  if (request.end < log_.end()) return false;
  // While the leader is alive, a node with a bad link must not depose it (KIP-996). A follower knows that only once the
  // leader has responded. Otherwise the followers of a dead leader could reject each other's pre-votes forever.
  if (request.isPreVote) return role_ != Role::Leader && (role_ != Role::Follower || !hasFetched_);
  // One vote in each epoch. The same candidate gets it again, because the response may have been lost.
  if (state_.voted.id != -1) return state_.voted.matches(request.candidate);
  // An epoch that has had a leader must not get a second one.
  return state_.leaderId == -1;
}

VoteResponse QuorumCore::onVote(const VoteRequest& request, TimePoint now) {
  const auto rejected = [this](ErrorCode error) { return VoteResponse{.error = error, .known = leadership()}; };
  if (const ErrorCode error = checkSender(request.candidate.id, request.epoch); error != ErrorCode::None)
    return rejected(error);
  // A log cannot end at a negative offset or epoch, or in an epoch after the candidate's own. The latter would look
  // newer than all other logs, and get every vote.
  if (request.end.offset < 0 || request.end.epoch < 0 || request.end.epoch > request.epoch)
    return rejected(ErrorCode::InvalidRequest);
  // The address may now belong to a different node or disk than the intended voter, whose vote the candidate would
  // count (KIP-853). Version 0 of the request names no voter.
  const ReplicaKey intended{.id = request.voterId < 0 ? options_.self.id : request.voterId,
                            .directory = request.voterDirectory};
  if (!intended.matches(options_.self)) return rejected(ErrorCode::InvalidVoterKey);

  // Adopt a later epoch even if the vote is then refused (paper, 5.1).
  if (request.epoch > epoch()) becomeUnattached(request.epoch, now);
  if (!mayGrant(request)) {
    // There is no leader, and this node has a newer log than the candidate, which may be unable to win. Start an
    // election soon, or the quorum would stay without a leader for a whole election timeout. A node that cannot be
    // elected must get no deadline, because tick() would never clear it.
    if (role_ == Role::Unattached && request.end < log_.end() && isElectable())
      deadline_ = std::min(deadline_, now + randomUpTo(options_.retryBackoff * 2));
    return rejected(ErrorCode::None);
  }

  // A pre-vote promises nothing, so only a real vote is persisted, and only the first time that it is granted.
  if (request.isPreVote) {
    // If two nodes request pre-votes at the same time, both could become candidates and split the vote. So the one with
    // the older log waits, or the one with the higher id if the logs are equal.
    if (role_ == Role::Prospective && (log_.end() < request.end || request.candidate.id < options_.self.id))
      yieldsUntil_ = now + options_.retryBackoff * kYieldBackoffs;
  } else if (state_.voted.id == -1) {
    ElectionState state = state_;
    state.voted = request.candidate;
    transitionTo(Role::Unattached, state);
    // Restart the timeout, to give the candidate time to win.
    waitForElection(electionDeadline(now), now);
  }
  return {.known = leadership(), .isGranted = true};
}

void QuorumCore::requestVotes(TimePoint now) {
  KLAMM_CHECK(role_ == Role::Prospective || role_ == Role::Candidate);
  const bool isPreVote = role_ == Role::Prospective;
  for (const Voter& voter : log_.voters()) {
    // A rejected vote is final for the epoch. A rejected pre-vote is requested again, because the voter may notice at
    // any moment that the leader is gone.
    const bool hasResponded = granted_.contains(voter.id) || (!isPreVote && rejected_.contains(voter.id));
    // Each voter gets one request at a time, or retries would pile up for a slow one.
    if (voter.id == options_.self.id || hasResponded || awaited_.contains(voter.id)) continue;

    awaited_.insert(voter.id);
    actions_.emplace_back(Send{voter.id, VoteRequest{.epoch = epoch(),
                                                     .candidate = options_.self,
                                                     .voterDirectory = voter.directory,
                                                     .end = log_.end(),
                                                     .isPreVote = isPreVote}});
  }

  scheduleRetry(now);
  // A sole voter already has its majority, and will get no response.
  countVotes(now);
}

void QuorumCore::countVotes(TimePoint now) {
  KLAMM_CHECK(role_ == Role::Prospective || role_ == Role::Candidate);
  if (isMajority(granted_.size())) {
    if (role_ == Role::Candidate) {
      becomeLeader(now);
      return;
    }
    // The pre-vote has succeeded. If this node defers to another candidate (see onVote()), count again when that ends.
    if (now >= yieldsUntil_) {
      becomeCandidate(now);
      return;
    }
    retryAt_ = std::min(retryAt_, yieldsUntil_);
  }

  // The election is lost if the voters that may still grant their vote are no majority. Try again soon instead of
  // waiting for the timeout, but after a random delay, so that the split vote does not repeat. A pre-vote is never lost
  // in this way, because a voter that has rejected it is asked again.
  const bool isLost =
      role_ == Role::Candidate && !isMajority(log_.voters().size() - rejected_.size() - unreachable_.size());
  if (isLost) deadline_ = std::min(deadline_, now + randomUpTo(options_.retryBackoff * 4));
}

void QuorumCore::onResponse(std::int32_t from, const VoteRequest& request, const VoteResponse& response,
                            TimePoint now) {
  // Only a rejection can bring news. A voter that grants a pre-vote may still name the leader that it has lost, and
  // following that leader would abandon the election.
  if (!response.isGranted) {
    if (maybeTransition(response.known, now)) return;
  }

  // A late pre-vote must not count as a vote, nor a vote from an earlier epoch as one in this epoch. Either could elect
  // a second leader.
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

  // An epoch has one leader, so a request that names a second one is invalid.
  const bool contradictsKnownLeader =
      announced.epoch == epoch() && state_.leaderId != -1 && state_.leaderId != announced.leaderId;
  if (contradictsKnownLeader) return {ErrorCode::InvalidRequest, leadership()};
  // The leader repeats its announcement. Following it again would discard the fetch or snapshot that is under way.
  if (role_ != Role::Follower || announced.epoch != epoch()) becomeFollower(announced, now);
  return {ErrorCode::None, leadership()};
}

EpochResponse QuorumCore::onEndEpoch(const EndEpochRequest& request, TimePoint now) {
  const Leadership& announced = request.leadership;
  if (const ErrorCode error = checkSender(announced.leaderId, announced.epoch); error != ErrorCode::None)
    return {error, leadership()};

  // Within the epoch, only the leader's followers need to react. Any other node is already waiting for a leader or
  // running for election, and a late request must not interrupt that.
  if (announced.epoch == epoch() && (role_ != Role::Follower || announced.leaderId != state_.leaderId))
    return {ErrorCode::None, leadership()};
  if (announced.epoch > epoch()) {
    becomeUnattached(announced.epoch, now);
  } else {
    transitionTo(Role::Unattached, state_);
  }

  // The successors start their elections one after another, so that they do not split the vote (KIP-595). A node that
  // is not listed goes last. The number of voters limits the delay, however long the list is.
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
    // The request belongs to an election that is over.
    if (role_ != requestingRole || vote->epoch != epoch()) return;
    awaited_.erase(from);
    // A voter that is down will not vote, which may decide the election. After a timeout it still might. No voter may
    // be in both sets, because countVotes() subtracts both. A repeated refusal changes no count.
    if (isRefused && !rejected_.contains(from) && !unreachable_.contains(from)) {
      unreachable_.insert(from);
      countVotes(now);
    }
    return;
  }

  // Only the request that a follower is waiting for matters. The failure of an older one, or of one to another node,
  // says nothing about the current leader. The other requests are repeated by a timer, or not at all.
  const auto* fetch = std::get_if<FetchRequest>(&request);
  const auto* chunk = std::get_if<SnapshotRequest>(&request);
  const bool isAwaitedFetch = fetch != nullptr && fetch->epoch == epoch() && isFetching_;
  // The chunk's epoch and the role are tested only as safeguards. Only a follower sets awaitedChunk_ and isFetching_,
  // and every change of role or epoch clears them.
  const bool isAwaitedChunk = chunk != nullptr && chunk->epoch == epoch() && *chunk == awaitedChunk_;
  if (role_ != Role::Follower || from != state_.leaderId) return;
  if (!isAwaitedFetch && !isAwaitedChunk) return;

  isFetching_ = false;
  awaitedChunk_.reset();
  // A refused connection means that the leader's process has ended, so do not wait for the fetch timeout. isRefused
  // also covers an address that is unknown or has another node. A node that cannot be elected searches for a leader
  // instead.
  if (isRefused && isElectable()) {
    becomeProspective(now);
    return;
  }
  if (isRefused) becomeUnattached(epoch(), now);
  scheduleRetry(now);
}

// --- leader ----------------------------------------------------------------------------------------------------------

/// Returns null unless the voter has fetched in this epoch. A replica with its id but another directory does not count,
/// because that disk lacks the voter's records and votes (KIP-853).
const ReplicaProgress* QuorumCore::progressOf(const Voter& voter) const {
  const auto found = progress_.find(voter.id);
  return found != progress_.end() && voter.matches(found->second.key) ? &found->second : nullptr;
}

/// Returns the entry in which to record a replica's request, or null if the request must not be recorded.
ReplicaProgress* QuorumCore::track(const ReplicaKey& key, TimePoint now) {
  KLAMM_CHECK(isLeader());
  // A negative id is an anonymous reader, such as a node that abstains. The leader's own progress comes from its log.
  if (key.id < 0 || key.id == options_.self.id) return nullptr;

  // Observers come and go, so they expire and their number is limited. Voters are exempt: commits depend on them.
  std::erase_if(progress_, [&](const auto& entry) {
    return entry.second.lastFetch < now - kObserverSession && !voterSet().contains(entry.second.key);
  });
  // An id that is already tracked needs no new entry.
  if (progress_.size() >= kMaxObservers && !progress_.contains(key.id) && !voterSet().contains(key)) return nullptr;

  ReplicaProgress& replica = progress_[key.id];
  // A parked Fetch is checked again with its arrival time. It must not undo the progress of a later request.
  if (replica.lastFetch > now) return nullptr;
  if (replica.key == key) return &replica;
  // The id now comes with another directory, so its progress starts over. But a non-voter must not displace a voter
  // that is still fetching, or the leader could lose its majority.
  if (!voterSet().contains(key) && voterSet().contains(replica.key) && replica.lastFetch > now - options_.fetchTimeout)
    return nullptr;
  replica = {.key = key};
  return &replica;
}

/// Announces the leader to voters that are not fetching, because they may have restarted or missed the election. Java's
/// LeaderState uses the same interval.
void QuorumCore::announce(TimePoint now) {
  KLAMM_CHECK(isLeader());
  const Duration interval = options_.fetchTimeout / 2;
  for (const Voter& voter : log_.voters()) {
    if (voter.id == options_.self.id) continue;
    const ReplicaProgress* found = progressOf(voter);
    // The test of lastFetch for a value is only a safeguard: both callers of track() set it.
    const bool isFetching = found != nullptr && found->lastFetch && now - *found->lastFetch < interval;
    if (!isFetching) actions_.emplace_back(Send{voter.id, BeginEpochRequest{leadership(), voter.directory}});
  }

  // A sole voter has nobody to notify and cannot lose its majority. Any other leader needs no deadline either, because
  // tick() checks its majority before each announcement.
  retryAt_ = isSoleVoter() ? kNever : now + interval;
  deadline_ = kNever;
}

/// A leader without fetches from a majority may be cut off and already replaced. The limit of 1.5 fetch timeouts is
/// that of Java's LeaderState.
bool QuorumCore::hasMajorityOfFetches(TimePoint now) const {
  const TimePoint since = now - options_.fetchTimeout * 3 / 2;
  std::size_t count = 0;
  for (const Voter& voter : log_.voters()) {
    const ReplicaProgress* found = progressOf(voter);
    // A voter that has not fetched yet counts as if it had at the election. Otherwise a new leader could resign before
    // the voters have heard of it.
    const TimePoint last = found == nullptr ? leaderSince_ : found->lastFetch.value_or(leaderSince_);
    if (voter.matches(options_.self) || last > since) ++count;
  }
  // The test for no voters is only a safeguard: nobody is elected without voters, and the last one cannot be removed.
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

  // A replica needs the snapshot if the records that it lacks are deleted, or if its log diverges at or before our log
  // start (KIP-630). A log that starts at 0 has all records. Java has these rules in
  // ReplicatedLog.validateOffsetAndEpoch.
  const LogEnd start = log_.start();
  const bool isBefore = request.end.offset < start.offset || request.end.epoch < start.epoch;
  const bool divergesAtStart = request.end.offset == start.offset && request.end.epoch != start.epoch;
  if (start.offset > 0 && (isBefore || divergesAtStart)) {
    response.snapshot = log_.snapshot();
    return response;
  }

  // The replica has records that we lack if we never had its last epoch, or if that epoch ends earlier here. It must
  // truncate them before its offset may count towards a commit (KIP-595). An empty log cannot diverge.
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

/// A replica that is fetching a snapshot counts as alive. Otherwise a long transfer could cost the leader its majority.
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
  // Under steady appends, a healthy replica may never reach the current log end. If it has reached the log end as of
  // its previous fetch, it was caught up at that time. Java's LeaderState does the same.
  if (request.end.offset >= end)
    replica.lastCaughtUp = now;
  else if (replica.lastFetch && request.end.offset >= replica.endAtLastFetch)
    replica.lastCaughtUp = std::max(replica.lastCaughtUp.value_or(*replica.lastFetch), *replica.lastFetch);
  replica.end = request.end.offset;
  replica.lastFetch = now;
  replica.endAtLastFetch = end;
}

void QuorumCore::advanceHighWatermark() {
  // This is only a safeguard: every caller has checked that this node leads.
  if (role_ != Role::Leader) return;

  // Collect what each voter has on disk. The leader's unsynced records do not count, because a power loss would leave
  // them on less than a majority. A leader that has removed itself is not in the list.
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
  // This is only a safeguard: a leader's voter set is never empty.
  if (ends.empty()) return;

  std::sort(ends.begin(), ends.end(), std::greater<>());
  const std::int64_t majority = ends[ends.size() / 2];
  // A record of an earlier epoch may be on a majority and still be truncated by a later leader. It commits only
  // together with the first record of this epoch (paper, 5.4.2).
  if (majority > epochStart_) commitUpTo(majority);
}

void QuorumCore::commitUpTo(std::int64_t offset) {
  // A new leader may report a lower high watermark than the previous one, or -1.
  if (offset <= highWatermark_) return;
  KLAMM_CHECK(offset <= log_.end().offset);
  highWatermark_ = offset;
  actions_.emplace_back(Committed{offset});
}

// --- follower --------------------------------------------------------------------------------------------------------

void QuorumCore::fetch() {
  KLAMM_CHECK(role_ == Role::Follower);
  retryAt_ = kNever;
  // During a snapshot transfer, a Fetch would only name the snapshot again and restart the transfer.
  if (awaitedChunk_) return;
  // The leader takes a Fetch as confirmation that all earlier records are on disk, so wait for the sync. onLogChanged()
  // then calls again. A second Fetch in flight would return the same records.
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
  // Negative ids stand for the bootstrap servers. With dynamic voters, a new node knows no other peers.
  for (std::size_t i = 1; i <= options_.bootstrapServers; ++i) peers.push_back(-static_cast<std::int32_t>(i));
  // A node that knows no other voter and no bootstrap server has nobody to ask. The peer may be the leader, which would
  // take this fetch as confirmation that our log is durable.
  if (peers.empty() || log_.durableEnd() != log_.end().offset) return;
  const std::int32_t peer = peers[random_.below(peers.size())];
  actions_.emplace_back(
      Send{peer, FetchRequest{.replica = fetchKey(), .epoch = epoch(), .end = log_.end(), .highWatermark = -1}});
}

void QuorumCore::onResponse(std::int32_t from, const FetchRequest& request, FetchResponse response, TimePoint now) {
  if (maybeTransition(response.known, now)) return;
  // A late response from an earlier leader could append records that the current leader lacks. A response to
  // discoverLeader(), or from before a role change, serves only to name the leader. The role test is only a safeguard:
  // isFetching_ is false in every other role.
  if (role_ != Role::Follower || request.epoch != epoch() || from != state_.leaderId || !isFetching_) return;
  isFetching_ = false;
  // Back off after an error, or the node would fetch in a busy loop. If the log has changed since the request, this
  // responds to an older Fetch of the same epoch, and does not fit the log end.
  if (response.error != ErrorCode::None || request.end != log_.end()) {
    scheduleRetry(now);
    return;
  }

  // The leader is alive. Note how long it has led, for resumeVotingIfSafe(). This response may have been delayed, so it
  // proves only that the leader led when the request was sent, which was after the previous response.
  retries_ = 0;
  if (!hasFetched_) {
    hasFetched_ = true;
    firstFetchedAt_ = now;
    lastFetchedAt_ = now;
  }
  const TimePoint sentAfter = std::exchange(lastFetchedAt_, now);
  deadline_ = now + options_.fetchTimeout;

  if (response.snapshot) {
    fetchSnapshot(*response.snapshot, now);
    return;
  }
  if (response.diverging) {
    truncateToMatch(*response.diverging, now);
    return;
  }

  // Only now is the log known to match the leader's. Before that, the leader's high watermark could commit records that
  // must be truncated.
  leaderHighWatermark_ = response.highWatermark;
  if (response.records.size() != 0) {
    // onLogChanged() commits and fetches again after the append.
    actions_.emplace_back(AppendFetched{response.records.buffer(), epoch()});
    return;
  }

  // A response without records means that this node has the leader's whole log.
  commitUpTo(std::min(leaderHighWatermark_, log_.end().offset));
  if (abstains()) resumeVotingIfSafe(sentAfter);
  fetch();
}

void QuorumCore::fetchSnapshot(const LogEnd& snapshot, TimePoint now) {
  // The snapshot replaces the whole log, so one that ends at or below the high watermark could drop committed records.
  // No correct leader names an offset that may overflow, or an epoch later than its own.
  if (snapshot.offset <= highWatermark_ || snapshot.offset > log::kMaxOffset || snapshot.epoch > epoch()) {
    onRecordsRejected(now);
    return;
  }
  retryAt_ = kNever;
  awaitedChunk_ = {.replica = fetchKey(), .epoch = epoch(), .snapshot = snapshot, .position = 0};
  actions_.emplace_back(Send{state_.leaderId, *awaitedChunk_});
}

void QuorumCore::truncateToMatch(const LogEnd& diverging, TimePoint now) {
  // Our copy of that epoch may end earlier than the leader's. The records after it are then from an epoch that the
  // leader lacks, and must go too (KIP-595).
  const std::int64_t end = std::min(diverging.offset, log_.endOf(diverging.epoch).offset);
  // No correct leader asks for a negative offset, or for a truncation that removes nothing. Back off, because the next
  // Fetch may get the same response.
  if (end < 0 || end >= log_.end().offset) {
    onRecordsRejected(now);
    return;
  }

  // Committed records have already been applied, and every leader must have them. If this one does not, data was lost,
  // and the node stops instead of hiding that.
  if (end >= highWatermark_) {
    actions_.emplace_back(Truncate{end});
    return;
  }
  actions_.emplace_back(FatalError{Error(
      ErrorCode::KafkaStorageError,
      formatted("the metadata log of leader {} diverges at offset {}, but this node has committed all records below {}",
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

/// Returns true if the response has the next chunk of the snapshot, which the caller then stores.
bool QuorumCore::onResponse(std::int32_t from, const SnapshotRequest& request, const SnapshotResponse& response,
                            TimePoint now) {
  if (maybeTransition(response.known, now)) return false;
  // The transfer may have been given up or restarted since this request.
  if (request != awaitedChunk_) return false;
  awaitedChunk_.reset();
  // A chunk at another position would corrupt the file, and an empty one would be requested again forever.
  if (response.error != ErrorCode::None || response.position != request.position || response.bytes.empty()) {
    onRecordsRejected(now);  // the next Fetch shows whether there is a newer snapshot
    return false;
  }

  // A transfer may take longer than the fetch timeout, so each chunk counts as a sign of life.
  deadline_ = now + options_.fetchTimeout;
  if (!response.isLast()) {
    awaitedChunk_ = request;
    awaitedChunk_->position += static_cast<std::int64_t>(response.bytes.size());
    actions_.emplace_back(Send{from, *awaitedChunk_});
  }
  return true;
}

void QuorumCore::onRecordsRejected(TimePoint now) {
  // This is only a safeguard: only a follower gets records or snapshots, and no event runs until they are checked.
  if (role_ != Role::Follower) return;
  scheduleRetry(now);
}

void QuorumCore::onLogChanged(TimePoint) {
  if (role_ == Role::Leader) {
    advanceHighWatermark();
    return;
  }
  // A background sync may finish after the node has stopped leading or following.
  if (role_ != Role::Follower) return;
  // A snapshot contains only committed data. The leader's high watermark may be past our log end.
  commitUpTo(std::max(log_.start().offset, std::min(leaderHighWatermark_, log_.end().offset)));
  fetch();
}

// --- changes of the voters (KIP-853) ---------------------------------------------------------------------------------

/// Allows one change at a time. Two consecutive sets then differ in one voter, so their majorities overlap and cannot
/// elect two leaders (thesis, 4.1). Java's AddVoterHandler makes the same checks.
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
  // Ids are unique among the voters, so a node with a new disk must be removed before it is added again.
  if (next.find(voter.id) != nullptr)
    return fail(ErrorCode::DuplicateVoter, formatted("The voter id for {} is already part of the set of voters {}.",
                                                     describe(voter.key()), describe(next)));

  // The new voter counts at once, so commits could stall until it has caught up (thesis, 4.2.1). It must have reached
  // the log end recently, because it may have stopped since.
  const ReplicaProgress* replica = progressOf(voter);
  if (replica == nullptr || !replica->lastCaughtUp || now - *replica->lastCaughtUp > options_.fetchTimeout / 2)
    return fail(ErrorCode::RequestTimedOut,
                formatted("node {} with directory {} has not caught up with the metadata log: start it first", voter.id,
                          voter.directory.toString()));

  next.voters.push_back(voter);
  std::sort(next.voters.begin(), next.voters.end(), [](const Voter& a, const Voter& b) { return a.id < b.id; });
  return next;
}

Result<VoterSet> QuorumCore::withVoterRemoved(const ReplicaKey& voter) const {
  KLAMM_TRY(checkVoterChange());
  // A zero directory id would match whichever disk the voter has.
  if (voter.id < 0 || voter.directory.isZero())
    return fail(ErrorCode::InvalidRequest, "a voter needs a node id and a directory id");
  VoterSet next = voterSet();
  KLAMM_TRY(checkDynamic(next));
  // Without its last voter, the quorum could never commit or elect again.
  if (!next.contains(voter) || next.voters.size() == 1)
    return fail(ErrorCode::VoterNotFound,
                formatted("Cannot remove voter {} from the set of voters {}", describe(voter), describe(next)));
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
    // Static voters have no directory ids. The leader knows its own, and learns the others from their fetches.
    const ReplicaProgress* replica = progressOf(voter);
    if (voter.id != options_.self.id && replica == nullptr)
      return fail(ErrorCode::InvalidRequest,
                  formatted("voter {} has not fetched from this leader: start it first", voter.id));
    voter.directory = replica != nullptr ? replica->key.directory : options_.self.directory;
    KLAMM_TRY(checkVoter(voter));
  }
  return next;
}

void QuorumCore::onVotersAppended(TimePoint now) {
  // A new voter may not know the leader yet. After a removal, the remaining voters may already be a majority.
  announce(now);
  advanceHighWatermark();
}

}  // namespace klamm::broker::raft
