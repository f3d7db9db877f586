// Holds the subscription, and applies the changes to a partition's position: seeks, resets, new leaders and new topic
// ids. Both threads call it, under ConsumerShared's mutex. It corresponds to Java's SubscriptionState, with the
// validation of KIP-320. Unlike Java, it notices a topic that was deleted and created again, in which an old offset
// would skip records.
//
// A position is "tied" to the topic id under which it was read (`readFrom`). `topicId` is the id in the metadata, and
// `log` describes what was last fetched. A zero id means "unknown". A "loop" is consumeTransformProduce() or
// ParallelConsumer. It "holds" a partition after a reset until it has committed the new position.
//
// Invariants:
// - Buffered records and responses count only for the `incarnation` in which they were requested. A new one starts
//   whenever they must be discarded, as after a seek or a reset.
// - A tied position is neither fetched nor committed under another id of the same cluster until TopicChecks has
//   approved. An untied one, such as that of a new seek, applies to whichever topic the next fetch finds.
// - Except for TopicChecks, the I/O thread looks up and fetches only what poll() and position() have allowed through
//   permit(). A partition that lacks a permission is marked (see AssignedPartitions), and awaitsPoll_ is then true.

#include "consumer/subscription/subscription_state.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace klamm::consumer {
namespace {

using Phase = PartitionState::Phase;

void untie(PartitionState& state) noexcept {
  state.readFrom = {};
  state.awaitsTopicCheck = false;
  state.beforeIdChange.reset();
}

/// Saves the position, in case its topic id returns.
void savePosition(PartitionState& state) {
  if (state.hasPosition()) state.beforeIdChange = SavedPosition{.log = state.log, .position = state.position};
}

/// Returns true if the offset lies in the part of a deleted topic that the new topic's reader has not reached. An
/// application can commit such an offset long after it has polled the record.
bool isFromDeletedTopic(const PartitionState& state, std::int64_t offset) noexcept {
  // We had reached the offset in the old topic, but have neither passed nor fetched it in the new one.
  return state.beforeIdChange && offset <= state.beforeIdChange->position.offset && offset > state.position.offset &&
         !state.log.wasFetched(offset - 1);
}

/// Returns true if a seek can keep the buffered records and the request in flight. An application that seeks before
/// each short poll would otherwise never get a record.
bool continuesAt(const PartitionState& state, const Position& to) noexcept {
  // A seek frees the memory of a paused partition, and fetches damaged data again for a blocked one. During a topic
  // check, it must outdate the check's response.
  if (to.offset != state.position.offset || state.paused || state.blocked || state.awaitsTopicCheck) return false;

  // Another epoch needs its own validation, and a seek without an epoch needs none. A validation is worth keeping only
  // if its request is in flight.
  const bool hasSameEpoch = to.offsetEpoch == state.position.offsetEpoch;
  if (state.phase == Phase::AwaitValidation) return hasSameEpoch && state.isLookingUp;
  return state.phase == Phase::Fetching && (hasSameEpoch || !to.offsetEpoch);
}

Status mixedSubscriptionError(const char* wanted) {
  return klamm::fail(
      ErrorCode::IllegalState,
      std::string(wanted) + ": topics, patterns and assign() are mutually exclusive; call unsubscribe() first");
}

}  // namespace

void PartitionState::tieToTopic() {
  KLAMM_CHECK(!awaitsTopicCheck);
  // The last batch and the former ids describe the previous topic, and would make its offsets look valid in this one.
  if (!log.topicId.isZero() && log.topicId != topicId) log = {};
  readFrom = topicId;
  log.topicId = topicId;
  log.clusterId = clusterId;
}

Status SubscriptionState::subscribe(std::set<std::string> topics) {
  if (type_ != SubscriptionType::None && type_ != SubscriptionType::Topics) return mixedSubscriptionError("subscribe");
  std::string names;
  for (const std::string& topic : topics) names += topic + ',';
  initialPartitions_.subscribe(names);
  type_ = SubscriptionType::Topics;
  topics_ = std::move(topics);
  ++topicsVersion_;
  markLeaving();
  isNew_ = true;
  return {};
}

