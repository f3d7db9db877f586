#include "sim/quorum/run.h"

#include <array>
#include <cstdlib>
#include <map>
#include <memory>
#include <vector>

#include "base/format.h"
#include "sim/quorum/describe.h"
#include "sim/quorum/invariants.h"
#include "sim/quorum/replica.h"
#include "support/fakes/memory_connection.h"

namespace klamm::quorum_sim {
namespace {

using broker::raft::BeginEpochRequest;
using broker::raft::EndEpochRequest;
using broker::raft::FetchRequest;
using broker::raft::FetchResponse;
using broker::raft::VoteResponse;

constexpr auto kFaultDuration = std::chrono::seconds(20);
/// Enough time after the last fault to detect a frozen leader, get through a few split votes, and catch up.
constexpr auto kRecovery = std::chrono::seconds(15);
constexpr auto kRequestTimeout = std::chrono::seconds(2);
constexpr std::size_t kFetchBytes = 2048;
constexpr std::size_t kSnapshotBytes = 200;

enum class Fault : std::uint8_t {
  Kill,
  KillInWrite,
  LosePower,
  LoseAllPower,
  LosePowerSoon,
  Freeze,
  CutLink,
  CutNode,
  FailDisk,
  SlowDisk,
  SlowNetwork
};
constexpr std::size_t kFaultKinds = 11;

/// Threading: one thread.
class Quorum {
 public:
  Quorum(std::uint64_t seed, sim::Trace::Listener listener)
      : random_(seededRandom(seed)), scheduler_(std::move(listener)) {
    const std::int32_t voters = std::array{1, 2, 3, 3, 3, 3, 5, 5}[random_->below(8)];
    const auto observers = static_cast<std::int32_t>(random_->below(3));
    isDynamic_ = random_->below(2) == 0;
    snapshotOnceIn_ = std::array{0U, 0U, 4U, 15U}[random_->below(4)];
    addNodes(voters, observers);
    // A few fault kinds per run find more bugs than all kinds together.
    for (std::size_t kind = 0; kind < kFaultKinds; ++kind) {
      if (random_->below(2) == 0) faults_.push_back(static_cast<Fault>(kind));
    }
    hasFrequentFaults_ = random_->below(4) == 0;
    sendsSingleBatches_ = random_->below(2) == 0;
    trace_.logEvent("{} {} voters, {} observers", voters, isDynamic_ ? "dynamic" : "static", observers);
  }
  ~Quorum() {
    for (const auto& node : nodes_) node->replica->kill(/*losesPower=*/false);
  }
  Quorum(const Quorum&) = delete;
  Quorum& operator=(const Quorum&) = delete;

  sim::Report run() {
    for (std::size_t i = 0; i < nodes_.size(); ++i) scheduler_.in(Millis(random_->below(100)), [this, i] { start(i); });
    const TimePoint faultsEnd = scheduler_.now() + kFaultDuration;
    while (scheduler_.now() < faultsEnd && trace_.isGood()) {
      scheduler_.pass(Millis(random_->below(hasFrequentFaults_ ? 100 : 400)));
      reapEnded();
      if (random_->below(3) == 0)
        injectFault();
      else
        append();
      changeVoters();
      invariants_.checkLeaders(replicas_, scheduler_.now());
    }
    if (trace_.isGood()) recover();
    return std::move(trace_.report);
  }

 private:
  struct Node final : QuorumNetwork {
    Quorum* quorum = nullptr;
    std::unique_ptr<Replica> replica;
    bool losesPowerSoon = false;  ///< loses power at one of its next steps
    bool isEnding = false;        ///< dies between two upcoming disk accesses
    void send(std::int32_t to, const Request& request, Done done) override {
      quorum->carry(*this, std::abs(to), request, std::move(done));  // every node is a bootstrap server
    }
  };
  /// A request in flight. It gets one response or times out.
  struct Call {
    QuorumNetwork::Done done = {};
    std::shared_ptr<sim::Process> sender = {};
    std::int32_t from = 0;
    std::int32_t to = 0;
  };

