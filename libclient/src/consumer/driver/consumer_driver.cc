// Connects the parts of a consumer (membership, commits, offset queries, positions and fetchers) to the network, and
// passes their results to the application through ConsumerShared. It runs on the I/O thread. Java's counterpart is
// ConsumerNetworkThread with its request managers; here, classic and KIP-848 members share the same driver.
//
// A "round" is one call of step(), which lets every part do the work that is due. The "topics of interest" are those
// whose metadata the client keeps up to date. A "query" is an offset lookup by the application, such as endOffsets(). A
// "catch-up" fetch reads the partitions that were resumed or repositioned while the broker holds the regular Fetch.
//
// Invariants:
// - Rounds never nest. A part that asks for one during a round gets it afterwards.
// - The application changes its subscription at once, but the driver hears of it later, through join() or leave(). So
//   the shared subscription may be newer than the membership's.
// - As in Java's classic consumer, a new subscription or assignment causes no request until the application polls or
//   asks for a position.
// - After the driver's close(), no records are fetched and no positions are looked up. Commits and the leave continue.
// - pendingAtClose_ counts the requests that close() must wait for, including a leave that has no coordinator yet.

#include "consumer/driver/consumer_driver.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "base/check.h"
#include "base/format.h"
#include "base/simulation.h"
#include "client/commit_metadata.h"
#include "client/errors/cause.h"
#include "consumer/common/needs_report.h"
#include "consumer/fetch/fetch_call.h"
#include "consumer/group/classic_membership.h"
#include "consumer/group/consumer_membership.h"
#include "protocol/03_metadata.h"
#include "protocol/field_versions.h"
#include "protocol/special_timestamps.h"

