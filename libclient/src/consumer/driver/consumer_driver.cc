#include "consumer/driver/consumer_driver.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "base/check.h"
#include "base/simulation.h"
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
      result.push_back(nodes.count(id) != 0 ? nodes[id] : Node{.id = id, .host = "", .port = -1, .rack = {}});
    return result;
  };
  PartitionsByTopic topics;
  for (const auto& topic : response.topics) {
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
  if (needsAnotherRound_) wakeAt_ = context_.clock.now();
  isRunning_ = false;
  if (context_.wakeAt) context_.wakeAt(wakeAt_);
}

void ConsumerDriver::postRounds(bool& isPosted, void (ConsumerDriver::*first)(TimePoint)) {
  if (std::exchange(isPosted, true)) return;
  context_.post(lifetime_.guard([this, &isPosted, first] {
    isPosted = false;
    runRounds(first);
  }));
}

void ConsumerDriver::step(TimePoint now) {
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
  patternResolved_ = false;  // a new pattern that matches nothing is a change too
  if (pattern && watchesAllTopics_) matchPattern(*context_.metadata.snapshot(), now);
}

void ConsumerDriver::matchPattern(const client::ClusterSnapshot& cluster, TimePoint now) {
  if (!cluster.hasAllTopics) return;  // the member would join with some of its topics, and then again with all
  std::vector<std::string> all;
  for (const auto& [name, topic] : cluster.topics) {
    const bool exists =
        topic->error != ErrorCode::UnknownTopicOrPartition && topic->error != ErrorCode::InvalidTopicException;
    if (exists && !(settings_.excludeInternalTopics && topic->isInternal)) all.push_back(name);
  }
  std::set<std::string> topics;
  {
    const MutexLock lock(shared_.mutex);
    if (shared_.subscriptions.type() != SubscriptionType::Pattern) return;
    const bool hasChanged = shared_.subscriptions.matchTopics(all);
    if (!hasChanged && patternResolved_) return;
    topics = shared_.subscriptions.topics();
  }
  patternResolved_ = true;
  membership_->subscribe(topics, now);
}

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
  if (followsPattern()) matchPattern(*cluster, now);
  raiseTopicErrors(*cluster);
  if (settings_.hasGroup) membership_->onClusterChanged(cluster, now);
  positions_.onClusterChanged(*cluster);
  queries_.onClusterChanged(*cluster);
  run();
}

