#pragma once
// One replica of the metadata quorum at work: carries out what QuorumCore decides.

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
#include "base/logging.h"
#include "net/loop.h"
#include "raft/metadata_log.h"
#include "raft/quorum_core.h"

namespace klamm::broker::raft {

/// The way to the other replicas.
class QuorumNetwork {
 public:
  /// No answer came. `isRefused`: nobody listens there.
  struct Silence {
    bool isRefused = false;
  };
  using Answer = std::variant<Silence, VoteResponse, EpochResponse, FetchResponse, SnapshotResponse>;
  using Done = std::function<void(Answer)>;
  virtual ~QuorumNetwork() = default;
  /// `done` comes once, on the loop, never inside this call, in bounded time.
  virtual void send(std::int32_t to, const Request& request, Done done) = 0;
};

/// Carries out the actions of the core in their order. While the election state or a cut of the log is on its way to
/// the disk nothing else happens: events wait, and with them every answer.
///
/// Threading: the loop; before run() the thread that starts the broker.
class RaftDriver {
 public:
  struct Options {
    QuorumCore::Options core = {};
    net::Loop* loop = nullptr;
    log::DiskWorker* worker = nullptr;
    Random* random = nullptr;
    QuorumNetwork* network = nullptr;  ///< null: there is no other voter
    Log log = {};
  };
  struct Listener {
    /// Everything below the offset is committed.
    std::function<void(std::int64_t highWatermark)> committed = {};
    /// Who leads now. When it is this node it may append from now on.
    std::function<void(const Leadership&)> leaderChanged = {};
    /// The log cannot be written, or contradicts what is committed: the node must stop.
    std::function<void(Error)> failed = {};
  };

  [[nodiscard]] static Result<std::unique_ptr<RaftDriver>> open(const Options& options, MetadataLog& log);
  ~RaftDriver();
  RaftDriver(const RaftDriver&) = delete;
  RaftDriver& operator=(const RaftDriver&) = delete;

  void listen(Listener listener) { listener_ = std::move(listener); }
  /// Takes part in the quorum. The only voter leads when this returns, and has committed its log. Blocks for the disk.
  [[nodiscard]] Status start();
  /// Appends records as one batch; returns the offset of the last. NotController unless this node leads.
  [[nodiscard]] Result<std::int64_t> append(const std::vector<Buffer>& values);
  /// Appends a set that the core has just returned. Returns the offset of its last record.
  [[nodiscard]] Result<std::int64_t> append(const VoterSet& voters);
  /// Makes everything durable on this thread, for the start.
  [[nodiscard]] Status syncNow();
  /// Resigns as leader and answers the requests that wait.
  void close();

  // --- requests of other replicas --------------------------------------------------------------------------------------
  template <class Response>
  using Done = std::function<void(Response)>;
  void serve(const VoteRequest& request, Done<VoteResponse> done);
  void serve(const BeginEpochRequest& request, Done<EpochResponse> done);
  void serve(const EndEpochRequest& request, Done<EpochResponse> done);
  /// Answers when there is something new, or after `wait`.
  void serve(const FetchRequest& request, std::size_t maxBytes, Duration wait, Done<FetchResponse> done);

  void serve(const SnapshotRequest& request, std::size_t maxBytes, Done<SnapshotResponse> done);

  /// Remembers where a message says that the leader listens. It may be a voter that this node's log does not name yet.
  void noteLeaderAddress(const Leadership& leadership, std::vector<VoterListener> listeners);
  /// Returns where a voter or the leader listens, preferably under this name. Null if that is not known.
  [[nodiscard]] const VoterListener* addressOf(std::int32_t node, std::string_view listener) const;

  [[nodiscard]] MetadataLog& metadataLog() noexcept { return log_; }
  [[nodiscard]] const QuorumCore& core() const noexcept { return core_; }
  /// Who leads. Threading: any thread.
  [[nodiscard]] Leadership leadership() const noexcept {
    const std::uint64_t both = leadership_;
    return {static_cast<std::int32_t>(both), static_cast<std::int32_t>(both >> 32)};
  }
  /// This node leads, and its first record of the epoch is in the log.
  [[nodiscard]] bool isActive() const noexcept { return core_.isLeader() && activeEpoch_ == core_.epoch(); }

 private:
  struct WaitingFetch {
    FetchRequest request = {};
    std::size_t maxBytes = 0;
    TimePoint arrived = {};  ///< its sender may have died since
    TimePoint until = {};
    Done<FetchResponse> done = {};
  };
  using Event = std::function<void()>;
  using Step = std::variant<Action, Event>;

  RaftDriver(const Options& options, MetadataLog& log, const ElectionState& state);
  void handle(Event event);
  void carryOut();
  [[nodiscard]] bool takeStep();
  void perform(const Persist& persist);
  void perform(const Send& action);
  void perform(const AppendLeaderChange& change);
  void perform(const AppendFetched& fetched);
  void perform(const Truncate& cut);
  void perform(const Committed& committed);
  void perform(const LeaderChanged& changed);
  void perform(const Broken& broken);
  void waitForDisk(log::DiskWorker::Job job);
  void receive(std::int32_t from, const Request& request, QuorumNetwork::Answer answer);
  void takeSnapshot(std::int32_t from, const SnapshotRequest& request, const SnapshotResponse& response);
  void completeSnapshot(const LogEnd& snapshot);
  [[nodiscard]] bool answerFetches();
  [[nodiscard]] bool answer(WaitingFetch& fetch);
  void logChanged(const Status& status);
  void fail(const Error& error);
  void schedule();

  Options options_;
  MetadataLog& log_;
  QuorumCore core_;
  Listener listener_;
  std::deque<Event> events_;  ///< that wait for the disk
  std::deque<Step> steps_;    ///< actions and answers, in their order
  std::vector<WaitingFetch> fetches_;
  Voter notedLeader_;
  std::int32_t notedEpoch_ = -1;
  std::int32_t activeEpoch_ = -1;
  std::atomic<std::uint64_t> leadership_ = 0xFFFFFFFF;  ///< the leader's id, above it the epoch
  bool isStarting_ = false;                             ///< the loop does not run yet: the disk is waited for here
  bool isWaitingForDisk_ = false;
  bool isCarryingOut_ = false;
  bool isClosed_ = false;
  net::TimerId timer_ = 0;
  TimePoint timerAt_ = {};
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace klamm::broker::raft