Status SubscriptionState::subscribePattern(const std::string& regex) {
  if (type_ != SubscriptionType::None && type_ != SubscriptionType::Pattern) return mixedSubscriptionError("subscribe");
  KLAMM_TRY_ASSIGN(TopicMatcher matches, compileTopicPattern(regex));
  pattern_ = regex;
  matches_ = std::move(matches);
  type_ = SubscriptionType::Pattern;
  initialPartitions_.subscribe(regex);
  initialPartitions_.setHasAllMatches(false);
  topics_.clear();
  ++topicsVersion_;
  isNew_ = true;
  return {};
}

Status SubscriptionState::subscribeOnBroker(std::string regex) {
  if (type_ != SubscriptionType::None && type_ != SubscriptionType::BrokerPattern)
    return mixedSubscriptionError("subscribe");
  type_ = SubscriptionType::BrokerPattern;
  brokerPattern_ = std::move(regex);
  initialPartitions_.subscribe(brokerPattern_);
  initialPartitions_.setHasAllMatches(false);
  return {};
}

Status SubscriptionState::assignByUser(const TopicPartitions& partitions) {
  if (type_ != SubscriptionType::None && type_ != SubscriptionType::Assigned) return mixedSubscriptionError("assign");
  type_ = SubscriptionType::Assigned;
  initialPartitions_.subscribe({});
  assignByGroup(partitions);
  isNew_ = true;
  return {};
}

void SubscriptionState::unsubscribe() {
  type_ = SubscriptionType::None;
  topics_.clear();
  ++topicsVersion_;
  pattern_.clear();
  matches_ = nullptr;
  brokerPattern_.clear();
  initialPartitions_.setHasAllMatches(false);
  partitions_.clear();
  revoked_.clear();
}

bool SubscriptionState::permit(FetchPermission level) noexcept {
  // The driver requests the metadata of new topics only after this call, so that is work for it too.
  bool changed = std::exchange(isNew_, false);
  // Every poll() comes here, and usually all partitions have their permission.
  if (!awaitsPoll_) return changed;

  for (PartitionState* state : partitions_.marked()) {
    if (state->permission >= level) continue;
    state->permission = level;
    changed = true;
  }
  awaitsPoll_ = level != FetchPermission::Records;
  return changed;
}

void SubscriptionState::suspend(PartitionState& state) noexcept {
  state.permission = FetchPermission::None;
  state.catchUpOffset = -1;
  awaitsPoll_ = true;
}

void SubscriptionState::markAll() noexcept {
  for (const auto& [partition, state] : partitions_) {
    partitions_.mark(state);
    awaitsPoll_ = awaitsPoll_ || state.permission != FetchPermission::Records;
  }
}

bool SubscriptionState::isSubscribedTo(const std::string& regex) const { return matches_ && pattern_ == regex; }

TopicMatcher SubscriptionState::matcher() const {
  if (brokerPattern_.empty()) return matches_;
  // The broker decides whether its own pattern is valid, and we trust its assignment if we cannot check it.
  return compileTopicPattern(brokerPattern_).value_or([](const std::string&) { return true; });
}

bool SubscriptionState::matchTopics(const std::vector<std::string>& all) {
  if (type_ != SubscriptionType::Pattern) return false;
  std::set<std::string> matched;
  for (const std::string& topic : all) {
    if (matches_(topic)) matched.insert(topic);
  }
  if (matched == topics_) return false;
  topics_ = std::move(matched);
  ++topicsVersion_;
  return true;
}

PartitionState SubscriptionState::makeState(const TopicPartition& partition, std::int32_t generation) {
  PartitionState state;
  state.name = std::make_shared<const TopicPartition>(partition);
  state.generation = generation;
  // A partition that returns after a rebalance keeps what we know of its log, so that a new topic id can be checked.
  if (const auto before = revoked_.find(partition); before != revoked_.end()) state.log = before->second.log;
  // committed() may have shown a newer leader epoch before the partition was assigned.
  if (const auto awaited = awaitedEpochs_.extract(partition)) state.awaitedEpoch = awaited.mapped();
  state.incarnation = nextIncarnation_;
  nextIncarnation_ += std::uint64_t{1} << 32;  // gives each partition its own range of numbers
  return state;
}