namespace klamm::consumer {
namespace {

/// Leaves out unknown topics, and returns any other error.
Result<PartitionsByTopic> partitionsIn(const protocol::MetadataResponse& response) {
  std::map<std::int32_t, Node> nodes;
  for (const auto& broker : response.brokers)
    nodes[broker.nodeId] = {.id = broker.nodeId, .host = broker.host, .port = broker.port, .rack = broker.rack};
  const auto nodesOf = [&](const std::vector<std::int32_t>& ids) {
    std::vector<Node> result;
    for (const std::int32_t id : ids)
      // A replica whose broker is down is missing from the list of brokers, and so has no address.
      result.push_back(nodes.count(id) != 0 ? nodes[id] : Node{.id = id, .host = "", .port = -1, .rack = {}});
    return result;
  };

  PartitionsByTopic topics;
  for (const auto& topic : response.topics) {
    // The protocol allows a null name for a lookup by topic id, which describeTopics() never sends.
    if (!topic.name || topic.errorCode == ErrorCode::UnknownTopicOrPartition) continue;
    if (topic.errorCode != ErrorCode::None) return klamm::fail(client::topicError(topic.errorCode, *topic.name));
    auto& infos = topics[*topic.name];
    for (const auto& partition : topic.partitions) {
      PartitionInfo& info = infos.emplace_back();
      info.topic = *topic.name;
      info.partition = partition.partitionIndex;
      if (const auto leader = nodes.find(partition.leaderId); leader != nodes.end()) info.leader = leader->second;
      info.replicas = nodesOf(partition.replicaNodes);
      info.inSyncReplicas = nodesOf(partition.isrNodes);
      info.offlineReplicas = nodesOf(partition.offlineReplicas);
    }
    std::ranges::sort(infos, {}, &PartitionInfo::partition);
  }
  return topics;
}

/// Maximum rounds per run() before yielding to other tasks.
constexpr int kMaxRounds = 100;
/// How long close() looks for the coordinator in order to leave. Without a leave, the session expires instead.
constexpr Millis kLeaveLookupTimeAtClose{2000};
/// How long close() waits for a broker to close a fetch session. The broker evicts it otherwise.
constexpr Millis kSessionCloseTime{500};

OffsetQueries::Settings querySettings(const ConsumerSettings& settings) {
  return {.readCommitted = settings.fetch.readCommitted,
          .requestTimeout = settings.group.requestTimeout,
          .retryBackoff = settings.group.retryBackoff};
}

Positions::Settings positionSettings(const ConsumerSettings& settings) {
  return {.hasGroup = settings.hasGroup,
          .isResetUnset = settings.reset.kind == ResetPolicy::Kind::Unset,
          .autoCommit = settings.autoCommit,
          .readCommitted = settings.fetch.readCommitted,
          .requestTimeout = settings.group.requestTimeout,
          .retryBackoff = settings.group.retryBackoff};
}

std::unique_ptr<OffsetCommits> makeCommits(const ConsumerSettings& settings, ConsumerShared& shared,
                                           DriverContext& context, GroupCoordinatorLink& coordinator,
                                           Membership* membership, std::function<void(bool)> changed) {
  if (!settings.hasGroup) return nullptr;

  OffsetCommits::Hooks hooks;
  hooks.member = [membership] { return membership->metadata(); };
  hooks.rebalancing = [membership] { return membership->rebalancing(); };
  hooks.failure = [membership] { return membership->failure(); };
  hooks.refused = [membership, &clock = context.clock](ErrorCode code, std::int32_t generation) {
    membership->onCommitRefused(code, generation, clock.now());
  };
  hooks.validity = [&shared, &metadata = context.metadata](const TopicPartition& partition, std::int64_t offset,
                                                           Uuid& readFrom) {
    const client::Snapshot cluster = metadata.snapshot();
    const client::TopicMetadata* topic = cluster->topic(partition.topic);
    const MutexLock lock(shared.mutex);
    return shared.subscriptions.validityOf(partition, offset, readFrom, topic == nullptr ? Uuid() : topic->id);
  };
  if (settings.reset.kind == ResetPolicy::Kind::Unset) {
    hooks.note = [&shared](const std::string& topic) {
      const MutexLock lock(shared.mutex);
      return shared.subscriptions.initialPartitions().noteFor(topic);
    };
  }
  hooks.responded = [&shared, &clock = context.clock](TimePoint sentAt) {
    const TimePoint now = clock.now();
    const MutexLock lock(shared.mutex);
    ++shared.metrics.commits;
    shared.metrics.commitLatency.add(now - sentAt, now);
  };
  hooks.changed = std::move(changed);

  return std::make_unique<OffsetCommits>(
      OffsetCommits::Settings{.groupId = settings.group.groupId,
                              .instanceId = settings.group.instanceId,
                              .requestTimeout = settings.group.requestTimeout,
                              .backoff = {settings.group.retryBackoff, settings.group.retryBackoffMax},
                              .hasEpochs = settings.group.protocol == GroupProtocol::Consumer},
      context.network, context.metadata, coordinator, context.clock, context.log, std::move(hooks));
}

std::unique_ptr<Membership> makeMembership(const ConsumerSettings& settings, Random& random) {
  if (settings.group.protocol == GroupProtocol::Consumer)
    return std::make_unique<ConsumerMembership>(settings.group, random);
  return std::make_unique<ClassicMembership>(settings.group, settings.assignors, random);
}

/// In version 0 of ConsumerGroupHeartbeat, a preview, the broker chooses the member id.
constexpr std::int16_t kFirstStableHeartbeat = 1;

std::string listPartitions(const TopicPartitions& partitions) {
  std::string line;
  for (const TopicPartition& partition : partitions) line += " " + partition.toString();
  return partitions.empty() ? " no partitions" : line;
}

/// Formats the event as one log line, or returns nothing if it is not worth one.
std::string describe(const GroupEvent& event, const SubscriptionState& subscriptions) {
  if (event.kind == GroupEvent::Kind::Lose)
    return subscriptions.assignedCount() == 0 ? "" : "lost:" + listPartitions(subscriptions.assigned());

  std::string line = event.revokesAll || !event.revoked.empty() ? "to be revoked:" + listPartitions(event.revoked) : "";
  if (!event.assignment) return line;
  return line + (line.empty() ? "" : "; ") + "assigned in generation " +
         std::to_string(event.assignment->member.generationId) + ":" +
         listPartitions(event.assignment->assigned.partitions);
}

/// Returns true if the response shows that the coordinator has restarted the session timeout. It also does so for a
/// Heartbeat that it answers with RebalanceInProgress. ParallelConsumer starts no handler once the session may have
/// expired, because another member may then have its partitions.
template <class Response>
bool renewsSession(const Response& response) {
  return response.errorCode == ErrorCode::None || (std::is_same_v<Response, protocol::HeartbeatResponse> &&
                                                   response.errorCode == ErrorCode::RebalanceInProgress);
}

bool renewsSession(const protocol::DescribeGroupsResponse&) { return false; }

template <class Request>
void measureGroupRequest(ConsumerShared& shared, TimePoint now) {
  const MutexLock lock(shared.mutex);
  if constexpr (std::is_same_v<Request, protocol::JoinGroupRequest>) shared.metrics.onRebalanceBegun(now);
  if constexpr (std::is_same_v<Request, protocol::HeartbeatRequest> ||
                std::is_same_v<Request, protocol::ConsumerGroupHeartbeatRequest>)
    shared.metrics.heartbeatSentAt = now;
}

/// Counts the response to a JoinGroup or SyncGroup. MemberIdRequired is a normal step of a member's first join.
template <class Response>
void measureRebalance(ConsumerShared& shared, const Result<Response>& response, TimePoint now) {
  const ErrorCode code = response ? response->errorCode : response.error().code();
  const MutexLock lock(shared.mutex);
  if (code != ErrorCode::None && code != ErrorCode::MemberIdRequired) shared.metrics.onRebalanceFailed();
  // A classic rebalance is complete only when SyncGroup has delivered the assignment.
  if (code == ErrorCode::None && std::is_same_v<Response, protocol::SyncGroupResponse>)
    shared.metrics.onRebalanceDone(now);
}

/// Counts an event of a KIP-848 member.
void measureReconciliation(ConsumerMetrics& metrics, const GroupEvent& event, TimePoint now) {
  if (event.kind == GroupEvent::Kind::Reconcile) metrics.onRebalanceBegun(now);
  if (event.kind != GroupEvent::Kind::Lose) return;
  metrics.onRebalanceFailed();
  metrics.rebalanceBegunAt.reset();
}

template <class Response>
Error groupError(const Response& response) {
  if constexpr (requires { response.errorMessage; })
    return {response.errorCode, response.errorMessage.value_or("")};
  else if constexpr (requires { response.errorCode; })
    return response.errorCode;
  else
    return {};
}

}  // namespace

ConsumerDriver::ConsumerDriver(const ConsumerSettings& settings, ConsumerShared& shared, DriverContext context)
    : settings_(settings),
      shared_(shared),
      context_(std::move(context)),
      coordinator_(context_.coordinators, settings.group.groupId, settings.group.requestTimeout,
                   [this](const Status& status) { onCoordinatorChanged(status); }),
      membership_(makeMembership(settings, context_.random)),
      commits_(makeCommits(settings, shared, context_, coordinator_, membership_.get(),
                           [this](bool concernsMember) { onCommitsChanged(concernsMember); })),
      queries_(querySettings(settings), lookupContext(&ConsumerDriver::runSoon)),
      positions_(positionSettings(settings), lookupContext(&ConsumerDriver::run), shared, coordinator_, queries_,
                 commits_.get()),
      fetcher_{settings.fetch},
      catchUpFetcher_{settings.fetch, &fetcher_} {
  listenToMetadata();
}

LookupContext ConsumerDriver::lookupContext(void (ConsumerDriver::*onChange)()) {
  return {.network = context_.network,
          .metadata = context_.metadata,
          .clock = context_.clock,
          .log = context_.log,
          .changed = [this, onChange] { (this->*onChange)(); }};
}

void ConsumerDriver::listenToMetadata() {
  metadataListener_ = context_.metadata.addListener(
      lifetime_.guard([this](const client::Snapshot& cluster) { onClusterChanged(cluster); }));
}

ConsumerDriver::~ConsumerDriver() { context_.metadata.removeListener(metadataListener_); }

void ConsumerDriver::run() { runRounds(&ConsumerDriver::step); }

void ConsumerDriver::runRounds(void (ConsumerDriver::*first)(TimePoint)) {
  // A part may call back while it runs, as Positions does after it has queued a lookup. A nested round would change the
  // state that the part is working on.
  if (isRunning_) {
    needsAnotherRound_ = true;
    return;
  }

  isRunning_ = true;
  needsAnotherRound_ = false;
  (this->*first)(context_.clock.now());
  for (int round = 1; round < kMaxRounds && needsAnotherRound_; ++round) {
    needsAnotherRound_ = false;
    step(context_.clock.now());
  }

  // The limit is reached. The timer continues the work, so that sockets and other tasks get their turn first.
  if (needsAnotherRound_) wakeAt_ = context_.clock.now();
  isRunning_ = false;
  if (context_.wakeAt) context_.wakeAt(wakeAt_);
}

void ConsumerDriver::postRounds(bool& isPosted, void (ConsumerDriver::*first)(TimePoint)) {
  // One posted run serves all callers so far. With a run each, a burst of thousands of calls would take quadratic time.
  if (std::exchange(isPosted, true)) return;
  context_.post(lifetime_.guard([this, &isPosted, first] {
    isPosted = false;
    runRounds(first);
  }));
}

void ConsumerDriver::step(TimePoint now) {
  KLAMM_CHECK(isRunning_);
  wakeAt_ = TimePoint::max();
  if (!isClosing_) updateTopicsOfInterest();
  if (settings_.hasGroup) runMembership(now);
  runCommits(now);
  runAgainBy(queries_.run(now));
  if (!isClosing_) runAgainBy(positions_.run(now));
  runFetcher(now);
}

// ---- subscription and metadata --------------------------------------------------------------------------------------

void ConsumerDriver::takeSubscription(TimePoint now) {
  std::optional<std::set<std::string>> topics;
  bool pattern = false;
  std::string brokerPattern;
  {
    const MutexLock lock(shared_.mutex);
    if (shared_.subscriptions.type() == SubscriptionType::Topics) topics = shared_.subscriptions.topics();
    pattern = shared_.subscriptions.type() == SubscriptionType::Pattern;
    brokerPattern = shared_.subscriptions.brokerPattern();
    membership_->setPattern(shared_.subscriptions.matcher());
  }

  if (topics) membership_->subscribe(*topics, now);
  if (!brokerPattern.empty()) membership_->subscribeOnBroker(brokerPattern, now);

  // A new pattern that matches nothing is a change too. If all topics are being watched already, the snapshot is up to
  // date and can be matched now. Otherwise onClusterChanged() matches the pattern when the list arrives.
  patternResolved_ = false;
  if (pattern && watchesAllTopics_) matchPattern(*context_.metadata.snapshot(), now);
}

void ConsumerDriver::matchPattern(const client::ClusterSnapshot& cluster, TimePoint now) {
  // With a partial list, the member would join with some of its topics, and then rebalance again for the rest.
  if (!cluster.hasAllTopics) return;

  // The snapshot also has an entry for each missing or invalid topic that was requested by name. Internal topics match
  // only with exclude.internal.topics=false.
  std::vector<std::string> all;
  for (const auto& [name, topic] : cluster.topics) {
    const bool exists =
        topic->error != ErrorCode::UnknownTopicOrPartition && topic->error != ErrorCode::InvalidTopicException;
    if (exists && !(settings_.excludeInternalTopics && topic->isInternal)) all.push_back(name);
  }

  std::set<std::string> topics;
  {
    const MutexLock lock(shared_.mutex);
    // The application may have unsubscribed since the last round.
    if (shared_.subscriptions.type() != SubscriptionType::Pattern) return;
    const bool hasChanged = shared_.subscriptions.matchTopics(all);
    // A pattern's first result is passed on even if it is empty. The member would otherwise never join.
    if (!hasChanged && patternResolved_) return;
    topics = shared_.subscriptions.topics();
  }
  patternResolved_ = true;
  membership_->subscribe(topics, now);
}

/// Makes poll() throw if a topic that the application has named is denied or invalid. It would otherwise just return
/// nothing for ever. A pattern names no topic, so it gets no such error.
void ConsumerDriver::raiseTopicErrors(const client::ClusterSnapshot& cluster) {
  const MutexLock lock(shared_.mutex);
  log_.checkLeaders(shared_.subscriptions.partitions(), cluster, context_.clock.now());

  const auto check = [&](const std::string& name) KLAMM_NO_THREAD_SAFETY_ANALYSIS {
    const client::TopicMetadata* topic = cluster.topic(name);
    if (topic != nullptr && client::refusesTopic(topic->error)) shared_.raise(client::topicError(topic->error, name));
  };
  if (shared_.subscriptions.type() == SubscriptionType::Topics) {
    for (const std::string& name : shared_.subscriptions.topics()) check(name);
  } else if (shared_.subscriptions.type() == SubscriptionType::Assigned) {
    for (const std::string& name : shared_.subscriptions.partitions().topics()) check(name);
  }
}

void ConsumerDriver::onClusterChanged(const client::Snapshot& cluster) {
  const TimePoint now = context_.clock.now();
  // A closing or fenced member does not follow its pattern, because new topics would make it join again.
  // Otherwise followsPattern() is true while we watch all topics for a pattern that we match ourselves.
  if (followsPattern()) matchPattern(*cluster, now);
  raiseTopicErrors(*cluster);
  if (settings_.hasGroup) membership_->onClusterChanged(cluster, now);
  positions_.onClusterChanged(*cluster);
  queries_.onClusterChanged(*cluster);
  run();
}

/// Tells the metadata which topics to request: the consumer's own, those of the whole group if this member leads it,
/// and those of pending queries.
void ConsumerDriver::updateTopicsOfInterest() {
  std::set<std::string> queried;
  queries_.addTopics(queried);

  bool all = false;
  bool byId = false;
  bool hasChanged = false;
  {
    const MutexLock lock(shared_.mutex);
    SubscriptionState& subscriptions = shared_.subscriptions;
    // If the broker resolves the pattern (KIP-848), the assignment has only topic ids, and we must ask by id to learn
    // the names. A request cannot mix ids and names, so all topics go by name while a query needs one.
    byId = subscriptions.type() == SubscriptionType::BrokerPattern && queried.empty();

    // Asking for a topic may create it. So until the application polls with a new subscription or assignment, only the
    // topics that are already being requested count.
    const bool isNew = subscriptions.isNew();
    const auto add = [&](const std::string& topic) {
      if (!byId && (!isNew || topicsOfInterest_.contains(topic))) groupAndOwnTopics_.insert(topic);
    };

    // This runs in every round and there may be thousands of topics, so the set is rebuilt only if a source has
    // changed. A query may also have requested a topic of the new subscription. The rebuild then adopts that topic,
    // which would otherwise be dropped when the query ends.
    const TopicSources sources{.group = membership_->groupTopicsVersion(),
                               .subscription = subscriptions.topicsVersion(),
                               .assignment = subscriptions.partitions().version(),
                               .isNew = isNew,
                               .byId = byId};
    hasChanged = sources != topicSources_ || (isNew && !onlyQueriedTopics_.empty());
    if (hasChanged) {
      groupAndOwnTopics_ = membership_->groupTopics();
      for (const std::string& topic : subscriptions.topics()) add(topic);
      for (const std::string& topic : subscriptions.partitions().topics()) add(topic);
      topicSources_ = sources;
    }

    // A pattern that we match ourselves needs all topics. A new one waits for a poll too, unless it replaces another.
    all = subscriptions.type() == SubscriptionType::Pattern && (!isNew || watchesAllTopics_);
    // The broker's pattern needs them once. A topic that is assigned later may be new, or only come from another
    // member.
    if (subscriptions.type() == SubscriptionType::BrokerPattern && settings_.reset.kind == ResetPolicy::Kind::Unset)
      all = !subscriptions.initialPartitions().hasAllMatches();
  }

  if (all != watchesAllTopics_) {
    context_.metadata.setAllTopics(all);
    if (all) context_.metadata.requestUpdate("subscribed to a pattern");
    watchesAllTopics_ = all;
  }

  // Add the topics that only queries need. They come and go, so they are kept apart from the large set.
  std::erase_if(queried, [this](const std::string& topic) { return groupAndOwnTopics_.contains(topic); });
  if (hasChanged || queried != onlyQueriedTopics_) {
    onlyQueriedTopics_ = std::move(queried);
    std::set<std::string> topics = groupAndOwnTopics_;
    topics.insert(onlyQueriedTopics_.begin(), onlyQueriedTopics_.end());
    if (topics != topicsOfInterest_) {
      context_.metadata.setTopics({topics.begin(), topics.end()});
      // Each watch starts the next, so one is enough.
      if (!std::exchange(watchesMetadata_, true)) watchMetadata();
      topicsOfInterest_ = std::move(topics);
    }
  }
  updateTopicIds(byId ? membership_->topicIds() : std::vector<Uuid>());
}

void ConsumerDriver::updateTopicIds(std::vector<Uuid> ids) {
  if (ids == topicIds_) return;
  context_.metadata.setTopicIds(ids);
  topicIds_ = std::move(ids);
}

/// Watches for permanent errors, such as a failed TLS handshake, so that poll() reports them even with no other waiter.
void ConsumerDriver::watchMetadata() {
  context_.metadata.await(context_.metadata.version(), TimePoint::max(),
                          lifetime_.guard([this](Result<client::Snapshot> update) {
                            if (!update) {
                              const Error& error = update.error();
                              // Only a fatal error is reported. A closed or failed client would call the next waiter at
                              // once, without end.
                              if (!error.fatal() || error.code() == ErrorCode::Closed || shared_.failed) {
                                watchesMetadata_ = false;
                                return;
                              }
                              {
                                const MutexLock lock(shared_.mutex);
                                shared_.raise(error);
                              }

                              queries_.fail(error);
                              run();
                            }
                            watchMetadata();
                          }));
}

void ConsumerDriver::describeTopics(const std::optional<std::string>& onlyTopic, TimePoint deadline, TopicsDone done) {
  protocol::MetadataRequest request;
  request.topics = std::nullopt;

  if (onlyTopic) {
    // With a pattern, the snapshot also has the topics that do not match, and they may be minutes old. Java keeps no
    // such topic, so it asks the broker and returns the current partitions.
    auto known = context_.metadata.snapshot()->partitionInfos(*onlyTopic);
    const bool isWatched = !watchesAllTopics_ || topicsOfInterest_.contains(*onlyTopic);
    if (!known.empty() && isWatched) {
      done(PartitionsByTopic{{*onlyTopic, std::move(known)}});
      return;
    }

    // The protocol cannot encode such a name, so no broker could reject it.
    if (client::isTooLong(*onlyTopic)) {
      done(klamm::fail(client::withTopic({ErrorCode::InvalidTopicException, "the name is too long"}, *onlyTopic)));
      return;
    }

    request.topics.emplace();
    request.topics->push_back({.name = *onlyTopic});
    request.allowAutoTopicCreation = settings_.client.allowAutoTopicCreation;
  }

  client::CallOptions options;
  options.timeout = settings_.group.requestTimeout;
  options.deadline = deadline;
  // libc++ aligns a std::function too strictly for an InlineFunction.
  auto callback = std::make_unique<decltype(done)>(std::move(done));
  context_.network.send<protocol::MetadataRequest>(
      client::kAnyNode, client::Channel::General, std::move(request), options,
      [callback = std::move(callback)](Result<protocol::MetadataResponse> response) {
        (*callback)(response ? partitionsIn(*response) : klamm::fail(response.error()));
      });
}

// ---- offsets and records --------------------------------------------------------------------------------------------

void ConsumerDriver::commit(OffsetCommits::Commit commit) {
  // The test is only a safeguard: a consumer without group.id refuses to commit before it gets here.
  if (commits_) commits_->commit(std::move(commit));
  onCommitsChanged(/*concernsMember=*/false);
}

/// An application may commit after every record, so a successful commit skips the full round. A failed one may have
/// changed the membership or the coordinator, which the other parts must see.
void ConsumerDriver::onCommitsChanged(bool concernsMember) {
  if (concernsMember)
    runSoon();
  else
    postRounds(isCommitRunPosted_, &ConsumerDriver::runCommits);
}

void ConsumerDriver::runCommits(TimePoint now) {
  if (commits_) runAgainBy(commits_->run(now));
}

void ConsumerDriver::lookUpCommitted(OffsetCommits::Lookup lookup) {
  lookup.done = [this, done = std::move(lookup.done)](Result<OffsetMap> offsets) {
    if (offsets) {
      positions_.noteEpochs(*offsets);
      client::hideNotes(*offsets);
    }
    done(std::move(offsets));
  };
  // The test is only a safeguard: without group.id, committed() fails before it gets here.
  if (commits_) commits_->lookUp(std::move(lookup));
  // Send it at once. Otherwise a later commit would overtake it, and it would return that commit's offsets.
  runRounds(&ConsumerDriver::runCommits);
  runSoon();
}

void ConsumerDriver::listOffsets(OffsetTargets targets, TimePoint deadline, OffsetQueries::Done done,
                                 TimePoint notBefore) {
  auto onFound = [this, before = knownEnds(targets), done = std::move(done)](Result<FoundOffsets> found) {
    if (found) storeEnds(before, *found);
    done(std::move(found));
  };
  queries_.start(std::move(targets), deadline, std::move(onFound), notBefore);
  runSoon();
}

std::map<TopicPartition, std::int64_t> ConsumerDriver::knownEnds(const OffsetTargets& targets) const {
  std::map<TopicPartition, std::int64_t> ends;
  const MutexLock lock(shared_.mutex);
  for (const auto& [partition, timestamp] : targets) {
    const PartitionState* state = shared_.subscriptions.partitions().find(partition);
    // Only a lookup of the latest offset gives the end. Any other result would make currentLag() too small.
    if (state != nullptr && timestamp == protocol::kLatestTimestamp)
      ends.emplace(partition, state->end(settings_.fetch.readCommitted));
  }
  return ends;
}

void ConsumerDriver::storeEnds(const std::map<TopicPartition, std::int64_t>& before, const FoundOffsets& found) {
  const MutexLock lock(shared_.mutex);
  for (const auto& [partition, oldEnd] : before) {
    PartitionState* state = shared_.subscriptions.partitions().edit(partition);
    // The partition may have been revoked during the lookup.
    if (state == nullptr) continue;

    // If the end has changed during the lookup, a fetch has stored it, and that value may be the newer one. Otherwise
    // the result counts even if it is lower, because the log may have been truncated.
    std::int64_t& end = settings_.fetch.readCommitted ? state->lastStableOffset : state->highWatermark;
    const std::int64_t offset = found.at(partition).offset;
    end = end == oldEnd ? offset : std::max(end, offset);
    state->endLookedUpAt = context_.clock.now();
  }
}

void ConsumerDriver::lookUpEnd(const std::shared_ptr<const TopicPartition>& partition) {
  const auto onFound = [this, partition](const Result<FoundOffsets>&) {
    const MutexLock lock(shared_.mutex);
    if (PartitionState* state = shared_.subscriptions.partitions().edit(*partition)) state->endLookUp.end();
  };

  // A position can stay past the last stable offset, and each currentLag() then asks again. Without the backoff, an
  // application that calls it in a loop would flood the leader.
  TimePoint start = context_.clock.now();
  {
    const MutexLock lock(shared_.mutex);
    if (const PartitionState* state = shared_.subscriptions.partitions().find(*partition))
      start = std::max(start, state->endLookedUpAt + settings_.group.retryBackoff);
  }
  listOffsets({{*partition, protocol::kLatestTimestamp}}, start + settings_.group.requestTimeout, onFound, start);
}

void ConsumerDriver::runFetcher(TimePoint now) {
  if (isClosing_) return;

  std::vector<Fetcher::Request> requests;
  std::vector<Fetcher::Request> catchUps;
  {
    const client::Snapshot cluster = context_.metadata.snapshot();
    const MutexLock lock(shared_.mutex);
    requests = fetcher_.plan(shared_.subscriptions, *cluster, now);
    // A partition that is missing from the Fetch in flight would otherwise wait for up to fetch.max.wait.ms.
    if (fetcher_.leavesOutPartitions()) catchUps = catchUpFetcher_.plan(shared_.subscriptions, *cluster, now);
    // Only read_committed can be stalled by an open transaction, which deserves a warning.
    if (settings_.fetch.readCommitted) log_.checkTransactions(shared_.subscriptions.partitions(), now);
    // A partition gets a regular or a catch-up fetch only when enough of the buffer is read. The flag makes poll() call
    // continueFetching() when it has taken records.
    shared_.fetcherHeld = fetcher_.held() || fetcher_.leavesOutPartitions();
  }

  if (fetcher_.metadataMissing()) context_.metadata.requestUpdate("the broker for a partition is unknown");
  runAgainBy(fetcher_.retryAt());
  // The full scan is a safety net for a change that did not wake the fetcher. In a simulation, it would hide that bug.
  if (Simulation::current() == nullptr) runAgainBy(fetcher_.nextFullScan());
  if (fetcher_.leavesOutPartitions()) runAgainBy(catchUpFetcher_.retryAt());

  for (Fetcher::Request& request : requests) sendFetch(fetcher_, std::move(request));
  for (Fetcher::Request& request : catchUps) sendFetch(catchUpFetcher_, std::move(request));
  for (const client::LaneChange& change : fetcher_.takeLaneChanges()) changeLane(change);
}

void ConsumerDriver::changeLane(const client::LaneChange& change) {
  client::perform(change, context_.network, settings_.group.requestTimeout,
                  lifetime_.guard([this, node = change.node](const Error& error) {
                    fetcher_.onLaneAttemptEnded(node, !error, context_.clock.now());
                    continueFetching();
                  }));
}

void ConsumerDriver::sendFetch(Fetcher& fetcher, Fetcher::Request request) {
  client::CallOptions options;
  // The broker may hold the request for fetch.max.wait.ms, which is no failure.
  options.timeout = settings_.group.requestTimeout + settings_.fetch.maxWait;
  // Newer versions name topics only by id (KIP-516), and the metadata has given none for some topic.
  if (!request.topicIds) options.maxVersion = protocol::versions::fetch_request::topics::kTopic.last;

  // The first bytes of a response let the main fetcher time it and send its next request early. A catch-up has no next
  // request.
  const bool isCatchUp = &fetcher == &catchUpFetcher_;
  const FetchLane lane(request.node, request.lane);
  FetchCall::StartCallback onStart;
  FetchCall::PreviewCallback onPreview;
  if (!isCatchUp) {
    onStart = lifetime_.guard([this, lane] { fetcher_.onFirstBytesArrived(lane, context_.clock.now()); });
    onPreview = lifetime_.guard([this, lane](const FetchPreview& preview) { onFetchPreview(lane, preview); });
  }

  auto call = std::make_unique<FetchCall>(
      std::move(request.body), options, std::move(onStart), std::move(onPreview),
      lifetime_.guard([this, &fetcher, lane, sentAt = context_.clock.now()](Result<protocol::FetchResponse> response) {
        onFetchResponse(fetcher, lane, sentAt, std::move(response));
      }));
  // On the Fetch connection, a catch-up would wait until the broker has answered the request that it is holding.
  const client::Channel usual = isCatchUp ? client::Channel::General : client::Channel::Fetch;
  context_.network.submit(lane.node, client::channelOf(lane.lane, usual), std::move(call));
}

void ConsumerDriver::onFetchPreview(FetchLane lane, const FetchPreview& preview) {
  // close() has dropped the fetch sessions, so there is nothing to apply a response to.
  if (isClosing_) return;
  const bool maySendNext = fetcher_.onPreview(lane, preview);
  if (maySendNext) continueFetching();
}

void ConsumerDriver::onFetchResponse(Fetcher& fetcher, FetchLane lane, TimePoint sentAt,
                                     Result<protocol::FetchResponse> response) {
  // close() has dropped the fetch sessions, so there is nothing to apply a response to.
  if (isClosing_) return;
  const TimePoint now = context_.clock.now();
  const bool lost = !response;
  const std::int32_t throttleMs = response ? response->throttleTimeMs : 0;
  if (const Error error = lost ? response.error() : Error(response->errorCode)) {
    const MutexLock lock(shared_.mutex);
    // A failed catch-up says nothing about the session's idle partitions, and no response would end their stall.
    if (&fetcher == &fetcher_) log_.onFetchFailed(shared_.subscriptions.partitions(), lane, error, now);
    // The fetch is retried in any case. But a failed login, a malformed response or an unsupported version will not
    // pass by itself, and poll() would return nothing without saying why.
    if (lost && needsReport(error)) shared_.raise(error);
  }

  // Verifies the checksums outside the lock.
  Fetcher::ValidatedResponse validated = fetcher.validateResponse(lane, std::move(response), now);
  validated.sentAt = sentAt;
  if (fetcher.isWatched(validated))
    validated.linkRoundTrip =
        context_.network.status(lane.node, client::channelOf(lane.lane, client::Channel::Fetch)).roundTrip;
  log_.onFetchResponse(validated, now);
  const std::vector<client::LeaderHint> hints = std::move(validated.hints);
  const std::vector<Node> nodes = std::move(validated.nodes);

  bool refresh = false;
  bool awaited = false;
  bool isActive = false;
  {
    const MutexLock lock(shared_.mutex);
    const std::size_t before = shared_.fetched.size();
    if (!lost) shared_.metrics.onFetch(validated.bytes, throttleMs, sentAt, now);
    refresh = fetcher.apply(std::move(validated), shared_.subscriptions, shared_.fetched, now);
    const bool hasNewRecords = shared_.fetched.size() != before;
    // change() returns true if the application's thread is waiting, and leaves it to us to wake it.
    if (hasNewRecords) awaited = shared_.change();
    // onRecords() postpones freeing the memory of an idle consumer. The consumer was also busy if the application has
    // read the last buffered records since the previous response.
    isActive = hasNewRecords || (hadUnread_ && before == 0);
    hadUnread_ = !shared_.fetched.empty();
  }

  // Signal after unlocking, because the woken thread takes the lock at once.
  if (awaited) shared_.wake.signal();
  if (isActive && context_.onRecords) context_.onRecords();
  // A broker that no longer leads a partition may name the new leader (KIP-951), which saves a Metadata round trip.
  if (!hints.empty()) context_.metadata.applyHints(hints, nodes);
  // A broker that does not respond may be down. Only new metadata can tell who leads its partitions now.
  if (refresh || lost) context_.metadata.requestUpdate(lost ? "a fetch got no response" : "a fetch was refused");
  continueFetching();
}

// ---- membership -----------------------------------------------------------------------------------------------------

void ConsumerDriver::runMembership(TimePoint now) {
  // Commits and lookups also find and forget the coordinator, so the membership is told of any change here.
  const auto node = coordinator_.node();
  if (node && !coordinatorWasKnown_) membership_->onCoordinatorFound(now);
  if (!node && coordinatorWasKnown_) membership_->onCoordinatorLost();
  coordinatorWasKnown_ = node.has_value();

  membership_->onPolled(shared_.polledAt());
  GroupActions actions = membership_->poll(now);
  log_.onPolled(*membership_, actions);
  publishEvents(std::move(actions.events));

  // In the next round, the membership learns that the coordinator is unknown, and asks for a lookup.
  // There is no node if a failed commit or lookup has forgotten the coordinator already.
  if (actions.forgetCoordinator && node) {
    coordinator_.markUnknown(*node);
    needsAnotherRound_ = true;
  }

  // A leave waits for a coordinator, because the partitions would otherwise stay unread until the session expires. It
  // may replace one that is still waiting, and which is already counted.
  if (actions.leave) {
    if (!leave_) ++pendingAtClose_;
    leave_ = std::move(actions.leave);
  }
  if (leave_) runLeave(now);

  KLAMM_CHECK(node || actions.requests.empty());
  if (node) {
    for (GroupRequest& request : actions.requests) send(std::move(request), *node);
  }

  if (actions.needsCoordinator) coordinator_.lookUpIfUnknown(now);
  if (actions.needsMetadata) {
    // The assignment has an unknown topic id, which the update must ask for.
    updateTopicsOfInterest();
    context_.metadata.requestUpdate("an assigned topic is unknown");
  }
  runAgainBy(actions.wakeAt);
}

void ConsumerDriver::runLeave(TimePoint now) {
  KLAMM_CHECK(leave_ && pendingAtClose_ > 0);
  coordinator_.lookUpIfUnknown(now);
  // A lookup that fails at once has already called dropLeave().
  if (!leave_) return;

  if (const auto node = coordinator_.node()) {
    LeaveRequest pending = std::move(*leave_);
    leave_.reset();
    std::visit([&](auto& request) { sendLeave(std::move(request), *node); }, pending);
    // This ends the wait for the coordinator. sendLeave() has counted the request itself.
    onRequestFinished();
  } else if (isClosing_ && (now >= leaveBy_ || coordinator_.isLookupFailing())) {
    // The cluster seems to be unreachable. close() would otherwise use up its whole timeout.
    dropLeave();
  } else if (isClosing_) {
    // Neither the time limit nor a failed attempt of the lookup causes a round, so check again soon.
    runAgainBy(now + GroupCoordinatorLink::kWatchInterval);
  }
}

void ConsumerDriver::dropLeave() {
  // Every failed lookup of the coordinator comes here, even if no leave is waiting for it.
  if (!leave_) return;
  leave_.reset();
  context_.log.info("group '{}': cannot leave without a coordinator; the session will expire", settings_.group.groupId);
  onRequestFinished();
}

/// Hands events to the next poll().
void ConsumerDriver::publishEvents(std::vector<GroupEvent> events) {
  std::vector<std::string> lines;
  {
    const MutexLock lock(shared_.mutex);
    shared_.groupMetadata = membership_->metadata();
    shared_.isRebalancing = membership_->rebalancing();
    shared_.sessionRenewedAt = sessionRenewedAt_;

    // Wake the application only when the member starts to need a poll, and not in every round.
    // awaitsPoll() is true if the member cannot continue until poll() calls join().
    const bool awaited = std::exchange(shared_.memberAwaitsPoll, membership_->awaitsPoll());
    if (shared_.memberAwaitsPoll && !awaited) shared_.notify();

    // The application has unsubscribed, and leave() has not run yet. These events belong to the old subscription, and
    // would give the application partitions that it no longer wants.
    if (departures_ != shared_.departures) return;

    for (GroupEvent& event : events) {
      if (event.kind == GroupEvent::Kind::Fail) {
        shared_.raise(event.error);
        continue;
      }
      std::string line = context_.log.enabled(LogLevel::Info) ? describe(event, shared_.subscriptions) : "";
      if (!line.empty()) lines.push_back(std::move(line));
      // KIP-848 has no JoinGroup and SyncGroup to time, so its rebalances are measured by their events.
      if (settings_.group.protocol == GroupProtocol::Consumer)
        measureReconciliation(shared_.metrics, event, context_.clock.now());
      // Earlier events would commit or assign partitions that may already have another owner.
      if (event.kind == GroupEvent::Kind::Lose) shared_.groupEvents.clear();
      shared_.groupEvents.push_back(std::move(event));
    }
    if (!events.empty()) shared_.notify();
  }

  for (const std::string& line : lines) context_.log.info("group '{}': {}", settings_.group.groupId, line);
}

template <class Request>
void ConsumerDriver::sendGroupRequest(Request request, PendingResponse::Ticket ticket, Duration timeout,
                                      client::NodeId node) {
  client::CallOptions options;
  options.timeout = timeout;
  constexpr bool isJoinOrSync =
      std::is_same_v<Request, protocol::JoinGroupRequest> || std::is_same_v<Request, protocol::SyncGroupRequest>;
  if constexpr (std::is_same_v<Request, protocol::ConsumerGroupHeartbeatRequest>)
    options.minVersion = kFirstStableHeartbeat;

  // Commits share this connection, and each response restarts the timeouts of later requests. A backlog of slow commits
  // could thus hold this request back for hours, so after a backlog it gets a fixed deadline. Requests that wait for
  // the connection to open are no backlog. Neither are those after a JoinGroup or SyncGroup, which the coordinator
  // holds on purpose.
  const client::ConnectionStatus status = context_.network.status(node, client::Channel::Coordinator);
  const bool followsBacklog = status.ready && pendingJoinsAndSyncs_ == 0 && status.inFlight + status.waiting > 1;
  // A heartbeat's deadline is no later than the end of the session, when Java also gives up on the coordinator.
  if constexpr (std::is_same_v<Request, protocol::HeartbeatRequest>)
    timeout = std::min<Duration>(timeout, settings_.group.sessionTimeout - settings_.group.heartbeatInterval);
  if (followsBacklog) options.deadline = context_.clock.now() + timeout;

  if (isJoinOrSync) ++pendingJoinsAndSyncs_;
  const BootTime sentAt = context_.clock.bootTime();
  measureGroupRequest<Request>(shared_, context_.clock.now());
  context_.network.send<Request>(
      node, client::Channel::Coordinator, std::move(request), options,
      lifetime_.guard([this, ticket = std::move(ticket), sentAt, node,
                       followsBacklog](Result<typename Request::Response> response) {
        KLAMM_CHECK(!isJoinOrSync || pendingJoinsAndSyncs_ > 0);
        if (isJoinOrSync) --pendingJoinsAndSyncs_;
        // A missed deadline leaves the connection open, and the retry would queue after the same backlog. Closing the
        // connection fails those commits.
        if (followsBacklog && !response && response.error().code() == ErrorCode::RequestTimedOut)
          context_.network.disconnect(node, client::Channel::Coordinator, response.error());
        // The coordinator restarted the session at some time after the request was sent, so that time is a safe bound.
        if (response && renewsSession(*response)) sessionRenewedAt_ = std::max(sessionRenewedAt_, sentAt);

        const TimePoint now = context_.clock.now();
        if constexpr (isJoinOrSync) measureRebalance(shared_, response, now);
        log_.groupResponse(Request::kApiKey, node, response ? groupError(*response) : response.error(), now);
        if (response)
          membership_->onResponse(ticket, GroupResponse(std::move(*response)), now);
        else
          membership_->onResponse(ticket, klamm::fail(response.error()), now);
        run();
      }));
}

void ConsumerDriver::send(GroupRequest request, client::NodeId node) {
  std::visit(
      [&](auto&& body) {
        sendGroupRequest(std::forward<decltype(body)>(body), std::move(request.ticket), request.timeout, node);
      },
      std::move(request.body));
}

void ConsumerDriver::sendLeave(protocol::LeaveGroupRequest request, client::NodeId node) {
  KLAMM_CHECK(request.members.size() == 1);
  client::CallOptions options;
  options.timeout = settings_.group.requestTimeout;
  // A pending JoinGroup blocks its connection until the whole group has joined, so use another one.
  const client::Channel channel = pendingJoinsAndSyncs_ > 0 ? client::Channel::General : client::Channel::Coordinator;

  context_.network.sendBuilt<protocol::LeaveGroupRequest>(
      node, channel,
      [held = std::make_shared<protocol::LeaveGroupRequest>(std::move(request))](
          std::int16_t version) -> Result<protocol::LeaveGroupRequest> {
        protocol::LeaveGroupRequest built = *held;
        // Before version 3 (KIP-345), the request has one member id instead of a list.
        if (!protocol::versions::leave_group_request::kMembers.contains(version)) {
          built.memberId = built.members.front().memberId;
          built.members.clear();
        }
        return built;
      },
      options, lifetime_.guard([this](Result<protocol::LeaveGroupResponse>) { onRequestFinished(); }));
  ++pendingAtClose_;
}

void ConsumerDriver::sendLeave(protocol::ConsumerGroupHeartbeatRequest request, client::NodeId node) {
  client::CallOptions options;
  options.timeout = settings_.group.requestTimeout;
  options.minVersion = kFirstStableHeartbeat;
  context_.network.send<protocol::ConsumerGroupHeartbeatRequest>(
      node, client::Channel::Coordinator, std::move(request), options,
      lifetime_.guard([this](Result<protocol::ConsumerGroupHeartbeatResponse>) { onRequestFinished(); }));
  ++pendingAtClose_;
}

void ConsumerDriver::onCoordinatorChanged(const Status& status) {
  const TimePoint now = context_.clock.now();
  if (!status) {
    const std::string group = formatted("group '{}'", settings_.group.groupId);
    context_.log.info("{}: {}", group, status.error().message());
    // Without the group's name, the user would not know which ACL to ask for.
    const bool isDenied = status.error().code() == ErrorCode::GroupAuthorizationFailed;
    const Error error = isDenied ? client::errorAbout(status.error(), group) : status.error();
    membership_->onCoordinatorFailed(error, now);
    dropLeave();
    // After a permanent error, such as a denied group, queued commits and lookups would only wait for their deadlines.
    // The null test is only a safeguard: a consumer without group.id never looks for a coordinator.
    if (!error.retriable() && commits_) commits_->fail(error);
  }
  run();
}

void ConsumerDriver::join(bool subscribed, JoinData data) {
  const TimePoint now = context_.clock.now();
  if (subscribed) takeSubscription(now);
  // Matching topics may have been created since the last update. The member joins again if the update shows any.
  if (followsPattern()) context_.metadata.requestUpdate("joining with a pattern");
  membership_->allowJoin(std::move(data), now);
  run();
}

void ConsumerDriver::acknowledge(const GroupEvent& event) {
  // For the metrics, a KIP-848 rebalance ends here. A classic one ends with SyncGroup.
  if (settings_.group.protocol == GroupProtocol::Consumer && event.kind == GroupEvent::Kind::Reconcile) {
    const MutexLock lock(shared_.mutex);
    shared_.metrics.onRebalanceDone(context_.clock.now());
  }

  log_.onRevoked(event.revoked);
  // This must precede the acknowledgement, which lets the group reassign the partitions. A commit that is sent after
  // that could overwrite the next owner's offset.
  commits_->release(event.revokesAll ? nullptr : &event.revoked);
  membership_->acknowledge(event.id, context_.clock.now());

  // If the member has to rejoin, join() follows and runs the round, with any new subscription.
  if (!event.rejoins) run();
}

void ConsumerDriver::onAssigned(std::uint64_t event, const std::optional<MemberAssignments>& assignments) {
  membership_->onAssigned(event, assignments, context_.clock.now());
  run();
}

void ConsumerDriver::rebalance(const std::string& reason) {
  membership_->rebalance(reason);
  run();
}

/// A member that leaves of its own accord has neither completed nor failed its rebalance.
void ConsumerDriver::abandonRebalance() {
  const MutexLock lock(shared_.mutex);
  shared_.metrics.rebalanceBegunAt.reset();
}

void ConsumerDriver::leave(const std::string& reason, std::uint64_t departures) {
  departures_ = departures;
  log_.onUnsubscribed();
  abandonRebalance();
  // unsubscribe() comes here even without group.id, and there is then no commits_.
  if (commits_) commits_->release(nullptr);
  membership_->leave(reason, GroupMembershipOperation::Default);
  patternResolved_ = false;
  run();
}

// ---- closing --------------------------------------------------------------------------------------------------------

void ConsumerDriver::close(GroupMembershipOperation operation, std::function<void()> done) {
  KLAMM_CHECK(!onClosed_);
  isClosing_ = true;
  abandonRebalance();
  leaveBy_ = context_.clock.now() + kLeaveLookupTimeAtClose;
  membership_->leave("the consumer is being closed", operation);
  ++pendingAtClose_;  // keeps done() from running before everything is sent
  onClosed_ = std::move(done);
  run();
  closeSessions();
  onRequestFinished();
}

void ConsumerDriver::closeSessions() {
  for (Fetcher::Request& request : fetcher_.closeSessions()) {
    const client::ConnectionStatus status = context_.network.status(request.node, client::Channel::Fetch);
    // The connection is down, and the broker may be too. It is not worth waiting for, because it evicts old sessions.
    if (!status.ready) continue;
    // The broker may hold a Fetch for fetch.max.wait.ms, and the requests after it on that connection too.
    const client::Channel channel = status.inFlight > 0 ? client::Channel::General : client::Channel::Fetch;
    client::CallOptions options{.timeout = settings_.group.requestTimeout,
                                .deadline = context_.clock.now() + kSessionCloseTime};
    if (!request.topicIds) options.maxVersion = protocol::versions::fetch_request::topics::kTopic.last;
    ++pendingAtClose_;
    context_.network.send<protocol::FetchRequest>(
        request.node, channel, std::move(request.body), options,
        lifetime_.guard([this](Result<protocol::FetchResponse>) { onRequestFinished(); }));
  }
}

void ConsumerDriver::finishClose() {
  // The leave after unsubscribe() is counted too, so the count can reach zero when nobody is closing.
  if (pendingAtClose_ > 0 || !onClosed_) return;
  const auto done = std::exchange(onClosed_, nullptr);
  done();
}

}  // namespace klamm::consumer
