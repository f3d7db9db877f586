#pragma once
// Leader election and commit logic for the metadata quorum. Uses no files, sockets, threads or clocks.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "base/random.h"
#include "base/result.h"
#include "base/state_table.h"
#include "raft/election_state.h"
#include "raft/quorum_messages.h"
#include "raft/voters.h"

namespace klamm::broker::raft {

/// The metadata log as the core sees it. Threading: the core's thread.
class QuorumLog {
 public:
  virtual ~QuorumLog() = default;
  /// Returns the log end, with the epoch of the last record or, if there is none, of the snapshot.
  [[nodiscard]] virtual LogEnd end() const = 0;
  /// Returns the largest epoch at or below `epoch`, with its end offset. Never returns less than start().
  [[nodiscard]] virtual LogEnd endOf(std::int32_t epoch) const = 0;
  /// Returns the log start, which is either the end of a snapshot or {0, 0}.
  [[nodiscard]] virtual LogEnd start() const = 0;
  /// Returns the offset below which everything is on disk.
  [[nodiscard]] virtual std::int64_t durableEnd() const = 0;
  /// Returns the end of the newest snapshot, which is at or after start().
  [[nodiscard]] virtual LogEnd snapshot() const = 0;
  [[nodiscard]] virtual const VoterHistory& voterHistory() const = 0;
  /// Returns the newest voter set in the log or snapshot, even if it is uncommitted.
  [[nodiscard]] const std::vector<Voter>& voters() const { return voterHistory().latest().voters; }
};

// --- actions, to be performed in order -------------------------------------------------------------------------------
/// Writes the state to disk. No later action or event may run until that completes.
struct Persist {
  ElectionState state = {};
};
struct Send {
  std::int32_t to = -1;  ///< a node id, or -N for the Nth bootstrap server
  Request request = {};
};
/// Appends the new leader's first record. Work that was waiting for a leader can then proceed.
struct AppendLeaderChange {
  std::int32_t epoch = 0;
  std::vector<std::int32_t> granted = {};  ///< the nodes that voted for it
};
/// Appends fetched records. They are rejected if a batch has an epoch later than `epoch`.
struct AppendFetched {
  Buffer records = {};
  std::int32_t epoch = 0;
};
struct Truncate {
  std::int64_t offset = 0;
};
/// Everything below the given offset is committed.
struct Committed {
  std::int64_t highWatermark = 0;
};
/// The epoch or its leader changed.
struct LeaderChanged {
  Leadership leadership = {};
};
/// The node has recovered what it had lost; see QuorumCore::Options::abstains.
struct ResumeVoting {};
/// The log contradicts committed data or no epoch is left, so this node must stop.
struct FatalError {
  Error reason = {};
};
using Action = std::variant<Persist, Send, AppendLeaderChange, AppendFetched, Truncate, Committed, LeaderChanged,
                            ResumeVoting, FatalError>;

/// The leader's view of a replica. Threading: value type.
struct ReplicaProgress {
  ReplicaKey key = {};
  std::int64_t end = -1;  ///< its log end offset; -1 until it fetches in this epoch
  std::optional<TimePoint> lastFetch = {};
  std::optional<TimePoint> lastCaughtUp = {};
  std::int64_t endAtLastFetch = 0;  ///< the leader's log end offset at this replica's last fetch
};

/// One replica of the metadata log (KIP-595, pre-votes of KIP-996).
///
///     Unattached, Resigned -> Prospective   no leader appeared in time
///     Follower             -> Prospective   the leader is silent or gone
///     Prospective          -> Candidate     a majority granted the pre-vote
///     Candidate            -> Leader        a majority voted for it
///     Candidate            -> Prospective   the election was lost or timed out
///     Leader               -> Resigned      it lost its majority, was removed, or is stopping
///     Unattached           -> Resigned      at startup, if it was the leader
///
///     Unattached, Prospective, Candidate, Leader, Resigned -> Follower     it learned of a leader
///     Prospective, Candidate, Leader, Follower, Resigned   -> Unattached   it voted, or its epoch or leader ended
///
/// An observer (a non-voter) is always Unattached or Follower, and finds the leader through the voters. A node that has
/// voted or led in an epoch never votes for another node in it, even after a restart.
///
/// Any call may queue actions. Take and perform them before the next call. Time must never go backwards.
///
/// Threading: one thread.
class QuorumCore {
 public:
  enum class Role : std::uint8_t { Unattached, Prospective, Candidate, Leader, Follower, Resigned };
  static constexpr StateTable<Role, 6> kRoles = {
      "QuorumCore",
      {
          {Role::Unattached, "Unattached", {Role::Prospective, Role::Follower, Role::Resigned}},
          {Role::Prospective, "Prospective", {Role::Unattached, Role::Candidate, Role::Follower}},
          {Role::Candidate, "Candidate", {Role::Unattached, Role::Prospective, Role::Leader, Role::Follower}},
          {Role::Leader, "Leader", {Role::Unattached, Role::Follower, Role::Resigned}},
          {Role::Follower, "Follower", {Role::Unattached, Role::Prospective}},
          {Role::Resigned, "Resigned", {Role::Unattached, Role::Prospective, Role::Follower}},
      },
  };

