#include "consumer/engine.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "client/cause.h"
#include "consumer/fetch/fetch_call.h"
#include "consumer/group/classic.h"
#include "consumer/needs_report.h"
#include "protocol/03_metadata.h"
#include "protocol/field_versions.h"
#include "protocol/special_timestamps.h"

namespace klamm::consumer {
namespace {

/// Maximum rounds per run() before yielding to other tasks.
constexpr int kMaxRounds = 100;

OffsetQueries::Settings querySettings(const ConsumerSettings& settings) {
  return {settings.fetch.readCommitted, settings.group.requestTimeout, settings.group.retryBackoff};
}

Positions::Settings positionSettings(const ConsumerSettings& settings) {
  return {settings.hasGroup, settings.fetch.readCommitted, settings.group.requestTimeout, settings.group.retryBackoff};
}

std::unique_ptr<OffsetCommits> makeCommits(const ConsumerSettings& settings, EngineParts& parts,
                                           GroupCoordinatorLink& coordinator, Membership* membership,
                                           std::function<void()> changed) {
  if (!settings.hasGroup) return nullptr;
  OffsetCommits::Hooks hooks;
  hooks.member = [membership] { return membership->metadata(); };
  hooks.rebalancing = [membership] { return membership->rebalancing(); };
  hooks.refused = [membership, &clock = parts.clock](ErrorCode code, std::int32_t generation) {
    membership->commitRefused(code, generation, clock.now());
  };
  hooks.changed = std::move(changed);
  return std::make_unique<OffsetCommits>(
      OffsetCommits::Settings{settings.group.groupId, settings.group.instanceId, settings.group.requestTimeout,
                              settings.group.retryBackoff},
      parts.network, parts.metadata, coordinator, parts.clock, std::move(hooks));
}

/// Formats the event as one log line.
std::string describe(const GroupEvent& event, const TopicPartitions& held) {
  const bool assigns = event.kind == GroupEvent::Kind::Assign;
  std::string line = assigns ? "assigned in generation " + std::to_string(event.generation) + ":"
                             : (event.kind == GroupEvent::Kind::Lose ? "lost:" : "to be revoked:");
  const TopicPartitions& partitions = assigns ? event.partitions : held;
  for (const TopicPartition& partition : partitions) line += " " + partition.toString();
  return partitions.empty() ? line + " no partitions" : line;
}

}  // namespace

Engine::Engine(const ConsumerSettings& settings, ConsumerShared& shared, EngineParts parts)
    : settings_(settings),
      shared_(shared),
      parts_(std::move(parts)),
      coordinator_(parts_.coordinators, settings.group.groupId, settings.group.requestTimeout,
                   [this](const Status& status) { coordinatorChanged(status); }),
      membership_(std::make_unique<ClassicMembership>(settings.group, settings.assignors, parts_.random)),
      commits_(makeCommits(settings, parts_, coordinator_, membership_.get(), [this] { run(); })),
      queries_(querySettings(settings), parts_.network, parts_.metadata, [this] { run(); }),
      positions_(positionSettings(settings), shared, parts_.network, parts_.metadata, commits_.get(), parts_.clock,
                 [this] { run(); }),
      fetcher_{settings.fetch},
      catchUpFetcher_{settings.fetch, &fetcher_} {
  listenToMetadata();
}

void Engine::listenToMetadata() {
  metadataListener_ = parts_.metadata.addListener(
      lifetime_.guard([this](const client::Snapshot& cluster) { clusterChanged(cluster); }));
}

Engine::~Engine() { parts_.metadata.removeListener(metadataListener_); }

void Engine::run() {
  if (running_) {
    again_ = true;
    return;
  }
  running_ = true;
  runRounds();
  running_ = false;
  if (parts_.wakeAt) parts_.wakeAt(wakeAt_);
}

void Engine::runRounds() {
  TimePoint now = parts_.clock.now();
  for (int round = 0; round < kMaxRounds; ++round) {
    again_ = false;
    wakeAt_ = TimePoint::max();
    step(now);
    if (!again_) return;
    now = parts_.clock.now();
  }
  wakeAt_ = now;
}

void Engine::step(TimePoint now) {
  if (!closing_) updateTopicsOfInterest();
  runTopicQueries(now);
  if (settings_.hasGroup) runMembership(now);
  if (commits_) wantBy(commits_->run(now));
  wantBy(queries_.run(now));
  if (closing_) return;
  wantBy(positions_.run(now));
  runFetcher(now);
}

// ---- group ----------------------------------------------------------------------------------------------------------

void Engine::runMembership(TimePoint now) {
  const auto node = coordinator_.node();
  if (node && !coordinatorWasKnown_) membership_->coordinatorFound(now);
  if (!node && coordinatorWasKnown_) membership_->coordinatorLost();
  coordinatorWasKnown_ = node.has_value();
  membership_->polled(TimePoint(TimePoint::duration(shared_.lastPoll.load(std::memory_order_relaxed))));
  GroupActions actions = membership_->poll(now);
  report(std::move(actions.events));
  if (node && actions.leave) sendLeave(std::move(*actions.leave), *node);
  if (actions.forgetCoordinator && node) {
    coordinator_.wrong(*node);
    again_ = true;
  }
  if (node) {
    for (GroupRequest& request : actions.requests) send(std::move(request), *node);
  }
  if (actions.needsCoordinator) coordinator_.need(now);
  wantBy(actions.wakeAt);
}

/// Hands events to the next poll().
void Engine::report(std::vector<GroupEvent> events) {
  std::vector<std::string> lines;
  {
    const MutexLock lock(shared_.mutex);
    shared_.groupMetadata = membership_->metadata();
    const bool awaited = std::exchange(shared_.memberAwaitsPoll, membership_->awaitsPoll());
    if (shared_.memberAwaitsPoll && !awaited) shared_.notify();
    if (departures_ != shared_.departures) return;  // the events belong to a subscription that has ended
    if (shared_.groupMetadata.generationId < 0) shared_.voidGroupEvents();
    for (GroupEvent& event : events) {
      if (event.kind == GroupEvent::Kind::Fail) {
        shared_.raise(event.error);
        continue;
      }
      lines.push_back(describe(event, shared_.subscriptions.assigned()));
      if (event.kind == GroupEvent::Kind::Lose) shared_.voidGroupEvents();
      shared_.groupEvents.push_back(std::move(event));
    }
    if (!events.empty()) shared_.notify();
  }
  for (const std::string& line : lines) parts_.log.info("group '{}': {}", settings_.group.groupId, line);
}

template <class Request>
void Engine::sendGroupRequest(Request request, PendingResponse::Ticket ticket, Duration timeout, client::NodeId node) {
  client::CallOptions options;
  options.timeout = timeout;
  constexpr bool parks = !std::is_same_v<Request, protocol::HeartbeatRequest>;
  options.mayBeHeld = parks;
  parts_.network.send<Request>(
      node, client::Channel::Coordinator, std::move(request), options,
      lifetime_.guard([this, ticket = std::move(ticket)](Result<typename Request::Response> response) {
        if (parks) --parked_;
        const TimePoint now = parts_.clock.now();
        if (response)
          membership_->onResponse(ticket, GroupResponse(std::move(*response)), now);
        else
          membership_->onResponse(ticket, klamm::fail(response.error()), now);
        run();
      }));
  if (parks) ++parked_;
}

void Engine::send(GroupRequest request, client::NodeId node) {
  std::visit(
      [&](auto&& body) {
        sendGroupRequest(std::forward<decltype(body)>(body), std::move(request.ticket), request.timeout, node);
      },
      std::move(request.body));
}

void Engine::sendLeave(protocol::LeaveGroupRequest request, client::NodeId node) {
  client::CallOptions options;
  options.timeout = settings_.group.requestTimeout;
  // A pending JoinGroup blocks its connection until the whole group has joined, so use another one.
  const client::Channel channel = parked_ > 0 ? client::Channel::General : client::Channel::Coordinator;
  parts_.network.sendBuilt<protocol::LeaveGroupRequest>(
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
      options, lifetime_.guard([this](Result<protocol::LeaveGroupResponse>) { requestFinished(); }));
  ++pendingAtClose_;
}

void Engine::coordinatorChanged(const Status& status) {
  const TimePoint now = parts_.clock.now();
  if (!status) {
    parts_.log.info("group '{}': {}", settings_.group.groupId, status.error().message());
    membership_->coordinatorFailed(status.error(), now);
    if (!status.error().retriable() && commits_) commits_->fail(status.error());
  }
  run();
}

void Engine::join(JoinReasons reasons) {
  const TimePoint now = parts_.clock.now();
  if (reasons.released) membership_->released(now);
  if (reasons.subscribed) takeSubscription(now);
  membership_->allowJoin(now);
  run();
}

void Engine::rebalance(const std::string& reason) {
  membership_->rebalance(reason, parts_.clock.now());
  run();
}

void Engine::leave(const std::string& reason, std::uint64_t departures) {
  departures_ = departures;
  membership_->leave(reason, parts_.clock.now());
  patternResolved_ = false;
  run();
}

// ---- subscription and metadata --------------------------------------------------------------------------------------

void Engine::takeSubscription(TimePoint now) {
  std::optional<std::set<std::string>> topics;
  bool pattern = false;
  {
    const MutexLock lock(shared_.mutex);
    if (shared_.subscriptions.type() == SubscriptionType::Topics) topics = shared_.subscriptions.topics();
    pattern = shared_.subscriptions.type() == SubscriptionType::Pattern;
  }
  if (topics) membership_->subscribe(*topics, now);
  if (pattern && allTopics_) matchPattern(*parts_.metadata.snapshot(), now);
}

void Engine::matchPattern(const client::ClusterSnapshot& cluster, TimePoint now) {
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
    if (!shared_.subscriptions.matchTopics(all) && patternResolved_) return;
    topics = shared_.subscriptions.topics();
  }
  patternResolved_ = true;
  membership_->subscribe(topics, now);
}