void SubscriptionState::assignByGroup(const TopicPartitions& partitions, std::int32_t generation) {
  AssignedPartitions::States added;
  for (const TopicPartition& partition : partitions) {
    if (partitions_.find(partition) == nullptr) added.try_emplace(partition, makeState(partition, generation));
  }
  partitions_.replace(partitions, std::move(added));
  for (auto& [name, state] : revoked_) state.wasLeftOut |= partitions_.find(name) == nullptr;
  markLeaving();
  awaitsPoll_ = true;
}

void SubscriptionState::markRevoked(const TopicPartitions& partitions) noexcept {
  for (const TopicPartition& partition : partitions) {
    PartitionState* state = partitions_.edit(partition);
    if (state == nullptr || state->isRevoked) continue;
    state->isRevoked = true;
    refetch(*state);
  }
}

void SubscriptionState::dropRevoked(std::int32_t generation) noexcept {
  for (AssignedPartitions::States dropped = partitions_.takeRevoked(); !dropped.empty();) {
    auto node = dropped.extract(dropped.begin());
    // Only a partition that was read has a topic id to remember.
    if (node.mapped().readFrom.isZero()) continue;
    node.mapped().generation = generation;
    revoked_.erase(node.key());
    revoked_.insert(std::move(node));
  }
}

TopicPartitions SubscriptionState::assigned() const {
  TopicPartitions result;
  result.reserve(partitions_.size());
  for (const auto& [partition, state] : partitions_) result.push_back(partition);
  return result;
}

void SubscriptionState::transitionTo(PartitionState& state, Phase to) {
  PartitionState::kPhases.move(state.phase, to);
  state.isLookingUp = false;
}

void SubscriptionState::startIncarnation(PartitionState& state) {
  ++state.incarnation;
  state.bufferedBytes = 0;
  state.grownLimit = 0;
  state.blocked = false;
  state.endAtReset.reset();
  state.retryAt = {};
}

void SubscriptionState::refetch(PartitionState& state) {
  startIncarnation(state);
  state.nextFetch = state.position.offset;
  state.isLookingUp = false;
}

void SubscriptionState::markLeaving() {
  for (const auto& [partition, current] : partitions_) {
    // A topic that is dropped from the list gives no more records, although its partitions stay assigned until the
    // rebalance. A pattern has no such list: its topics are found later, or only by the broker.
    const bool leaves = type_ == SubscriptionType::Topics && !topics_.contains(partition.topic);
    if (leaves == current.leaves) continue;
    PartitionState& state = partitions_.mark(current);
    if (leaves) refetch(state);
    state.leaves = leaves;
  }
}

void SubscriptionState::seek(PartitionState& state, const Position& to, bool mayContinue) {
  const bool continues = mayContinue && continuesAt(state, to);

  // A seek back to a polled record stays tied to that record's topic, or a retry would carry the offset over to a new
  // topic. An application shows this by passing the record's epoch. A loop seeks only to a record that it has polled,
  // or just past one.
  const bool wasRead =
      holdsResets_ ? state.log.wasFetched(to.offset - 1) : to.offsetEpoch && state.log.wasFetched(to.offset);
  const bool rewinds = !state.readFrom.isZero() && wasRead;
  if (!rewinds) untie(state);

  if (continues) {
    state.position.offsetEpoch = to.offsetEpoch;
    return;
  }

  // The check has found that the record's topic is deleted, and a reset to the start of the new one is pending. The
  // seek must not cancel that. It only moves the position that was saved in case the old id returns.
  const bool isDeleted = rewinds && state.readFrom != state.topicId && !state.awaitsTopicCheck;
  if (!isDeleted)
    startAt(state, to, to.offsetEpoch.has_value());
  else if (state.beforeIdChange)
    state.beforeIdChange->position = to;
  suspend(state);
}