  struct Options {
    ReplicaKey self = {};
    Duration electionTimeout = std::chrono::milliseconds(1000);     ///< controller.quorum.election.timeout.ms
    Duration electionBackoffMax = std::chrono::milliseconds(1000);  ///< controller.quorum.election.backoff.max.ms
    Duration fetchTimeout = std::chrono::milliseconds(2000);        ///< controller.quorum.fetch.timeout.ms
    Duration retryBackoff = std::chrono::milliseconds(20);          ///< controller.quorum.retry.backoff.ms
    std::size_t bootstrapServers = 0;  ///< the number of controller.quorum.bootstrap.servers
    bool isController = true;          ///< a broker never leads, whatever the log says
    /// The node has lost votes or records. It acts as an anonymous observer until it has caught up with a leader.
    bool abstains = false;
  };

  /// `persisted` is the state read from the quorum-state file.
  QuorumCore(const Options& options, const QuorumLog& log, const ElectionState& persisted, Random& random);

  // --- events --------------------------------------------------------------------------------------------------------
  void start(TimePoint now);
  /// Call no later than nextTick().
  void tick(TimePoint now);
  [[nodiscard]] VoteResponse onVote(const VoteRequest& request, TimePoint now);
  [[nodiscard]] EpochResponse onBeginEpoch(const BeginEpochRequest& request, TimePoint now);
  [[nodiscard]] EpochResponse onEndEpoch(const EndEpochRequest& request, TimePoint now);
  /// Handles a Fetch. The caller adds the records from request.end, unless the response has an error, a diverging epoch
  /// or a snapshot. To recheck a parked request, call again with its arrival time.
  [[nodiscard]] FetchResponse onFetch(const FetchRequest& request, TimePoint now);
  /// Handles a FetchSnapshot. If there is no error, the caller adds the bytes.
  [[nodiscard]] SnapshotResponse onSnapshotRequest(const SnapshotRequest& request, TimePoint now);
  /// Returns true if this is the next chunk of the snapshot that is being loaded. The caller stores it.
  [[nodiscard]] bool onResponse(std::int32_t from, const SnapshotRequest& request, const SnapshotResponse& response,
                                TimePoint now);
  void onResponse(std::int32_t from, const VoteRequest& request, const VoteResponse& response, TimePoint now);
  void onResponse(std::int32_t from, const EpochResponse& response, TimePoint now);
  void onResponse(std::int32_t from, const FetchRequest& request, FetchResponse response, TimePoint now);
  /// Handles a request that got no response. `isRefused` means that the connection was refused, so the node is down.
  void onNoResponse(std::int32_t from, const Request& request, bool isRefused, TimePoint now);
  /// Call after an append, truncation, sync or snapshot load.
  void onLogChanged(TimePoint now);
  /// Call after the leader appends a new voter set.
  void onVotersAppended(TimePoint now);
  /// Call if the leader's records do not continue the local log.
  void onRecordsRejected(TimePoint now);
  /// Resigns as leader: at a clean stop, or when the log cannot be written.
  void resign(TimePoint now);

  // --- state ---------------------------------------------------------------------------------------------------------
  [[nodiscard]] std::vector<Action> takeActions() noexcept { return std::exchange(actions_, {}); }
  [[nodiscard]] TimePoint nextTick() const noexcept;
  [[nodiscard]] Role role() const noexcept { return role_; }
  [[nodiscard]] bool isLeader() const noexcept { return role_ == Role::Leader; }
  [[nodiscard]] bool isVoter() const;
  [[nodiscard]] bool abstains() const noexcept { return options_.abstains; }
  [[nodiscard]] bool isSoleVoter() const { return log_.voters().size() == 1 && isVoter(); }
  [[nodiscard]] const VoterSet& voterSet() const { return log_.voterHistory().latest(); }
  [[nodiscard]] std::int32_t epoch() const noexcept { return state_.leaderEpoch; }
  /// Returns the leader's id, or -1 if unknown. Also returns -1 if this node led the epoch and has resigned.
  [[nodiscard]] std::int32_t leaderId() const noexcept {
    return state_.leaderId == options_.self.id && role_ != Role::Leader ? -1 : state_.leaderId;
  }
  [[nodiscard]] Leadership leadership() const noexcept { return {leaderId(), epoch()}; }
  /// Returns None if this node leads `epoch`, and otherwise the error to respond with.
  [[nodiscard]] ErrorCode checkLeadership(std::int32_t epoch) const;
  [[nodiscard]] std::int64_t highWatermark() const noexcept { return highWatermark_; }
  /// Returns the voters and observers that have fetched in this epoch, by node id. Leader only.
  [[nodiscard]] const std::map<std::int32_t, ReplicaProgress>& progress() const noexcept { return progress_; }

