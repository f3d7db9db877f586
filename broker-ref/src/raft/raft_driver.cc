// Connects QuorumCore to the metadata log, the network and a timer. It corresponds to the I/O half of Java's
// KafkaRaftClient (KIP-595). It runs on the broker's loop, and hands syncs to the worker. start() runs before the loop
// does, and waits for the disk itself.
//
// An event is a call into the core, such as a request, a response or a tick. A step is an action that the core has
// returned, or work that must follow such actions, such as sending a response. A parked Fetch waits for new records, a
// new high watermark or its timeout.
//
// Invariants:
// - All steps of an event finish before the next event starts. So a vote is on disk before its response is sent.
// - No step or event runs while the worker writes a vote, a truncation or a fetched snapshot. They do run while it
//   syncs appended records, or writes this node's own snapshot.
// - After close() or a failure on the loop, no further step or event runs.

#include "raft/raft_driver.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/format.h"

namespace klamm::broker::raft {
namespace {

/// Returns the voters to store in quorum-state, or none if the log holds them.
[[nodiscard]] std::vector<std::int32_t> staticVoters(const MetadataLog& log) {
  std::vector<std::int32_t> ids;
  if (log.voterHistory().latest().isDynamic()) return ids;
  for (const Voter& voter : log.voters()) ids.push_back(voter.id);
  return ids;
}

}  // namespace

Result<std::unique_ptr<RaftDriver>> RaftDriver::open(const Options& options, MetadataLog& log) {
  ElectionState state = log.initialState();
  std::vector<std::int32_t> voters = staticVoters(log);

  // Static voters must never change, because the majorities of two different sets need not overlap. The file lists none
  // if it is new, and `voters` is empty if the log holds them.
  const bool areSame = std::is_permutation(voters.begin(), voters.end(), state.voters.begin(), state.voters.end());
  if (!state.voters.empty() && !voters.empty() && !areSame) {
    return klamm::fail(
        ErrorCode::InvalidConfig,
        formatted("{} belongs to another quorum: its voters are {}, but this node's are {}",
                  log.partitionLog().directory(), joinedWith(state.voters, ","), joinedWith(voters, ",")));
  }

  state.voters = std::move(voters);
  Options adjusted = options;
  adjusted.core.abstains = log.mustAbstain();
  std::unique_ptr<RaftDriver> driver(new RaftDriver(adjusted, log, state));
  log.onSynced([raw = driver.get()](const Status& status) { raw->onLogSynced(status); });
  return driver;
}

RaftDriver::RaftDriver(const Options& options, MetadataLog& log, const ElectionState& state)
    : options_(options), log_(log), core_(options.core, log, state, *options.random) {}

Status RaftDriver::start() {
  // If the previous process was killed, its last vote, truncation and records are readable, but may not be durable.
  // Other nodes are about to rely on them, so sync them first. No other voter relies on a sole static voter, so it
  // saves that time.
  const bool isSoleStaticVoter = core_.isSoleVoter() && !core_.voterSet().isDynamic();
  if (!isSoleStaticVoter) {
    auto syncJob = log_.syncTruncation();
    KLAMM_TRY(syncJob());
  }
  // A sole static voter syncs an empty log only below, together with its first records.
  if (!isSoleStaticVoter || log_.end().offset > 0) KLAMM_TRY(log_.syncNow());

  // A failure during startup goes to the caller instead of the listener.
  Error failure;
  const auto previousHandler = std::exchange(listener_.failed, [&failure](const Error& error) { failure = error; });
  isStarting_ = true;
  handle([this] { core_.start(options_.loop->now()); });
  // A sole voter has elected itself. Syncing its first record commits the whole log.
  if (core_.isLeader() && !failure) {
    if (const Status synced = syncNow(); !synced) failure = synced.error();
  }

  isStarting_ = false;
  listener_.failed = previousHandler;
  return failure ? Status(klamm::fail(failure)) : Status();
}

Result<std::int64_t> RaftDriver::append(const std::vector<Buffer>& values) {
  if (!isActive() || isClosed_)
    return klamm::fail(ErrorCode::NotController, "this node does not lead the metadata quorum");

  const auto last = log_.append(values, core_.epoch());
  if (!last && last.error().code() == ErrorCode::KafkaStorageError && !core_.isSoleVoter()) {
    // A leader with a full disk could not even fence a dead broker. Stop the node, as a follower would, so that another
    // voter takes over. A sole voter has no successor, so it stays up and fails only this change.
    (void)options_.loop->post(lifetime_.guard([this, error = std::make_unique<Error>(last.error())] {
      if (!isClosed_) fail(*error);
    }));
    return klamm::fail(ErrorCode::NotController, last.error().context());
  }
  if (!last) return last;

  // During startup, the loop cannot report a background sync yet, so start() syncs these records itself.
  if (!isStarting_) log_.sync();
  handle([] {});  // wakes parked fetches
  return last;
}

Result<std::int64_t> RaftDriver::append(const VoterSet& voters) {
  if (!isActive() || isClosed_) return klamm::fail(ErrorCode::NotLeaderOrFollower);
  KLAMM_TRY_ASSIGN(const std::int64_t last, log_.appendVoters(voters, core_.epoch()));
  log_.sync();
  handle([this] {
    // An event that was queued earlier may have ended the leadership.
    if (core_.isLeader()) core_.onVotersAppended(options_.loop->now());
  });
  return last;
}

void RaftDriver::noteLeaderAddress(const Leadership& leadership, std::vector<VoterListener> listeners) {
  // A late message must not replace the current leader's address with that of an earlier one.
  if (leadership.leaderId < 0 || leadership.epoch < core_.epoch() || listeners.empty()) return;
  notedLeader_ = {.id = leadership.leaderId, .listeners = std::move(listeners)};
  notedEpoch_ = leadership.epoch;
}

const VoterListener* RaftDriver::addressOf(std::int32_t node, std::string_view listener) const {
  const VoterSet& voters = core_.voterSet();
  const Voter* voter = voters.find(node);
  // A configured address always wins. With dynamic voters, the leader may be missing from our set or have moved, so
  // prefer the address from this epoch's messages (KIP-853).
  const bool isConfigured = voter != nullptr && !voters.isDynamic();
  if (!isConfigured && notedLeader_.id == node && notedEpoch_ == core_.epoch()) voter = &notedLeader_;
  // A leader that is removing itself still leads, but is only in the previous set.
  if (voter == nullptr) voter = log_.voterHistory().before(voters.offset).find(node);
  return voter == nullptr ? nullptr : voter->listener(listener);
}

Status RaftDriver::syncNow() {
  KLAMM_TRY(log_.syncNow());
  handle([this] { core_.onLogChanged(options_.loop->now()); });
  return {};
}

void RaftDriver::close() {
  if (std::exchange(isClosed_, true)) return;

  // Send only the EndQuorumEpoch requests, so that the others elect a successor at once. Resigning changes nothing that
  // must be persisted.
  core_.resign(options_.loop->now());
  for (Action& action : core_.takeActions()) {
    if (const auto* message = std::get_if<Send>(&action)) perform(*message);
  }

  // Parked fetches get an error now, instead of waiting for their timeout.
  for (WaitingFetch& fetch : std::exchange(fetches_, {}))
    fetch.done(core_.onFetch(fetch.request, options_.loop->now()));
  timer_.cancel();
}

// --- events and actions ----------------------------------------------------------------------------------------------

/// Serializes all events.
void RaftDriver::handle(Event event) {
  if (isClosed_) return;
  events_.push_back(std::move(event));
  executeActions();
}

void RaftDriver::executeActions() {
  // A step may call a listener that appends, which queues another event. The outer call then runs it in its turn.
  if (std::exchange(isExecuting_, true)) return;
  while (!isWaitingForDisk_ && !isClosed_ && takeStep()) {
    // The core's new actions must precede the response that the event queued; see serve().
    auto actions = core_.takeActions();
    steps_.insert(steps_.begin(), std::make_move_iterator(actions.begin()), std::make_move_iterator(actions.end()));
  }
  isExecuting_ = false;
  // While the disk is busy, a timer that is due could only queue more ticks. The job's completion calls this again.
  if (!isWaitingForDisk_ && !isClosed_) schedule();
}

/// Returns false if there is nothing to do.
bool RaftDriver::takeStep() {
  // The previous event's steps come first.
  if (!steps_.empty()) {
    Step step = std::move(steps_.front());
    steps_.pop_front();
    if (const auto* action = std::get_if<Action>(&step)) {
      std::visit([this](const auto& alternative) { perform(alternative); }, *action);
    } else {
      const Event& event = std::get<Event>(step);
      event();
    }
    return true;
  }

  if (!events_.empty()) {
    const Event event = std::move(events_.front());
    events_.pop_front();
    event();
    return true;
  }

  // Parked fetches come last, so that one response covers everything that the events have changed.
  return respondToFetches();
}

void RaftDriver::perform(const Persist& persist) {
  const auto state = std::make_shared<ElectionState>(persist.state);
  // The voters may have become dynamic since the start, which changes the file's version.
  state->voters = staticVoters(log_);
  waitForDisk([log = &log_, state] { return log->writeState(*state); });
}

void RaftDriver::perform(const AppendLeaderChange& change) {
  if (const auto done = log_.appendLeaderChange(options_.core.self.id, change.epoch, change.granted); !done) {
    fail(done.error());
    return;
  }
  activeEpoch_ = change.epoch;
  // During startup, start() syncs instead.
  if (!isStarting_) log_.sync();
}

void RaftDriver::perform(const AppendFetched& fetched) {
  KLAMM_CHECK(!core_.isLeader());
  KLAMM_CHECK(!isWaitingForDisk_);  // a truncation must be durable before new records follow it
  if (const Status done = log_.appendFetched(fetched.records, fetched.epoch); !done) {
    // A failed write stops the node. Records that are damaged or do not continue the log were not stored, so the node
    // can back off and fetch again.
    if (done.error().code() != ErrorCode::CorruptMessage) {
      fail(done.error());
      return;
    }
    options_.log.warn("metadata log: {}", done.error().context());
    core_.onRecordsRejected(options_.loop->now());
    return;
  }
  log_.sync();
  core_.onLogChanged(options_.loop->now());
}

void RaftDriver::perform(const Truncate& truncation) {
  KLAMM_CHECK(truncation.offset >= core_.highWatermark());
  if (const Status done = log_.truncateTo(truncation.offset); !done) {
    fail(done.error());
    return;
  }
  // The core fetches again only after the truncation is durable. Otherwise a power loss could mix old records with new.
  steps_.emplace_front(Event([this] { core_.onLogChanged(options_.loop->now()); }));
  waitForDisk(log_.syncTruncation());
}

void RaftDriver::perform(const Committed& committed) {
  log_.partitionLog().setHighWatermark(committed.highWatermark);
  if (listener_.committed) listener_.committed(committed.highWatermark);
}

void RaftDriver::perform(const LeaderChanged& changed) {
  leadership_ = static_cast<std::uint32_t>(changed.leadership.leaderId) |
                static_cast<std::uint64_t>(changed.leadership.epoch) << 32;
  if (listener_.leaderChanged) listener_.leaderChanged(changed.leadership);
}

void RaftDriver::perform(const ResumeVoting&) {
  options_.log.info("node {} has caught up with the metadata quorum and votes again", options_.core.self.id);
  waitForDisk([log = &log_] { return log->endAbstention(); });
}

void RaftDriver::perform(const FatalError& fatal) { fail(fatal.reason); }

/// Nothing else happens until the job is done.
void RaftDriver::waitForDisk(Executor::Job job) {
  // The loop is not running yet, so it could not deliver the worker's result.
  if (isStarting_) {
    if (const Status done = job(); !done) fail(done.error());
    return;
  }
  isWaitingForDisk_ = true;
  options_.worker->run(std::move(job), lifetime_.guard([this](const Status& done) {
    isWaitingForDisk_ = false;
    if (!done) {
      fail(done.error());
      return;
    }
    executeActions();
  }));
}

/// A node that cannot persist its vote or records must stop, or it could contradict itself after a restart.
void RaftDriver::fail(const Error& error) {
  isClosed_ = !isStarting_;
  if (listener_.failed) listener_.failed(error);
}

void RaftDriver::onLogSynced(const Status& status) {
  if (!status) {
    fail(status.error());
    return;
  }
  handle([this] { core_.onLogChanged(options_.loop->now()); });
}

void RaftDriver::schedule() {
  TimePoint at = core_.nextTick();
  for (const WaitingFetch& fetch : fetches_) at = std::min(at, fetch.until);
  at = std::min(at, log_.nextSync().value_or(at));
  // An idle sole voter has nothing to wait for.
  if (at == TimePoint::max()) {
    timer_.cancel();
    return;
  }
  // This runs after every event, and most leave the time unchanged.
  if (timer_.isSet() && timerAt_ == at) return;
  timerAt_ = at;
  timer_.setAt(at);
}

void RaftDriver::tick() {
  log_.syncIfDue(options_.loop->now());
  handle([this] { core_.tick(options_.loop->now()); });
}

// --- messages --------------------------------------------------------------------------------------------------------

void RaftDriver::perform(const Send& action) {
  if (options_.network == nullptr) return;
  options_.network->send(
      action.to, action.request,
      lifetime_.guard([this, to = action.to, request = action.request](QuorumNetwork::Outcome outcome) {
        handle(
            [this, to, request, outcome = std::move(outcome)]() mutable { receive(to, request, std::move(outcome)); });
      }));
}

void RaftDriver::receive(std::int32_t from, const Request& request, QuorumNetwork::Outcome outcome) {
  const TimePoint now = options_.loop->now();
  if (const auto* none = std::get_if<QuorumNetwork::NoResponse>(&outcome)) {
    core_.onNoResponse(from, request, none->isRefused, now);
  } else if (const auto* vote = std::get_if<VoteResponse>(&outcome)) {
    if (const auto* sent = std::get_if<VoteRequest>(&request)) core_.onResponse(from, *sent, *vote, now);
  } else if (const auto* epoch = std::get_if<EpochResponse>(&outcome)) {
    core_.onResponse(from, *epoch, now);
  } else if (auto* fetch = std::get_if<FetchResponse>(&outcome)) {
    if (const auto* sent = std::get_if<FetchRequest>(&request)) core_.onResponse(from, *sent, std::move(*fetch), now);
  } else if (const auto* snapshot = std::get_if<SnapshotResponse>(&outcome)) {
    if (const auto* sent = std::get_if<SnapshotRequest>(&request)) onSnapshotResponse(from, *sent, *snapshot);
  }
}

void RaftDriver::serve(const VoteRequest& request, Done<VoteResponse> done) {
  handle([this, request, done = std::move(done)] {
    const auto response = core_.onVote(request, options_.loop->now());
    steps_.emplace_back([done, response] { done(response); });
  });
}

void RaftDriver::serve(const BeginEpochRequest& request, Done<EpochResponse> done) {
  handle([this, request, done = std::move(done)] {
    const auto response = core_.onBeginEpoch(request, options_.loop->now());
    steps_.emplace_back([done, response] { done(response); });
  });
}

void RaftDriver::serve(const EndEpochRequest& request, Done<EpochResponse> done) {
  handle([this, request, done = std::move(done)] {
    const auto response = core_.onEndEpoch(request, options_.loop->now());
    steps_.emplace_back([done, response] { done(response); });
  });
}

void RaftDriver::serve(const FetchRequest& request, std::size_t maxBytes, Duration wait, Done<FetchResponse> done) {
  handle([this, request, maxBytes, wait, done = std::move(done)] {
    WaitingFetch fetch{.request = request,
                       .maxBytes = maxBytes,
                       .arrived = options_.loop->now(),
                       .until = options_.loop->now() + wait,
                       .done = done};
    if (!respond(fetch)) fetches_.push_back(std::move(fetch));
  });
}

void RaftDriver::serve(const SnapshotRequest& request, std::size_t maxBytes, Done<SnapshotResponse> done) {
  handle([this, request, maxBytes, done = std::move(done)] {
    SnapshotResponse response = core_.onSnapshotRequest(request, options_.loop->now());
    if (response.error == ErrorCode::None) {
      auto chunk = log_.readSnapshot(request.snapshot, request.position, maxBytes);
      if (chunk) {
        response.bytes = std::move(chunk->bytes);
        response.size = chunk->fileSize;
      } else {
        response.error = chunk.error().code();
        // The leader's newest snapshot is damaged, so no replica that needs it could ever catch up. Stop, so that
        // another voter leads.
        if (response.error == ErrorCode::CorruptMessage) {
          fail(chunk.error());
          return;
        }
      }
    }

    steps_.emplace_back([done, response = std::move(response)] { done(response); });
  });
}

bool RaftDriver::respond(WaitingFetch& fetch) {
  // Pass the arrival time. Otherwise each recheck would count as a sign of life from a replica that may have died.
  FetchResponse response = core_.onFetch(fetch.request, fetch.arrived);
  const bool isRejected = response.error != ErrorCode::None || response.snapshot || response.diverging;
  if (!isRejected && log_.end().offset > fetch.request.end.offset) {
    auto records = log_.read(fetch.request.end.offset, fetch.maxBytes);
    if (!records) {
      response.error = ErrorCode::KafkaStorageError;
    } else {
      response.records = *std::move(records);
    }
  }

  // Park a Fetch that has no news, or an idle replica would fetch in a busy loop. A new high watermark is news, because
  // the replica waits for it to apply the records that it already has.
  const bool hasUpdate =
      isRejected || !response.records.empty() || response.highWatermark > fetch.request.highWatermark;
  if (!hasUpdate && options_.loop->now() < fetch.until) return false;
  steps_.emplace_back([done = std::move(fetch.done), response = std::move(response)] { done(response); });
  return true;
}

/// Rechecks the parked fetches. Returns true if any got its response.
bool RaftDriver::respondToFetches() {
  const auto kept =
      std::remove_if(fetches_.begin(), fetches_.end(), [this](WaitingFetch& fetch) { return respond(fetch); });
  const bool hasResponded = kept != fetches_.end();
  fetches_.erase(kept, fetches_.end());
  return hasResponded;
}

// --- snapshots -------------------------------------------------------------------------------------------------------

void RaftDriver::onSnapshotResponse(std::int32_t from, const SnapshotRequest& request,
                                    const SnapshotResponse& response) {
  // The core refuses a late, failed or misplaced chunk.
  if (!core_.onResponse(from, request, response, options_.loop->now())) return;
  if (request.position == 0)
    options_.log.info("metadata log: node {} is sending a snapshot up to offset {}", from, request.snapshot.offset);
  if (const Status stored = log_.storeSnapshotChunk(response.position, response.bytes); !stored) {
    fail(stored.error());
    return;
  }
  if (response.isLast()) completeSnapshot(request.snapshot);
}

/// Makes the snapshot durable before dropping the log that it replaces. Otherwise a power loss could leave neither.
void RaftDriver::completeSnapshot(const LogEnd& snapshot) {
  const auto voters = std::make_shared<Result<VoterSet>>();
  // This step runs after the job below.
  steps_.emplace_front(Event([this, snapshot, voters] {
    // The snapshot was damaged. The log is untouched, and the next Fetch starts another transfer.
    if (!*voters) {
      options_.log.warn("metadata log: {}", voters->error().context());
      core_.onRecordsRejected(options_.loop->now());
      return;
    }
    if (const Status begun = log_.startAfter(snapshot, **voters); !begun) {
      fail(begun.error());
      return;
    }
    steps_.emplace_front(Event([this] { core_.onLogChanged(options_.loop->now()); }));
    waitForDisk(log_.syncTruncation());
  }));

  // Only a disk error stops the node. The step above handles a damaged snapshot.
  waitForDisk([log = &log_, snapshot, voters]() -> Status {
    *voters = log->completeSnapshot(snapshot);
    if (*voters || voters->error().code() == ErrorCode::CorruptMessage) return {};
    return klamm::fail(voters->error());
  });
}

}  // namespace klamm::broker::raft