  void addNodes(std::int32_t voters, std::int32_t observers) {
    Replica::Options options;
    if (isDynamic_) options.bootstrapServers = static_cast<std::size_t>(voters + observers);
    for (std::int32_t id = 1; id <= voters && !isDynamic_; ++id) options.voters.push_back({.id = id});
    for (std::int32_t id = 1; id <= voters + observers; ++id) add(id, options);
    if (!isDynamic_) return;
    const std::vector<Replica*> founders(replicas_.begin(), replicas_.begin() + voters);
    std::vector<Voter> first;
    for (const Replica* founder : founders) first.push_back(founder->asVoter());
    for (Replica* founder : founders) founder->format(first);
  }
  void add(std::int32_t id, Replica::Options options) {
    auto node = std::make_unique<Node>();
    Node* self = node.get();
    node->quorum = this;
    options.id = id;
    options.scheduler = &scheduler_;
    options.random = random_.get();
    options.network = self;
    options.listener = {.committed =
                            [this, self](std::int64_t end) {
                              if (const Status read = invariants_.committed(*self->replica, end); !read) {
                                failed(*self, read.error());
                                return;
                              }
                              if (snapshotOnceIn_ != 0 && random_->below(snapshotOnceIn_) == 0)
                                takeSnapshot(*self->replica, end);
                              step(*self);
                            },
                        .leaderChanged =
                            [this, self](const Leadership& now) {
                              invariants_.leaderChanged(*self->replica, now);
                              if (now.leaderId == self->replica->id()) scheduler_.in({}, [this] { changeVoters(); });
                              step(*self);
                            },
                        .failed = [this, self](const Error& error) { failed(*self, error); }};
    if (trace_.hasListener())
      options.log = Log([this, id](LogLevel, std::string_view line) { trace_.logEvent("node {}: {}", id, line); });
    node->replica = std::make_unique<Replica>(options);
    replicas_.push_back(node->replica.get());
    nodes_.push_back(std::move(node));
  }

  void failed(Node& node, const Error& error) {
    if (node.replica->disk().hasProcessEnded()) return;
    invariants_.gaveUp(*node.replica, error);
    scheduler_.in({}, [this, &node] { kill(node, /*losesPower=*/true); });
  }

  // --- faults --------------------------------------------------------------------------------------------------------
  Node& any() { return *nodes_[random_->below(nodes_.size())]; }