void ConsumerDriver::updateTopicsOfInterest() {
  std::set<std::string> queried;
  queries_.addTopics(queried);
  bool all = false;
  bool byId = false;
  bool hasChanged = false;
  {
    const MutexLock lock(shared_.mutex);
    SubscriptionState& subscriptions = shared_.subscriptions;
    byId = subscriptions.type() == SubscriptionType::BrokerPattern && queried.empty();
    // Asking for a topic may create it, so new topics wait until the application needs them.
    const bool isNew = subscriptions.isNew();
    const auto add = [&](const std::string& topic) {
      if (!byId && (!isNew || topicsOfInterest_.contains(topic))) groupAndOwnTopics_.insert(topic);
    };
    const TopicSources sources{.group = membership_->groupTopicsVersion(),
                               .subscription = subscriptions.topicsVersion(),
                               .assignment = subscriptions.partitions().version(),
                               .isNew = isNew,
                               .byId = byId};
    // When a query ends, a new subscription keeps its topic.
    hasChanged = sources != topicSources_ || (isNew && !onlyQueriedTopics_.empty());
    if (hasChanged) {
      groupAndOwnTopics_ = membership_->groupTopics();
      for (const std::string& topic : subscriptions.topics()) add(topic);
      for (const std::string& topic : subscriptions.partitions().topics()) add(topic);
      topicSources_ = sources;
    }
    all = subscriptions.type() == SubscriptionType::Pattern && (!isNew || watchesAllTopics_);
  }
  if (all != watchesAllTopics_) {
    context_.metadata.setAllTopics(all);
    if (all) context_.metadata.requestUpdate("subscribed to a pattern");
    watchesAllTopics_ = all;
  }
  std::erase_if(queried, [this](const std::string& topic) { return groupAndOwnTopics_.contains(topic); });
  if (hasChanged || queried != onlyQueriedTopics_) {
    onlyQueriedTopics_ = std::move(queried);
    std::set<std::string> topics = groupAndOwnTopics_;
    topics.insert(onlyQueriedTopics_.begin(), onlyQueriedTopics_.end());
    if (topics != topicsOfInterest_) {
      context_.metadata.setTopics({topics.begin(), topics.end()});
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
                              // A closed or failed client would call the next waiter at once, without end.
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
    auto known = context_.metadata.snapshot()->partitionInfos(*onlyTopic);
    const bool isWatched = !watchesAllTopics_ || topicsOfInterest_.contains(*onlyTopic);  // Java keeps no other topic
    if (!known.empty() && isWatched) {
      done(PartitionsByTopic{{*onlyTopic, std::move(known)}});
      return;
    }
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
  if (commits_) commits_->commit(std::move(commit));
  onCommitsChanged(/*concernsMember=*/false);
}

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
    if (offsets) positions_.noteEpochs(*offsets);
    done(std::move(offsets));
  };
  if (commits_) commits_->lookUp(std::move(lookup));
  runRounds(&ConsumerDriver::runCommits);  // at once, or a later commit would overtake it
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
    if (state != nullptr && timestamp == protocol::kLatestTimestamp)
      ends.emplace(partition, state->end(settings_.fetch.readCommitted));
  }
  return ends;
}

void ConsumerDriver::storeEnds(const std::map<TopicPartition, std::int64_t>& before, const FoundOffsets& found) {
  const MutexLock lock(shared_.mutex);
  for (const auto& [partition, oldEnd] : before) {
    PartitionState* state = shared_.subscriptions.partitions().edit(partition);
    if (state == nullptr) continue;
    std::int64_t& end = settings_.fetch.readCommitted ? state->lastStableOffset : state->highWatermark;
    const std::int64_t offset = found.at(partition).offset;
    end = end == oldEnd ? offset : std::max(end, offset);  // a fetch may have overtaken the lookup
    state->endLookedUpAt = context_.clock.now();
  }
}

void ConsumerDriver::lookUpEnd(const std::shared_ptr<const TopicPartition>& partition) {
  const auto onFound = [this, partition](const Result<FoundOffsets>&) {
    const MutexLock lock(shared_.mutex);
    if (PartitionState* state = shared_.subscriptions.partitions().edit(*partition)) state->endLookUp.end();
  };
  TimePoint start = context_.clock.now();
  {  // a position can stay past the last stable offset, and each currentLag() then asks again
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
    if (fetcher_.leavesOutPartitions()) catchUps = catchUpFetcher_.plan(shared_.subscriptions, *cluster, now);
    if (settings_.fetch.readCommitted) log_.checkTransactions(shared_.subscriptions.partitions(), now);
    shared_.fetcherHeld = fetcher_.held() || fetcher_.leavesOutPartitions();
  }
  if (fetcher_.metadataMissing()) context_.metadata.requestUpdate("the broker for a partition is unknown");
  runAgainBy(fetcher_.retryAt());
  // In a simulation, this timer would hide a missing wake-up.
  if (Simulation::current() == nullptr) runAgainBy(fetcher_.nextFullScan());
  if (fetcher_.leavesOutPartitions()) runAgainBy(catchUpFetcher_.retryAt());
  for (Fetcher::Request& request : requests) sendFetch(fetcher_, std::move(request));
  for (Fetcher::Request& request : catchUps) sendFetch(catchUpFetcher_, std::move(request));
}

