#pragma once
// Who leads the metadata quorum, and how far its log is committed. Pure: no file, socket, thread or clock.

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
#include "raft/election_state.h"
#include "raft/quorum_messages.h"
#include "raft/voters.h"

namespace klamm::broker::raft {

/// The metadata log as the core sees it. Threading: that of the core.
class QuorumLog {
 public:
  virtual ~QuorumLog() = default;
  /// Where the log ends; the epoch is that of its last record, or of the snapshot that it begins after.
  [[nodiscard]] virtual LogEnd end() const = 0;
  /// The largest epoch not above `epoch` and where it ends. At or below the log's start: the start and its epoch.
  [[nodiscard]] virtual LogEnd endOf(std::int32_t epoch) const = 0;
  /// Where the log begins: at the end of a snapshot, or {0, 0}.
  [[nodiscard]] virtual LogEnd start() const = 0;
  /// Everything below it is on the disk.
  [[nodiscard]] virtual std::int64_t durableEnd() const = 0;
  /// Where the newest snapshot ends, at or after start().
  [[nodiscard]] virtual LogEnd snapshot() const = 0;
  [[nodiscard]] virtual const VoterHistory& voterHistory() const = 0;
  /// The newest set of voters that the log or its snapshot names, committed or not.
  [[nodiscard]] const std::vector<Voter>& voters() const { return voterHistory().latest().voters; }
};

// --- what the core wants done, in this order -------------------------------------------------------------------------
/// Nothing that comes after it may happen before the state is on the disk; no event may reach the core meanwhile.
struct Persist {
  ElectionState state = {};
};
struct Send {
  std::int32_t to = -1;  ///< a node; -1, -2, ...: the first, second, ... bootstrap server
  Request request = {};
};
/// This node leads now: its first record names the leader, and everybody who waits for a leader may go on.
struct AppendLeaderChange {
  std::int32_t epoch = 0;
  std::vector<std::int32_t> granted = {};  ///< who voted for it
};
/// Fetched records, for the end of the log. Refused when a batch is of a later epoch than this one.
struct AppendFetched {
  Buffer records = {};
  std::int32_t epoch = 0;
};
struct Truncate {
  std::int64_t offset = 0;
};
/// Everything below it is committed.
struct Committed {
  std::int64_t highWatermark = 0;
};
/// The epoch, its leader, or both are others now.
struct LeaderChanged {
  Leadership leadership = {};
};
/// The log contradicts what is committed: this node must not go on.
struct Broken {
  Error why = {};
};
using Action =
    std::variant<Persist, Send, AppendLeaderChange, AppendFetched, Truncate, Committed, LeaderChanged, Broken>;

/// What the leader knows of a replica. Threading: a value.
struct ReplicaProgress {
  ReplicaKey key = {};
  std::int64_t end = -1;  ///< it has everything below; -1: it has not fetched in this epoch
  std::optional<TimePoint> lastFetch = {};
  std::optional<TimePoint> lastCaughtUp = {};
  std::int64_t endAtLastFetch = 0;  ///< of the leader's log
};

/// One replica of the metadata log (KIP-595, pre-votes of KIP-996).
///
///                   +--------- pre-votes refused, or none in time ----------+
///                   v                                                       |
///     Unattached --time--> Prospective --majority would vote--> Candidate --+--majority voted--> Leader
///         ^                    ^                                                                   |
///         |                    +--- leader silent, gone or resigned --- Follower        Resigned <-+ no majority fetches
///         +-- a higher epoch without a leader --                           ^-- anybody names the leader of this epoch
///
/// A replica that is no voter (an observer) is Unattached or Follower, and asks voters who leads. Whoever has voted in
/// an epoch, or led it, votes for nobody else in it, also after a restart.
///
/// Every call may leave actions, to be taken and carried out before the next call. Time never goes back.
///
/// Threading: one thread.
class QuorumCore {
 public:
  enum class Role : std::uint8_t { Unattached, Prospective, Candidate, Leader, Follower, Resigned };