void Engine::raiseTopicErrors(const client::ClusterSnapshot& cluster) {
  const MutexLock lock(shared_.mutex);
  const auto check = [&](const std::string& name) KLAMM_NO_THREAD_SAFETY_ANALYSIS {
    const client::TopicMetadata* topic = cluster.topic(name);
    if (topic == nullptr) return;
    if (topic->error == ErrorCode::InvalidTopicException || topic->error == ErrorCode::TopicAuthorizationFailed) {
      shared_.raise(client::errorAbout(topic->error, "topic '" + name + "'"));
    }
  };
  if (shared_.subscriptions.type() == SubscriptionType::Topics) {
    for (const std::string& name : shared_.subscriptions.topics()) check(name);
  } else if (shared_.subscriptions.type() == SubscriptionType::Assigned) {
    const std::string* last = nullptr;
    for (const auto& [partition, state] : shared_.subscriptions.partitions()) {
      if (last == nullptr || *last != partition.topic) check(partition.topic);
      last = &partition.topic;
    }
  }
}

void Engine::clusterChanged(const client::Snapshot& cluster) {
  const TimePoint now = parts_.clock.now();
  if (allTopics_) matchPattern(*cluster, now);
  raiseTopicErrors(*cluster);
  if (settings_.hasGroup) membership_->clusterChanged(cluster, now);
  positions_.clusterChanged(*cluster);
  queries_.clusterChanged();
  run();
}

