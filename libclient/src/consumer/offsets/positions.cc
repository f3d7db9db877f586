// Finds a position for each assigned partition, and checks it again after a leader change. It runs on the I/O thread.
// In Java, this is OffsetFetcher's reset and validation, and ConsumerCoordinator's lookup of committed offsets. Each
// phase before Fetching ends with a request:
//
//     Initializing     OffsetFetch for the group; without a group or a commit: auto.offset.reset. If that is not set, a
//                      second OffsetFetch asks for the group's other commits, whose notes show if the partition is new.
//     AwaitReset       ListOffsets to the leader
//     AwaitValidation  OffsetForLeaderEpoch to the leader (KIP-320): was the log truncated below the position?
//
// A partition's "incarnation" changes whenever its position jumps or its buffered records are discarded, as in a seek,
// a reset or a revocation. Its "awaited epoch" is a leader epoch that we have seen in a position or a commit, but not
// yet in the metadata. That epoch is "foreign" if it comes from another log, such as a deleted topic or a mirror's
// source.
//
// Invariants:
// - A response applies only if the partition still has the incarnation of the request, and is still in that phase. It
//   would otherwise undo a seek or a newer result. edit() returns null for another incarnation.
// - A partition has at most one lookup per incarnation in flight (isLookingUp).
// - Lookups need a permission, which only poll() and position() give. A failure withdraws it ("suspends" the
//   partition), so no new lookup starts while the application is not asking. TopicChecks needs no permission.
// - A leader that is older than the awaited epoch neither validates nor serves the position. It may be deposed, and
//   would report a truncation or an offset out of range that has not happened.

#include "consumer/offsets/positions.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "client/errors/cause.h"
#include "client/errors/reaction.h"
#include "consumer/common/needs_report.h"
#include "protocol/field_versions.h"
#include "protocol/special_timestamps.h"