  struct Options {
    ReplicaKey self = {};
    Duration electionTimeout = std::chrono::milliseconds(1000);     ///< controller.quorum.election.timeout.ms
    Duration electionBackoffMax = std::chrono::milliseconds(1000);  ///< controller.quorum.election.backoff.max.ms
    Duration fetchTimeout = std::chrono::milliseconds(2000);        ///< controller.quorum.fetch.timeout.ms
    Duration retryBackoff = std::chrono::milliseconds(20);          ///< controller.quorum.retry.backoff.ms
    std::size_t bootstrapServers = 0;  ///< the number of controller.quorum.bootstrap.servers
    bool isController = true;          ///< a broker never leads, whatever the log says
  };

  /// `persisted` is what quorum-state held.
  QuorumCore(const Options& options, const QuorumLog& log, const ElectionState& persisted, Random& random);

  // --- events --------------------------------------------------------------------------------------------------------
  void start(TimePoint now);
  /// To be called at nextTick() at the latest.
  void tick(TimePoint now);
  [[nodiscard]] VoteResponse onVote(const VoteRequest& request, TimePoint now);
  [[nodiscard]] EpochResponse onBeginEpoch(const BeginEpochRequest& request, TimePoint now);
  [[nodiscard]] EpochResponse onEndEpoch(const EndEpochRequest& request, TimePoint now);
  /// The answer's records are the caller's business: those from request.end on, if there is neither an error nor a
  /// diverging epoch nor a snapshot. A request that waits comes again with the time of its arrival.
  [[nodiscard]] FetchResponse onFetch(const FetchRequest& request, TimePoint now);
  /// The answer lacks the bytes: they are the caller's business, if there is no error.
  [[nodiscard]] SnapshotResponse onSnapshotRequest(const SnapshotRequest& request, TimePoint now);
  /// Returns true if this is the next piece of the snapshot that is being loaded. The caller stores it.
  [[nodiscard]] bool onAnswer(std::int32_t from, const SnapshotRequest& request, const SnapshotResponse& response,
                              TimePoint now);
  void onAnswer(std::int32_t from, const VoteRequest& request, const VoteResponse& response, TimePoint now);
  void onAnswer(std::int32_t from, const EpochResponse& response, TimePoint now);
  void onAnswer(std::int32_t from, const FetchRequest& request, FetchResponse response, TimePoint now);
  /// No answer came to the request. `isRefused`: nobody listens there, so the node's process has ended.
  void onNoAnswer(std::int32_t from, const Request& request, bool isRefused, TimePoint now);
  /// Something was appended, cut, synced or loaded.
  void onLogChanged(TimePoint now);
  /// The leader has appended a new set of voters.
  void onVotersAppended(TimePoint now);
  /// The leader's records do not follow what is here.
  void onRecordsRefused(TimePoint now);
  /// Resigns as leader: at a clean stop, or when the log cannot be written.
  void resign(TimePoint now);

  // --- state ---------------------------------------------------------------------------------------------------------
  [[nodiscard]] std::vector<Action> takeActions() noexcept { return std::exchange(actions_, {}); }
  [[nodiscard]] TimePoint nextTick() const noexcept;
  [[nodiscard]] Role role() const noexcept { return role_; }
  [[nodiscard]] bool isLeader() const noexcept { return role_ == Role::Leader; }
  [[nodiscard]] bool isVoter() const;
  [[nodiscard]] bool isSoleVoter() const { return log_.voters().size() == 1 && isVoter(); }
  [[nodiscard]] const VoterSet& voterSet() const { return log_.voterHistory().latest(); }
  [[nodiscard]] std::int32_t epoch() const noexcept { return state_.leaderEpoch; }
  /// -1 when it is not known. A node that has led this epoch before, and leads no more, does not name itself.
  [[nodiscard]] std::int32_t leaderId() const noexcept {
    return state_.leaderId == options_.self.id && role_ != Role::Leader ? -1 : state_.leaderId;
  }
  [[nodiscard]] Leadership leadership() const noexcept { return {leaderId(), epoch()}; }
  /// Returns the error for a request to the leader of this epoch, or None.
  [[nodiscard]] ErrorCode checkLeadership(std::int32_t epoch) const;
  [[nodiscard]] std::int64_t highWatermark() const noexcept { return highWatermark_; }
  /// Where the leader's first record is; only a leader has one.
  [[nodiscard]] std::int64_t epochStart() const noexcept { return epochStart_; }
  /// Voters and observers that have fetched in this epoch, by node id; only a leader knows.
  [[nodiscard]] const std::map<std::int32_t, ReplicaProgress>& progress() const noexcept { return progress_; }