void Engine::updateTopicsOfInterest() {
  std::set<std::string> topics = membership_->groupTopics();
  bool all = false;
  {
    const MutexLock lock(shared_.mutex);
    SubscriptionState& subscriptions = shared_.subscriptions;
    // Asking for a topic may create it, so new topics wait until the application needs them.
    const bool isNew = subscriptions.isNew();
    const auto add = [&](const std::string& topic) {
      if (!isNew || interest_.contains(topic)) topics.insert(topic);
    };
    for (const std::string& topic : subscriptions.topics()) add(topic);
    for (const auto& [partition, state] : subscriptions.partitions()) add(partition.topic);
    all = subscriptions.type() == SubscriptionType::Pattern && (!isNew || allTopics_);
  }
  queries_.addTopics(topics);
  for (const TopicQuery& query : topicQueries_) topics.insert(query.topic);
  if (all != allTopics_) {
    parts_.metadata.setAllTopics(all);
    if (all) parts_.metadata.requestUpdate("subscribed to a pattern");
    allTopics_ = all;
  }
  if (topics == interest_) return;
  parts_.metadata.setTopics({topics.begin(), topics.end()});
  if (!watchesMetadata_) watchMetadata();
  watchesMetadata_ = true;
  interest_ = std::move(topics);
}

/// Watches for permanent errors, such as a failed TLS handshake, so that poll() reports them even with no other waiter.
void Engine::watchMetadata() {
  parts_.metadata.await(parts_.metadata.version(), TimePoint::max(),
                        lifetime_.guard([this](Result<client::Snapshot> update) {
                          if (!update) {
                            const Error& error = update.error();
                            if (!error.fatal() || error.code() == ErrorCode::Closed) {
                              watchesMetadata_ = false;
                              return;
                            }
                            refuseAll(error);
                          }
                          watchMetadata();
                        }));
}

/// Fails the pending topic queries or, if there are none, the next poll().
void Engine::refuseAll(const Error& error) {
  const auto queries = std::exchange(topicQueries_, {});
  for (const TopicQuery& query : queries) query.done(klamm::fail(error));
  if (!queries.empty()) return;
  const MutexLock lock(shared_.mutex);
  shared_.raise(error);
}

void Engine::describeTopic(std::string topic, TimePoint deadline, TopicDone done) {
  topicQueries_.push_back({std::move(topic), deadline, std::move(done), parts_.metadata.version()});
  run();
}