void ConsumerDriver::sendFetch(Fetcher& fetcher, Fetcher::Request request) {
  client::CallOptions options;
  options.timeout = settings_.group.requestTimeout + settings_.fetch.maxWait;
  if (!request.topicIds) options.maxVersion = protocol::versions::fetch_request::topics::kTopic.last;
  const bool isCatchUp = &fetcher == &catchUpFetcher_;
  FetchCall::StartCallback onStart;
  FetchCall::PreviewCallback onPreview;
  if (!isCatchUp) {
    onStart =
        lifetime_.guard([this, node = request.node] { fetcher_.onFirstBytesArrived(node, context_.clock.now()); });
    onPreview =
        lifetime_.guard([this, node = request.node](const FetchPreview& preview) { onFetchPreview(node, preview); });
  }
  auto call =
      std::make_unique<FetchCall>(std::move(request.body), options, std::move(onStart), std::move(onPreview),
                                  lifetime_.guard([this, &fetcher, node = request.node, sentAt = context_.clock.now()](
                                                      Result<protocol::FetchResponse> response) {
                                    onFetchResponse(fetcher, node, sentAt, std::move(response));
                                  }));
  context_.network.submit(request.node, isCatchUp ? client::Channel::General : client::Channel::Fetch, std::move(call));
}

void ConsumerDriver::onFetchPreview(client::NodeId node, const FetchPreview& preview) {
  if (isClosing_) return;
  const bool maySendNext = fetcher_.onPreview(node, preview);
  if (maySendNext) continueFetching();
}

void ConsumerDriver::onFetchResponse(Fetcher& fetcher, client::NodeId node, TimePoint sentAt,
                                     Result<protocol::FetchResponse> response) {
  if (isClosing_) return;  // its session is gone
  const TimePoint now = context_.clock.now();
  const bool lost = !response;
  const std::int32_t throttleMs = response ? response->throttleTimeMs : 0;
  if (const Error error = lost ? response.error() : Error(response->errorCode)) {
    const MutexLock lock(shared_.mutex);
    // A failed catch-up says nothing about the session's idle partitions, and no response would end their stall.
    if (&fetcher == &fetcher_) log_.onFetchFailed(shared_.subscriptions.partitions(), node, error, now);
    if (lost && needsReport(error)) shared_.raise(error);
  }
  // Verifies the checksums outside the lock.
  Fetcher::ValidatedResponse validated = fetcher.validateResponse(node, std::move(response), now);
  validated.sentAt = sentAt;
  log_.onFetchResponse(validated, node, now);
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
    if (hasNewRecords) awaited = shared_.change();
    isActive = hasNewRecords || (hadUnread_ && before == 0);
    hadUnread_ = !shared_.fetched.empty();
  }
  if (awaited) shared_.wake.signal();
  if (isActive && context_.onRecords) context_.onRecords();
  if (!hints.empty()) context_.metadata.applyHints(hints, nodes);
  if (refresh || lost) context_.metadata.requestUpdate(lost ? "a fetch got no response" : "a fetch was refused");
  continueFetching();
}

// ---- membership -----------------------------------------------------------------------------------------------------

void ConsumerDriver::runMembership(TimePoint now) {
  const auto node = coordinator_.node();
  if (node && !coordinatorWasKnown_) membership_->onCoordinatorFound(now);
  if (!node && coordinatorWasKnown_) membership_->onCoordinatorLost();
  coordinatorWasKnown_ = node.has_value();
  membership_->onPolled(shared_.polledAt());
  GroupActions actions = membership_->poll(now);
  log_.onPolled(*membership_, actions);
  publishEvents(std::move(actions.events));
  if (actions.forgetCoordinator && node) {
    coordinator_.markUnknown(*node);
    needsAnotherRound_ = true;
  }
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
    updateTopicsOfInterest();
    context_.metadata.requestUpdate("an assigned topic is unknown");
  }
  runAgainBy(actions.wakeAt);
}

