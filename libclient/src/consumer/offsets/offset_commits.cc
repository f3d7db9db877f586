// Queues OffsetCommit and OffsetFetch requests for the group's coordinator, and retries them. It runs on the I/O
// thread. It corresponds to the commit code of Java's ConsumerCoordinator and, for KIP-848, to CommitRequestManager.
//
// A commit with `untilDeadline` is "retriable", like commitSync(). Others, like commitAsync(), get a single attempt. A
// commit is "abandoned" once its caller has stopped waiting, after a timeout or a wakeup. An offset is "undecided"
// while TopicChecks finds out whether its topic, which has a new id, was deleted and created again. A "standalone"
// committer uses assign(), and is not a member of the group. A "lookup" asks for committed offsets.
//
// Invariants:
// - An old commit never overwrites a newer one. So commits leave in call order on one connection, and a commit that may
//   still be retried blocks all later ones while it is in flight (blockingCommit_).
// - A lookup is not sent before the commits that were queued ahead of it.
// - A member's commit carries the generation or epoch that is current when it is sent. The coordinator thus cannot
//   fence a late commit, and release() must remove the partitions that the member has given up.
// - Each operation's callback runs at most once. Its deadline never shortens the timeout of its request, because a
//   request that times out closes the connection.

#include "consumer/offsets/offset_commits.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "client/commit_parts.h"
#include "client/errors/cause.h"
#include "protocol/field_versions.h"