void Engine::runTopicQueries(TimePoint now) {
  if (topicQueries_.empty()) return;
  const client::Snapshot cluster = parts_.metadata.snapshot();
  std::vector<TopicQuery> open;
  for (TopicQuery& query : std::exchange(topicQueries_, {})) {
    const client::TopicMetadata* topic = cluster->topic(query.topic);
    const bool mayExistByNow = topic != nullptr && topic->error == ErrorCode::UnknownTopicOrPartition &&
                               cluster->version == query.startVersion && now < query.deadline;
    if (topic != nullptr && topic->error != ErrorCode::LeaderNotAvailable && !mayExistByNow) {
      query.done(cluster);
      again_ = true;  // drops the topic, so that the next query needs no backoff
    } else if (query.deadline <= now) {
      query.done(
          klamm::fail(ErrorCode::RequestTimedOut, "no metadata for topic '" + query.topic + "' arrived in time"));
    } else {
      if (topic != nullptr) parts_.metadata.requestUpdate("topic '" + query.topic + "' is not available yet");
      wantBy(query.deadline);
      open.push_back(std::move(query));
    }
  }
  for (TopicQuery& query : open) topicQueries_.push_back(std::move(query));
}

void Engine::listTopics(TopicsDone done) {
  protocol::MetadataRequest request;
  request.topics = std::nullopt;
  client::CallOptions options;
  options.timeout = settings_.group.requestTimeout;
  auto held = std::make_shared<TopicsDone>(std::move(done));
  parts_.network.send<protocol::MetadataRequest>(
      client::kAnyNode, client::Channel::General, std::move(request), options,
      [held](Result<protocol::MetadataResponse> response) {
        if (!response) {
          (*held)(klamm::fail(response.error()));
          return;
        }
        std::map<std::int32_t, Node> nodes;
        for (const auto& broker : response->brokers)
          nodes[broker.nodeId] = {broker.nodeId, broker.host, broker.port, broker.rack};
        const auto nodesOf = [&](const std::vector<std::int32_t>& ids) {
          std::vector<Node> result;
          for (const std::int32_t id : ids) result.push_back(nodes.count(id) != 0 ? nodes[id] : Node{id, "", -1, {}});
          return result;
        };
        std::map<std::string, std::vector<PartitionInfo>> topics;
        for (const auto& topic : response->topics) {
          if (!topic.name || topic.errorCode != ErrorCode::None) continue;
          auto& infos = topics[*topic.name];
          for (const auto& one : topic.partitions) {
            PartitionInfo& info = infos.emplace_back();
            info.topic = *topic.name;
            info.partition = one.partitionIndex;
            if (const auto leader = nodes.find(one.leaderId); leader != nodes.end()) info.leader = leader->second;
            info.replicas = nodesOf(one.replicaNodes);
            info.inSyncReplicas = nodesOf(one.isrNodes);
            info.offlineReplicas = nodesOf(one.offlineReplicas);
          }
        }
        (*held)(std::move(topics));
      });
}

// ---- offsets and records --------------------------------------------------------------------------------------------

void Engine::commit(OffsetCommits::Commit commit) {
  if (commits_) commits_->commit(std::move(commit));
  run();
}

void Engine::lookUpCommitted(OffsetCommits::Lookup lookup) {
  if (commits_) commits_->lookUp(std::move(lookup));
  run();
}

void Engine::listOffsets(OffsetTargets targets, TimePoint deadline, OffsetQueries::Done done) {
  queries_.start(std::move(targets), deadline, std::move(done));
  run();
}

void Engine::learnEnd(const std::shared_ptr<const TopicPartition>& partition) {
  const auto onFound = [this, partition](Result<FoundOffsets> found) {
    const MutexLock lock(shared_.mutex);
    PartitionState* state = shared_.subscriptions.find(*partition);
    if (state == nullptr) return;
    state->endLookUp.end();
    std::int64_t& end = settings_.fetch.readCommitted ? state->lastStableOffset : state->highWatermark;
    if (found && end < 0) end = found->at(*partition).offset;
  };
  listOffsets({{*partition, protocol::kLatestTimestamp}}, parts_.clock.now() + settings_.group.requestTimeout, onFound);
}