void SubscriptionState::seek(PartitionState& state, ResetPolicy::Kind to) {
  untie(state);
  state.awaitedEpoch = -1;
  state.isOutOfRange = false;
  requestReset(state, {to, {}});
  suspend(state);
}

ResetPolicy SubscriptionState::defaultReset(const PartitionState& state) const noexcept {
  return resetToEarliest_.contains(state.name->topic) ? ResetPolicy{ResetPolicy::Kind::Earliest, {}} : defaultReset_;
}

void SubscriptionState::inherit(PartitionState& state, const PartitionState& revoked) {
  state.topicId = revoked.readFrom;
  state.readFrom = revoked.readFrom;
  state.log = revoked.log;
}

bool SubscriptionState::requestInitialReset(PartitionState& state) {
  if (defaultReset(state).kind == ResetPolicy::Kind::None) return false;
  // Deleting a topic removes its commits too. If we read the old topic, the check makes us read the new one from its
  // start, whereas "latest" would skip its first records.
  if (const auto before = revoked_.find(*state.name); before != revoked_.end()) inherit(state, before->second);
  ResetPolicy policy = defaultReset(state);
  if (policy.kind == ResetPolicy::Kind::Unset) policy.since = initialPartitions_.subscribedSince();
  requestReset(state, policy);
  return true;
}

void SubscriptionState::startAtCommit(PartitionState& state, const Position& committed) {
  KLAMM_CHECK(state.phase == Phase::Initializing);
  // A commit at our own last position is probably ours, and may have outlived its topic. So it is tied to the topic
  // that we read. Any other offset is trusted, because another member may have read it from the new topic.
  const auto before = revoked_.find(*state.name);
  if (before != revoked_.end() && before->second.position.offset == committed.offset) {
    // Another member may even have reached the same offset. That needs an assignment without the partition, and a
    // generation in between. The generations alone prove nothing, since a rejoin can take several.
    const std::int64_t generations = std::int64_t{state.generation} - before->second.generation;
    const bool hadOtherOwner = before->second.wasLeftOut && generations > 1;
    if (!hadOtherOwner) inherit(state, before->second);
  }
  startAt(state, committed, /*validate=*/true);
}

TopicChange SubscriptionState::topicChanged(PartitionState& state, const Uuid& topicId, const std::string& clusterId) {
  // Old brokers give no ids, and a missing topic has none. Neither that nor the first id that we learn is a change.
  if (topicId.isZero()) return TopicChange::None;
  state.clusterId = clusterId;
  const Uuid before = std::exchange(state.topicId, topicId);
  if (before.isZero() || before == topicId) return TopicChange::None;

  // Whatever was learned or fetched under the old id may be about another log.
  state.highWatermark = -1;
  state.lastStableOffset = -1;
  state.logStartOffset = -1;
  state.awaitedEpoch = -1;
  state.preferredReplica = -1;
  state.awaitsTopicCheck = false;
  refetch(state);
  if (state.readFrom.isZero()) return TopicChange::Unread;

  KLAMM_CHECK(state.readFrom == state.log.topicId);
  // A lagging broker can report an earlier topic's id, so the id may change back. Restore the position that we gave up,
  // or the topic would be read again. Save the other one, because we cannot tell which id is the stale one.
  if (state.beforeIdChange && state.beforeIdChange->log.topicId == topicId) {
    SavedPosition earlier = std::move(*state.beforeIdChange);
    state.beforeIdChange.reset();
    savePosition(state);
    state.log = std::move(earlier.log);
    state.readFrom = topicId;
    startAt(state, earlier.position, /*validate=*/true);
    return TopicChange::Reverted;
  }
  // The id has changed back before the position was moved.
  if (state.readFrom == topicId) return TopicChange::Reverted;

  // In another cluster, such as a mirror, every topic has another id and the application means to keep its offsets. An
  // empty cluster id is unknown, and proves no move.
  if (!clusterId.empty() && !state.log.clusterId.empty() && clusterId != state.log.clusterId) {
    keepPosition(state);
    state.position.leaderEpoch = -1;  // as in Java, the new leader validates the position
    return TopicChange::OtherCluster;
  }

  state.awaitsTopicCheck = true;
  // consumeTransformProduce() sees from the missing permission that the id has changed since its last poll. It then
  // aborts its transaction, whose offsets may mean nothing under the new id.
  if (holdsResets_) suspend(state);
  return TopicChange::NeedsCheck;
}