namespace klamm::consumer {

using client::Reaction;

namespace {

std::map<std::string, std::vector<std::int32_t>> byTopic(const TopicPartitions& partitions) {
  std::map<std::string, std::vector<std::int32_t>> topics;
  for (const TopicPartition& partition : partitions) topics[partition.topic].push_back(partition.partition);
  return topics;
}

protocol::OffsetFetchRequest lookupRequest(const std::string& groupId, const OffsetCommits::Lookup& lookup,
                                           const std::optional<ConsumerGroupMetadata>& member, std::int16_t version) {
  protocol::OffsetFetchRequest request;
  // Wait for pending transactional commits (KIP-447), or we would read their input again. As in Java, this applies at
  // every isolation level.
  request.requireStable =
      !lookup.listsAll && protocol::versions::offset_fetch_request::kRequireStable.contains(version);

  const auto fill = [&](auto& ofGroup) {
    ofGroup.groupId = groupId;
    if (lookup.listsAll) {
      ofGroup.topics.reset();  // null means all
      return;
    }
    ofGroup.topics.emplace();
    for (auto& [topic, numbers] : byTopic(lookup.partitions)) {
      auto& entry = ofGroup.topics->emplace_back();
      entry.name = topic;
      entry.partitionIndexes = numbers;
    }
  };
  // Since version 8, the request has a list of groups. Only an entry of that list can name the member.
  if (protocol::versions::offset_fetch_request::kGroups.contains(version))
    fill(request.groups.emplace_back());
  else
    fill(request);

  if (member && !request.groups.empty()) {
    request.groups.back().memberId = member->memberId;
    request.groups.back().memberEpoch = member->generationId;
  }
  return request;
}

template <class Topics>
Status addCommitted(const Topics& topics, OffsetMap& offsets) {
  for (const auto& topic : topics) {
    for (const auto& partition : topic.partitions) {
      const TopicPartition name{topic.name, partition.partitionIndex};
      if (partition.errorCode != ErrorCode::None)
        return klamm::fail(client::partitionError(partition.errorCode, "committed offset of", name));
      // -1 means that the group has no commit for the partition.
      if (partition.committedOffset < 0) continue;
      OffsetAndMetadata& offset = offsets[name];
      offset.offset = partition.committedOffset;
      if (partition.committedLeaderEpoch >= 0) offset.leaderEpoch = partition.committedLeaderEpoch;
      offset.metadata = partition.metadata.value_or("");
    }
  }
  return {};
}

/// Completes a commit or lookup, unless its deadline has already done so.
template <class Operation, class Outcome>
void finish(Operation& operation, Outcome&& outcome) {
  if (const auto done = std::exchange(operation.done, nullptr)) done(std::forward<Outcome>(outcome));
}

/// Moves the operations whose deadline has passed from `from` to `expired`.
template <class Operations, class Pointer>
void takeExpired(Operations& from, TimePoint now, std::vector<Pointer>& expired) {
  const auto isExpired = [now](const Pointer& operation) { return operation->deadline <= now; };
  std::copy_if(from.begin(), from.end(), std::back_inserter(expired), isExpired);
  std::erase_if(from, isExpired);
}

Error rebalanceError() {
  return Error(ErrorCode::RebalanceInProgress, "the group is rebalancing: poll() until it is done, then commit again");
}

/// Returns the result of a commit that got no error from the coordinator. It still fails if offsets were left out,
/// because the caller would otherwise believe that they are stored.
Error partialCommitError(const OffsetCommits::Commit& commit) {
  if (commit.isUndecided)
    return Error(ErrorCode::RetriableCommitFailed, "a topic has a new id, and its offsets are not checked yet");
  if (!commit.isIncomplete) return {};
  return Error(ErrorCode::CommitFailed, "the consumer gave up partitions before their offsets could be committed");
}

/// Newer responses have only the topics' ids.
void addTopicNames(const OffsetCommits::Commit& commit, protocol::OffsetCommitResponse& response) {
  std::map<Uuid, std::string_view> names;
  for (const auto& [partition, id] : commit.topicIds) names.try_emplace(id, partition.topic);
  for (auto& topic : response.topics) {
    const auto found = names.find(topic.topicId);
    if (topic.name.empty() && found != names.end()) topic.name = found->second;
  }
}

OffsetMap storedOffsets(const OffsetCommits::Commit& commit, const protocol::OffsetCommitResponse& response) {
  OffsetMap stored;
  for (const auto& topic : response.topics) {
    for (const auto& partition : topic.partitions) {
      const auto found = commit.offsets.find({topic.name, partition.partitionIndex});
      if (partition.errorCode == ErrorCode::None && found != commit.offsets.end()) stored.insert(*found);
    }
  }
  return stored;
}

bool hasAllTopicIds(const protocol::OffsetCommitRequest& request) {
  return std::ranges::none_of(request.topics, [](const auto& topic) { return topic.topicId.isZero(); });
}

bool isUnknownTopic(ErrorCode code) {
  return code == ErrorCode::UnknownTopicOrPartition || code == ErrorCode::UnknownTopicId;
}

/// Returns the overall error of a response.
Error commitError(const protocol::OffsetCommitResponse& response) {
  Error first;
  std::map<ErrorCode, ErrorDetails> refused;
  for (const auto& topic : response.topics) {
    for (const auto& partition : topic.partitions) {
      if (partition.errorCode == ErrorCode::None) continue;
      const TopicPartition name{topic.name, partition.partitionIndex};
      Error error = client::partitionError(partition.errorCode, "committing", name);
      if (client::refusesTopic(error.code())) refused[error.code()].topics.insert(topic.name);
      // Report an error about one topic only if there is no other, since other errors affect the whole group. A denied
      // topic ranks lowest, as in Java, and an unknown topic next. Among equal errors, the first stays.
      const bool isOutranked = first.code() == ErrorCode::TopicAuthorizationFailed ||
                               (isUnknownTopic(first.code()) && error.code() != ErrorCode::TopicAuthorizationFailed);
      if (!first || (isOutranked && error.code() != first.code())) first = std::move(error);
    }
  }
  // The error for a denied or invalid topic names all the topics that got it.
  return refused.contains(first.code()) ? first.withDetails(std::move(refused.at(first.code()))) : first;
}

}  // namespace

Result<OffsetMap> committedOffsets(const protocol::OffsetFetchResponse& response) {
  OffsetMap offsets;
  if (response.errorCode != ErrorCode::None)
    return klamm::fail(client::errorAbout(response.errorCode, "looking up committed offsets"));
  for (const auto& group : response.groups) {
    if (group.errorCode != ErrorCode::None)
      return klamm::fail(
          client::errorAbout(group.errorCode, "looking up committed offsets of group '" + group.groupId + "'"));
    KLAMM_TRY(addCommitted(group.topics, offsets));
  }
  // Before version 8, the topics are at the top level.
  KLAMM_TRY(addCommitted(response.topics, offsets));
  return offsets;
}

bool isCausedByRebalance(const Error& commitError) noexcept {
  const ErrorCode code = commitError.code();
  return code == ErrorCode::RebalanceInProgress || code == ErrorCode::CommitFailed ||
         code == ErrorCode::StaleMemberEpoch;
}

OffsetCommits::OffsetCommits(Settings settings, client::NetworkClient& network, client::Metadata& metadata,
                             GroupCoordinatorLink& coordinator, const Clock& clock, const Log& log, Hooks hooks)
    : settings_(std::move(settings)),
      network_(network),
      metadata_(metadata),
      coordinator_(coordinator),
      clock_(clock),
      hooks_(std::move(hooks)),
      // Commits can be far apart.
      commitLog_(log, {.activity = "commit the offsets of", .memory = std::chrono::hours(1)}),
      lookupLog_(log, {.activity = "look up the committed offsets of"}) {}

void OffsetCommits::commit(Commit commit) {
  // Only a retriable commit waits for undecided offsets. If it holds up a rebalance, it does so only for a short time.
  if (commit.untilDeadline)
    commit.awaitsCheckUntil =
        commit.givesUpOnDeletedTopics ? clock_.now() + settings_.requestTimeout : TimePoint::max();

  // run() may not have been called since an earlier commit with a timeout of 0, which must not block this one.
  if (blockingCommit_ && blockingCommit_->deadline <= clock_.now()) static_cast<void>(expire(clock_.now()));

  expireBy(commit.deadline);
  commits_.push_back(std::make_shared<Commit>(std::move(commit)));
  // As in Java, a timeout of 0 still allows one attempt.
  if (const auto node = coordinator_.node()) sendQueued(*node, clock_.now());
}

void OffsetCommits::lookUp(Lookup lookup) {
  expireBy(lookup.deadline);
  lookups_.push_back(std::make_shared<Lookup>(std::move(lookup)));
}

void OffsetCommits::release(const TopicPartitions* partitions) {
  std::set<TopicPartition> released;
  if (partitions != nullptr) released.insert(partitions->begin(), partitions->end());
  const auto trim = [&](Commit& commit) {
    // With assign(), the group has no say in who owns a partition.
    if (commit.committer == Committer::Standalone) return;
    const std::size_t before = commit.offsets.size();
    std::erase_if(commit.offsets,
                  [&](const auto& entry) { return partitions == nullptr || released.contains(entry.first); });
    commit.isIncomplete = commit.isIncomplete || commit.offsets.size() != before;
  };

  // Of the commits in flight, only the blocking one can be sent again.
  if (blockingCommit_) trim(*blockingCommit_);
  for (const CommitPtr& commit : commits_) trim(*commit);
}

void OffsetCommits::failCommits(const Error& reason) {
  for (const CommitPtr& commit : std::exchange(commits_, {})) finish(*commit, reason);
}

void OffsetCommits::fail(const Error& reason) {
  failCommits(reason);
  for (const LookupPtr& lookup : std::exchange(lookups_, {})) finish(*lookup, klamm::fail(reason));
}

bool OffsetCommits::expire(TimePoint now) {
  if (now < nextExpiry_) return false;

  // Update all state before the first callback, which may queue another operation.
  std::vector<CommitPtr> commits;
  std::vector<LookupPtr> lookups;
  if (blockingCommit_ && blockingCommit_->deadline <= now) commits.push_back(std::exchange(blockingCommit_, nullptr));
  takeExpired(commits_, now, commits);
  takeExpired(sentLookups_, now, lookups);
  takeExpired(lookups_, now, lookups);

  nextExpiry_ = blockingCommit_ ? blockingCommit_->deadline : TimePoint::max();
  for (const CommitPtr& commit : commits_) expireBy(commit->deadline);
  for (const LookupPtr& lookup : sentLookups_) expireBy(lookup->deadline);
  for (const LookupPtr& lookup : lookups_) expireBy(lookup->deadline);

  for (const CommitPtr& commit : commits) {
    // Its request may still be in flight, and the response must not cause a retry.
    *commit->abandoned = true;
    // A commit with a single attempt expires only in the queue. Its caller may safely try again.
    finish(*commit, commit->untilDeadline
                        ? client::timeoutAfter(lastError_, "the offsets could not be committed in time")
                        : Error(ErrorCode::RetriableCommitFailed, "the coordinator could not be reached in time"));
  }
  for (const LookupPtr& lookup : lookups)
    finish(*lookup,
           klamm::fail(client::timeoutAfter(lastError_, "the committed offsets could not be looked up in time")));
  return !commits.empty() || !lookups.empty();
}

TimePoint OffsetCommits::nextDeadline(TimePoint now) const {
  TimePoint next = nextExpiry_;
  // An operation whose time has passed is waiting for a response or a coordinator. That time would make the timer spin.
  const auto runAgainBy = [&](TimePoint deadline) {
    if (deadline > now) next = std::min(next, deadline);
  };
  // Commits leave in order, so only the first one's times matter.
  if (!commits_.empty()) {
    runAgainBy(commits_.front()->awaitsCheckUntil);
    runAgainBy(commits_.front()->retry.at);
  }
  for (const LookupPtr& lookup : lookups_) runAgainBy(lookup->retry.at);
  return next;
}

bool OffsetCommits::isAnyDue(TimePoint now) const {
  // An abandoned commit is not retried. It is due at once, so that its backoff does not delay the commits after it.
  if (!commits_.empty()) return commits_.front()->retry.at <= now || *commits_.front()->abandoned;
  return std::ranges::any_of(lookups_, [now](const LookupPtr& lookup) { return lookup->retry.at <= now; });
}

TimePoint OffsetCommits::run(TimePoint now) {
  // A callback may queue another operation whose deadline has passed.
  bool hasExpired = true;
  while (hasExpired) hasExpired = expire(now);

  if (commits_.empty() && lookups_.empty()) {
    // Nothing is left that could time out. An old error must not be given as the cause of a later timeout.
    if (!blockingCommit_ && sentLookups_.empty()) {
      lastError_ = {};
      nextExpiry_ = TimePoint::max();
    }
  } else if (const auto node = coordinator_.node()) {
    sendQueued(*node, now);
  } else if (isAnyDue(now)) {
    // FindCoordinator waits for the backoff too. It would otherwise be sent in a busy loop while it names a broker that
    // refuses to be the coordinator.
    coordinator_.lookUpIfUnknown(now);
    const TimePoint again = failWithoutCoordinator(now);
    return std::min(nextDeadline(now), again);
  }
  return nextDeadline(now);
}

/// A commit with a single attempt waits only until FindCoordinator has failed once. Such commits would otherwise
/// pile up throughout an outage, and their callers would hear nothing.
TimePoint OffsetCommits::failWithoutCoordinator(TimePoint now) {
  const auto isSingleAttempt = [](const CommitPtr& commit) { return !commit->mayRetry(); };
  if (std::none_of(commits_.begin(), commits_.end(), isSingleAttempt)) return TimePoint::max();
  // No callback reports a failed attempt to find the coordinator, so check again soon.
  if (!coordinator_.isLookupFailing()) return now + GroupCoordinatorLink::kWatchInterval;

  std::vector<CommitPtr> failed;
  for (const CommitPtr& commit : std::exchange(commits_, {})) {
    if (isSingleAttempt(commit))
      failed.push_back(commit);
    else
      commits_.push_back(commit);
  }
  for (const CommitPtr& commit : failed)
    finish(*commit, Error(ErrorCode::RetriableCommitFailed, "the group's coordinator is not available"));
  return TimePoint::max();
}

/// Returns true if the commit must stay in the queue, because it still has an undecided offset.
bool OffsetCommits::awaitsCheck(Commit& commit, TimePoint now) const {
  // The first attempt does not wait, so that a topic that cannot be checked does not cost the others their offsets. The
  // wait ends at its time limit, or when the caller is gone, because it blocks all later commits.
  if (!commit.awaitsCheck || commit.awaitsCheckUntil <= now || *commit.abandoned) return false;
  return std::any_of(commit.offsets.begin(), commit.offsets.end(), [&](const auto& entry) {
    const auto id = commit.topicIds.find(entry.first);
    return id != commit.topicIds.end() &&
           hooks_.validity(entry.first, entry.second.offset, id->second) == OffsetValidity::Undecided;
  });
}

/// Omits the offsets of deleted topics. The result is the same as if they had been committed just before the deletion.
/// A topic gets an id only if all its offsets have one.
protocol::OffsetCommitRequest OffsetCommits::commitRequest(Commit& commit, bool includesUndecided) const {
  protocol::OffsetCommitRequest request;
  std::string note;
  commit.isUndecided = false;
  for (const auto& [partition, offset] : commit.offsets) {
    // An offset has no topic id if we have not read its partition, or the broker has no ids. It cannot be judged.
    const auto found = commit.topicIds.find(partition);
    const bool hasId = found != commit.topicIds.end();
    OffsetValidity validity = hasId ? hooks_.validity(partition, offset.offset, found->second) : OffsetValidity::Valid;
    if (validity == OffsetValidity::Undecided && includesUndecided) validity = OffsetValidity::Valid;
    if (validity == OffsetValidity::Undecided) commit.isUndecided = true;
    // The topic has a new id, but no check will come: the partition was revoked, or a seek has moved it.
    if (validity == OffsetValidity::Unknown) commit.isIncomplete = true;
    if (validity != OffsetValidity::Valid) continue;

    // The offsets are sorted, so those of one topic are adjacent.
    const Uuid id = hasId ? found->second : Uuid();
    if (request.topics.empty() || request.topics.back().name != partition.topic) {
      request.topics.push_back({.name = partition.topic, .topicId = id});
      if (hooks_.note) note = hooks_.note(partition.topic);
    }
    if (request.topics.back().topicId != id) request.topics.back().topicId = {};
    auto& entry = request.topics.back().partitions.emplace_back();
    entry.partitionIndex = partition.partition;
    entry.committedOffset = offset.offset;
    entry.committedLeaderEpoch = offset.leaderEpoch.value_or(-1);
    entry.committedMetadata = offset.metadata.empty() ? note : offset.metadata;
  }
  return request;
}

/// If a topic's check takes too long, the coordinator decides, by the id under which the offsets were read.
protocol::OffsetCommitRequest OffsetCommits::requestFor(client::NodeId node, Commit& commit) const {
  if (commit.awaitsCheck && commit.awaitsCheckUntil <= clock_.now()) {
    // That is safe only if the request names all topics by id, which needs version 10. By name, the coordinator would
    // store a deleted topic's offset for the new topic, and the next owner would skip records.
    const auto version = network_.version(node, protocol::ApiKey::OffsetCommit);
    const bool checksIds =
        version && *version && **version > protocol::versions::offset_commit_request::topics::kName.last;
    auto request = commitRequest(commit, /*includesUndecided=*/true);
    if (checksIds && hasAllTopicIds(request)) return request;
  }
  return commitRequest(commit, /*includesUndecided=*/false);
}

void OffsetCommits::finishOrAwaitCheck(const CommitPtr& commit) {
  // The commit goes round again for its undecided offsets, if it has time left and its caller is still waiting.
  commit->awaitsCheck = commit->isUndecided && clock_.now() < commit->awaitsCheckUntil && !*commit->abandoned;
  if (commit->awaitsCheck)
    putBack(commit);
  else
    finish(*commit, partialCommitError(*commit));
}

void OffsetCommits::sendQueued(client::NodeId node, TimePoint now) {
  while (!commits_.empty()) {
    // The retry of the commit in flight would overwrite a later one. An abandoned commit has no retry. Lookups wait
    // too, because they must see earlier commits.
    if (blockingCommit_ && !*blockingCommit_->abandoned) return;
    // If the first commit is in its backoff or waits for a topic check, the others must not overtake it.
    if (!isAnyDue(now) || awaitsCheck(*commits_.front(), now)) return;
    const CommitPtr commit = std::move(commits_.front());
    commits_.pop_front();
    sendCommit(node, commit);
  }

  for (const LookupPtr& lookup : std::exchange(lookups_, {})) {
    if (lookup->retry.at <= now)
      sendLookup(node, lookup);
    else
      lookups_.push_back(lookup);
  }
}

/// Fails if the commit must not be sent. The coordinator accepts a commit without a generation if the group is empty,
/// so it cannot be left to refuse all of these.
Status OffsetCommits::checkMember(const Commit& commit) const {
  if (commit.committer == Committer::Standalone) return {};

  // With member epochs (KIP-848), the coordinator decides, as it does for Java. But an abandoned commit may have waited
  // for long, and a group that has become empty would let it overwrite a later owner's offsets.
  const bool isLostAndAbandoned = *commit.abandoned && hooks_.member().generationId < 0;
  if (settings_.hasEpochs && !isLostAndAbandoned) return {};

  // As in Java's ConsumerCoordinator, the error says whether the partitions are lost (CommitFailed) or poll() may still
  // complete the rebalance. A commit that was made before the member had an assignment is refused even if the join has
  // finished since. Its offsets were not read in this generation.
  if (Error fenced = hooks_.failure()) return klamm::fail(std::move(fenced));
  if (!hooks_.rebalancing() && hooks_.member().generationId < 0)
    return klamm::fail(ErrorCode::CommitFailed, "the consumer is not a member of an active group");
  if (hooks_.rebalancing() || commit.committer == Committer::JoiningMember) return klamm::fail(rebalanceError());
  return {};
}

void OffsetCommits::sendCommit(client::NodeId node, const CommitPtr& pending) {
  Commit& commit = *pending;
  const bool isRetry = std::exchange(commit.wasAttempted, true);
  // A retry could overwrite a newer commit. The first attempt is always made, because a program that is stopping
  // usually has a wakeup pending, and would lose its last commit.
  if (isRetry && *commit.abandoned) {
    finish(commit, Error(ErrorCode::Cancelled, "the caller stopped waiting"));
    return;
  }
  if (const Status allowed = checkMember(commit); !allowed) {
    finish(commit, allowed.error());
    return;
  }

  // The request is empty if all offsets were released, or are obsolete or undecided.
  auto request = requestFor(node, commit);
  if (request.topics.empty()) {
    finishOrAwaitCheck(pending);
    return;
  }

  // A standalone commit has generation -1 and no member id, which the coordinator accepts for an empty group.
  request.groupId = settings_.groupId;
  if (commit.committer != Committer::Standalone) {
    const ConsumerGroupMetadata member = hooks_.member();
    request.generationIdOrMemberEpoch = member.generationId;
    request.memberId = member.memberId;
    request.groupInstanceId = settings_.instanceId;
  }

  client::CallOptions options;
  options.timeout = settings_.requestTimeout;
  // With ids, the broker refuses the offsets of a deleted topic even if our metadata does not show the new one yet. But
  // those versions have no names, so one missing id rules them out.
  if (!hasAllTopicIds(request)) options.maxVersion = protocol::versions::offset_commit_request::topics::kName.last;

  KLAMM_CHECK(!blockingCommit_ || *blockingCommit_->abandoned);  // its retry would overwrite this commit
  if (commit.untilDeadline) blockingCommit_ = pending;
  const std::int32_t generation = request.generationIdOrMemberEpoch;
  auto onResponse = [this, node, pending, generation,
                     sentAt = clock_.now()](Result<protocol::OffsetCommitResponse> response) {
    if (response) hooks_.responded(sentAt);
    onCommitResponse(node, pending, generation, std::move(response));
  };
  client::sendInParts(network_, node, client::Channel::Coordinator, std::move(request), options,
                      lifetime_.guard(std::move(onResponse)));
}

void OffsetCommits::onCommitResponse(client::NodeId node, const CommitPtr& commit, std::int32_t generation,
                                     Result<protocol::OffsetCommitResponse> response) {
  // If this commit was abandoned, a later one may be the blocking commit by now.
  if (blockingCommit_ == commit) blockingCommit_.reset();
  if (response) addTopicNames(*commit, *response);
  const Error error = response ? commitError(*response) : response.error();
  if (response) lastError_ = error;
  if (response && commit->stored) *commit->stored = storedOffsets(*commit, *response);

  const Reaction reaction = client::reactionTo(protocol::ApiKey::OffsetCommit, error.code());
  if (!error) commitLog_.succeed(client::StallLog::Subject(group_), clock_.now());
  if (client::isRetriableFailure(reaction))
    commitLog_.fail(client::StallLog::Subject(group_), error, clock_.now(), {.node = node});

  // A broker that refuses our connection cannot tell us that the coordinator has moved.
  if (reaction == Reaction::FindCoordinator || client::isAuthenticationFailure(error)) coordinator_.markUnknown(node);
  // The topic may have been created again. Only its new id starts the check that lets the retry omit those offsets.
  if (error.code() == ErrorCode::UnknownTopicId) metadata_.requestUpdate("a commit names a deleted topic");

  if (!error)
    finishOrAwaitCheck(commit);
  else
    onCommitRefused(commit, generation, error, reaction);

  // The commits that waited for this one leave at once. Its caller may give up partitions next, and release() would
  // drop their offsets. If the connection has failed or the coordinator has moved, run() sends them later.
  if (response && commit->untilDeadline && coordinator_.node() == node) sendQueued(node, clock_.now());
  hooks_.changed(/*concernsMember=*/static_cast<bool>(error));
}

void OffsetCommits::backOff(Retry& retry) const {
  ++retry.failures;
  retry.at = clock_.now() + settings_.backoff.after(retry.failures);
}

void OffsetCommits::putBack(const CommitPtr& commit) {
  KLAMM_CHECK(commit->untilDeadline);  // any other commit has not blocked the later ones
  expireBy(commit->deadline);
  commits_.push_front(commit);  // later commits were blocked, so order is preserved
}

void OffsetCommits::retry(const CommitPtr& commit) {
  backOff(commit->retry);
  putBack(commit);
}

void OffsetCommits::onCommitRefused(const CommitPtr& pending, std::int32_t generation, const Error& error,
                                    Reaction reaction) {
  Commit& commit = *pending;
  // An unknown topic is normally retried. But a deleted one never returns, and the whole group is waiting for us.
  if (commit.givesUpOnDeletedTopics && isUnknownTopic(error.code())) {
    finish(commit, error);
    return;
  }

  const bool mayRetry = commit.mayRetry();
  const bool concernsMember = reaction == Reaction::Rejoin || reaction == Reaction::LoseGeneration ||
                              reaction == Reaction::LoseMember || reaction == Reaction::Fence;
  if (error.code() == ErrorCode::StaleMemberEpoch && commit.committer != Committer::Standalone) {
    // With KIP-848, the epoch also rises when only other members change, so the commit is retried with the epoch that
    // the next heartbeat brings. A member without an epoch has lost its partitions. If there is no retry, commitSync()
    // reports CommitFailed, as in Java.
    hooks_.refused(error.code(), generation);
    if (mayRetry && hooks_.member().generationId >= 0) {
      retry(pending);
      return;
    }
    finish(commit, commit.untilDeadline ? Error(ErrorCode::CommitFailed, error.context()) : error);
  } else if (concernsMember) {
    // Look at the member first, because refused() changes it. An error about an earlier generation says nothing about
    // the current one, so it is neither fatal nor a call to rejoin. And IllegalGeneration during a join may only mean
    // that the join has overtaken the commit, in which case the member keeps its partitions.
    const bool current = hooks_.member().generationId == generation;
    const bool wasOvertaken = reaction == Reaction::LoseGeneration && hooks_.rebalancing();
    hooks_.refused(error.code(), generation);
    if (reaction == Reaction::Fence && current)
      finish(commit, error);
    else if ((reaction == Reaction::Rejoin && current) || wasOvertaken)
      finish(commit, rebalanceError());
    else
      finish(commit, Error(ErrorCode::CommitFailed, error.context()));
  } else if (client::isRetriableFailure(reaction) && mayRetry) {
    retry(pending);
  } else if (client::isRetriableFailure(reaction)) {
    // As in Java, a commit with a single attempt leaves the retry to its caller, who may have newer offsets by now.
    finish(commit, client::errorCausedBy(error, ErrorCode::RetriableCommitFailed));
  } else {
    finish(commit, error);
  }
}

void OffsetCommits::sendLookup(client::NodeId node, const LookupPtr& lookup) {
  sentLookups_.push_back(lookup);
  client::CallOptions options;
  options.timeout = settings_.requestTimeout;
  // Later versions name topics only by id, and a lookup has only names.
  options.maxVersion = protocol::versions::offset_fetch_request::groups::topics::kName.last;

  // A KIP-848 member names itself, so that the coordinator can check its epoch. Without an epoch, it would be refused.
  std::optional<ConsumerGroupMetadata> member;
  if (settings_.hasEpochs && hooks_.member().generationId >= 0) member = hooks_.member();
  network_.sendBuilt<protocol::OffsetFetchRequest>(
      node, client::Channel::Coordinator,
      [groupId = settings_.groupId, lookup, member](std::int16_t version) -> Result<protocol::OffsetFetchRequest> {
        return lookupRequest(groupId, *lookup, member, version);
      },
      options, lifetime_.guard([this, node, lookup](Result<protocol::OffsetFetchResponse> response) {
        onLookupResponse(node, lookup, std::move(response));
      }));
}

void OffsetCommits::onLookupResponse(client::NodeId node, const LookupPtr& lookup,
                                     Result<protocol::OffsetFetchResponse> response) {
  // The lookup is no longer listed if it has expired.
  if (const auto sent = std::ranges::find(sentLookups_, lookup); sent != sentLookups_.end()) sentLookups_.erase(sent);
  Result<OffsetMap> offsets = response ? committedOffsets(*response) : Result<OffsetMap>(klamm::fail(response.error()));
  if (response) lastError_ = offsets ? Error() : offsets.error();
  if (!offsets) lookupLog_.fail(client::StallLog::Subject(group_), offsets.error(), clock_.now(), {.node = node});

  if (offsets) {
    lookupLog_.succeed(client::StallLog::Subject(group_), clock_.now());
    finish(*lookup, std::move(offsets));
  } else if (const Reaction reaction = client::reactionTo(protocol::ApiKey::OffsetFetch, offsets.error().code());
             client::isRetriableFailure(reaction)) {
    if (reaction == Reaction::FindCoordinator) coordinator_.markUnknown(node);
    backOff(lookup->retry);
    expireBy(lookup->deadline);
    lookups_.push_front(lookup);
  } else {
    // A broker that refuses our connection cannot tell us that the coordinator has moved.
    if (client::isAuthenticationFailure(offsets.error())) coordinator_.markUnknown(node);
    finish(*lookup, std::move(offsets));
  }

  hooks_.changed(/*concernsMember=*/true);
}

}  // namespace klamm::consumer