  // --- changes of the voters, one at a time (quorum_voters.cc) --------------------------------------------------------
  // Each returns the set that the leader is to append, or Apache Kafka's error.
  [[nodiscard]] Result<VoterSet> withVoterAdded(const Voter& voter, TimePoint now) const;
  [[nodiscard]] Result<VoterSet> withVoterRemoved(const ReplicaKey& voter) const;
  /// Replaces a voter's listeners and versions.
  [[nodiscard]] Result<VoterSet> withVoterUpdated(const Voter& voter) const;
  /// Makes static voters dynamic. Each must have fetched in this epoch, which tells its directory.
  [[nodiscard]] Result<VoterSet> withDynamicVoters() const;

 private:
  // Roles. Each function leaves everything of the old role behind.
  void becomeUnattached(std::int32_t epoch, TimePoint now);
  void becomeProspective(TimePoint now);
  void becomeCandidate(TimePoint now);
  void becomeLeader(TimePoint now);
  void becomeFollower(const Leadership& leadership, TimePoint now);
  void becomeResigned(TimePoint now);
  void waitForElection(TimePoint until, TimePoint now);
  void changeTo(Role role, const ElectionState& state);

  [[nodiscard]] bool isElectable() const;
  [[nodiscard]] Status checkVoterChange() const;
  [[nodiscard]] const ReplicaProgress* progressOf(const Voter& voter) const;
  [[nodiscard]] ReplicaProgress* track(const ReplicaKey& replica, TimePoint now);
  [[nodiscard]] bool follows(const Leadership& known, TimePoint now);
  [[nodiscard]] bool mayGrant(const VoteRequest& request) const;
  void askForVotes(TimePoint now);
  void countVotes(TimePoint now);
  [[nodiscard]] Duration backoff() const;
  [[nodiscard]] bool isMajority(std::size_t count) const;
  [[nodiscard]] Duration randomUpTo(Duration limit) {
    return Duration(static_cast<Duration::rep>(random_.below(static_cast<std::uint64_t>(limit.count()) + 1)));
  }

  void fetch();
  void askForLeader(TimePoint now);
  void askAnybody();
  void announce(TimePoint now);
  [[nodiscard]] bool hasMajorityOfFetches(TimePoint now) const;
  [[nodiscard]] std::int64_t toldHighWatermark() const;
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

  TimePoint deadline_ = {};  ///< when the role ends by itself
  TimePoint retryAt_ = {};   ///< when the role repeats what it does
  std::int32_t retries_ = 0;

  // Prospective and Candidate
  std::set<std::int32_t> granted_ = {};
  std::set<std::int32_t> refused_ = {};
  std::set<std::int32_t> asked_ = {};  ///< no answer yet
  std::set<std::int32_t> gone_ = {};   ///< nobody listens there
  TimePoint yieldsUntil_ = {};         ///< another one that is as good asked first

  // Follower and observer
  bool hasFetched_ = false;                           ///< the leader of this epoch has answered
  bool isFetching_ = false;                           ///< a Fetch has no answer yet
  std::optional<SnapshotRequest> awaitedPiece_ = {};  ///< set while a snapshot is loaded
  std::int64_t leadersHighWatermark_ = 0;             ///< may be ahead of the log

  // Leader
  std::int64_t epochStart_ = -1;
  TimePoint leadsSince_ = {};
  std::map<std::int32_t, ReplicaProgress> progress_ = {};
};

}  // namespace klamm::broker::raft