void SubscriptionState::keepPosition(PartitionState& state) {
  std::erase(state.log.formerIds, state.topicId);
  state.log.formerIds.push_back(state.log.topicId);
  state.log.topicId = state.topicId;
  state.awaitsTopicCheck = false;
  state.tieToTopic();
}

void SubscriptionState::startAgain(PartitionState& state) {
  KLAMM_CHECK(state.awaitsTopicCheck);
  state.awaitsTopicCheck = false;
  savePosition(state);
  suspend(state);
  // Even "latest" starts at the beginning, because we have read no record of the new topic, and must not skip any.
  const bool resets = defaultReset(state).kind != ResetPolicy::Kind::None;
  requestReset(state, {resets ? ResetPolicy::Kind::Earliest : ResetPolicy::Kind::None, {}});
}

OffsetValidity SubscriptionState::validityOf(const TopicPartition& partition, std::int64_t offset, Uuid& readFrom,
                                             const Uuid& topicId) const {
  // The offset is tied to no topic, so it applies to the current one, as in Java.
  if (readFrom.isZero()) return OffsetValidity::Valid;

  // If the partition is gone, or a seek has untied it, no check will come. Only the metadata's id can be compared.
  const bool isCurrent = topicId.isZero() || topicId == readFrom;
  const PartitionState* found = partitions_.find(partition);
  if (found == nullptr || found->readFrom.isZero()) return isCurrent ? OffsetValidity::Valid : OffsetValidity::Unknown;

  // Wait for the check. That includes a new id that the metadata has, but topicChanged() has not seen yet.
  const PartitionState& state = *found;
  if (state.awaitsTopicCheck || (!topicId.isZero() && topicId != state.topicId)) return OffsetValidity::Undecided;

  // The offset is from a deleted topic if the reset to the new topic is still pending, or if its id is not one of this
  // log's. A late commit of an old offset carries the new id, so the offset itself is examined too.
  if (state.readFrom != state.topicId || !state.log.isKnownAs(readFrom) || isFromDeletedTopic(state, offset))
    return OffsetValidity::Obsolete;
  readFrom = state.topicId;
  return OffsetValidity::Valid;
}

void SubscriptionState::requestReset(PartitionState& state, const ResetPolicy& policy) {
  startIncarnation(state);
  state.resetTo = policy;
  transitionTo(state, Phase::AwaitReset);
}

void SubscriptionState::startAt(PartitionState& state, const Position& position, bool validate) {
  startIncarnation(state);
  state.isOutOfRange = false;
  state.position = position;
  state.nextFetch = position.offset;
  transitionTo(state, validate && position.offsetEpoch ? Phase::AwaitValidation : Phase::Fetching);
}

void SubscriptionState::onLeaderChanged(PartitionState& state, std::int32_t leaderEpoch, bool canValidate) {
  // The metadata has no epoch, which must not count as a lower one below. Forget the old epoch all the same: nothing
  // would replace it, and the next leader would fence our fetches.
  if (leaderEpoch < 0) state.position.leaderEpoch = -1;
  if (leaderEpoch == state.position.leaderEpoch || !state.hasPosition()) return;

  // A topic's epochs never decrease, so a lower epoch means that the topic was recreated. The new log cannot validate
  // an epoch of the old one.
  if (leaderEpoch < state.position.leaderEpoch) state.position.offsetEpoch.reset();
  state.position.leaderEpoch = leaderEpoch;
  state.preferredReplica = -1;

  // The broker is too old to validate, or there is no epoch to ask about. So the position is accepted unchecked.
  if (!canValidate || !state.position.offsetEpoch) {
    if (state.phase == Phase::AwaitValidation) transitionTo(state, Phase::Fetching);
    return;
  }

  // Buffered records came from the old leader and may have been truncated, so fetch them again.
  startIncarnation(state);
  state.nextFetch = state.position.offset;
  transitionTo(state, Phase::AwaitValidation);
  suspend(state);
}