void Engine::runFetcher(TimePoint now) {
  std::vector<Fetcher::Request> requests;
  std::vector<Fetcher::Request> catchUps;
  {
    const client::Snapshot cluster = parts_.metadata.snapshot();
    const MutexLock lock(shared_.mutex);
    requests = fetcher_.plan(shared_.subscriptions, *cluster, now);
    if (fetcher_.leavesOutPartitions()) catchUps = catchUpFetcher_.plan(shared_.subscriptions, *cluster, now);
    shared_.fetcherHeld = fetcher_.held() || fetcher_.leavesOutPartitions();
  }
  if (fetcher_.metadataMissing()) parts_.metadata.requestUpdate("the broker for a partition is unknown");
  wantBy(fetcher_.retryAt());
  if (fetcher_.leavesOutPartitions()) wantBy(catchUpFetcher_.retryAt());
  for (Fetcher::Request& request : requests) sendFetch(fetcher_, std::move(request));
  for (Fetcher::Request& request : catchUps) sendFetch(catchUpFetcher_, std::move(request));
}

void Engine::sendFetch(Fetcher& fetcher, Fetcher::Request request) {
  client::CallOptions options;
  // On a slow link, allow time for the rest of the previous response too.
  options.timeout = settings_.group.requestTimeout * (request.ahead ? 2 : 1) + settings_.fetch.maxWait;
  if (!request.topicIds) options.maxVersion = protocol::versions::fetch_request::topics::kTopic.last;
  const bool catchesUp = &fetcher == &catchUpFetcher_;
  FetchCall::Started started;
  FetchCall::Seen seen;
  if (!catchesUp) {
    started = lifetime_.guard([this, node = request.node] { fetcher_.firstBytesArrived(node, parts_.clock.now()); });
    seen = lifetime_.guard([this, node = request.node](const FetchPreview& preview) { fetchBegun(node, preview); });
  }
  auto call = std::make_unique<FetchCall>(
      std::move(request.body), options, std::move(started), std::move(seen),
      lifetime_.guard(
          [this, &fetcher, node = request.node, sentAt = parts_.clock.now()](Result<protocol::FetchResponse> response) {
            fetched(fetcher, node, sentAt, std::move(response));
          }));
  parts_.network.submit(request.node, catchesUp ? client::Channel::General : client::Channel::Fetch, std::move(call));
}

void Engine::fetchBegun(client::NodeId node, const FetchPreview& preview) {
  if (fetcher_.begun(node, preview)) run();
}

void Engine::fetched(Fetcher& fetcher, client::NodeId node, TimePoint sentAt,
                     Result<protocol::FetchResponse> response) {
  const TimePoint now = parts_.clock.now();
  const bool lost = !response;
  if (lost && needsReport(response.error())) {
    const MutexLock lock(shared_.mutex);
    shared_.raise(response.error());
  }
  Fetcher::Digest digest = fetcher.digest(node, std::move(response), now);  // verifies checksums outside the lock
  const std::vector<client::LeaderHint> hints = std::move(digest.hints);
  const std::vector<Node> nodes = std::move(digest.nodes);
  bool refresh = false;
  bool awaited = false;
  {
    const MutexLock lock(shared_.mutex);
    const std::size_t before = shared_.fetched.size();
    if (!lost) {
      shared_.metrics.latencyMillis.add(std::chrono::duration<double, std::milli>(now - sentAt).count());
      shared_.metrics.fetchBytes.add(static_cast<double>(digest.bytes));
    }
    refresh = fetcher.apply(std::move(digest), shared_.subscriptions, shared_.fetched, now);
    awaited = shared_.fetched.size() != before && shared_.change();
  }
  if (awaited) shared_.wake.signal();
  if (!hints.empty()) parts_.metadata.applyHints(hints, nodes);
  if (refresh || lost) parts_.metadata.requestUpdate(lost ? "a fetch got no response" : "a fetch was refused");
  run();
}

// ---- end ------------------------------------------------------------------------------------------------------------

void Engine::close(std::function<void()> done) {
  closing_ = true;
  membership_->leave("the consumer is being closed", parts_.clock.now());
  ++pendingAtClose_;  // keeps done() from running before everything is sent
  closed_ = std::move(done);
  run();
  closeSessions();
  requestFinished();
}

/// Best effort: does not wait for the responses.
void Engine::closeSessions() {
  for (Fetcher::Request& request : fetcher_.closeSessions()) {
    client::CallOptions options;
    options.timeout = settings_.group.requestTimeout;
    if (!request.topicIds) options.maxVersion = protocol::versions::fetch_request::topics::kTopic.last;
    parts_.network.send<protocol::FetchRequest>(request.node, client::Channel::Fetch, std::move(request.body), options,
                                                [](Result<protocol::FetchResponse>) {});
  }
}

void Engine::finishClose() {
  if (pendingAtClose_ == 0 && closed_) std::exchange(closed_, nullptr)();
}

}  // namespace klamm::consumer