  void start(std::size_t i) {
    Replica& replica = *nodes_[i]->replica;
    if (replica.isUp()) return;
    invariants_.starts(replica);
    trace_.logEvent("node {} starts", replica.id());
    if (replica.start()) {
      invariants_.started(replica);
      return;
    }
    scheduler_.in(std::chrono::seconds(1), [this, i] { start(i); });
  }
  void kill(Node& node, bool losesPower) {
    node.losesPowerSoon = false;
    node.isEnding = false;
    if (!node.replica->isUp()) return;
    trace_.logEvent("node {} {}", node.replica->id(), losesPower ? "loses power" : "is killed");
    if (node.replica->hasDiskFailed()) invariants_.mayEndAnywhere(*node.replica);
    node.replica->disk().heal();
    node.replica->kill(losesPower);
    const auto i = static_cast<std::size_t>(node.replica->id() - 1);
    const Millis away(random_->below(3) == 0 ? random_->below(5000) : random_->below(100));
    scheduler_.in(away, [this, i] { start(i); });
  }
  /// Cleans up processes that were killed between two disk accesses. Often the power fails soon afterwards.
  void reapEnded() {
    for (const auto& node : nodes_) {
      if (!node->replica->isUp() || !node->replica->disk().hasProcessEnded()) continue;
      kill(*node, /*losesPower=*/false);
      node->losesPowerSoon = random_->below(2) == 0;
    }
  }
  /// Called right after the node has promised or learned something, when a crash does the most harm.
  void step(Node& node) {
    if (!node.losesPowerSoon || random_->below(4) != 0) return;
    node.losesPowerSoon = false;
    scheduler_.in({}, [this, &node] { kill(node, /*losesPower=*/true); });
  }
  void injectFault() {
    if (faults_.empty()) return;
    Node& node = any();
    const std::int32_t id = node.replica->id();
    switch (faults_[random_->below(faults_.size())]) {
      case Fault::Kill:
        kill(node, /*losesPower=*/false);
        return;
      case Fault::KillInWrite:
        if (!node.replica->isUp()) return;
        node.isEnding = true;
        node.replica->disk().endProcessAfter(static_cast<int>(random_->below(12)));
        return;
      case Fault::LosePower:
        kill(node, /*losesPower=*/true);
        return;
      case Fault::LoseAllPower:
        if (random_->below(4) != 0) return;
        for (const auto& victim : nodes_) kill(*victim, /*losesPower=*/true);
        return;
      case Fault::LosePowerSoon:
        node.losesPowerSoon = true;
        return;
      case Fault::Freeze: {
        const Millis time(random_->below(2) == 0 ? random_->below(5000) : random_->below(300));
        trace_.logEvent("node {} is frozen for {} ms", id, time.count());
        node.replica->freeze(time);
        return;
      }
      case Fault::CutLink:  // one direction
        cut(id, any().replica->id());
        return;
      case Fault::CutNode:
        cut(id, 0);
        return;
      case Fault::FailDisk:
        if (random_->below(4) != 0 || !node.replica->isUp()) return;
        trace_.logEvent("the disk of node {} will fail", id);
        node.replica->disk().failCall(test::DiskCall::Sync, "/data", static_cast<int>(random_->below(5)));
        return;
      case Fault::SlowDisk:
        trace_.logEvent("the disk of node {} is slow", id);
        node.replica->slowDisk(Millis(random_->below(3000)));
        return;
      case Fault::SlowNetwork:
        slowUntil_ = scheduler_.now() + Millis(random_->below(3000));
        return;
    }
  }
  void cut(std::int32_t from, std::int32_t to) {
    const Millis time(random_->below(6000));
    trace_.logEvent("link from {} to {} is cut for {} ms", from, to == 0 ? "all" : std::to_string(to), time.count());
    cuts_[{from, to}] = scheduler_.now() + time;
  }
  void append() {
    for (const auto& node : nodes_) {
      Replica& replica = *node->replica;
      if (!replica.isUp() || !replica.driver().isActive() || replica.process()->frozenUntil > scheduler_.now())
        continue;
      std::vector<std::string> values;
      std::vector<Buffer> buffers;
      for (std::uint64_t i = 0; i <= random_->below(3); ++i) {
        ++lastValue_;
        values.push_back(formatted("value {}", lastValue_));
        buffers.push_back(Buffer::copyOf(asBytes(values.back())));
      }
      const auto last = replica.driver().append(buffers);
      if (!last) continue;
      const std::int64_t first = *last - static_cast<std::int64_t>(values.size()) + 1;
      trace_.logEvent("node {} appends offsets {} to {}", replica.id(), first, *last);
      invariants_.appended(replica, first, values);
    }
  }
  void takeSnapshot(Replica& replica, std::int64_t end) {
    trace_.logEvent("node {} begins a snapshot up to {}", replica.id(), end);
    replica.log().takeSnapshot(
        end, [digest = invariants_.digestBelow(end)] { return std::vector{Buffer::copyOf(asBytes(digest))}; });
  }
  /// Sometimes asks each leader to add or remove some nodes, one right after the other.
  void changeVoters() {
    if (!isDynamic_ || isFaultFree_ || random_->below(4) != 0) return;
    for (Replica* leader : replicas_) {
      if (!leader->isUp() || !leader->driver().isActive() || leader->process()->frozenUntil > scheduler_.now())
        continue;
      const auto& core = leader->driver().core();
      for (std::uint64_t changes = 1 + random_->below(2); changes > 0; --changes) {
        const Voter voter = any().replica->asVoter();
        const bool removes = core.voterSet().contains(voter.key());
        const auto next = removes ? core.withVoterRemoved(voter.key()) : core.withVoterAdded(voter, scheduler_.now());
        if (!next) continue;
        trace_.logEvent("node {} {} voter {}", leader->id(), removes ? "removes" : "adds", voter.id);
        (void)leader->driver().append(*next);
      }
    }
  }