void ConsumerDriver::runLeave(TimePoint now) {
  coordinator_.lookUpIfUnknown(now);
  if (!leave_) return;  // the lookup has failed at once
  if (const auto node = coordinator_.node()) {
    LeaveRequest pending = std::move(*leave_);
    leave_.reset();
    std::visit([&](auto& request) { sendLeave(std::move(request), *node); }, pending);
    onRequestFinished();
  } else if (isClosing_ && (now >= leaveBy_ || coordinator_.isLookupFailing())) {
    dropLeave();
  } else if (isClosing_) {
    runAgainBy(now + GroupCoordinatorLink::kWatchInterval);
  }
}

void ConsumerDriver::dropLeave() {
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
    const bool awaited = std::exchange(shared_.memberAwaitsPoll, membership_->awaitsPoll());
    if (shared_.memberAwaitsPoll && !awaited) shared_.notify();
    if (departures_ != shared_.departures) return;  // the events belong to a subscription that has ended
    for (GroupEvent& event : events) {
      if (event.kind == GroupEvent::Kind::Fail) {
        shared_.raise(event.error);
        continue;
      }
      std::string line = context_.log.enabled(LogLevel::Info) ? describe(event, shared_.subscriptions) : "";
      if (!line.empty()) lines.push_back(std::move(line));
      if (settings_.group.protocol == GroupProtocol::Consumer)
        measureReconciliation(shared_.metrics, event, context_.clock.now());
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
  // Each response restarts a timeout, so a backlog of slow commits could hold this request back for hours.
  const client::ConnectionStatus status = context_.network.status(node, client::Channel::Coordinator);
  const bool followsBacklog = status.ready && pendingJoinsAndSyncs_ == 0 && status.inFlight + status.waiting > 1;
  if constexpr (std::is_same_v<Request, protocol::HeartbeatRequest>)  // as in Java, only until the session would end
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
        if (followsBacklog && !response && response.error().code() == ErrorCode::RequestTimedOut)
          context_.network.disconnect(node, client::Channel::Coordinator, response.error());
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
  client::CallOptions options;
  options.timeout = settings_.group.requestTimeout;
  // A pending JoinGroup blocks its connection until the whole group has joined, so use another one.
  const client::Channel channel = pendingJoinsAndSyncs_ > 0 ? client::Channel::General : client::Channel::Coordinator;
  context_.network.sendBuilt<protocol::LeaveGroupRequest>(
      node, channel,
      [held = std::make_shared<protocol::LeaveGroupRequest>(std::move(request))](
          std::int16_t version) -> Result<protocol::LeaveGroupRequest> {
        protocol::LeaveGroupRequest built = *held;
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
    context_.log.info("group '{}': {}", settings_.group.groupId, status.error().message());
    membership_->onCoordinatorFailed(status.error(), now);
    dropLeave();
    if (!status.error().retriable() && commits_) commits_->fail(status.error());
  }
  run();
}

void ConsumerDriver::join(bool subscribed, JoinData data) {
  const TimePoint now = context_.clock.now();
  if (subscribed) takeSubscription(now);
  if (followsPattern()) context_.metadata.requestUpdate("joining with a pattern");
  membership_->allowJoin(std::move(data), now);
  run();
}

void ConsumerDriver::acknowledge(const GroupEvent& event) {
  if (settings_.group.protocol == GroupProtocol::Consumer && event.kind == GroupEvent::Kind::Reconcile) {
    const MutexLock lock(shared_.mutex);
    shared_.metrics.onRebalanceDone(context_.clock.now());
  }
  log_.onRevoked(event.revoked);
  commits_->release(event.revokesAll ? nullptr : &event.revoked);
  membership_->acknowledge(event.id, context_.clock.now());
  if (!event.rejoins) run();  // otherwise join() follows, with any new subscription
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
  abandonRebalance();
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
  if (pendingAtClose_ > 0 || !onClosed_) return;
  const auto done = std::exchange(onClosed_, nullptr);
  done();
}

}  // namespace klamm::consumer
