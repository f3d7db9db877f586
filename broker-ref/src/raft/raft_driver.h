#pragma once
// Runs one replica of the metadata quorum by performing QuorumCore's actions.

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <variant>
#include <vector>

#include "base/inline_function.h"
#include "base/lifetime.h"
#include "base/logging.h"
#include "net/loop.h"
#include "raft/metadata_log.h"
#include "raft/quorum_core.h"
#include "work/timer.h"

namespace klamm::broker::raft {

/// Sends requests to the other replicas.
class QuorumNetwork {
 public:
  /// No response arrived. `isRefused` means that the connection was refused.
  struct NoResponse {
    bool isRefused = false;
  };
  using Outcome = std::variant<NoResponse, VoteResponse, EpochResponse, FetchResponse, SnapshotResponse>;
  using Done = std::function<void(Outcome)>;
  virtual ~QuorumNetwork() = default;
  /// Calls `done` once, on the loop, within a bounded time and never synchronously.
  virtual void send(std::int32_t to, const Request& request, Done done) = 0;
};

/// Performs the core's actions in order. All events and responses wait while the election state or a truncation is
/// being written to disk.
///
/// Threading: the loop, or the thread that starts the broker until the loop runs.
class RaftDriver {
 public:
  struct Options {
    QuorumCore::Options core = {};
    net::Loop* loop = nullptr;
    Executor* worker = nullptr;
    Random* random = nullptr;
    QuorumNetwork* network = nullptr;  ///< null: there is no other voter
    Log log = {};
  };
  struct Listener {
    /// Everything below the offset is committed.
    std::function<void(std::int64_t highWatermark)> committed = {};
    /// The leader changed. If it is this node, it may now append.
    std::function<void(const Leadership&)> leaderChanged = {};
    /// The log cannot be written, or contradicts what is committed: the node must stop.
    std::function<void(Error)> failed = {};
  };

  [[nodiscard]] static Result<std::unique_ptr<RaftDriver>> open(const Options& options, MetadataLog& log);
  RaftDriver(const RaftDriver&) = delete;
  RaftDriver& operator=(const RaftDriver&) = delete;

  void listen(Listener listener) { listener_ = std::move(listener); }
  /// Joins the quorum. A sole voter is the leader and has committed its log when this returns. Blocks on disk I/O.
  [[nodiscard]] Status start();
  /// Appends records as one batch; returns the offset of the last. Fails with NotController unless this node is the
  /// leader.
  [[nodiscard]] Result<std::int64_t> append(const std::vector<Buffer>& values);
  /// Appends a voter set that the core has just returned. Returns the offset of its last record.
  [[nodiscard]] Result<std::int64_t> append(const VoterSet& voters);
  /// Syncs the log on this thread. For use during startup.
  [[nodiscard]] Status syncNow();
  /// Resigns as leader and responds to the waiting requests.
  void close();

  // --- requests of other replicas ------------------------------------------------------------------------------------
  template <class Response>
  using Done = std::function<void(Response)>;
  void serve(const VoteRequest& request, Done<VoteResponse> done);
  void serve(const BeginEpochRequest& request, Done<EpochResponse> done);
  void serve(const EndEpochRequest& request, Done<EpochResponse> done);
  /// Responds when there is new data, or after `wait`.
  void serve(const FetchRequest& request, std::size_t maxBytes, Duration wait, Done<FetchResponse> done);

  void serve(const SnapshotRequest& request, std::size_t maxBytes, Done<SnapshotResponse> done);

  /// Records the leader's address from a message. The leader may not be in our voter set yet.
  void noteLeaderAddress(const Leadership& leadership, std::vector<VoterListener> listeners);
  /// Returns the address of a voter or the leader, preferring the named listener. Returns null if the address is
  /// unknown.
  [[nodiscard]] const VoterListener* addressOf(std::int32_t node, std::string_view listener) const;

  [[nodiscard]] MetadataLog& metadataLog() noexcept { return log_; }
  [[nodiscard]] const QuorumCore& core() const noexcept { return core_; }
  /// Returns the current leader and epoch. Threading: any thread.
  [[nodiscard]] Leadership leadership() const noexcept {
    const std::uint64_t both = leadership_;
    return {static_cast<std::int32_t>(both), static_cast<std::int32_t>(both >> 32)};
  }
  /// Returns true if this node is the leader and has appended its epoch's first record.
  [[nodiscard]] bool isActive() const noexcept { return core_.isLeader() && activeEpoch_ == core_.epoch(); }

 private:
  struct WaitingFetch {
    FetchRequest request = {};
    std::size_t maxBytes = 0;
    TimePoint arrived = {};  ///< arrival time; the sender may have died since
    TimePoint until = {};
    Done<FetchResponse> done = {};
  };
  using Event = std::function<void()>;
  using Step = std::variant<Action, Event>;

  RaftDriver(const Options& options, MetadataLog& log, const ElectionState& state);
  void handle(Event event);
  void executeActions();
  [[nodiscard]] bool takeStep();
  void perform(const Persist& persist);
  void perform(const Send& action);
  void perform(const AppendLeaderChange& change);
  void perform(const AppendFetched& fetched);
  void perform(const Truncate& truncation);
  void perform(const Committed& committed);
  void perform(const LeaderChanged& changed);
  void perform(const ResumeVoting& resume);
  void perform(const FatalError& fatal);
  void waitForDisk(Executor::Job job);
  void receive(std::int32_t from, const Request& request, QuorumNetwork::Outcome outcome);
  void onSnapshotResponse(std::int32_t from, const SnapshotRequest& request, const SnapshotResponse& response);
  void completeSnapshot(const LogEnd& snapshot);
  [[nodiscard]] bool respondToFetches();
  [[nodiscard]] bool respond(WaitingFetch& fetch);
  void onLogSynced(const Status& status);
  void fail(const Error& error);
  void schedule();
  void tick();

  Options options_;
  MetadataLog& log_;
  QuorumCore core_;
  Listener listener_;
  std::deque<Event> events_;  ///< waiting for the disk
  std::deque<Step> steps_;    ///< actions and responses, in their order
  std::vector<WaitingFetch> fetches_;
  Voter notedLeader_;
  std::int32_t notedEpoch_ = -1;
  std::int32_t activeEpoch_ = -1;
  std::atomic<std::uint64_t> leadership_ = 0xFFFFFFFF;  ///< epoch in the high half, leader id in the low half
  bool isStarting_ = false;                             ///< the loop is not running yet, so disk I/O is synchronous
  bool isWaitingForDisk_ = false;
  bool isExecuting_ = false;
  bool isClosed_ = false;
  Timer timer_{*options_.loop, [this] { tick(); }};
  TimePoint timerAt_ = {};
  Lifetime lifetime_;
};

}  // namespace klamm::broker::raft