  // --- the network ---------------------------------------------------------------------------------------------------
  [[nodiscard]] bool isCut(std::int32_t from, std::int32_t to) const {
    for (const auto& link : {std::pair(from, to), std::pair(from, 0), std::pair(to, 0)}) {
      const auto cut = cuts_.find(link);
      if (cut != cuts_.end() && cut->second > scheduler_.now()) return true;
    }
    return false;
  }
  [[nodiscard]] Duration delay() {
    if (scheduler_.now() < slowUntil_) return Millis(random_->below(800));
    return std::chrono::microseconds(random_->below(10) == 0 ? random_->below(50'000) : 100 + random_->below(2000));
  }
  void carry(Node& from, std::int32_t to, const Request& request, QuorumNetwork::Done done) {
    invariants_.sends(*from.replica, request);
    step(from);
    const auto call = std::make_shared<Call>(
        Call{.done = std::move(done), .sender = from.replica->process(), .from = from.replica->id(), .to = to});
    scheduler_.in(kRequestTimeout, [this, call] { finish(call, QuorumNetwork::NoResponse{}); }, call->sender);
    if (isCut(call->from, to)) return;
    scheduler_.in(delay(), [this, call, request = std::make_shared<Request>(request)] {
      Node& node = *nodes_[static_cast<std::size_t>(call->to - 1)];
      if (!node.replica->isUp()) {
        finishLater(call, QuorumNetwork::NoResponse{.isRefused = true});
        return;
      }
      scheduler_.in({}, [this, call, request] { serve(call, *request); }, node.replica->process());
    });
  }
  void serve(const std::shared_ptr<Call>& call, const Request& request) {
    Node& node = *nodes_[static_cast<std::size_t>(call->to - 1)];
    const auto respond = [this, call, &node](auto response) {
      invariants_.responds(*node.replica, response.known);
      step(node);
      if (!isCut(call->to, call->from)) finishLater(call, std::move(response));
    };
    if (trace_.hasListener()) trace_.logEvent("  {} to {}: {}", call->from, call->to, describe(request));
    auto& driver = node.replica->driver();
    if (const auto* vote = std::get_if<VoteRequest>(&request)) {
      driver.serve(*vote, [this, respond, &node, vote = *vote](const VoteResponse& response) {
        if (response.isGranted) invariants_.votes(*node.replica, vote);
        respond(response);
      });
    }
    if (const auto* begin = std::get_if<BeginEpochRequest>(&request)) driver.serve(*begin, respond);
    if (const auto* end = std::get_if<EndEpochRequest>(&request)) driver.serve(*end, respond);
    if (const auto* piece = std::get_if<broker::raft::SnapshotRequest>(&request))
      driver.serve(*piece, kSnapshotBytes, respond);
    if (const auto* fetch = std::get_if<FetchRequest>(&request)) {
      driver.serve(*fetch, sendsSingleBatches_ ? 1 : kFetchBytes, Millis(500), [respond](FetchResponse response) {
        response.records = test::joined(response.records);
        respond(std::move(response));
      });
    }
  }
  void finishLater(const std::shared_ptr<Call>& call, QuorumNetwork::Outcome response) {
    scheduler_.in(
        delay(),
        [this, call, response = std::make_shared<QuorumNetwork::Outcome>(std::move(response))] {
          finish(call, std::move(*response));
        },
        call->sender);
  }
  void finish(const std::shared_ptr<Call>& call, QuorumNetwork::Outcome response) {
    const auto done = std::exchange(call->done, nullptr);
    if (!done) return;
    if (trace_.hasListener()) trace_.logEvent("  {} to {}: {}", call->to, call->from, describe(response));
    invariants_.receives(*nodes_[static_cast<std::size_t>(call->from - 1)]->replica, response);
    done(std::move(response));
  }

  // --- afterwards ----------------------------------------------------------------------------------------------------
  void recover() {
    trace_.logEvent("all faults end");
    isFaultFree_ = true;
    cuts_.clear();
    slowUntil_ = {};
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      if (nodes_[i]->isEnding) kill(*nodes_[i], /*losesPower=*/false);
      nodes_[i]->losesPowerSoon = false;
      nodes_[i]->replica->disk().heal();
      nodes_[i]->replica->freeze({});
      nodes_[i]->replica->slowDisk({});
      start(i);
    }
    scheduler_.pass(kRecovery);
    if (!trace_.isGood()) return;
    const std::uint64_t before = lastValue_;
    append();
    scheduler_.pass(std::chrono::seconds(2));
    if (lastValue_ == before) {
      trace_.reportViolation("nobody leads after the faults");
      return;
    }
    invariants_.recovered(replicas_, formatted("value {}", lastValue_));
  }

  std::unique_ptr<Random> random_;
  sim::Scheduler scheduler_;
  sim::Trace& trace_ = scheduler_.trace();
  Invariants invariants_{trace_};
  std::vector<std::unique_ptr<Node>> nodes_;
  std::vector<Replica*> replicas_;
  std::vector<Fault> faults_;        ///< the fault kinds of this run
  bool isDynamic_ = false;           ///< voters are added and removed
  unsigned int snapshotOnceIn_ = 0;  ///< snapshot after one in this many commits; 0 means never
  bool isFaultFree_ = false;         ///< the faults have ended
  bool hasFrequentFaults_ = false;   ///< faults follow each other closely
  bool sendsSingleBatches_ = false;  ///< one batch per response
  std::map<std::pair<std::int32_t, std::int32_t>, TimePoint> cuts_;
  TimePoint slowUntil_ = {};
  std::uint64_t lastValue_ = 0;
};

}  // namespace

sim::Report run(std::uint64_t seed, sim::Trace::Listener listener) { return Quorum(seed, std::move(listener)).run(); }

}  // namespace klamm::quorum_sim