  // --- changes of the voters, one at a time --------------------------------------------------------------------------
  // Each returns the set for the leader to append, or Apache Kafka's error.
  [[nodiscard]] Result<VoterSet> withVoterAdded(const Voter& voter, TimePoint now) const;
  [[nodiscard]] Result<VoterSet> withVoterRemoved(const ReplicaKey& voter) const;
  /// Replaces a voter's listeners and versions.
  [[nodiscard]] Result<VoterSet> withVoterUpdated(const Voter& voter) const;
  /// Makes static voters dynamic. Each must have fetched in this epoch, which reveals its directory id.
  [[nodiscard]] Result<VoterSet> withDynamicVoters() const;

 private:
  // Role changes. Each discards the old role's state.
  void becomeUnattached(std::int32_t epoch, TimePoint now);
  void becomeProspective(TimePoint now);
  void becomeCandidate(TimePoint now);
  void becomeLeader(TimePoint now);
  void becomeFollower(const Leadership& leadership, TimePoint now);
  void becomeResigned(TimePoint now);
  void onProspectiveTimeout(TimePoint now);
  void onFetchTimeout(TimePoint now);
  void waitForElection(TimePoint until, TimePoint now);
  void transitionTo(Role role, const ElectionState& state);

  [[nodiscard]] bool isElectable() const;
  [[nodiscard]] Status checkVoterChange() const;
  [[nodiscard]] const ReplicaProgress* progressOf(const Voter& voter) const;
  [[nodiscard]] ReplicaProgress* track(const ReplicaKey& replica, TimePoint now);
  [[nodiscard]] bool maybeTransition(const Leadership& known, TimePoint now);
  /// Returns the error for a request whose epoch or sender this node cannot accept, or None.
  [[nodiscard]] ErrorCode checkSender(std::int32_t sender, std::int32_t epoch) const;
  [[nodiscard]] bool mayGrant(const VoteRequest& request) const;
  void requestVotes(TimePoint now);
  void countVotes(TimePoint now);
  /// Returns a random time between one and two election timeouts after `now`.
  [[nodiscard]] TimePoint electionDeadline(TimePoint now);
  /// Sets retryAt_, with a delay that grows with each attempt.
  void scheduleRetry(TimePoint now);
  [[nodiscard]] bool isMajority(std::size_t count) const;
  [[nodiscard]] Duration randomUpTo(Duration limit) {
    return Duration(static_cast<Duration::rep>(random_.below(static_cast<std::uint64_t>(limit.count()) + 1)));
  }

  /// A leader does not count the fetches of an anonymous replica.
  [[nodiscard]] ReplicaKey fetchKey() const noexcept { return abstains() ? ReplicaKey() : options_.self; }
  void fetch();
  void fetchSnapshot(const LogEnd& snapshot, TimePoint now);
  void truncateToMatch(const LogEnd& diverging, TimePoint now);
  void resumeVotingIfSafe(TimePoint leaderSeen);
  void searchForLeader(TimePoint now);
  void discoverLeader();
  void announce(TimePoint now);
  [[nodiscard]] bool hasMajorityOfFetches(TimePoint now) const;
  [[nodiscard]] std::int64_t reportedHighWatermark() const;
  void noteFetch(const FetchRequest& request, TimePoint now);
  void advanceHighWatermark();
  void commitUpTo(std::int64_t offset);

  Options options_;
  const QuorumLog& log_;
  Random& random_;
  Role role_ = Role::Unattached;
  ElectionState state_;
  std::int64_t highWatermark_ = 0;
  std::vector<Action> actions_;

  TimePoint deadline_ = {};  ///< when the role times out
  TimePoint retryAt_ = {};   ///< when to resend the role's requests
  std::int32_t retries_ = 0;

  // Prospective and Candidate
  std::set<std::int32_t> granted_ = {};
  std::set<std::int32_t> rejected_ = {};
  std::set<std::int32_t> awaited_ = {};      ///< voters that have not responded yet
  std::set<std::int32_t> unreachable_ = {};  ///< voters that refused the connection
  TimePoint yieldsUntil_ = {};               ///< defer to an equally good candidate that started first

  // Follower and observer
  bool hasFetched_ = false;        ///< the leader of this epoch has responded
  TimePoint firstFetchedAt_ = {};  ///< when it first did
  TimePoint lastFetchedAt_ = {};
  bool isFetching_ = false;                           ///< a Fetch has no response yet
  std::optional<SnapshotRequest> awaitedChunk_ = {};  ///< set while a snapshot is being fetched
  std::int64_t leaderHighWatermark_ = 0;              ///< may be ahead of the log

  // Leader
  std::int64_t epochStart_ = -1;
  TimePoint leaderSince_ = {};
  std::map<std::int32_t, ReplicaProgress> progress_ = {};
};

}  // namespace klamm::broker::raft