namespace klamm::consumer {
namespace {

using Phase = PartitionState::Phase;

/// The default of offsets.retention.minutes. Older records may belong to a commit that has expired before the group's
/// others, and would be handled twice.
constexpr Millis kOffsetRetention = std::chrono::days(7);

/// Without auto.offset.reset, a position that is out of range moves to the nearest offset that the log has. Going to
/// the end would skip the backlog after retention. Going to the start would replay the whole log for an offset that is
/// too high, such as one from another cluster.
bool movesToNearest(const PartitionState& state) noexcept {
  return state.resetTo.kind == ResetPolicy::Kind::Unset && state.isOutOfRange;
}

/// Such a move needs both ends of the log. And a reset to a time, as with by_duration (KIP-1106), starts at the end if
/// no record is recent enough. That end is looked up first, or a record that arrives between the two would be skipped.
bool needsEndFirst(const PartitionState& state) noexcept {
  const bool isToTime = state.resetTo.kind == ResetPolicy::Kind::ByDuration || state.resetTo.since;
  return (isToTime || movesToNearest(state)) && !state.endAtReset;
}

/// Returns where a reset ends, given the result of its last lookup, or -1.
std::int64_t offsetAfterReset(const PartitionState& state, std::int64_t found) noexcept {
  if (!state.endAtReset) return found;
  if (!movesToNearest(state)) return found >= 0 ? found : *state.endAtReset;  // -1: no record is recent enough
  return found >= 0 ? std::max(found, std::min(state.position.offset, *state.endAtReset)) : -1;
}

Error outOfRange(const PartitionState& state) {
  const std::string name = state.name->toString();
  const std::string reason = state.isOutOfRange
                                 ? name + " does not have offset " + std::to_string(state.position.offset)
                                 : "the topic of " + name + " was deleted and created again";
  return Error(ErrorCode::OffsetOutOfRange, reason + "; seek to continue")
      .withDetails({.positions = {{*state.name, state.position.offset}}});
}

Error truncation(const PartitionState& state, OffsetMap divergentOffsets) {
  const std::int64_t offset = state.position.offset;
  return Error(ErrorCode::OffsetOutOfRange,
               "the log of " + state.name->toString() + " was truncated below offset " + std::to_string(offset))
      .withDetails({.positions = {{*state.name, offset}}, .divergentOffsets = std::move(divergentOffsets)});
}

}  // namespace

Positions::Positions(Settings settings, const LookupContext& context, ConsumerShared& shared,
                     GroupCoordinatorLink& coordinator, OffsetQueries& queries, OffsetCommits* commits)
    : settings_(settings),
      shared_(shared),
      network_(context.network),
      metadata_(context.metadata),
      commits_(commits),
      clock_(context.clock),
      log_(context.log),
      changed_(context.changed),
      topicChecks_({.requestTimeout = settings.requestTimeout, .retryBackoff = settings.retryBackoff}, context, shared),
      epochChecks_(settings.requestTimeout, context, coordinator, queries) {
  if (!settings.isResetUnset || !settings.autoCommit) return;
  startCommits_.emplace(
      StartCommits::Settings{.requestTimeout = settings.requestTimeout, .retryBackoff = settings.retryBackoff}, context,
      shared, *commits);
}

std::int32_t Positions::leaderEpoch(const TopicPartition& partition) const {
  const auto cluster = metadata_.snapshot();
  const client::PartitionMetadata* known = cluster->partition(partition.topic, partition.partition);
  return known == nullptr ? -1 : known->leaderEpoch;
}

/// Before version 3, OffsetForLeaderEpoch needs a permission on the cluster, so Java does not validate with such a
/// broker either. If no connection has negotiated the versions yet, we try, and onValidationResponse() handles a
/// refusal.
bool Positions::canValidate(client::NodeId node) const {
  const auto version = network_.version(node, protocol::ApiKey::OffsetForLeaderEpoch);
  // An error instead of a version means that we have no version in common with the broker.
  return !version || (*version && **version >= protocol::versions::offset_for_leader_epoch_request::kReplicaId.first);
}

TimePoint Positions::run(TimePoint now) {
  lookUpCommitted(now);
  const auto cluster = metadata_.snapshot();
  TimePoint wakeAt = topicChecks_.run(*cluster, now);
  validate(*cluster, now);
  reset(*cluster, now);
  wakeAt = std::min(wakeAt, epochChecks_.run(*cluster, now));
  if (startCommits_) wakeAt = std::min(wakeAt, startCommits_->run(now));

  // Only a backoff needs the timer. A lookup in flight ends with its response, and a time in the past would make the
  // timer spin while the partition waits for a leader or a permission.
  const MutexLock lock(shared_.mutex);
  // The fetcher sets the timer for the backoff of a partition in Fetching.
  for (const PartitionState* state : shared_.subscriptions.partitions().marked()) {
    if (state->phase != Phase::Fetching && !state->isLookingUp && state->retryAt > now)
      wakeAt = std::min(wakeAt, state->retryAt);
  }
  // A partition may have been suspended. A poll() or position() that is still waiting must wake up to permit it again.
  if (shared_.subscriptions.awaitsPoll()) shared_.notify();
  return wakeAt;
}

void Positions::notePartitionCount(const std::string& topic, const client::ClusterSnapshot& cluster) {
  if (!settings_.isResetUnset) return;
  const client::TopicMetadata* known = cluster.topic(topic);
  if (known == nullptr) return;
  // A topic that is being created has LeaderNotAvailable. Any other error, such as a missing permission, also comes
  // without partitions, and taking that for a new topic would replay an old one.
  if (known->error == ErrorCode::None || known->error == ErrorCode::UnknownTopicOrPartition ||
      known->error == ErrorCode::LeaderNotAvailable)
    shared_.subscriptions.initialPartitions().lower(topic, static_cast<std::int32_t>(known->partitions.size()));
}

void Positions::noteSubscribedTopics(const client::ClusterSnapshot& cluster) {
  SubscriptionState& subscriptions = shared_.subscriptions;
  subscriptions.initialPartitions().noteTime(clock_.wallMillis());
  for (const std::string& topic : subscriptions.topics()) notePartitionCount(topic, cluster);

  if (!cluster.hasAllTopics || subscriptions.initialPartitions().hasAllMatches()) return;
  const TopicMatcher matches = subscriptions.matcher();
  if (!matches) return;
  for (const auto& [topic, metadata] : cluster.topics) {
    if (matches(topic)) notePartitionCount(topic, cluster);
  }
  subscriptions.initialPartitions().setHasAllMatches(true);
}

void Positions::noteMetadata(PartitionState& state, const client::ClusterSnapshot& cluster) {
  notePartitionCount(state.name->topic, cluster);
  const Uuid formerId = state.topicId;
  topicChecks_.noteTopicId(shared_.subscriptions, state, cluster);
  const client::PartitionMetadata* known = cluster.partition(state.name->topic, state.name->partition);
  if (known == nullptr || known->leader < 0) return;

  // A leader's epoch can be lower than the position's. The metadata forgets a topic's epochs at a rebootstrap, or when
  // a response lacks the topic, and then accepts those of a lagging broker. Only a new topic id explains a lower epoch;
  // otherwise the partition waits until EpochChecks has found the reason. A zero id or an epoch of -1 means "unknown",
  // and proves nothing.
  const bool hasNewId = !formerId.isZero() && formerId != state.topicId;
  const bool isOlder =
      state.hasPosition() && known->leaderEpoch >= 0 && known->leaderEpoch < state.position.leaderEpoch;
  if (isOlder && !hasNewId)
    state.awaitedEpoch = std::max(state.awaitedEpoch, state.position.leaderEpoch);
  else
    shared_.subscriptions.onLeaderChanged(state, known->leaderEpoch, canValidate(known->leader));
}

void Positions::onClusterChanged(const client::ClusterSnapshot& cluster) {
  const MutexLock lock(shared_.mutex);
  if (settings_.isResetUnset) noteSubscribedTopics(cluster);
  AssignedPartitions& partitions = shared_.subscriptions.partitions();
  for (const auto& [partition, state] : partitions) noteMetadata(partitions.mark(state), cluster);
  shared_.notify();  // position() may be waiting for a validation that is no longer needed
}

void Positions::noteEpochs(const OffsetMap& committed) {
  const MutexLock lock(shared_.mutex);
  for (const auto& [partition, offset] : committed) {
    // The commit shows that our metadata is old or missing. If the application seeks to that offset without its epoch,
    // a deposed leader could call it out of range, and the position would be reset.
    if (offset.leaderEpoch.value_or(-1) > leaderEpoch(partition))
      shared_.subscriptions.awaitEpoch(partition, *offset.leaderEpoch);
  }
}

void Positions::retryLater(const std::vector<PendingPartition>& requested, const Error& cause, TimePoint now) {
  for (const PendingPartition& pending : requested) {
    // The cause is empty if the failure has been logged already.
    if (cause) stalls_.fail(pending.partition, cause, now);
    if (PartitionState* state = shared_.subscriptions.partitions().edit(pending.partition, pending.incarnation)) {
      state->isLookingUp = false;
      state->retryAt = now + settings_.retryBackoff;
      shared_.subscriptions.suspend(*state);
    }
  }
}

void Positions::raise(PartitionState& state, Error error) {
  shared_.subscriptions.suspend(state);
  shared_.raise({std::move(error), *state.name, state.incarnation});
}

// ---- committed offsets ----------------------------------------------------------------------------------------------

void Positions::startWithoutCommit(PartitionState& state) {
  KLAMM_CHECK(state.phase == Phase::Initializing && !state.isLookingUp);  // a seek or a commit takes precedence
  // This returns false only with auto.offset.reset=none.
  if (shared_.subscriptions.requestInitialReset(state)) {
    log_.info("{}-{} has no committed offset, so auto.offset.reset applies", state.name->topic, state.name->partition);
    noteMetadata(state, *metadata_.snapshot());
    return;
  }
  raise(state, Error(ErrorCode::NoOffsetForPartition,
                     state.name->toString() + " has no committed offset, and auto.offset.reset is none")
                   .withDetails({.positions = {{*state.name, -1}}}));
}

void Positions::lookUpCommitted(TimePoint now) {
  std::vector<PendingPartition> requested;
  {
    const MutexLock lock(shared_.mutex);
    // needingLookUp() skips a partition that lacks a permission, is backing off, or awaits a lookup or a topic check.
    for (PartitionState* state : shared_.subscriptions.needingLookUp(Phase::Initializing, now)) {
      // A consumer without group.id has no commits to look up.
      // The null test is only a safeguard: the driver creates commits_ whenever there is a group.
      if (settings_.hasGroup && commits_ != nullptr) {
        requested.push_back({.partition = *state->name, .incarnation = state->incarnation});
        state->isLookingUp = true;
      } else {
        startWithoutCommit(*state);
      }
    }
  }
  // changed_() makes the driver run another round, which comes here again. An empty lookup would thus be a busy loop.
  if (requested.empty()) return;
  startLookup(std::move(requested), /*listsAll=*/false, now);
  changed_();
}

void Positions::startLookup(std::vector<PendingPartition> requested, bool listsAll, TimePoint now) {
  OffsetCommits::Lookup lookup{.deadline = now + settings_.requestTimeout, .listsAll = listsAll};
  for (const PendingPartition& pending : requested) lookup.partitions.push_back(pending.partition);
  lookup.done = lifetime_.guard([this, requested = std::move(requested), listsAll](Result<OffsetMap> offsets) {
    onCommittedOffsets(requested, listsAll, std::move(offsets));
  });
  commits_->lookUp(std::move(lookup));
}

void Positions::readNotes(const std::vector<PendingPartition>& requested, const OffsetMap& committed) {
  std::set<std::string_view> topics;
  for (const PendingPartition& pending : requested) topics.insert(pending.partition.topic);
  InitialPartitions& initial = shared_.subscriptions.initialPartitions();
  initial.noteTime(clock_.wallMillis());
  for (const auto& [partition, offset] : committed)
    initial.read(partition.topic, offset.metadata, topics.contains(partition.topic));
}

void Positions::onCommittedOffsets(const std::vector<PendingPartition>& requested, bool listsAll,
                                   Result<OffsetMap> offsets) {
  const TimePoint now = clock_.now();
  std::vector<PendingPartition> undecided;
  {
    const MutexLock lock(shared_.mutex);
    auto& subscriptions = shared_.subscriptions;
    if (!offsets) {
      // The application hears only of errors that a retry will not cure. Closed just means that it is closing.
      if (!offsets.error().retriable() && offsets.error().code() != ErrorCode::Closed) shared_.raise(offsets.error());
      retryLater(requested, {}, now);  // OffsetCommits logs it
    } else if (settings_.isResetUnset) {
      readNotes(requested, *offsets);
    }

    for (const PendingPartition& pending : requested) {
      PartitionState* state = subscriptions.partitions().edit(pending.partition, pending.incarnation);
      // A seek or a revocation during the lookup takes precedence. After a failed lookup we do not know whether there
      // is a commit, so auto.offset.reset must not apply.
      // The phase test is only a safeguard: every exit from Initializing starts a new incarnation.
      if (state == nullptr || state->phase != Phase::Initializing || !offsets) continue;
      KLAMM_CHECK(state->isLookingUp);
      state->isLookingUp = false;
      if (const auto found = offsets->find(pending.partition); found != offsets->end()) {
        log_.info("{}-{} starts at the committed offset {}", pending.partition.topic, pending.partition.partition,
                  found->second.offset);
        subscriptions.startAtCommit(*state, {.offset = found->second.offset,
                                             .offsetEpoch = found->second.leaderEpoch,
                                             .leaderEpoch = leaderEpoch(pending.partition)});
        noteMetadata(*state, *metadata_.snapshot());
      } else if (settings_.isResetUnset && !listsAll && !subscriptions.initialPartitions().isNew(pending.partition)) {
        // Only the commits of other members' partitions may show that this one is new.
        undecided.push_back(pending);
        state->isLookingUp = true;
      } else {
        startWithoutCommit(*state);
      }
    }
    shared_.notify();
  }
  if (!undecided.empty()) startLookup(std::move(undecided), /*listsAll=*/true, now);
  changed_();
}

// ---- resets ---------------------------------------------------------------------------------------------------------

std::int64_t Positions::resetTarget(const PartitionState& state) const {
  if (needsEndFirst(state)) return protocol::kLatestTimestamp;
  if (state.resetTo.kind != ResetPolicy::Kind::Unset) return state.resetTo.timestamp(clock_.wallMillis());
  if (movesToNearest(state) || shared_.subscriptions.initialPartitions().isNew(*state.name))
    return protocol::kEarliestTimestamp;
  if (!state.resetTo.since) return protocol::kLatestTimestamp;
  return std::max(*state.resetTo.since, clock_.wallMillis() - kOffsetRetention.count());
}

void Positions::reset(const client::ClusterSnapshot& cluster, TimePoint now) {
  OffsetTargets targets;
  std::map<TopicPartition, PendingPartition> pending;
  std::set<TopicPartition> withoutLeader;
  std::vector<LeaderQuery> requests;
  {
    const MutexLock lock(shared_.mutex);
    for (PartitionState* due : shared_.subscriptions.needingLookUp(Phase::AwaitReset, now)) {
      PartitionState& state = *due;
      const TopicPartition& partition = *state.name;
      // The position is invalid, and auto.offset.reset is none. Every poll() throws until the application seeks.
      if (state.resetTo.kind == ResetPolicy::Kind::None) {
        // That seek is meant for the current log. If the last batch were remembered, a seek to an offset before it
        // could count as a rewind in the deleted topic, and be ignored.
        state.log.lastBatch.reset();
        raise(state, outOfRange(state));
        continue;
      }
      notePartitionCount(partition.topic, cluster);  // the snapshot can be newer than the last onClusterChanged()
      targets[partition] = resetTarget(state);
      pending[partition] = {.partition = partition, .incarnation = state.incarnation};
    }
    if (targets.empty()) return;

    // A partition without a leader gets no request. It stays due, so the next metadata update tries it again.
    requests = queriesByLeader(targets, cluster, settings_.readCommitted, settings_.requestTimeout, withoutLeader);
    for (const auto& [partition, timestamp] : targets)
      shared_.subscriptions.partitions().edit(partition)->isLookingUp = !withoutLeader.contains(partition);
  }
  if (!withoutLeader.empty())
    metadata_.requestUpdate("the leader of " + withoutLeader.begin()->toString() + " is not known");

  client::CallOptions options;
  options.timeout = settings_.requestTimeout;
  for (LeaderQuery& query : requests) {
    const auto requested = std::make_shared<std::vector<PendingPartition>>();
    for (const auto& topic : query.request.topics) {
      for (const auto& entry : topic.partitions) requested->push_back(pending[{topic.name, entry.partitionIndex}]);
    }
    network_.send<protocol::ListOffsetsRequest>(
        query.leader, client::Channel::General, std::move(query.request), options,
        lifetime_.guard([this, requested](Result<protocol::ListOffsetsResponse> response) {
          onResetResponse(*requested, std::move(response));
        }));
  }
}

void Positions::onResetResponse(const std::vector<PendingPartition>& requested,
                                Result<protocol::ListOffsetsResponse> response) {
  const TimePoint now = clock_.now();
  // Any failure may mean that the leader has moved. Without new metadata, the retry would go to the same broker.
  bool refresh = !response;
  {
    const MutexLock lock(shared_.mutex);
    if (!response) {
      // The request is retried, but a failed login or a protocol error will not pass by itself.
      if (needsReport(response.error())) shared_.raise(response.error());
      retryLater(requested, response.error(), now);
    } else {
      const FoundOffsets found = foundOffsets(*response);
      for (const PendingPartition& pending : requested) {
        // A partition that the response omits must fail too, or it would wait for its lookup for ever.
        const auto at = found.find(pending.partition);
        const FoundOffset result = at == found.end() ? FoundOffset{.error = ErrorCode::UnknownTopicOrPartition,
                                                                   .offset = -1,
                                                                   .timestamp = -1,
                                                                   .leaderEpoch = {}}
                                                     : at->second;
        refresh = refresh || result.error != ErrorCode::None;
        applyReset(pending, result, now);
      }
    }
    shared_.notify();
  }

  if (refresh) metadata_.requestUpdate("an offset reset failed");
  changed_();
}

void Positions::applyReset(const PendingPartition& pending, const FoundOffset& found, TimePoint now) {
  auto& subscriptions = shared_.subscriptions;
  PartitionState* state = subscriptions.partitions().edit(pending.partition, pending.incarnation);
  // A seek or a revocation during the lookup takes precedence.
  // The phase test is only a safeguard: every exit from AwaitReset starts a new incarnation.
  if (state == nullptr || state->phase != Phase::AwaitReset) return;
  state->isLookingUp = false;

  if (found.error != ErrorCode::None) {
    retryLater({pending}, found.error, now);
    if (!client::isRetriableFailure(protocol::ApiKey::ListOffsets, found.error))
      raise(*state, client::partitionError(found.error, "resetting the offset of", pending.partition));
  } else if (found.offset >= 0 && needsEndFirst(*state)) {
    // This was the first of two lookups. The partition stays due.
    state->endAtReset = found.offset;
  } else if (const std::int64_t offset = offsetAfterReset(*state, found.offset); offset >= 0) {
    stalls_.succeed(pending.partition, now);
    logReset(*state, offset);
    // The partition has no commit. A seek to either end has another policy, and is left to the periodic commit.
    const bool isStart = state->resetTo.kind == ResetPolicy::Kind::Unset && !state->isOutOfRange;

    // Ignore the response's epoch: it is the one in which the record was written, and a later leader would reject a
    // fetch that uses it.
    subscriptions.startAt(*state, {.offset = offset, .leaderEpoch = leaderEpoch(pending.partition)},
                          /*validate=*/false);
    subscriptions.noteReset(*state, /*holds=*/isStart && startCommits_);

    // A partition that was read before may still be tied to a deleted topic's id, and commits of the new position would
    // be dropped as obsolete. Any other partition gets its id from its first fetch.
    if (!state->readFrom.isZero()) state->tieToTopic();
  } else {
    // The leader gave neither an error nor an offset.
    retryLater({pending}, ErrorCode::OffsetNotAvailable, now);
  }
}

void Positions::logReset(const PartitionState& state, std::int64_t offset) const {
  const TopicPartition& partition = *state.name;
  if (movesToNearest(state) && offset == state.position.offset) return;  // the log has that offset after all

  const std::int64_t target = resetTarget(state);
  const char* place =
      state.resetTo.since ? "the first record that is new to the group" : "the first record within the duration";
  if (target == protocol::kEarliestTimestamp) place = "the start of its log";
  if (target == protocol::kLatestTimestamp || offset == state.endAtReset) place = "the end of its log";

  // A first position, or a seek to either end, is routine. Replacing a position that the log has lost may skip records.
  if (!state.isOutOfRange) {
    log_.info("{}-{} starts at offset {}, {}", partition.topic, partition.partition, offset, place);
    return;
  }
  log_.warn(
      "resetting a position, so records may be missed: {}-{} no longer has offset {}, and continues at offset {}, {}; "
      "check auto.offset.reset, and the topic's retention.ms and retention.bytes",
      partition.topic, partition.partition, state.position.offset, offset, place);
}

// ---- validation -----------------------------------------------------------------------------------------------------

void Positions::validate(const client::ClusterSnapshot& cluster, TimePoint now) {
  std::map<client::NodeId, protocol::OffsetForLeaderEpochRequest> requests;
  PendingByNode pending;
  bool leaderMissing = false;
  {
    const MutexLock lock(shared_.mutex);
    for (PartitionState* state : shared_.subscriptions.partitions().marked()) checkEpoch(*state, cluster, now);

    for (PartitionState* due : shared_.subscriptions.needingLookUp(Phase::AwaitValidation, now)) {
      PartitionState& state = *due;
      const TopicPartition& partition = *state.name;
      const client::PartitionMetadata* known = cluster.partition(partition.topic, partition.partition);
      if (known == nullptr || known->leader < 0) {
        leaderMissing = true;  // the next snapshot calls this again
        continue;
      }

      // This leader is older than the position, and may be deposed.
      if (state.awaitedEpoch >= 0) continue;

      // Accept the position unchecked if the broker is too old to ask, or the position has no epoch to ask about. Do so
      // too if the leader's current epoch is unknown. Nothing would then fence a former leader, which could report a
      // truncation that has not happened.
      if (!canValidate(known->leader) || known->leaderEpoch < 0 || !state.position.offsetEpoch) {
        shared_.subscriptions.onValidated(state);
        shared_.notify();
        continue;
      }

      // The partitions are sorted, so those of one topic are adjacent.
      auto& request = requests[known->leader];
      if (request.topics.empty() || request.topics.back().topic != partition.topic)
        request.topics.push_back({.topic = partition.topic});
      auto& entry = request.topics.back().partitions.emplace_back();
      entry.partition = partition.partition;
      entry.currentLeaderEpoch = known->leaderEpoch;
      entry.leaderEpoch = *state.position.offsetEpoch;
      state.isLookingUp = true;
      pending[known->leader].push_back({.partition = partition, .incarnation = state.incarnation});
    }
  }
  if (leaderMissing) metadata_.requestUpdate("a leader is not known");

  client::CallOptions options;
  options.timeout = settings_.requestTimeout;
  for (auto& [node, request] : requests) {
    request.replicaId = -1;
    const auto requested = std::make_shared<std::vector<PendingPartition>>(std::move(pending[node]));
    network_.send<protocol::OffsetForLeaderEpochRequest>(
        node, client::Channel::General, std::move(request), options,
        lifetime_.guard([this, requested](Result<protocol::OffsetForLeaderEpochResponse> response) {
          onValidationResponse(*requested, std::move(response));
        }));
  }
}

void Positions::checkEpoch(PartitionState& state, const client::ClusterSnapshot& cluster, TimePoint now) {
  // The check sends requests, so it needs a permission. A new topic id is checked first, because it may explain the
  // epoch. Without a position, there is nothing that a deposed leader could reject.
  if (state.permission == FetchPermission::None || state.awaitsTopicCheck || !state.hasPosition()) return;

  // A commit or a seek can bring an epoch that our metadata does not have yet.
  if (state.phase == Phase::AwaitValidation)
    state.awaitedEpoch = std::max(state.awaitedEpoch, state.position.offsetEpoch.value_or(-1));
  if (state.awaitedEpoch < 0) return;

  const TopicPartition& partition = *state.name;
  const client::PartitionMetadata* known = cluster.partition(partition.topic, partition.partition);
  if (known == nullptr) {
    metadata_.requestUpdate("a leader is not known");
    return;
  }

  if (known->leaderEpoch < 0 || known->leaderEpoch >= state.awaitedEpoch) {
    // The metadata has caught up. Or it has no epochs, and the wait would never end.
    state.awaitedEpoch = -1;
    // The snapshot can be newer than the last onClusterChanged(). Apply its leader now, or this round would fetch from
    // it before the position is validated.
    if (state.phase == Phase::Fetching) noteMetadata(state, cluster);
  } else if (epochChecks_.isForeign(partition, state.awaitedEpoch, state.position.offset, now)) {
    // No leader of this log has had the epoch, so waiting longer would hang the partition.
    dropForeignEpoch(state, known->leaderEpoch);
  } else {
    // isForeign() has made EpochChecks ask the brokers about the epoch. A later round looks at the result.
    stalls_.fail(partition, {ErrorCode::None, "its offset is from a newer leader epoch than the metadata"}, now);
  }
}

/// Continues without an epoch that no broker knows. The offset cannot be validated, so only its range is checked.
void Positions::dropForeignEpoch(PartitionState& state, std::int32_t leaderEpoch) {
  KLAMM_CHECK(state.hasPosition() && state.awaitedEpoch > leaderEpoch);
  auto& subscriptions = shared_.subscriptions;
  const TopicPartition& partition = *state.name;
  const std::int32_t epoch = std::exchange(state.awaitedEpoch, -1);
  const std::optional<std::int64_t> end = epochChecks_.takeEnd(partition, state.position.offset);
  const std::int64_t offset = state.position.offset;
  const ResetPolicy policy = subscriptions.defaultReset(state);
  stalls_.forget(partition);
  shared_.notify();

  // If EpochChecks had to wait for a broker that did not respond, `end` is where the log ended when that wait began.
  // Without it, the first fetch checks the range.
  if (!end || offset <= *end) {
    log_.warn(
        "cannot check the position in {}, and continuing at offset {}: no broker knows leader epoch {}, so the topic "
        "was probably created again or mirrored",
        partition.toString(), offset, epoch);
    subscriptions.startAt(state, {.offset = offset, .leaderEpoch = leaderEpoch}, /*validate=*/false);
    return;
  }

  // The offset was out of range then. The log may have grown past it since, and a fetch there would skip records. For
  // the same reason, "latest" means that earlier end.
  state.isOutOfRange = true;
  subscriptions.requestReset(state, policy);
  if (policy.kind == ResetPolicy::Kind::Latest || policy.kind == ResetPolicy::Kind::Unset)
    applyReset({partition, state.incarnation}, {.offset = *end}, clock_.now());
}

void Positions::onValidationResponse(const std::vector<PendingPartition>& requested,
                                     Result<protocol::OffsetForLeaderEpochResponse> response) {
  const TimePoint now = clock_.now();
  bool refresh = false;
  {
    const MutexLock lock(shared_.mutex);
    if (!response && response.error().code() == ErrorCode::UnsupportedVersion) {
      // canValidate() did not know the broker's versions yet. A retry would fail again, so accept the positions.
      for (const PendingPartition& pending : requested) {
        PartitionState* state = shared_.subscriptions.partitions().edit(pending.partition, pending.incarnation);
        // A change to a leader that is too old to validate may have ended the phase already, in the same incarnation.
        if (state != nullptr && state->phase == Phase::AwaitValidation) shared_.subscriptions.onValidated(*state);
      }
    } else if (!response) {
      // The request is retried, but a failed login or a malformed response will not pass by itself.
      if (needsReport(response.error())) shared_.raise(response.error());
      retryLater(requested, response.error(), now);
      refresh = true;
    } else {
      std::map<TopicPartition, protocol::OffsetForLeaderEpochResponse::EpochEndOffset> ends;
      for (const auto& topic : response->topics) {
        for (const auto& end : topic.partitions) ends[{topic.topic, end.partition}] = end;
      }

      for (const PendingPartition& pending : requested) {
        const auto end = ends.find(pending.partition);
        // An error, or an omitted partition, is retried with new metadata, because the leader may have moved. The
        // application also hears of an error that a retry will not cure, such as a denied topic.
        if (end == ends.end() || end->second.errorCode != ErrorCode::None) {
          retryLater({pending}, end == ends.end() ? ErrorCode::UnknownTopicOrPartition : end->second.errorCode, now);
          refresh = true;
          if (end != ends.end() &&
              !client::isRetriableFailure(protocol::ApiKey::OffsetForLeaderEpoch, end->second.errorCode)) {
            shared_.raise({client::partitionError(end->second.errorCode, "checking the position of", pending.partition),
                           pending.partition, pending.incarnation});
          }
          continue;
        }
        applyValidation(pending, end->second);
      }
    }
    shared_.notify();
  }

  if (refresh) metadata_.requestUpdate("a position could not be checked");
  changed_();
}

void Positions::applyValidation(const PendingPartition& pending,
                                const protocol::OffsetForLeaderEpochResponse::EpochEndOffset& end) {
  auto& subscriptions = shared_.subscriptions;
  PartitionState* state = subscriptions.partitions().edit(pending.partition, pending.incarnation);
  // The position has moved, or a leader change has ended the validation, since the request was sent.
  if (state == nullptr || state->phase != Phase::AwaitValidation) return;
  state->isLookingUp = false;
  stalls_.succeed(pending.partition, clock_.now());

  // The leader says where the position's epoch ends in its log, or -1 if it cannot place that epoch. If the epoch
  // reaches the position, the log still has everything that we have read. The cases are those of Java's
  // SubscriptionState.maybeCompleteValidation().
  const bool undefined = end.endOffset < 0 || end.leaderEpoch < 0;
  if (!undefined && end.endOffset >= state->position.offset) {
    subscriptions.onValidated(*state);
    return;
  }

  // The log was truncated below the position, so records that we read are gone. With auto.offset.reset=none, the
  // application decides where to continue.
  if (subscriptions.defaultReset(*state).kind == ResetPolicy::Kind::None) {
    raise(*state, truncation(*state, undefined ? OffsetMap()
                                               : OffsetMap{{pending.partition, {end.endOffset, end.leaderEpoch}}}));
  } else if (undefined) {
    // We do not know where the logs diverge, so only the policy can choose an offset.
    state->isOutOfRange = true;
    subscriptions.requestReset(*state, subscriptions.defaultReset(*state));
  } else {
    // Continue where the logs diverge. The old position would skip the records that the new leader has written there.
    log_.warn(
        "the log of {}-{} was truncated, so it continues at offset {} instead of {}; the records in between were lost: "
        "check the topic's unclean.leader.election.enable",
        pending.partition.topic, pending.partition.partition, end.endOffset, state->position.offset);
    subscriptions.startAt(
        *state, {.offset = end.endOffset, .offsetEpoch = end.leaderEpoch, .leaderEpoch = state->position.leaderEpoch},
        /*validate=*/false);
  }
}

}  // namespace klamm::consumer