void SubscriptionState::awaitEpoch(const TopicPartition& partition, std::int32_t epoch) {
  PartitionState* state = partitions_.edit(partition);
  std::int32_t& awaited = state != nullptr ? state->awaitedEpoch : awaitedEpochs_[partition];
  awaited = std::max(awaited, epoch);
}

void SubscriptionState::onConsumed(PartitionState& state, std::int64_t next, std::optional<std::int32_t> epoch) {
  KLAMM_CHECK(state.position.offset <= next && !state.awaitsTopicCheck);
  // A seek to the current position unties it, but keeps the buffered records. Reading them ties it to their topic
  // again.
  if (next > state.position.offset && state.log.topicId == state.topicId) state.readFrom = state.topicId;
  // Formats v0 and v1 have no epoch, and such a record must clear the previous one. If nothing was read, it stays.
  if (epoch || next > state.position.offset) state.position.offsetEpoch = epoch;
  state.position.offset = next;
}

void SubscriptionState::holdResets(bool holds) {
  holdsResets_ = holds;
  hasNewHold_ = false;
  for (const auto& [partition, current] : partitions_) {
    // Resets from before the loop began are held too, because nothing has committed them.
    if (!current.wasReset) continue;
    PartitionState& state = partitions_.mark(current);
    // Records that are already buffered or in flight would be returned in spite of the hold.
    if (holds && state.phase == Phase::Fetching) refetch(state);
    // The next poll then renews the permission, which makes the driver start the fetch.
    if (!holds && state.isHeld) suspend(state);
    state.isHeld = holds;
    mayHaveHeld_ = true;
  }
}

void SubscriptionState::noteReset(PartitionState& state, bool holds) noexcept {
  state.wasReset = true;
  state.isHeld = holds || holdsResets_;
  hasNewHold_ = holdsResets_;
  mayHaveHeld_ = true;
}

OffsetMap SubscriptionState::heldResets() const {
  OffsetMap result;
  if (!mayHaveHeld_) return result;
  for (const PartitionState* state : partitions_.marked()) {
    // Another reset may be pending, or a topic check. The old position must not be committed then.
    if (state->isHeld && state->hasPosition() && !state->awaitsTopicCheck)
      result.emplace(*state->name, OffsetAndMetadata{state->position.offset, state->position.offsetEpoch});
  }
  return result;
}

void SubscriptionState::releaseResets(const OffsetMap& committed) noexcept {
  for (const auto& [partition, offset] : committed) {
    const PartitionState* held = partitions_.find(partition);
    // The partition may have been revoked or moved during the commit. A new position needs its own commit.
    if (held == nullptr || !held->isHeld || held->position.offset != offset.offset) continue;
    PartitionState& state = partitions_.mark(*held);
    state.wasReset = false;
    state.isHeld = false;
    suspend(state);  // so that the next poll starts its fetch
  }
  if (mayHaveHeld_) mayHaveHeld_ = std::ranges::any_of(partitions_.marked(), &PartitionState::isHeld);
}

OffsetMap SubscriptionState::allConsumed() const {
  OffsetMap result;
  for (const auto& [partition, state] : partitions_) {
    // A partition that awaits its first position or a reset has no offset to commit. An unvalidated position is
    // committed with its epoch, and the next owner validates it.
    if (state.hasPosition())
      result.emplace_hint(result.end(), partition,
                          OffsetAndMetadata{state.position.offset, state.position.offsetEpoch, ""});
  }
  return result;
}

std::vector<PartitionState*> SubscriptionState::needingLookUp(Phase phase, TimePoint now) {
  std::vector<PartitionState*> result;
  for (PartitionState* state : partitions_.marked()) {
    if (state->needsLookUp(phase, now)) result.push_back(state);
  }
  // Requests group their partitions by topic.
  std::sort(result.begin(), result.end(), [](const auto* a, const auto* b) { return *a->name < *b->name; });
  return result;
}

}  // namespace klamm::consumer
